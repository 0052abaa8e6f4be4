"""Kafka transactions on one embedded deployment: requests, readers, crashes, bounds and stock clients."""

import json
import shutil
import subprocess
import unittest

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.kafka import wire
from testlib.kafka.accounts import error_codes, must
from testlib.launcher import GatewayTest, kcat

import confluent_kafka

SWEEP = "transaction.abort.timed.out.transaction.cleanup.interval.ms"


class TransactionsTestCase(GatewayTest):
    def serve(self, partitions=2, **settings):
        self.server = self.gateway(settings={SWEEP: 50, "group.initial.rebalance.delay.ms": 0, **settings})
        self.c = self.connect()
        p.create_topic(self.c, "a", partitions)

    def connect(self):
        connection = wire.Connection(self.server.address)
        self.addCleanup(connection.close)
        return connection

    def crash(self, *producers):
        self.server.kill()
        self.server.start()
        self.c = self.connect()
        for producer in producers:
            producer.connection = self.c

    def read(self, *arguments):
        return self.server.run("read", "a", *arguments).stdout.split()

    def records(self, part):
        """The keys of the gateway's stored records that contain `part`."""
        listed = self.server.run("inspect", "meta", "--keys", "/lakestream/gateway/", "--json").stdout.splitlines()
        return [record["key"] for record in map(json.loads, listed) if part in record["key"]]

    def ledger(self):
        (key,) = self.records("/ledger")
        return json.loads(self.server.run("inspect", "meta", key, "--json").stdout)["value"]


