"""Coordinators that drain, crash, pause and hand over."""

import contextlib
import threading
import unittest

from testlib.cases.failover_case import FailoverTestCase
from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import wire
from testlib.kafka.group_members import commit, committed
from testlib.launcher import oxia_deployment
from testlib.servers.oxia_server import Oxia


class GroupFailover(FailoverTestCase):
    def test_members_survive_a_crash_without_a_rebalance(self):
        self.check_members_survive(lambda gateway: gateway.kill())

    def test_members_survive_a_drain_and_the_return_of_their_coordinator(self):
        first, second, members = self.check_members_survive(lambda gateway: gateway.stop())
        members[0].send_join()
        wait_until(lambda: members[1].heartbeat() == gm.REBALANCING)
        first.start()
        self.assertEqual(members[0].joined().error_code, gm.NOT_COORDINATOR)
        self.assertIs(self.coordinator_of("g", [first, second]), first)
        for member in members:
            member.connection = self.connect(first)
            member.send_join()
        self.assertEqual([member.joined().generation_id for member in members], [3, 3])

    def test_new_coordinator_expires_members_of_a_group_that_nobody_asks_about(self):
        self.member(session_ms=1500).join()
        self.g.kill()
        self.g.start()
        wait_until(lambda: self.cli("list")[0]["state"] == "Empty")

    def test_an_interrupted_commit_of_several_pages_leaves_old_or_new_offsets(self):
        self.create("wide", 1000)
        partitions = [("wide", index) for index in range(1000)]
        for offset in range(0, 6, 2):
            self.assertEqual(set(commit(self.c, "g", dict.fromkeys(partitions, offset))), {0})
            self.c.send("OffsetCommit", 8, **gm.commit_fields("g", dict.fromkeys(partitions, offset + 1)))
            self.g.kill()
            self.c = self.connect(self.g.start())
            wait_until(lambda: self.c.call("OffsetFetch", 7, group_id="g", topics=[]).error_code == 0)
            stored = gm.committed(self.c, "g")
            self.assertEqual(list(stored), partitions)
            self.assertLessEqual(set(stored.values()), {offset, offset + 1})

    def test_no_acknowledged_commit_is_lost_while_gateways_come_and_go(self):
        gateways = [self.g, self.start(), self.start()]
        acknowledged = {f"g{n}": 0 for n in range(8)}
        problems, stopping = [], threading.Event()

        def session(group, address):
            with wire.Connection(address) as c:
                found = c.call("FindCoordinator", 3, key=group)
            if found.error_code:
                return
            with wire.Connection(f"{found.host}:{found.port}") as c:
                fetched = c.call("OffsetFetch", 7, group_id=group, topics=[{"name": "t", "partition_indexes": [0]}])
                error = fetched.error_code
                if not error and max(fetched.topics[0].partitions[0].committed_offset, 0) < acknowledged[group]:
                    problems.append((group, acknowledged[group], fetched))
                while not error and not stopping.wait(0.005):
                    (error,) = commit(c, group, {("t", 0): acknowledged[group] + 1})
                    acknowledged[group] += not error
                if error and error not in gm.RETRIABLE:
                    problems.append((group, error))

        def client(group):
            while not stopping.wait(0.02):
                for gateway in gateways:
                    with contextlib.suppress(OSError):
                        session(group, gateway.address)

        def progress():
            before = dict(acknowledged)
            wait_until(lambda: all(acknowledged[group] > before[group] + 1 for group in before), 60)

        threads = [threading.Thread(target=client, args=[group]) for group in acknowledged]
        for thread in threads:
            thread.start()
        try:
            for turn in range(6):
                gateway = gateways[turn % 3]
                progress()
                gateway.kill() if turn % 2 else gateway.stop()
                progress()
                gateway.start()
        finally:
            stopping.set()
            for thread in threads:
                thread.join()
        self.assertEqual(problems, [])
        wait_until(lambda: all(self.metric("nodes", gateway) == 3 for gateway in gateways))
        listed = [name for gateway in gateways for name in self.listed(self.connect(gateway))]
        self.assertEqual(sorted(listed), sorted(acknowledged))


class GroupsOnOxia(FailoverTestCase):
    settings = {"broker.session.timeout.ms": 3000}

    def make_deployment(self):
        self.oxia = self.enterContext(Oxia(2))
        return oxia_deployment(self.tmp, self.oxia)

    def test_paused_coordinator_cannot_overwrite_its_successor(self):
        stale = []

        def pause(gateway):
            stale.append(self.connect(gateway))
            committed(stale[0], "g")
            gateway.pause()

        first, second, (member, _) = self.check_members_survive(pause)
        self.assertEqual(member.commit({("t", 0): 9}), [0])
        # Both requests are waiting when the old coordinator wakes up with offset 5 in its memory.
        stale[0].send("OffsetFetch", 7, group_id="g", topics=None)
        stale[0].send("OffsetCommit", 8, **gm.commit_fields("g", {("t", 1): 1}, member.id, member.generation))
        first.resume()
        fetched = stale[0].receive()
        if fetched.error_code not in gm.RETRIABLE:
            self.assertEqual([p.committed_offset for t in fetched.topics for p in t.partitions], [9])
        stale[0].receive()
        wait_until(lambda: self.metric("group_slots", first) > 0, 60)
        member.connection = self.connect(self.coordinator_of("g", [first, second]))
        self.assertEqual((member.heartbeat(), committed(member.connection, "g")["t", 0]), (0, 9))

    def test_outage_gives_retriable_errors_and_keeps_the_members(self):
        (member,) = self.stable(self.member())
        self.oxia.kill()
        self.assertIn(member.commit({("t", 0): 1})[0], gm.RETRIABLE)
        self.oxia.restart()

        def accepted():
            (error,) = member.commit({("t", 0): 2})
            self.assertIn(error, (0, *gm.RETRIABLE))
            return error == 0

        wait_until(accepted, 90)
        self.assertEqual(self.cli("describe", "g")["offsets"][0]["offset"], 2)


if __name__ == "__main__":
    unittest.main()
