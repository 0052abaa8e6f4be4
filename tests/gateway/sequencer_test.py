"""Idempotent producers: no duplicate, gap or reordering across retries, restarts and failover."""

import random
import time
import unittest
from pathlib import Path

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.kafka.producer_load import Load
from testlib.launcher import GatewayTest

# One PUT is allowed; later appends stay queued until they fill an object.
STALLED_WRITER = (
    '[writer]\nstaging = false\nput_budget_per_second = 0.001\nlinger_max = "1000s"\ntarget_object_bytes = 100000\n'
)


class SequencerTest(GatewayTest):
    def start(self, partitions=1, **options):
        self.g = self.gateway(**options)
        self.addCleanup(self.g.kill)  # quicker than a drain
        self.c = self.connect(self.g)
        p.create_topic(self.c, "t", partitions)

    def connect(self, gateway):
        return self.enterContext(wire.Connection(gateway.address))

    def restart(self, kill):
        self.g.kill() if kill else self.g.stop()
        self.g.start()
        self.c = self.connect(self.g)

    def send(self, producer, sequence, count=1, epoch=0, partition=0):
        """Returns the base offset, or the negated error code."""
        result = p.produce(self.c, "t", p.numbered(producer, sequence, count, epoch), partition)
        return -result.error_code or result.base_offset

    def producers(self):
        (result,) = (
            self.c.call("DescribeProducers", 0, topics=[{"name": "t", "partition_indexes": [0]}]).topics[0].partitions
        )
        self.assertEqual(result.error_code, p.NONE)
        return [(state.producer_id, state.producer_epoch, state.last_sequence) for state in result.active_producers]

    def configuration(self, settings):
        path = Path(self.tmp) / "lakestream.toml"
        roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
        path.write_text(f'metadata = "lmdb://{self.tmp}/meta"\n{roots}{settings}')
        return str(path)

    def test_a_batch_behind_one_that_never_reaches_the_sequencer_is_retriable(self):
        self.start()
        self.assertEqual(self.send(1, 0), 0)
        # The partition knows producer 1, but not producer 2.
        for producer in (1, 2):
            damaged = p.numbered(producer, 1)[:-1] + b"?"
            for _ in range(3):
                self.assertEqual(p.produce(self.c, "t", damaged).error_code, p.CORRUPT_MESSAGE)
                self.assertEqual(self.send(producer, 2), -p.NOT_LEADER)
        self.assertEqual([self.send(1, 1), self.send(1, 2)], [1, 2])

    def test_sequence_rules(self):
        self.start()
        self.assertEqual([self.send(1, 2 * i, 2) for i in range(6)], [0, 2, 4, 6, 8, 10])
        self.assertEqual([self.send(1, 2 * i, 2) for i in range(6)], [-p.OUT_OF_ORDER, 2, 4, 6, 8, 10])
        self.assertEqual(self.send(1, 10, 1), -p.OUT_OF_ORDER)
        for gap in ({"sequence": 13}, {"sequence": 12, "epoch": 1}):
            self.assertEqual([self.send(1, **gap), self.send(1, **gap)], [-p.NOT_LEADER, -p.OUT_OF_ORDER])
        self.assertEqual(self.send(1, 0, epoch=1), 12)
        self.assertEqual(self.send(1, 10, 2), -p.OLD_EPOCH)
        self.assertEqual(self.send(2, 0), 13)
        self.assertEqual(self.producers(), [(1, 1, 0), (2, 0, 0)])
        self.assertEqual(len(p.values(self.c, "t")), 14)

    def test_an_unknown_producer_starts_at_its_earliest_batch(self):
        self.start()
        # Batch 0 was lost on its way, and 1 and 2 were pipelined behind it.
        self.assertEqual(
            [self.send(1, sequence) for sequence in (1, 2, 0, 1, 2)], [-p.NOT_LEADER, -p.NOT_LEADER, 0, 1, 2]
        )
        # This one has written to a deleted topic of the same name, and its sequence is about to wrap.
        last = 2**31 - 1
        self.assertEqual([self.send(2, sequence) for sequence in (last, last, 0)], [-p.NOT_LEADER, 3, 4])

    def test_a_copy_on_another_open_connection_is_no_retry_of_an_unknown_producer(self):
        self.start()
        abandoned, live = self.c, self.connect(self.g)
        live.call("ApiVersions", 0)
        # Batch 0 has failed on both connections.
        for connection in (live, abandoned):
            self.c = connection
            self.assertEqual(self.send(1, 1), -p.NOT_LEADER)
        self.c = live
        self.assertEqual([self.send(1, 0), self.send(1, 1)], [0, 1])

    def test_an_unknown_producer_may_reconnect_before_it_retries(self):
        self.start()
        self.assertEqual(self.send(1, 7), -p.NOT_LEADER)
        self.c = self.connect(self.g)
        self.assertEqual(self.send(1, 7), 0)

    def test_retries_join_appends_in_flight(self):
        self.start(deployment=self.configuration(STALLED_WRITER))
        self.assertEqual(self.send(1, 0), 0)
        retrying = self.connect(self.g)
        for connection in (self.c, retrying):
            for sequence in range(1, 6):
                connection.send("Produce", 9, **p.request("t", {0: p.numbered(1, sequence)}))
        wait_until(lambda: p.metric(self.g, 'produce_batches_total{outcome="duplicate"}') == 5)
        self.assertEqual(p.produce(self.connect(self.g), "t", wire.batch([bytes(100_000)])).base_offset, 6)
        for connection in (self.c, retrying):
            self.assertEqual([p.first(connection.receive()).base_offset for _ in range(5)], [1, 2, 3, 4, 5])

    def test_state_survives_restarts(self):
        self.start()
        for turn, kill in enumerate((True, False, True)):
            batches = range(5 * turn, 5 * turn + 5)
            self.assertEqual([self.send(1, sequence) for sequence in batches], list(batches))
            issued = self.c.call("InitProducerId", 4, transactional_id=None).producer_id
            self.restart(kill)
            self.assertGreater(self.c.call("InitProducerId", 4, transactional_id=None).producer_id, issued)
            self.assertEqual(self.producers(), [(1, 0, batches[-1])])
            self.assertEqual([self.send(1, sequence) for sequence in batches], list(batches))
            self.assertEqual(p.metric(self.g, "sequencer_replays_total"), int(kill))
        self.assertEqual(len(p.values(self.c, "t")), 15)

    def test_state_survives_deleted_records(self):
        self.start()
        self.assertEqual([self.send(1, 0), self.send(1, 1), self.send(2, 0)], [0, 1, 2])
        wanted = [{"name": "t", "partitions": [{"partition_index": 0, "offset": -1}]}]
        self.assertEqual(
            self.c.call("DeleteRecords", 2, topics=wanted, timeout_ms=60000).topics[0].partitions[0].low_watermark, 3
        )
        self.restart(kill=True)
        self.assertEqual(self.send(2, 0), 2)
        # Producer 1 is forgotten if maintenance has removed its batches, and then has to retry once.
        self.assertEqual(max(self.send(1, 2), self.send(1, 2)), 3)

    def test_state_is_recovered_from_compacted_files(self):
        self.start()
        self.assertEqual([self.send(1, sequence) for sequence in range(3)], [0, 1, 2])
        self.g.kill()
        self.g.run("compact", "--now")
        self.g.start()
        self.c = self.connect(self.g)
        self.assertEqual([self.send(1, sequence) for sequence in range(4)], [0, 1, 2, 3])

    def test_a_deleted_topic_leaves_no_sequencer(self):
        self.start(3)
        self.assertEqual([self.send(1, 0, partition=i) for i in range(3)], [0, 0, 0])
        self.assertEqual(self.c.call("DeleteTopics", 5, topic_names=["t"], timeout_ms=60000).responses[0].error_code, 0)
        self.assertEqual(self.send(1, 1), -p.UNKNOWN_TOPIC)
        wait_until(lambda: p.metric(self.g, "sequencers") == 0)

    def test_handover_needs_no_replay(self):
        self.start(32)
        self.assertEqual([self.send(1, 0, partition=i) for i in range(32)], [0] * 32)
        second = self.gateway(deployment=self.g.deployment)
        p.await_cluster([self.g, second])
        moved = [i for i, port in p.leaders(second, "t").items() if port == second.port]
        wait_until(lambda: p.metric(self.g, "sequencers") == 32 - len(moved))
        self.assertEqual(self.send(1, 1, partition=moved[0]), -p.NOT_LEADER)
        self.assertEqual(p.produce(self.c, "t", wire.batch([b"plain"]), moved[0]).base_offset, 1)
        self.g.stop()
        p.await_cluster([second])
        self.c = self.connect(second)
        self.assertEqual([self.send(1, 0, partition=i) for i in range(32)], [0] * 32)
        self.assertEqual(self.send(1, 1, partition=moved[0]), 2)
        self.addCleanup(second.kill)
        self.assertEqual(p.metric(second, "sequencer_replays_total"), 0)