class TransactionRequests(TransactionsTestCase):
    def test_readers_see_a_transaction_only_after_its_commit(self):
        self.serve()
        for old in (False, True):
            topic = f"topic-{old}"
            p.create_topic(self.c, topic, 2)
            p.produce(self.c, topic, wire.batch([b"before"]))
            producer = t.Producer(self.c, topic, old=old)
            producer.send(topic, b"x", b"y", partitions=(0, 1))
            p.produce(self.c, topic, wire.batch([b"plain"]))
            data = t.fetch(self.c, topic)
            self.assertEqual(
                (data.last_stable_offset, data.high_watermark, t.delivered(data)), (1, 4, [(0, b"before")])
            )
            self.assertEqual(p.values(self.c, topic), [b"before", b"x", b"y", b"plain"])
            for timestamp, expected in ((-1, 1), (-2, 0)):
                wanted = [{"name": topic, "partitions": [{"timestamp": timestamp}]}]
                found = self.c.call("ListOffsets", 7, isolation_level=1, topics=wanted).topics[0].partitions[0]
                self.assertEqual(found.offset, expected)
            wanted = [{"name": topic, "partitions": [{"partition_index": 1, "timestamp": 0}]}]
            self.assertEqual(
                self.c.call("ListOffsets", 7, isolation_level=1, topics=wanted).topics[0].partitions[0].offset, -1
            )
            producer.commit()
            producer.send(topic, b"no", partitions=(0, 1))
            producer.abort()
            producer.send(topic, b"z")
            producer.commit()
            for max_bytes in (1, 1 << 20):
                values = t.committed(self.c, topic, max_bytes=max_bytes)
                self.assertEqual(values, [b"before", b"x", b"y", b"plain", b"z"])
            # Only a response that ends in aborted records has a marker.
            self.assertEqual(t.delivered(t.fetch(self.c, topic, 4)), [(5, b"z")])
            self.assertEqual(t.delivered(t.fetch(self.c, topic, partition=1)), [(0, b"x"), (1, b"y"), (2, None)])

    def test_a_commit_wakes_a_waiting_fetch_and_shows_in_a_session(self):
        self.serve()
        producer, reader = t.Producer(self.c), self.connect()
        producer.send("a", b"x")
        session = reader.call("Fetch", 11, **t.fetch_request("a", 1, committed=False, session_epoch=0)).session_id
        waiting = self.connect()
        waiting.send("Fetch", 11, **t.fetch_request("a", max_wait_ms=600_000, min_bytes=1))
        wait_until(lambda: p.metric(self.server, "fetch_waiting") == 1)
        producer.commit()
        self.assertEqual(t.delivered(waiting.receive().responses[0].partitions[0]), [(0, b"x")])
        news = reader.call("Fetch", 11, session_id=session, session_epoch=1, max_bytes=1000)
        self.assertEqual(news.responses[0].partitions[0].last_stable_offset, 1)

    def test_retries_and_delayed_requests_of_the_new_protocol(self):
        self.serve()
        producer = t.Producer(self.c)
        first, before = producer.request("a", [b"x"]), producer.identity()
        self.assertEqual([producer.resend(first), producer.resend(first)], [0, 0])
        producer.commit()
        again = self.c.call("EndTxn", 5, committed=True, **before)
        self.assertEqual((again.error_code, again.producer_epoch), (0, 1))
        # Flink resumes a commit from a producer that has not negotiated the new protocol.
        self.assertEqual(self.connect().call("EndTxn", 4, committed=True, **before).error_code, 0)
        self.assertEqual(self.c.call("EndTxn", 5, committed=False, **before).error_code, t.FENCED)
        self.assertEqual(producer.end(True), t.INVALID_STATE)
        producer.send("a", b"y")
        self.assertEqual(self.c.call("EndTxn", 5, committed=True, **before).error_code, t.FENCED)
        self.assertEqual([(r.error_code, r.base_offset) for r in producer.produce(first)], [(p.OLD_EPOCH, -1)])
        producer.abort()
        producer.abort()
        self.assertEqual((producer.epoch, t.committed(self.c, "a")), (3, [b"x"]))

    def test_retries_and_delayed_requests_of_the_old_protocol(self):
        self.serve()
        producer = t.Producer(self.c, old=True)
        first = producer.request("a", [b"x"])
        self.assertEqual(producer.produce(first)[0].error_code, t.INVALID_STATE)
        self.assertEqual(producer.enlist("a", [0, 2]), [t.NOT_ATTEMPTED, p.UNKNOWN_TOPIC])
        self.assertEqual(producer.enlist("a", [0]), [0])
        producer.resend(first)
        producer.abort()
        self.assertEqual((producer.end(False), producer.end(True)), (0, t.INVALID_STATE))
        self.assertEqual(producer.produce(first)[0].error_code, t.INVALID_STATE)

        # The aborted batch must not pass for this transaction's, and the earlier connection must not end it.
        abandoned, producer.connection = self.c, self.connect()
        producer.send("a", b"y")
        self.assertEqual(producer.produce(first)[0].error_code, p.OUT_OF_ORDER)
        self.assertEqual(producer.end(False, abandoned), t.LOADING)
        producer.commit()
        self.assertEqual(t.committed(self.c, "a"), [b"y"])

    def test_pipelined_requests_keep_the_order_of_each_partition(self):
        self.serve(4)
        producer = t.Producer(self.c)
        targets = [[0], [1], [0, 2], [3], [2, 1], [0]] * 5
        for i, partitions in enumerate(targets):
            self.c.send("Produce", 12, **producer.request("a", [b"%d" % i], partitions))
        self.assertEqual(error_codes([self.c.receive() for _ in targets]), set())
        producer.commit()
        for partition in range(4):
            expected = [b"%d" % i for i, partitions in enumerate(targets) if partition in partitions]
            self.assertEqual(t.committed(self.c, "a", partition=partition), expected)

    def test_a_batch_cannot_overtake_one_that_was_refused(self):
        self.serve()
        producer = t.Producer(self.c)
        # The first round meets a partition that does not know the producer.
        for _round in range(2):
            first, second = producer.request("a", [b"1"]), producer.request("a", [b"2"])
            for _ in range(3):
                self.assertEqual(producer.produce({**first, "transactional_id": "x"})[0].error_code, t.UNKNOWN_MAPPING)
                self.assertEqual(producer.produce(second)[0].error_code, p.NOT_LEADER)
            producer.resend(first)
            producer.resend(second)
            producer.commit()
        self.assertEqual(t.committed(self.c, "a"), [b"1", b"2"] * 2)

    def test_a_new_instance_fences_the_old_one(self):
        self.serve()
        zombie = t.Producer(self.c, old=True)
        zombie.send("a", b"no")
        producer = t.Producer(self.c)
        self.assertEqual((producer.id, producer.epoch), (zombie.id, 1))
        self.assertEqual(zombie.produce(zombie.request("a", [b"no"]))[0].error_code, p.OLD_EPOCH)
        self.assertEqual([zombie.end(True), zombie.end(False), *zombie.enlist("a", [0])], [t.FENCED] * 3)
        self.assertEqual(zombie.init(producer_id=zombie.id, producer_epoch=0).error_code, t.FENCED)
        for _ in range(2):
            self.assertEqual(producer.init(producer_id=producer.id, producer_epoch=1).producer_epoch, 2)
        producer.epoch = 2
        producer.send("a", b"x")
        producer.commit()
        self.assertEqual(t.committed(self.c, "a"), [b"x"])

    def test_bad_requests(self):
        self.serve()
        producer = t.Producer(self.c)
        for timeout in (0, 900_001):
            self.assertEqual(producer.init(transaction_timeout_ms=timeout).error_code, t.INVALID_TIMEOUT)
        self.assertEqual(producer.init(transactional_id="x" * 1025).error_code, p.INVALID_REQUEST)
        request = producer.request("a", [b"x"])
        for name, error in (("other", t.UNKNOWN_MAPPING), (None, p.TRANSACTION_REFUSED)):
            self.assertEqual(producer.produce({**request, "transactional_id": name})[0].error_code, error)
        self.assertEqual(p.produce(self.c, "a", p.numbered(1 << 62, 0)).error_code, p.INVALID_RECORD)
        self.assertEqual(p.values(self.c, "a"), [])

    def test_listings(self):
        self.serve()
        p.produce(self.c, "a", wire.batch([b"before"]), partition=1)
        t.Producer(self.c, "idle")
        producer = t.Producer(self.c, "busy")
        producer.send("a", b"x", partitions=[1])
        other = self.gateway()
        p.await_cluster([self.server, other])

        def listed(gateway, **filters):
            with wire.Connection(gateway.address) as connection:
                states = must(connection, "ListTransactions", 2, **filters).transaction_states
            return [(one.transactional_id, one.transaction_state) for one in states]

        def both(**filters):
            return sorted(listed(self.server, **filters) + listed(other, **filters))

        self.assertEqual(both(), [("busy", "Ongoing"), ("idle", "Empty")])
        self.assertEqual(sorted(listed(other, state_filters=["AllCoordinators"])), both())
        for filters in ({"state_filters": ["Ongoing"]}, {"producer_id_filters": [producer.id]}):
            self.assertEqual(both(**filters), [("busy", "Ongoing")])
        self.assertEqual(both(transactional_id_pattern="i.*"), [("idle", "Empty")])
        self.assertEqual(both(duration_filter=600_000), [])
        self.assertEqual(t.describe(self.c, "busy").topics, [{"topic": "a", "partitions": [1]}])
        self.assertEqual(t.describe(self.c, "none").error_code, t.ID_NOT_FOUND)
        with wire.Connection(f"127.0.0.1:{p.leaders(other, 'a')[1]}") as leader:
            response = must(leader, "DescribeProducers", 0, topics=[{"name": "a", "partition_indexes": [1]}])
        (active,) = response.topics[0].partitions[0].active_producers
        self.assertEqual((active.producer_id, active.current_txn_start_offset), (producer.id, 1))

    def test_a_deleted_topic_does_not_block_the_commit(self):
        self.serve()
        p.create_topic(self.c, "gone")
        producer = t.Producer(self.c)
        producer.send("gone", b"x")
        producer.send("a", b"x")
        must(self.c, "DeleteTopics", 5, topic_names=["gone"], timeout_ms=60000)
        producer.commit()
        producer.send("a", b"y")
        producer.commit()
        self.assertEqual(t.committed(self.c, "a"), [b"x", b"y"])
        wait_until(lambda: len(self.records("/ledger")) == 1)


