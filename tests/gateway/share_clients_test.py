"""The share consumers of librdkafka and Java, and Kafka's tools. The deep tier runs the same on Apache Kafka."""

import re
import subprocess
import unittest
from pathlib import Path

from testlib.common import wait_until
from testlib.kafka import producing
from testlib.kafka import share_members as sm
from testlib.kafka.share_members import ACCEPT, REJECT, RELEASE, RENEW, QueueTestCase, counted, numbers
from testlib.servers.apache_kafka import java_command, run_tool

import confluent_kafka

EXPLICIT = {"share.acknowledgement.mode": "explicit"}


class Librdkafka:
    """`poll` maps offsets to delivery counts, and `commit` returns the errors."""

    def __init__(self, topic, config):
        self.values, self._messages = [], {}
        self._consumer = confluent_kafka.ShareConsumer(config | {"log_level": 0, "fetch.wait.max.ms": 100})
        self._consumer.subscribe([topic])
        self.close = self._consumer.close

    def poll(self):
        messages = list(self._consumer.poll(0.2))
        assert not (errors := [message.error() for message in messages if message.error()]), errors
        self._messages |= {message.offset(): message for message in messages}
        self.values += [message.value() for message in messages]
        return {message.offset(): message.delivery_count() for message in messages}

    def acknowledge(self, offset, kind):
        self._consumer.acknowledge(self._messages[offset], confluent_kafka.AcknowledgeType(kind))

    def commit(self):
        return [error for error in self._consumer.commit_sync(30).values() if error]


class Java:
    def __init__(self, process, topic, config):
        self.values, self._process = [], process
        config = config | {"fetch.max.wait.ms": 100}
        self._call("open", topic, *(word for pair in config.items() for word in pair))

    def _call(self, *words):
        print(*words, file=self._process.stdin, flush=True)
        assert (line := self._process.stdout.readline()), f"the client exited at {words}"
        return line.split()

    def poll(self):
        records = [word.split(":") for word in self._call("poll")]
        self.values += [value.encode() for _, _, value in records]
        return {int(offset): int(count) for offset, count, _ in records}

    def acknowledge(self, offset, kind):
        self._call("acknowledge", offset, kind)

    def commit(self):
        return self._call("commit")

    def close(self):
        self._call("close")


class ConsumersTestCase(QueueTestCase):
    def open(self, config):
        return Librdkafka(self.topic, config)

    def consumer(self, config=None, servers=None):
        addresses = ",".join(server.address for server in servers or [self.server])
        consumer = self.open({"bootstrap.servers": addresses, "group.id": self.group, **(config or {})})
        self.addCleanup(consumer.close)
        return consumer

    def collect(self, consumer, count):
        wait_until(lambda: consumer.poll() is None or len(consumer.values) >= count, 60)
        self.assertEqual(consumer.commit(), [])
        return consumer.values


class ShareRoundTrip(ConsumersTestCase):
    def test_what_is_not_accepted_returns_after_a_kill(self):
        self.produce(3)
        consumer = self.consumer(EXPLICIT)
        for offset in wait_until(consumer.poll):
            consumer.acknowledge(offset, RELEASE if offset == 1 else ACCEPT)
        self.assertEqual(consumer.commit(), [])
        consumer.close()
        self.restart()
        self.assertEqual(wait_until(self.consumer().poll).keys(), {1})


