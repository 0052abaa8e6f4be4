"""The classic group protocol, committed offsets, the group admin APIs and `lakestream group`."""

import random
import unittest
import uuid

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka.group_members import GroupTestCase, commit, committed, embedded
from testlib.launcher import kcat


class ClassicGroup(GroupTestCase):
    settings = {"group.max.size": 4}

    def test_every_version_joins_syncs_and_leaves(self):
        for version in range(10):
            with self.subTest(version=version):
                a, b = self.stable(*(self.member(group=f"g{version}", version=version) for _ in range(2)))
                self.assertEqual((a.generation, a.heartbeat(), b.heartbeat(), b.leave()), (2, 0, 0, 0))
                self.assertEqual((a.heartbeat(), b.leave()), (gm.REBALANCING, gm.UNKNOWN_MEMBER))
                self.assertEqual([m.member_id for m in a.join().members], [a.id])
        for version in range(7):
            found = self.c.call("FindCoordinator", version, key="g", coordinator_keys=["g"])
            found = found.coordinators[0] if version >= 4 else found
            self.assertEqual((found.error_code, found.node_id, found.port), (0, self.g.node_id, self.g.port))

    def test_join_between_join_and_sync_restarts_the_rebalance_without_forgetting_anyone(self):
        a, b = self.stable(self.member(), self.member(protocols=("sticky", "range")))
        a.send_join()
        wait_until(lambda: b.heartbeat() == gm.REBALANCING)
        self.assertEqual(b.commit({("t", 0): 1}), [0])
        self.assertEqual(b.join().members, [])
        self.assertEqual(a.joined().protocol_name, "range")
        self.assertEqual(b.commit({("t", 0): 2}), [gm.REBALANCING])
        b.send_sync()
        late = self.member()
        late.send_join()
        self.assertEqual(b.connection.receive().error_code, gm.REBALANCING)
        self.assertEqual(a.sync({a: b"stale"}).error_code, gm.REBALANCING)
        b.send_join()
        self.assertEqual({m.member_id for m in a.join().members}, {a.id, b.id, late.id})
        self.assertEqual([b.joined().generation_id, late.joined().generation_id], [4, 4])
        self.assertEqual(committed(self.c, "g"), {("t", 0): 1})

    def test_refusals(self):
        a, *_ = self.stable(self.member(), self.member(), self.member())
        connect = self.member()
        connect.protocol_type = "connect"
        stranger = self.member()
        stranger.id = "nobody"
        for member, error in [
            (self.member(group=""), gm.INVALID_GROUP_ID),
            (self.member(session_ms=1), gm.INVALID_SESSION_TIMEOUT),
            (self.member(protocols=("other",)), gm.INCONSISTENT_PROTOCOL),
            (self.member(group="new", protocols=()), gm.INCONSISTENT_PROTOCOL),
            (self.member(protocols=[str(n) for n in range(101)]), gm.INVALID_REQUEST),
            (connect, gm.INCONSISTENT_PROTOCOL),
            (stranger, gm.UNKNOWN_MEMBER),
        ]:
            self.assertEqual(member.join().error_code, error)
        self.assertEqual(a.sync(protocol_name="other").error_code, gm.INCONSISTENT_PROTOCOL)
        self.assertEqual(commit(self.c, "g", {("t", 0): 1}), [gm.UNKNOWN_MEMBER])
        self.assertEqual(a.heartbeat(), 0)
        a.generation -= 1
        self.assertEqual({a.heartbeat(), a.sync().error_code, *a.commit({("t", 0): 1})}, {gm.ILLEGAL_GENERATION})
        self.stable(*(self.member(group="full") for _ in range(4)))
        self.assertEqual(self.member(group="full").join().error_code, gm.GROUP_FULL)
        self.assertEqual(self.listed().keys(), {"g", "full"})

    def test_static_member_restarts_without_a_rebalance_and_fences_its_predecessor(self):
        old, other = self.stable(self.member(instance="one"), self.member())
        new = self.member(instance="one")
        joined = new.join()
        self.assertEqual((joined.generation_id, joined.leader, joined.skip_assignment), (old.generation, new.id, True))
        self.assertEqual(new.sync().assignment, old.id.encode())
        self.assertEqual({old.heartbeat(), old.join().error_code, *old.commit({("t", 0): 1})}, {gm.FENCED_INSTANCE})
        older_client = self.member(instance="one", version=5)
        self.assertEqual(older_client.join().leader, new.id)
        self.assertEqual(other.heartbeat(), 0)
        members = [{"group_instance_id": "one"}, {"group_instance_id": "two"}]
        left = self.c.call("LeaveGroup", 5, group_id="g", members=members)
        self.assertEqual([m.error_code for m in left.members], [0, gm.UNKNOWN_MEMBER])
        self.assertEqual(other.heartbeat(), gm.REBALANCING)

    def test_state_that_is_too_large_is_refused_and_large_state_is_compressed(self):
        a = self.member()
        a.join()
        self.assertEqual(a.sync({a: random.Random(1).randbytes(4 << 20)}).error_code, -1)
        self.assertEqual(len(a.sync({a: bytes(20 << 20)}).assignment), 20 << 20)

    def test_admin_apis(self):
        a, b = self.stable(self.member(), self.member(instance="b"))
        self.create("unused", 1)
        a.commit({("t", 0): 1, ("unused", 0): 1})
        commit(self.c, "simple", {("t", 0): 1})
        for version in range(7):
            group = self.describe(version=version)
            self.assertEqual((group.group_state, group.protocol_type), ("Stable", "consumer"))
            self.assertEqual(group.protocol_data, "range")
            self.assertEqual(
                {(m.member_assignment, m.member_metadata, m.client_id, m.client_host) for m in group.members},
                {(m.id.encode(), m.metadata, "wire", "/127.0.0.1") for m in (a, b)},
            )
            missing = self.describe("missing", version=version)
            self.assertEqual((missing.group_state, missing.error_code), ("Dead", gm.GROUP_NOT_FOUND * (version == 6)))
        self.assertEqual(self.listed(), {"g": ("classic", "Stable"), "simple": ("classic", "Empty")})
        self.assertEqual(self.listed(states_filter=["EMPTY"]).keys(), {"simple"})
        self.assertEqual(self.listed(types_filter=["Consumer"]), {})

        topics = [{"name": name, "partitions": [{"partition_index": 0}]} for name in ("t", "unused", "missing")]
        deleted = self.c.call("OffsetDelete", 0, group_id="g", topics=topics)
        self.assertEqual(gm.errors(deleted), [gm.SUBSCRIBED, 0, gm.UNKNOWN_TOPIC])
        self.assertEqual(committed(self.c, "g"), {("t", 0): 1})
        self.assertEqual(self.c.call("OffsetDelete", 0, group_id="x", topics=topics).error_code, gm.GROUP_NOT_FOUND)
        results = self.c.call("DeleteGroups", 2, groups_names=["g", "simple", "missing"]).results
        self.assertEqual([r.error_code for r in results], [gm.NON_EMPTY_GROUP, 0, gm.GROUP_NOT_FOUND])
        self.assertEqual((self.listed().keys(), committed(self.c, "simple")), ({"g"}, {}))

    def test_command_shows_members_offsets_and_lag_without_a_gateway(self):
        self.produce(0, [b"x"] * 10)
        self.produce(1, [b"x"] * 3)
        a = self.member(group="a/\x1b[1m")
        a.join()
        a.sync({a: embedded("Assignment", assigned_partitions=[{"topic": "t", "partitions": [0, 2]}])})
        a.commit({("t", 0): 4, ("t", 1): 2})
        self.g.stop()
        summary = {"group": a.group, "type": "classic", "state": "Stable", "member_count": 1, "lag": 7}
        summary |= {"uncommitted_partitions": 4, "dead_letters": None, "deleted_unread": 0, "problems": []}
        (listed,) = self.cli("list")
        self.assertGreater(listed.pop("lag_ms"), 0)
        self.assertEqual(listed, summary | {"lag_ms_exact": True})
        described = self.cli("describe", a.group)
        self.assertEqual(
            [(o["partition"], o["offset"], o["end_offset"], o["lag"], o["member_id"]) for o in described["offsets"]],
            [(0, 4, 10, 6, a.id), (1, 2, 3, 1, None), (2, None, 0, None, a.id)],
        )
        self.assertEqual([(m["host"], m["partitions"]) for m in described["members"]], [("127.0.0.1", 2)])
        text = self.g.run("group", "describe", a.group).stdout + self.g.run("group", "list").stdout
        self.assertRegex(text, r"\bt +0 +4 +10 +6 ")
        self.assertNotIn("\x1b", text)
        self.assertEqual(self.g.run("group", "describe", "missing", check=False).returncode, 4)
        self.g.run("fsck")


