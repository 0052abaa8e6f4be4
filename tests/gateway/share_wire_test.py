"""Share sessions, acknowledgements and delivery, one request at a time. The deep tier runs the same on Apache Kafka."""

import unittest
import uuid

from testlib.common import now_ms, wait_until
from testlib.kafka import share_members as sm
from testlib.kafka.group_members import INVALID_REQUEST, UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID
from testlib.kafka.kafka_calls import partitions_of
from testlib.kafka.share_members import ACCEPT, GAP, REJECT, RELEASE, RENEW, QueueTestCase, counted, numbers, runs

# Longer than the socket's timeout, so a fetch that is not woken fails.


class ShareSessions(QueueTestCase):
    def errors(self, member, **fields):
        return [member.fetch(**fields).error_code, member.acknowledge(**fields)]

    def test_only_a_fetch_without_acknowledgements_opens_a_session(self):
        member = self.member()
        for epoch in (3, sm.CLOSE, -2):
            self.assertEqual(self.errors(member, share_session_epoch=epoch), [sm.SESSION_NOT_FOUND] * 2, epoch)
        self.assertEqual(member.acknowledge((0, 0, ACCEPT)), sm.INVALID_SESSION_EPOCH)
        self.assertEqual(member.fetch((0, 0, ACCEPT)).error_code, INVALID_REQUEST)
        self.assertEqual(self.errors(member, share_session_epoch=1), [sm.SESSION_NOT_FOUND] * 2)
        self.assertEqual(self.errors(member), [0, 0])

    def test_a_request_needs_a_group_and_a_member(self):
        member = self.member()
        member.poll()
        for fields in ({"group_id": None}, {"member_id": None}, {"member_id": ""}, {"member_id": "x" * 37}):
            self.assertEqual(self.errors(member, **fields), [INVALID_REQUEST] * 2, fields)

    def test_a_wrong_epoch_changes_nothing(self):
        self.produce(2)
        member = self.member()
        member.take()
        member.poll()
        for epoch in (member.epoch - 1, member.epoch + 1, -2):
            self.assertEqual(member.acknowledge((0, 1, ACCEPT), share_session_epoch=epoch), sm.INVALID_SESSION_EPOCH)
            self.assertEqual(
                member.fetch((0, 1, ACCEPT), share_session_epoch=epoch).error_code, sm.INVALID_SESSION_EPOCH
            )
        self.assertEqual(member.acknowledge((0, 1, RELEASE)), 0)
        self.assertEqual(member.take(), counted([0, 1], 2))

    def test_a_session_remembers_and_forgets_partitions(self):
        self.new_queue(2)
        member = self.member(partitions=[0, 1])
        member.poll()
        self.produce(1, partition=1)
        wait_until(lambda: member.fetch(topics=[], max_wait_ms=100) and (1, 0) in member.values)
        forgotten = [{"topic_id": member.topic_id, "partitions": [1]}]
        self.assertEqual(member.fetch(topics=[], forgotten_topics_data=forgotten).error_code, 0)
        self.produce(1, partition=1)
        self.produce(1, partition=0)
        self.assertEqual(member.take(topics=[]), {0: 1})
        self.assertEqual(member.values.keys(), {(0, 0), (1, 0)})
        self.assertEqual(self.member(partitions=[1]).take(), {1: 1}, "a forgotten partition keeps its locks")

    def test_an_idle_partition_is_left_out(self):
        member = self.member()
        self.assert_nothing(member)
        response = member.fetch()
        self.assertEqual((response.responses, response.acquisition_lock_timeout_ms), ([], 30_000))

    def test_closing_applies_its_acknowledgements_and_releases_the_rest(self):
        other = self.member()
        for first, api in ((0, "ShareAcknowledge"), (3, "ShareFetch")):
            self.produce(3)
            member = self.member()
            self.assertEqual(member.take(), counted(range(first, first + 3)))
            member.send(api, {0: [(first, first, ACCEPT)]}, share_session_epoch=sm.CLOSE)
            self.assertEqual(member.receive().error_code, 0)
            self.assertEqual(self.errors(member, share_session_epoch=1), [sm.SESSION_NOT_FOUND] * 2)
            self.assertEqual(other.take(), counted([first + 1, first + 2], 2))
            self.assertEqual(other.acknowledge((first + 1, first + 2, ACCEPT)), 0)

    def test_a_closed_connection_releases_its_records(self):
        self.configure({sm.LOCK_MS: 60_000})
        self.produce(3)
        member, other = self.member(), self.member()
        member.take()
        member.connection.close()
        self.assertEqual(other.take(), counted(range(3), 2))
        member.connection = self.connect()
        self.assertEqual(member.acknowledge((0, 2, ACCEPT)), sm.SESSION_NOT_FOUND)

    def test_a_new_session_and_leaving_the_group_keep_the_locks(self):
        self.produce(3)
        member, other = self.member(), self.member()
        member.take()
        self.assertEqual(member.poll(share_session_epoch=sm.OPEN), {})
        self.assertEqual(member.heartbeat(member_epoch=sm.LEAVE).error_code, 0)
        self.assert_nothing(other)
        self.assertEqual(member.acknowledge((0, 2, ACCEPT)), 0)
        self.await_progress(3, 0)

    def test_unknown_partitions_and_topics(self):
        for index, topic_id, error in ((4, self.ids[self.topic], UNKNOWN_TOPIC), (0, uuid.uuid4(), UNKNOWN_TOPIC_ID)):
            member = self.member(partitions=[index])
            member.topic_id = topic_id
            self.assertEqual(partitions_of(member.fetch())[index].error_code, error)
            self.assertEqual(member.acknowledge((0, 0, ACCEPT)), error)

    def test_a_group_that_does_not_exist_gets_no_records(self):
        self.produce(3)
        stranger = self.stranger()
        for _ in range(3):
            stranger.fetch(max_wait_ms=100)
        self.assertEqual(stranger.values, {})
        self.assertNotIn(self.group, self.admin.groups())


