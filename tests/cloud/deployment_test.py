"""Every feature that takes an s3:// URL, on the emulators of Azure Blob Storage and Google Cloud Storage."""

import json
import random
import unittest
import urllib.request

from testlib.cases.cloud_case import CloudTestCase
from testlib.common import wait_until
from testlib.servers.cloud_servers import Azurite, DataLakeStandIn, FakeGcs

LARGE = random.Random(1).randbytes(9 << 20)  # compacted by an upload in parts


class FeaturesTestCase(CloudTestCase):
    location: str  # of the bucket, for query engines
    price_list: str
    storage_price: float

    def fill(self) -> None:
        self.command("stream", "create", "s")
        self.command("append", "s", stdin=b"a\nb\n")

    def test_append_compact_collect_and_read(self) -> None:
        # Azure would change these names.
        for name, data in (("back\\slash.", b"x"), ("large", LARGE)):
            self.command("stream", "create", name, "--binding", "raw")
            self.command("append", name, "--raw", stdin=data)
            self.assertTrue(self.command("read", name, "--format", "raw") == data)
            self.command("compact", "--now")
            self.command("gc")
            self.proxy.reset()
            self.assertTrue(self.command("read", name, "--format", "raw") == data)
            self.assertTrue(any(".parquet" in request["target"] for request in self.proxy.requests()))
        self.command("fsck", "--deep")
        self.assertEqual({path.name for path in self.tmp.iterdir()}, {"lake", "lake.toml"})

    def test_roots_do_not_overlap_and_a_url_is_no_folder(self) -> None:
        self.fill()
        self.assertIn(b"no deployment", self.command("read", "s", "--deployment", self.url("elsewhere"), status=4))
        self.assertIn(b"must be a folder", self.command("export", "s", self.url("x").replace("//", "/"), status=2))
        self.deployment = self.configure("inner", self.url("wal/inner"), self.url("other"), "inner")
        self.assertIn(b"inside another", self.command("stream", "create", "s", status=1))

    def test_move_to_the_bucket_and_back(self) -> None:
        remote, self.deployment = self.deployment, self.tmp / "lake"
        self.fill()
        self.command("compact", "--now")
        self.command("move", self.deployment, "--to", remote)
        self.deployment = remote
        self.command("append", "s", stdin=b"c\n")
        self.assertTrue(self.server.keys(f"{self.prefix}/compacted/default/"))
        self.deployment = self.configure("back", f"file://{self.tmp}/w", f"file://{self.tmp}/c")
        self.command("move", remote, "--to", self.deployment)
        self.assertEqual(self.command("read", "s"), b"a\nb\nc\n")

    def test_backup_and_restore(self) -> None:
        self.fill()
        self.command("backup", self.url("backup"))
        self.assertTrue(self.server.keys(f"{self.prefix}/backup/"))
        self.deployment = self.configure("restored", self.url("wal"), self.url("compacted"), "restored")
        self.command("restore", self.url("backup"), "--to", self.deployment)
        self.assertEqual(self.command("read", "s"), b"a\nb\n")

    def test_doctor_names_a_missing_bucket_and_a_permission(self) -> None:
        self.fill()
        self.assertEqual(self.doctor(), "")
        for method in ("PUT", "POST"):
            self.proxy.add_fault("respond", method=method, status=403, count=-1)
        self.assertRegex(self.doctor(status=1), "Storage Blob Data Contributor|roles/storage.objectUser")
        self.deployment.write_text(self.deployment.read_text().replace("://lakestream/", "://absent/"))
        self.assertRegex(self.doctor(status=1), "(container|bucket) does not exist")

    def test_cost_uses_the_prices_of_the_cloud(self) -> None:
        self.fill()
        for options, price in (([], self.storage_price), (["--prices", "s3"], 0.023), (["--storage-price", 1], 1)):
            self.assertEqual(json.loads(self.command("cost", "--json", *options))["prices"]["usd_per_gb_month"], price)
        self.assertIn(b"s3, azure or gcs", self.command("cost", "--prices", "other", status=2))

    def test_a_gateway_writes_a_table_and_shows_prices(self) -> None:
        self.command("stream", "create", "t")
        self.command("append", "t", stdin=b"a\nb\n")
        self.command("export", "t", self.url("exported"), "--iceberg")
        self.assertTrue(self.server.keys(f"{self.prefix}/exported/metadata/"))
        self.command("stream", "set", "t", "lakestream.table=text")
        gateway = self.gateway(deployment=self.deployment, env=self.env)
        client = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def get(path: str, body: bytes | None = None) -> dict:
            headers = {"Content-Type": "application/json", "X-Lakestream-Console": "1"}
            with client.open(urllib.request.Request(gateway.http_url + path, body, headers), timeout=60) as response:
                return json.load(response)

        wait_until(lambda: get("/iceberg/v1/namespaces/default/tables")["identifiers"], 120)
        table = get("/iceberg/v1/namespaces/default/tables/t")["metadata"]
        self.assertRegex(table["location"], f"^{self.location}/{self.prefix}/tables/t-")
        cluster = get("/ui/api/cluster", b"{}")
        self.assertEqual(cluster["price_list"], self.price_list)
        self.assertAlmostEqual(cluster["prices"]["storage"] / 1e9, self.storage_price)


class Azure(FeaturesTestCase):
    server_class = Azurite
    location = "abfss://lakestream@testaccount.dfs.core.windows.net"
    price_list, storage_price = "Azure Hot LRS", 0.0208

    def test_abfss_names_the_same_root(self) -> None:
        self.fill()
        self.deployment.write_text(self.deployment.read_text().replace("az://lakestream", self.location))
        self.assertEqual(self.command("read", "s"), b"a\nb\n")


class DataLake(Azure):
    server_class = DataLakeStandIn


class Gcs(FeaturesTestCase):
    server_class = FakeGcs
    location = "gs://lakestream"
    price_list, storage_price = "Cloud Storage Standard", 0.020


if __name__ == "__main__":
    unittest.main()
