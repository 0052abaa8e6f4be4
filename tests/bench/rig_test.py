"""The rig of the benchmarks: its sides, its report, its check of the data, and every shape at a tiny scale."""

import argparse
import json
import math
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from rig import report
from rig.clusters import Gateways, Storage
from rig.session import Session, Shape
from rig.sides import BASELINE, OURS, Builds, SameBuild, Side
from rig.traces import Row, verify
from testlib.common import ROOT
from testlib.kafka.kafka_calls import BROKER, Client
from testlib.launcher import LAKESTREAM


def bench(*arguments):
    command = [sys.executable, "-B", ROOT / "bench/run.py", *arguments]
    quick_jvms = {"_JAVA_OPTIONS": "-XX:TieredStopAtLevel=1"}
    return subprocess.run(command, capture_output=True, text=True, env=os.environ | quick_jvms, timeout=3500)


def alternate(function, baseline=LAKESTREAM, rounds=1, noise=True, settings=()):
    options = argparse.Namespace(rounds=rounds, no_warm_up=False, scale=1, set=settings, profile=None)
    figures = {}
    with Session(options, Builds(noise)) as session:
        session.alternate(Shape("", "test", function, ()), [Side(OURS, LAKESTREAM), Side(BASELINE, baseline)], figures)
    return figures


