"""Tables in a real Nessie, which chooses their locations and vends credentials. It needs tools/setup.sh long."""

import contextlib
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from testlib import tables, wheels
from testlib.cases.table_case import GatewayTableTestCase, table_configs
from testlib.common import wait_until
from testlib.kafka.accounts import must
from testlib.kafka.producing import create_topic, metric
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio
from testlib.tables import JANUARY_1, RestCatalog, rows


class _MinioWithMd5(Minio):
    """Amazon's Java SDK compares the ETag with the MD5 of what it has sent."""

    def _command(self, data):
        command, variables = super()._command(data)
        return [word for word in command if word != "--no-compat"], variables


@contextlib.contextmanager
def nessie_server(minio):
    """Yields Nessie's URL, without /iceberg."""
    s3 = {
        "endpoint": minio.endpoint,
        "sts-endpoint": minio.endpoint,
        "region": "us-east-1",
        "path-style-access": "true",
        "access-key": "urn:nessie-secret:quarkus:minio",
        "request-signing-enabled": "false",
        "client-iam.enabled": "true",
        "client-iam.assume-role": "arn:aws:iam::000000000000:role/tables",
    }
    settings = {
        "quarkus.http.host": "127.0.0.1",
        "quarkus.http.port": 0,
        "quarkus.management.host": "127.0.0.1",
        "quarkus.management.port": 0,
        "quarkus.otel.sdk.disabled": "true",
        "quarkus.google.cloud.enable-metadata-server": "false",
        "nessie.catalog.default-warehouse": "lake",
        "nessie.catalog.warehouses.lake.location": f"s3://{minio.bucket}/warehouse",
        "minio.name": minio.credentials.access_key,
        "minio.secret": minio.credentials.secret_key,
    } | {"nessie.catalog.service.s3.default-options." + name: value for name, value in s3.items()}
    [jar] = wheels.installed("nessie").glob("*.jar")
    command = [*tables.java_21(), "-Xmx512m", *(f"-D{n}={v}" for n, v in settings.items()), "-jar", jar]
    with tempfile.TemporaryDirectory() as folder, (Path(folder) / "log").open("w") as log:
        server = subprocess.Popen(command, cwd=folder, env=minio.environment(), stdout=log, stderr=log)
        try:

            def listening():
                text = Path(log.name).read_text()
                assert server.poll() is None, text
                return re.search(r"Listening on: (http://127.0.0.1:\d+)", text)

            yield wait_until(listening, 600)[1]
        finally:
            server.kill()
            server.wait()


class NessieDeep(GatewayTableTestCase):
    @classmethod
    def setUpClass(cls):
        cls.minio = cls.enterClassContext(_MinioWithMd5())
        cls.nessie = cls.enterClassContext(nessie_server(cls.minio))

    def setUp(self):
        super().setUp()
        # Neither Lakestream nor pyiceberg has credentials of its own, or knows where the bucket is.
        own = ("AWS_ACCESS", "AWS_SECRET", "AWS_SESSION", "AWS_ENDPOINT")
        self.env = {name: value for name, value in self.minio.environment().items() if not name.startswith(own)}
        self.env["LAKESTREAM_CATALOG_VENDED_CREDENTIALS"] = "true"
        self.uri = self.nessie + "/iceberg"
        self.catalog = RestCatalog("nessie", uri=self.uri, **{"py-io-impl": "pyiceberg.io.pyarrow.PyArrowFileIO"})

    def await_records(self, gateway, count):
        try:
            wait_until(lambda: metric(gateway, "table_records_total") >= count, 300)
        except AssertionError:
            self.fail(gateway.log()[-3000:])

    def test_a_gateways_table_from_its_first_row_to_its_drop(self):
        gateway = self.serve(settings={"table.catalog.uri": self.uri, "table.catalog.namespace": "kafka"})
        connection = self.connect(gateway)
        create_topic(connection, "orders", configs=table_configs("json"))
        for n in range(12):
            self.send(connection, "orders", [b'{"id": %d, "note": "new"}' % n if n == 11 else b'{"id": %d}' % n])
            self.await_records(gateway, n + 1)
        table = self.catalog.load_table("kafka.orders")
        self.assertEqual(rows(table, "id", "note"), [(n, None) for n in range(11)] + [(11, "new")])
        self.assertLess(len(tables.data_files(table)), 12)
        self.assertTrue(self.listed()["orders"]["location"].startswith(table.location()))

        must(connection, "DeleteTopics", 6, topics=[{"name": "orders"}], timeout_ms=60000)
        create_topic(connection, "orders", configs=table_configs())
        self.send(connection, "orders", range(3))
        self.await_records(gateway, 15)
        self.assert_numbers_once(self.catalog.load_table("kafka.orders"), 0, 3)
        [old] = set(self.listed()) - {"orders"}
        self.assertEqual(len(rows(self.catalog.load_table(("kafka", old)))), 12)
        self.assertEqual(self.findings("--deep"), [])
        files = self.listed()[old]["location"].removeprefix(f"s3://{self.minio.bucket}/")
        self.assertTrue(self.minio.keys(files))
        self.assertIn("files are kept", self.run_command("table", "drop", old).stderr)
        self.assertTrue(self.minio.keys(files))
        self.assertEqual(self.catalog.list_tables("kafka"), [("kafka", "orders")])

        self.run_command("stream", "set", "orders", "lakestream.table.retention.ms=1000")
        wait_until(lambda: self.listed()["orders"]["rows"] == 0, 300)
        self.assertEqual(rows(self.catalog.load_table("kafka.orders")), [])

    def test_an_export_continues_after_another_engine_and_lost_responses(self):
        proxy = self.enterContext(S3Proxy(self.nessie))
        options = "--catalog", proxy.endpoint + "/iceberg", "--table", "exports.s"
        self.create()
        self.append("01234", times=[JANUARY_1])  # 0 gets a file of its own, which pyiceberg can delete
        self.export("--value", "text", *options)
        self.catalog.load_table("exports.s").delete("value = '0'")
        for n, (action, fields) in enumerate([("drop_response", {}), ("replace", {"status": 502})], 1):
            self.append_numbers(5 * n, 5 * n + 5)
            proxy.reset()
            proxy.add_fault(action, method="POST", contains="/tables", count=1, **fields)
            self.assertEqual(self.export(*options)["records"], 5)
            self.assertEqual(proxy.stats().get("faults"), 1, proxy.stats())
        self.assert_numbers_once(self.catalog.load_table("exports.s"), 1, 15)


if __name__ == "__main__":
    unittest.main(verbosity=2)
