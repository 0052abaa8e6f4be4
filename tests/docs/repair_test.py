"""Follows the manual's repair of an impossible offset. tests/interop does so on Oxia."""

import json
import os
import re
import unittest

from testlib import guide
from testlib.cases.postgres_case import CommandTestCase, PostgresTestCase
from testlib.examples import shell
from testlib.kafka.kafka_calls import Client
from testlib.servers.postgres_server import Postgres

GREATEST = 2**63 - 1


class RepairOnPostgres(PostgresTestCase):
    def fill(self, partitions=1, configs=None):
        """Each partition of "t" gets 30 records with distinct keys. The first partition loses ten of them."""
        self.lake = self.config(self.url, "quick", '[writer]\nsettle_time = "1ms"\n')
        gateway = self.gateway(deployment=self.lake, arguments=["--no-maintenance"])
        with Client(gateway.address) as client:
            self.assertEqual(client.create("t", partitions, configs).error_code, 0)
            for first in range(0, 30, 5):
                values = [b"%d" % i for i in range(first, first + 5)]
                client.produce("t", values, range(partitions), keys=values)
            self.assertEqual(client.delete_records("t", 10), (0, 10))
        gateway.stop()
        self.log = json.loads(self.on(self.lake, "stream", "describe", "t", "--json"))["partitions"][0]["log_id"]

    def damage(self, key, pattern, replacement):
        value = f"regexp_replace(encode(value, 'escape'), '{pattern}', '{replacement}')::bytea"
        update = f"update {self.schema}.records set value = {value} where key = '\\001{key}' returning 1"
        self.assertEqual(self.pg.sql(update), "1")

    def expect_stop_and_repair(self, key):
        for command in (["retain"], ["compact", "--now"]):
            self.on(self.lake, *command, status=5)
            self.assertIn(key, self.output)
        for command in (["read"], ["append", "--key", "k"], ["trim", "--before", 20]):
            self.assertIn(key, self.on(self.lake, *command, "t", "--partition", 0, input="x\n", status=5))
        self.on(self.lake, "fsck", "--json", status=5)
        (found,) = [each for each in json.loads(self.output)["findings"] if each["severity"] == "damage"]
        self.assertEqual((found["kind"], found["record"]), ("trim_marker", key))
        printed = shell(
            guide.command_block("docs/reference/fsck.md", "psql"),
            self.tmp,
            PATH=f"{Postgres.require()}:{os.environ['PATH']}",
            DATABASE=self.url.partition("?")[0],
            SCHEMA=self.schema,
            RECORD=found["record"],
            SAFE_VALUE=found["safe_value"],
        )
        self.assertEqual(printed, "UPDATE 1\n")
        self.on(self.lake, "fsck", "--deep")
        self.on(self.lake, "append", "t", "--partition", 0, "--key", "30", input="30\n")
        self.on(self.lake, "retain")
        self.assertEqual(self.on(self.lake, "read", "t", "--partition", 0).split(), [str(i) for i in range(10, 31)])

    def test_a_marker_above_repacked_files(self):
        self.fill()
        self.on(self.lake, "compact", "--now")
        key = f"/mark-deleted-offsets/{self.log}"
        self.damage(key, "10", 90)
        self.expect_stop_and_repair(key)

    def test_the_greatest_marker_in_a_sweep(self):
        self.fill(partitions=20)
        key = f"/mark-deleted-offsets/{self.log}"
        self.damage(key, "10", GREATEST)
        self.expect_stop_and_repair(key)
        self.assertGreaterEqual(len(list(self.tmp.glob("data/compacted/*/*/*.parquet"))), 19)

    def test_a_log_start(self):
        self.fill()
        key = f"/lakestream/gateway/logs/{self.log}/start"
        self.damage(key, "10", GREATEST)
        self.expect_stop_and_repair(key)

    def test_the_end_of_the_segments_of_a_compacted_topic(self):
        self.fill(configs={"cleanup.policy": "compact,delete", "lakestream.cleaning": "true"})
        self.on(self.lake, "compact", "--keys", "--now")
        key = f"/lakestream/gateway/logs/{self.log}/start"
        self.damage(key, "^2 10 2", "2 10 6")
        self.on(self.lake, "compact", "--keys", "--now", status=5)
        self.expect_stop_and_repair(key)


class RepairOnLmdb(CommandTestCase):
    def test_the_checksum_fails_and_a_backup_repairs_it(self):
        data = self.tmp / "data"
        self.on(data, "stream", "create", "t")
        for first in range(0, 30, 10):
            self.on(data, "append", "t", input="".join(f"{i}\n" for i in range(first, first + 10)))
        self.on(data, "trim", "t", "--before", 10)
        self.on(data, "backup", self.tmp / "monday")
        self.on(data, "append", "t", input="later\n")
        file = data / "meta/data.mdb"
        damaged, count = re.subn(rb"(?s)(/mark-deleted-offsets/\d+.{20,40})10", rb"\g<1>90", file.read_bytes())
        self.assertGreater(count, 0)
        file.write_bytes(damaged)
        for command in (["retain"], ["read", "t"], ["append", "t"], ["fsck"]):
            self.on(data, *command, input="x\n", status=5)
        shell(guide.command_block("docs/reference/fsck.md", "lakestream restore"), self.tmp)
        self.assertEqual(self.on(data, "read", "t").split(), [str(i) for i in range(10, 30)])
        self.assertIn("later", self.on(data, "read", "t.salvaged").split())


if __name__ == "__main__":
    unittest.main()
