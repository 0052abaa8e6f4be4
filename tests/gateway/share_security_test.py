"""ACLs, quotas and memory limits of share groups. authorization_test.py has the ACLs of each single request."""

import unittest

from testlib.common import wait_until
from testlib.kafka import client_quotas, producing
from testlib.kafka import group_members as gm
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import ANY_ACL, PASSWORD, acl, count_acls, credential, error_codes, must
from testlib.kafka.kafka_calls import partitions_of
from testlib.kafka.share_members import ACCEPT, QueueTestCase, counted

TOPIC_DENIED, GROUP_DENIED = 29, 30
MIB = 1 << 20


class UsersTestCase(QueueTestCase):
    def start(self):
        return super().start({"super.users": "User:ANONYMOUS"}, listeners=("PLAINTEXT", "SASL_PLAINTEXT"))

    def user(self, name, *rules):
        """Creates a user with these ACLs."""
        must(self.admin, "AlterUserScramCredentials", 0, upsertions=[credential(name)])
        must(self.admin, "CreateAcls", 3, creations=[acl(name, rule) for rule in rules])
        wait_until(lambda: count_acls(self.admin, principal_filter=f"User:{name}") == len(rules))
        return name

    def login(self, name):
        return self.enterContext(
            sm.Admin(self.server.addresses["SASL_PLAINTEXT"], sasl=("SCRAM-SHA-256", name, PASSWORD))
        )


class ShareAcls(UsersTestCase):
    def test_an_open_session_ends_with_the_right_to_read(self):
        name = self.user("worker", f"Read Group:{self.group}", f"Read Topic:{self.topic}")
        self.produce(2)
        member = self.member(self.login(name))
        member.take()
        self.produce(2)
        member.values.clear()
        for resource_type, error in ((2, TOPIC_DENIED), (3, GROUP_DENIED)):
            must(self.admin, "DeleteAcls", 3, filters=[ANY_ACL | {"resource_type_filter": resource_type}])
            self.assertEqual(error_codes(member.fetch(topics=[])), {error})
            self.assertEqual(member.acknowledge((0, 1, ACCEPT)), error)
            member.fetch((0, 1, ACCEPT))
        self.assertEqual((member.values, self.progress()), ({}, (0, 4)))
        self.assertEqual(self.member().take(), counted([2, 3]))

    def test_a_topic_that_the_user_may_not_describe_stays_hidden(self):
        self.produce(1)
        self.member().collect(1)
        viewer = self.login(self.user("viewer", f"Describe Group:{self.group}"))
        self.assertEqual(viewer.share_offsets(self.group).topics, [])
        self.assertEqual(error_codes(viewer.share_offsets(self.group, {self.topic: [0]})), {TOPIC_DENIED})
        described = viewer.describe(self.group)
        self.assertEqual((described.error_code, described.members), (TOPIC_DENIED, []))


class ShareQuotas(QueueTestCase):
    def test_a_consumer_over_its_quota_is_throttled_and_acquires_only_what_it_gets(self):
        for _ in range(3):
            self.admin.produce(self.topic, [b"x" * 100_000])
        self.assertEqual(
            client_quotas.alter(self.admin, client_quotas.entry({"client-id": "slow"}, {client_quotas.FETCH: 100})), [0]
        )
        got = []
        for _ in range(2):
            member = self.member(self.connect(client_id="slow"))
            response = member.fetch(max_wait_ms=500, max_records=1)
            self.assertGreater(response.throttle_time_ms, 0)
            got += [offset for result in partitions_of(response).values() for offset in sm.acquired(result)]
        self.assertLessEqual(len(got), 1, "a new connection does not escape the quota")
        self.assertEqual(self.member().take(), counted(range(len(got), 3)))


class ShareMemory(UsersTestCase):
    settings = {"group.memory.bytes": 16 * MIB, "group.share.max.share.sessions": 20, "group.share.memory.bytes": MIB}

    def setUp(self):
        super().setUp()
        for name in ("team", "other"):
            self.user(name, "All Topic:*", "All Group:*")
        self.produce(1)

    def assert_other_works(self):
        member = self.member(self.login("other"))
        wait_until(lambda: member.fetch(max_wait_ms=100) and member.values)
        self.assertEqual(member.acknowledge((0, 0, ACCEPT)), 0)

    def test_one_users_subscriptions_leave_room_for_others(self):
        team, names = self.login("team"), [f"{n:0240}" for n in range(4000)]
        join = {"member_id": "m", "subscribed_topic_names": names}
        errors = [team.call("ShareGroupHeartbeat", 1, group_id=f"large{n}", **join).error_code for n in range(20)]
        self.assertEqual((errors[0], errors[-1]), (0, gm.LOADING))
        self.assertLessEqual(producing.metric(self.server, "group_memory_bytes"), 16 * MIB)
        self.assert_other_works()

    def test_one_users_locks_leave_room_for_others(self):
        wide = self.create("wide", 50)
        self.admin.produce(wide, [b"x"] * 2000, range(50))
        self.configure(sm.EARLIEST | {sm.LOCK_MS: 60_000}, "busy")
        member = self.member(self.login("team"), group="busy", topic=wide, partitions=range(50))
        # Alternating states take the most memory.
        types = [sm.RELEASE if i % 2 else ACCEPT for i in range(2000)]
        for _ in range(10):
            fetched = partitions_of(member.fetch(max_wait_ms=100, max_records=100_000))
            whole = [index for index, result in fetched.items() if len(sm.acquired(result)) == 2000]
            member.send("ShareAcknowledge", {index: [(0, 1999, *types)] for index in whole})
            self.assertEqual(error_codes(member.receive()), set())
        self.assertGreater(producing.metric(self.server, 'limit_reached_total{limit="share_memory"}'), 0)
        self.assert_other_works()

    def test_one_users_sessions_leave_room_for_others(self):
        team = self.login("team")
        errors = [self.member(team, group="busy").fetch().error_code for _ in range(25)]
        self.assertEqual((errors[0], errors[-1]), (0, sm.SESSION_LIMIT))
        self.assert_other_works()


if __name__ == "__main__":
    unittest.main()
