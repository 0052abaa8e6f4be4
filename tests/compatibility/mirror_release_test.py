"""Opens what releases 1132d292 and 0.5.0 stored, and compares it with what they reported (see record_mirrors.py)."""

import contextlib
import json
import lzma
import pathlib
import unittest
from decimal import Decimal

import feature_state
import mirror_state as state
import queue_state
import staging_state
from testlib import archive, tables
from testlib.kafka import group_members as gm
from testlib.kafka import producing, transacting
from testlib.kafka import share_members as sm
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

HERE = pathlib.Path(__file__).resolve().parent
POLICY_VIOLATION = 44


class MirrorRecordingTestCase(staging_state.RecordingTestCase):
    maxDiff = None
    recording = HERE / "1132d292"
    final_amounts = ("-6.25", "3e-30", "12.5", "1e-30", "90000000")

    def unpack(self, store):
        archive.unpack(self.recording / f"{store}.tar.xz", self.tmp)
        self.expected = json.loads(lzma.decompress((self.recording / "expected.json.xz").read_bytes()))[store]

    def expect_mirrors_continue(self, pair):
        there, here = pair.there, pair.here
        with self.assertRaisesRegex(AssertionError, str(POLICY_VIOLATION)):
            here.produce("orders", [b"refused"])
        state.append_after_gap(there, "orders", b"43")
        self.assertEqual(there.delete_group("deleted"), 0)
        for group in ("readers", "moved"):
            self.assertEqual(gm.commit(there, group, {("orders", 0): 43}), [0])
        # Release 1132d292 stored a remedy that accepts the losses of all topics.
        self.assertRegex(pair.status()["problems"][0]["problem"], r"until=43; [^;]*'lost\[.\]v1' --accept-loss[^;]*$")
        with pair.following("--accept-loss"):
            pair.await_copy("orders", "lost.v1")
        verified = pair.deployment.json("mirror", "verify", pair.source.address)["topics"]
        self.assertEqual([row["equal_records"] for row in verified], [3, 1, 4, 3])

        # Only the release's records of what it copied tell these groups apart.
        report = pair.promote("orders|clicks|lost.v1")
        self.assertEqual([limit["topic"] for limit in report["raised_limits"]], ["clicks"])
        self.assertEqual((report["copied_groups"], report["kept_groups"]), (["readers", "workers"], ["moved"]))
        offsets = [gm.committed(here, group) for group in ("readers", "moved", "deleted")]
        self.assertEqual(offsets, [{("orders", 0): 43, ("users", 0): 40}, {("orders", 0): 41}, {}])
        worker = sm.Member(here, "workers", "orders", here.topic("orders").topic_id).join()
        self.assertEqual(worker.collect(3), [b"39", b"41", b"43"])
        self.assertEqual(here.produce("orders", [b"44"]).base_offset, 44)

    def expect_promoted_topic_continues(self, here):
        self.assertEqual(here.produce("users", [b"43"]).base_offset, 43)
        self.assertEqual(transacting.committed(here, "users", 38), [b"38", b"39", b"41", b"42", b"43"])
        self.assertEqual(here.configs("users")["retention.ms"].value, str(state.CENTURY_MS))

    def expect_table_continues(self, pair):
        self.assertEqual(state.table_view(pair.deployment.accounts(pair.gateway, self.tmp)), self.expected["table"])
        for change in (("d", 1, "19.99"), ("c", 3, "3e-30"), ("u", 4, "12.5")):
            state.change(pair.here, *change)
        table = pair.deployment.accounts(pair.gateway, self.tmp)
        self.assertEqual(state.table_view(table)["columns"], self.expected["table"]["columns"])
        amounts = [amount and Decimal(amount) for amount in self.final_amounts]
        self.assertEqual(sorted(tables.rows(table, "id", "amount")), list(enumerate(amounts, 2)))

    def expect_recreated_topic_continues(self, here):
        epoch = self.expected["kafka"]["topics"]["events"]["first_epoch"]
        self.assertGreaterEqual(queue_state.leader_epoch(here), epoch)
        feature_state.append(here, "events", b"5")
        self.assertEqual(producing.values(here, "events"), sm.numbers(0, 6))
        # A consumer of the deleted topic still learns that none of its records is left.
        asked = [{"topic": "events", "partitions": [{"partition": 0, "current_leader_epoch": -1, "leader_epoch": 0}]}]
        self.assertEqual(here.call("OffsetForLeaderEpoch", 4, topics=asked).topics[0].partitions[0].end_offset, 0)
        for group in ("before", "after", "lowered"):
            fields = gm.commit_fields(group, {("events", 0): 6})
            fields["topics"][0]["partitions"][0]["committed_leader_epoch"] = epoch
            self.assertEqual(gm.errors(here.call("OffsetCommit", 8, **fields)), [0])
            self.assertEqual(queue_state.offsets(here, group), [["events", 0, 6, epoch, ""]])

    def expect_maintenance_keeps(self, deployment, records):
        for command in (["retain"], ["compact", "--now"], ["gc"], ["gc"]):
            deployment.run(*command)
        self.expect_records(deployment, records)

    def expect_everything_continues(self, deployment):
        self.expect_maintenance_keeps(deployment, self.expected["records"])
        with contextlib.ExitStack() as stack:
            pair = state.Pair(stack, deployment, self.tmp)
            self.assertEqual(pair.view(), self.expected["kafka"])
            self.expect_mirrors_continue(pair)
            self.expect_promoted_topic_continues(pair.here)
            self.expect_table_continues(pair)
            self.expect_recreated_topic_continues(pair.here)
        self.expect_maintenance_keeps(deployment, deployment.records() | {"clicks": self.expected["records"]["clicks"]})


class Release1132d292(MirrorRecordingTestCase):
    def test_the_deployment(self):
        self.unpack("lmdb")
        self.expect_everything_continues(state.Deployment(self.tmp / "data", self.tmp))


class Release1132d292OnPostgres(MirrorRecordingTestCase):
    def test_the_database(self):
        self.unpack("postgres")
        server, minio = self.enterContext(Postgres()), self.enterContext(Minio())
        staging_state.upload(self.tmp, minio)
        server.sql("set role lake", f"\\i {self.tmp / 'dump.sql'}")
        # With the release's own function, this makes it the database that the release left on this server.
        server.sql("update lakestream.store set history = lakestream.history()")
        config = staging_state.config_with_bucket(self.tmp, server.url)
        self.expect_everything_continues(state.Deployment(config, self.tmp, minio))


class Release050(Release1132d292):
    """Its table has shapes of keys, and a decimal with 18 places. Its stopped mirror has a reason without a remedy."""

    recording = HERE / "0.5.0"
    final_amounts = ("-6.25", None, "12.5", None, "90000000")


class Release050OnPostgres(Release1132d292OnPostgres):
    recording, final_amounts = Release050.recording, Release050.final_amounts


if __name__ == "__main__":
    unittest.main()
