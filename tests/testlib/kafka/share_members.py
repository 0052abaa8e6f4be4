"""Share group members that send one request at a time, and the base class of the share group tests."""

import base64
import functools
import itertools
import time
import uuid

from testlib.common import wait_until
from testlib.kafka.accounts import error_codes
from testlib.kafka.group_members import RETRIABLE
from testlib.kafka.kafka_calls import Client, partitions_of
from testlib.kafka.producing import read_all
from testlib.kafka.transacting import Producer, delivered, describe
from testlib.launcher import GatewayTest
from testlib.servers.apache_kafka import ApacheKafka

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
BATCH_MODE, RECORD_LIMIT = 0, 1
OPEN, CLOSE, LEAVE = 0, -1, -1
GROUP = 32
SET, DELETE, APPEND = 0, 1, 2
NOT_LEADER, INVALID_CONFIG = 6, 40
INVALID_RECORD_STATE, SESSION_NOT_FOUND, INVALID_SESSION_EPOCH, SESSION_LIMIT = 121, 122, 123, 133

SETTINGS = {
    "group.share.min.record.lock.duration.ms": 1000,
    "group.share.min.session.timeout.ms": 1000,
    "group.share.min.heartbeat.interval.ms": 100,
    "group.share.heartbeat.interval.ms": 100,
    "group.share.assignment.interval.ms": 0,
    "group.consumer.min.session.timeout.ms": 1000,
    "group.consumer.min.heartbeat.interval.ms": 100,
}
EARLIEST = {"share.auto.offset.reset": "earliest"}
LOCK_MS, DELIVERY_LIMIT = "share.record.lock.duration.ms", "share.delivery.count.limit"
LOCK_LIMIT, READ_COMMITTED = "share.partition.max.record.locks", {"share.isolation.level": "read_committed"}
DEAD_LETTERS, COPY_RECORD = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
TAKES_DEAD_LETTERS = {"errors.deadletterqueue.group.enable": "true"}


def numbers(first, count):
    return [b"%d" % n for n in range(first, first + count)]


def counted(offsets, count=1):
    return dict.fromkeys(offsets, count)


def runs(offsets, kind=ACCEPT):
    """Returns acknowledgements (first offset, last offset, type) of these offsets."""
    groups = itertools.groupby(enumerate(sorted(offsets)), lambda pair: pair[1] - pair[0])
    return [(run[0][1], run[-1][1], kind) for run in (list(pairs) for _, pairs in groups)]


def acquired(partition):
    """Maps each acquired offset to its delivery count."""
    return {o: r.delivery_count for r in partition.acquired_records for o in range(r.first_offset, r.last_offset + 1)}


def source_offsets(letters):
    return [int(dict(letter.headers)["__dlq.errors.offset"]) for letter in letters]


def when_loaded(call):
    """Repeats a request until its coordinator is ready."""
    return wait_until(lambda: response if error_codes(response := call()).isdisjoint(RETRIABLE) else None)


class Admin(Client):
    def configure(self, group, configs, api="IncrementalAlterConfigs", kind=GROUP, **fields):
        """A value of None deletes the config. Returns the error code."""
        entries = [{"name": name, "value": None if value is None else str(value)} for name, value in configs.items()]
        if api == "IncrementalAlterConfigs":
            entries = [{**entry, "config_operation": DELETE if entry["value"] is None else SET} for entry in entries]
        resource = {"resource_type": kind, "resource_name": group, "configs": entries}
        return self.call(api, 1, resources=[resource], **fields).responses[0].error_code

    def overrides(self, group):
        return {name: config.value for name, config in self.configs(group, GROUP).items() if config.config_source == 8}

    def describe(self, group):
        return when_loaded(lambda: self.call("ShareGroupDescribe", 1, group_ids=[group])).groups[0]

    def share_offsets(self, group, topics=None, version=1):
        """`topics` maps names to partitions."""
        wanted = topics and [{"topic_name": name, "partitions": indexes} for name, indexes in topics.items()]
        groups = [{"group_id": group, "topics": wanted}]
        return when_loaded(lambda: self.call("DescribeShareGroupOffsets", version, groups=groups)).groups[0]

    def progress(self, group, topic, partition=0):
        """Returns the start offset and the lag."""
        described = self.share_offsets(group, {topic: [partition]})
        assert not error_codes(described), described
        return described.topics[0].partitions[0].start_offset, described.topics[0].partitions[0].lag

    def reset(self, group, topic, offsets):
        partitions = [{"partition_index": index, "start_offset": offset} for index, offset in offsets.items()]
        topics = [{"topic_name": topic, "partitions": partitions}]
        return when_loaded(lambda: self.call("AlterShareGroupOffsets", 0, group_id=group, topics=topics))

    def delete_offsets(self, group, topic):
        topics = [{"topic_name": topic}]
        return when_loaded(lambda: self.call("DeleteShareGroupOffsets", 0, group_id=group, topics=topics))

    def delete_group(self, group):
        return when_loaded(lambda: self.call("DeleteGroups", 2, groups_names=[group])).results[0].error_code

    def groups(self, **filters):
        response = when_loaded(lambda: self.call("ListGroups", 5, **filters))
        return {g.group_id: (g.group_type, g.protocol_type, g.group_state) for g in response.groups}


