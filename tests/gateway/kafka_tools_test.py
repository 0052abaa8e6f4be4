"""What Kafka's tools expect of a broker: replicas, features, and the limits of commits and subscriptions."""

import os
import subprocess
import unittest

from testlib.kafka import group_members as gm
from testlib.kafka import producing
from testlib.kafka.kafka_calls import ClientTestCase
from testlib.launcher import LAKESTREAM

INVALID_FACTOR, INVALID_ASSIGNMENT, METADATA_TOO_LARGE, INVALID_REGEX = 38, 39, 12, 128


class KafkaTools(ClientTestCase):
    def test_a_topic_lists_the_replicas_that_were_declared(self):
        gateways = [self.gateway(settings={"default.replication.factor": 2}) for _ in range(3)]
        producing.await_cluster(gateways)
        client, other = self.connect(gateways[0]), self.connect(gateways[1])

        def factors(name):
            partitions = other.topic(name).partitions
            for p in partitions:
                self.assertEqual((p.replica_nodes[0], p.isr_nodes), (p.leader_id, p.replica_nodes))
                self.assertEqual(len(set(p.replica_nodes)), len(p.replica_nodes))
            return {len(p.replica_nodes) for p in partitions}

        for name, declared, listed in (("one", 1, 1), ("default", -1, 2), ("three", 3, 3), ("five", 5, 3)):
            self.assertEqual(client.create(name, 20, replicas=declared).error_code, 0)
            self.assertEqual(factors(name), {listed})
        client.topic("automatic", create=True)
        self.assertEqual(factors("automatic"), {2})
        client.call("AlterConfigs", 2, resources=[{"resource_type": 2, "resource_name": "three", "configs": []}])
        self.assertEqual(factors("three"), {3})

        def reassign(replicas, **fields):
            topics = [{"name": "one", "partitions": [{"partition_index": 0, "replicas": replicas}]}]
            response = client.call("AlterPartitionReassignments", 1, topics=topics, **fields)
            return response.responses[0].partitions[0].error_code

        ids = [gateway.node_id for gateway in gateways]
        self.assertEqual(reassign(ids, allow_replication_factor_change=False), INVALID_FACTOR)
        self.assertEqual(reassign([ids[0], 77]), INVALID_ASSIGNMENT)
        self.assertEqual(factors("one"), {1})
        self.assertEqual(reassign(ids), 0)
        self.assertEqual(factors("one"), {3})
        self.assertEqual(reassign(other.topic("one").partitions[0].replica_nodes[::-1]), INVALID_ASSIGNMENT)
        gateways[2].stop()
        producing.await_cluster(gateways[:2])
        self.assertEqual(factors("three"), {2})

    def test_features_transactions_commits_and_subscriptions(self):
        client = self.connect(self.gateway())
        features = client.call("ApiVersions", 4, client_software_name="a", client_software_version="1")
        levels = {feature.name: feature.max_version_level for feature in features.finalized_features}
        expected = {"group.version": 1, "metadata.version": 25, "share.version": 2, "transaction.version": 2}
        self.assertEqual(levels, expected)
        listed = client.call("ListTransactions", 2, state_filters=["Ongoing", "Odd"])
        self.assertEqual((listed.error_code, listed.unknown_state_filters, listed.transaction_states), (0, ["Odd"], []))

        client.create("a")
        for metadata, error in (("é" * 4096, 0), ("é" * 4097, METADATA_TOO_LARGE), ("😀" * 2049, METADATA_TOO_LARGE)):
            self.assertEqual(gm.commit(client, "g", {("a", 0): 1}, metadata=metadata), [error], len(metadata))

        patterns = {"(?<n>a)": 0, "(?P<n>a)": 0, r"[](?<]*\(?(?<n>[[:alpha:]])": 0, "(?<=a)": INVALID_REGEX}
        for i, (pattern, error) in enumerate(patterns.items()):
            join = {"group_id": f"regex{i}", "member_id": "m", "rebalance_timeout_ms": 60_000, "topic_partitions": []}
            response = client.call("ConsumerGroupHeartbeat", 1, subscribed_topic_regex=pattern, **join)
            self.assertEqual(response.error_code, error, pattern)

    def test_an_unreadable_lost_and_found_is_ignored(self):
        # Without these capabilities, root too is bound by the mode.
        restricted = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
        for folder in ("wal", "compacted", "meta", "table"):
            (self.tmp / folder / "lost+found").mkdir(0, parents=True)
        roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
        (self.tmp / "lake.toml").write_text(f'metadata = "lmdb://{self.tmp}/meta"\n{roots}')
        steps = ("stream create s", "append s", "compact --now", "export s table", "gc", "cost", "backup saved")
        for words in (*steps, "restore saved", "fsck", "read s"):
            if words == "restore saved":
                (self.tmp / "meta/data.mdb").unlink()
            flag = "--to" if words.startswith("restore") else "--deployment"
            command = [*restricted, LAKESTREAM, *words.split(), flag, "lake.toml"]
            done = subprocess.run(command, cwd=self.tmp, input="one\n", capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        self.assertEqual(done.stdout, "one\n")

    def test_a_restore_into_a_volume_can_be_repeated_after_a_kill_at_its_last_step(self):
        def run(*words, under=()):
            command = [*under, LAKESTREAM, *words]
            return subprocess.run(command, cwd=self.tmp, input="one\n", capture_output=True, text=True, check=False)

        for words in ("stream create s", "append s", "backup saved"):
            self.assertEqual(run(*words.split(), "--deployment", "data").returncode, 0)
        volume = self.tmp / "data/meta"
        (volume / "lost+found").mkdir()
        (volume / "data.mdb").unlink()
        restore = ("restore", "saved", "--to", "data")
        kill = ("strace", "-f", "-P", volume / "data.mdb", "-P", "data/meta/data.mdb")
        killed = run(*restore, under=(*kill, "-e", "inject=?link,linkat:signal=KILL"))
        self.assertIn("killed by SIGKILL", killed.stderr)
        done = run(*restore)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(list(volume.glob("restored*")), [])
        self.assertEqual(run("read", "s", "--deployment", "data").stdout, "one\n")


if __name__ == "__main__":
    unittest.main()
