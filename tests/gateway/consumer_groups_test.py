"""The consumer protocol (KIP-848), and migration to and from it."""

import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka.group_members import GroupTestCase, commit, committed

MODERN = {"group.protocol": "consumer"}


class Member:
    """Reports the assignment that it last received as what it owns."""

    def __init__(self, connection, member_id, **first):
        self.connection, self.id, self.epoch, self.assignment = connection, member_id, 0, []
        self.instance = first.get("instance_id")
        fields = {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": ["t"], "topic_partitions": []}
        self.first = self.beat(**fields | first)

    def beat(self, version=1, **fields):
        fields = {
            "group_id": "g", "member_id": self.id, "member_epoch": self.epoch, "instance_id": self.instance,
            "topic_partitions": self.assignment, **fields,
        }
        response = self.connection.call("ConsumerGroupHeartbeat", version, **fields)
        if response.error_code == 0:
            self.id, self.epoch = response.member_id, response.member_epoch
            if response.assignment is not None:
                self.assignment = response.assignment.topic_partitions
        return response

    @property
    def partitions(self):
        return [partition for topic in self.assignment for partition in topic.partitions]

    def commit(self, partition, epoch, version=9):
        return commit(self.connection, "g", {("t", partition): 1}, version, member=self.id, epoch=epoch)[0]


class ConsumerGroup(GroupTestCase):
    def describe_consumers(self):
        return self.c.call("ConsumerGroupDescribe", 1, group_ids=["g"]).groups[0]

    def test_partition_moves_only_after_it_was_revoked(self):
        a = Member(self.c, "a")
        everything, first_epoch = a.assignment, a.epoch
        self.assertEqual(a.partitions, list(range(6)))
        self.assertIsNone(a.beat().assignment)
        b = Member(self.c, "b")
        a.beat()
        a.beat(topic_partitions=everything)
        a.beat(topic_partitions=None)
        b.beat()
        self.assertEqual((a.epoch, len(a.partitions), b.partitions), (first_epoch, 3, []))
        self.assertEqual(self.describe_consumers().group_state, "Reconciling")
        a.beat()
        b.beat()
        self.assertEqual((a.epoch, sorted(a.partitions + b.partitions)), (b.epoch, list(range(6))))

        group = self.describe_consumers()
        self.assertEqual((group.group_state, group.group_epoch, group.assignor_name), ("Stable", a.epoch, "uniform"))
        self.assertEqual(
            [(m.member_id, t.topic_name, t.partitions) for m in group.members for t in m.assignment.topic_partitions],
            [("a", "t", a.partitions), ("b", "t", b.partitions)],
        )
        self.assertEqual(self.describe(version=6).error_code, gm.GROUP_NOT_FOUND)
        self.assertEqual([m["partitions"] for m in self.cli("describe", "g")["members"]], [3, 3])

        kept, lost = a.partitions[0], b.partitions[0]
        self.assertEqual([a.commit(kept, a.epoch), a.commit(kept, first_epoch)], [0, 0])
        self.assertEqual({a.commit(lost, first_epoch), a.commit(kept, a.epoch + 1)}, {gm.STALE_EPOCH})
        self.assertEqual(a.commit(kept, a.epoch, version=8), gm.UNSUPPORTED_VERSION)
        self.assertEqual(commit(self.c, "g", {("t", 0): 1}, 9), [gm.UNKNOWN_MEMBER])
        for epoch, error in [(first_epoch, gm.STALE_EPOCH), (a.epoch, 0)]:
            groups = [{"group_id": "g", "member_id": "a", "member_epoch": epoch, "topics": None}]
            self.assertEqual(self.c.call("OffsetFetch", 9, groups=groups).groups[0].error_code, error)

        # The previous epoch is a retry, unless the member claims what it gave up.
        self.assertEqual(a.beat(member_epoch=first_epoch, topic_partitions=everything).error_code, gm.FENCED_EPOCH)
        self.assertEqual(a.beat(member_epoch=first_epoch).member_epoch, b.epoch)
        self.assertEqual(a.beat(member_epoch=a.epoch + 1).error_code, gm.FENCED_EPOCH)
        self.assertEqual(a.beat(member_epoch=-1).member_epoch, -1)
        b.beat()
        self.assertEqual(b.partitions, list(range(6)))

    def test_invalid_heartbeats_create_nothing(self):
        for fields, error in [
            ({"group_id": ""}, gm.INVALID_REQUEST),
            ({"rebalance_timeout_ms": -1}, gm.INVALID_REQUEST),
            ({"subscribed_topic_names": None}, gm.INVALID_REQUEST),
            ({"topic_partitions": None}, gm.INVALID_REQUEST),
            ({"instance_id": ""}, gm.INVALID_REQUEST),
            ({"member_epoch": -2}, gm.INVALID_REQUEST),
            ({"member_epoch": 5}, gm.GROUP_NOT_FOUND),
            ({"server_assignor": "sticky"}, gm.UNSUPPORTED_ASSIGNOR),
            ({"subscribed_topic_regex": "["}, gm.INVALID_REGEX),
            ({"subscribed_topic_regex": "[a-z]{1000}" * 6}, gm.INVALID_REGEX),
        ]:
            self.assertEqual(Member(self.c, "a", **fields).first.error_code, error, fields)
        self.assertEqual(Member(self.c, "").first.error_code, gm.INVALID_REQUEST)
        self.assertEqual(self.listed(), {})
        self.assertTrue(Member(self.c, "", version=0).id)

    def test_static_member_keeps_its_partitions_across_a_restart(self):
        old = Member(self.c, "old", instance_id="i")
        epoch = old.epoch
        self.assertEqual(Member(self.c, "early", instance_id="i").first.error_code, gm.UNRELEASED_INSTANCE)
        self.assertEqual(old.beat(member_epoch=-2).member_epoch, -2)
        new = Member(self.c, "new", instance_id="i")
        self.assertEqual((new.epoch, new.partitions), (epoch, list(range(6))))
        self.assertEqual(old.beat(member_epoch=epoch).error_code, gm.FENCED_INSTANCE)

    def test_regex_follows_topics(self):
        self.create("xt1", 1)
        a = Member(self.c, "a", subscribed_topic_names=None, subscribed_topic_regex=r"t\d?", server_assignor="range")
        self.assertEqual(len(a.partitions), 6)
        self.create("t1", 2)
        wait_until(lambda: a.beat() and len(a.partitions) == 8)
        self.c.call("CreatePartitions", 3, topics=[{"name": "t1", "count": 3, "assignments": None}], timeout_ms=60_000)
        self.delete("t")
        wait_until(lambda: a.beat() and a.partitions == [0, 1, 2])
        self.assertEqual(self.describe_consumers().assignor_name, "range")

    def test_group_survives_a_crash_in_the_middle_of_a_revocation(self):
        a, b = Member(self.c, "a"), Member(self.c, "b")
        a.beat()
        self.g.kill()
        a.connection = b.connection = self.connect(self.g.start())
        self.assertEqual((b.beat().error_code, b.partitions), (0, []))
        a.beat()
        b.beat()
        self.assertEqual((len(a.partitions), sorted(a.partitions + b.partitions)), (3, list(range(6))))

    def test_empty_group_changes_type_and_keeps_its_offsets(self):
        commit(self.c, "g", {("t", 0): 7})
        Member(self.c, "a").beat(member_epoch=-1)
        self.assertEqual(self.listed(), {"g": ("consumer", "Empty")})
        other = self.member()
        other.protocol_type = "connect"
        self.stable(other)
        self.assertEqual(Member(self.c, "b").first.error_code, gm.GROUP_NOT_FOUND)
        self.assertEqual((self.listed(), committed(self.c, "g")), ({"g": ("classic", "Stable")}, {("t", 0): 7}))


class ConsumerGroupClients(GroupTestCase):
    def test_librdkafka_reads_each_record_once_across_rebalances(self):
        expected = []

        def produce_and_await(consumers):
            for partition in range(6):
                expected.append(b"%d" % len(expected))
                self.produce(partition, expected[-1:])
            wait_until(lambda: sum(len(c.values) for c in consumers) >= len(expected))

        # If a rebalance interrupts an offset reset, librdkafka 2.16 repeats it later and reads records again.
        commit(self.c, "g", {("t", partition): 0 for partition in range(6)})
        consumers = [self.consumer(**MODERN), self.consumer(["^t$"], **MODERN)]
        self.await_shares(consumers, [3, 3])
        produce_and_await(consumers)
        consumers.append(self.consumer(**MODERN))
        self.await_shares(consumers, [2, 2, 2])
        consumers[0].close()
        self.await_shares(consumers[1:], [3, 3])
        produce_and_await(consumers)
        self.assertEqual(sorted(value for c in consumers for value in c.values), sorted(expected))
        self.assertEqual([c.errors for c in consumers], [[], [], []])

    def test_rolling_upgrade_and_downgrade(self):
        for group, strategy in enumerate(["range", "cooperative-sticky"]):
            classic = {"group.id": str(group), "partition.assignment.strategy": strategy, "heartbeat.interval.ms": 100}
            consumers = [self.consumer(**classic) for _ in range(2)]
            self.await_shares(consumers, [3, 3])
            modern = self.consumer(**MODERN, **{"group.id": str(group)})
            self.await_shares([*consumers, modern], [2, 2, 2])
            self.assertEqual(self.listed()[str(group)][0], "consumer")
            modern.close()
            wait_until(lambda name=str(group): self.listed()[name] == ("classic", "Stable"))
            self.await_shares(consumers, [3, 3])
            self.assertEqual([c.errors for c in consumers], [[], []])


if __name__ == "__main__":
    unittest.main()
