"""Framing, version negotiation, and the limits on clients that misbehave."""

import contextlib
import random
import socket
import struct
import threading
import time
import unittest

from testlib.common import wait_until
from testlib.kafka import wire
from testlib.launcher import GatewayTest, kcat

API_VERSIONS = wire.frame(wire.request_header("ApiVersions", 0))


def closed_because(gateway, reason):
    return gateway.metrics()[f'lakestream_gateway_closed_connections_total{{reason="{reason}"}}']


def produce(connection, value, acks=-1):
    data = [{"name": "t", "partition_data": [{"index": 0, "records": wire.batch([value])}]}]
    connection.send("Produce", 9, acks=acks, timeout_ms=30000, topic_data=data)


def endless_fetch(padding=0):
    topics = [{"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
    body = wire.encode("FetchRequest", 12, {"max_wait_ms": 2**31 - 1, "min_bytes": 1, "topics": topics})
    return wire.frame(wire.request_header("Fetch", 12) + body + bytes(padding))


class ConnectionTestCase(GatewayTest):
    def connect(self, gateway, **options):
        return self.enterContext(wire.Connection(gateway.address, **options))

    def assert_serving(self, connection):
        self.assertEqual(connection.call("ApiVersions", 0).error_code, 0)


class Framing(ConnectionTestCase):
    def test_a_client_that_is_too_new_learns_the_supported_versions(self):
        connection = self.connect(self.gateway())
        connection.send_raw(wire.frame(struct.pack(">hhi", 18, 99, 7) + b"anything"))
        self.assertEqual(connection.receive_frame(), struct.pack(">ihihhh", 7, 35, 1, 18, 0, 4))
        self.assert_serving(connection)

    def test_api_versions(self):
        connection = self.connect(self.gateway())
        response = connection.call("ApiVersions", 3, client_software_name="a-b", client_software_version="1.0")
        served = {wire.api_names()[api.api_key]: api for api in response.api_keys}
        self.assertEqual(served["Produce"].min_version, 0)
        self.assertFalse(served.keys() & {"PushTelemetry", "StreamsGroupHeartbeat", "ReadShareGroupState"})
        invalid = connection.call("ApiVersions", 3, client_software_name="a b", client_software_version="1")
        self.assertEqual(invalid.error_code, 42)

    def test_requests_split_and_joined_at_any_byte(self):
        connection = self.connect(self.gateway())
        chance = random.Random(1)
        headers = (wire.request_header("ApiVersions", 0, i, "x" * chance.randrange(5000)) for i in range(200))
        stream = b"".join(map(wire.frame, headers))
        while stream:
            size = chance.choice([1, 2, 3, 5, 100, 2047, 2048, 2049, 20000])
            connection.send_raw(stream[:size])
            stream = stream[size:]
        self.assertEqual([struct.unpack(">i", connection.receive_frame()[:4])[0] for _ in range(200)], [*range(200)])

    def test_a_large_request(self):
        gateway = self.gateway(settings={"message.max.bytes": 50 << 20})
        kcat(gateway, "-L", "-t", "t")
        connection = self.connect(gateway)
        value = random.Random(2).randbytes(20 << 20)
        produce(connection, value)
        self.assertEqual(connection.receive().responses[0].partition_responses[0].error_code, 0)
        topics = [{"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": 1}]}]
        fetched = connection.call("Fetch", 12, topics=topics).responses[0].partitions[0].records
        self.assertTrue(wire.records(fetched)[0].value == value)

    def test_requests_before_a_half_close_are_answered(self):
        connection = self.connect(self.gateway())
        connection.send_raw(API_VERSIONS * 3)
        connection.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(len({connection.receive_frame() for _ in range(3)}), 1)
        self.assertTrue(connection.is_closed())

    def test_unacknowledged_records_are_stored_although_the_client_leaves(self):
        gateway = self.gateway()
        kcat(gateway, "-L", "-t", "t")
        with wire.Connection(gateway.address) as connection:
            for i in range(500):
                produce(connection, b"%d" % i, acks=0)
        self.assertEqual(kcat(gateway, "-C", "-t", "t", "-c", 500).stdout.split(), [str(i) for i in range(500)])

    def test_a_drain_acknowledges_exactly_what_it_stores(self):
        gateway = self.gateway()
        kcat(gateway, "-L", "-t", "t")
        connection, errors = self.connect(gateway), []
        for _ in range(200):
            produce(connection, b"x")
        with contextlib.suppress(ConnectionError):
            while True:
                errors.append(connection.receive().responses[0].partition_responses[0].error_code)
                if len(errors) == 100:
                    gateway.process.terminate()
                produce(connection, b"x")
        connection.close()
        self.assertEqual(gateway.process.wait(60), 0)
        self.assertEqual(set(errors), {0})
        self.assertEqual(len(kcat(gateway.start(), "-C", "-t", "t", "-e").stdout.split()), len(errors))

    def test_a_shutdown_gives_librdkafka_time_to_handle_its_metadata(self):
        gateway = self.gateway()
        connection = self.connect(gateway)
        connection.call("ApiVersions", 3, client_software_name="librdkafka", client_software_version="2.16.0")
        asked = time.monotonic()
        connection.call("Metadata", 12, topics=[])
        gateway.process.terminate()
        self.assertTrue(connection.is_closed())
        self.assertGreaterEqual(time.monotonic() - asked, 0.25)
        self.assertEqual(gateway.process.wait(60), 0)

    def test_garbage_closes_only_its_connection(self):
        gateway = self.gateway()
        bystander = self.connect(gateway)
        for name, data in {
            "negative size": b"\xff\xff\xff\xff",
            "too large": struct.pack(">i", (100 << 20) + 1),
            "HTTP": b"GET / HTTP/1.1\r\n\r\n",
            "TLS": b"\x16\x03\x01\x02\x00\x01",
            "empty": wire.frame(b""),
            "short header": wire.frame(b"\x00\x12\x00"),
            "long client ID": wire.frame(struct.pack(">hhih", 18, 0, 0, 100)),
            "endless tags": wire.frame(struct.pack(">hhih", 18, 3, 0, -1) + b"\xff\xff\xff\xff\x0f"),
            "many tags": wire.frame(struct.pack(">hhih", 18, 3, 0, -1) + b"\xe9\x07" + bytes(2002) + b"\2a\2a\0"),
            "unknown API": wire.frame(struct.pack(">hhih", 9999, 0, 0, -1)),
            "negative API": wire.frame(struct.pack(">hhih", -1, 0, 0, -1)),
            "old version": wire.frame(struct.pack(">hhih", 0, 0, 0, -1)),
            "huge array": wire.frame(wire.request_header("Metadata", 1) + b"\x7f\xff\xff\xff"),
        }.items():
            with self.subTest(name), wire.Connection(gateway.address) as connection:
                connection.send_raw(API_VERSIONS + data + API_VERSIONS)
                connection.receive_frame()
                self.assertTrue(connection.is_closed())
                self.assert_serving(bystander)


