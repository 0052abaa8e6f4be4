"""No request is absurdly large, and no user keeps the others from their share of a pool."""

import contextlib
import struct
import threading
import unittest

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wide_requests
from testlib.kafka.accounts import PASSWORD, acl, credential, must
from testlib.kafka.kafka_calls import Client
from testlib.launcher import GatewayTest

FOREVER = 600_000
GROUP_AUTHORIZATION_FAILED, POLICY_VIOLATION = 30, 44
CLOSED = 'closed_connections_total{reason="limit"}'


class SharingTestCase(GatewayTest):
    def start(self, settings=None):
        """`team` and `other` may use the topics with their prefix, and `nobody` has no ACL."""
        settings = {"super.users": "User:ANONYMOUS", "socket.request.timeout.ms": FOREVER, **(settings or {})}
        self.g = self.gateway(settings=settings, listeners=("PLAINTEXT", "SASL_PLAINTEXT"))
        self.addCleanup(self.g.kill)  # quicker than a drain
        self.admin = self.enterContext(Client(self.g.address))
        users = [credential(user) for user in ("nobody", "team", "other")]
        must(self.admin, "AlterUserScramCredentials", 0, upsertions=users)
        for user in ("team", "other"):
            must(self.admin, "CreateAcls", 3, creations=[acl(user, f"All Topic:{user}...")])
            p.create_topic(self.admin, f"{user}.t")

    def login(self, user):
        return self.enterContext(Client(self.g.addresses["SASL_PLAINTEXT"], sasl=("SCRAM-SHA-256", user, PASSWORD)))

    def usage(self, pool):
        return p.metric(self.g, f'pool_usage_ratio{{pool="{pool}"}}')

    def reached(self, limit):
        return p.metric(self.g, f'limit_reached_total{{limit="{limit}"}}')

    def assert_reported(self, limit):
        self.assertGreater(self.reached(limit), 0)
        self.assertRegex(self.g.log(), rf"a limit was reached.*\b{limit}\b")

    def send_in_background(self, connection, data):
        def send():
            with contextlib.suppress(OSError):
                connection.send_raw(data)

        threading.Thread(target=send, daemon=True).start()


class RequestSizes(SharingTestCase):
    def test_every_api_refuses_an_absurd_request_at_once(self):
        self.start()
        large = wide_requests.bodies(250_001)
        for api, (version, build) in wide_requests.bodies(2).items():
            with self.subTest(api):
                connection = self.login("nobody")
                connection.send_body(api, version, build())
                connection.receive()
                connection.send_body(api, version, large[api][1]())
                self.assertTrue(connection.is_closed())
        self.assertEqual(self.reached("request_size"), len(large))
        self.assert_reported("request_size")

    def test_100_000_topics_with_the_longest_names_are_not_too_many(self):
        self.start()
        partition = wide_requests.array([struct.pack(">iiqiqib", 0, -1, 0, -1, -1, 1000, 0)])
        topics = wide_requests.array([wide_requests.text(b"%0249d" % i) + partition + b"\0" for i in range(100_000)])
        self.admin.send_body("Fetch", 12, struct.pack(">iiiibii", -1, 0, 0, 1, 0, 0, -1) + topics + b"\1\1\0")
        self.assertGreater(len(self.admin.receive_frame()), 100_000 * 249)
        wait_until(lambda: self.usage("handlers") == self.usage("requests") == self.usage("responses") == 0)

    def test_offsets_of_many_groups_and_a_member_with_many_topics_are_not_too_many(self):
        self.start()
        text, array = wide_requests.text, wide_requests.array
        topics = array([text(b"team.t") + array([struct.pack(">i", i) for i in range(1000)]) + b"\0"])
        nobody = self.login("nobody")
        nobody.send_body("OffsetFetch", 8, array([text(b"%d" % i) + topics + b"\0" for i in range(300)]) + b"\0\0")
        self.assertEqual(len(nobody.receive().groups), 300)
        names = array([text(b"%06d" % i) for i in range(100_000)])
        owned = array([bytes(16) + array([bytes(4)]) + b"\0"] * 100_000)
        member = text(b"g") + text(b"m") + b"\0\0\0\1\0\0\xff\xff\xff\xff"
        nobody.send_body("ConsumerGroupHeartbeat", 0, member + names + b"\0" + owned + b"\0")
        self.assertEqual(nobody.receive().error_code, GROUP_AUTHORIZATION_FAILED)

    def test_repeated_partitions(self):
        self.start()
        team, requests = self.login("team"), wide_requests.bodies(3)

        def call(api):
            team.send_body(api, requests[api][0], requests[api][1]())
            return team.receive()

        produced = call("Produce").responses[0].partition_responses
        self.assertEqual([result.base_offset for result in produced], [0, 1, 2])
        self.assertEqual(p.values(team, "team.t"), [b"x"] * 3)
        self.assertEqual(len(call("DescribeProducers").topics[0].partitions), 1)
        team.produce("team.t", [b"y"] * 2)
        entries = [{"partition_index": 0, "offset": offset} for offset in (1, 3, 9, 2)]
        deleted = team.call("DeleteRecords", 2, topics=[{"name": "team.t", "partitions": entries}], timeout_ms=60000)
        self.assertEqual([result.low_watermark for result in deleted.topics[0].partitions], [3, 3, -1, 3])


