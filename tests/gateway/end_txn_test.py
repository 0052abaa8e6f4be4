"""Which connections may end a transaction of the older protocol, whose EndTxn does not name it."""

import os
import subprocess
import unittest
from pathlib import Path

from testlib import wheels
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.kafka import wire
from testlib.launcher import GatewayTest

KAFKAJS_PRODUCER = Path(__file__).with_name("kafkajs_transactions.cjs")


class EndTxnConnections(GatewayTest):
    def setUp(self):
        super().setUp()
        self.server = self.gateway()
        self.reader = self.connect()
        p.create_topic(self.reader, "a")

    def connect(self, gateway=None, *, introduced=False):
        connection = self.enterContext(wire.Connection((gateway or self.server).address))
        if introduced:
            connection.call("ApiVersions", 3, client_software_name="test", client_software_version="1")
        return connection

    def commit(self, producer, connection, version=1):
        return connection.call("EndTxn", version, committed=True, **producer.identity()).error_code

    def test_a_new_connection(self):
        producer = t.Producer(self.connect(), old=True)
        cases = (1, False, [0]), (1, True, [0]), (3, True, [0]), (3, False, [t.LOADING, 0])
        for version, introduced, errors in cases:
            producer.send("a", b"x")
            connection = self.connect(introduced=introduced)
            self.assertEqual([self.commit(producer, connection, version) for _ in errors], errors)
        self.assertEqual(t.committed(self.reader, "a"), [b"x"] * 4)

    def test_no_copy_on_an_abandoned_connection_commits(self):
        for introduced in (False, True):
            abandoned = self.connect(introduced=introduced)
            producer = t.Producer(self.connect(introduced=introduced), old=True)
            producer.send("a", b"no")
            self.assertEqual([self.commit(producer, abandoned) for _ in range(3)], [t.LOADING] * 3)
            # A live client must not be refused forever.
            self.assertTrue(abandoned.is_closed())
            producer.abort()
        self.assertEqual(t.committed(self.reader, "a"), [])

    def test_nor_at_a_gateway_that_the_transaction_has_not_used(self):
        other = self.gateway()
        p.await_cluster([self.server, other])
        held = [self.connect(other, introduced=True) for _ in range(2)]
        leader = self.server if p.leaders(self.server, "a")[0] == self.server.port else other
        producer = t.Producer(self.connect(), old=True)
        producer.enlist("a", [0])
        producer.connection = self.connect(leader)
        producer.resend(producer.request("a", [b"x"]))
        for connection in held:
            for _ in range(2):
                connection.send("EndTxn", 1, committed=True, **producer.identity())
            self.assertEqual(connection.receive().error_code, t.LOADING)
            self.assertTrue(connection.is_closed())
        self.assertEqual(t.describe(self.reader, "t").transaction_state, "Ongoing")
        self.assertEqual(self.commit(producer, self.connect(other, introduced=True)), 0)
        self.assertEqual(t.committed(self.reader, "a"), [b"x"])


class KafkaJsTransactions(GatewayTest):
    def start_producer(self, gateways):
        with wire.Connection(gateways[0].address) as connection:
            p.create_topic(connection, "a")
        environment = {**os.environ, "NODE_PATH": str(wheels.installed("kafkajs") / "node_modules")}
        command = ["node", KAFKAJS_PRODUCER, *(gateway.address for gateway in gateways)]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self.node = self.enterContext(subprocess.Popen(command, env=environment, text=True, **pipes))
        self.addCleanup(self.node.kill)

    def run_step(self, step):
        print(step, file=self.node.stdin, flush=True)
        self.assertEqual(self.node.stdout.readline(), "done\n", step)

    def assert_committed(self, gateway, values):
        with wire.Connection(gateway.address) as connection:
            wait_until(lambda: len(t.committed(connection, "a")) >= len(values))
            self.assertEqual(t.committed(connection, "a"), values)

    def test_an_idle_connection_is_closed_during_a_transaction(self):
        gateway = self.gateway(settings={"connections.max.idle.ms": 1000})
        self.start_producer([gateway])
        for value, ending in (("no", "abort"), ("yes", "commit")):
            self.run_step(f"send {value}")
            wait_until(lambda: p.metric(gateway, "connections") == 0)
            self.run_step(ending)
        self.assert_committed(gateway, [b"yes"])

    def test_a_rolling_restart(self):
        gateways = [self.gateway(), self.gateway()]
        p.await_cluster(gateways)
        self.start_producer(gateways)
        # No step runs while a gateway is down: kafkajs asks a random broker for its coordinator, and can run out of
        # retries on that one.
        for gateway in gateways * 2:
            self.run_step("send x")
            gateway.stop()
            gateway.start()
            p.await_cluster(gateways)
            self.run_step("commit")
        self.assert_committed(gateways[0], [b"x"] * 4)


if __name__ == "__main__":
    unittest.main()
