"""How writers exclude each other on a partition, also beside the routines of release dde72eb8."""

import itertools
import re
import subprocess
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from testlib import archive, earlier_release, launcher
from testlib.cases import postgres_case
from testlib.cases.fault_case import TRUSTING, FaultTestCase
from testlib.common import ROOT, wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire

WIDTH = 150
ALL_STRIPES = "array(select generate_series(0, 255)::int8)"


def locking(partitions):
    """The beginning of a commit. Without partitions, it is a wide one of dde72eb8, which takes its stripes alone."""
    arguments = ["'{}'", ALL_STRIPES, f"'{{{','.join(partitions)}}}'", *["'{}'"] * 8]
    return f"begin; select from lakestream.store; select lakestream.apply_writes({', '.join(arguments)})"


class LocksTestCase(FaultTestCase):
    def setUp(self):
        super().setUp()
        self.server, self.running = self.primary, self.serve()
        with wire.Connection(self.running.address) as c:
            for topic in ("a", "b"):
                p.create_topic(c, topic, WIDTH)
        # Background work locks other partitions now and then.
        self.of_a = self.locks_after("a")
        wait_until(lambda: self.of_a.intersection_update(self.locks_after("a")) or len(self.of_a) <= WIDTH)
        self.assertEqual(len(self.of_a), WIDTH)

    def write(self, topic, width=WIDTH, seconds=60):
        """Returns the offset in the first partition, or None after any error."""
        batches = dict.fromkeys(range(width), wire.batch([b"x"]))
        with wire.Connection(self.running.address) as c:
            response = c.call("Produce", 9, **p.request(topic, batches, timeout_ms=seconds * 1000))
        results = response.responses[0].partition_responses
        return None if any(each.error_code for each in results) else results[0].base_offset

    def locks_after(self, topic):
        self.server.sql("delete from lakestream.locks")
        self.assertIsNotNone(self.write(topic))
        return set(self.server.sql("select id from lakestream.locks").split())

    def waiting(self):
        return self.server.sql("select count(*) from pg_locks where not granted") != "0"

    def assert_waits(self, holder, topic, width=WIDTH):
        """The write must wait for the holder's commit, and then be stored once."""
        with wire.Connection(self.running.address) as c:
            end = len(p.values(c, topic))
            c.send("Produce", 9, **p.request(topic, dict.fromkeys(range(width), wire.batch([b"y"]))))
            wait_until(self.waiting)
            with wire.Connection(self.running.address) as reader:
                self.assertEqual(len(p.values(reader, topic)), end)
            holder.close()
            self.assertEqual(p.first(c.receive()).base_offset, end)

    def assert_partitions_are_locked(self):
        holder = self.hold(self.server, locking(self.of_a))
        self.assertIsNotNone(self.write("b"))
        self.assert_waits(holder, "a")


class Locks(LocksTestCase):
    def test_a_wide_commit_waits_only_for_its_own_partitions(self):
        self.assert_partitions_are_locked()
        self.assert_waits(self.hold(self.server, locking([])), "b")

    def test_after_a_crash_and_after_a_promotion(self):
        standby = self.add_standby()
        self.primary.set_synchronous(True)
        self.running.stop()
        self.use(self.primary, standby, tables=TRUSTING)
        self.running = self.serve()
        self.primary.kill()
        self.primary.restart()
        self.store(self.running, "after the crash")
        self.assert_partitions_are_locked()
        self.primary.kill()
        standby.promote()
        self.server = standby
        self.store(self.running, "after the promotion")
        self.assert_partitions_are_locked()


