"""librdkafka on connections that are held up, while a store fails or a transaction ends."""

import time
import unittest

from testlib.cases.cut_off_case import TIMEOUT, OwnRouteTestCase
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.servers.tcp_proxy import TcpProxy

import confluent_kafka


class HeldClients(OwnRouteTestCase):
    staging = "false"  # so that a failing bucket fails writes at once

    def start_proxied(self):
        proxy = self.enterContext(TcpProxy(0))
        gateway = self.start(arguments=["--advertise", proxy.address])
        proxy.port, gateway.proxy = gateway.port, proxy
        return gateway

    def test_a_failed_write_does_not_duplicate_another_partitions_batch(self):
        first, second = self.start_proxied(), self.start_proxied()
        wait_until(lambda: p.metric(first, "nodes") == 2)
        reader = self.connect(first)
        p.create_topic(reader, "t", 16)
        partition_at = {f"127.0.0.1:{port}": partition for partition, port in p.leaders(first, "t").items()}
        x, y = partition_at[first.proxy.address], partition_at[second.proxy.address]
        producer = confluent_kafka.Producer(
            {"bootstrap.servers": first.proxy.address, "enable.idempotence": True, "log_level": 0}
        )
        producer.produce("t", b"x1", partition=x)
        producer.produce("t", b"y1", partition=y)
        self.assertEqual(producer.flush(TIMEOUT), 0)

        def send_and_await_refusal(value):
            failed = 'produce_batches_total{outcome="failed"}'
            before = p.metric(second, failed)
            producer.produce("t", value, partition=y)
            wait_until(lambda: p.metric(second, failed) > before)

        for gateway in (first, second):
            gateway.proxy.hold_open_connections(requests=False)
        producer.produce("t", b"x2", partition=x)
        wait_until(lambda: p.values(reader, "t", x) == [b"x1", b"x2"])
        second.route.add_fault("respond", method="PUT", status=403, count=-1)
        send_and_await_refusal(b"y2")
        second.route.reset()
        send_and_await_refusal(b"y3")
        second.proxy.release()
        time.sleep(1)  # for the client to read both refusals
        first.proxy.cut()
        first.proxy.release()
        self.assertEqual(producer.flush(TIMEOUT), 0)
        self.assertEqual((p.values(reader, "t", x), p.values(reader, "t", y)), ([b"x1", b"x2"], [b"y1", b"y2", b"y3"]))

    def test_two_delayed_commits_do_not_commit_the_next_transaction(self):
        gateway = self.start_proxied()
        reader = self.connect(gateway)
        p.create_topic(reader, "t")
        client = {"bootstrap.servers": gateway.proxy.address, "transactional.id": "t", "log_level": 0}
        producer = confluent_kafka.Producer({**client, "socket.max.fails": 2, "socket.timeout.ms": 2000})
        producer.init_transactions(TIMEOUT)

        def begin(value):
            producer.begin_transaction()
            producer.produce("t", value)
            self.assertEqual(producer.flush(TIMEOUT), 0)

        def end_requests():
            return p.metric(gateway, 'request_duration_seconds_count{api="EndTxn"}')

        begin(b"committed")
        gateway.proxy.hold_open_connections(requests=True)
        producer.commit_transaction(TIMEOUT)
        begin(b"aborted")
        before = end_requests()
        gateway.proxy.release()
        wait_until(lambda: end_requests() >= before + 2)
        producer.abort_transaction(TIMEOUT)
        self.assertEqual(t.committed(reader, "t"), [b"committed"])


if __name__ == "__main__":
    unittest.main()
