"""Share groups on PostgreSQL: writes of unknown outcome, a paused leader, `migrate`, and the gateway's own suites."""

import contextlib
import select
import unittest

from gateway import share_admin_test, share_wire_test
from gateway import share_durability_test as durability
from testlib.cases import share_durability_case
from testlib.cases.postgres_case import PostgresTestCase, SuiteTestCase
from testlib.common import wait_until
from testlib.kafka import producing
from testlib.kafka import share_members as sm
from testlib.kafka.kafka_calls import partitions_of
from testlib.kafka.share_members import ACCEPT, counted, numbers
from testlib.launcher import GatewayTest
from testlib.servers.tcp_proxy import TcpProxy


class ShareHeldWrites(SuiteTestCase, share_durability_case.ShareClusterTestCase):
    def start(self, settings=None, **options):
        if not hasattr(self, "proxy"):
            self.proxy = self.enterContext(TcpProxy(self.pg.port))
            options["deployment"] = self.config(self.url.replace(self.pg.address, self.proxy.address), "proxied")
        return super().start(settings, **options)

    def hold_acknowledgement(self, member, partition=0):
        self.proxy.hold_request(lambda data: b".write(" in data and b"/share-" in data, everything=False)
        member.send("ShareAcknowledge", {partition: [(0, 1, ACCEPT)]})
        self.assertTrue(self.proxy.holding.wait(60))

    def test_an_acknowledgement_is_confirmed_only_once_it_is_stored(self):
        self.produce(4)
        member = self.member()
        member.take()
        self.hold_acknowledgement(member)
        self.assertEqual(select.select([member.connection.socket], [], [], 0.5)[0], [])
        self.proxy.cut()
        confirmed = partitions_of(member.receive())[0].error_code == 0
        self.proxy.release()
        member.connection.close()
        expected = numbers(2, 2) if confirmed else numbers(0, 4)
        self.assertEqual(self.member().collect(len(expected)), expected)
        self.await_progress(4, 0)

    def test_a_late_write_does_not_undo_those_of_the_next_leader(self):
        old, new = self.pair()
        index = self.led_by(old)
        self.admin.produce(self.topic, numbers(0, 4), [index])
        member = self.member_at(old, index, self.gateways)
        self.take_after_move(member)
        self.hold_acknowledgement(member, index)
        old.kill()
        member = self.member_at(new, index, [new])
        self.assertEqual(self.take_after_move(member), counted(range(4)))
        self.assertEqual(member.acknowledge((0, 3, ACCEPT)), 0)
        self.proxy.release()
        wait_until(lambda: self.proxy.response.endswith(b"Z\0\0\0\5I"))  # ReadyForQuery
        self.assertEqual(member.coordinator.progress(self.group, self.topic, index), (4, 0))


class SharePausedLeaderDeep(PostgresTestCase, share_durability_case.ShareClusterTestCase):
    session_timeout_ms = 4000

    def test_it_delivers_nothing_that_its_successor_has_confirmed(self):
        old, new = self.pair()
        index = self.led_by(old)
        self.admin.produce(self.topic, numbers(0, 4), [index])
        stale = self.member_at(old, index, self.gateways)
        self.assertEqual(stale.take(max_records=2, share_acquire_mode=sm.RECORD_LIMIT), counted([0, 1]))
        old.pause()
        member = self.member_at(new, index, [new])
        self.assertEqual(self.take_after_move(member), counted(range(4)))
        self.assertEqual(member.acknowledge((1, 3, ACCEPT)), 0)
        stale.send_fetch()
        old.resume()
        with contextlib.suppress(ConnectionError):
            self.assertEqual([r for p in partitions_of(stale.receive()).values() for r in p.acquired_records], [])
            self.assertNotEqual(stale.acknowledge((0, 0, ACCEPT)), 0)
        producing.await_cluster(self.gateways)
        self.assertEqual(self.coordinator(self.gateways).progress(self.group, self.topic, index), (0, 1))

    def test_gateways_are_killed_under_load_and_their_sessions_expire(self):
        self.come_and_go(self.pair(), ("kill", "kill"))


class ShareMigration(PostgresTestCase, share_durability_case.DurabilityTestCase):
    def start(self):
        return GatewayTest.gateway(self, settings=sm.SETTINGS)

    def test_progress_and_configs_move_from_a_folder(self):
        self.half_done()
        self.server.stop()
        self.lakestream("migrate", self.tmp / "data", "--to", self.config(self.url))
        self.server = self.gateway(settings=sm.SETTINGS)
        self.admin = self.connect()
        self.assertEqual(self.admin.overrides(self.group), sm.EARLIEST)
        self.assert_half_done()
        self.assert_healthy()


class ShareDamage(SuiteTestCase, share_durability_case.DurabilityTestCase):
    def test_damaged_progress_is_reported_and_repaired_by_a_reset(self):
        member = self.half_done()
        member.heartbeat(member_epoch=sm.LEAVE)
        self.server.stop()
        self.pg.sql(f"update {self.schema}.records set value = 'damaged' where position('/share-'::bytea in key) > 0")
        checked = self.server.run("fsck", check=False)
        self.assertEqual((checked.returncode, "share-" in checked.stdout), (5, True), checked.stdout)
        self.admin = self.connect(self.server.start())
        member = self.member()
        result = partitions_of(member.fetch(max_wait_ms=500))[0]
        self.assertEqual((result.error_code, result.acquired_records), (producing.CORRUPT_MESSAGE, []))
        member.leave()
        self.assertEqual(partitions_of(self.admin.reset(self.group, self.topic, {0: 3}))[0].error_code, 0)
        self.assertEqual(self.member().take(), counted(range(3, 10)))
        self.assert_healthy()


class ShareComeAndGo(SuiteTestCase, share_durability_case.ShareClusterTestCase):
    def test_under_load(self):
        self.come_and_go(self.pair(), ("kill", "stop"))


class ShareClusterDeep(SuiteTestCase, durability.ShareCluster):
    pass


class ShareZonesDeep(SuiteTestCase, durability.ShareZones):
    pass


class ShareRestartsDeep(SuiteTestCase, durability.ShareRestarts, durability.ShareLateDeadLetters):
    pass


class ShareRequestsDeep(SuiteTestCase, share_wire_test.ShareAcknowledgements, share_admin_test.ShareOffsets):
    pass


if __name__ == "__main__":
    unittest.main()