class ShareAcknowledgements(QueueTestCase):
    def holder(self, count=10, **options):
        self.produce(count)
        member = self.member(**options)
        self.assertEqual(member.take(), counted(range(count)))
        return member

    def test_only_released_records_return(self):
        for version in (1, 2):
            self.new_queue()
            member = self.holder(6, version=version)
            self.assertEqual(member.values_of(range(6)), numbers(0, 6))
            self.assertEqual(
                member.acknowledge((0, 0, ACCEPT), (1, 4, RELEASE, REJECT, GAP, RELEASE), (5, 5, ACCEPT)), 0
            )
            self.await_progress(1, 2)
            self.assertEqual(member.take(), {1: 2, 4: 2})
            self.assertEqual(member.poll((1, 1, ACCEPT), (4, 4, ACCEPT)), {})
            self.await_progress(6, 0)

    def test_bad_acknowledgements_change_nothing(self):
        member = self.holder()
        self.assertEqual(member.acknowledge((5, 5, ACCEPT)), 0)
        good = (0, 0, ACCEPT)
        bad = {
            "reversed": ((3, 1, ACCEPT), INVALID_REQUEST),
            "no type": ((1, 3), INVALID_REQUEST),
            "too few types": ((1, 3, ACCEPT, ACCEPT), INVALID_REQUEST),
            "too many types": ((1, 1, ACCEPT, ACCEPT), INVALID_REQUEST),
            "unknown type": ((1, 1, 5), INVALID_REQUEST),
            "negative type": ((1, 1, -1), INVALID_REQUEST),
            "unannounced renewal": ((1, 1, RENEW), INVALID_REQUEST),
            "partly beyond the end": ((8, 12, ACCEPT), INVALID_REQUEST),
            "beyond the end": ((20, 22, ACCEPT), INVALID_REQUEST),
            "endless": ((6, 2**63 - 1, ACCEPT), INVALID_REQUEST),
            "repeated": ((4, 6, ACCEPT), sm.INVALID_RECORD_STATE),
            "overlapping": ((0, 1, ACCEPT), sm.INVALID_RECORD_STATE),
        }
        for name, (acknowledgement, error) in bad.items():
            with self.subTest(name):
                self.assertEqual(member.acknowledge(good, acknowledgement), error)
                result = partitions_of(member.fetch(good, acknowledgement))[0]
                self.assertEqual((result.error_code, result.acknowledge_error_code), (0, error))
        self.assertEqual(member.acknowledge((3, 4, ACCEPT), good), INVALID_REQUEST)
        rest = [0, 1, 2, 3, 4, 6, 7, 8, 9]
        self.assertEqual(member.acknowledge(*runs(rest, RELEASE)), 0)
        self.assertEqual(member.take(), counted(rest, 2))

    def test_partitions_of_one_request_fail_separately(self):
        self.new_queue(2)
        member = self.member(partitions=[0, 1])
        for partition in (0, 1):
            self.produce(1, partition=partition)
        wait_until(lambda: member.fetch(max_wait_ms=100) and len(member.values) == 2)
        member.send("ShareAcknowledge", {0: [(0, 0, ACCEPT)], 1: [(0, 0, 9)]})
        errors = {index: result.error_code for index, result in partitions_of(member.receive()).items()}
        self.assertEqual(errors, {0: 0, 1: INVALID_REQUEST})
        self.await_progress(1, 0)

    def test_an_acknowledgement_below_the_start_offset_succeeds(self):
        member = self.holder()
        self.assertEqual(member.acknowledge((0, 2, ACCEPT)), 0)
        self.assertEqual([member.acknowledge((0, 1, RELEASE)), member.acknowledge((1, 4, ACCEPT))], [0, 0])
        self.await_progress(5, 5)
        self.assert_nothing(member)

    def test_only_the_holder_can_acknowledge(self):
        member, other = self.holder(), self.member()
        self.assert_nothing(other)
        for kind in (GAP, ACCEPT, RELEASE, REJECT, RENEW):
            self.assertEqual(other.acknowledge((0, 9, kind), is_renew_ack=kind == RENEW), sm.INVALID_RECORD_STATE)
        self.assertEqual(member.acknowledge((0, 9, ACCEPT)), 0)

    def test_refused_renewals(self):
        member = self.holder()
        self.assertEqual(member.fetch((0, 0, RENEW), is_renew_ack=True).error_code, INVALID_REQUEST)
        member.version = 1
        self.assertEqual(member.acknowledge((0, 0, RENEW)), INVALID_REQUEST)
        member.version = 2
        self.configure({"share.renew.acknowledge.enable": "false"})
        self.assertEqual(member.acknowledge((0, 0, RENEW), is_renew_ack=True), sm.INVALID_RECORD_STATE)
        self.assertEqual(member.acknowledge((0, 0, ACCEPT), is_renew_ack=True), 0)


