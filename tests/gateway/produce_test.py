"""Produce: validation, acknowledgement modes, limits, and producer IDs."""

import gzip
import struct
import unittest
import uuid

from testlib.common import now_ms, wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import Gateway, kcat

from kafka.record.util import calc_crc32c

BASE_OFFSET, MAGIC, ATTRIBUTES, LAST_OFFSET_DELTA, MAX_TIMESTAMP, RECORD_COUNT, RECORDS = 0, 16, 21, 23, 35, 57, 61


def sealed(batch):
    """The batch with its length and checksum set."""
    body = batch[ATTRIBUTES:]
    return batch[:8] + struct.pack(">i", len(batch) - 12) + batch[12:17] + struct.pack(">I", calc_crc32c(body)) + body


def patched(batch, at, layout, value):
    return sealed(batch[:at] + struct.pack(layout, value) + batch[at + struct.calcsize(layout) :])


class ProduceTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.gateway = cls.enterClassContext(Gateway(settings={"max.uncompressed.batch.bytes": 4 << 20}))

    def setUp(self):
        self.c = self.enterContext(wire.Connection(self.gateway.address))
        self.topic = self._testMethodName

    def create(self, partitions=1, configs=None):
        return p.create_topic(self.c, self.topic, partitions, configs)

    def produce(self, records, **options):
        return p.produce(self.c, self.topic, records, **options)

    def values(self, partition=0):
        return p.values(self.c, self.topic, partition)

    def test_every_version_and_codec(self):
        topic_id, expected = self.create(), []
        for version in range(3, 14):
            for codec in wire.CODECS:
                batch = [f"{version} {codec}".encode() * size for size in (1, 40_000 if version == 13 else 40)]
                fields = p.request(self.topic, {0: wire.batch(batch, compression=codec)})
                fields["topic_data"][0]["topic_id"] = topic_id
                result = p.first(self.c.call("Produce", version, **fields))
                if codec == "zstd" and version < 7:
                    self.assertEqual(result.error_code, p.UNSUPPORTED_COMPRESSION)
                    continue
                self.assertEqual(
                    (result.error_code, result.base_offset, result.log_append_time_ms), (0, len(expected), -1)
                )
                expected += batch
        self.assertEqual(self.values(), expected)

    def test_invalid_batches_store_nothing(self):
        self.create(configs={"max.message.bytes": "1000"})
        good = wire.batch([b"a", b"b"])
        cases = {
            "empty": (b"", p.INVALID_RECORD),
            "truncated": (good[:-1], p.INVALID_RECORD),
            "two batches": (good + good, p.INVALID_RECORD),
            "negative length": (good[:8] + b"\xff" * 4 + good[12:], p.CORRUPT_MESSAGE),
            "checksum": (good[:-1] + b"\x7f", p.CORRUPT_MESSAGE),
            "magic 1": (patched(good, MAGIC, "b", 1), p.INVALID_RECORD),
            "magic 3": (patched(good, MAGIC, "b", 3), p.CORRUPT_MESSAGE),
            "base offset": (patched(good, BASE_OFFSET, ">q", 5), p.INVALID_RECORD),
            "count and delta differ": (patched(good, RECORD_COUNT, ">i", 3), p.INVALID_RECORD),
            "too few records": (
                patched(patched(good, RECORD_COUNT, ">i", 3), LAST_OFFSET_DELTA, ">i", 2),
                p.INVALID_RECORD,
            ),
            "trailing bytes": (sealed(good + b"\0"), p.INVALID_RECORD),
            "not gzip": (patched(good, ATTRIBUTES, ">h", 1), p.INVALID_RECORD),
            "unknown codec": (patched(good, ATTRIBUTES, ">h", 7), p.INVALID_RECORD),
            "log append time": (patched(good, ATTRIBUTES, ">h", 0x08), p.INVALID_TIMESTAMP),
            "transactional": (patched(good, ATTRIBUTES, ">h", 0x10), p.INVALID_RECORD),
            "control": (patched(good, ATTRIBUTES, ">h", 0x20), p.INVALID_RECORD),
            "no sequence": (wire.batch([b"a"], producer_id=1, epoch=0), p.INVALID_RECORD),
            "too large": (wire.batch([bytes(1000)]), p.MESSAGE_TOO_LARGE),
        }
        for name, (records, error) in cases.items():
            with self.subTest(name):
                result = self.produce(records)
                self.assertEqual((result.error_code, result.base_offset), (error, -1))
                self.assertTrue(result.error_message)
        self.assertEqual(self.produce(good, acks=2).error_code, p.INVALID_ACKS)
        self.assertEqual(self.produce(good, acks=1).base_offset, 0)

    def test_a_compression_bomb_is_too_large(self):
        self.create()
        header = wire.batch([b"a"])[:RECORDS]
        bomb = patched(header + gzip.compress(bytes(16 << 20)) * 60, ATTRIBUTES, ">h", 1)
        self.assertEqual(self.produce(bomb).error_code, p.MESSAGE_TOO_LARGE)
        self.assertEqual(self.produce(wire.batch([bytes(3 << 20)], compression="gzip")).base_offset, 0)

    def test_record_errors_name_the_records(self):
        self.create(configs={"cleanup.policy": "compact", "message.timestamp.before.max.ms": "600000"})
        result = self.produce(wire.batch([b"a", b"b", b"c"], keys=[None, b"k", None]))
        self.assertEqual((result.error_code, [e.batch_index for e in result.record_errors]), (p.INVALID_RECORD, [0, 2]))
        times = [now_ms(), now_ms() + 7_200_000, 5]
        result = self.produce(wire.batch([b"a"] * 3, keys=[b"k"] * 3, timestamps=times))
        self.assertEqual(
            (result.error_code, [e.batch_index for e in result.record_errors]), (p.INVALID_TIMESTAMP, [1, 2])
        )
        self.assertEqual(self.values(), [])

    def test_error_messages_are_limited(self):
        self.create(partitions=30, configs={"cleanup.policy": "compact"})
        fields = p.request(self.topic, dict.fromkeys(range(30), wire.batch([b""] * 1500)))
        results = self.c.call("Produce", 9, **fields).responses[0].partition_responses
        self.assertEqual({result.error_code for result in results}, {p.INVALID_RECORD})
        self.assertEqual([len(result.record_errors) for result in results], [1000] * 10 + [0] * 20)

    def test_a_missing_max_timestamp_is_set(self):
        self.create()
        self.produce(patched(wire.batch([b"a", b"b"], timestamps=[2000, 1000]), MAX_TIMESTAMP, ">q", -1))
        wanted = [{"topic": self.topic, "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
        stored = self.c.call("Fetch", 11, topics=wanted).responses[0].partitions[0].records
        self.assertEqual(struct.unpack_from(">q", stored, MAX_TIMESTAMP), (2000,))
        self.assertEqual([record.timestamp for record in wire.records(stored)], [2000, 1000])

    def test_log_append_time(self):
        self.create(configs={"message.timestamp.type": "LogAppendTime"})
        batch = wire.batch(
            [b"a" * 99] * 2, timestamps=[1, 2**50], compression="lz4", producer_id=1, epoch=0, sequence=0
        )
        before = now_ms()
        stamp = self.produce(batch).log_append_time_ms
        self.assertTrue(before <= stamp <= now_ms())
        self.assertEqual(self.produce(batch).log_append_time_ms, stamp)
        self.assertEqual([(r.timestamp, r.timestamp_type) for r in p.read_all(self.c, self.topic)], [(stamp, 1)] * 2)

    def test_partitions_fail_independently(self):
        self.create(2)
        good = wire.batch([b"a"])
        fields = p.request(self.topic, {0: b"junk", 1: good, 2: good, -1: good})
        fields["topic_data"].append({"name": "absent", "partition_data": [{"index": 0, "records": good}]})
        errors = [[r.error_code for r in t.partition_responses] for t in self.c.call("Produce", 9, **fields).responses]
        self.assertEqual(errors, [[p.INVALID_RECORD, 0, p.UNKNOWN_TOPIC, p.UNKNOWN_TOPIC], [p.UNKNOWN_TOPIC]])
        self.assertEqual((self.values(0), self.values(1)), ([], [b"a"]))
        fields["topic_data"] = [{"topic_id": uuid.UUID(int=7), "partition_data": [{"index": 0, "records": good}]}]
        self.assertEqual(p.first(self.c.call("Produce", 13, **fields)).error_code, p.UNKNOWN_TOPIC_ID)

    def test_pipelined_requests_keep_their_order(self):
        self.create()
        # Some are validated on another thread, which must not let later ones overtake.
        expected = [b"%d" % i * (200_000 if i % 10 == 0 else 1) for i in range(100)]
        for value in expected:
            self.c.send("Produce", 9, **p.request(self.topic, {0: wire.batch([value], compression="zstd")}))
        self.assertEqual([p.first(self.c.receive()).base_offset for _ in expected], list(range(100)))
        self.assertEqual(self.values(), expected)

    def test_acks_zero(self):
        self.create()
        expected = [b"%d" % i for i in range(200)]
        with wire.Connection(self.gateway.address) as hurried:
            for value in expected:
                hurried.send("Produce", 9, **p.request(self.topic, {0: wire.batch([value])}, acks=0))
        wait_until(lambda: self.values() == expected)
        self.c.send("Produce", 9, **p.request(self.topic, {5: wire.batch([b"a"])}, acks=0))
        self.assertTrue(self.c.is_closed())

    def test_kcat(self):
        self.create()
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            options = ("-z", codec, "-X", "enable.idempotence=true")
            kcat(self.gateway, "-P", "-t", self.topic, *options, input=f"{codec * 50}\n")
        self.assertEqual(self.values(), [codec * 50 for codec in (b"none", b"gzip", b"snappy", b"lz4", b"zstd")])

    def test_producer_ids(self):
        def init(**fields):
            return self.c.call("InitProducerId", 4, **{"transactional_id": None, **fields})

        one = init()
        two = init(producer_id=one.producer_id, producer_epoch=0)
        self.assertEqual((one.error_code, one.producer_epoch, two.error_code, two.producer_epoch), (0, 0, 0, 0))
        self.assertNotEqual(one.producer_id, two.producer_id)
        self.assertEqual(init(producer_id=5).error_code, p.INVALID_REQUEST)
        self.assertEqual(init(transactional_id="").error_code, p.INVALID_REQUEST)


if __name__ == "__main__":
    unittest.main()
