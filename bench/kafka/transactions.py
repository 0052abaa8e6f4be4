#!/usr/bin/env python3
"""Measures transactions on an embedded deployment. $LAKESTREAM names the command; $TMPDIR is the disk under test.

Each comparison alternates its two sides and prints the medians of the rounds. The defaults take about two minutes.
"""

import argparse
import contextlib
import json
import random
import statistics
import struct
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import producing, transacting, wire
from testlib.servers.apache_kafka import ApacheKafka

import confluent_kafka
from kafka.record.util import calc_crc32c

PARTITIONS = 16
GROWTH_PARTITIONS, GROWTH_IDS = 2, 200
VALUE = bytes(range(256)) * 4


def compare(title: str, rounds: int, sides: dict[str, Callable[[], float]]) -> None:
    results: dict[str, list[float]] = {name: [] for name in sides}
    for _ in range(rounds):
        for name, measure in sides.items():
            results[name].append(measure())
    medians = [statistics.median(values) for values in results.values()]
    figures = "; ".join(f"{name} {median:,.2f}" for name, median in zip(sides, medians, strict=True))
    print(f"{title}: {figures}; ratio {medians[0] / medians[1]:.2f}", flush=True)


def new_topic(connection: Any, partitions: int) -> str:
    name = f"t{time.time_ns()}"
    producing.create_topic(connection, name, partitions)
    return name


def total(gateway: Any, name: str, *labels: str) -> float:
    samples = gateway.metrics().items()
    return float(sum(v for key, v in samples if key.startswith(name) and any(label in key for label in labels or [""])))


def produce(gateway: Any, seconds: float, transactional: bool, puts: list[float]) -> float:
    """Returns MiB/s, and adds the PUTs per second to `puts`. The producer commits or flushes every 100 ms."""
    with wire.Connection(gateway.address) as connection:
        topic = new_topic(connection, PARTITIONS)
    settings: dict[str, Any] = {"bootstrap.servers": gateway.address, "enable.idempotence": True, "log_level": 0}
    producer = confluent_kafka.Producer(settings | ({"transactional.id": topic} if transactional else {}))
    producer.list_topics(topic, 60)
    if transactional:
        producer.init_transactions(60)
        producer.begin_transaction()
    # An idempotent producer gets its ID only now, and the gateway claims the partitions.
    for partition in range(PARTITIONS):
        producer.produce(topic, VALUE, partition=partition)
    producer.commit_transaction(60) if transactional else producer.flush(60)
    objects = total(gateway, "lakestream_writer_objects_total")
    sent, start = 0, time.monotonic()
    while (now := time.monotonic()) < start + seconds:
        if transactional:
            producer.begin_transaction()
        while time.monotonic() < now + 0.1 and len(producer) < 50_000:
            for partition in range(PARTITIONS):
                producer.produce(topic, VALUE, partition=partition)
            sent += PARTITIONS
        producer.commit_transaction(60) if transactional else producer.flush(60)
    elapsed = time.monotonic() - start
    puts.append((total(gateway, "lakestream_writer_objects_total") - objects) / elapsed)
    with wire.Connection(gateway.address) as connection:
        ends = [transacting.fetch(connection, topic, partition=i, max_bytes=1) for i in range(PARTITIONS)]
        assert sum(end.last_stable_offset for end in ends) == PARTITIONS + sent
        connection.call("DeleteTopics", 5, topic_names=[topic], timeout_ms=60000)
    return sent * len(VALUE) / elapsed / 2**20


def throughput(gateway: Any, options: argparse.Namespace) -> None:
    puts: tuple[list[float], list[float]] = [], []
    sides = {
        "transactional": lambda: produce(gateway, options.seconds, True, puts[0]),
        "idempotent": lambda: produce(gateway, options.seconds, False, puts[1]),
    }
    compare("MiB/s, committing every 100 ms", options.rounds, sides)
    print(f"PUTs per second: {statistics.median(puts[0]):.1f} and {statistics.median(puts[1]):.1f}")


def billed(_: Any, options: argparse.Namespace) -> None:
    """The same with S3's budget of PUTs. On a disk they are free, and one starts whenever none is in flight."""
    with tempfile.TemporaryDirectory() as folder:
        roots = "".join(f'{root} = "file://{folder}/{root}"\n' for root in ("wal", "compacted"))
        config = Path(folder) / "lake.toml"
        config.write_text(f'metadata = "lmdb://{folder}/meta"\n{roots}[writer]\nput_budget_per_second = 10\n')
        with launcher.Gateway(deployment=config) as gateway:
            print("with a budget of 10 PUTs per second:")
            throughput(gateway, options)


