"""Gateways on PostgreSQL: late writes, and the gateway's own suites."""

import time
import unittest

from gateway import (
    consumer_groups_test,
    fetch_test,
    group_failover_test,
    group_deletion_test,
    groups_test,
    sequencer_test,
    topics_test,
)
from testlib.cases import failover_case, outage_case
from testlib.cases.postgres_case import PostgresTestCase, SuiteTestCase
from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.servers.postgres_server import Postgres
from testlib.servers.tcp_proxy import TcpProxy


class LateBatch(PostgresTestCase):
    """The index put of an idempotent batch is held on its way, and reaches the server after its retry was stored."""

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(TcpProxy(self.pg.port))
        # The lease's session outlasts the test, so it cannot be what refuses the put.
        tables = '[writer]\nsession_timeout = "300s"\n[postgres]\nrequest_timeout = "300s"\n'
        self.proxied = self.config(self.url.replace(self.pg.address, self.proxy.address), "proxied", tables)

    def store(self, gateway, partition, sequence):
        with wire.Connection(gateway.address) as c:

            def stored():
                result = p.produce(c, "t", p.numbered(1, sequence), partition)
                return result if result.error_code == p.NONE else None

            return wait_until(stored, 60).base_offset

    def check(self, old, new, partition, everything):
        self.assertEqual(self.store(old, partition, 0), 0)
        p.await_packs(old)  # the deletion of a staged record also has the year in it
        year = time.strftime("%Y/", time.gmtime()).encode()
        self.proxy.hold_request(lambda data: b".write(" in data and year in data, everything)
        c = self.enterContext(wire.Connection(old.address))
        c.send("Produce", 12, **p.request("t", {partition: p.numbered(1, 1)}))
        self.assertTrue(self.proxy.holding.wait(60))
        if old is not new:
            old.kill()
        self.assertEqual([self.store(new, partition, sequence) for sequence in (1, 2)], [1, 2])
        self.proxy.release()
        wait_until(lambda: self.proxy.response.endswith(b"Z\0\0\0\5I"))  # ReadyForQuery
        with wire.Connection(new.address) as c:
            self.assertEqual(p.values(c, "t", partition), [b"1:0", b"1:1", b"1:2"])
        self.assertIn(b"LS001", self.proxy.response)

    def test_after_another_gateway_has_taken_over(self):
        old = self.gateway(deployment=self.proxied, settings={"broker.session.timeout.ms": 4000})
        new = self.gateway(settings={"broker.session.timeout.ms": 30_000})
        p.await_cluster([old, new])
        with wire.Connection(old.address) as c:
            p.create_topic(c, "t", 24)
        partition = next(index for index, port in p.leaders(old, "t").items() if port == old.port)
        self.check(old, new, partition, everything=True)

    def test_after_the_same_gateway_has_given_up_on_it(self):
        gateway = self.gateway(deployment=self.proxied, settings={"broker.session.timeout.ms": 300_000})
        with wire.Connection(gateway.address) as c:
            p.create_topic(c, "t")
        self.check(gateway, gateway, 0, everything=False)


class LostAnnouncement(PostgresTestCase, failover_case.FailoverTestCase):
    def test_a_new_coordinator_returns_the_offsets_of_a_topic_that_it_has_not_heard_of(self):
        first, second = self.pair()
        self.pg.sql(
            f"create function {self.schema}.lose() returns trigger language plpgsql as 'begin return null; end'",
            f"create trigger lose before insert or update on {self.schema}.records for each row"
            f" when (position('catalog-change'::bytea in new.key) > 0) execute function {self.schema}.lose()",
        )
        self.c = self.connect(first)
        self.create("unannounced", 1)
        self.assertEqual(gm.commit(self.c, "g", {("unannounced", 0): 5}), [0])
        first.stop()
        self.coordinator_of("g", [second])
        self.assertEqual(gm.committed(self.connect(second), "g"), {("unannounced", 0): 5})