class EarlierLocks(LocksTestCase):
    def setUp(self):
        super().setUp()
        self.running.stop()
        (self.tmp / "released").mkdir()
        archive.unpack(ROOT / "tests/compatibility/dde72eb8/postgres.tar.xz", self.tmp / "released")
        dump = (self.tmp / "released/dump.sql").read_text()
        self.routines = re.findall(r"(?s)CREATE (FUNCTION lakestream\.(?:apply_writes|announce)\(.*?end \$\$;)", dump)
        self.server.sql("drop function lakestream.apply_writes", "drop table lakestream.locks")
        self.server.sql("update lakestream.store set revision = 6")
        self.install_released_routines()

    def install_released_routines(self):
        self.assertEqual(len(self.routines), 2)
        self.server.sql("set role lake", *(f"create or replace {routine}" for routine in self.routines))

    def revision(self):
        return self.server.sql("select revision from lakestream.store")

    def await_revision(self):
        wait_until(lambda: self.write("b") is not None and self.revision() == "8", 60)

    def test_the_revision_waits_for_a_commit_in_flight(self):
        holder = self.hold(self.server, locking(self.of_a))
        self.running = self.serve()
        self.assertIsNotNone(self.write("b", width=1))
        self.assertEqual(self.revision(), "6")
        self.assert_waits(holder, "a", width=1)
        self.await_revision()
        with self.assertRaises(subprocess.CalledProcessError):
            self.install_released_routines()

    def test_writing_goes_on_while_a_backup_delays_the_revision(self):
        backup = self.hold(self.server, "begin; lock table lakestream.store in access share mode")
        self.running = self.serve()
        self.assert_waits(self.hold(self.server, locking(self.of_a)), "b")
        self.assertEqual(self.revision(), "6")
        backup.close()
        self.await_revision()
        self.assert_partitions_are_locked()

    def test_a_role_that_cannot_revise_the_schema(self):
        self.server.sql(
            "create role guest login",
            "grant usage on schema lakestream to guest",
            "grant all on all tables in schema lakestream to guest",
            "grant all on all sequences in schema lakestream to guest",
        )
        owner, self.lake = self.lake, self.config(f"postgres://guest@{self.server.address}/lake")
        self.running = self.serve()
        self.assertEqual((self.write("b"), self.revision()), (0, "6"))
        self.lake = self.config(self.server.url)
        self.on(owner, "append", "t", input="b\n")
        self.assertEqual((self.write("b"), self.revision()), (1, "8"))


class BesideTheReleaseDeep(FaultTestCase):
    """Gateways of both releases write to the same partitions. Any gateway accepts a batch without a producer ID."""

    def setUp(self):
        earlier = earlier_release.program("dde72eb8")
        with (
            mock.patch.object(launcher, "LAKESTREAM", earlier),
            mock.patch.object(postgres_case, "LAKESTREAM", earlier),
        ):
            super().setUp()
            self.standby = self.add_standby()
            self.primary.set_synchronous(True)
            self.use(self.primary, self.standby, tables=TRUSTING)
            self.on(self.lake, "stream", "create", "a", "--partitions", WIDTH)
            self.old = self.serve()
        self.stored, self.done = [], threading.Event()
        self.pool, self.writers = self.enterContext(ThreadPoolExecutor(4)), []
        self.addCleanup(self.done.set)

    def start_writing(self, name, gateway):
        def write(writer, width):
            for n in itertools.takewhile(lambda _: not self.done.is_set(), range(100_000)):
                value = f"{writer}-{n}".encode()
                request = p.request("a", dict.fromkeys(range(width), wire.batch([value])), timeout_ms=5000)
                try:
                    with wire.Connection(gateway.address) as c:
                        results = c.call("Produce", 9, **request).responses[0].partition_responses
                except OSError:
                    results = []
                self.stored += [(writer, r.index, r.base_offset, value) for r in results if not r.error_code]
                time.sleep(0.01)

        self.writers += [self.pool.submit(write, f"{name}-{width}", width) for width in (1, WIDTH)]

    def await_writes(self):
        start = len(self.stored)

        def requests(writer):
            return sum(name == writer and index == 0 for name, index, _, _ in self.stored[start:])

        names = {name for name, *_ in self.stored}
        wait_until(lambda: len(names) == len(self.writers) and all(requests(name) >= 30 for name in names), 180)

    def test_no_offset_is_assigned_twice(self):
        def revision():
            return self.primary.sql("select revision from lakestream.store")

        self.start_writing("old", self.old)
        backup = self.hold(self.primary, "begin; lock table lakestream.store in access share mode")
        new = self.serve()
        self.start_writing("new", new)
        wait_until(lambda: len({name for name, *_ in self.stored}) == 4, 60)
        self.await_writes()
        self.assertEqual(revision(), "6")
        backup.close()
        wait_until(lambda: revision() == "8", 120)
        self.await_writes()
        self.primary.kill()
        self.primary.restart()
        self.await_writes()
        time.sleep(12)  # until the gateways have recorded that commits wait for the standby
        self.primary.kill()
        self.standby.promote()
        self.await_writes()
        self.done.set()
        for writer in self.writers:
            writer.result()

        for gateway in (self.old, new):
            with wire.Connection(gateway.address) as c:
                logs = [{r.offset: r.value for r in p.read_all(c, "a", index)} for index in range(WIDTH)]
            self.assertEqual([each for each in self.stored if logs[each[1]].get(each[2]) != each[3]][:5], [])
        self.on(self.lake, "fsck", "--deep")


if __name__ == "__main__":
    unittest.main()
