"""Faults between hosts that can be shown on loopback. tests/hosts has those that need lost packets."""

import os
import socket
import time
import unittest

from testlib.cases.fault_case import FaultTestCase
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.kafka import wire
from testlib.servers.tcp_proxy import TcpProxy

SWEEPS = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": 50}


def answers(gateway):
    try:
        with wire.Connection(gateway.address) as c:
            return bool(c.call("Metadata", 1, topics=[]).brokers)
    except OSError:
        return False


def probe(gateway, deployment_id):
    host, port = gateway.address.split(":")
    with socket.create_connection((host, int(port)), 30) as connection:
        connection.sendall(f"LKSPm{deployment_id}\n".encode())
        return connection.recv(100)


class CutOffGateway(FaultTestCase):
    def test_it_sends_its_clients_away_only_while_another_gateway_has_the_store(self):
        links = [self.enterContext(TcpProxy(self.primary.port)) for _ in range(2)]
        deployment_id = self.doctor(self.lake)["deployment.record"]["detail"].split()[1].rstrip(",")
        gateways = []
        for i, link in enumerate(links):
            self.lake = self.config(f"postgres://lake@{link.address}/lake", f"lake{i}")
            gateways.append(self.serve(**{"broker.session.timeout.ms": 3000}))
        first, second = gateways
        p.await_cluster(gateways)
        self.assertEqual(probe(first, "another"), b"")

        for link in links:
            link.hold()
        wait_until(lambda: all(probe(each, deployment_id) == b"cut off\n" for each in gateways), 60)
        time.sleep(5)  # longer than the confirmation
        self.assertTrue(answers(first) and answers(second))

        links[1].release()
        wait_until(lambda: not answers(first), 60)
        self.assertEqual(p.metric(first, "cut_off"), 1)
        self.assertEqual(probe(second, deployment_id), b"member\n")

        links[0].release()
        wait_until(lambda: answers(first), 60)
        p.await_cluster(gateways)


class WrongClock(FaultTestCase):
    def shifted(self, seconds):
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        shim = {"LD_PRELOAD": os.environ["LAKESTREAM_CLOCK"], "SHIFT_CLOCK_SECONDS": str(seconds), "ASAN_OPTIONS": asan}
        settings = {"broker.session.timeout.ms": 30_000, **SWEEPS}
        return self.gateway(deployment=self.lake, settings=settings, env=os.environ | shim)

    def test_no_transaction_ends_early_and_doctor_names_the_gateways(self):
        gateways = [self.shifted(seconds) for seconds in (180, -180, 0)]
        p.await_cluster(gateways)
        connection = self.enterContext(wire.Connection(gateways[1].address))
        producers = [t.Producer(connection, f"t{i}", old=True, timeout_ms=100_000) for i in range(12)]
        for producer in producers:
            producer.enlist("t", [0])
        wait_until(lambda: all(p.metric(each, "transactions_open") > 0 for each in (gateways[0], gateways[2])), 60)
        self.assertEqual([producer.end(True) for producer in producers], [p.NONE] * 12)

        overdue = t.Producer(connection, "overdue", old=True, timeout_ms=1000)
        overdue.enlist("t", [0])
        wait_until(lambda: any("aborted a transaction" in each.log() for each in gateways), 60)

        self.assertAlmostEqual(p.metric(gateways[0], "clock_offset_seconds"), 180, delta=10)
        wait_until(lambda: self.on(self.lake, "doctor").count("the clock of gateway") == 2, 60)
        self.assertTrue("s ahead of" in self.output and "s behind" in self.output, self.output)
        self.assertEqual([each.readiness()[0] for each in gateways], [200] * 3)


class HostWarnings(FaultTestCase):
    def test_doctor_and_the_metrics_name_them_and_the_gateway_stays_ready(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        nowhere = f"127.0.0.1:{closed.getsockname()[1]}"
        self.hold(self.primary, "begin isolation level repeatable read; select 1")
        burn = "for i in 1..51000 loop set local synchronous_commit = off; perform txid_current(); commit; end loop"
        self.primary.sql(f"do $$ begin {burn}; end $$")
        self.lake = self.config(f"postgres://lake@{nowhere},{self.primary.address}/lake")
        gateway = self.serve()
        self.serve(**{"advertised.listeners": f"PLAINTEXT://{nowhere}"})

        checks = self.doctor(self.lake)
        warnings = {"metadata.hosts": nowhere, "metadata.vacuum": "psql", "gateway.reachable": nowhere}
        for check, words in warnings.items():
            self.assertEqual(checks[check]["status"], "warning")
            self.assertIn(words, checks[check]["detail"])
        gauges = ("dead_database_hosts", "old_snapshot", "silent_addresses")
        wait_until(lambda: all(p.metric(gateway, name) == 1 for name in gauges), 90)
        self.assertIn(f"the advertised address {nowhere} does not answer", gateway.log())
        self.assertEqual(gateway.get("/ready").strip(), "ok")


class TcpTimeouts(FaultTestCase):
    def test_the_server_gets_them_unless_the_url_has_its_own(self):
        note = "raise log 'tcp % %', current_setting('tcp_keepalives_idle'), current_setting('tcp_user_timeout')"
        self.primary.sql(
            f"create function note() returns trigger language plpgsql as $$ begin {note}; return null; end $$",
            "create trigger note after insert on lakestream.records execute function note()",
        )
        self.on(self.lake, "append", "t", input="b\n")
        self.assertIn("tcp 10 30000", self.primary.log())
        own = self.config(self.primary.url + "?options=-ctcp_keepalives_idle%3D77")
        self.on(own, "append", "t", input="c\n")
        self.assertIn("tcp 77 30000", self.primary.log())


if __name__ == "__main__":
    unittest.main()
