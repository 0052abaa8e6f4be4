"""Shard splits, slow failovers and bad responses. usage: split_test.py OXIA_DRIVER LAKESTREAM"""

import json
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time

from testlib import harness
from testlib.cases import oxia_case
from testlib.cases.cluster_case import main
from testlib.servers.oxia_server import COORDINATOR, FakeOxia, Oxia, OxiaCluster, SplittingOxia

PATIENCE_SECONDS = 60
KEYS = [f"/e/{i:02}" for i in range(16)]
# The partition "foo" moves to the lower half. This many of the keys hash to the upper one, where their links go.
ORPHANS = 8


class Case(harness.TestCase, oxia_case.Case):
    def serve(self, server):
        self.oxia = self.enterContext(server)
        self.deployment = f"{self.folder}/cluster.toml"
        self.configure()

    def configure(self, more=""):
        roots = "".join(f'{root} = "file://{self.folder}/{root}"\n' for root in ("wal", "compacted"))
        settle = '[writer]\nsettle_time = "2s"\n'  # younger records are not compacted
        pathlib.Path(self.deployment).write_text(f'metadata = "{self.oxia.url}"\n{roots}{more}{settle}')

    def until(self, condition):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def doctor(self, check):
        done = self.command("doctor", "--json", "--read-only")
        checks = [one for one in map(json.loads, done.stdout.splitlines()) if one["check"] == check]
        self.assertTrue(checks, done)
        return checks[0]


class SplitCase(Case):
    def setUp(self):
        super().setUp()
        self.serve(SplittingOxia())
        self.admin = self.connect(self.oxia.url)

    def split(self, *clients, partition="foo"):
        epoch = int(self.admin("epoch").split()[1])
        self.assertEqual(self.admin(f"put {partition} split"), "ok")
        for client in (self.admin, *clients):
            self.eventually(client, "epoch", f"ok {epoch + 1}")

    def expire_sessions(self):
        self.assertEqual([self.admin("put foo expire"), self.admin("put bar expire")], ["ok", "ok"])

    def orphans(self):
        return int(self.admin("orphans").split()[1])

    def hold(self, keys=KEYS):
        holder = self.connect(self.oxia.url)
        holder("session - 300000")
        for key in keys:
            self.assertEqual(holder(f"ephemeral foo {key}"), "ok")
        return holder


class Client(SplitCase):
    def assert_sees(self, client, keys):
        self.assertEqual([key for key in KEYS if client(f"get foo {key}") != "ok none"], keys)
        for command in ("list", "scan"):
            self.assertEqual(client(f"{command} - /e/").split(), ["ok", *keys])

    def test_records_last_exactly_as_long_as_their_session(self):
        self.split(self.hold())
        self.assert_sees(self.admin, KEYS)
        self.assertEqual(self.orphans(), 0)
        self.expire_sessions()
        live = self.hold(["/e/zz"])
        reader = self.connect(self.oxia.url)
        self.assertEqual([reader(f"get foo {key}") for key in KEYS], ["ok none"] * len(KEYS))
        self.assertEqual([reader("list - /e/"), reader("scan - /e/")], ["ok /e/zz"] * 2)
        self.assertEqual(self.orphans(), ORPHANS, "a client that only reads deletes nothing")
        self.assertEqual(self.admin("list - /e/"), "ok /e/zz")
        self.assertEqual([self.orphans(), live("alive")], [0, "ok yes"])

    def test_the_key_of_an_orphan_is_free(self):
        self.split(self.hold())
        self.expire_sessions()
        successor = self.hold()
        self.assertRegex(self.hold([])(f"ephemeral foo {KEYS[0]}"), "^already_exists")
        self.assert_sees(successor, KEYS)

    def test_a_session_lives_while_the_server_accepts_its_writes(self):
        self.split(self.hold())
        self.admin("put foo hide-sessions")
        self.assert_sees(self.admin, KEYS)
        self.assertEqual(self.admin("list - /lakestream/"), "ok")
        self.expire_sessions()
        self.assert_sees(self.admin, [])

    def test_closing_after_two_splits_removes_only_its_own_records(self):
        holder = self.hold(KEYS[:8])
        other = self.hold(KEYS[8:])
        self.split(holder)
        self.split(holder, other)
        self.assertEqual([holder("alive"), holder("close")], ["ok no", "ok"])
        self.assertEqual(self.orphans(), 0)
        self.assert_sees(self.admin, KEYS[8:])