class ShareLibrdkafka(ConsumersTestCase):
    def test_implicit_acknowledgement(self):
        for compression in (None, "gzip", "snappy", "lz4", "zstd"):
            self.produce(300, compression=compression)
        self.assertEqual(self.collect(self.consumer(), 1500), numbers(0, 1500))
        self.await_progress(1500, 0)

    def test_release_reject_and_dead_letters(self):
        topic = self.dead_letter_topic(configs={sm.DELIVERY_LIMIT: 2, sm.COPY_RECORD: "true"})
        self.produce(4)
        consumer = self.consumer(EXPLICIT)
        # By offset and delivery count.
        plan = {(0, 1): ACCEPT, (1, 1): RELEASE, (2, 1): REJECT, (3, 1): RELEASE, (1, 2): ACCEPT, (3, 2): RELEASE}
        while plan:
            for offset, count in wait_until(consumer.poll).items():
                consumer.acknowledge(offset, plan.pop((offset, count)))
            self.assertEqual(consumer.commit(), [])
        self.assertEqual(sorted(letter.value for letter in self.dead_letters(topic, 2)), [b"2", b"3"])
        self.await_progress(4, 0)

    def test_closing_releases_what_is_not_acknowledged(self):
        self.configure({sm.LOCK_MS: 60_000})
        self.produce(2)
        consumer = self.consumer(EXPLICIT)
        wait_until(consumer.poll)
        consumer.acknowledge(0, ACCEPT)
        consumer.close()
        self.assertEqual(self.admin.describe(self.group).members, [])
        self.assertEqual(self.member().take(), {1: 2})

    def test_read_committed(self):
        self.configure(sm.READ_COMMITTED)
        producer = self.producer()
        for value in (b"first", b"aborted", b"last"):
            self.transact(producer, [value] * 2, value != b"aborted")
        self.assertEqual(self.collect(self.consumer(), 4), [b"first", b"first", b"last", b"last"])


class ShareLibrdkafkaGaps(ConsumersTestCase):
    def test_a_compacted_topic_is_finished(self):
        self.new_queue(configs={"cleanup.policy": "compact"})
        self.configure({sm.LOCK_LIMIT: 100})
        for batch in range(4):
            self.produce(200, keys=[b"%d" % batch if n == 50 * batch else b"again" for n in range(200)])
        self.produce(1, keys=[b"last"])
        self.server.run("compact", "--keys", "--now")
        expected = [b"0", b"250", b"500", b"750", b"799", b"800"]
        wait_until(lambda: producing.values(self.admin, self.topic) == expected)
        self.assertEqual(self.collect(self.consumer(), len(expected)), expected)
        self.await_progress(801, 0)