class ShareDelivery(QueueTestCase):
    isolating_limits = (2, 3, 5, 10)

    def attempts(self, member):
        """Releases whatever it gets. Returns the size and the delivery count of each fetch."""
        result, got = [], member.take()
        while got:
            result.append((len(got), *set(got.values())))
            self.assertEqual(member.acknowledge(*runs(got, RELEASE)), 0)
            got = member.poll() or member.poll()
        return result

    def test_acquire_modes(self):
        self.produce(10, batches=6)
        member = self.member()
        self.assertEqual(member.take(max_records=1), counted(range(10)))
        self.assertEqual(member.take(max_records=15, batch_size=5), counted(range(10, 30)))
        self.assertEqual(member.take(max_records=3, share_acquire_mode=sm.RECORD_LIMIT), counted(range(30, 33)))
        self.assertEqual(member.take(max_records=1), counted(range(33, 40)))
        self.assertEqual(member.acknowledge((0, 9, RELEASE)), 0)
        self.assertEqual(member.take(max_records=3, share_acquire_mode=sm.RECORD_LIMIT), counted(range(3), 2))
        self.assertEqual(member.take(max_records=2), counted(range(3, 10), 2))
        self.assert_nothing(member, max_records=0)
        self.assertNotEqual(member.fetch(share_acquire_mode=7).error_code, 0)

    def test_every_acquired_record_is_in_the_response(self):
        self.new_queue(3)
        for compression in (None, "zstd", "gzip", "lz4", None):
            self.admin.produce(self.topic, [bytes(range(256)) * 2] * 4, range(3), compression=compression)
        for max_bytes in (1, 3000, 5000):
            self.new_group()
            member, got = self.member(partitions=range(3)), []

            def fetch(member=member, got=got, max_bytes=max_bytes):
                member.values.clear()
                response = member.fetch(max_bytes=max_bytes, max_wait_ms=50)
                new = [(index, o) for index, result in partitions_of(response).items() for o in sm.acquired(result)]
                self.assertLessEqual(set(new), member.values.keys())
                self.assertLess(len(new), 60)
                got += new
                return len(got) >= 60

            wait_until(fetch)
            self.assertEqual(sorted(got), [(index, offset) for index in range(3) for offset in range(20)])

    def test_members_share_a_partition_and_groups_are_independent(self):
        self.produce(2, batches=3)
        taken = [self.member().take(max_records=2) for _ in range(3)]
        self.assertEqual(taken, [counted([first, first + 1]) for first in (0, 2, 4)])
        self.new_group()
        self.assertEqual(self.member().collect(6), numbers(0, 6))

    def test_failing_records_are_isolated_until_the_delivery_limit(self):
        last_two = [(4, 4), *[(1, 5)] * 4]
        for limit, expected in ((3, [(8, 1), (8, 2), *[(1, 3)] * 8]), (5, [(8, 1), (8, 2), (8, 3), *last_two * 2])):
            self.new_queue()
            self.configure({sm.DELIVERY_LIMIT: limit})
            self.produce(8)
            self.assertEqual(self.attempts(self.member()), expected)
            self.await_progress(8, 0)

    def test_one_bad_record_does_not_exhaust_its_neighbors(self):
        for limit in self.isolating_limits:
            self.new_queue()
            self.configure({sm.DELIVERY_LIMIT: limit})
            self.produce(8, batches=2)
            member, accepted = self.member(), []
            got = member.take()
            while got:
                self.assertEqual(member.acknowledge(*runs(got, RELEASE if 5 in got else ACCEPT)), 0)
                accepted += [] if 5 in got else got
                got = member.poll() or member.poll()
            self.assertEqual(sorted(accepted), [offset for offset in range(16) if offset != 5], limit)

    def test_the_lock_limit_counts_from_the_start_offset(self):
        self.configure({sm.LOCK_LIMIT: 100})
        self.produce(30, batches=10)
        member = self.member()
        self.assertEqual(member.take(), counted(range(120)))
        self.assertEqual(member.acknowledge((1, 119, ACCEPT)), 0)
        self.assert_nothing(member)
        self.await_progress(0, 181)
        self.assertEqual(member.acknowledge((0, 0, RELEASE)), 0)
        self.assertEqual(member.take(), {0: 2})
        self.assertEqual(member.acknowledge((0, 0, ACCEPT)), 0)
        self.assertEqual(member.take(share_acquire_mode=sm.RECORD_LIMIT), counted(range(120, 220)))

    def transactions(self):
        """Returns a producer whose open transaction follows a committed and an aborted one."""
        producer = self.producer()
        self.transact(producer, [b"committed"] * 2, True)
        self.transact(producer, [b"aborted"] * 2, False)
        self.admin.produce(self.topic, [b"before"])
        producer.send(self.topic, b"open")
        self.admin.produce(self.topic, [b"after"])
        return producer

    def test_read_uncommitted_delivers_everything(self):
        self.transactions()
        expected = [b"committed"] * 2 + [b"aborted"] * 2 + [b"before", b"open", b"after"]
        self.assertEqual(self.member().collect(7), expected)

    def test_read_committed_waits_for_an_open_transaction(self):
        for commit, rest in ((True, [b"open", b"after"]), (False, [b"after"])):
            self.new_queue()
            self.configure(sm.READ_COMMITTED)
            producer, member = self.transactions(), self.member()
            self.assertEqual(member.collect(3), [b"committed", b"committed", b"before"])
            self.assert_nothing(member)
            self.assertEqual(producer.end(commit), 0)
            self.assertEqual(member.collect(len(rest)), rest)
            self.assertEqual(self.progress()[1], 0)

    def test_aborted_records_do_not_fill_the_lock_limit(self):
        self.configure(sm.READ_COMMITTED | {sm.LOCK_LIMIT: 100})
        producer = self.producer()
        for _ in range(5):
            producer.send(self.topic, *[b"aborted"] * 90)
        producer.abort()
        self.admin.produce(self.topic, [b"kept"])
        self.assertEqual(self.member().collect(1), [b"kept"])