class SharedPools(SharingTestCase):
    def stall_requests(self):
        connections = [self.login("nobody") for _ in range(4)]
        for connection in connections:
            self.send_in_background(connection, struct.pack(">i", 100 << 20) + bytes(8 << 20))
        wait_until(lambda: self.reached("requests") > 0)
        return connections

    def test_unfinished_requests_hold_up_nobody(self):
        self.start({"queued.max.request.bytes": 4 << 20, "message.max.bytes": 8 << 20})
        self.stall_requests()
        other = self.login("other")
        other.produce("other.t", [bytes(100_000)])
        self.assertEqual(p.metric(self.g, CLOSED), 0)
        self.assert_reported("requests")
        # This is more than the reserve has for it, so the user that holds the pool has to give way.
        other.produce("other.t", [bytes(1 << 20)])
        self.assertGreater(p.metric(self.g, CLOSED), 0)

    def test_unfinished_requests_time_out_together(self):
        self.start({"queued.max.request.bytes": 4 << 20, "socket.request.timeout.ms": 1000})
        for connection in self.stall_requests():
            self.assertTrue(connection.is_closed())
        wait_until(lambda: self.usage("requests") == 0)

    def test_connections(self):
        self.start({"max.connections": 5})
        greedy = [self.login("nobody") for _ in range(4)]
        self.login("other").produce("other.t", [b"x"])
        self.assertTrue(greedy.pop().is_closed())
        with contextlib.suppress(ConnectionError):
            self.assertTrue(self.login("nobody").is_closed())
        wait_until(lambda: p.metric(self.g, "connections") == 5)
        for connection in greedy:
            must(connection, "ApiVersions", 0)
        self.assert_reported("connections")


class PartitionLimit(SharingTestCase):
    def create(self, connection, **counts):
        """Returns the error codes. An underscore in a name stands for a dot."""
        topics = [
            {"name": name.replace("_", "."), "num_partitions": count, "replication_factor": 1}
            for name, count in counts.items()
        ]
        return [t.error_code for t in connection.call("CreateTopics", 7, topics=topics, timeout_ms=60000).topics]

    def grow(self, connection, topic, count):
        topics = [{"name": topic, "count": count}]
        return connection.call("CreatePartitions", 3, topics=topics, timeout_ms=60000).results[0]

    def test_no_api_exceeds_it_and_existing_topics_stay_served(self):
        self.start({"max.partitions": 9})
        self.assertEqual(self.create(self.admin, a=4, b=4, c=3), [p.NONE, POLICY_VIOLATION, p.NONE])
        self.assertIn("max.partitions", self.grow(self.admin, "a", 5).error_message)
        created = self.admin.call("Metadata", 12, topics=[{"name": "new"}], allow_auto_topic_creation=True)
        self.assertEqual(created.topics[0].error_code, POLICY_VIOLATION)
        self.assertEqual(p.metric(self.g, "partitions"), 9)
        self.assert_reported("partitions")
        must(self.admin, "DeleteTopics", 5, topic_names=["c"], timeout_ms=60000)
        self.assertEqual([self.grow(self.admin, "a", n).error_code for n in (8, 7)], [POLICY_VIOLATION, p.NONE])
        self.g.kill()
        self.g.settings["max.partitions"] = 1
        self.g.start()
        admin = self.enterContext(Client(self.g.address))
        self.assertEqual(p.produce(admin, "a", p.numbered(1, 0), 6).base_offset, 0)
        self.assertEqual(self.create(admin, d=1), [POLICY_VIOLATION])

    def test_concurrent_requests_do_not_exceed_it(self):
        self.start({"max.partitions": 100})
        connections = [self.enterContext(Client(self.g.address)) for _ in range(8)]
        for i, connection in enumerate(connections):
            topic = {"name": f"t{i}", "num_partitions": 60, "replication_factor": 1}
            connection.send("CreateTopics", 7, topics=[topic], timeout_ms=60000)
        errors = sorted(connection.receive().topics[0].error_code for connection in connections)
        self.assertEqual(errors, [p.NONE] + [POLICY_VIOLATION] * 7)

    def test_one_user_cannot_take_the_last_tenth(self):
        self.start({"max.partitions": 100})
        team, other = self.login("team"), self.login("other")
        self.assertEqual(self.create(team, team_a=88, team_b=1), [p.NONE, POLICY_VIOLATION])
        self.assertEqual(self.grow(team, "team.t", 2).error_code, POLICY_VIOLATION)
        self.assertEqual(self.create(other, other_a=4, other_b=1), [p.NONE, POLICY_VIOLATION])
        self.assertEqual(self.create(self.admin, rest=6), [p.NONE])

    def test_large_configs_count(self):
        self.start({"max.partitions": 9})

        def alter(topic, size):
            configs = [{"name": "leader.replication.throttled.replicas", "value": "0:1," * (size // 4) + "0:2"}]
            resources = [{"resource_type": 2, "resource_name": topic, "configs": configs}]
            return self.admin.call("IncrementalAlterConfigs", 1, resources=resources).responses[0].error_code

        self.assertEqual([alter("team.t", 15_000), alter("other.t", 2000)], [p.NONE, POLICY_VIOLATION])
        self.assertEqual([alter("other.t", 1000), alter("team.t", 0), alter("other.t", 2000)], [p.NONE] * 3)
        with self.assertRaisesRegex(AssertionError, "max.partitions"):
            p.create_topic(self.admin, "new", configs={"cleanup.policy": "delete," * 4000 + "delete"})


if __name__ == "__main__":
    unittest.main()