class Member:
    """A member and its share session for one topic. An acknowledgement is (first offset, last offset, types...)."""

    def __init__(self, connection, group, topic, topic_id, version=2, partitions=(0,)):
        self.connection = self.coordinator = connection
        self.group, self.topic, self.topic_id, self.version = group, topic, topic_id, version
        self.id = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
        self.partitions, self.assigned, self.values = list(partitions), {}, {}
        self.member_epoch, self.epoch = 0, OPEN

    def heartbeat(self, **fields):
        own = {"group_id": self.group, "member_id": self.id, "member_epoch": self.member_epoch}
        own["subscribed_topic_names"] = None if self.member_epoch else [self.topic]
        response = when_loaded(lambda: self.coordinator.call("ShareGroupHeartbeat", 1, **own | fields))
        if response.error_code == 0:
            self.member_epoch = max(response.member_epoch, 0)
            if response.assignment is not None:
                self.assigned = {t.topic_id: sorted(t.partitions) for t in response.assignment.topic_partitions}
        return response

    def share(self):
        """Sends a heartbeat, and returns the assigned partitions of the topic."""
        assert (response := self.heartbeat()).error_code == 0, response
        return self.assigned.get(self.topic_id, [])

    def join(self):
        wait_until(self.share)
        return self

    def leave(self):
        """Closes the session, if there is one, and leaves the group."""
        if self.epoch != OPEN:
            assert (code := self.acknowledge(share_session_epoch=CLOSE)) == 0, code
        assert (response := self.heartbeat(member_epoch=LEAVE)).error_code == 0, response

    def send(self, api, acknowledgements, **fields):
        """`acknowledgements` maps partitions to lists."""
        partitions = [
            {"partition_index": index, "acknowledgement_batches": [
                {"first_offset": first, "last_offset": last, "acknowledge_types": types} for first, last, *types in acks
            ]}
            for index, acks in acknowledgements.items()
        ]  # fmt: skip
        own = {"group_id": self.group, "member_id": self.id, "share_session_epoch": self.epoch}
        own["topics"] = [{"topic_id": self.topic_id, "partitions": partitions}] if partitions else []
        self._sent_epoch = (own | fields)["share_session_epoch"]
        self.connection.send(api, self.version, **own | fields)

    def receive(self):
        response = self.connection.receive()
        if response.error_code == 0:
            self.epoch = self._sent_epoch + 1
        for index, partition in partitions_of(response).items():
            if partition.get("records"):
                self.values |= {(index, offset): value for offset, value in delivered(partition) if value is not None}
        return response

    def send_fetch(self, *acknowledgements, **fields):
        """The acknowledgements are for the first partition."""
        wanted = {index: () for index in self.partitions} | {index: acknowledgements for index in self.partitions[:1]}
        limits = {"max_wait_ms": 0, "min_bytes": 1, "max_bytes": 1 << 24, "max_records": 500, "batch_size": 500}
        self.send("ShareFetch", wanted, **limits | fields)

    def fetch(self, *acknowledgements, **fields):
        self.send_fetch(*acknowledgements, **fields)
        return self.receive()

    def poll(self, *acknowledgements, **fields):
        """Fetches once. Returns the delivery count of each offset that it acquired in the first partition."""
        response = self.fetch(*acknowledgements, **{"max_wait_ms": 50, **fields})
        partition = partitions_of(response).get(self.partitions[0])
        assert not error_codes(response) and not (partition and partition.acknowledge_error_code), response
        return acquired(partition) if partition else {}

    def take(self, **fields):
        """Fetches until it acquires something."""
        return wait_until(lambda: self.poll(**fields))

    def drain(self, kind=ACCEPT, **fields):
        """Acknowledges what it acquires until two fetches find nothing. Returns the values, without the gaps."""
        values = []
        while got := self.poll(**fields) or self.poll(**fields):
            assert (code := self.acknowledge(*runs(got, kind))) == 0, code
            values += self.values_of(got)
        return values

    def values_of(self, offsets):
        return [self.values[key] for offset in offsets if (key := (self.partitions[0], offset)) in self.values]

    def collect(self, count, **fields):
        """Accepts records until it has had `count`, and returns their values."""
        values = []
        wait_until(lambda: values.extend(self.drain(**fields)) or len(values) >= count)
        return values

    def acknowledge(self, *acknowledgements, **fields):
        """Returns the error code of the request, or else of the first partition."""
        self.send("ShareAcknowledge", {self.partitions[0]: acknowledgements} if acknowledgements else {}, **fields)
        response = self.receive()
        return response.error_code or (acknowledgements and partitions_of(response)[self.partitions[0]].error_code) or 0