def median_ms(prepare: Callable[[], object], call: Callable[[], object]) -> float:
    times = []
    for _ in range(30):
        prepare()
        start = time.monotonic()
        call()
        times.append(time.monotonic() - start)
    return 1000 * statistics.median(times)


def commit_ms(address: str) -> float:
    with wire.Connection(address) as connection:
        topic = new_topic(connection, PARTITIONS)
    producer = confluent_kafka.Producer({"bootstrap.servers": address, "transactional.id": topic, "log_level": 0})
    producer.init_transactions(60)

    def prepare() -> None:
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce(topic, VALUE, partition=partition)
        producer.flush(60)

    return median_ms(prepare, lambda: producer.commit_transaction(60))


def offset_commit_ms(address: str) -> float:
    with wire.Connection(address) as connection:
        topic = new_topic(connection, 1)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": address, "group.id": topic, "log_level": 0})

    def commit() -> None:
        consumer.commit(offsets=[confluent_kafka.TopicPartition(topic, 0, time.time_ns())], asynchronous=False)

    with contextlib.closing(consumer):
        return median_ms(lambda: None, commit)


def latency(gateway: Any, options: argparse.Namespace) -> None:
    title = f"p50 in ms with {PARTITIONS} partitions"
    commit = {"commit": lambda: commit_ms(gateway.address)}
    compare(title, options.rounds, commit | {"OffsetCommit": lambda: offset_commit_ms(gateway.address)})
    if options.kafka:
        with ApacheKafka({"log.flush.interval.messages": 1}) as kafka:
            commit_ms(kafka.address)
            compare(title, options.rounds, commit | {"Kafka with fsync": lambda: commit_ms(kafka.address)})


def consume(connection: Any, topic: str, committed: bool, expected: int, seconds: float) -> float:
    """Returns thousands of offsets per second. One pass is too short to measure, so it is repeated."""
    offset, records, passed, start = 0, 0, 0, time.monotonic()
    while True:
        data = transacting.fetch(connection, topic, offset, max_bytes=1 << 20, committed=committed)
        at = 0
        while at < len(data.records or b""):
            base, size, flags, delta = struct.unpack_from(">qi5x4xhi", data.records, at)
            offset, at = base + delta + 1, at + 12 + size
            records += 0 if flags & 0x20 else delta + 1
        if offset >= data.last_stable_offset:
            assert records == expected, records
            offset, records, passed = 0, 0, passed + offset
            if (elapsed := time.monotonic() - start) >= seconds:
                return passed / elapsed / 1000


def reading(gateway: Any, options: argparse.Namespace) -> None:
    with wire.Connection(gateway.address) as connection:
        topic = new_topic(connection, 1)
        producer = transacting.Producer(connection, topic)
        for number in range(500):
            producer.send(topic, *[VALUE] * 100)
            assert producer.end(number % 10 != 0) == 0
        sides = {
            "read_committed": lambda: consume(connection, topic, True, 45_000, options.seconds),
            "read_uncommitted": lambda: consume(connection, topic, False, 50_000, options.seconds),
        }
        compare("thousand offsets/s, one transaction in ten aborted", options.rounds, sides)