class GroupClients(GroupTestCase):
    def test_kcat_resumes_from_its_commits(self):
        read = ("-G", "g", "-X", "auto.offset.reset=earliest", "-X", "fetch.wait.max.ms=10", "-e", "-q", "t")
        for values in ([b"a", b"b"], [b"c"]):
            self.produce(0, values)
            self.assertEqual(kcat(self.g, *read).stdout.encode().split(), values)

    def test_consumers_that_join_at_once_share_the_partitions_and_take_over(self):
        for strategy in ("range", "cooperative-sticky"):
            config = {"group.id": strategy, "partition.assignment.strategy": strategy, "heartbeat.interval.ms": 100}
            consumers = [self.consumer(**config) for _ in range(3)]
            self.await_shares(consumers, [2, 2, 2])
            consumers.pop().close()
            self.await_shares(consumers, [3, 3])
            self.assertEqual([c.errors for c in consumers], [[], []])


class CommittedOffsets(GroupTestCase):
    settings = {"offsets.retention.check.interval.ms": 200}

    def fetch(self, version, group, topic):
        topics = [{**topic, "partition_indexes": [0, 1]}]
        if version < 8:
            return self.c.call("OffsetFetch", version, group_id=group, topics=topics).topics[0].partitions
        groups = [{"group_id": group, "topics": topics}]
        return self.c.call("OffsetFetch", version, groups=groups).groups[0].topics[0].partitions

    def test_offset_epoch_and_metadata_round_trip_in_every_version(self):
        for version in range(1, 11):
            topic = {"name": "t"} | ({"topic_id": self.topic_id} if version == 10 else {})
            partition = {"committed_offset": version, "committed_leader_epoch": 0, "committed_metadata": "é\0\n"}
            topics = [{**topic, "partitions": [partition]}]
            self.assertEqual(gm.errors(self.c.call("OffsetCommit", max(version, 2), group_id="g", topics=topics)), [0])
            stored, absent = self.fetch(version, "g", topic)
            self.assertEqual((stored.committed_offset, stored.metadata), (version, "é\0\n"))
            self.assertEqual(stored.get("committed_leader_epoch", -1), 0 if version >= 6 else -1)
            for none in (absent, *self.fetch(version, "missing", topic)):
                self.assertEqual((none.committed_offset, none.metadata, none.error_code), (-1, "", 0))

    def test_errors_are_per_partition(self):
        offsets = {("t", 0): 1, ("t", 6): 1, ("t", -1): 1, ("missing", 0): 1}
        self.assertEqual(commit(self.c, "g", offsets), [0] + [gm.UNKNOWN_TOPIC] * 3)
        self.assertEqual(commit(self.c, "g", {("t", 0): 2}, metadata="x" * 4097), [gm.METADATA_TOO_LARGE])
        self.assertEqual(committed(self.c, "g"), {("t", 0): 1})
        self.assertEqual(commit(self.c, "new", {("t", 0): 1}, epoch=1), [gm.ILLEGAL_GENERATION])
        self.assertEqual(commit(self.c, "new", {("t", 0): 1}, epoch=1, version=9), [gm.GROUP_NOT_FOUND])
        self.assertEqual(self.fetch(10, "g", {"topic_id": uuid.UUID(int=5)})[0].error_code, gm.UNKNOWN_TOPIC_ID)

    def test_any_group_id_is_kept_apart(self):
        names = ["", "/", "../x", "a/b", "a%2Fb", "\0", "\uffff", "g" * 32767]
        for offset, name in enumerate(names):
            self.assertEqual(commit(self.c, name, {("t", 0): offset}), [0])
        self.g.kill()
        self.c = self.connect(self.g.start())
        self.assertEqual([committed(self.c, name)["t", 0] for name in names], list(range(len(names))))
        self.assertEqual(sorted(self.listed()), sorted(names))

    def test_offsets_go_with_their_topic(self):
        commit(self.c, "g", {("t", 0): 5})
        self.delete("t")
        self.create("t", 1)
        self.assertEqual(self.fetch(7, "g", {"name": "t"})[0].committed_offset, -1)
        # A deployment in a bucket keeps them for as long as the topic can be recovered. A folder has nothing to forget.
        self.g.run("stream", "purge", "t", "--forget", check=False)
        wait_until(lambda: not self.listed())


if __name__ == "__main__":
    unittest.main()
