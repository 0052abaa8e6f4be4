"""Commands on a real cluster while one shard has no leader. usage: failed_shard_test.py OXIA_DRIVER LAKESTREAM"""

import json
import queue
import re
import signal
import subprocess
import sys
import threading
import time

from testlib import harness
from testlib.cases import oxia_case
from testlib.cases.cluster_case import ClusterTestCase, main
from testlib.servers.oxia_server import OxiaCluster
from testlib.servers.s3_proxy import S3Proxy

PATIENCE_SECONDS = 90


def record(partition, value):
    return json.dumps({"partition": partition, "value": value}).encode() + b"\n"


class OneShardDown(ClusterTestCase):
    def start_cluster(self):
        """Returns each shard's node."""
        self.oxia = self.enterContext(OxiaCluster(shards=3, replication_factor=1))
        nodes = [self.oxia.wait_for_leader(shard) for shard in range(3)]
        self.assertEqual(nodes, [0, 1, 2])
        return nodes

    def create(self, partitions, tables="", **keys):
        """Creates the stream `s`. The node that is to fail is the one with the deployment record."""
        nodes = self.start_cluster()
        # A short timeout among `tables` is meant for the failure; a busy machine could exceed it here.
        self.configure(self.oxia.url, **keys)
        self.ok("stream", "create", "s", "--partitions", partitions)
        self.client = client = oxia_case.Client(self.oxia.url)
        self.addCleanup(client.close)

        self.shard_of = shard_of = lambda name: int(client(f"shard {name}").split()[1])
        self.victim = nodes[shard_of("/lakestream/deployment")]
        (stream,) = self.json_lines("stream", "describe", "s", "--json")
        self.shards = shards = [shard_of(partition["log_id"]) for partition in stream["partitions"]]
        self.affected = [i for i, shard in enumerate(shards) if nodes[shard] == self.victim]
        self.healthy = [i for i, shard in enumerate(shards) if nodes[shard] != self.victim]
        self.assertTrue(self.affected and self.healthy, nodes)
        self.configure(self.oxia.url, tables, **keys)

    def spawn(self, *arguments, **more):
        command = [harness.BINARY, *arguments, "--deployment", self.deployment]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0, **more}
        process = self.enterContext(subprocess.Popen(command, env=self.environment, **pipes))
        self.addCleanup(process.kill)
        return process

    def reports_a_silent_shard(self, follower):
        """An event that is set once the reader has given up waiting for a shard."""
        noticed = threading.Event()

        def watch():
            for line in follower.stderr:
                if b"shard is not responding" in line:
                    noticed.set()

        threading.Thread(target=watch, daemon=True).start()
        return noticed

    def test_running_processes_go_on_with_the_other_shards(self):
        self.create(24, '[oxia]\nconnect_timeout = "3s"\n')
        writer = self.spawn("append", "s", "--format", "json", "--partitioner", "input", "-q")
        follower = self.spawn("read", "s", "--follow", stderr=subprocess.PIPE)
        noticed = self.reports_a_silent_shard(follower)
        lines = queue.Queue()
        threading.Thread(target=lambda: [*map(lines.put, follower.stdout), lines.put(b"exited")], daemon=True).start()

        def round_trip(partitions, label):
            writer.stdin.write(b"".join(record(i, f"{label} {i}") for i in partitions))
            expected = {f"{label} {i}\n".encode() for i in partitions}
            while expected:
                line = lines.get(timeout=PATIENCE_SECONDS)
                self.assertIn(line, expected)
                expected.remove(line)

        # The writer has no session on the other shards yet.
        round_trip(self.affected[:1], "before")
        self.oxia.kill(self.victim)
        round_trip(self.healthy, "during")
        self.assertTrue(noticed.wait(PATIENCE_SECONDS))
        round_trip(self.healthy, "still")
        self.oxia.restart(self.victim)
        deadline = time.monotonic() + PATIENCE_SECONDS
        while self.command("stream", "describe", "s").returncode != 0:
            self.assertLess(time.monotonic(), deadline)
        self.ok("append", "s", "--partition", self.affected[0], stdin=b"after\n")
        self.assertEqual(lines.get(timeout=PATIENCE_SECONDS), b"after\n")
        writer.stdin.close()
        self.assertEqual(writer.wait(PATIENCE_SECONDS), 0)

    def test_a_gateway_keeps_its_idempotent_producers_on_the_other_shards(self):
        self.create(24)
        timeout = ("--set", "broker.session.timeout.ms=3000")
        gateway = self.spawn("serve", "--listen", "PLAINTEXT://127.0.0.1:0", *timeout, stderr=subprocess.PIPE)
        ready = next(line for line in gateway.stderr if b"ready for Kafka clients" in line)
        threading.Thread(target=gateway.stderr.read, daemon=True).start()
        kcat = ["kcat", "-b", re.search(rb"listen=PLAINTEXT://(\S+)", ready)[1], "-t", "s"]

        def produce(partition, value):
            command = [*kcat, "-P", "-p", str(partition), "-X", "enable.idempotence=true"]
            subprocess.run(command, input=value, check=True, timeout=PATIENCE_SECONDS)

        one_per_shard = {self.shards[i]: i for i in range(24)}
        for partition in one_per_shard.values():
            produce(partition, b"before\n")
        owners = self.json_lines("inspect", "meta", "--keys", "/lakestream/gateway/sequencers/", "--json")
        self.assertCountEqual([self.shard_of(owner["key"]) for owner in owners], one_per_shard)
        # This session is longer than the gateway's on the same shard, so it is lost later.
        for line in ("session - 4000", "ephemeral /lakestream/deployment /witness"):
            self.assertRegex(self.client(line), "^ok")
        self.oxia.kill(self.victim)
        oxia_case.Case.eventually(self, self.client, "alive", "ok no")
        for partition in set(one_per_shard.values()) & set(self.healthy):
            produce(partition, b"during\n")
            command = [*kcat, "-C", "-p", str(partition), "-e", "-q"]
            self.assertEqual(subprocess.check_output(command, timeout=PATIENCE_SECONDS), b"before\nduring\n")

    def test_an_export_waits_for_a_silent_shard(self):
        proxy = self.enterContext(S3Proxy(self.s3.endpoint))
        self.create(1000, '[oxia]\nconnect_timeout = "60s"\n', wal=self.s3.url(f"{self.prefix}/wal", proxy.endpoint))
        self.assertGreater(len(self.affected), 256, "the first read could finish the failing node's partitions")
        records = b"".join(record(i, str(i)) for i in range(1000))
        self.ok("append", "s", "--format", "json", "--partitioner", "input", stdin=records)
        follower = self.spawn("read", "s", "--follow", stderr=subprocess.PIPE)
        noticed = self.reports_a_silent_shard(follower)
        self.assertEqual(len({follower.stdout.readline() for _ in range(1000)}), 1000)
        # The follower is the clock: it meets the silent shard no earlier than the export, and is as patient.
        follower.send_signal(signal.SIGSTOP)
        proxy.add_fault("hold", method="GET", contains=f"{self.prefix}/wal/", count=-1)
        export = self.spawn("export", "s", f"{self.folder}/table", "--value", "text", "--json")
        while proxy.stats()["held"] == 0:
            self.assertIsNone(export.poll())
            time.sleep(0.02)
        self.oxia.pause(self.victim)
        proxy.reset()
        noticed.clear()
        follower.send_signal(signal.SIGCONT)
        self.assertTrue(noticed.wait(PATIENCE_SECONDS))
        self.assertIsNone(export.poll())
        self.oxia.resume(self.victim)
        output, _ = export.communicate(timeout=PATIENCE_SECONDS)
        self.assertEqual(export.returncode, 0)
        self.assertEqual(json.loads(output.splitlines()[-1])["records"], 1000)


if __name__ == "__main__":
    oxia_case.DRIVER = sys.argv.pop(1)
    main()