class Commands(SplitCase):
    def setUp(self):
        super().setUp()
        self.ok("stream", "create", "s", "--partitions", 16)

    def records(self, prefix):
        return [json.loads(line) for line in self.ok("inspect", "meta", "--keys", prefix, "--json").splitlines()]

    def append_to_all(self, writer):
        writer.stdin.write(b"".join(b'{"partition": %d, "value": "v"}\n' % i for i in range(16)))
        writer.stdin.flush()
        for _ in range(16):
            self.assertTrue(writer.stdout.readline())

    def start_writer(self):
        writer = self.start("append", "s", "--format", "json", "--partitioner", "input", "--offsets")
        self.append_to_all(writer)
        return writer

    def fsck(self, *arguments):
        findings = json.loads(self.ok("fsck", "--json", *arguments))["findings"]
        return {one["record"]: one["action"] for one in findings if one["kind"] == "orphaned_record"}

    def test_append_goes_on_and_exits_cleanly(self):
        writer = self.start_writer()
        self.split()
        self.append_to_all(writer)
        writer.stdin.close()
        self.assertEqual(writer.wait(PATIENCE_SECONDS), 0)
        self.assertEqual([self.records("/stream-write-leases/"), self.orphans()], [[], 0])
        self.assertEqual(self.ok("read", "s"), b"v\n" * 32)

    def test_a_drop_waits_for_no_dead_writer(self):
        writer = self.start_writer()
        writer.kill()
        self.split()
        self.expire_sessions()
        self.assertGreater(self.orphans(), 0)
        self.ok("stream", "drop", "s")
        self.ok("stream", "purge")
        self.assertEqual(self.orphans(), 0)

    def test_fsck_and_doctor_report_orphans(self):
        self.assertEqual([self.fsck(), self.doctor("metadata.splits")["status"]], [{}, "ok"])
        self.split(self.hold())
        self.assertEqual(self.fsck("--remove-orphans"), {})
        self.expire_sessions()
        found = self.fsck()
        self.assertEqual(list(found.values()), ["none"] * ORPHANS)
        self.assertRegex(self.doctor("metadata.splits")["remedy"], "--remove-orphans.*autoSplit")
        self.configure("read_only = true\n")
        self.assertIn(b"read-only", self.command("fsck", "--remove-orphans").stderr)
        self.configure()
        self.assertEqual(self.fsck("--remove-orphans"), dict.fromkeys(found, "removed"))
        self.assertEqual(self.fsck(), {})
        self.split()
        self.assertRegex(self.doctor("metadata.splits")["detail"], "has been split")

    def test_a_dead_compactor_blocks_no_log(self):
        writer = self.start_writer()
        writer.stdin.close()
        self.assertEqual(writer.wait(PATIENCE_SECONDS), 0)
        compactor = self.hold([])
        working = '{"state":"working","owner":"o","range":{"start":0,"end":1},"files":["f.parquet"]}'
        for partition in json.loads(self.ok("stream", "describe", "s", "--json"))["partitions"]:
            log = partition["log_id"]
            self.assertEqual(compactor(f"ephemeral {log} /lakestream/compaction-claim/{log}/o"), "ok")
            self.assertEqual(compactor(f"set {log} /lakestream/compaction/{log}={working}"), "ok")
        self.split()
        self.assertEqual(self.command("compact", "--now").stdout.count(b"another process is compacting"), 16)
        self.expire_sessions()
        self.assertGreater(self.orphans(), 0)
        self.assertNotIn(b"another process", self.ok("compact", "--now"))
        compacted = pathlib.Path(self.folder, "compacted")
        self.until(lambda: self.ok("compact", "--now") and len(list(compacted.rglob("*.parquet"))) == 16)
        self.assertEqual(self.orphans(), 0)

    def start_gateway(self, *arguments):
        gateway = self.start("serve", "--listen", "PLAINTEXT://127.0.0.1:0", *arguments)
        ready = next(line for line in gateway.stderr if b"ready for Kafka clients" in line)
        threading.Thread(target=gateway.stderr.read, daemon=True).start()
        return gateway, re.search(rb"listen=PLAINTEXT://(\S+)", ready)[1]

    def test_dead_gateways_leave_the_cluster_and_a_live_one_stops_cleanly(self):
        dead = [self.start_gateway("--set", f"node.id={i}")[0] for i in range(1, 4)]
        live, address = self.start_gateway("--set", "node.id=0")
        self.until(lambda: len(self.records("/lakestream/maintenance/")) == 4)
        for gateway in dead:
            gateway.kill()
        self.split()
        self.expire_sessions()

        def brokers():
            listing = json.loads(subprocess.check_output(["kcat", "-b", address, "-L", "-J"], timeout=PATIENCE_SECONDS))
            return [broker["id"] for broker in listing["brokers"]]

        self.until(lambda: len(self.records("/lakestream/gateway/nodes/")) == 2)  # and the leader epoch
        self.until(lambda: brokers() == [0])
        self.until(lambda: len(self.records("/lakestream/maintenance/")) == 1)
        live.send_signal(signal.SIGTERM)
        self.assertEqual(live.wait(PATIENCE_SECONDS), 0)
        self.assertEqual([len(self.records("/lakestream/gateway/nodes/")), self.orphans()], [1, 0])


