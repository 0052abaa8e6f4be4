"""Membership of share groups, their admin APIs, and group configs. The deep tier runs the same on Apache Kafka."""

import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import error_codes
from testlib.kafka.group_members import (
    GROUP_NOT_FOUND,
    INVALID_GROUP_ID,
    INVALID_REQUEST,
    NON_EMPTY_GROUP,
    UNKNOWN_TOPIC,
)
from testlib.kafka.kafka_calls import partitions_of
from testlib.kafka.share_members import ACCEPT, INVALID_CONFIG, RELEASE, QueueTestCase, counted, numbers

RESET = "share.auto.offset.reset"


def rows(described):
    return {(t.topic_name, p.partition_index): (p.start_offset, p.lag) for t in described.topics for p in t.partitions}


def join_as_consumer(connection, group, member="m"):
    fields = {
        "member_id": member,
        "rebalance_timeout_ms": 9000,
        "topic_partitions": [],
        "subscribed_topic_names": ["t"],
    }
    return sm.when_loaded(lambda: connection.call("ConsumerGroupHeartbeat", 1, group_id=group, **fields))


class ShareMembership(QueueTestCase):
    def test_invalid_heartbeats_create_no_group(self):
        member = self.stranger()
        invalid = [{"member_id": ""}, {"group_id": ""}, {"rack_id": ""}, {"member_epoch": -2}]
        for fields in [*invalid, {"subscribed_topic_names": None}, {"subscribed_topic_names": []}]:
            self.assertEqual(member.heartbeat(**fields).error_code, INVALID_REQUEST, fields)
        for epoch in (3, sm.LEAVE):
            self.assertEqual(member.heartbeat(member_epoch=epoch).error_code, GROUP_NOT_FOUND)
        self.assertNotIn(self.group, self.admin.groups())

    def test_epochs(self):
        member = self.member()
        unchanged = member.heartbeat()
        self.assertEqual((unchanged.member_id, unchanged.heartbeat_interval_ms), (member.id, 100))
        self.assertIsNone(unchanged.assignment)
        self.assertEqual(member.heartbeat(member_epoch=member.member_epoch + 5).error_code, gm.FENCED_EPOCH)
        for epoch in (member.member_epoch, sm.LEAVE):
            self.assertEqual(member.heartbeat(member_id="other", member_epoch=epoch).error_code, gm.UNKNOWN_MEMBER)
        before = member.member_epoch
        self.member()
        wait_until(lambda: member.share() and member.member_epoch > before)
        self.assertEqual(member.heartbeat(member_epoch=before).error_code, 0, "the last response may have been lost")
        member.member_epoch, member.assigned = 0, {}
        self.assertEqual(member.share(), [0])
        self.assertEqual(member.heartbeat(member_epoch=sm.LEAVE).member_epoch, sm.LEAVE)
        self.assertEqual(len(self.admin.describe(self.group).members), 1)

    def test_every_member_has_work_and_every_partition_a_member(self):
        self.new_queue(3)
        members = []

        def settled():
            shares = [member.share() for member in members]
            sizes = {1: [3], 2: [1, 2], 3: [1, 1, 1]}.get(len(members))
            balanced = sizes is None or sorted(map(len, shares)) == sizes
            return balanced and all(shares) and set().union(*shares) == {0, 1, 2}

        for _ in range(7):
            members.append(self.member())
            wait_until(settled)
        while len(members) > 1:
            members.pop(0).leave()
            wait_until(settled)

    def test_the_assignment_follows_subscriptions_and_topics(self):
        member, later = self.member(), self.unique("t")
        member.heartbeat(subscribed_topic_names=[self.topic, later])

        def await_assigned(expected):
            wait_until(lambda: member.heartbeat() and member.assigned == expected)

        self.create(later, 2)
        await_assigned({member.topic_id: [0], self.ids[later]: [0, 1]})
        self.admin.call(
            "CreatePartitions", 3, topics=[{"name": later, "count": 3, "assignments": None}], timeout_ms=60_000
        )
        member.heartbeat(subscribed_topic_names=[later])
        await_assigned({self.ids[later]: [0, 1, 2]})
        self.assertEqual(self.admin.delete(later), 0)
        await_assigned({})

    def test_describe_and_list(self):
        self.assertEqual(self.admin.describe(self.group).error_code, GROUP_NOT_FOUND)
        self.assertEqual(self.admin.describe("").error_code, INVALID_GROUP_ID)
        member = self.stranger(self.connect(client_id="worker"))
        member.heartbeat(rack_id="east")
        member.join()
        group = self.admin.describe(self.group)
        self.assertEqual((group.group_state, group.assignor_name), ("Stable", "simple"))
        self.assertEqual([group.group_epoch, group.assignment_epoch], [member.member_epoch] * 2)
        assigned = {"topic_partitions": [{"topic_id": member.topic_id, "topic_name": self.topic, "partitions": [0]}]}
        expected = {
            "member_id": member.id,
            "rack_id": "east",
            "member_epoch": member.member_epoch,
            "client_id": "worker",
        }
        expected |= {"client_host": "/127.0.0.1", "subscribed_topic_names": [self.topic], "assignment": assigned}
        self.assertEqual(group.members, [expected])
        self.assertEqual(self.admin.groups(types_filter=["Share"])[self.group], ("share", "share", "Stable"))
        self.assertNotIn(self.group, self.admin.groups(types_filter=["consumer", "classic"]))
        self.assertNotIn(self.group, self.admin.groups(states_filter=["Empty"]))
        member.leave()
        self.assertEqual(self.admin.groups(states_filter=["Empty"])[self.group], ("share", "share", "Empty"))

    def test_a_share_group_is_no_consumer_group(self):
        member, admin, group = self.member(), self.admin, self.group
        for change in (lambda: None, member.leave):
            change()
            self.assertEqual(gm.ClassicMember(self.connect(), group).join().error_code, gm.INCONSISTENT_PROTOCOL)
            self.assertEqual(gm.commit(admin, group, {(self.topic, 0): 1}), [GROUP_NOT_FOUND])
            self.assertEqual(gm.committed(admin, group), {})
            refused = [
                join_as_consumer(admin, group),
                admin.call("ConsumerGroupDescribe", 1, group_ids=[group]),
                admin.call("DescribeGroups", 6, groups=[group]),
                admin.call("OffsetDelete", 0, group_id=group, topics=[{"name": self.topic, "partitions": [{}]}]),
            ]
            self.assertEqual(list(map(error_codes, refused)), [{GROUP_NOT_FOUND}] * 4)
            self.assertEqual(admin.groups()[group][0], "share")

    def test_a_consumer_group_is_no_share_group(self):
        self.produce(1)
        admin, live = self.admin, self.unique("g")
        self.assertEqual(join_as_consumer(admin, live).error_code, 0)
        wait_until(lambda: gm.commit(admin, self.group, {(self.topic, 0): 1}) == [0])
        for group in (self.group, live):
            member = self.stranger(group=group)
            refused = [member.heartbeat(), admin.describe(group), admin.reset(group, self.topic, {0: 0})]
            refused.append(admin.delete_offsets(group, self.topic))
            self.assertEqual([response.error_code for response in refused], [GROUP_NOT_FOUND] * 4)
            member.fetch(max_wait_ms=200)
            self.assertEqual((member.values, rows(admin.share_offsets(group))), ({}, {}))
        self.assertEqual(gm.committed(admin, self.group), {(self.topic, 0): 1})


