"""Packed reads: what they transfer, and the processes that must do without them."""

import contextlib
import unittest
from unittest import mock

from testlib import earlier_release, launcher
from testlib.cases import postgres_case
from testlib.cases.fault_case import FaultTestCase
from testlib.common import wait_until
from testlib.kafka import wire
from testlib.servers.tcp_proxy import TcpProxy

WIDTH = 300


class RevisionTestCase(FaultTestCase):
    def revision(self):
        return self.primary.sql("select revision from lakestream.store")

    def maintain(self, name):
        self.on(self.lake, "compact", "--now")
        self.on(self.lake, "backup", self.tmp / name)
        self.on(self.lake, "fsck", "--deep")


class PackedReads(RevisionTestCase):
    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(TcpProxy(self.primary.port))
        self.owner = self.lake
        self.on(self.lake, "stream", "create", "wide", "--partitions", WIDTH)
        self.append()

    def append(self):
        self.on(self.owner, "append", "wide", input="v\n" * WIDTH)

    def serve_as(self, role):
        self.lake = self.config(f"postgres://{role}@{self.proxy.address}/lake", role)
        return self.serve(**{"maintenance.enable": False, "backup.enable": False})

    def bytes_per_lookup(self, gateway):
        """Of a partition that another process has appended to. The least of several, since heartbeats count too."""
        partitions = [{"partition_index": index, "timestamp": -1} for index in range(WIDTH)]
        topics, costs, ends = [{"name": "wide", "partitions": partitions}], [], []
        with wire.Connection(gateway.address) as c:
            for _ in range(4):
                self.append()
                before = self.proxy.forwarded
                found = c.call("ListOffsets", 7, replica_id=-1, topics=topics).topics[0].partitions
                costs.append((self.proxy.forwarded - before) / WIDTH)
                ends.append(sum(partition.offset for partition in found))
        self.assertEqual([end - ends[0] for end in ends], [0, WIDTH, 2 * WIDTH, 3 * WIDTH])
        return min(costs)

    def test_a_lookup_transfers_only_the_new_record(self):
        self.assertLess(self.bytes_per_lookup(self.serve_as("lake")), 230)

    def test_a_role_that_cannot_revise_works_on_revision_7_and_then_follows_the_owner(self):
        self.primary.sql(
            "create role guest login",
            "grant usage on schema lakestream to guest",
            "grant all on all tables in schema lakestream to guest",
            "grant all on all sequences in schema lakestream to guest",
            "drop function lakestream.read_keys, lakestream.read_pages",
            "update lakestream.store set revision = 7",
        )
        gateway = self.serve_as("guest")
        owner, self.owner = self.owner, self.lake
        self.assertEqual(self.store(gateway, "b"), 1)
        self.assertGreater(self.bytes_per_lookup(gateway), 700)
        self.maintain("backup")
        self.assertEqual((self.records(), self.revision()), (["a", "b"], "7"))
        self.assertNotIn("read_keys", self.primary.log())

        self.doctor(owner)
        self.assertEqual(self.revision(), "8")
        wait_until(lambda: self.store(gateway, "c") and self.bytes_per_lookup(gateway) < 230, 90)


class RevisionBesideTheReleaseDeep(RevisionTestCase):
    def earlier(self):
        program = earlier_release.program("cf0fb59f")
        patches = [mock.patch.object(module, "LAKESTREAM", program) for module in (launcher, postgres_case)]
        stack = contextlib.ExitStack()
        for patch in patches:
            stack.enter_context(patch)
        return stack

    def setUp(self):
        with self.earlier():
            super().setUp()

    def test_it_works_through_the_revision_and_when_started_again(self):
        with self.earlier():
            gateway = self.serve()
        self.assertEqual((self.store(gateway, "b"), self.revision()), (1, "7"))
        self.on(self.lake, "append", "t", input="c\n")
        self.assertEqual((self.store(gateway, "d"), self.revision()), (3, "8"))
        gateway.stop()
        self.maintain("current")
        with self.earlier():
            gateway = self.serve()
            self.assertEqual(self.store(gateway, "e"), 4)
            self.doctor(self.lake)
            self.maintain("earlier")
            self.assertEqual(self.records(), list("abcde"))
        self.assertEqual((self.records(), self.revision()), (list("abcde"), "8"))


if __name__ == "__main__":
    unittest.main()