class Failover(Case):
    def test_readers_outlast_a_leader_that_hangs(self):
        self.serve(OxiaCluster(shards=1))
        self.ok("stream", "create", "s")
        self.ok("append", "s", stdin=b"before\n")
        follower = self.start("read", "s", "--follow")
        self.assertEqual(follower.stdout.readline(), b"before\n")
        # Without a coordinator the shard stays silent, for as long as Oxia 0.17 usually needs to replace its leader.
        leader = self.oxia.wait_for_leader()
        self.oxia.kill(COORDINATOR)
        self.oxia.pause(leader)
        reader = self.start("read", "s")
        time.sleep(13)
        self.oxia.resume(leader)
        self.assertEqual([reader.stdout.read(), reader.wait(PATIENCE_SECONDS)], [b"before\n", 0])
        self.ok("append", "s", stdin=b"after\n")
        self.assertEqual(follower.stdout.readline(), b"after\n")

    def test_doctor_warns_of_timeouts_that_a_failover_exceeds(self):
        self.serve(Oxia())
        self.assertEqual(self.doctor("metadata.failover")["status"], "ok")
        for setting in ("connect_timeout", "request_timeout"):
            self.configure(f'[oxia]\n{setting} = "6s"\n')
            self.assertIn(setting, self.doctor("metadata.failover")["remedy"])


class BadResponses(Case):
    def test_none_is_reported_as_damage(self):
        self.serve(FakeOxia())
        client = self.connect(self.oxia.url)
        for line in ("get 1 omitted", "get 1 newstatus", "get 1 unversioned", "get 1 garbled", "floor 1 k", "scan - /"):
            self.assertRegex(client(line), "^unavailable: Oxia (returned|sent)", line)
        self.assertRegex(client("put 1 unversioned"), "^indeterminate")
        self.connect(self.oxia.url.replace("/default", "/badleader"), "^precondition_failed: .*leader address")


if __name__ == "__main__":
    oxia_case.DRIVER = sys.argv.pop(1)
    main()
