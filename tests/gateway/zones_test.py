"""Clients that name a zone use only its gateways, and idempotence holds wherever they connect."""

import collections
import os
import unittest

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.kafka.producer_load import Load
from testlib.launcher import GatewayTest
from testlib.servers.tcp_proxy import TcpProxy

import confluent_kafka

PARTITIONS = 24


def client_in(zone):
    return f"app,lakestream_az={zone}-producer-1"


def leaders(gateway, client_id, listener="PLAINTEXT"):
    """The node ID of each partition's leader."""
    with wire.Connection(gateway.addresses[listener], client_id=client_id) as connection:
        partitions = connection.call("Metadata", 12, topics=[{"name": "t"}]).topics[0].partitions
    return [partition.leader_id for partition in partitions]


class ZonesTestCase(GatewayTest):
    def start(self, zones, **settings):
        self.gateways = [self.gateway(settings={"broker.rack": zone, **settings}) for zone in zones]
        self.prepare()

    def prepare(self):
        for gateway in self.gateways:
            self.addCleanup(gateway.kill)  # quicker than a drain
        with wire.Connection(self.gateways[0].address) as connection:
            p.create_topic(connection, "t", PARTITIONS)
        self.await_routes(self.gateways)

    def await_routes(self, gateways):
        """Waits until each of these gateways gives the clients of each zone exactly that zone's gateways."""
        zones = collections.defaultdict(set)
        for gateway in gateways:
            zones[gateway.settings["broker.rack"]].add(gateway.node_id)
        wait_until(lambda: all(set(leaders(g, client_in(z))) == ids for g in gateways for z, ids in zones.items()))


class ZoneRouting(ZonesTestCase):
    def connect(self, gateway, client_id):
        return self.enterContext(wire.Connection(gateway.address, client_id=client_id))

    def new_producer(self, client_id):
        return self.connect(self.gateways[-1], client_id).call("InitProducerId", 4, transactional_id=None).producer_id

    def send(self, gateway, client_id, producer, sequence, partition=0):
        """Returns the base offset, or the negated error code."""
        with wire.Connection(gateway.address, client_id=client_id) as connection:
            result = p.produce(connection, "t", p.numbered(producer, sequence), partition)
        return -result.error_code or result.base_offset

    def store(self, *arguments):
        return wait_until(lambda: (offset := self.send(*arguments)) != -p.NOT_LEADER and [offset])[0]

    def test_the_producer_id_decides_who_stores_a_batch(self):
        self.start("ab")
        a, b = self.gateways
        in_a, in_b, nowhere = map(self.new_producer, (client_in("a"), client_in("b"), client_in("typo")))
        self.assertEqual([producer >> 56 for producer in (in_a, in_b, nowhere)], [1, 2, 0])
        self.assertEqual(leaders(a, client_in("typo")), leaders(a, "unzoned"))
        for sequence in range(3):
            self.assertEqual(self.send(a, client_in("a"), in_a, sequence), 2 * sequence)
            self.assertEqual(self.send(b, client_in("b"), in_b, sequence), 2 * sequence + 1)
        self.assertEqual(self.send(b, client_in("b") + "-moved", in_a, 2), -p.NOT_LEADER)
        for gateway in self.gateways:
            topics = [{"name": "t", "partition_indexes": [0]}]
            described = self.connect(gateway, "tool").call("DescribeProducers", 0, topics=topics)
            found = {(x.producer_id, x.last_sequence) for x in described.topics[0].partitions[0].active_producers}
            self.assertEqual(found, {(in_a, 2), (in_b, 2)})

        a.kill()
        wait_until(lambda: set(leaders(b, client_in("a"))) == {b.node_id})
        self.assertEqual([self.store(b, client_in("a"), in_a, sequence) for sequence in (1, 2, 3)], [2, 4, 6])
        self.assertEqual(self.new_producer(client_in("a")) >> 56, 1, "the zone is expected back")
        a.start()
        self.await_routes(self.gateways)
        self.assertEqual([self.store(a, client_in("a"), in_a, sequence) for sequence in (3, 4)], [6, 7])
        self.assertEqual(self.send(b, client_in("b"), in_b, 2), 5)

    def test_a_producer_whose_id_predates_its_zone_is_given_its_own_leaders(self):
        self.start("ab")
        a, b = self.gateways
        earlier, usual = self.new_producer("unzoned"), leaders(a, "unzoned")
        partition = usual.index(b.node_id)
        self.assertEqual(self.send(a, client_in("a"), earlier, 0, partition), -p.NOT_LEADER)
        self.assertEqual([leaders(gateway, client_in("a")) for gateway in self.gateways], [usual, usual])
        self.assertEqual(self.send(b, client_in("a"), earlier, 0, partition), 0)
        self.assertEqual(set(leaders(b, "other," + client_in("a"))), {a.node_id})
        # Its successor has the same client ID.
        self.assertEqual(self.send(b, client_in("a"), self.new_producer(client_in("a")), 0, partition), -p.NOT_LEADER)
        self.assertEqual(set(leaders(b, client_in("a"))), {a.node_id})

    def test_a_listener_names_a_zone(self):
        settings = {"listener.security.protocol.map": "EAST:PLAINTEXT", "listener.name.east.client.zone": "a"}
        listeners = ("PLAINTEXT", "EAST")
        self.gateways = [self.gateway(settings={"broker.rack": z, **settings}, listeners=listeners) for z in "ab"]
        self.prepare()
        a, b = self.gateways
        self.assertEqual(set(leaders(b, "unzoned", "EAST")), {a.node_id})
        self.assertEqual(set(leaders(b, client_in("b"), "EAST")), {b.node_id})
        self.assertEqual(set(leaders(b, "unzoned")), {a.node_id, b.node_id})
        with wire.Connection(b.addresses["EAST"]) as connection:
            self.assertEqual(connection.call("InitProducerId", 4, transactional_id=None).producer_id >> 56, 1)