class ShareStart(QueueTestCase):
    def test_latest_is_the_default(self):
        self.configure({"share.auto.offset.reset": None})
        self.produce(3)
        member = self.member()
        self.assert_nothing(member, max_wait_ms=300)
        self.produce(2)
        self.assertEqual(member.take(), counted([3, 4]))

    def test_earliest_is_the_log_start(self):
        self.produce(5, batches=3)
        self.assertEqual(self.admin.delete_records(self.topic, 5), (0, 5))
        self.assertEqual(self.member().take(), counted(range(5, 15)))

    def test_by_duration(self):
        for hours in (50, 30, 3, 1):
            self.produce(2, timestamps=[now_ms() - hours * 3_600_000] * 2)
        for duration, first in (("PT2H", 6), ("P1DT12H", 2), ("P7D", 0)):
            self.new_group({"share.auto.offset.reset": f"by_duration:{duration}"})
            self.assertEqual(self.member().take(), counted(range(first, 8)), duration)

    def test_the_config_applies_only_once(self):
        self.produce(2, batches=2)
        member = self.member()
        self.assertEqual(member.acknowledge(*runs(member.take(max_records=2))), 0)
        member.leave()
        self.configure({"share.auto.offset.reset": "latest"})
        self.assertEqual(self.member().take(), counted([2, 3]))

    def test_deleted_records_do_not_return(self):
        self.produce(5, batches=4)
        member = self.member()
        member.take(max_records=5)
        self.assertEqual(self.admin.delete_records(self.topic, 10), (0, 10))
        self.assertEqual(member.take(), counted(range(10, 20)))
        self.assertEqual(member.acknowledge((0, 2, ACCEPT), (3, 4, RELEASE)), 0)
        self.assert_nothing(member)
        self.assertEqual(member.acknowledge((10, 19, ACCEPT)), 0)
        self.await_progress(20, 0)