class JavaTestCase(ConsumersTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        command = java_command(str(Path(__file__).with_name("ShareClient.java")), level="OFF")
        cls.java = cls.enterClassContext(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        cls.addClassCleanup(cls.java.kill)

    def open(self, config):
        return Java(self.java, self.topic, config)


class ShareJava(JavaTestCase, ShareLibrdkafka):
    def test_acquire_modes(self):
        self.produce(10)
        for mode, size in (("batch_optimized", 10), ("record_limit", 3)):
            self.new_group()
            consumer = self.consumer(EXPLICIT | {"share.acquire.mode": mode, "max.poll.records": 3})
            self.assertEqual(wait_until(consumer.poll), counted(range(size)))
            consumer.close()

    def test_renewal(self):
        self.configure({sm.LOCK_MS: 2000})
        self.produce(1)
        consumer = self.consumer(EXPLICIT)
        self.assertEqual(wait_until(consumer.poll), {0: 1})
        # This lock is younger, so the consumer's would have expired before it.
        self.configure(sm.EARLIEST | {sm.LOCK_MS: 2000}, other := self.unique("g"))
        clock = self.member(group=other)
        clock.take()
        while not clock.poll():
            consumer.acknowledge(0, RENEW)
            self.assertEqual(consumer.commit(), [])
            self.assertEqual(wait_until(consumer.poll), {0: 1})
        consumer.acknowledge(0, ACCEPT)
        self.assertEqual(consumer.commit(), [])
        self.await_progress(1, 0)

    def test_a_late_acknowledgement_is_reported(self):
        self.configure({sm.LOCK_MS: 1000, sm.DELIVERY_LIMIT: 10})
        self.produce(2)
        consumer, other = self.consumer(EXPLICIT), self.member()
        wait_until(consumer.poll)
        wait_until(lambda: other.poll() and other.acknowledge((1, 1, ACCEPT)) == 0)
        for offset in (0, 1):
            consumer.acknowledge(offset, ACCEPT)
        self.assertEqual(consumer.commit(), ["InvalidRecordStateException"])


class ShareJavaGapsDeep(JavaTestCase, ShareLibrdkafkaGaps):
    pass


class ShareLibrdkafkaMovesDeep(ConsumersTestCase):
    def test_it_follows_leaders_that_come_and_go(self):
        gateways = [self.server, self.start()]
        producing.await_cluster(gateways)
        self.new_queue(4)
        consumer, sent = self.consumer(servers=gateways), set()

        def continues(running):
            producing.await_cluster(running)
            admins = {gateway.port: self.connect(gateway) for gateway in running}
            for index, port in producing.leaders(running[0], self.topic).items():
                admins[port].produce(self.topic, values := numbers(len(sent), 1), [index])
                sent.update(values)
            wait_until(lambda: consumer.poll() is None or set(consumer.values) == sent, 60)

        continues(gateways)
        for (leaving, staying), end in ((gateways, "stop"), (gateways[::-1], "kill")):
            getattr(leaving, end)()
            continues([staying])
            leaving.start()
            continues(gateways)


class ShareJavaMovesDeep(JavaTestCase, ShareLibrdkafkaMovesDeep):
    pass


class ShareTools(QueueTestCase):
    def tool(self, main, *arguments):
        return run_tool(f"org.apache.kafka.tools.{main}", "--bootstrap-server", self.server.address, *arguments).stdout

    def groups(self, *arguments):
        """The words of kafka-share-groups.sh's lines about the group."""
        lines = self.tool("consumer.group.ShareGroupCommand", *arguments).splitlines()
        return [words for words in map(str.split, lines) if words[:1] == [self.group]]

    def test_configure_consume_describe_and_reset(self):
        self.group = self.unique("g")
        group, topic = ("--group", self.group), ("--topic", self.topic)
        self.tool("ConfigCommand", "--alter", *group, "--add-config", "share.auto.offset.reset=earliest")
        self.produce(10)
        printed = self.tool("consumer.ConsoleShareConsumer", *group, *topic, "--max-messages", 10)
        self.assertEqual(printed.encode().split(), numbers(0, 10))
        self.await_progress(10, 0)
        self.groups("--reset-offsets", *group, *topic, "--to-earliest", "--execute")
        self.assertEqual(self.groups("--describe", *group), [[self.group, self.topic, "0", "0", "10"]])


class ShareToolsDeep(ShareTools):
    def test_list_members_and_deletion(self):
        group = ("--group", self.group)
        self.produce(3)
        member = self.member()
        member.collect(3)
        described = self.tool("ConfigCommand", "--describe", "--entity-type", "groups")
        self.assertRegex(described, rf"group {self.group} are:\s+share.auto.offset.reset=earliest")
        self.assertRegex(self.tool("GroupsCommand", "--list", "--share"), rf"{self.group} +Share +share")
        self.assertEqual(self.groups("--list", "--state", "stable"), [[self.group, "Stable"]])
        self.assertEqual(self.groups("--describe", "--state", *group)[0][-2:], ["Stable", "1"])
        (row,) = self.groups("--describe", "--members", *group)
        self.assertEqual((row[1], row[-1]), (member.id, f"{self.topic}:0"))
        self.assertEqual(self.groups("--delete", *group), [])
        self.assertIn(self.group, self.admin.groups())
        self.depart(member)
        self.groups("--delete-offsets", *group, "--topic", self.topic)
        self.assertEqual(self.progress(), (-1, -1))
        self.groups("--delete", *group)
        self.assertNotIn(self.group, self.admin.groups())

    def test_the_verifiable_consumer(self):
        self.produce(100, batches=5)
        options = ("--topic", self.topic, "--group-id", self.group, "--max-messages", 500)
        printed = self.tool("VerifiableShareConsumer", *options, "--acknowledgement-mode", "sync")
        acknowledged = re.findall(r'"name":"offsets_acknowledged".*?"count":(\d+).*"success":true', printed)
        self.assertEqual(sum(map(int, acknowledged)), 500, printed[-2000:])


class ShareLibrdkafkaOnKafkaDeep(sm.KafkaTestCase, ShareLibrdkafka):
    pass


class ShareJavaOnKafkaDeep(sm.KafkaTestCase, ShareJava, ShareToolsDeep):
    pass


if __name__ == "__main__":
    unittest.main()
