"""How gateways follow the catalog: changes, deletions and topics that cannot be read."""

import base64
import os
import re
import subprocess
import time
import unittest
from pathlib import Path

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import producing, wire
from testlib.kafka.kafka_calls import LATEST, TOPIC, ClientTestCase
from testlib.launcher import LAKESTREAM, oxia_deployment
from testlib.servers.oxia_server import Oxia

DRIVER = os.environ.get("OXIA_DRIVER") or Path(LAKESTREAM).with_name("oxia_driver")
LEADER_NOT_AVAILABLE, NOT_LEADER, TIMED_OUT, EXISTS, STORAGE_ERROR = 5, 6, 7, 36, 56


class CatalogChanges(ClientTestCase):
    def test_a_change_reloads_only_its_topic(self):
        gateways = self.gateway(), self.gateway()
        one, other = map(self.connect, gateways)
        for client in one, other:
            client.create("a")
            client.topics()

        def scans():
            return sum(producing.metric(gateway, "catalog_scans_total") for gateway in gateways)

        def settled():
            """Taking over groups scans all topics."""
            earlier = scans()
            time.sleep(0.5)
            slots = [producing.metric(gateway, "group_slots") for gateway in gateways]
            return all(slots) and sum(slots) == 32 and scans() == earlier

        wait_until(settled)
        before = scans()
        # The streams of this topic sort among those of "t".
        for name in ("t-topic-id-x", "t"):
            one.create(name)
        one.call("CreatePartitions", 3, topics=[{"name": "t", "count": 3, "assignments": None}])
        gateways[0].run("stream", "set", "t", "retention.ms=1h")
        self.assertEqual(other.configs("t")["retention.ms"].value, "3600000")
        sizes = {name: len(topic.partitions) for name, topic in other.topics().items()}
        self.assertEqual(sizes, {"a": 1, "t": 3, "t-topic-id-x": 1})
        gateways[0].run("stream", "drop", "a")
        self.assertEqual(list(other.topics()), ["t", "t-topic-id-x"])
        self.assertEqual(scans(), before)

    def test_a_deleted_topic_leaves_no_gateway_records(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        client.create("t")
        client.produce("t", [b"a", b"b"], producer_id=1, epoch=0, sequence=0)
        client.delete_records("t", 1)
        gateway.stop()

        def records():
            keys = gateway.run("inspect", "meta", "--keys", "/lakestream/gateway/logs/").stdout
            return set(re.findall(r"gateway/logs/\d+/([\w-]+)", keys))

        self.assertLessEqual({"sequencer", "start"}, records())
        self.assertEqual(self.connect(gateway.start()).delete("t"), 0)
        wait_until(lambda: not records())

    def test_a_shutdown_leaves_a_blocked_deletion_to_maintenance(self):
        gateway, writer = (self.gateway(arguments=["--no-maintenance"]) for _ in range(2))
        client = self.connect(gateway)
        client.create("t")
        self.connect(writer).produce("t", [b"takes a lease"])
        wait_until(lambda: sum(producing.metric(g, "group_slots") for g in (gateway, writer)) == 32)
        writer.pause()
        self.assertEqual(client.delete("t"), 0)
        gateway.stop()
        self.assertIn("deletion of a topic did not finish", gateway.log())
        self.assertNotIn("still has a writer", gateway.log())
        writer.kill()

        def registered():
            return re.search(r"/stream-id/\d", gateway.run("inspect", "meta", "--keys", "/stream-id/").stdout)

        self.assertTrue(registered())
        wait_until(lambda: gateway.run("stream", "purge") and not registered())


class UnreadableTopic(ClientTestCase):
    def damage(self, oxia, key):
        result = subprocess.run(
            [DRIVER, oxia.url], input=f"put {key} {key}\n", capture_output=True, text=True, timeout=60
        )
        self.assertEqual(result.stdout.split(), ["ok", "ok"])

    def test_is_never_reported_as_missing(self):
        oxia = self.enterContext(Oxia(1))
        deployment = oxia_deployment(self.tmp, oxia)
        gateway = self.gateway(settings={"offsets.retention.check.interval.ms": 100}, deployment=deployment)
        client = self.connect(gateway)
        topic_id = client.create("t").topic_id
        client.create("good")
        client.produce("t", [b"v"])
        gm.commit(client, "g", {("t", 0): 1, ("good", 0): 0})
        member = {"group_id": "live", "member_id": "m", "rebalance_timeout_ms": 1000, "subscribed_topic_regex": "t"}
        joined = client.call("ConsumerGroupHeartbeat", 1, **member, member_epoch=0, topic_partitions=[])
        self.assertEqual([t.topic_id for t in joined.assignment.topic_partitions], [topic_id])

        gateway.stop()
        self.damage(oxia, "/admin/streams/default/t-topic-id-" + base64.urlsafe_b64encode(topic_id.bytes)[:22].decode())
        client = self.connect(gateway.start())
        self.assertEqual(producing.metric(gateway, "unreadable_topics"), 1)
        named = [{"name": "t", "partition_indexes": [0]}]
        wait_until(lambda: client.call("Heartbeat", 0, group_id="g").error_code == gm.UNKNOWN_MEMBER)
        self.assertEqual(gm.errors(client.call("OffsetFetch", 1, group_id="g", topics=named)), [gm.LOADING])
        for topics in named, None:
            self.assertEqual(client.call("OffsetFetch", 7, group_id="g", topics=topics).error_code, gm.LOADING)
        by_id = [{"group_id": "g", "topics": [{"topic_id": topic_id, "partition_indexes": [0]}]}]
        self.assertEqual(client.call("OffsetFetch", 10, groups=by_id).groups[0].error_code, gm.LOADING)
        self.assertEqual(gm.commit(client, "g", {("t", 0): 0, ("good", 0): 5}), [gm.LOADING, 0])
        beat = client.call("ConsumerGroupHeartbeat", 1, **member, member_epoch=joined.member_epoch)
        self.assertEqual((beat.error_code, beat.member_epoch, beat.assignment), (0, joined.member_epoch, None))
        (described,) = client.call("ConsumerGroupDescribe", 1, group_ids=["live"]).groups[0].members
        self.assertEqual([t.topic_name for t in described.assignment.topic_partitions], ["t"])

        listed = {name: topic.error_code for name, topic in client.topics().items() if name != "__consumer_offsets"}
        self.assertEqual(listed, {"good": 0, "t": LEADER_NOT_AVAILABLE})
        config = {"resource_type": TOPIC, "resource_name": "t"}
        grow = [{"name": "t", "count": 2, "assignments": None}]
        for expected, result in (
            (LEADER_NOT_AVAILABLE, client.topic("t", create=True)),
            (
                LEADER_NOT_AVAILABLE,
                client.call("Metadata", 12, topics=[{"name": None, "topic_id": topic_id}]).topics[0],
            ),
            (LEADER_NOT_AVAILABLE, client.call("DescribeTopicPartitions", 0, topics=[{"name": "t"}]).topics[0]),
            (LEADER_NOT_AVAILABLE, client.offset("t", LATEST)),
            (NOT_LEADER, client.fetch("t", 0)),
            (NOT_LEADER, client.fetch(topic_id, 0, version=16)),
            (NOT_LEADER, client.call("DescribeProducers", 0, topics=named).topics[0].partitions[0]),
            (STORAGE_ERROR, producing.produce(client, "t", wire.batch([b"refused"]))),
            (EXISTS, client.create("t")),
            (TIMED_OUT, client.call("DescribeConfigs", 4, resources=[config]).results[0]),
            (TIMED_OUT, client.call("AlterConfigs", 2, resources=[config]).responses[0]),
            (TIMED_OUT, client.call("CreatePartitions", 3, topics=grow).results[0]),
            (TIMED_OUT, client.call("DeleteTopics", 5, topic_names=["t"]).responses[0]),
        ):
            self.assertEqual(result.error_code, expected, result)

        # Expiry deletes a group whose topic is gone. The offsets of the unreadable topic must outlast that.
        client.create("gone")
        wait_until(lambda: gm.commit(client, "witness", {("gone", 0): 0}) == [0])
        client.delete("gone")
        wait_until(lambda: "witness" not in [group.group_id for group in client.call("ListGroups", 0).groups])
        self.assertEqual(client.call("OffsetFetch", 7, group_id="g", topics=None).error_code, gm.LOADING)


if __name__ == "__main__":
    unittest.main()
