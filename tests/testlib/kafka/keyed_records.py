"""Seeded workloads for compacted topics, and what must survive of them."""

import random

from testlib.kafka import wire
from testlib.kafka.producing import produce

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


def keyed_batch(records, codec=0, transactional=False, producer=(-1, -1, -1)):
    """`records` are (timestamp, key, value, headers). `producer` is its ID, epoch and first sequence."""
    builder = wire.DefaultRecordBatchBuilder(2, codec, transactional, *producer, 2**31)
    for i, record in enumerate(records):
        builder.append(i, *record)
    return bytes(builder.build())


def workload(seed, batches, keys=60, value_bytes=40):
    """Yields the records and the codec of each batch."""
    chance = random.Random(seed)
    for i in range(batches):
        records = []
        for _ in range(chance.choice((1, 1, 3, 12))):
            key = b"key-%d" % min(chance.randrange(keys), chance.randrange(keys))
            value = None if chance.random() < 0.15 else (b"%d " % chance.randrange(10**6) * value_bytes)[:value_bytes]
            headers = [("trace", b"%d" % i)] if chance.random() < 0.3 else []
            records.append((1_000_000 + 10 * i + chance.randrange(300), key, value, headers))
        yield records, chance.randrange(len(CODECS))


def write(connection, topic, batches, partition=0):
    """Returns the history: (offset, timestamp, key, value, headers) of each record."""
    history = []
    for records, codec in batches:
        response = produce(connection, topic, keyed_batch(records, codec), partition, version=9)
        assert response.error_code == 0, response
        history += [(response.base_offset + i, *record) for i, record in enumerate(records)]
    return history


def last_batch(key=b"last"):
    """The newest batch is never compacted. This one lets all before it be."""
    return [([(1_000_000, key, b"", [])], 0)]


def survivors(history, end, tombstones=True):
    """What is left once the offsets below `end` are compacted."""
    latest = {record[2]: record for record in history if record[0] < end}
    kept = [record for record in latest.values() if tombstones or record[3] is not None]
    return sorted(kept) + [record for record in history if record[0] >= end]


def consume(connection, topic, offset=0, limit=1 << 20, partition=0):
    """Reads up to the last stable offset as a consumer does, and fails if a fetch makes no progress."""
    found = []
    while True:
        wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": limit}
        topics = [{"topic": topic, "partitions": [wanted]}]
        response = connection.call("Fetch", 12, max_wait_ms=0, isolation_level=1, topics=topics)
        data = response.responses[0].partitions[0]
        assert data.error_code == 0, data
        if offset >= data.last_stable_offset:
            return found
        before, batches = offset, wire.MemoryRecords(data.records or b"")
        while batches.has_next():
            batch = batches.next_batch()
            assert batch.validate_crc()
            records = [] if batch.is_control_batch else [r for r in batch if r.offset >= offset]
            found += [(r.offset, r.timestamp, r.key, r.value, list(r.headers)) for r in records]
            offset = max(offset, batch.last_offset + 1)
        assert offset > before, f"the fetch at {offset} made no progress"