class TransactionOffsets(TransactionsTestCase):
    def commit_plainly(self, offset):
        topics = [{"name": "a", "partitions": [{"committed_offset": offset}]}]
        must(self.c, "OffsetCommit", 8, group_id="g", topics=topics)

    def offset(self, stable=True):
        return t.group_offset(self.c, "g", "a", stable)

    def test_offsets_follow_their_transaction(self):
        self.serve()
        for old in (False, True):
            self.commit_plainly(1)
            producer = t.Producer(self.c, old=old)
            self.assertEqual([producer.commit_offset("g", "a", offset) for offset in (2, 3)], [0, 0])
            self.assertEqual([self.offset(), self.offset(stable=False)], [(-1, t.UNSTABLE), (1, 0)])
            producer.commit()
            self.assertEqual(producer.commit_offset("g", "a", 4), 0)
            self.assertEqual(self.offset(stable=False), (3, 0))
            producer.abort()
            self.assertEqual(self.offset(), (3, 0))
            producer.commit_offset("g", "a", 5)
            producer.commit()
            self.commit_plainly(0)
            self.assertEqual(self.offset(), (0, 0))
        self.assertEqual(self.records("/pending/"), [])

    def test_the_later_request_wins_whichever_commits_first(self):
        self.serve()
        first, second = t.Producer(self.c, "first"), t.Producer(self.c, "second")
        first.commit_offset("g", "a", 1)
        second.commit_offset("g", "a", 2)
        second.commit()
        self.assertEqual([self.offset(), self.offset(stable=False)], [(-1, t.UNSTABLE), (2, 0)])
        first.commit()
        self.assertEqual(self.offset(), (2, 0))

    def test_a_stale_member_and_a_fenced_producer_are_refused(self):
        self.serve()
        producer = t.Producer(self.c)
        member = {"member_id": "m", "generation_id_or_member_epoch": 1}
        self.assertEqual(producer.commit_offset("g", "a", 1, **member), t.ILLEGAL_GENERATION)
        self.commit_plainly(0)
        self.assertEqual(producer.commit_offset("g", "a", 1, **member), t.UNKNOWN_MEMBER)
        t.Producer(self.c)
        self.assertEqual(producer.commit_offset("g", "a", 1), p.OLD_EPOCH)
        self.assertEqual(self.offset(), (0, 0))

    def test_pending_offsets_survive_a_crash_and_are_copied_without_a_request(self):
        self.serve()
        producer = t.Producer(self.c)
        producer.commit_offset("g", "a", 7)
        self.crash(producer)
        self.assertEqual(wait_until(lambda: (found := self.offset())[0] is not None and found), (-1, t.UNSTABLE))
        producer.commit()
        wait_until(lambda: not self.records("/pending/"))
        self.assertEqual(self.offset(), (7, 0))
        producer.commit_offset("g", "a", 8)
        must(self.c, "DeleteGroups", 2, groups_names=["g"])
        producer.commit()
        self.assertEqual(self.offset(), (-1, 0))

    def test_pending_offsets_are_bounded_and_deleted_by_the_command(self):
        self.serve(700)
        partitions = [{"partition_index": i, "committed_metadata": "m" * 4000} for i in range(700)]
        producers = [t.Producer(self.c, name) for name in "xyz"]

        def commit(producer):
            topics = [{"name": "a", "partitions": partitions}]
            return error_codes(self.c.call("TxnOffsetCommit", 5, group_id="g", topics=topics, **producer.identity()))

        self.assertEqual(list(map(commit, producers)), [set(), set(), {t.LOADING}])
        producers[0].abort()
        wait_until(lambda: not commit(producers[2]))
        self.server.stop()
        self.server.run("group", "delete", "g")
        self.assertEqual(self.records("/pending/"), [])