class KillLoopTestCase(GatewayTest):
    def kill_in_turn(self, kills, partitions):
        gateways = [self.gateway(), self.gateway()]
        for gateway in gateways:
            self.addCleanup(gateway.kill)
        with wire.Connection(gateways[0].address) as connection:
            p.create_topic(connection, "t", partitions)
        p.await_cluster(gateways)
        load = Load(",".join(g.address for g in gateways), partitions)
        self.addCleanup(load.finish)
        chance, stalls, busy_kills = random.Random(1), [], 0
        for turn in range(kills):
            victim = gateways[turn % 2]
            wait_until(lambda victim=victim: p.metric(victim, "produce_records_total") > 200)
            time.sleep(chance.uniform(0, 0.05))
            busy_kills += len(load.producer) > 0
            victim.kill()
            stalls.append(load.await_progress())
            victim.start()
        load.finish()
        print(
            f"{load.sent} records, {busy_kills} of {kills} kills in flight, failover in",
            *(f"{s:.2f}" for s in stalls),
            "s",
        )
        self.assertGreaterEqual(busy_kills, kills * 3 // 4)
        self.assertEqual(load.errors, [])
        reader = self.enterContext(wire.Connection(gateways[0].address))
        for partition in range(partitions):
            expected = list(enumerate(b"%d" % i for i in range(partition, load.sent, partitions)))
            self.assertEqual([(r.offset, r.value) for r in p.read_all(reader, "t", partition)], expected)
            self.assertEqual(load.acknowledged[partition], expected)


class KillLoop(KillLoopTestCase):
    def test_kills(self):
        self.kill_in_turn(kills=4, partitions=8)


class KillLoopDeep(KillLoopTestCase):
    def test_kills(self):
        self.kill_in_turn(kills=60, partitions=40)


if __name__ == "__main__":
    unittest.main()
