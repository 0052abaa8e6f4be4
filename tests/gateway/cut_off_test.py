"""Gateways that each have their own route to the bucket, and lose it."""

import unittest

from testlib.cases.cut_off_case import PARTITIONS, TIMEOUT, OwnRouteTestCase
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.kafka import wire

import confluent_kafka


class CutOffZone(OwnRouteTestCase):
    def test_its_clients_go_on_elsewhere_and_return(self):
        lost, other = self.start("a"), self.start("b")
        p.await_cluster([lost, other])
        reader = self.connect(other)
        p.create_topic(reader, "t", PARTITIONS)
        client = {"bootstrap.servers": lost.address, "client.id": "lakestream_az=a", "log_level": 0}
        idempotent = confluent_kafka.Producer({**client, "enable.idempotence": True})
        transactional = confluent_kafka.Producer({**client, "transactional.id": "x"})
        consumer = confluent_kafka.Consumer({**client, "group.id": "g", "auto.offset.reset": "earliest"})
        self.addCleanup(consumer.close)
        consumer.subscribe(["t"])
        transactional.init_transactions(TIMEOUT)
        expected, consumed = [], set()

        def send(step):
            for name, producer in (("idempotent", idempotent), ("transactional", transactional)):
                expected.append(f"{name} {step}".encode())
                for partition in range(PARTITIONS):
                    producer.produce("t", expected[-1], partition=partition)

        def finish():
            self.assertEqual(idempotent.flush(TIMEOUT), 0)
            transactional.commit_transaction(TIMEOUT)

            def caught_up():
                consumed.update((m.partition(), m.value()) for m in consumer.consume(100, 0.1) if not m.error())
                return len(consumed) == len(expected) * PARTITIONS

            wait_until(caught_up, TIMEOUT)
            transactional.begin_transaction()

        transactional.begin_transaction()
        send("before")
        finish()
        send("in an open transaction")
        transactional.flush(TIMEOUT)
        lost.route.stall()
        send("cut off")
        finish()
        # With staging, the clients have noticed nothing so far.
        wait_until(lambda: (p.metric(lost, "withdrawn"), p.metric(lost, "group_slots")) == (1, 0), TIMEOUT)
        send("withdrawn")
        finish()
        self.assertRaisesRegex(OSError, "503", lost.get, "/health")
        self.assertEqual(p.produce(self.connect(lost), "t", wire.batch([b"no"])).error_code, p.NOT_LEADER)
        self.assertEqual(t.fetch(self.connect(lost), "t").error_code, p.NOT_LEADER)

        # The writes that were held now reach the bucket.
        lost.route.resume()
        wait_until(lambda: p.metric(lost, "withdrawn") == 0, TIMEOUT)
        p.await_cluster([lost, other])
        other.stop()
        send("after")
        finish()
        for partition in range(PARTITIONS):
            stored = t.committed(self.connect(lost), "t", partition=partition)
            for name in (b"idempotent", b"transactional"):
                self.assertEqual([v for v in stored if v.startswith(name)], [v for v in expected if v.startswith(name)])


class CutOffZoneWithoutStaging(CutOffZone):
    staging = "false"


class CutOffCluster(OwnRouteTestCase):
    def test_leaders_stay_until_one_gateway_reaches_the_bucket(self):
        # A backup would add to the failed requests that are counted.
        gateways = first, second = [self.start(arguments=["--set=backup.enable=false"]) for _ in range(2)]
        p.await_cluster(gateways)
        for gateway in gateways:
            gateway.route.add_fault("respond", status=403, count=-1)
        # Each has noticed without any traffic, and has tried to answer the other for longer than a withdrawal takes.
        wait_until(lambda: all(gateway.route.stats()["faults"] > 12 for gateway in gateways), TIMEOUT)
        self.assertEqual([g.log().count("leaving partitions") for g in gateways], [0, 0])
        p.await_cluster(gateways)

        second.route.reset()
        wait_until(lambda: p.metric(first, "withdrawn") == 1, TIMEOUT)
        p.await_cluster([second])
        # The last gateway is better than none: groups need no bucket.
        second.stop()
        p.await_cluster([first])


if __name__ == "__main__":
    unittest.main()
