"""Unmodified applications in their exactly-once modes, across kill -9 of the application and of the gateway."""

import collections
import json
import signal
import struct
import subprocess
import time
import unittest

from testlib import wheels
from testlib.common import ROOT, free_ports, wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import GatewayTest
from testlib.servers.apache_kafka import QUICK_JVM, java_command
from testlib.servers.brokers import answers
from testlib.servers.postgres_server import Postgres
from testlib.third_party import package

import confluent_kafka

PARTITIONS, TIMEOUT = 4, 600
# A killed member would otherwise hold up its successor for 45 s.
SESSION = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}
WORKER = {"plugin.discovery": "service_load", "scheduled.rebalance.max.delay.ms": 0, **SESSION}
WORKER |= {f"{store}.storage.replication.factor": 1 for store in ("config", "offset", "status")}


class ApplicationTestCase(GatewayTest):
    """The application turns the numbers 0, 1, 2, ... into one record each of the topic `output`."""

    output = "out"

    def setUp(self):
        super().setUp()
        package("kafka-apps")
        self.g = self.gateway(settings={"group.initial.rebalance.delay.ms": 0})
        self.create(self.g, self.output)
        self.log, self.process, self.fed, self.records = self.tmp / "application.log", None, 0, []
        self.reader = self.consumer("read_committed")

    def create(self, gateway, topic):
        with wire.Connection(gateway.address) as connection:
            p.create_topic(connection, topic, PARTITIONS)

    def consumer(self, isolation):
        settings = {"bootstrap.servers": self.g.address, "group.id": "unused", "isolation.level": isolation}
        consumer = confluent_kafka.Consumer(settings | {"enable.auto.commit": False, "log_level": 0})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(self.output, i, 0) for i in range(PARTITIONS)])
        return consumer

    def feed_topic(self, gateway, topic, value=str):
        self.create(gateway, topic)
        settings = {"bootstrap.servers": gateway.address, "enable.idempotence": True, "log_level": 0}
        producer = confluent_kafka.Producer(settings)

        def feed(numbers):
            for number in numbers:
                producer.produce(topic, value(number), partition=number % PARTITIONS)
            self.assertEqual(producer.flush(TIMEOUT), 0)

        self.feed = feed

    def properties(self, values):
        file = self.tmp / "application.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in values.items()))
        return file

    def launch(self, command):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.tmp)
        self.addCleanup(self.process.wait)
        self.addCleanup(self.process.kill)

    def run_until(self, condition, feeding=True):
        def step():
            if feeding:
                self.feed(range(self.fed, self.fed + 20))
                self.fed += 20
            self.records += [record for record in self.reader.consume(10_000, 0.2) if not record.error()]
            self.assertIsNone(self.process.poll(), "the application has exited")
            return condition()

        try:
            wait_until(step, TIMEOUT)
        except AssertionError as error:
            logs = f"{self.log.read_text()[-8000:]}\n{self.g.log()[-2000:]}"
            raise AssertionError(f"{error}; {len(self.records)} of {self.fed} records\n{logs}") from None

    def await_progress(self):
        fed = self.fed
        self.run_until(lambda: len(self.records) > fed)

    def ends(self, isolation_level):
        partitions = [{"partition_index": i, "timestamp": -1} for i in range(PARTITIONS)]
        with wire.Connection(self.g.address) as connection:
            topics = [{"name": self.output, "partitions": partitions}]
            response = connection.call("ListOffsets", 5, replica_id=-1, isolation_level=isolation_level, topics=topics)
        return sum(partition.offset for partition in response.topics[0].partitions)

    def freeze_in_a_transaction(self):
        """Returns whether the application is now stopped with uncommitted records in the output."""
        self.feed(range(self.fed, self.fed + 500))
        self.fed += 500
        for _ in range(200):
            if self.ends(1) < self.ends(0):
                self.process.send_signal(signal.SIGSTOP)
                time.sleep(1)  # for a commit that it has sent
                if self.ends(1) < self.ends(0):
                    return True
                self.process.send_signal(signal.SIGCONT)
                break
        return False

    def run_across_crashes(self, start):
        start()
        self.await_progress()
        self.run_until(self.freeze_in_a_transaction)
        self.process.kill()
        self.process.wait()
        start()
        self.await_progress()
        self.run_until(self.freeze_in_a_transaction)
        self.g.kill()
        self.g.start()
        self.process.send_signal(signal.SIGCONT)
        self.await_progress()
        self.run_until(lambda: len(self.records) >= self.fed and self.ends(1) == self.ends(0), feeding=False)
        self.records += [record for record in self.reader.consume(10_000, 2) if not record.error()]
        print(f"{self.fed} records; the output also holds {self.ends(0) - len(self.records)} aborted ones")

    def expect_each_once(self, number=int):
        self.assertEqual(sorted(number(record.value()) for record in self.records), list(range(self.fed)))


