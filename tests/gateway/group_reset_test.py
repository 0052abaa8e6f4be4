"""`lakestream group reset` moves a group's offsets."""

import json
import subprocess
import time
import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import share_members as sm
from testlib.kafka.group_members import GroupTestCase, commit
from testlib.kafka.kafka_calls import Client
from testlib.kafka.transacting import Producer
from testlib.launcher import oxia_deployment
from testlib.servers.oxia_server import Oxia
from testlib.servers.postgres_server import Postgres


class GroupReset(GroupTestCase):
    def setUp(self):
        super().setUp()
        self.client = self.enterContext(Client(self.g.address))
        self.client.create("u", 2)
        self.client.produce("u", [b"x"] * 10, [0, 1], timestamps=[1000 * n for n in range(1, 11)])
        wait_until(lambda: commit(self.c, "g", {("u", 0): 4}) == [0])

    def offsets(self, group="g"):
        wait_until(lambda: self.describe(group).error_code == 0)
        return {partition: offset for (_, partition), offset in gm.committed(self.c, group).items()}

    def reset(self, *arguments, status=0, group="g", **options):
        result = self.g.run("group", "reset", group, *arguments, check=False, **options)
        self.assertEqual(result.returncode, status, result.stderr)
        return result

    def test_each_target_and_undoing(self):
        self.assertEqual(self.client.delete_records("u", 2), (0, 2))
        plans = {
            "--to-earliest": (0, 2, [2, 0]),
            "--to-latest": (16, 0, [10, 10]),
            "--to-offset 99 --topic u --partition 1": (10, 0, [10]),
            "--to-time 1970-01-01T00:00:05.5Z": (6, 0, [5, 5]),
            "--to-time 1h": (16, 0, [10, 10]),
            "--shift-by -1": (0, 1, [3]),
            "--shift-by -9": (0, 2, [2]),
        }
        for arguments, expected in plans.items():
            plan = self.cli("reset", "g", *arguments.split())
            self.assertEqual((plan["skips"], plan["repeats"], [row["to"] for row in plan["offsets"]]), expected)
        self.assertEqual(self.offsets(), {0: 4})

        old = self.reset("--to-latest", "--execute").stdout
        self.assertEqual((old.split("--from-file:\n")[1], self.offsets()), ("u,0,4\nu,1,-1\n", {0: 10, 1: 10}))
        self.reset("--from-file", "-", "--execute", input="\ufeff" + old.replace("\n", "\r\n"))
        self.assertEqual(self.offsets(), {0: 4})

        self.reset("--from-file", "-", "--execute", group='a,"b', input='g,u,0,9\n"a,""b",u,1,7\n')
        self.assertEqual((self.offsets(), self.offsets('a,"b')), ({0: 4}, {1: 7}))
        self.g.stop()
        self.reset("--shift-by", "1", "--execute")
        self.assertEqual([row["offset"] for row in self.cli("describe", "g")["offsets"]], [5])

    def test_refusals(self):
        self.reset("--to-latest", "--execute", group="typo", status=4)
        self.reset("--to-latest", "--execute", "--topic", "u", "--partition", "2", status=4)
        self.reset("--to-latest", "--to-earliest", status=2)
        self.assertIn("line=2", self.reset("--from-file", "-", "--execute", input="u,0,1\nu;1;1\n", status=2).stderr)
        producer = Producer(self.client)
        producer.send("u", b"open")
        self.assertEqual(self.cli("reset", "g", "--to-latest")["offsets"][0]["to"], 10)
        self.assertEqual(producer.commit_offset("g", "u", 6), 0)
        self.assertIn("transaction", self.reset("--to-latest", "--execute", status=1).stderr)
        producer.abort()
        (member,) = self.stable(self.member())
        self.assertIn("has members", self.reset("--to-latest", "--execute", status=1).stderr)
        self.assertIn("has members", self.reset("--to-latest").stderr)
        self.assertEqual((member.heartbeat(), self.offsets()), (0, {0: 4}))

    def test_a_member_that_joins_after_the_preview(self):
        # The preview exceeds a pipe's buffer, so the command waits until it is read.
        wide = "w" * 200
        self.create(wide, 300)
        command = [self.g.program, "group", "reset", "g", "--topic", "u", "--topic", wide, "--to-latest", "--execute"]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        with subprocess.Popen([*command, "--deployment", self.g.deployment], **pipes) as process:
            process.stdout.readline()
            (member,) = self.stable(self.member())
            _, errors = process.communicate(timeout=120)
        self.assertEqual((process.returncode, "has members" in errors), (1, True), errors)
        self.assertEqual((self.offsets(), member.heartbeat()), ({0: 4}, 0))

    def test_the_lag_as_time(self):
        before = time.time()
        self.client.produce("u", [b"new"])
        self.assertEqual(commit(self.c, "g", {("u", 0): 10, ("u", 1): 10}), [0, 0])
        described = self.cli("describe", "g")
        young, none = (row["lag_ms"] for row in described["offsets"])
        self.assertEqual((described["lag_ms"], none), (young, 0))
        self.assertTrue(0 < young <= 1000 * (time.time() - before) + 1, young)


class GroupResetOnPostgres(GroupReset):
    def make_deployment(self):
        roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
        (self.tmp / "lake.toml").write_text(f'metadata = "{self.enterContext(Postgres()).new_url()}"\n{roots}')
        return self.tmp / "lake.toml"


class GroupResetOnOxia(GroupReset):
    def make_deployment(self):
        return oxia_deployment(self.tmp, self.enterContext(Oxia(2)))


class ShareGroupReset(sm.QueueTestCase):
    def test_acknowledged_records_are_delivered_again(self):
        self.produce(5)
        member = self.member()
        member.drain()
        self.await_progress(5, 0)
        command = ("group", "reset", self.group, "--shift-by", "-2", "--execute", "--json")
        self.assertEqual(self.server.run(*command, check=False).returncode, 1)
        self.depart(member)
        self.assertEqual(json.loads(self.server.run(*command).stdout)["repeats"], 2)
        self.await_progress(3, 2)
        self.assertEqual(self.member().take(), sm.counted([3, 4]))


if __name__ == "__main__":
    unittest.main()
