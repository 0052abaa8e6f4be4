"""The copy of committed offsets in __consumer_offsets."""

import struct
import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import producing, wire
from testlib.kafka.accounts import must
from testlib.kafka.kafka_calls import LATEST, TOPIC, ClientTestCase

NAME = "__consumer_offsets"


def key(group, topic, partition):
    return struct.pack(f">hh{len(group)}sh{len(topic)}si", 1, len(group), group, len(topic), topic, partition)


class OffsetsTopic(ClientTestCase):
    def test_holds_the_latest_commit_of_every_group(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        client.create("t", 1000)
        self.assertEqual(list(client.topics()), ["t"])
        gm.commit(client, "before", {("t", 0): 1})
        self.assertEqual(client.create(NAME).error_code, 42)
        wait_until(lambda: list(client.topics()) == [NAME, "t"])
        self.assertTrue(client.topic(NAME).is_internal)
        described = client.call("DescribeTopicPartitions", 0).topics
        self.assertEqual([(t.name, t.is_internal) for t in described], [(NAME, True), ("t", False)])
        self.assertEqual(client.configs(NAME)["retention.ms"].value, "86400000")
        self.assertEqual(producing.produce(client, NAME, wire.batch([b"forged"])).error_code, 17)

        def latest():
            return {record.key: record.value for record in producing.read_all(client, NAME)}

        gm.commit(client, "g", {("t", 7): 42}, metadata="note")
        self.assertEqual(gm.commit(client, "g", {("t", 8): 1}, member="stranger", epoch=3), [gm.UNKNOWN_MEMBER])
        before, found = key(b"before", b"t", 0), key(b"g", b"t", 7)
        wait_until(lambda: latest().keys() == {before, found})
        value = latest()[found]
        self.assertEqual(struct.unpack(">hqih4s", value[:-8]), (3, 42, -1, 4, b"note"))
        client.call("DeleteGroups", 2, groups_names=["g"])
        # More than one batch, which a drain must not lose.
        gm.commit(client, "wide", {("t", p): p for p in range(1000)}, metadata="m" * 2000)
        gateway.stop()
        client = self.connect(gateway.start())
        copied = {k: v and struct.unpack_from(">q", v, 2)[0] for k, v in latest().items()}
        self.assertEqual(copied, {before: 1, found: None} | {key(b"wide", b"t", p): p for p in range(1000)})

        self.assertEqual(client.delete(NAME), 0)
        self.assertEqual(gm.commit(client, "before", {("t", 1): 2}), [0])
        self.assertEqual(gm.committed(client, "before"), {("t", 0): 1, ("t", 1): 2})

    def test_a_stopped_group_is_copied_again_before_its_record_expires(self):
        client = self.connect(self.gateway())
        client.create("t")
        gm.commit(client, "stopped", {("t", 0): 5})
        client.topic(NAME)
        wait_until(lambda: client.offset(NAME, LATEST).offset > 0)
        config = {"name": "retention.ms", "value": "4000"}
        resource = {"resource_type": TOPIC, "resource_name": NAME, "configs": [config]}
        must(client, "IncrementalAlterConfigs", 1, resources=[resource])
        _, start = client.delete_records(NAME, -1)
        copies = wait_until(lambda: producing.read_all(client, NAME, offset=start))
        self.assertEqual(copies[0].key, key(b"stopped", b"t", 0))
        self.assertEqual(struct.unpack_from(">q", copies[0].value, 2), (5,))

    def test_a_group_that_exceeds_the_queue_is_copied_whole(self):
        client = self.connect(self.gateway())
        client.create("t", 500)
        group = "g" * 30_000  # each record's key holds it
        self.assertEqual(set(gm.commit(client, group, {("t", p): p for p in range(500)})), {0})
        client.topic(NAME)
        wait_until(lambda: client.offset(NAME, LATEST).offset >= 500)
        copied = {struct.unpack(">i", record.key[-4:])[0] for record in producing.read_all(client, NAME)}
        self.assertEqual(copied, set(range(500)))

    def test_can_be_disabled(self):
        client = self.connect(self.gateway(settings={"offsets.topic.enable": False}))
        client.create("t")
        gm.commit(client, "g", {("t", 0): 5})
        self.assertEqual(list(client.topics()), ["t"])
        self.assertEqual(client.topic(NAME, create=True).error_code, 3)


if __name__ == "__main__":
    unittest.main()