class ShareOffsets(QueueTestCase):
    def consume_and_leave(self):
        """Leaves offsets 4, 8 and 9 of ten to be delivered again."""
        self.produce(10)
        member = self.member()
        member.take()
        self.assertEqual(member.acknowledge((0, 3, ACCEPT), (4, 4, RELEASE), (5, 7, ACCEPT)), 0)
        self.depart(member)
        self.await_progress(4, 3)

    def test_what_is_missing_has_no_offset(self):
        self.assertEqual(rows(self.admin.share_offsets(self.group)), {})
        self.consume_and_leave()
        self.assertEqual(rows(self.admin.share_offsets(self.group)), {(self.topic, 0): (4, 3)})
        described = self.admin.share_offsets(self.group, {self.topic: [0, 7], "absent": [0]})
        self.assertEqual(error_codes(described), set())
        self.assertEqual(rows(described), {(self.topic, 0): (4, 3), (self.topic, 7): (-1, -1), ("absent", 0): (-1, -1)})
        (topic,) = self.admin.share_offsets(self.group, version=0).topics
        self.assertEqual((topic.topic_id, topic.partitions[0].start_offset), (self.ids[self.topic], 4))

    def test_only_an_empty_group_can_be_changed(self):
        self.consume_and_leave()
        self.member()
        self.assertEqual(self.admin.reset(self.group, self.topic, {0: 0}).error_code, NON_EMPTY_GROUP)
        self.assertEqual(self.admin.delete_offsets(self.group, self.topic).error_code, NON_EMPTY_GROUP)
        self.assertEqual(self.admin.delete_group(self.group), NON_EMPTY_GROUP)
        self.assertEqual(self.progress(), (4, 3))

    def test_a_reset_forgets_acknowledgements_and_delivery_counts(self):
        self.consume_and_leave()
        for start in (2, 9, 0):
            self.assertEqual(error_codes(self.admin.reset(self.group, self.topic, {0: start})), set())
            self.assertEqual(self.progress(), (start, 10 - start))
            member = self.member()
            self.assertEqual(member.take(), counted(range(start, 10)))
            self.depart(member)

    def test_a_reset_creates_the_group(self):
        self.produce(10)
        response = self.admin.reset(self.group, self.topic, {0: 6, 7: 0})
        self.assertEqual({i: each.error_code for i, each in partitions_of(response).items()}, {0: 0, 7: UNKNOWN_TOPIC})
        self.assertEqual(error_codes(self.admin.reset(self.group, "absent", {0: 0})), {UNKNOWN_TOPIC})
        self.assertEqual(self.admin.reset("", self.topic, {0: 0}).error_code, INVALID_GROUP_ID)
        self.assertEqual(self.admin.groups()[self.group], ("share", "share", "Empty"))
        self.assertEqual(self.member().collect(4), numbers(6, 4))

    def test_deleted_offsets_start_afresh(self):
        self.assertEqual(self.admin.delete_offsets(self.group, self.topic).error_code, GROUP_NOT_FOUND)
        self.assertEqual(self.admin.delete_offsets("", self.topic).error_code, INVALID_GROUP_ID)
        self.consume_and_leave()
        for topic in ("absent", self.create(self.unique("t"))):
            self.assertEqual(self.admin.delete_offsets(self.group, topic).responses[0].error_code, UNKNOWN_TOPIC)
        self.assertEqual(error_codes(self.admin.delete_offsets(self.group, self.topic)), set())
        self.assertEqual(rows(self.admin.share_offsets(self.group)), {})
        self.assertEqual(self.member().take(), counted(range(10)))

    def test_a_new_group_of_the_same_name_inherits_only_the_configs(self):
        self.assertEqual(self.admin.delete_group(self.group), GROUP_NOT_FOUND)
        self.consume_and_leave()
        self.assertEqual(self.admin.delete_group(self.group), 0)
        self.assertNotIn(self.group, self.admin.groups())
        self.assertEqual(self.progress(), (-1, -1))
        self.assertEqual(self.admin.overrides(self.group), sm.EARLIEST)
        self.assertEqual(self.member().take(), counted(range(10)))

    def test_a_new_topic_of_the_same_name_inherits_nothing(self):
        self.consume_and_leave()
        member = self.member()
        member.take()
        self.assertEqual(self.admin.delete(self.topic), 0)
        wait_until(lambda: rows(self.admin.share_offsets(self.group)) == {})
        wait_until(lambda: error_codes(member.fetch()) & {UNKNOWN_TOPIC, gm.UNKNOWN_TOPIC_ID})
        self.assertEqual(member.acknowledge((4, 4, ACCEPT)), gm.UNKNOWN_TOPIC_ID)
        member.heartbeat(member_epoch=sm.LEAVE)
        self.create(self.topic)
        self.produce(6)
        self.assertEqual(self.member().take(), counted(range(6)))


