"""No request is absurdly large, and no user keeps the others from their share of a pool."""

import contextlib
import struct
import threading
import unittest

import producing as p
import wide_requests
import wire
from accounts import PASSWORD, acl, credential, must
from harness import GatewayTest, wait_until
from kafka_calls import Client

FOREVER = 600_000
CLOSED = 'closed_connections_total{reason="limit"}'


class SharingTestCase(GatewayTest):
    def start(self, settings=None, writer=None):
        """`team` and `other` may use the topics with their prefix, and `nobody` has no ACL."""
        options = {}
        if writer:
            roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
            options["deployment"] = self.tmp / "lake.toml"
            options["deployment"].write_text(f'metadata = "lmdb://{self.tmp}/meta"\n{roots}[writer]\n{writer}')
        settings = {"super.users": "User:ANONYMOUS", "socket.request.timeout.ms": FOREVER, **(settings or {})}
        self.g = self.gateway(settings=settings, listeners=("PLAINTEXT", "SASL_PLAINTEXT"), **options)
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

    def test_a_repeated_partition_is_handled_once(self):
        self.start()
        team, requests = self.login("team"), wide_requests.bodies(3)

        def call(api):
            team.send_body(api, requests[api][0], requests[api][1]())
            return team.receive()

        produced = call("Produce").responses[0].partition_responses
        self.assertEqual([result.error_code for result in produced], [p.NONE, p.INVALID_REQUEST, p.INVALID_REQUEST])
        self.assertEqual(p.values(team, "team.t"), [b"x"])
        self.assertEqual(len(call("DescribeProducers").topics[0].partitions), 1)
        team.produce("team.t", [b"y"] * 4)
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

    def test_long_polls_are_charged_for_their_partitions(self):
        self.start({"handler.memory.bytes": 1 << 20})
        partitions = [{"partition": 0, "partition_max_bytes": 1000}] * 3000
        fields = {"max_wait_ms": FOREVER, "min_bytes": 1, "topics": [{"topic": "team.t", "partitions": partitions}]}
        polls = [self.login("team") for _ in range(3)]
        for poll in polls:
            poll.send("Fetch", 12, **fields)
        wait_until(lambda: self.reached("handlers") == 2 and p.metric(self.g, "fetch_waiting") == 1)
        self.login("other").produce("other.t", [b"x"])
        self.login("team").produce("team.t", [b"x"])
        self.assertEqual([len(poll.receive().responses) for poll in polls], [1, 1, 1])
        self.assert_reported("handlers")

    def test_a_wide_produce_leaves_room_in_the_write_buffer(self):
        # After the first PUT, appends stay queued until they fill an object.
        writer = 'put_budget_per_second = 0.001\nlinger_max = "1000s"\ntarget_object_bytes = 100000\n'
        self.start(writer=writer + "max_queued_bytes = 8000000\n")
        team = self.login("team")
        team.produce("team.t", [b"first"])
        version, build = wide_requests.bodies(5000)["Produce"]
        team.send_body("Produce", version, build())
        wait_until(lambda: self.usage("write_buffer") == 1)
        self.login("other").produce("other.t", [bytes(150_000)])
        self.assertEqual(p.first(team.receive()).base_offset, 1)
        self.assert_reported("write_buffer")

    def test_fetch_sessions(self):
        self.start({"max.incremental.fetch.session.cache.slots": 4})

        def open_session(connection, topic):
            connection.send_fetch(topic, {0: 0}, session_epoch=0)
            return connection.receive().session_id != 0

        team, other = self.login("team"), self.login("other")
        self.assertFalse(open_session(self.login("nobody"), "team.t") or open_session(other, "team.t"))
        self.assertEqual(p.metric(self.g, "fetch_sessions"), 0)
        self.assertEqual([open_session(team, "team.t") for _ in range(5)], [True] * 4 + [False])
        self.assertEqual([open_session(other, "other.t") for _ in range(3)], [True, True, False])
        self.assert_reported("fetch_sessions")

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


class ProducerTables(SharingTestCase):
    def crowd(self, connection, producers):
        """Each producer sends its first batch to team.t. Returns the error codes."""
        template = wire.encode("ProduceRequest", 9, p.request("team.t", {0: p.numbered(10**6, 0)}))
        head, tail = template[: -len(p.numbered(10**6, 0)) - 3], template[-3:]
        errors = []
        for start in range(0, len(producers), 500):
            part = producers[start : start + 500]
            for producer in part:
                connection.send_body("Produce", 9, head + p.numbered(10**6 + producer, 0) + tail)
            errors += [p.first(connection.receive()).error_code for _ in part]
        return errors

    def test_a_retry_is_recognized_after_many_other_producers(self):
        self.start({"max.producers.per.partition": 100})
        team, once = self.login("team"), p.numbered(1, 0)
        self.assertEqual(p.produce(team, "team.t", once).base_offset, 0)
        self.assertEqual(set(self.crowd(team, range(300))), {p.NONE})
        self.assertEqual(p.produce(team, "team.t", once).base_offset, 0)
        self.g.kill()
        self.g.start()
        self.assertEqual(p.produce(self.login("team"), "team.t", once).base_offset, 0)

    def test_a_user_without_room_for_producers_is_refused_alone(self):
        self.start({"producer.state.memory.bytes": 288 * 100})
        team = self.login("team")
        self.assertEqual(p.produce(team, "team.t", p.numbered(1, 0)).base_offset, 0)
        self.assertEqual(self.crowd(team, range(110)), [p.NONE] * 99 + [p.NOT_LEADER] * 11)
        self.assertEqual([p.produce(team, "team.t", p.numbered(1, i)).base_offset for i in (0, 1)], [0, 100])
        self.assertEqual(p.produce(self.login("other"), "other.t", p.numbered(2, 0)).base_offset, 0)
        self.assert_reported("producers")

    def test_a_full_partition_refuses_new_producers(self):
        self.start()
        team = self.login("team")
        self.assertEqual(self.crowd(team, range(25_001)), [p.NONE] * 25_000 + [p.NOT_LEADER])
        self.assertEqual(p.produce(team, "team.t", p.numbered(10**6, 0)).base_offset, 0)
        self.assert_reported("partition_producers")


if __name__ == "__main__":
    unittest.main()
