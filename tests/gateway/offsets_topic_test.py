"""The copy of committed offsets in __consumer_offsets."""

import struct
import unittest

import group_members as gm
import producing
import wire
from harness import wait_until
from kafka_calls import ClientTestCase

NAME = "__consumer_offsets"


def key(group, topic, partition):
    return struct.pack(f">hh{len(group)}sh{len(topic)}si", 1, len(group), group, len(topic), topic, partition)


class OffsetsTopic(ClientTestCase):
    def test_holds_commits_from_its_creation_on(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        client.create("t", 1000)
        gm.commit(client, "before", {("t", 0): 1})
        self.assertEqual(client.create(NAME).error_code, 42)
        self.assertEqual(list(client.topics()), ["t"])
        self.assertTrue(client.topic(NAME).is_internal)
        described = client.call("DescribeTopicPartitions", 0).topics
        self.assertEqual([(t.name, t.is_internal) for t in described], [(NAME, True), ("t", False)])
        self.assertEqual(client.configs(NAME)["retention.ms"].value, "86400000")
        self.assertEqual(producing.produce(client, NAME, wire.batch([b"forged"])).error_code, 17)

        def latest():
            return {record.key: record.value for record in producing.read_all(client, NAME)}

        gm.commit(client, "g", {("t", 7): 42}, metadata="note")
        self.assertEqual(gm.commit(client, "g", {("t", 8): 1}, member="stranger", epoch=3), [gm.UNKNOWN_MEMBER])
        ((found, value),) = wait_until(latest).items()
        self.assertEqual(found, key(b"g", b"t", 7))
        self.assertEqual(struct.unpack(">hqih4s", value[:-8]), (3, 42, -1, 4, b"note"))
        client.call("DeleteGroups", 2, groups_names=["g"])
        # More than one batch, which a drain must not lose.
        gm.commit(client, "wide", {("t", p): p for p in range(1000)}, metadata="m" * 2000)
        gateway.stop()
        client = self.connect(gateway.start())
        copied = {k: v and struct.unpack_from(">q", v, 2)[0] for k, v in latest().items()}
        self.assertEqual(copied, {found: None} | {key(b"wide", b"t", p): p for p in range(1000)})

        self.assertEqual(client.delete(NAME), 0)
        self.assertEqual(gm.commit(client, "before", {("t", 1): 2}), [0])
        self.assertEqual(gm.committed(client, "before"), {("t", 0): 1, ("t", 1): 2})
        self.assertEqual(list(client.topics()), ["t"])

    def test_can_be_disabled(self):
        client = self.connect(self.gateway(settings={"offsets.topic.enable": False}))
        self.assertEqual(client.topic(NAME, create=True).error_code, 3)


if __name__ == "__main__":
    unittest.main()