class RigTestCase(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_tiny(self, *arguments):
        file = self.folder / "rounds.json"
        result = bench(*arguments, "--scale=0.01", "--rounds=1", "--no-warm-up", "--json", file)
        self.assertEqual(result.returncode, 0, result.stderr[-6000:])
        print(result.stdout)
        shapes = json.loads(file.read_text())["shapes"]
        for name, figures in shapes.items():
            values = [sides[OURS][0] for sides in figures.values() if OURS in sides]  # a peer may have more
            self.assertTrue(any(values) and all(map(math.isfinite, values)), name)
        return shapes


class Rig(RigTestCase):
    def test_sides_alternate_after_a_warm_up_of_the_jvms(self):
        order = []

        def count(run):
            run.uses_jvm = True
            order.append(run.side.name)
            run.record("turn", len(order))

        self.assertEqual(alternate(count, rounds=3), {"turn": {OURS: [3, 6, 7], BASELINE: [4, 5, 8]}})

    def test_a_copy_of_the_build_is_refused(self):
        result = bench("polls", "--baseline", shutil.copy(LAKESTREAM, self.folder / "copy"))
        self.assertEqual(result.returncode, 1)
        self.assertRegex(result.stderr, "^both sides run the same executable.*--noise")

    def test_the_report_pairs_the_rounds(self):
        lines = report.lines({"MiB/s": {OURS: [29, 30, 63], "a": [58, 60, 21], "b": [2.9, None, 0]}})
        expected = ["MiB/s", "this build 30 rounds: 29 30 63", "a 58 rounds: 58 60 21"]
        expected += ["ratio to a 0.5 rounds: 0.5 0.5 3 on both sides of 1"]
        expected += ["b 1.45 rounds: 2.9 - 0", "ratio to b 10 rounds: 10 - -"]
        self.assertEqual([" ".join(line.split()) for line in lines], expected)

    def test_wrong_data_fails(self):
        a, b, c = sent = [Row("t", 0, n, n, n, 0, 1, 0, 0) for n in range(3)]
        retried = [a, b, c, a._replace(offset=3)]
        verify(sent, sent)
        verify(sent, [a, b], complete=False)
        verify(sent, retried, repeatable=[a])
        self.assertRaises(RuntimeError, verify, sent, [a, b])
        self.assertRaises(RuntimeError, verify, [a, b._replace(offset=0)], [b._replace(offset=0)])
        for received in ([a, c], [b, a], [a, a], [a, b._replace(checksum=9)], [a, c._replace(offset=1)], retried):
            self.assertRaises(RuntimeError, verify, sent, received, complete=False, repeatable=[b])

    def test_a_shape_runs_on_both_sides(self):
        figures = self.run_tiny("polls", "--noise")["polls"]
        self.assertEqual([list(sides) for sides in figures.values()], [[OURS, BASELINE]] * 4)


class ServersDeep(RigTestCase):
    def test_both_sides_have_the_defaults_and_the_given_settings(self):
        def describe(run):
            with Client(run.gateways(Storage.FOLDER).address) as client:
                node = client.call("Metadata", 12, topics=[]).brokers[0].node_id
                configs = client.configs(str(node), BROKER)
            run.record("partitions", configs["num.partitions"].value)
            run.record("source of the threads", configs["num.network.threads"].config_source)

        with mock.patch.dict(os.environ, LAKESTREAM_NUM_NETWORK_THREADS="3"):
            figures = alternate(describe, settings=["num.partitions=7"])
        self.assertEqual(figures["partitions"], {OURS: ["7"], BASELINE: ["7"]})
        self.assertEqual(figures["source of the threads"], {OURS: [5], BASELINE: [5]})  # DEFAULT_CONFIG

    def test_a_script_that_runs_the_same_build_is_refused(self):
        script = self.folder / "script"
        script.write_text(f'#!/bin/sh\nexec "{LAKESTREAM}" "$@"\n')
        script.chmod(0o755)
        with self.assertRaises(SameBuild):
            alternate(lambda run: run.gateways(Storage.FOLDER), str(script), noise=False)

    def test_the_counters_agree_with_those_of_postgresql_and_the_gateway(self):
        cluster = self.enterContext(Gateways(LAKESTREAM, self.folder, {}))
        cluster.deploy(Storage.STANDARD, count=1, maintenance=False)
        topic = cluster.new_topic(1, {"lakestream.staging": "false"})
        with Client(cluster.address) as client:
            before = cluster.counters()
            for _ in range(5):
                client.produce(topic, [os.urandom(2**19)])
        self.assertGreaterEqual(cluster.counters()["PUTs"] - before["PUTs"], 5)
        cluster.remove(cluster.servers[0]).stop()
        cluster.postgres.sql("alter role lake set log_statement = 'all'")
        before = cluster.counters()
        with Client(cluster.add().address) as client:
            gets = cluster.counters()["GETs"]
            client.fetch(topic, 0, limit=2**23)
            gets = cluster.counters()["GETs"] - gets
        fetched = cluster.metric('objects_bytes_total{root="wal",op="get"') / 2**20
        reads, probes = (cluster.metric(f'objects_calls_total{{root="wal",op="{op}"') for op in ("get", "head"))
        self.assertTrue(5 <= reads <= gets <= reads + probes, (reads, gets, probes))
        cluster.remove(cluster.servers[0]).stop()
        added = {name: value - before[name] for name, value in cluster.counters().items()}
        self.assertAlmostEqual(added["MiB from the bucket"], fetched, delta=0.01)
        self.assertAlmostEqual(fetched, 2.5, delta=0.5)
        logged = sum(map(cluster.postgres.log().count, ("LOG:  statement:", "LOG:  execute")))
        self.assertEqual(added["statements"], logged)
        link = cluster.link.state()
        self.assertGreaterEqual(link["statement_seconds"] / link["statements"], 0.002)


class StandardShapesDeep(RigTestCase):
    def test_each_runs(self):
        shapes = self.run_tiny("standard")
        self.assertEqual(shapes["catch-up"]["Java, topic of 300: share of the backlog read"], {OURS: [1], "Kafka": [1]})
        self.assertGreater(shapes["catch-up"]["Java, topic of 300: GETs per MiB"][OURS][0], 0)
        self.assertGreaterEqual(shapes["commits"]["produce: statements per call"][OURS][0], 1)


class BillShapesDeep(RigTestCase):
    def test_each_runs_and_its_figures_make_a_bill(self):
        life = {name: sides[OURS][0] for name, sides in self.run_tiny("bill")["index-life"].items()}
        # An index record's key and value alone have 130 bytes, and its object is fetched in two zones.
        self.assertGreater(life["under load: bytes for writes"], 130)
        self.assertGreater(life["under load: bytes of WAL"], 130)
        self.assertGreater(life["GETs of other zones for each WAL object"], 1.5)
        for name in ("under load: bytes for lookups", "under load: bytes for backups", "sweep: bytes on the link"):
            self.assertGreater(life[name], 20, name)
        self.assertGreater(life["vacuum: PostgreSQL's µs"], 0)  # of a backend that has exited
        bill = [sys.executable, "-B", ROOT / "bench/bill.py"]
        renewed = subprocess.check_output([*bill, "--rounds", self.folder / "rounds.json"])
        self.assertNotEqual(renewed, subprocess.check_output(bill))


class OtherShapesDeep(RigTestCase):
    def test_each_runs(self):
        listed = [line.split()[:2] for line in bench("--list").stdout.splitlines()]
        names = [name for group, name in listed if group not in ("standard", "bill") and name != "python"]
        self.assertEqual(list(self.run_tiny(*names)), names)
        chart = [sys.executable, "-B", ROOT / "bench/chart.py"]
        self.assertIn(b"</svg>", subprocess.check_output([*chart, self.folder / "rounds.json"]))
        published = (ROOT / "docs/reference/kafka-comparison.svg").read_bytes()
        self.assertEqual(subprocess.check_output([*chart, ROOT / "bench/results.json"]), published)


if __name__ == "__main__":
    unittest.main()