class TransactionState(TransactionsTestCase):
    def test_a_transaction_continues_across_crashes(self):
        self.serve()
        producer = t.Producer(self.c, old=True)
        producer.send("a", b"1")
        producer.commit()
        # The snapshot of a clean stop then lacks the second transaction, whose batch a replay cannot attribute.
        self.server.stop()
        self.crash(producer)
        producer.enlist("a", [0])
        second = producer.request("a", [b"2"])
        producer.resend(second)
        producer.commit()
        self.crash(producer)
        producer.enlist("a", [0])
        # A delayed copy of that batch has the sequence that the snapshot expects.
        self.assertEqual(producer.produce(second)[0].error_code, p.NOT_LEADER)
        self.crash(producer)
        third = producer.request("a", [b"3"])
        self.assertEqual(producer.resend(third), 2)
        self.crash(producer)
        self.assertEqual(producer.resend(third), 2)
        producer.send("a", b"4")
        self.assertEqual(t.committed(self.c, "a"), [b"1", b"2"])
        self.assertEqual(self.ledger()["hidden"], [{"serial": 2, "from": 2}, {"serial": 3, "from": 3}])
        producer.commit()
        self.assertEqual(t.committed(self.c, "a"), [b"1", b"2", b"3", b"4"])
        self.server.run("fsck")

    def test_delayed_copies_are_refused_after_a_replay_and_a_handover(self):
        self.serve()
        producer = t.Producer(self.c, old=True)
        producer.enlist("a", [0])
        first = producer.request("a", [b"1"])
        producer.resend(first)
        producer.commit()
        self.crash(producer)
        # Another producer causes the replay, and the clean stop leaves its successor nothing to replay.
        wait_until(lambda: p.produce(self.c, "a", p.numbered(7, 0)).error_code == p.NONE)
        self.server.stop()
        self.crash(producer)
        producer.enlist("a", [0])
        for _ in range(3):
            self.assertEqual(p.first(self.connect().call("Produce", 11, **first)).error_code, p.NOT_LEADER)
        producer.commit()
        self.assertEqual(t.committed(self.c, "a"), [b"1", b"7:0"])
        response = must(self.c, "DescribeProducers", 0, topics=[{"name": "a", "partition_indexes": [0]}])
        self.assertEqual([one.producer_id for one in response.topics[0].partitions[0].active_producers], [7])

    def test_commands_show_committed_records(self):
        self.serve(1)
        producer, out = t.Producer(self.c), self.tmp / "out"

        for value, commit in ((b"no", False), (b"x", True), (b"no", False), (b"y", True), (b"no", False)):
            producer.send("a", value, value)
            producer.end(commit)
        producer.send("a", b"open")
        p.produce(self.c, "a", wire.batch([b"plain"]))
        self.assertEqual(self.read(), list("xxyy"))
        self.assertEqual(self.read("--from", "8"), [])
        self.assertEqual(self.read("--max", "3"), list("xxy"))
        self.assertEqual(self.read("--uncommitted", "--from", "9"), ["no", "open", "plain"])
        self.assertEqual(self.export(out), 4)
        self.assertEqual(self.export(out), 0)
        producer.commit()
        self.assertEqual(self.read("--follow", "--from", "8", "--max", "2"), ["open", "plain"])
        self.assertEqual(self.export(out), 2)

    def export(self, folder):
        return json.loads(self.server.run("export", "a", folder, "--json").stdout)["records"]

    def test_aborts_move_to_pages_that_end_with_their_records(self):
        self.serve(1)
        producer, lasting = t.Producer(self.c), t.Producer(self.c, "lasting")
        kept = []
        for i in range(560):
            if i == 550:
                lasting.send("a", b"lasting")
                kept.append(b"lasting")
            producer.send("a", b"%d" % i)
            producer.end(i % 100 == 0)
            kept += [b"%d" % i] * (i % 100 == 0)
        lasting.commit()
        wait_until(lambda: self.ledger()["paged"] > 0)
        self.assertEqual(t.committed(self.c, "a"), kept)
        self.assertEqual(self.read(), [value.decode() for value in kept])
        self.server.run("fsck")
        wanted = [{"name": "a", "partitions": [{"offset": 550}]}]
        must(self.c, "DeleteRecords", 2, topics=wanted, timeout_ms=60000)
        self.crash()
        wait_until(lambda: not self.records("/hidden-"))
        self.assertEqual(t.committed(self.c, "a", 550), [b"lasting"])

    def test_a_producer_that_outlives_a_restore_cannot_commit_half_a_transaction(self):
        self.serve()
        producer, caught = t.Producer(self.c, old=True), t.Producer(self.c, "caught")
        producer.send("a", b"x")
        producer.commit()
        caught.send("a", b"no")
        self.server.run("backup", self.tmp / "backup")
        producer.send("a", b"lost")
        self.server.stop()
        shutil.rmtree(self.tmp / "data/meta")
        restore = [self.server.command()[0], "restore", self.tmp / "backup", "--to", self.tmp / "data"]
        subprocess.run(restore, check=True, capture_output=True)
        self.crash(producer, caught)
        self.assertEqual([*producer.enlist("a", [1]), caught.end(True)], [t.UNKNOWN_MAPPING] * 2)
        renewed = t.Producer(self.c)
        self.assertNotEqual(renewed.id, producer.id)
        renewed.send("a", b"y")
        renewed.commit()
        wait_until(lambda: t.committed(self.c, "a") == [b"x", b"y"])

        self.server.stop()
        subprocess.run([*restore[:2], "--fence-producers", *restore[3:]], check=True, capture_output=True)
        self.crash(renewed)
        self.assertEqual(renewed.end(False), t.UNKNOWN_MAPPING)

    def test_they_can_be_turned_off(self):
        self.serve(**{"transactions.enable": False})
        settings = {"bootstrap.servers": self.server.address, "transactional.id": "t", "log_level": 0}
        with self.assertRaisesRegex(confluent_kafka.KafkaException, "transactions.enable") as caught:
            confluent_kafka.Producer(settings).init_transactions(60)
        self.assertTrue(caught.exception.args[0].fatal())


