"""Metadata and the admin APIs for topics and configs."""

import unittest
import uuid

from testlib.common import wait_until
from testlib.kafka import producing, wire
from testlib.kafka.kafka_calls import BROKER, TOPIC, ClientTestCase

DYNAMIC, DYNAMIC_BROKER, DYNAMIC_DEFAULT, STATIC, DEFAULT = range(1, 6)
SET, DELETE, APPEND, SUBTRACT = range(4)


class TopicsTest(ClientTestCase):
    def test_metadata_at_every_version(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        created = client.create("t", 3)
        for version in range(14):
            response = client.call("Metadata", version, topics=[] if version == 0 else None)
            self.assertEqual([(b.node_id, b.port) for b in response.brokers], [(gateway.node_id, gateway.port)])
            self.assertEqual([t.name for t in response.topics], ["t"])
            self.assertEqual([p.isr_nodes for p in response.topics[0].partitions], [[gateway.node_id]] * 3)
        self.assertEqual(client.call("Metadata", 1, topics=[]).topics, [])
        by_id = [{"name": None, "topic_id": topic_id} for topic_id in (created.topic_id, uuid.UUID(int=7))]
        found = client.call("Metadata", 12, topics=by_id).topics
        self.assertEqual([(t.name, t.error_code) for t in found], [("t", 0), (None, 100)])
        cluster = client.call("DescribeCluster", 2)
        self.assertEqual((cluster.cluster_id, cluster.controller_id), (response.cluster_id, gateway.node_id))

    def test_auto_creation(self):
        gateway = self.gateway(settings={"num.partitions": 4})
        client = self.connect(gateway)
        self.assertEqual(client.topic("probed").error_code, 3)
        self.assertEqual(len(client.topic("new", create=True).partitions), 4)
        client.produce("new", [b"at once"], partitions=[3])
        gateway.run("stream", "create", "raw", "--binding", "raw")
        for name, error in (("a b", 17), ("..", 17), ("x" * 250, 17), ("raw", 17), ("__transaction_state", 3)):
            self.assertEqual(client.topic(name, create=True).error_code, error, name)
        self.assertEqual(list(client.topics()), ["new"])
        strict = self.connect(self.gateway(settings={"auto.create.topics.enable": False}))
        self.assertEqual(strict.topic("other", create=True).error_code, 3)

    def test_create_topics_validates(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        for name in ("x" * 249, "a.parquet", "_a", "a-partition-0", "..."):
            self.assertEqual(client.create(name, replicas=3).error_code, 0, name)
            client.produce(name, [b"v"])
        assigned = [{"partition_index": i, "broker_ids": [gateway.node_id]} for i in (1, 0)]
        self.assertEqual(client.create("assigned", -1, replicas=-1, assignments=assigned).num_partitions, 2)
        before = client.topics()
        for error, result in (
            (36, client.create("_a")),
            (17, client.create("a/b")),
            (17, client.create("a-topic-id-" + "A" * 22)),
            (37, client.create("t", 0)),
            (37, client.create("t", 10001)),
            (38, client.create("t", replicas=0)),
            (39, client.create("t", -1, replicas=-1, assignments=assigned[:1])),
            (39, client.create("t", -1, replicas=-1, assignments=[{"partition_index": 0, "broker_ids": [77]}])),
            (42, client.create("t", 2, assignments=assigned)),
            (40, client.create("t", configs={"lakestream.binding": "raw"})),
            (40, client.create("t", configs={"retention.ms": "7d"})),
            (40, client.create("t", configs={"cleanup.policy": "shred"})),
            (0, client.create("t", validate_only=True)),
        ):
            self.assertEqual(result.error_code, error, result)
        self.assertEqual(client.topics(), before)

    def test_changes_show_on_every_gateway_at_once(self):
        first, second = self.gateway(), self.gateway()
        one, other = self.connect(first), self.connect(second)
        old = one.create("t", 2).topic_id
        self.assertEqual(other.topic("t").topic_id, old)
        grow = [{"name": "t", "count": 5, "assignments": None}, {"name": "none", "count": 5, "assignments": None}]
        self.assertEqual([r.error_code for r in one.call("CreatePartitions", 3, topics=grow).results], [0, 3])
        self.assertEqual([r.error_code for r in other.call("CreatePartitions", 3, topics=grow).results], [37, 3])
        other.produce("t", [b"old"], partitions=range(5))
        self.assertEqual(one.delete("t"), 0)
        self.assertEqual(other.topics(), {})
        self.assertEqual(other.delete("t"), 3)
        new = other.create("t").topic_id
        self.assertNotIn(new, (old, None))
        self.assertEqual(one.topic("t").topic_id, new)
        self.assertEqual(one.fetch("t", 0).high_watermark, 0)
        deleted = one.call("DeleteTopics", 6, topics=[{"name": None, "topic_id": i} for i in (old, new)])
        self.assertEqual([(r.name, r.error_code) for r in deleted.responses], [(None, 100), ("t", 0)])

        first.run("stream", "create", "cli", "--binding", "kafka")
        # No request asks for it, so only the change notification can update the gauge.
        wait_until(lambda: second.metrics()["lakestream_gateway_topics"] == 1)
        first.run("stream", "set", "cli", "retention.ms=1h")
        self.assertEqual(other.configs("cli")["retention.ms"].value, "3600000")

    def test_configs(self):
        gateway = self.gateway(settings={"message.max.bytes": 5000})
        client = self.connect(gateway)
        created = client.create("t", configs={"cleanup.policy": "compact", "segment.ms": " 5 "})
        gateway.run("stream", "set", "t", "owner=me")

        def overrides():
            return {name: c.value for name, c in client.configs("t").items() if c.config_source == DYNAMIC}

        def alter(*changes, **fields):
            configs = [{"name": name, "config_operation": how, "value": value} for name, how, value in changes]
            resources = [{"resource_type": TOPIC, "resource_name": "t", "configs": configs}]
            return client.call("IncrementalAlterConfigs", 1, resources=resources, **fields).responses[0].error_code

        configs = client.configs("t")
        self.assertEqual({c.name: c.value for c in created.configs}, {name: c.value for name, c in configs.items()})
        self.assertEqual(overrides(), {"cleanup.policy": "compact", "segment.ms": "5"})
        self.assertEqual((configs["retention.ms"].value, configs["retention.ms"].config_source), ("-1", DEFAULT))
        self.assertEqual(
            [(s.name, s.value, s.source) for s in configs["max.message.bytes"].synonyms],
            [("message.max.bytes", "5000", STATIC), ("message.max.bytes", "1048588", DEFAULT)],
        )
        self.assertEqual(alter(("cleanup.policy", APPEND, "delete"), ("retention.bytes", SET, "-7")), 0)
        self.assertEqual(alter(("segment.ms", DELETE, None), ("owner", DELETE, None)), 0)
        self.assertEqual(alter(("retention.ms", SET, "1"), validate_only=True), 0)
        self.assertEqual(alter(("retention.ms", SET, "1"), ("flush.ms", APPEND, "1")), 40)
        self.assertEqual(alter(("retention.ms", SET, "1"), ("retention.ms", SET, "2")), 42)
        self.assertEqual(overrides(), {"cleanup.policy": "compact,delete", "retention.bytes": "-1"})
        self.assertEqual(alter(("cleanup.policy", SUBTRACT, "compact")), 0)
        self.assertEqual(overrides()["cleanup.policy"], "delete")

        configs = [{"name": "flush.ms", "value": "9"}]
        resources = [{"resource_type": kind, "resource_name": "t", "configs": configs} for kind in (TOPIC, BROKER)]
        self.assertEqual([r.error_code for r in client.call("AlterConfigs", 2, resources=resources).responses], [0, 42])
        self.assertEqual(overrides(), {"flush.ms": "9"})
        self.assertIn("owner", gateway.run("stream", "describe", "t").stdout)

        broker = client.configs(str(gateway.node_id), BROKER)
        self.assertEqual((broker["message.max.bytes"].value, broker["num.partitions"].value), ("5000", "1"))
        self.assertEqual(broker["advertised.listeners"].value, f"PLAINTEXT://{gateway.address}")
        listed = client.call("ListConfigResources", 1).config_resources
        self.assertEqual([(r.resource_type, r.resource_name) for r in listed], [(TOPIC, "t"), (BROKER, "0")])

    def set_configs(self, client, name, configs, kind=TOPIC):
        configs = [{"name": key, "config_operation": SET, "value": value} for key, value in configs.items()]
        resources = [{"resource_type": kind, "resource_name": name, "configs": configs}]
        return client.call("IncrementalAlterConfigs", 1, resources=resources).responses[0].error_code

    def test_described_configs_mean_the_same_when_they_are_sent_back(self):
        gateway = self.gateway(settings={"log.retention.ms": 5000, "log.cleaner.min.compaction.lag.ms": 9})
        client = self.connect(gateway)

        def values(topic):
            return {name: config.value for name, config in client.configs(topic).items()}

        for number, change in enumerate(({}, {"cleanup.policy": "compact"}, {"cleanup.policy": "compact,delete"})):
            direct, echoed = f"direct{number}", f"echoed{number}"
            client.create(direct, configs=change)
            client.create(echoed)
            self.assertEqual(self.set_configs(client, echoed, values(echoed) | change), 0)
            self.assertEqual(values(echoed), values(direct))
            self.assertEqual({config.config_source for config in client.configs(echoed).values()}, {DYNAMIC})
        self.assertEqual(values("echoed1")["lakestream.cleaning"], "true")
        self.assertNotIn("lakestream.cleaning=false", gateway.run("doctor", check=False).stdout)
        self.assertEqual(self.set_configs(client, "echoed1", {"lakestream.cleaning": "false"}), 0)
        self.assertIn("lakestream.cleaning=false: echoed1", gateway.run("doctor", check=False).stdout)

    def test_contradicting_lags_are_refused(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        least, most = {"min.compaction.lag.ms": "5000"}, {"max.compaction.lag.ms": "1000"}
        self.assertEqual(client.create("t", configs=least | most).error_code, 40)
        self.assertEqual(client.create("t", configs=least).error_code, 0)
        self.assertEqual(self.set_configs(client, "t", most), 40)
        self.assertEqual(gateway.run("stream", "set", "t", "max.compaction.lag.ms=1000", check=False).returncode, 2)
        defaults = [{f"log.cleaner.{name}": value for name, value in each.items()} for each in (least, most)]
        self.assertEqual([self.set_configs(client, "", each, BROKER) for each in defaults], [0, 40])
        self.assertEqual(client.create("u", configs=most).error_code, 40)

    def test_dynamic_broker_configs(self):
        gateways = [self.gateway(settings={"message.max.bytes": 5000, "node.id": n}) for n in range(2)]
        clients = [self.connect(gateway) for gateway in gateways]
        clients[0].create("t")

        def alter(node, name, value, api=("IncrementalAlterConfigs", 1), **fields):
            config = {"name": name, "value": value} | ({} if value else {"config_operation": DELETE})
            resources = [{"resource_type": BROKER, "resource_name": node, "configs": [config]}]
            return clients[0].call(*api, resources=resources, **fields).responses[0].error_code

        def accepts(size):
            for client in clients:
                client.topic("t")
            return [producing.produce(client, "t", wire.batch([bytes(size)])).error_code == 0 for client in clients]

        self.assertEqual(alter("", "message.max.bytes", "3000"), 0)
        self.assertEqual(alter("0", "message.max.bytes", "1000"), 0)
        self.assertEqual(alter("0", "message.max.bytes", "9000", validate_only=True), 0)
        for refused, error in (
            (("1", "message.max.bytes"), 42),
            (("0", "node.id"), 42),
            (("", "log.retention.ms"), 40),
        ):
            self.assertEqual(alter(*refused, "-5"), error, refused)
        gateways[0].stop()
        clients[0] = self.connect(gateways[0].start())
        self.assertEqual([accepts(size) for size in (500, 2000, 4000)], [[True, True], [False, True], [False, False]])
        sources = [("1000", DYNAMIC_BROKER), ("3000", DYNAMIC_DEFAULT), ("5000", STATIC), ("1048588", DEFAULT)]
        for config in (
            clients[0].configs("0", BROKER)["message.max.bytes"],
            clients[0].configs("t")["max.message.bytes"],
        ):
            self.assertEqual(([(s.value, s.source) for s in config.synonyms], config.read_only), (sources, False))
        self.assertEqual({n: c.value for n, c in clients[1].configs("", BROKER).items()}, {"message.max.bytes": "3000"})

        self.assertEqual(alter("0", "message.max.bytes", None), 0)
        self.assertEqual(alter("", "log.retention.ms", "60000", api=("AlterConfigs", 2)), 0)
        self.assertEqual(accepts(4000), [True, True])
        clients[1].create("new")
        self.assertEqual([clients[0].configs(name)["retention.ms"].value for name in ("t", "new")], ["60000", "60000"])

    def test_features_keep_their_only_level(self):
        client = self.connect(self.gateway())
        for name, level, error in (
            ("group.version", 1, 0),
            ("metadata.version", 25, 0),
            ("group.version", 0, 95),
            ("x", 1, 95),
            ("x", 0, 0),
        ):
            response = client.call("UpdateFeatures", 1, feature_updates=[{"feature": name, "max_version_level": level}])
            self.assertEqual(
                (response.error_code, [r.feature for r in response.results]), (error, [] if error else [name])
            )

    def test_replica_apis(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        client.create("t", 2)
        client.produce("t", [b"x" * 1000], partitions=[1])
        partitions = client.call("DescribeLogDirs", 4, topics=None).results[0].topics[0].partitions
        self.assertEqual([p.partition_size for p in partitions], [0, 1070])
        elected = client.call("ElectLeaders", 2, topic_partitions=[{"topic": "t", "partitions": [0, 2]}])
        self.assertEqual([p.error_code for p in elected.replica_election_results[0].partition_result], [84, 3])
        moves = [{"partition_index": 0, "replicas": replicas} for replicas in (None, [5], [gateway.node_id])]
        moved = client.call("AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": moves}])
        self.assertEqual([p.error_code for p in moved.responses[0].partitions], [85, 39, 0])
        self.assertEqual(client.call("ListPartitionReassignments", 0).topics, [])

    def test_many_topics_are_described_in_pages(self):
        client = self.connect(self.gateway())
        topics = [{"name": f"t{i:03}", "num_partitions": 7, "replication_factor": 1} for i in range(150)]
        self.assertEqual({t.error_code for t in client.call("CreateTopics", 4, topics=topics).topics}, {0})
        seen, cursor = [], None
        while True:
            page = client.call("DescribeTopicPartitions", 0, response_partition_limit=100, cursor=cursor)
            seen += [(t.name, p.partition_index) for t in page.topics for p in t.partitions]
            if (cursor := page.next_cursor) is None:
                break
        self.assertEqual(seen, [(topic["name"], i) for topic in topics for i in range(7)])


if __name__ == "__main__":
    unittest.main()
