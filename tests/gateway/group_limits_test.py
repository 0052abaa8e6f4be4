"""The memory of consumer groups is bounded and shared among users, and `lakestream group delete` removes a group."""

import hashlib
import subprocess
import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka.accounts import acl, credential, login, must
from testlib.kafka.group_members import ClassicMember, GroupTestCase, commit, committed
from testlib.launcher import oxia_deployment
from testlib.servers.oxia_server import Oxia

MIB = 1 << 20


class SharedGroupsTestCase(GroupTestCase):
    """`team` and `other` may use every topic and group, and `nobody` none."""

    def start(self):
        settings = gm.SETTINGS | {"super.users": "User:ANONYMOUS"} | self.settings
        return self.gateway(settings=settings, deployment=self.deployment, listeners=("PLAINTEXT", "SASL_PLAINTEXT"))

    def setUp(self):
        super().setUp()
        must(self.c, "AlterUserScramCredentials", 0, upsertions=[credential(u) for u in ("team", "other", "nobody")])
        rights = [acl(user, f"All {kind}:*") for user in ("team", "other") for kind in ("Topic", "Group")]
        must(self.c, "CreateAcls", 3, creations=rights)
        self.team, self.other = self.login("team"), self.login("other")

    def login(self, user):
        return self.enterContext(login(self.g, user))

    def hits(self, limit):
        return self.metric(f'limit_reached_total{{limit="group_{limit}"}}')

    def join(self, connection, group, size=0):
        member = ClassicMember(connection, group, version=3)
        member.metadata = bytes(size)
        return member.join().error_code

    def assert_other_works(self):
        member = ClassicMember(self.other, "joined")
        self.assertEqual((member.join().error_code, member.sync().error_code), (0, 0))
        self.assertEqual(commit(self.other, "simple", {("t", 0): 7}), [0])
        self.assertEqual(committed(self.other, "simple"), {("t", 0): 7})


class GroupCount(SharedGroupsTestCase):
    settings = {"group.max.active": 20}

    def test_pending_member_ids_give_way(self):
        waiting = ClassicMember(self.other, "waiting")
        fields = {"session_timeout_ms": 1_800_000, "protocol_type": "consumer", "protocols": [{"name": "range"}]}
        waiting.id = self.other.call("JoinGroup", 5, group_id="waiting", **fields).member_id
        errors = {self.team.call("JoinGroup", 5, group_id=f"g{n}", **fields).error_code for n in range(200)}
        self.assertEqual(errors, {gm.MEMBER_ID_REQUIRED})
        self.assertEqual(self.metric("groups_active"), 20)
        self.assertEqual(waiting.join().error_code, 0)
        self.assert_other_works()
        self.assertRegex(self.g.log(), "group_eviction user=User:team.*group.max.active")

    def test_groups_with_members_give_way_only_to_a_smaller_user(self):
        self.assertEqual([self.join(self.team, f"g{n}") for n in range(21)], [0] * 20 + [gm.LOADING])
        self.assertEqual(self.hits("count"), 1)
        self.assertEqual([self.join(self.other, f"o{n}") for n in range(11)], [0] * 10 + [gm.LOADING])
        self.assertEqual(len(self.listed()), 30)

    def test_denied_requests_leave_nothing(self):
        nobody, names = self.login("nobody"), [f"g{n}" for n in range(50)]
        nobody.call("DescribeGroups", 5, groups=names)
        nobody.call("ConsumerGroupDescribe", 1, group_ids=names)
        nobody.call("DeleteGroups", 2, groups_names=names)
        nobody.call("OffsetFetch", 8, groups=[{"group_id": name} for name in names])
        self.assertEqual((self.join(nobody, "g"), commit(nobody, "g", {("t", 0): 1})), (30, [30]))
        self.assertEqual((self.metric("groups_active"), self.hits("eviction")), (0, 0))