class GroupConfigs(QueueTestCase):
    def listed(self, kinds=(sm.GROUP,)):
        resources = self.admin.call("ListConfigResources", 1, resource_types=list(kinds)).config_resources
        return {each.resource_name for each in resources if each.resource_type == sm.GROUP}

    def test_defaults_and_their_sources(self):
        static, default = 4, 5
        expected = {
            RESET: ("latest", default),
            "share.isolation.level": ("read_uncommitted", default),
            sm.LOCK_MS: ("30000", default),
            sm.DELIVERY_LIMIT: ("5", default),
            sm.LOCK_LIMIT: ("2000", default),
            "share.renew.acknowledge.enable": ("true", default),
            "share.session.timeout.ms": ("45000", default),
            "share.heartbeat.interval.ms": ("100", static),
            sm.DEAD_LETTERS: ("", default),
            sm.COPY_RECORD: ("false", default),
            "consumer.session.timeout.ms": ("45000", default),
            "consumer.heartbeat.interval.ms": ("5000", default),
        }
        configs = self.admin.configs("unheard-of", sm.GROUP)
        self.assertEqual({name: (configs[name].value, configs[name].config_source) for name in expected}, expected)
        self.configure({sm.LOCK_MS: 2000})
        config = self.admin.configs(self.group, sm.GROUP)[sm.LOCK_MS]
        synonyms = [(sm.LOCK_MS, "2000", 8), (f"group.{sm.LOCK_MS}", "30000", default)]
        self.assertEqual([(each.name, each.value, each.source) for each in config.synonyms], synonyms)
        self.assertEqual((config.config_type, config.read_only), (3, False))

    def test_invalid_values_change_nothing(self):
        invalid = {
            "unknown": [1],
            sm.LOCK_MS: [999, 60_001, "soon", 2**32 + 2000],
            sm.DELIVERY_LIMIT: [1, 11],
            sm.LOCK_LIMIT: [99, 4001],
            RESET: ["none", "EARLIEST", "by_duration", "by_duration:", "by_duration:-PT1H", "by_duration:P1M"],
            "share.isolation.level": ["serializable"],
            "share.session.timeout.ms": [999, 60_001],
            "share.heartbeat.interval.ms": [99, 15_001],
            "consumer.session.timeout.ms": [4000, 60_001],  # the first is below the heartbeat interval
            sm.DEAD_LETTERS: ["__consumer_offsets"],
            sm.COPY_RECORD: ["yes"],
        }
        for name, value in ((name, value) for name, values in invalid.items() for value in values):
            for api in ("AlterConfigs", "IncrementalAlterConfigs"):
                configs = {"share.renew.acknowledge.enable": "false", name: value}
                self.assertEqual(self.admin.configure(self.group, configs, api), INVALID_CONFIG, (api, name, value))
        appended = [{"name": sm.LOCK_MS, "value": "2000", "config_operation": sm.APPEND}]
        resources = [{"resource_type": sm.GROUP, "resource_name": self.group, "configs": appended}]
        self.assertEqual(
            error_codes(self.admin.call("IncrementalAlterConfigs", 1, resources=resources)), {INVALID_CONFIG}
        )
        self.assertEqual(self.admin.configure("", sm.EARLIEST), INVALID_REQUEST)
        self.assertEqual(self.admin.configure(self.group, {RESET: "by_duration:P1DT2H3M4.5S"}, validate_only=True), 0)
        self.assertEqual(self.admin.overrides(self.group), sm.EARLIEST)

    def test_one_api_merges_and_the_other_replaces(self):
        self.configure({sm.DELIVERY_LIMIT: 3})
        self.assertEqual(self.admin.overrides(self.group), sm.EARLIEST | {sm.DELIVERY_LIMIT: "3"})
        self.assertEqual(self.admin.configure(self.group, {sm.LOCK_LIMIT: 100}, "AlterConfigs"), 0)
        wait_until(lambda: self.admin.overrides(self.group) == {sm.LOCK_LIMIT: "100"})
        self.assertIn(self.group, self.listed() & self.listed([]))
        self.assertNotIn(self.group, self.admin.groups())
        self.member()
        self.configure({sm.LOCK_LIMIT: None})
        self.assertNotIn(self.group, self.listed())