class ConnectionLimits(ConnectionTestCase):
    def test_a_slow_request_times_out(self):
        gateway = self.gateway(settings={"socket.request.timeout.ms": 200})
        idle, in_size, in_body = (self.connect(gateway) for _ in range(3))
        in_size.send_raw(API_VERSIONS[:2])
        in_body.send_raw(API_VERSIONS[:-1])
        self.assertTrue(in_size.is_closed() and in_body.is_closed())
        self.assertEqual(closed_because(gateway, "timeout"), 2)
        self.assert_serving(idle)

    def test_an_idle_connection_times_out_but_a_long_poll_does_not(self):
        gateway = self.gateway(settings={"connections.max.idle.ms": 1000})
        kcat(gateway, "-L", "-t", "t")
        polling, idle = self.connect(gateway), self.connect(gateway)
        topics = [{"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
        self.assertEqual(polling.call("Fetch", 12, max_wait_ms=2000, min_bytes=1, topics=topics).error_code, 0)
        self.assertTrue(idle.is_closed())

    def test_a_client_that_never_reads_is_stopped_and_closed(self):
        gateway = self.gateway(settings={"socket.response.timeout.ms": 500})
        connection = self.connect(gateway)
        before = gateway.memory_mib("RssAnon")
        with self.assertRaises(ConnectionError):
            for _ in range(10_000):
                connection.send_raw(API_VERSIONS * 10_000)
        self.assertEqual(closed_because(gateway, "timeout"), 1)
        self.assertLess(gateway.metrics()["lakestream_gateway_sent_bytes_total"], 64 << 20)
        self.assertLess(gateway.memory_mib("RssAnon") - before, 500)  # generous, for sanitizers

    def test_a_long_poll_ends_with_its_client_although_input_is_pending(self):
        gateway = self.gateway()
        kcat(gateway, "-L", "-t", "t")
        connections = [self.connect(gateway) for _ in range(2)]
        for connection, pending in zip(connections, (API_VERSIONS, b"\xff\xff\xff\xff")):
            connection.send_raw(endless_fetch() + pending)
        wait_until(lambda: gateway.metrics()["lakestream_gateway_fetch_waiting"] == 2)
        for connection in connections:
            connection.close()
        wait_until(lambda: gateway.metrics()["lakestream_gateway_connections"] == 0)

    def test_a_long_poll_cannot_keep_the_request_memory(self):
        gateway = self.gateway(settings={"queued.max.request.bytes": 1 << 20, "socket.request.timeout.ms": 1000})
        kcat(gateway, "-L", "-t", "t")
        small, large, other = (self.connect(gateway) for _ in range(3))
        small.send_raw(endless_fetch())
        large.send_raw(endless_fetch(1 << 20))
        self.assertTrue(large.is_closed())
        self.assertEqual(closed_because(gateway, "limit"), 1)
        produce(other, bytes(100_000))
        self.assertEqual(other.receive().responses[0].partition_responses[0].error_code, 0)
        self.assertTrue(small.receive_frame())

    def test_unread_responses_are_bounded(self):
        gateway = self.gateway(settings={"queued.max.response.bytes": 1 << 20, "socket.response.timeout.ms": 600_000})
        bystander, unread = self.connect(gateway), self.connect(gateway)
        unread.send("FindCoordinator", 4, coordinator_keys=["g" * 32_000] * 1000)
        wait_until(lambda: closed_because(gateway, "limit") == 1)
        self.assert_serving(bystander)

    def test_announced_sizes_use_no_memory(self):
        gateway = self.gateway()
        for _ in range(200):
            self.connect(gateway).send_raw(struct.pack(">i", 100 << 20) + b"x")
        wait_until(lambda: gateway.metrics()["lakestream_gateway_request_memory_bytes"] == 200)
        kcat(gateway, "-P", "-t", "t", input="x" * 500_000)

    def test_request_memory_is_bounded_and_small_requests_get_through(self):
        gateway = self.gateway(settings={"queued.max.request.bytes": 1 << 20})
        request = wire.frame(wire.request_header("ApiVersions", 0) + bytes(8 << 20))
        release, answered = threading.Event(), []

        def send():
            with wire.Connection(gateway.address) as connection:
                connection.send_raw(request[:-1])
                release.wait()
                connection.send_raw(request[-1:])
                answered.append(connection.receive_frame())

        senders = [threading.Thread(target=send, daemon=True) for _ in range(20)]
        for sender in senders:
            sender.start()
        used = wait_until(lambda: max(0, gateway.metrics()["lakestream_gateway_request_memory_bytes"] - (8 << 20)))
        self.assertLess(used, 8 << 20)
        self.assert_serving(self.connect(gateway))
        release.set()
        for sender in senders:
            sender.join(120)
        self.assertEqual(len(answered), 20)
        wait_until(lambda: gateway.metrics()["lakestream_gateway_request_memory_bytes"] == 0)

    def test_silent_connections_make_room_and_clients_do_not(self):
        gateway = self.gateway(settings={"max.connections": 2})
        first, silent = self.connect(gateway), self.connect(gateway)
        self.assert_serving(first)
        second = self.connect(gateway)
        self.assert_serving(second)
        self.assertTrue(silent.is_closed())
        self.assertTrue(self.connect(gateway).is_closed())
        self.assert_serving(first)

    def test_connections_per_address(self):
        gateway = self.gateway(settings={"max.connections.per.ip": 1})
        with wire.Connection(gateway.address) as first:
            self.assert_serving(first)
            self.assertTrue(self.connect(gateway).is_closed())
        wait_until(lambda: gateway.metrics()["lakestream_gateway_connections"] == 0)
        self.assert_serving(self.connect(gateway))

    def test_the_largest_request_before_and_after_authentication(self):
        settings = {"socket.request.max.bytes": 5000, "sasl.server.max.receive.size": 2000}
        gateway = self.gateway(listeners=["PLAINTEXT", "SASL_PLAINTEXT"], settings=settings)
        request = wire.request_header("ApiVersions", 0, 7)
        for listener, limit in (("PLAINTEXT", 5000), ("SASL_PLAINTEXT", 2000)):
            with self.subTest(listener), wire.Connection(gateway.addresses[listener]) as connection:
                connection.send_raw(wire.frame(request.ljust(limit, b"\0")))
                self.assertEqual(connection.receive_frame()[:6], struct.pack(">ih", 7, 0))
                connection.send_raw(wire.frame(request.ljust(limit + 1, b"\0")))
                self.assertRaises(ConnectionError, connection.receive_frame)

    def test_limits_before_authentication(self):
        settings = {"max.connections.unauthenticated": 2, "connections.authentication.timeout.ms": 600_000}
        gateway = self.gateway(listeners=["SASL_PLAINTEXT"], settings=settings)
        oldest, second = self.connect(gateway), self.connect(gateway)
        self.assert_serving(oldest)
        self.assert_serving(self.connect(gateway))
        self.assertTrue(oldest.is_closed())
        second.send_raw(struct.pack(">i", (64 << 10) + 1))
        self.assertTrue(second.is_closed())

    def test_authentication_times_out_despite_requests(self):
        gateway = self.gateway(listeners=["SASL_PLAINTEXT"], settings={"connections.authentication.timeout.ms": 200})
        connection = self.connect(gateway)

        def closed():
            with contextlib.suppress(ConnectionError):
                return not connection.call("ApiVersions", 0)
            return True

        wait_until(closed)
        self.assertEqual(closed_because(gateway, "timeout"), 1)


if __name__ == "__main__":
    unittest.main()