class GroupMemory(SharedGroupsTestCase):
    settings = {"group.memory.bytes": 16 * MIB}

    def assert_bounded(self):
        self.assertLessEqual(self.metric("group_memory_bytes"), 16 * MIB)

    def test_subscriptions_are_refused_at_the_limit_and_others_get_their_share(self):
        early = ClassicMember(self.team, "early")
        self.assertEqual((early.join().error_code, early.sync().error_code, early.commit({("t", 0): 1})), (0, 0, [0]))
        # A write or a scan counts for a moment too, so the last place can go to a later group.
        errors = [self.join(self.team, f"g{n}", MIB) for n in range(15)]
        self.assertEqual(errors[:12] + sorted(errors[12:]), [0] * 13 + [gm.LOADING] * 2)
        self.assertEqual((early.heartbeat(), early.commit({("t", 0): 2})), (0, [0]))
        self.assertEqual((self.hits("memory"), self.g.log().count("group_memory user=")), (2, 1))
        self.assertEqual([self.join(self.other, f"o{n}", MIB) for n in range(6)], [0] * 6)
        self.assert_other_works()
        self.assert_bounded()

    def test_assignments_and_topic_names_count(self):
        member = ClassicMember(self.team)
        member.join()
        self.assertEqual((member.sync({member: bytes(9 * MIB)}).error_code, self.hits("size")), (-1, 1))
        fields = {"member_id": "m", "rebalance_timeout_ms": 9000, "topic_partitions": []}
        fields["subscribed_topic_names"] = [f"{n:0240}" for n in range(4000)]
        errors = [self.team.call("ConsumerGroupHeartbeat", 1, group_id=f"c{n}", **fields).error_code for n in range(15)]
        self.assertEqual((errors[0], errors[-1]), (0, gm.LOADING))
        self.assert_bounded()

    def test_offsets_of_evicted_groups_are_kept(self):
        self.create("wide", 250)
        offsets = {("wide", p): p for p in range(250)}
        for n in range(20):
            self.assertEqual(set(commit(self.team, f"g{n}", offsets, metadata="m" * 4096)), {0})
        self.assertGreater(self.hits("eviction"), 0)
        self.assert_bounded()
        self.assertEqual(committed(self.team, "g0"), offsets)

    def test_a_small_request_cannot_ask_for_a_large_response(self):
        commit(self.team, "g", {("t", 0): 1}, metadata="m" * 4096)
        topics = [{"name": "t", "partition_indexes": [0] * 4000}]
        self.assertEqual(self.team.call("OffsetFetch", 7, group_id="g", topics=topics).error_code, gm.INVALID_REQUEST)
        self.assertEqual(self.hits("response"), 1)
        names = [f"g{n}" for n in range(12)]
        self.assertEqual({self.join(self.team, name, MIB) for name in names}, {0})
        described = self.team.call("DescribeGroups", 5, groups=names).groups
        self.assertEqual({group.error_code for group in described}, {0, gm.LOADING})
        self.assertEqual({self.describe(name, self.team).error_code for name in names}, {0})

    def test_a_full_queue_of_the_offsets_topic_still_takes_the_commits_of_others(self):
        self.create("wide", 1000)
        self.c.call("Metadata", 12, topics=[{"name": "__consumer_offsets"}])
        # Each record repeats the group ID, so this one commit would queue 30 MiB.
        self.assertEqual(set(commit(self.team, "g" * 32_000, {("wide", p): 1 for p in range(1000)})), {0})
        self.assertEqual(commit(self.other, "bystander", {("t", 0): 1}), [0])
        wait_until(lambda: "bystander" in self.copied_keys())
        self.assertGreaterEqual(self.metric('limit_reached_total{limit="offsets_topic"}'), 1)

    def copied_keys(self):
        command = ["kcat", "-b", self.g.address, "-C", "-t", "__consumer_offsets", "-e", "-q", "-f", "%k"]
        return subprocess.run(command, capture_output=True, timeout=60, check=True).stdout.decode("latin-1")

    def test_repeated_groups_are_answered_once(self):
        commit(self.team, "g", {("t", 0): 1})
        all_topics, none = {"group_id": "g", "topics": None}, {"group_id": "g", "topics": []}
        fetched = self.team.call("OffsetFetch", 8, groups=[all_topics] * 100 + [none]).groups
        self.assertEqual([len(group.topics) for group in fetched], [1, 0])
        self.assertEqual(len(self.team.call("DescribeGroups", 5, groups=["g"] * 100).groups), 1)

    def test_more_is_stored_than_fits(self):
        self.g.stop()
        self.g.settings["group.memory.bytes"] = 256 * MIB
        member = ClassicMember(self.connect(self.g.start()), "huge")
        member.join()
        self.assertEqual(member.sync({member: bytes(20 * MIB)}).error_code, 0)
        self.assertEqual({self.join(member.connection, f"g{n}", 2 * MIB) for n in range(20)}, {0})
        self.g.kill()
        self.g.settings["group.memory.bytes"] = 16 * MIB
        self.c = self.connect(self.g.start())
        wait_until(lambda: self.hits("memory") >= 14)
        self.assert_bounded()
        self.other = self.login("other")
        self.assert_other_works()
        self.assertEqual((len(self.listed()), self.describe("huge").error_code), (23, gm.LOADING))
        self.g.run("group", "delete", "huge", "--force")
        self.assertNotIn("huge", self.listed())


class GroupDeletion(GroupTestCase):
    def settled(self, group="g"):
        wait_until(lambda: self.describe(group).error_code == 0)

    def test_the_coordinator_forgets_the_group_and_keeps_its_others(self):
        # Its ID is in the same slot as "g".
        neighbor_id = next(f"n{n}" for n in range(999) if slot_of(f"n{n}") == slot_of("g"))
        self.settled()
        (neighbor,) = self.stable(self.member(group=neighbor_id))
        (member,) = self.stable(self.member())
        self.create("wide", 300)
        self.assertEqual(set(member.commit({("wide", p): 5 for p in range(300)})), {0})
        refused = self.g.run("group", "delete", "g", check=False)
        self.assertEqual((refused.returncode, member.heartbeat()), (1, 0))
        self.assertIn("--force", refused.stderr)

        self.g.run("group", "delete", "g", "--force")
        self.assertEqual(self.g.run("inspect", "meta", "--keys", "/lakestream/gateway/offsets/").stdout, "")
        self.settled()
        self.assertEqual((member.heartbeat(), neighbor.heartbeat(), committed(self.c, "g")), (gm.UNKNOWN_MEMBER, 0, {}))
        self.assertEqual(commit(self.c, "g", {("wide", 0): 5}), [0])
        self.g.stop()
        self.assertEqual([row["offset"] for row in self.cli("describe", "g")["offsets"]], [5])
        self.g.run("group", "delete", "g")
        self.assertEqual([group["group"] for group in self.cli("list")], [neighbor_id])
        self.assertEqual(self.g.run("group", "delete", "g", check=False).returncode, 4)


class GroupDeletionOnOxia(GroupDeletion):
    def make_deployment(self):
        return oxia_deployment(self.tmp, self.enterContext(Oxia(2)))


def slot_of(group):
    return hashlib.sha256(group.encode()).digest()[0] % 32


if __name__ == "__main__":
    unittest.main()
