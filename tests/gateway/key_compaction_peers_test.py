"""Compaction by key beside Apache Kafka, and under other projects' clients and applications."""

import contextlib
import shutil
import subprocess
import unittest
from pathlib import Path
from time import sleep
from unittest import mock

from testlib import wheels
from testlib.cases import key_compaction_case
from testlib.common import now_ms, wait_until
from testlib.kafka import applications, clients
from testlib.kafka.kafka_calls import Client
from testlib.kafka.keyed_records import consume, last_batch, survivors, workload, write
from testlib.launcher import kcat
from testlib.servers import apache_kafka

PROGRAMS = Path(__file__).with_name("gaps")
EAGER = {"segment.ms": "100", "min.cleanable.dirty.ratio": "0", "max.compaction.lag.ms": "100"}


class CompactedLikeKafkaDeep(key_compaction_case.KeyCompactionTestCase):
    def test_the_survivors_are_kafkas(self):
        self.start(maintenance=True)
        kafka = self.enterContext(apache_kafka.ApacheKafka({"log.cleaner.backoff.ms": 100}))
        theirs = self.enterContext(Client(kafka.address))
        for seed in range(4):
            tombstones = seed % 2 == 0
            configs = key_compaction_case.COMPACT | EAGER | ({} if tombstones else {"delete.retention.ms": "100"})
            found = [self.survivors(client, f"t{seed}", configs, seed, tombstones) for client in (self.client, theirs)]
            self.assertEqual(found[0], found[1], seed)

        found = [self.after_transactions(*broker) for broker in ((self.client, self.server), (theirs, kafka))]
        self.assertEqual(found[0], found[1])

    def after_transactions(self, client, broker):
        """Without offsets, since only Kafka's markers take any."""
        from confluent_kafka import Producer

        client.create("txn", configs=key_compaction_case.COMPACT | EAGER)
        producer = Producer({"bootstrap.servers": broker.address, "transactional.id": "id", "retry.backoff.ms": 5})
        producer.init_transactions(60)
        keys = set()
        for turn, (records, _) in enumerate(workload(7, 45, keys=30)):
            producer.begin_transaction()
            for timestamp, key, value, headers in records:
                producer.produce("txn", value, key, timestamp=timestamp, headers=headers)
            producer.flush(60)
            if turn % 3:
                producer.commit_transaction(60)
                keys |= {record[1] for record in records}
            else:
                producer.abort_transaction(60)
        read = ("-C", "-t", "txn", "-e", "-q", "-Z", "-f", "%k %T %s %h\n", "-X", "fetch.wait.max.ms=10")

        def settled():
            write(client, "txn", [([(now_ms(), b"tick", b"", [])], 0)])
            found = [line for line in kcat(broker, *read).stdout.splitlines() if not line.startswith("tick")]
            return len(found) <= len(keys) and found

        return wait_until(settled, 180)

    def survivors(self, client, topic, configs, seed, tombstones):
        """Two rounds, so that the second supersedes compacted records."""
        client.create(topic, configs=configs)
        wait_until(lambda: not client.offset(topic, -1).error_code)
        history, time = [], [2_000_000]
        for turn in range(2):
            history += write(client, topic, workload(10 * seed + turn, 150, keys=200))
            wanted = len(survivors(history, 1 << 60, tombstones))

            def settled(wanted=wanted):
                # Kafka compacts only segments that an append with a later timestamp has ended.
                time[0] += 1000
                sleep(0.2)
                write(client, topic, [([(time[0], b"tick", b"", [])], 0)])
                found = [record for record in consume(client, topic) if record[2] != b"tick"]
                return len(found) <= wanted and found

            found = wait_until(settled, 180)
        # The ticks take different numbers of offsets.
        places = {record[0]: i for i, record in enumerate(history)}
        return [(places[record[0]], *record[1:]) for record in found]