class Lane:
    """One transactional ID on its own connection. It patches encoded requests, because the codec is too slow."""

    def __init__(self, connection: Any, topic: str, number: int) -> None:
        self.connection = connection
        producer = transacting.Producer(connection, f"{topic}-{number}")
        self.identity = struct.pack(">qh", producer.id, producer.epoch)
        request = producer.request(topic, [b"x"], [number % GROWTH_PARTITIONS])
        self.batch = request["topic_data"][0]["partition_data"][0]["records"]
        body = wire.encode("ProduceRequest", 12, request)
        self.produce = wire.frame(wire.request_header("Produce", 12) + body).split(self.batch)
        body = wire.encode("EndTxnRequest", 5, producer.identity())
        self.end = wire.frame(wire.request_header("EndTxn", 5) + body)[: -len(self.identity) - 2]
        self.error_at = 12 + len(topic)

    def send_batch(self) -> None:
        now = struct.pack(">q", time.time_ns() // 10**6)
        checked = self.batch[21:27] + now + now + self.identity + self.batch[53:]
        crc = struct.pack(">I", calc_crc32c(checked))
        self.connection.send_raw(self.produce[0] + self.batch[:17] + crc + checked + self.produce[1])

    def send_end(self, commit: bool) -> None:
        """Waits for the batch first."""
        while (error := struct.unpack_from(">h", self.connection.receive_frame(), self.error_at)[0]) != 0:
            assert error == producing.NOT_LEADER, error
            self.send_batch()
        self.connection.send_raw(self.end + self.identity + bytes([commit, 0]))

    def await_end(self) -> None:
        error, self.identity = struct.unpack_from(">h10s", self.connection.receive_frame(), 9)
        assert error == 0, error


def print_state(gateway: Any, title: str) -> None:
    """The garbage collector's list holds the objects that await its grace period, so its size follows the rate."""
    listed = gateway.run("inspect", "meta", "--keys", "", "--json").stdout.splitlines()
    sizes = {record["key"]: len(record["key"]) + record["value_size"] for record in map(json.loads, listed)}

    def amount(*parts: str) -> str:
        chosen = [size for key, size in sizes.items() if any(part in key for part in parts)]
        return f"{len(chosen):,} keys, {sum(chosen):,} B"

    print(
        f"{title}: heap {gateway.memory_mib('RssAnon'):.0f} MiB, RSS {gateway.memory_mib():.0f} MiB;"
        f" metadata {amount('')}; of transactions {amount('/ledger', '/hidden-', '/transactions/')};"
        f" of garbage collection {amount('/gc/')}",
        flush=True,
    )


def growth(_: Any, options: argparse.Namespace) -> None:
    """Many IDs run one-record transactions, of which a tenth abort. Records are retained for a second."""
    settings = {"compaction.check.interval.ms": 1000, "log.retention.check.interval.ms": 1000}
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
        gateway = stack.enter_context(launcher.Gateway(settings, deployment=Path(folder) / "data"))
        connections = [stack.enter_context(wire.Connection(gateway.address)) for _ in range(GROWTH_IDS)]
        producing.create_topic(connections[0], "growth", GROWTH_PARTITIONS, {"retention.ms": "1000"})
        lanes = [Lane(connection, "growth", number) for number, connection in enumerate(connections)]
        chance = random.Random(1)
        done, start = 0, time.monotonic()
        for tenth in range(1, 11):
            while done < options.transactions * tenth // 10:
                for lane in lanes:
                    lane.send_batch()
                for lane in lanes:
                    lane.send_end(chance.random() >= 0.1)
                for lane in lanes:
                    lane.await_end()
                done += len(lanes)
            print_state(gateway, f"{done:,} transactions in {time.monotonic() - start:.0f} s")

        def retained() -> int:
            wanted = [{"partition_index": i, "timestamp": -2} for i in range(GROWTH_PARTITIONS)]
            response = connections[0].call("ListOffsets", 7, topics=[{"name": "growth", "partitions": wanted}])
            return done - int(sum(partition.offset for partition in response.topics[0].partitions))

        wait_until(lambda: retained() == 0, 120)
        print_state(gateway, "after retention")
        if options.settle:
            time.sleep(options.settle)
            print_state(gateway, f"{options.settle:.0f} s later")


def overhead(gateway: Any, options: argparse.Namespace) -> None:
    if options.baseline is None:
        return
    launcher.LAKESTREAM = options.baseline
    with launcher.Gateway() as earlier:
        sides = {
            "this build": lambda: produce(gateway, options.seconds, False, []),
            "baseline": lambda: produce(earlier, options.seconds, False, []),
        }
        compare("MiB/s without transactions", options.rounds, sides)


def main() -> None:
    shapes = {shape.__name__: shape for shape in (throughput, billed, latency, reading, growth, overhead)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", help=f"of {', '.join(shapes)} (default: all)")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="of each round of producing or reading")
    parser.add_argument("--transactions", type=int, default=50_000, help="for growth")
    parser.add_argument("--settle", type=float, default=0, help="for growth: seconds to wait for garbage collection")
    parser.add_argument("--kafka", action="store_true", help="compare the latency with Apache Kafka's")
    parser.add_argument("--baseline", help="for overhead: a command that was built without transactions")
    options = parser.parse_args()
    for name in options.shapes or shapes:
        with launcher.Gateway() as gateway:
            shapes[name](gateway, options)


if __name__ == "__main__":
    main()
