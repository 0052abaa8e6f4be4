"""The console, the command and the metrics name a stuck partition, and show lag as time."""

import json
import os
import subprocess
import unittest

from testlib import harness
from testlib.cases.console_case import Api, BrowserTestCase, ConsoleTestCase, join
from testlib.common import wait_until
from testlib.kafka.accounts import acl, must
from testlib.kafka.group_members import commit
from testlib.kafka.transacting import Producer

HOURS = 3


def in_the_past():
    return harness.preloading(os.environ["LAKESTREAM_CLOCK"], SHIFT_CLOCK_SECONDS=str(-HOURS * 3600))


def stall(gateway, admin):
    """Brings a gateway to the present. The member of "g" has stopped in partition 2 of "t", and "old" has no member."""
    admin.create("t", 3, {"message.timestamp.after.max.ms": str(1 << 40)})
    admin.produce("t", [b"x"] * 5, [0, 1, 2])
    wait_until(lambda: commit(admin, "old", {("t", 0): 0}) == [0])
    member = join(gateway, "g", {"t": [0, 1, 2]}, connection=admin)
    assert member.commit({("t", 0): 5, ("t", 1): 5, ("t", 2): 3}) == [0, 0, 0]
    gateway.stop()
    gateway.env = None
    gateway.settings["metrics.usage.interval.ms"] = 100
    gateway.start()
    return member


class StuckConsumer(BrowserTestCase):
    def test_every_view_names_the_partition(self):
        gateway = self.gateway(env=in_the_past())
        member = stall(gateway, self.connect(gateway))
        member.connection = self.connect(gateway)
        member.connection.produce("t", [b"young"] * 9, [1])
        series = 'lakestream_gateway_group_stuck_seconds{group="g",topic="t",partition="2"}'
        self.assertGreaterEqual(wait_until(lambda: gateway.metrics().get(series)), HOURS * 3600)
        self.assertGreaterEqual(gateway.metrics()['lakestream_gateway_group_lag_seconds{group="old"}'], HOURS * 3600)

        described = json.loads(gateway.run("group", "describe", "g", "--json").stdout)
        self.assertEqual([row["lag_ms"] // 3_600_000 for row in described["offsets"]], [0, 0, HOURS])
        (problem,) = described["problems"]
        self.assertEqual((problem["kind"], "no progress in t-2." in problem["message"]), ("stuck", True))
        self.assertRegex(gateway.run("doctor").stdout, r"warning +group.progress +the group g .* in t-2\n")
        self.assertIn("ok", gateway.get("/ready"))

        self.show(gateway, "overview", "The group g has made no progress in partition 2 of t for 3 h")
        self.browser.expect_problems(1)
        self.browser.expect("Groups furthest behind", "no members")
        self.assertEqual(self.browser.texts("main td a[href*='group=']"), ["g", "old"])
        self.show(gateway, "group", "Stuck", "no progress in t-2", group="g")
        self.assertEqual(self.column(2)[:3], ["2", "1", "0"])

        self.assertEqual(member.commit({("t", 2): 4}), [0])
        self.assertEqual(json.loads(gateway.run("group", "describe", "g", "--json").stdout)["problems"], [])
        wait_until(lambda: "group.progress" not in gateway.run("doctor").stdout)
        self.show(gateway, "overview", "Groups furthest behind")
        self.browser.expect_problems(0)


class Ages(ConsoleTestCase):
    def test_in_many_parquet_files(self):
        partitions = range(300)
        gateway = self.gateway(settings={"maintenance.enable": False}, env=in_the_past())
        client = self.connect(gateway)
        client.create("t", len(partitions), {"message.timestamp.after.max.ms": str(1 << 40)})
        client.produce("t", [b"old"], partitions)
        wait_until(lambda: not any(commit(client, "g", {("t", index): 0 for index in partitions})))
        gateway.stop()
        gateway.env = None
        gateway.start()
        for _ in range(2):  # the last append gets a file of its own
            self.connect(gateway).produce("t", [b"young"], partitions)
        gateway.run("compact", "--now")

        described = json.loads(gateway.run("group", "describe", "g", "--json").stdout)
        ages = {(row["lag_ms"] // 3_600_000, row["lag_ms_exact"]) for row in [described, *described["offsets"]]}
        self.assertEqual(ages, {(HOURS, True)})
        self.assertRegex(gateway.run("group", "list").stdout, r" 900 +>=108\d{5} ")

        def shown():
            group = Api(gateway)("group", group="g", limit=300)
            return {(row["lag_ms"] // 3_600_000, row["lag_ms_exact"]) for row in group["partitions"]}

        self.assertEqual(shown(), {(HOURS, True), (0, False)})
        wait_until(lambda: shown() == {(HOURS, True)})

    def test_behind_an_aborted_tail_and_its_mirror(self):
        source = self.gateway(env=in_the_past())
        client = self.connect(source)
        client.create("t", 1, {"message.timestamp.after.max.ms": str(1 << 40)})
        client.produce("t", [b"read"])
        producer = Producer(client)
        producer.send("t", b"aborted")
        producer.abort()
        mirror = self.gateway(deployment=self.tmp / "mirror", env=in_the_past())
        command = [mirror.program, "mirror", "run", source.address, "--deployment", mirror.deployment, "--quiet"]
        with subprocess.Popen(command, env=in_the_past()) as process:
            try:
                describe = ("stream", "describe", "t", "--json")
                wait_until(lambda: '"end_offset":2' in mirror.run(*describe, check=False).stdout)
            finally:
                process.terminate()
        for gateway in (source, mirror):
            gateway.stop()
            gateway.env = None
            for offset, expected in ((0, (2, HOURS)), (1, (1, 0))):
                gateway.run("group", "reset", "g", "--topic", "t", "--to-offset", str(offset), "--execute")
                group = json.loads(gateway.run("group", "describe", "g", "--json").stdout)
                self.assertEqual((group["lag"], group["lag_ms"] // 3_600_000), expected)


class StuckConsumerWithAcls(ConsoleTestCase):
    def test_it_takes_the_rights_to_describe_the_group_and_the_topic(self):
        gateway, root = self.secure_gateway("Describe Cluster", "Describe Group:g", env=in_the_past())
        stall(gateway, root)
        wait_until(lambda: gateway.metrics() and Api(gateway, "root")("stuck"))  # a scrape hastens the survey
        self.assertEqual(Api(gateway, "ann")("stuck"), [])
        must(self.root(gateway), "CreateAcls", 3, creations=[acl("ann", "Describe Topic:t")])
        self.assertEqual([row["partition"] for row in Api(gateway, "ann")("stuck")], [2])


if __name__ == "__main__":
    unittest.main()