class StreamsExactlyOnceDeep(ApplicationTestCase):
    output = "streams-wordcount-output"

    def test_word_count(self):
        self.feed_topic(self.g, "streams-plaintext-input", lambda number: f"word{number % 10}")
        settings = {"bootstrap.servers": self.g.address, "processing.guarantee": "exactly_once_v2", **SESSION}
        settings |= {"state.dir": self.tmp / "state", "statestore.cache.max.bytes": 0, "commit.interval.ms": 1000}
        main = "org.apache.kafka.streams.examples.wordcount.WordCountDemo"
        jvm = (*QUICK_JVM, f"-Djava.io.tmpdir={self.tmp}")
        command = java_command(main, self.properties(settings), jars="kafka-apps", jvm=jvm)
        self.run_across_crashes(lambda: self.launch(command))
        counts = collections.defaultdict(list)
        for record in self.records:
            counts[record.key().decode()] += struct.unpack(">q", record.value())
        self.assertEqual(counts, {f"word{i}": list(range(1, self.fed // 10 + 1)) for i in range(10)})


class FlinkExactlyOnceDeep(ApplicationTestCase):
    def copy(self, naming):
        jars = f"{package('flink')}/*"
        source = ROOT / "tests/compat/flink/CopyJob.java"
        subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", self.tmp, source], check=True, timeout=TIMEOUT)
        self.feed_topic(self.g, "in")
        hosts = ("rest.address", "rest.bind-address", "jobmanager.rpc.address", "jobmanager.bind-host")
        settings = dict.fromkeys((*hosts, "taskmanager.host", "taskmanager.bind-host"), "127.0.0.1")
        settings |= {"rest.bind-port": 0, "pekko.ask.timeout": "120s", "heartbeat.timeout": "300s"}
        settings |= {"execution.checkpointing.interval": "2s", "execution.checkpointing.num-retained": 3}
        settings["execution.checkpointing.dir"] = (self.tmp / "checkpoints").as_uri()
        settings["execution.checkpointing.externalized-checkpoint-retention"] = "RETAIN_ON_CANCELLATION"
        jvm = (*QUICK_JVM, f"-Djava.io.tmpdir={self.tmp}", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")

        def start():
            done = [file.parent for file in self.tmp.glob("checkpoints/*/chk-*/_metadata")]
            if done:
                settings["execution.state-recovery.path"] = max(done, key=lambda d: int(d.name[4:])).as_uri()
            arguments = (self.properties(settings), self.g.address, naming)
            self.launch(["java", *jvm, "-cp", f"{self.tmp}:{jars}", "CopyJob", *arguments])

        self.run_across_crashes(start)
        self.expect_each_once()

    def test_incrementing_ids(self):
        self.copy("INCREMENTING")

    def test_pooled_ids(self):
        self.copy("POOLING")


class DebeziumExactlyOnceDeep(ApplicationTestCase):
    output = "db.public.numbers"

    def test_inserts(self):
        plugin = self.tmp / "plugins/postgres"
        plugin.mkdir(parents=True)
        workers_own = {jar.name.rpartition("-")[0] for jar in wheels.installed("kafka-apps").iterdir()}
        for jar in package("debezium").iterdir():
            if jar.name.startswith("jackson") or jar.name.rpartition("-")[0] not in workers_own:
                (plugin / jar.name).symlink_to(jar)
        database = self.enterContext(Postgres({"wal_level": "logical"}))
        database.sql("create table numbers (n int primary key)")
        self.feed = lambda numbers: database.sql(
            f"insert into numbers select generate_series({numbers[0]}, {numbers[-1]})"
        )
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        worker = WORKER | {"bootstrap.servers": self.g.address, "group.id": "connect", "listeners": url}
        worker |= {"plugin.path": plugin.parent, "exactly.once.source.support": "enabled"}
        worker |= {f"{store}.storage.topic": f"connect-{store}" for store in ("config", "offset", "status")}
        for part in ("key", "value"):
            worker[f"{part}.converter"] = "org.apache.kafka.connect.json.JsonConverter"
            worker[f"{part}.converter.schemas.enable"] = "false"
        connector = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": "db"}
        connector |= {"plugin.name": "pgoutput", "database.hostname": "127.0.0.1", "database.port": database.port}
        connector |= {"database.user": "admin", "database.password": "unused", "database.dbname": "lake"}
        connector |= {"exactly.once.support": "required", "transaction.boundary": "interval"}
        connector["transaction.boundary.interval.ms"] = 2000
        main = "org.apache.kafka.connect.cli.ConnectDistributed"

        def start():
            self.launch(java_command(main, self.properties(worker), jars="kafka-apps"))
            if self.fed == 0:
                self.run_until(lambda: answers(url + "/connectors/db/config", "PUT", connector), feeding=False)
                # Debezium repeats a snapshot that was interrupted, so the rows must come later.
                self.run_until(lambda: database.sql("select 1 from pg_stat_replication").strip(), feeding=False)

        self.run_across_crashes(start)
        self.expect_each_once(lambda value: json.loads(value)["after"]["n"])


class MirrorMakerExactlyOnceDeep(ApplicationTestCase):
    output = "a.in"

    def test_copy(self):
        source = self.gateway(deployment=self.tmp / "source")
        self.feed_topic(source, "in")
        settings = {"clusters": "a,b", "a.bootstrap.servers": source.address, "b.bootstrap.servers": self.g.address}
        settings |= WORKER | {f"b.{name}": value for name, value in WORKER.items()}
        settings |= {"a->b.enabled": "true", "a->b.topics": "in", "b->a.emit.heartbeats.enabled": "false"}
        settings |= {"b.exactly.once.source.support": "enabled", "a.consumer.isolation.level": "read_committed"}
        settings |= {"dedicated.mode.enable.internal.rest": "true", "listeners": f"http://127.0.0.1:{free_ports(1)[0]}"}
        settings |= {f"{name}.topic.replication.factor": 1 for name in ("checkpoints", "heartbeats", "offset-syncs")}
        settings["replication.factor"] = 1
        main = "org.apache.kafka.connect.mirror.MirrorMaker"
        self.run_across_crashes(lambda: self.launch(java_command(main, self.properties(settings), jars="kafka-apps")))
        for partition in range(PARTITIONS):
            copied = [int(record.value()) for record in self.records if record.partition() == partition]
            self.assertEqual(copied, list(range(partition, self.fed, PARTITIONS)))


if __name__ == "__main__":
    unittest.main()