class ShareLimits(QueueTestCase):
    settings = {"group.share.max.size": 3, "group.share.max.share.sessions": 4}

    def test_members_and_sessions(self):
        members = [self.member() for _ in range(3)]
        late = self.stranger()
        self.assertEqual(late.heartbeat().error_code, gm.GROUP_FULL)
        members[0].member_epoch = 0
        self.assertEqual(members[0].heartbeat().error_code, 0, "a member of a full group can join again")
        members.append(self.member(group=self.unique("g")))
        self.assertEqual([member.fetch().error_code for member in members], [0] * 4)
        self.assertEqual(late.fetch().error_code, sm.SESSION_LIMIT)
        members[0].leave()
        self.assertEqual(late.join().fetch().error_code, 0)
        self.assertEqual(members[0].fetch().error_code, sm.SESSION_LIMIT)
        members[1].connection.close()
        wait_until(lambda: members[0].fetch().error_code == 0)


class ShareAdminOnKafkaDeep(sm.KafkaTestCase, ShareMembership, ShareOffsets, GroupConfigs):
    # These confirm on Apache Kafka what src/server/testing expects of the gateway in virtual time.

    def test_a_silent_member_is_removed(self):
        self.configure({"share.session.timeout.ms": 1000, "share.heartbeat.interval.ms": 250})
        member = self.stranger()
        self.assertEqual(member.heartbeat().heartbeat_interval_ms, 250)
        wait_until(lambda: self.admin.describe(self.group).group_state == "Empty")
        self.assertEqual(member.heartbeat().error_code, gm.UNKNOWN_MEMBER)

    def test_consumer_groups_follow_their_configs(self):
        self.configure({"consumer.heartbeat.interval.ms": 200, "consumer.session.timeout.ms": 1000})
        self.assertEqual(join_as_consumer(self.admin, self.group).heartbeat_interval_ms, 200)
        self.assertEqual(join_as_consumer(self.admin, self.unique("g")).heartbeat_interval_ms, 5000)
        wait_until(lambda: not self.admin.call("ConsumerGroupDescribe", 1, group_ids=[self.group]).groups[0].members)


class ShareLimitsOnKafkaDeep(sm.KafkaTestCase, ShareLimits):
    pass


if __name__ == "__main__":
    unittest.main()