class ShareDeadLetters(QueueTestCase):
    def test_headers_and_copies(self):
        topic = self.dead_letter_topic(configs={sm.DELIVERY_LIMIT: 2})
        self.produce(5, keys=[b"k%d" % n for n in range(5)], timestamps=[1000] * 5)
        member = self.member()
        member.take()
        self.assertEqual(member.acknowledge((0, 0, REJECT)), 0)
        self.dead_letters(topic, 1)
        self.configure({sm.COPY_RECORD: "true"})
        self.assertEqual(member.acknowledge((1, 4, REJECT, RELEASE, GAP, ACCEPT)), 0)
        self.dead_letters(topic, 2)
        self.assertEqual(member.take(), {2: 2})
        self.assertEqual(member.acknowledge((2, 2, RELEASE)), 0)
        self.await_progress(5, 0)

        def letter(key, value, offset, count, message):
            fields = {"topic": self.topic, "partition": 0, "offset": offset, "group": self.group}
            fields |= {"delivery.count": count, "message": message}
            return key, value, [(f"__dlq.errors.{name}", str(text).encode()) for name, text in fields.items()]

        letters = self.dead_letters(topic, 3)
        expected = [letter(None, None, 0, 1, "Offset rejected by client.")]
        expected.append(letter(b"k1", b"1", 1, 1, "Offset rejected by client."))
        expected.append(letter(b"k2", b"2", 2, 2, "Offset delivery count exceeded the threshold."))
        self.assertEqual([(each.key, each.value, list(each.headers)) for each in letters], expected)
        self.assertGreater(min(each.timestamp for each in letters), 1000)

    def test_the_partition_follows_that_of_the_source(self):
        self.new_queue(5)
        topic = self.dead_letter_topic(3, {sm.COPY_RECORD: "true"})
        self.produce(150, batches=2, partition=4, compression="zstd")
        self.member(partitions=[4]).collect(300, kind=REJECT)
        letters = self.dead_letters(topic, 300, partition=1)
        self.assertEqual(sorted((letter.value for letter in letters), key=int), numbers(0, 300))