class QueueTestCase(GatewayTest):
    """Each test has a topic and a group of its own, which starts at the earliest offset."""

    settings = {}
    _serial = itertools.count()

    def start(self, settings=None, **options):
        return self.gateway(settings=SETTINGS | self.settings | (settings or {}), **options)

    def setUp(self):
        super().setUp()
        self.maxDiff = None
        self.server = self.start()
        self.admin, self.ids = self.connect(), {}
        self.new_queue()

    def new_queue(self, partitions=1, configs=None):
        self.topic = self.create(self.unique("t"), partitions, configs)
        self.new_group()

    def new_group(self, configs=None):
        self.group = self.unique("g")
        self.configure(EARLIEST | (configs or {}))

    def restart(self, end="kill"):
        getattr(self.server, end)()
        self.admin = self.connect(self.server.start())

    def unique(self, prefix):
        return f"{prefix}{next(self._serial)}"

    def connect(self, server=None, **options):
        return self.enterContext(Admin((server or self.server).address, **options))

    def create(self, topic, partitions=1, configs=None):
        created = self.admin.create(topic, partitions, configs, timeout_ms=60_000)
        self.assertEqual(created.error_code, 0, created)
        self.ids[topic] = created.topic_id
        self.await_partitions(topic, partitions)
        return topic

    def await_partitions(self, topic, count):
        """Apache Kafka creates them in the background."""
        topics = [{"name": topic, "partitions": [{"partition_index": i, "timestamp": -1} for i in range(count)]}]
        wait_until(lambda: not error_codes(self.admin.call("ListOffsets", 6, replica_id=-1, topics=topics)))

    def configure(self, configs, group=None):
        group = group or self.group
        self.assertEqual(self.admin.configure(group, configs), 0)
        wanted = {name: None if value is None else str(value) for name, value in configs.items()}
        wait_until(lambda: {name: self.admin.overrides(group).get(name) for name in wanted} == wanted)

    def produce(self, count, batches=1, partition=0, **batch):
        """Appends records whose value is their offset."""
        topics = [{"name": self.topic, "partitions": [{"partition_index": partition, "timestamp": -1}]}]
        end = self.admin.call("ListOffsets", 6, replica_id=-1, topics=topics).topics[0].partitions[0].offset
        for i in range(batches):
            self.admin.produce(self.topic, numbers(end + i * count, count), [partition], **batch)

    def producer(self):
        """A transactional producer. Apache Kafka gets its first producer IDs in the background."""
        identity = {"transactional_id": self.group, "transaction_timeout_ms": 60_000}
        when_loaded(lambda: self.admin.call("InitProducerId", 4, **identity))
        return Producer(self.connect(), self.group)

    def transact(self, producer, values, commit):
        """Returns once the transaction is complete, which in Apache Kafka is after the response."""
        producer.send(self.topic, *values)
        self.assertEqual(producer.end(commit), 0)
        wait_until(lambda: not describe(self.admin, producer.name).transaction_state.startswith("Prepare"))

    def stranger(self, connection=None, group=None, topic=None, **options):
        """A member that has not joined yet."""
        topic = topic or self.topic
        return Member(connection or self.connect(), group or self.group, topic, self.ids.get(topic), **options)

    def member(self, connection=None, **options):
        return self.stranger(connection, **options).join()

    def depart(self, member):
        member.leave()

    def progress(self, partition=0):
        return self.admin.progress(self.group, self.topic, partition)

    def await_progress(self, start, lag):
        seen = []
        try:
            wait_until(lambda: seen.append(self.progress()) or seen[-1] == (start, lag))
        except AssertionError:
            self.assertEqual(seen[-1:], [(start, lag)])

    def dead_letter_topic(self, partitions=1, configs=None):
        topic = self.create(self.unique("dlq."), partitions, TAKES_DEAD_LETTERS)
        self.configure({DEAD_LETTERS: topic, **(configs or {})})
        return topic

    def dead_letters(self, topic, count, partition=0):
        """Waits for at least that many."""
        return wait_until(lambda: found if len(found := read_all(self.admin, topic, partition)) >= count else None)

    def assert_nothing(self, member, **fields):
        self.assertEqual([member.poll(**fields), member.poll(**fields)], [{}, {}])


class KafkaTestCase(QueueTestCase):
    """As the first base class, it runs a suite on Apache Kafka, which is where the expected values come from."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        settings = SETTINGS | {"share.coordinator.state.topic.num.partitions": 2} | cls.settings
        cls.kafka = cls.enterClassContext(ApacheKafka(settings))
        # It creates its coordinators' topics at the first of these requests.
        with Admin(cls.kafka.address) as admin:
            for key_type, key in enumerate(("g", "t", "g:AAAAAAAAAAAAAAAAAAAAAQ:0")):
                when_loaded(
                    functools.partial(admin.call, "FindCoordinator", 6, key_type=key_type, coordinator_keys=[key])
                )

    def start(self):
        return self.kafka

    def depart(self, member):
        """Apache Kafka overlooks changed offsets until the group's last connection has closed."""
        member.leave()
        member.connection.close()
        time.sleep(0.5)

    def await_progress(self, start, lag):
        """Apache Kafka reports the start offset that it had before the last acknowledgement."""
        wait_until(lambda: self.progress()[1] == lag)
        self.assertLessEqual(self.progress()[0], start)
