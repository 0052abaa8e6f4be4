"""A widening or a rebuild is stopped at each of its writes. Readers continue, and no row is lost or repeated."""

import itertools
import unittest

from testlib import tables
from testlib.column_cases import TopicColumnsTestCase, types_of
from testlib.common import wait_until
from testlib.kafka.producing import metric
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio
from testlib.tables import DAY, JANUARY_1, load, rows


class RewriteKills(TopicColumnsTestCase):
    @classmethod
    def setUpClass(cls):
        cls.minio = cls.enterClassContext(Minio())

    def start_gateway(self):
        self.proxy = self.enterContext(S3Proxy(self.minio.endpoint))
        self.env = self.minio.environment()
        self.reader_properties = tables.s3_properties(self.minio) | {"s3.endpoint": self.minio.endpoint}
        self.server = self.serve(settings={"table.root": self.minio.url(self.tmp.name, self.proxy.endpoint)})
        self.connection = self.connect(self.server)

    def hold_writes(self, after=0, contains=""):
        self.proxy.reset()
        self.proxy.add_fault("pass", method="PUT", count=after)
        self.proxy.add_fault("hold", method="PUT", contains=contains, count=-1)

    def kill_at_write(self, step, *command):
        """Returns False if the command made fewer writes. The held one is applied once the proxy is reset."""
        self.hold_writes(after=step)
        victim = self.start(*command)
        wait_until(lambda: self.proxy.stats()["held"] or victim.poll() is not None, 120)
        victim.kill()
        self.assertIn(victim.wait(), (0, -9))
        return victim.returncode != 0

    def current(self, stream):
        """Not by the version hint, which a late write may take back."""
        versions = [key for key in self.minio.keys(f"{self.tmp.name}/{stream}/") if key.endswith(".metadata.json")]
        newest = max(versions, key=lambda key: (len(key), key))
        return load(f"s3://{self.minio.bucket}/{newest}", **self.reader_properties)

    def test_a_widening_is_killed_at_each_write(self):
        seen = set()
        for step in itertools.count():
            stream = f"s{step}"
            self.table = self.minio.url(f"{self.tmp.name}/{stream}", self.proxy.endpoint)
            self.create(stream)
            self.append([{"n": 1}, {"n": 2}], stream, [JANUARY_1, JANUARY_1 + DAY])
            self.export("--value", "json", stream=stream)
            self.append([{"n": 3.5}], stream)
            killed = self.kill_at_write(step, "export", stream, self.table, "--iceberg")
            table = self.current(stream)
            found = rows(table, "n")
            self.assertIn(found, ([(1,), (2,)], [(1,), (2,), (3.5,)]), step)
            seen.add((*types_of(table, "n"), len(found)))
            # The write arrives late, and so races with the next export.
            self.proxy.reset()
            self.append([{"n": 4}], stream)
            self.export(stream=stream)
            table = self.current(stream)
            self.assertEqual(rows(table, "n"), [(1,), (2,), (3.5,), (4,)], step)
            if not killed:
                break
        self.assertEqual(seen, {("long", 2), ("double", 2), ("double", 3)})

    def test_readers_and_producers_continue_while_a_gateway_widens(self):
        self.topic("t", "json")
        before = self.feed("t", {"n": 1})
        self.hold_writes(contains="-list.avro")
        self.feed("t", {"n": 2.5}, wait=False)
        wait_until(lambda: self.proxy.stats()["held"], 120)
        self.feed("t", {"n": 3}, wait=False)
        waiting = self.await_table(self.server, "t", 1)
        self.assertEqual((rows(waiting, "n"), types_of(waiting, "n")), ([(1,)], ["long"]))
        self.assertEqual(self.listed()["t"]["lag"], 2)
        self.server.kill()
        self.proxy.reset()
        self.server.start()
        self.assertEqual(rows(self.loaded("t"), "n"), [(1,), (2.5,), (3,)])
        self.assertEqual(rows(before, "n"), [(1,)])

    def test_a_rebuild_is_killed_at_each_write(self):
        self.topic("t", "json")
        self.feed("t", {"n": 1}, {"n": "2"})
        self.feed("t", {"n": 3})
        self.run_command("trim", "t", "--before", 1)
        self.run_command("stream", "set", "t", "lakestream.table=none", "lakestream.table.types=n=double")
        wait_until(lambda: metric(self.server, "tables") == 0)
        seen = []
        for step in itertools.count():
            killed = self.kill_at_write(step, "table", "rebuild", "t")
            seen.append(rows(self.loaded("t"), "n"))
            self.assertIn(seen[-1], ([(1,), (None,), (3,)], [(1,), (2,), (3,)]), step)
            if not killed:
                break
        self.assertGreater(len(seen), 4)
        self.assertEqual((seen[0][1], seen[-1][1]), ((None,), (2,)))
        self.proxy.reset()
        self.run_command("stream", "set", "t", "lakestream.table=json")
        self.append([{"n": 4.5}], "t")
        self.assertEqual(rows(self.await_table(self.server, "t", 4), "n"), [(1,), (2,), (3,), (4.5,)])
        self.assertEqual(self.findings("--deep"), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
