#!/usr/bin/env python3
"""Measures compaction by key. `--scale 0.05` is the short form.

speed     input per CPU second with 1 KiB records, beside Apache Kafka's cleaner; then catching up, beside Parquet
memory    the peak memory of one pass over 50 million keys
writes    segment bytes per byte produced, at the default ratio
produce   a producer's latency and rate at half of its full rate, with and without passes
idle      PUTs and metadata reads of 10,000 compacted partitions at rest
"""

import argparse
import base64
import json
import os
import random
import re
import statistics
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator
from typing import Any

import load
from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import producing, wire
from testlib.kafka.keyed_records import keyed_batch
from testlib.servers import apache_kafka

from crc32c import crc32c

MIB = 1 << 20
IN_FLIGHT = 5
COMPACT = {"cleanup.policy": "compact"}
MANUAL = ["--no-maintenance"]
THREADS = {"num.network.threads": None}
KEY_BYTES = 12


def batches(records: int, keys: int, value_bytes: int = load.RECORD_BYTES, per_batch: int = 250) -> Iterator[bytes]:
    """Random keys, or unique ones if `keys` is 0. Only the keys of a few prepared batches are replaced."""
    chance, mark, now = random.Random(1), b"#" * KEY_BYTES, int(time.time() * 1000)

    def prepare() -> list[bytes]:
        values = [base64.b64encode(chance.randbytes(value_bytes * 3 // 4)) for _ in range(per_batch)]
        return list(keyed_batch([(now, mark, value, []) for value in values]).split(mark))

    # More than a block or a row group, so that repeated values do not flatter compression.
    forms = [prepare() for _ in range(min(records // per_batch, 16 * MIB // (per_batch * (value_bytes + 20))))]
    for turn in range(records // per_batch):
        form = forms[turn % len(forms)]
        numbers = [chance.randrange(keys) for _ in range(per_batch)] if keys else range(turn * per_batch, records)
        batch = form[0] + b"".join([b"%012d%b" % pair for pair in zip(numbers, form[1:], strict=False)])
        yield batch[:17] + struct.pack(">I", crc32c(batch[21:])) + batch[21:]


def produce(broker: load.Broker, topic: str, source: Iterable[bytes], rate: float = 0) -> tuple[int, float]:
    """Returns the bytes, and the median time until an acknowledgement. `rate` is in bytes per second."""
    total, began = 0, time.monotonic()
    sent: list[float] = []
    waits: list[float] = []
    with wire.Connection(broker.address) as connection:

        def receive() -> None:
            if error := producing.first(connection.receive()).error_code:
                raise RuntimeError(f"Produce failed with the error code {error}")
            waits.append(time.monotonic() - sent[len(waits)])

        for batch in source:
            while len(sent) - len(waits) >= IN_FLIGHT or (
                rate and sent[len(waits) :] and total > rate * (time.monotonic() - began)
            ):
                receive()
            if rate:
                time.sleep(max(0.0, began + total / rate - time.monotonic()))
            sent.append(time.monotonic())
            connection.send("Produce", 8, **producing.request(topic, {0: batch}))
            total += len(batch)
        while len(waits) < len(sent):
            receive()
    return total, statistics.median(waits)


def catch_up(broker: load.Broker, topic: str, end: int) -> float:
    """Returns MiB/s."""
    offset, total, began = 0, 0, time.monotonic()
    with wire.Connection(broker.address) as connection:
        while offset < end:
            topics = [
                {"topic": topic, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": MIB}]}
            ]
            data = connection.call("Fetch", 12, max_wait_ms=500, min_bytes=1, topics=topics).responses[0].partitions[0]
            if data.error_code or not data.records:
                raise RuntimeError(f"the fetch at {offset} failed with the error code {data.error_code}")
            at = 0
            while at < len(data.records):
                base, size, delta = struct.unpack_from(">qi11xi", data.records, at)
                offset, at = base + delta + 1, at + 12 + size
            total += at
    return total / MIB / (time.monotonic() - began)


def clean(gateway: Any) -> tuple[list[Any], Any]:
    """Returns the outcomes of the command, and its resource usage."""
    command = [launcher.LAKESTREAM, "compact", "--keys", "--now", "--json", "--deployment", gateway.deployment]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        outcomes = [json.loads(line) for line in process.stdout or ()]
        _, status, usage = os.wait4(process.pid, 0)
    if status or any(outcome["outcome"] != "compacted" for outcome in outcomes):
        raise RuntimeError(f"the pass failed: {outcomes[:3]}")
    return outcomes, usage


def kafka_passes(kafka: Any) -> int:
    time.sleep(0.2)  # reading the log more often would compete with the cleaner
    return int(kafka.log().count("MB of log processed"))


def kafka_speed(records: int) -> float:
    """Input per CPU second of the second of two passes, which finds the JVM warm."""
    with apache_kafka.ApacheKafka({"log.cleaner.backoff.ms": 200}, jvm=("-Xmx1g",)) as kafka:
        broker = load.Broker("kafka", kafka, {"segment.bytes": str(max(MIB, records * load.RECORD_BYTES // 20))})
        for turn in (1, 2):
            topic = broker.new_topic(1)
            produce(broker, topic, batches(records, records // 2))
            cpu = broker.cpu_seconds()
            with wire.Connection(broker.address) as connection:
                change = {
                    "resource_type": 2,
                    "resource_name": topic,
                    "configs": [{"name": "cleanup.policy", "value": "compact"}],
                }
                connection.call("IncrementalAlterConfigs", 1, resources=[change])
            wait_until(lambda n=turn: kafka_passes(kafka) >= n, 600)
        return load.number(r"([\d,.]+) MB of log processed", kafka.log().replace(",", "")) / (
            broker.cpu_seconds() - cpu
        )


def speed(options: argparse.Namespace) -> None:
    records = int(1_000_000 * options.scale) // 250 * 250
    with launcher.Gateway(THREADS, arguments=MANUAL) as gateway:
        broker = load.Broker("gateway", gateway, COMPACT)
        topic = broker.new_topic(1)
        produce(broker, topic, batches(records, records // 2))
        gateway.run("compact", "--now")
        gateway.stop()
        parquet = catch_up(load.Broker("", gateway.start()), topic, records)
        (outcome,), usage = clean(gateway)
        gateway.stop()
        segments = catch_up(load.Broker("", gateway.start()), topic, records)
    rate = outcome["input_bytes"] / MIB / (usage.ru_utime + usage.ru_stime)
    print(
        f"speed: {rate:.0f} MiB of Parquet input per CPU second, removing {outcome['removed'] / outcome['records']:.0%}"
    )
    print(f"catch-up: {segments:.0f} MiB/s from segments, {parquet:.0f} from Parquet ({segments / parquet:.2f})")
    if not options.no_kafka:
        print(f"speed of Apache Kafka: {kafka_speed(records):.0f} MiB per CPU second")


def memory(options: argparse.Namespace) -> None:
    records = int(50_000_000 * options.scale) // 10_000 * 10_000 + 10_000
    with launcher.Gateway(THREADS, arguments=MANUAL) as gateway:
        broker = load.Broker("gateway", gateway, COMPACT)
        produce(broker, broker.new_topic(1), batches(records, 0, value_bytes=4, per_batch=10_000))
        (outcome,), usage = clean(gateway)
    if outcome["removed"] or outcome["records"] != records - 10_000:
        raise RuntimeError(f"one pass should keep all unique keys: {outcome}")
    print(f"memory: {usage.ru_maxrss / 1024:.0f} MiB for {outcome['records']:,} keys")


def eager_gateway() -> Any:
    return launcher.Gateway(THREADS | {"compaction.check.interval.ms": 200})


def passes(gateway: Any) -> list[int]:
    return [int(size) for size in re.findall(r"compacted by key .* segment_bytes=(\d+)", gateway.log())]


def writes(options: argparse.Namespace) -> None:
    records = int(1_000_000 * options.scale)
    for keys in (records // 20, records // 2, 0):
        with eager_gateway() as gateway:
            broker = load.Broker("gateway", gateway, COMPACT | {"segment.ms": "1", "segment.bytes": str(MIB)})
            total, _ = produce(
                broker, broker.new_topic(1), batches(records, keys), rate=records * 1024 / 10 / max(options.scale, 0.3)
            )
            # The gateway's last pass may still be running, and the command's passes are not in its log.
            sizes, state = [], "waiting"
            while state in ("waiting", "compacted"):
                time.sleep(0.2)
                last = json.loads(gateway.run("compact", "--keys", "--now", "--json").stdout)
                state = last["outcome"]
                sizes += [last["segment_bytes"]] if state == "compacted" else []
            sizes += passes(gateway)
        print(f"writes: {sum(sizes) / total:.2f} per byte in {len(sizes)} passes, with {keys or 'unique'} keys")


def produce_beside_passes(options: argparse.Namespace) -> None:
    records = int(1_000_000 * options.scale)
    source = list(batches(records, records // 10))
    rate = 0.0
    halves: list[tuple[str, dict[str, str]]] = [("half", {}), ("half, compacted", COMPACT | {"segment.ms": "1"})]
    for label, configs in [("full rate", dict[str, str]()), *halves, *halves]:
        with eager_gateway() as gateway:
            broker = load.Broker("gateway", gateway, configs)
            topic, began = broker.new_topic(1), time.monotonic()
            total, wait = produce(broker, topic, source, rate)
            achieved = total / (time.monotonic() - began)
            rate = rate or achieved / 2
            print(
                f"produce, {label}: {achieved / MIB:.0f} MiB/s, p50 {wait * 1000:.1f} ms, {len(passes(gateway))} passes"
            )


def idle(options: argparse.Namespace) -> None:
    partitions = int(10_000 * options.scale)

    def counts(gateway: Any) -> tuple[float, float]:
        samples = gateway.metrics().items()
        reads = r'lakestream_metadata_calls_total\{.*op="(read|scan|list)"'
        puts = r'lakestream_objects_calls_total\{.*op="(put|start_upload)"'
        return sum(v for k, v in samples if re.match(reads, k)), sum(v for k, v in samples if re.match(puts, k))

    # The first passes run one at a time, with about ten syncs each. Only calls are counted, so no disk is needed.
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as folder,
        launcher.Gateway(THREADS, deployment=f"{folder}/data", arguments=MANUAL) as gateway,
    ):
        # With a short grace period, the collector writes an object in each pass to read the store's clock.
        gateway.run("grace", "24h")
        topic = load.Broker("gateway", gateway, COMPACT).new_topic(partitions)
        with wire.Connection(gateway.address, timeout=300) as connection:
            for batch in batches(3, 1, per_batch=1):
                for first in range(0, partitions, 500):
                    some = dict.fromkeys(range(first, min(partitions, first + 500)), batch)
                    connection.call("Produce", 8, **producing.request(topic, some))
        clean(gateway)
        gateway.stop()
        gateway.arguments = []
        gateway.start()
        # Each job first visits every partition, so the first minutes are not idle.
        for minute in range(1, 5):
            before = counts(gateway)
            time.sleep(60)
            reads, puts = (now - then for now, then in zip(counts(gateway), before, strict=True))
            print(f"idle, minute {minute}: {reads / 60:.0f} metadata reads per second and {puts:.0f} PUTs", flush=True)


def main() -> None:
    rows = {"speed": speed, "memory": memory, "writes": writes, "produce": produce_beside_passes, "idle": idle}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("row", choices=[*rows, "all"])
    parser.add_argument("--scale", type=float, default=1, help="the share of the full work")
    parser.add_argument("--no-kafka", action="store_true", help="leave out Apache Kafka")
    options = parser.parse_args()
    for name, row in rows.items():
        if options.row in (name, "all"):
            row(options)


if __name__ == "__main__":
    main()