class ZoneTraffic(ZonesTestCase):
    """Each gateway is advertised through a proxy that counts bytes. One zone's clients run at a time."""

    RECORDS, RECORD_BYTES = 240, 20_000

    def setUp(self):
        super().setUp()
        self.gateways, self.proxies = [], []
        for zone in "aabc":
            proxy = self.enterContext(TcpProxy(0))
            self.gateways.append(self.gateway(settings={"broker.rack": zone}, arguments=["--advertise", proxy.address]))
            proxy.port = self.gateways[-1].port
            self.proxies.append((zone, proxy))
        self.prepare()

    def crossing(self, zone, work):
        """Returns the bytes that `work` exchanges with other zones, as a share of the records' bytes."""
        remote = [proxy for other, proxy in self.proxies if other != zone]
        before = sum(proxy.forwarded for proxy in remote)
        work()
        crossed = sum(proxy.forwarded for proxy in remote) - before
        print(f"zone {zone}, {work.__name__}: {crossed} bytes crossed for {self.RECORDS * self.RECORD_BYTES}")
        return crossed / (self.RECORDS * self.RECORD_BYTES)

    def produce(self, client_id, **settings):
        settings |= {"bootstrap.servers": self.proxies[-1][1].address, "client.id": client_id}
        producer, errors = confluent_kafka.Producer(settings), []
        if "transactional.id" in settings:
            producer.init_transactions(120)
            producer.begin_transaction()
        for i in range(self.RECORDS):
            value = os.urandom(self.RECORD_BYTES)
            producer.produce("t", value, partition=i % PARTITIONS, on_delivery=lambda error, _: errors.append(error))
        self.assertEqual(producer.flush(120), 0)
        self.assertEqual(errors, [None] * self.RECORDS)
        if "transactional.id" in settings:
            producer.commit_transaction(120)

    def consume(self, client_id, count):
        settings = {"bootstrap.servers": self.proxies[-1][1].address, "client.id": client_id, "group.id": "unused"}
        consumer, received = confluent_kafka.Consumer(settings | {"enable.auto.commit": False}), []
        consumer.assign([confluent_kafka.TopicPartition("t", i, 0) for i in range(PARTITIONS)])
        wait_until(lambda: received.extend(consumer.consume(100, 0.1)) or len(received) >= count, 120)
        consumer.close()
        self.assertEqual([len(message) for message in received], [self.RECORD_BYTES] * count)

    def test_no_record_crosses_a_zone(self):
        written = 0
        for zone in "abc":

            def plain(zone=zone):
                self.produce(client_in(zone))

            def idempotent(zone=zone):
                self.produce(client_in(zone), **{"enable.idempotence": True})

            # The same ID in every zone, so it is also resumed from another.
            def transactional(zone=zone):
                self.produce(client_in(zone), **{"transactional.id": "moving"})

            # Metadata and the other control requests go anywhere, but are smaller than a single record.
            for work in (plain, idempotent, transactional):
                self.assertLess(self.crossing(zone, work), 1 / self.RECORDS)
                written += self.RECORDS

        def consumer():
            self.consume(client_in("b"), written)

        def unzoned():
            self.produce("unzoned", **{"enable.idempotence": True})

        self.assertLess(self.crossing("b", consumer), 1 / self.RECORDS)
        self.assertGreater(self.crossing("b", unzoned), 0.5)


class ZoneLoss(ZonesTestCase):
    def test_it_costs_only_retries(self):
        self.start("aabc")
        lost, partitions = self.gateways[:2], 6
        load = Load(",".join(g.address for g in self.gateways), partitions, **{"client.id": client_in("a")})
        self.addCleanup(load.finish)
        load.await_progress()
        self.assertEqual([p.metric(g, "produce_records_total") for g in self.gateways[2:]], [0, 0])
        for gateway in lost:
            gateway.kill()
        load.await_progress()
        for gateway in lost:
            gateway.start()
        wait_until(lambda: sum(p.metric(gateway, "produce_records_total") for gateway in lost) > 0)
        load.await_progress()
        load.finish()
        self.assertEqual(load.errors, [])
        reader = self.enterContext(wire.Connection(self.gateways[2].address))
        for partition in range(partitions):
            expected = list(enumerate(b"%d" % i for i in range(partition, load.sent, partitions)))
            self.assertEqual([(r.offset, r.value) for r in p.read_all(reader, "t", partition)], expected)
            self.assertEqual(load.acknowledged[partition], expected)


if __name__ == "__main__":
    unittest.main()