class CompactedClientsDeep(key_compaction_case.KeyCompactionTestCase):
    """Each program prints the offsets and keys from each start to the end, and asks for one batch per fetch."""

    def setUp(self):
        super().setUp()
        self.start(settings={"group.initial.rebalance.delay.ms": 0})
        self.client.create("t", configs=key_compaction_case.COMPACT | {"delete.retention.ms": "0"})
        # kafkajs has no other codec. The tombstones at the end leave a gap that reaches the log.
        batches = [(records, codec % 2) for records, codec in workload(1, 40)]
        batches += [([(1, b"key-%d" % i, None, []) for i in range(5)], 0), *last_batch()]
        history = write(self.client, "t", batches)
        self.last = history[-1][0]
        self.kept = survivors(history, self.last, tombstones=False)
        wait_until(lambda: self.clean() and consume(self.client, "t") == self.kept)
        self.starts = [0, *(record[0] + 1 for record in self.kept[3:-2:9]), self.last - 3, self.last]

    def assert_read(self, lines):
        wanted = [f"{r[0]} {r[2].decode()}" for start in self.starts for r in self.kept if r[0] >= start]
        self.assertEqual(lines, wanted)

    def check(self, command, **options):
        command = [*map(str, [*command, self.server.address, self.last, *self.starts])]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=600, check=True, **options)
        self.assert_read(done.stdout.splitlines())

    def check_go(self, package, program):
        module = shutil.copytree(wheels.installed(package), self.tmp / "module", ignore=shutil.ignore_patterns("tests"))
        (module / "main").mkdir()
        shutil.copy(PROGRAMS / program, module / "main")
        self.check(["go", "run", "./main"], cwd=module)

    def check_node(self, package, client):
        (self.tmp / "node_modules").symlink_to(wheels.installed(package) / "node_modules")
        self.check(["node", shutil.copy(PROGRAMS / "node.mjs", self.tmp), client])

    def test_java(self):
        self.check(apache_kafka.java_command(str(PROGRAMS / "Gaps.java")))

    def test_franz_go(self):
        self.check_go("franz-go", "franz.go")

    def test_sarama(self):
        self.check_go("sarama", "sarama.go")

    def test_kafkajs(self):
        self.check_node("kafkajs", "kafkajs")

    def test_platformatic(self):
        self.check_node("platformatic-kafka", "platformatic")

    def test_librdkafka(self):
        from confluent_kafka import Consumer, TopicPartition

        config = {"group.id": "g", "max.partition.fetch.bytes": 1, "fetch.wait.max.ms": 10, "check.crcs": True}
        lines = []
        with contextlib.closing(Consumer(config | {"bootstrap.servers": self.server.address})) as consumer:
            for start in self.starts:
                consumer.assign([TopicPartition("t", 0, start)])
                while True:
                    message = consumer.poll(60)
                    lines.append(f"{message.offset()} {message.key().decode()}")
                    if message.offset() == self.last:
                        break
        self.assert_read(lines)

    def test_kafka_python(self):
        from kafka import KafkaConsumer, TopicPartition

        options = {"max_partition_fetch_bytes": 1, "fetch_max_wait_ms": 10, "consumer_timeout_ms": 60_000}
        lines = []
        with contextlib.closing(KafkaConsumer(bootstrap_servers=self.server.address, **options)) as consumer:
            consumer.assign([TopicPartition("t", 0)])
            for start in self.starts:
                consumer.seek(TopicPartition("t", 0), start)
                for message in consumer:
                    lines.append(f"{message.offset} {message.key.decode()}")
                    if message.offset == self.last:
                        break
        self.assert_read(lines)


class CompactedApplicationsDeep(key_compaction_case.KeyCompactionTestCase):
    """The scenarios of tests/compat, with their topics compacted and trimmed between the two runs."""

    def run_scenario(self, scenario):
        self.start(grace="1s", settings={"group.min.session.timeout.ms": 1000, "group.initial.rebalance.delay.ms": 0})
        removed, running = {}, applications._running

        @contextlib.contextmanager
        def run_and_compact(*arguments, **options):
            with running(*arguments, **options) as wait_for:
                yield wait_for
            if removed:
                return
            for outcome in self.json_lines("compact", "--keys", "--now"):
                removed[outcome["stream"]] = removed.get(outcome["stream"], 0) + outcome["removed"]
                if outcome["outcome"] == "compacted":
                    wait_until(lambda o=outcome: self.server.run("retain") and self.first_offset(o) > 0)

        with (self.tmp / "log").open("w+") as log, mock.patch.object(applications, "_running", run_and_compact):
            try:
                scenario(clients.Scenario("application", self.server.address, self.tmp, log, []))
            except AssertionError:
                print((self.tmp / "log").read_text()[-10_000:])
                raise
        return removed

    def first_offset(self, outcome):
        (stream,) = self.json_lines("stream", "describe", outcome["stream"])
        return stream["partitions"][outcome["partition"]]["first_offset"]

    def test_streams_restores_its_state(self):
        real = applications.kcat

        def in_batches(*arguments, input):
            """Every line updates the counts in a batch of its own."""
            for line in input.splitlines(keepends=True)[::10]:
                real(*arguments, input=line * 10)

        with mock.patch.object(applications, "kcat", in_batches):
            removed = self.run_scenario(applications.word_count_restores_its_state)
        self.assertGreater(sum(count for topic, count in removed.items() if topic.endswith("-changelog")), 0, removed)

    def test_connect_restarts(self):
        removed = self.run_scenario(applications.connect_copies_a_file_across_a_restart)
        self.assertGreater(sum(removed.values()), 0, removed)


if __name__ == "__main__":
    unittest.main()