class ExactlyOnce(TransactionsTestCase):
    def test_a_copy_with_aborts_and_crashes_has_each_record_once(self):
        self.serve(3)
        p.create_topic(self.c, "out", 3)
        wanted = [str(i) for i in range(600)]
        for partition in range(3):
            p.produce(self.c, "a", wire.batch([value.encode() for value in wanted[partition::3]]), partition)
        common = {"bootstrap.servers": self.server.address, "log_level": 0, "reconnect.backoff.max.ms": 100}
        # librdkafka hangs in send_offsets_to_transaction if it bootstraps again while its only broker is down.
        common["metadata.recovery.strategy"] = "none"

        def start():
            producer = confluent_kafka.Producer({**common, "transactional.id": "copy"})
            producer.init_transactions(60)
            options = {"group.id": "g", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
            consumer = confluent_kafka.Consumer({**common, **options, "fetch.wait.max.ms": 20})
            consumer.assign([confluent_kafka.TopicPartition("a", partition) for partition in range(3)])
            return producer, consumer

        producer, consumer = start()
        copied, number = 0, 0
        while copied < len(wanted):
            number += 1
            records = consumer.consume(min(50, len(wanted) - copied), 60)
            producer.begin_transaction()
            for record in records:
                producer.produce("out", record.value(), partition=int(record.value()) // 3 % 3)
            self.assertEqual(producer.flush(60), 0)
            if number == 5:
                self.crash()
            positions = [one for one in consumer.position(consumer.assignment()) if one.offset >= 0]
            producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), 60)
            if number == 2:
                producer.abort_transaction(60)
            if number in (2, 8):
                consumer.close()
                producer, consumer = start()
            else:
                producer.commit_transaction(60)
                copied += len(records)
        consumer.close()
        self.assertEqual(sorted(kcat(self.server, "-C", "-t", "out", "-e").stdout.split(), key=int), wanted)
        self.assertEqual(len(self.server.run("read", "out", "--uncommitted").stdout.split()), len(wanted) + 100)


class WideTransactionsDeep(TransactionsTestCase):
    def test_a_thousand_partitions(self):
        self.serve(1000)
        producer = t.Producer(self.c)
        for value, commit in ((b"no", False), (b"x", True)):
            producer.send("a", value, partitions=range(1000))
            self.assertEqual(producer.end(commit), p.NONE)
        wait_until(lambda: self.read() == ["x"] * 1000)


if __name__ == "__main__":
    unittest.main()
