"""Deployments that have nothing but a container of Azure or a bucket of Google Cloud, and their automatic backups."""

import json
import shutil
import time
import unittest
from typing import Any

from testlib import launcher
from testlib.cases.bucket_case import Load, store
from testlib.cases.cloud_case import CloudTestCase
from testlib.common import wait_until
from testlib.kafka import producing, wire
from testlib.servers.cloud_servers import AzureStandIn, Azurite, DataLakeStandIn, FakeGcs, GcsStandIn


class MachinesTestCase(CloudTestCase):
    """A machine is a value of $TMPDIR, since that is where processes share a working copy of the metadata."""

    def setUp(self) -> None:
        super().setUp()
        self.configuration, self.deployment = self.deployment, self.url("lake")
        self.env["LAKESTREAM_JOURNAL_PUT_BUDGET_PER_SECOND"] = "0"
        self.go_to("a")

    def go_to(self, machine: str) -> None:
        (self.tmp / machine).mkdir(exist_ok=True)
        self.env = self.env | {"TMPDIR": str(self.tmp / machine)}

    def serve(self, **options: Any) -> tuple[launcher.Gateway, wire.Connection]:
        gateway = self.gateway(deployment=self.deployment, env=self.env, **options)
        return gateway, self.enterContext(wire.Connection(gateway.address))

    def assert_kept(self, connection: wire.Connection, load: Load) -> None:
        self.assertGreater(store(connection, "t", wire.batch([b"after"])), max(load.acknowledged))
        stored = {record.offset: record.value for record in producing.read_all(connection, "t")}
        self.assertEqual({offset: stored.get(offset) for offset in load.acknowledged}, load.acknowledged)

    def test_another_machine_continues_after_a_kill_and_an_erased_disk(self) -> None:
        first, connection = self.serve()
        producing.create_topic(connection, "t")
        load = Load(first, "first")
        first.kill()
        load.join()
        shutil.rmtree(self.tmp / "a")

        self.go_to("b")
        # Only Azure has a second form of URL.
        self.deployment = self.deployment.replace("az://lakestream", f"abfss://lakestream@{Azurite.host}")
        second, connection = self.serve()
        self.assert_kept(connection, load)
        second.stop()
        before = self.command("read", "t")
        self.command("compact", "--now")
        self.assertEqual(self.command("read", "t"), before)
        self.command("fsck", "--deep")


class WholeBucketTestCase(MachinesTestCase):
    write_method: str

    def test_a_frozen_predecessor_is_fenced(self) -> None:
        holder, connection = self.serve()
        producing.create_topic(connection, "t")
        load = Load(holder, "holder")
        holder.pause()
        self.go_to("b")
        _, connection = self.serve()
        store(connection, "t", wire.batch([b"successor"]))
        holder.resume()
        self.assertEqual(holder.process.wait(60), 1)
        self.assertIn("another machine", holder.log())
        holder.process = None
        load.join()
        self.assert_kept(connection, load)

    def test_doctor_races_creators(self) -> None:
        self.command("stream", "create", "s")
        # Google throttles most of them, since it allows one write per second to a name.
        for throttled in (0, 20):
            self.proxy.add_fault("respond", method=self.write_method, contains="probes", status=429, count=throttled)
            checks = map(json.loads, self.command("doctor", "--json").splitlines())
            (race,) = [check for check in checks if check["check"] == "metadata.atomic_creation"]
            self.assertEqual((race["status"], race["detail"][:8]), ("ok", "1 of 32 "))
            self.assertEqual(self.proxy.stats()["faults"], throttled)

    def test_doctor_passes_if_the_second_write_to_a_name_is_throttled(self) -> None:
        self.command("stream", "create", "s")
        self.proxy.reset()
        self.command("doctor")
        writes = {"method": self.write_method, "contains": "lakestream-gc"}
        names = [r["target"] for r in self.proxy.requests() if r["method"] == self.write_method]
        names = [name for name in names if writes["contains"] in name]
        self.proxy.add_fault("pass", count=next(i for i, name in enumerate(names) if name in names[:i]), **writes)
        self.proxy.add_fault("respond", status=429, **writes)
        checks = {check["check"]: check for check in map(json.loads, self.command("doctor", "--json").splitlines())}
        self.assertEqual(checks["wal.conditional_write"]["status"], "ok")

    def test_the_journal_outlasts_throttling_and_lost_responses_and_is_truncated(self) -> None:
        self.env["LAKESTREAM_JOURNAL_SNAPSHOT_ENTRIES"] = "10"
        self.command("stream", "create", "s")
        for number in range(10):
            self.go_to("ab"[number % 2])
            # The first write repeats entry 0, which is the only name that every takeover writes.
            entries = {"method": self.write_method, "contains": "journal"}
            self.proxy.add_fault("respond", status=429, **entries)
            self.proxy.add_fault("pass", count=1 + number % 2, **entries)
            self.proxy.add_fault("drop_response", **entries)
            self.command("append", "s", stdin=b"%d\n" % number)
        self.assertEqual(self.proxy.stats()["faults"], 20)
        numbers = [int(key.rpartition("/")[2]) for key in self.server.keys(f"{self.prefix}/lake/meta/journal/")]
        self.assertLess(len(numbers), max(numbers) + 1)
        self.assertEqual(self.command("read", "s").split(), [b"%d" % number for number in range(10)])

    def test_an_automatic_backup_and_salvage_replace_lost_metadata(self) -> None:
        self.deployment = self.configuration
        gateway, connection = self.serve(settings={"backup.interval.ms": 300})
        producing.create_topic(connection, "t")
        store(connection, "t", wire.batch([b"kept"]))
        stored_at = time.monotonic()

        def backed_up() -> bool:
            return bool(
                time.monotonic() - stored_at > gateway.metrics()["lakestream_gateway_backup_age_seconds"] + 0.01
            )

        wait_until(backed_up, 60)
        gateway.stop()
        self.command("append", "t", stdin=b"newer\n")
        shutil.rmtree(self.tmp / "lake")

        self.deployment = self.server.url(self.prefix, self.proxy.endpoint)
        self.command("restore", "--latest", "--force", "--to", self.deployment)
        self.command("salvage")
        self.assertEqual(self.command("read", "t"), b"kept\n")
        # Salvage may repeat a record that the backup has.
        self.assertEqual(set(self.command("read", "t.salvaged").split()) - {b"kept"}, {b"newer"})


class AzureAlone(WholeBucketTestCase):
    server_class, write_method = Azurite, "PUT"


class DataLakeAlone(MachinesTestCase):
    server_class = DataLakeStandIn


class GcsAlone(WholeBucketTestCase):
    server_class, write_method = FakeGcs, "POST"


class AzureWithoutEmulator(MachinesTestCase):
    server_class = AzureStandIn


class GcsWithoutEmulator(MachinesTestCase):
    server_class = GcsStandIn


if __name__ == "__main__":
    unittest.main()