class ShareWireOnKafkaDeep(
    sm.KafkaTestCase, ShareSessions, ShareAcknowledgements, ShareDelivery, ShareStart, ShareDeadLetters
):
    isolating_limits = (3, 5, 10)
    # Apache Kafka 4.4 stalls behind the aborted records.
    test_aborted_records_do_not_fill_the_lock_limit = None

    # These confirm on Apache Kafka what src/server/testing expects of the gateway in virtual time.

    def test_a_late_acknowledgement_does_not_affect_the_next_attempt(self):
        self.configure({sm.LOCK_MS: 1000})
        member, other = self.holder(2), self.member()
        self.configure({sm.LOCK_MS: 60_000})
        self.assertEqual(other.take(), counted([0, 1], 2))
        for kind in (ACCEPT, RELEASE, REJECT):
            self.assertEqual(member.acknowledge((0, 1, kind)), sm.INVALID_RECORD_STATE)
        self.assertEqual(other.acknowledge((0, 0, ACCEPT), (1, 1, RELEASE)), 0)
        self.assertEqual(member.take(), {1: 3})

    def test_renewal_keeps_a_lock_beyond_its_duration(self):
        self.configure({sm.LOCK_MS: 2000})
        member, other = self.holder(2), self.member()
        no_fetch = {"max_bytes": 0, "min_bytes": 0, "max_records": 0, "batch_size": 0, "max_wait_ms": 0}

        def renew_and_poll():
            self.assertEqual(member.acknowledge((0, 0, RENEW), is_renew_ack=True), 0)
            self.assertEqual(member.poll((0, 0, RENEW), is_renew_ack=True, **no_fetch), {})
            return other.poll()

        self.assertEqual(wait_until(renew_and_poll), {1: 2})
        self.assertEqual(member.acknowledge((0, 0, ACCEPT)), 0)

    def test_expired_locks_count_as_attempts(self):
        self.configure({sm.LOCK_MS: 1000, sm.DELIVERY_LIMIT: 2})
        self.produce(1)
        member = self.member()
        self.assertEqual([member.take(), member.take()], [{0: 1}, {0: 2}])
        self.assertEqual(member.fetch().acquisition_lock_timeout_ms, 1000)
        self.await_progress(1, 0)
        self.assert_nothing(member)

    def test_a_last_attempt_that_is_never_acknowledged(self):
        topic = self.dead_letter_topic(configs={sm.DELIVERY_LIMIT: 2, sm.LOCK_MS: 1000})
        member = self.member()
        for offset, abandon in enumerate((lambda: None, member.connection.close)):
            self.produce(1)
            self.assertEqual([member.take(), member.take()], [{offset: 1}, {offset: 2}])
            abandon()
            self.assertEqual(sm.source_offsets(self.dead_letters(topic, offset + 1)), list(range(offset + 1)))
        self.await_progress(2, 0)


if __name__ == "__main__":
    unittest.main()
