"""Staging as a gateway does it by default, and the commands that meet staged records and packs."""

import json
import os
import shutil
import subprocess
import unittest

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import LAKESTREAM, GatewayTest

STAGED = "lakestream_writer_staged_objects_total"


class Staging(GatewayTest):
    def produce(self, gateway, topic, values):
        with wire.Connection(gateway.address) as connection:
            for value in values:
                self.assertEqual(p.produce(connection, topic, wire.batch([value.encode()])).error_code, p.NONE)

    def with_topic(self, configs=None, **options):
        gateway = self.gateway(**options)
        with wire.Connection(gateway.address) as connection:
            p.create_topic(connection, "t", configs=configs)
        return gateway

    def packs(self):
        return sorted((self.tmp / "data/wal").rglob("*.pack"))

    def staged_keys(self, gateway):
        listing = gateway.run("inspect", "meta", "--keys", "/lakestream/staged/").stdout
        return [line for line in listing.splitlines() if ".pack@" in line]

    def killed_with_staged_records(self):
        """Returns the dead gateway and its values. A loaded machine may need several tries to beat the pack."""
        gateway, values = self.with_topic(), []
        for _ in range(10):
            values += [str(len(values) + i) for i in range(20)]
            self.produce(gateway, "t", values[-20:])
            gateway.kill()
            if self.staged_keys(gateway):
                return gateway, values
            gateway.start()
        self.fail("nothing was ever staged")

    def expect_whole(self, gateway, values):
        self.assertEqual(gateway.run("read", "t").stdout.split(), values)
        report = gateway.run("fsck", "--deep")
        self.assertNotIn("foreign", report.stdout)

    def test_small_batches_share_packs_that_every_command_understands(self):
        gateway = self.with_topic()
        values = [str(i) for i in range(200)]
        self.produce(gateway, "t", values)
        wait_until(lambda: gateway.metrics()[STAGED] == len(values))
        p.await_packs(gateway)
        self.assertEqual(self.staged_keys(gateway), [])
        self.expect_whole(gateway, values)

        keys = [str(pack.relative_to(self.tmp / "data/wal")) for pack in self.packs()]
        packs = [json.loads(gateway.run("inspect", "wal", key, "--json").stdout) for key in keys]
        members = [member for pack in packs for member in pack["members"]]
        self.assertEqual(len(members), len(values))
        one = json.loads(gateway.run("inspect", "wal", members[-1]["location"], "--json").stdout)
        self.assertEqual(one["sections"], members[-1]["sections"])

        gateway.stop()
        gateway.run("compact", "--now")
        for pack in self.packs():
            pack.unlink()
        self.expect_whole(gateway, values)

    def test_what_a_killed_gateway_staged_is_read_and_then_packed(self):
        gateway, values = self.killed_with_staged_records()
        self.expect_whole(gateway, values)
        gateway.start()
        wait_until(lambda: not self.staged_keys(gateway), 120)
        self.expect_whole(gateway, values)

    def test_a_backup_holds_staged_records_and_a_restore_reports_later_ones(self):
        gateway, values = self.killed_with_staged_records()
        gateway.run("backup", self.tmp / "backup")
        gateway.start()
        wait_until(lambda: not self.staged_keys(gateway), 120)
        self.produce(gateway, "t", ["later", "and later"])
        p.await_packs(gateway)
        gateway.stop()

        shutil.rmtree(self.tmp / "data/meta")
        command = [LAKESTREAM, "restore", self.tmp / "backup", "--to", gateway.deployment, "--json"]
        report = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual((report.returncode, json.loads(report.stdout)["lost_entries"]), (0, 2), report.stderr)
        self.assertTrue(self.staged_keys(gateway))
        gateway.start()
        wait_until(lambda: not self.staged_keys(gateway), 120)
        self.assertEqual(gateway.run("read", "t").stdout.split(), values)

    def test_staged_records_are_packed_into_the_root_that_they_moved_to(self):
        gateway, values = self.killed_with_staged_records()
        roots = "".join(f'{root} = "file://{self.tmp}/new/{root}"\n' for root in ("wal", "compacted"))
        (self.tmp / "new.toml").write_text(f'metadata = "lmdb://{self.tmp}/data/meta"\n{roots}')
        subprocess.run([LAKESTREAM, "move", gateway.deployment, "--to", self.tmp / "new.toml"], timeout=60, check=True)
        shutil.rmtree(self.tmp / "data/wal")
        moved = self.gateway(deployment=self.tmp / "new.toml")
        wait_until(lambda: not self.staged_keys(moved), 120)
        self.expect_whole(moved, values)

    def test_fsck_finds_a_lost_pack(self):
        gateway = self.with_topic()
        self.produce(gateway, "t", ["a"])
        p.await_packs(gateway)
        gateway.stop()
        (pack,) = self.packs()
        pack.unlink()
        report = gateway.run("fsck", check=False)
        self.assertNotEqual(report.returncode, 0)
        self.assertIn(pack.name, report.stdout)

    def test_a_topic_or_the_configuration_turns_it_off(self):
        gateway = self.with_topic({"lakestream.staging": "false"})
        self.produce(gateway, "t", ["a"])
        gateway.run("append", "t", "--staging", input="b\n")
        gateway.run("stream", "create", "u", "--binding", "kafka")
        gateway.run("append", "u", input="c\n")
        gateway.stop()
        turned_off = self.gateway(env={**os.environ, "LAKESTREAM_WRITER_STAGING": "false"})
        self.produce(turned_off, "u", ["d"])
        turned_off.stop()
        self.assertEqual((self.packs(), self.staged_keys(gateway)), ([], []))

        self.assertIn("; 1 object written", gateway.run("append", "u", "--staging", input="e\n").stderr)
        self.assertEqual(len(self.packs()), 1)
        self.assertEqual(gateway.run("read", "u").stdout.split(), ["c", "d", "e"])


if __name__ == "__main__":
    unittest.main()
