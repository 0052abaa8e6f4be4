"""A Produce of the older transaction protocol that arrives after its transaction was aborted."""

import unittest

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.kafka import wire
from testlib.launcher import GatewayTest
from testlib.servers.tcp_proxy import TcpProxy

import confluent_kafka

TIMEOUT = 120
UNKNOWN_PRODUCER = 59
NOW_MS = 1_700_000_000_000


class DelayedProduce(GatewayTest):
    def serve(self, configs=None, **options):
        self.server = self.gateway(**options)
        self.reader = self.connect()
        p.create_topic(self.reader, "a", configs=configs)

    def connect(self):
        connection = self.enterContext(wire.Connection(self.server.address))
        # The gateway has numbered a connection once it responds.
        connection.call("ApiVersions", 0)
        return connection

    def begin(self, name="t"):
        """Returns a producer in its second transaction, and the connection that it abandoned in the first."""
        producer = t.Producer(self.connect(), name, old=True)
        producer.enlist("a", [0])
        abandoned, producer.connection = producer.connection, self.connect()
        producer.enlist("a", [0])
        producer.abort()
        producer.enlist("a", [0])
        return producer, abandoned

    def request(self, producer, sequence, value, timestamp=NOW_MS, **options):
        records = t.batch([value], producer.id, producer.epoch, sequence, timestamps=[timestamp], **options)
        return {**p.request("a", {0: records}), "transactional_id": producer.name}

    def send(self, connection, *arguments, **options):
        return p.first(connection.call("Produce", 11, **self.request(*arguments, **options))).error_code

    def test_other_records_are_not_acknowledged_as_a_retry(self):
        self.serve()
        for name, value, key in (("value", b"next", b"k"), ("key", b"aborted", b"other")):
            with self.subTest(name):
                producer, abandoned = self.begin(name)
                self.assertEqual(self.send(abandoned, producer, 0, b"aborted", keys=[b"k"]), p.NONE)
                self.assertEqual(self.send(producer.connection, producer, 0, value, keys=[key]), UNKNOWN_PRODUCER)

    def test_a_successor_compares_the_records_too(self):
        self.serve()
        producer, abandoned = self.begin()
        self.assertEqual(self.send(abandoned, producer, 0, b"aborted"), p.NONE)
        self.server.kill()
        self.server.start()
        connection, codes = self.connect(), []
        wait_until(lambda: codes.append(self.send(connection, producer, 0, b"next")) or codes[-1] != p.NOT_LEADER)
        self.assertEqual(codes[-1], UNKNOWN_PRODUCER)

    def test_an_abandoned_connection_adds_nothing_to_the_next_transaction(self):
        self.serve()
        producer, abandoned = self.begin()
        self.assertEqual(self.send(producer.connection, producer, 0, b"next"), p.NONE)
        self.assertEqual(self.send(abandoned, producer, 1, b"aborted"), p.NOT_LEADER)
        self.assertTrue(abandoned.is_closed())
        producer.commit()
        self.assertEqual(t.committed(self.reader, "a"), [b"next"])

    def test_only_the_last_batch_may_be_retried_with_new_timestamps(self):
        self.serve()
        producer, abandoned = self.begin()
        values = [b"1" * 1000, b"2" * 1000]
        for sequence, value in enumerate(values):
            self.assertEqual(self.send(abandoned, producer, sequence, value), p.NONE)
        live = producer.connection
        self.assertEqual(self.send(live, producer, 0, values[0], NOW_MS + 1), UNKNOWN_PRODUCER)
        self.assertEqual(self.send(live, producer, 0, values[0]), p.NONE)
        self.assertEqual(self.send(live, producer, 1, values[1], NOW_MS + 1, compression="gzip"), p.NONE)
        producer.commit()
        self.assertEqual(t.committed(self.reader, "a"), values)

    def test_retries_are_recognized_with_log_append_time_and_after_a_deletion(self):
        self.serve({"message.timestamp.type": "LogAppendTime"})
        producer, abandoned = self.begin()
        for connection in (abandoned, producer.connection):
            self.assertEqual([self.send(connection, producer, n, b"%d" % n) for n in range(2)], [p.NONE] * 2)
        topics = [{"name": "a", "partitions": [{"partition_index": 0, "offset": 1}]}]
        deleted = self.reader.call("DeleteRecords", 2, topics=topics, timeout_ms=60_000).topics[0].partitions[0]
        self.assertEqual((deleted.error_code, deleted.low_watermark), (p.NONE, 1))
        self.assertEqual(self.send(producer.connection, producer, 0, b"0"), p.NONE)
        producer.commit()
        self.assertEqual(t.committed(self.reader, "a", offset=1), [b"1"])

    def test_librdkafka_aborts_and_repeats_a_transaction_that_a_delayed_batch_has_joined(self):
        proxy = self.enterContext(TcpProxy(0))
        self.serve(arguments=["--advertise", proxy.address])
        proxy.port = self.server.port
        client = {"bootstrap.servers": proxy.address, "transactional.id": "t", "log_level": 0}
        producer = confluent_kafka.Producer(client | {"metadata.recovery.strategy": "none"})
        producer.init_transactions(TIMEOUT)
        reports = {}

        def begin(value):
            producer.begin_transaction()
            producer.produce("a", value, on_delivery=lambda error, _: reports.update({value: error and error.name()}))

        def intercept(value):
            """Returns the Produce request, which the gateway does not get. Nothing passes until the release."""
            requests = []
            proxy.hold_request(lambda data: value in data and not requests.append(data), everything=True)
            proxy.holding.clear()
            begin(value)
            self.assertTrue(proxy.holding.wait(TIMEOUT))
            return requests[0]

        def dropped(value):
            with self.assertRaises(confluent_kafka.KafkaException):
                producer.abort_transaction(0.2)
            return value in reports

        abandoned = self.connect()
        delayed = intercept(b"<aborted>")
        proxy.cut()
        wait_until(lambda: dropped(b"<aborted>"))
        self.assertEqual(reports[b"<aborted>"], "_PURGE_QUEUE")
        proxy.release()
        producer.abort_transaction(TIMEOUT)

        intercept(b"<next>")
        abandoned.send_raw(delayed)
        abandoned.receive_frame()
        self.assertEqual(p.values(self.reader, "a"), [b"<aborted>"])
        proxy.cut()
        proxy.release()
        with self.assertRaises(confluent_kafka.KafkaException) as refused:
            producer.commit_transaction(TIMEOUT)
        self.assertTrue(refused.exception.args[0].txn_requires_abort(), refused.exception)
        producer.abort_transaction(TIMEOUT)
        begin(b"<next>")
        producer.commit_transaction(TIMEOUT)
        self.assertEqual(t.committed(self.reader, "a"), [b"<next>"])


if __name__ == "__main__":
    unittest.main()