class Readiness(PostgresTestCase):
    def test_an_idle_gateway_follows_a_full_disk(self):
        gateway = self.gateway(settings={"readiness.probe.interval.ms": 50})
        self.assertEqual(gateway.readiness(), (200, "ok\n"))
        self.pg.sql(
            "create function no_space() returns trigger language plpgsql as $$ begin raise disk_full; end $$",
            f"create trigger no_space before insert on {self.schema}.records for each row execute function no_space()",
        )
        wait_until(lambda: "the metadata store is full" in gateway.readiness()[1])
        self.assertEqual((gateway.readiness()[0], gateway.get("/health")), (503, "ok\n"))
        self.assertIn("is full; add space", self.doctor(gateway.deployment, status=1)["metadata.write"]["remedy"])
        self.pg.sql("drop function no_space cascade")
        wait_until(lambda: p.metric(gateway, "ready") == 1)
        gateway.run("fsck")


class OutageDeep(PostgresTestCase):
    def test_sigterm_gives_up_on_the_server(self):
        gateway = self.gateway()
        with wire.Connection(gateway.address) as c:
            p.create_topic(c, "t")
            self.assertEqual(p.produce(c, "t", wire.batch([b"one"])).error_code, p.NONE)
        self.pg.kill()
        gateway.process.terminate()
        # Well before the Helm chart's kill at 60 s. The status reports that it could not end its sessions.
        self.assertEqual(gateway.process.wait(45), 1)
        self.assertRegex(gateway.log().splitlines()[-1], "deadline has passed|^lakestream: cannot connect")
        gateway.process = None


class GroupDeletion(SuiteTestCase, group_deletion_test.GroupDeletion):
    pass


class CommittedOffsetsDeep(SuiteTestCase, groups_test.CommittedOffsets):
    pass


class ClassicGroupDeep(SuiteTestCase, groups_test.ClassicGroup):
    pass


class ConsumerGroupDeep(SuiteTestCase, consumer_groups_test.ConsumerGroup):
    pass


class FetchDeep(SuiteTestCase, fetch_test.FetchTest):
    pass


class TopicsDeep(SuiteTestCase, topics_test.TopicsTest):
    pass


class GroupFailoverDeep(SuiteTestCase, group_failover_test.GroupFailover):
    session_timeout_ms = 4000
    test_paused_coordinator = group_failover_test.GroupsOnOxia.test_paused_coordinator_cannot_overwrite_its_successor


class SequencerDeep(SuiteTestCase, sequencer_test.SequencerTest):
    def configuration(self, settings):
        return str(self.config(self.url, tables=settings))


class KillLoopDeep(SuiteTestCase, sequencer_test.KillLoop):
    pass


class JavaClientsDeep(outage_case.FaultsTestCase):
    def start_metadata(self):
        self.server = self.enterContext(Postgres())
        self.network = self.enterContext(TcpProxy(self.server.port))
        return f'metadata = "{self.server.new_url(self.network.address)}"\npostgres.synchronous_failover = true\n'

    def outage(self, name, begin, end):
        def inject():
            begin()
            time.sleep(8)
            end()

        self.fault(name, inject)

    def test_every_fault(self):
        for choice, fault in enumerate((self.drain_gateway, self.kill_gateway, self.pause_gateway)):
            fault(choice)
        self.fault("connections cut", self.network.cut)
        self.outage("connections held for 8 s", self.network.hold, self.network.release)
        self.outage("PostgreSQL paused for 8 s", self.server.pause, self.server.resume)
        self.fault("PostgreSQL killed and restarted", self.server.restart)
        standby = self.enterContext(Postgres(primary=self.server))
        self.server.set_synchronous(True)
        self.await_progress()

        def fail_over():
            self.server.kill()
            standby.promote()
            self.network.port = standby.port

        self.fault("synchronous standby promoted", fail_over)
        p.await_cluster(self.gateways)
        self.verify()
        for gateway in self.gateways:
            gateway.stop()  # while the promoted standby still runs


if __name__ == "__main__":
    unittest.main()
