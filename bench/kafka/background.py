#!/usr/bin/env python3
"""Measures what clients feel of maintenance and of a reader that catches up, beside Apache Kafka or another build.

Latencies are end to end, with librdkafka at 2,000 records/s. Each measurement has a new gateway.
$LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import argparse
import concurrent.futures
import contextlib
import gc
import os
import shutil
import signal
import statistics
import struct
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from backlog import Backlog, batches
from compare import BROKER_JVM, GATEWAY_SETTINGS, KAFKA_SETTINGS
from load import RECORD_BYTES, Broker, print_figures
from testlib import launcher
from testlib.servers import apache_kafka

import confluent_kafka

PARTS = ["repacking", "lasting", "catch-up", "beside-reader"]
RATE, PARTITIONS = 2000, 4
WARM_UP_RECORDS = 2 * RATE
STAMP = struct.Struct(">qd")


def send(address: str, topic: str, records: int) -> None:
    settings = {"enable.idempotence": "true", "linger.ms": "0", "socket.nagle.disable": "true"}
    producer = confluent_kafka.Producer({"bootstrap.servers": address, **settings})
    producer.list_topics(topic, timeout=60)
    began = time.monotonic()
    for number in range(records):
        time.sleep(max(0.0, began + number / RATE - time.monotonic()))
        value = STAMP.pack(number, time.monotonic()) + os.urandom(RECORD_BYTES - STAMP.size)
        producer.produce(topic, value, partition=number % PARTITIONS)
        producer.poll(0)
        if number == 0:  # which waits for a producer ID
            producer.flush(60)
            began = time.monotonic()
    producer.flush(60)


def receive(address: str, topic: str, records: int) -> list[float]:
    gc.disable()  # its pauses would count as the broker's
    consumer = confluent_kafka.Consumer({"bootstrap.servers": address, "group.id": topic, "enable.auto.commit": False})
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    milliseconds = [0.0] * records
    for _ in range(records):
        message = consumer.poll(60)
        if message is None or message.error():
            raise RuntimeError(f"a record did not arrive: {message and message.error()}")
        number, sent = STAMP.unpack_from(message.value())
        milliseconds[number] = (time.monotonic() - sent) * 1000
        if divmod(number, PARTITIONS) != (message.offset(), message.partition()):
            raise RuntimeError(f"record {number} is at offset {message.offset()} of partition {message.partition()}")
    consumer.close()
    return milliseconds[WARM_UP_RECORDS:]


@contextlib.contextmanager
def latencies(broker: Broker, seconds: float) -> Iterator[concurrent.futures.Future[list[float]]]:
    """Runs a producer and a consumer, each in a process. The result has each record's milliseconds, in order."""
    arguments = broker.address, broker.new_topic(PARTITIONS), WARM_UP_RECORDS + int(seconds * RATE)
    os.sync()
    with concurrent.futures.ProcessPoolExecutor(2) as pool:
        sent = pool.submit(send, *arguments)
        yield pool.submit(receive, *arguments)
        sent.result()


def worst_p99(milliseconds: list[float]) -> float:
    """Of any five seconds."""
    starts = range(0, max(len(milliseconds) - 5 * RATE, 0) + 1, RATE // 2)
    return max(statistics.quantiles(milliseconds[start : start + 5 * RATE], n=100)[98] for start in starts)


def object_mib(broker: Broker, labels: str) -> float:
    prefix = "lakestream_objects_bytes_total{" + labels
    return float(sum(value for name, value in broker.server.metrics().items() if name.startswith(prefix)) / (1 << 20))


def evict(folder: Path) -> None:
    """Drops Kafka's segments from the page cache."""
    for segment in folder.glob("load-*/*.log"):
        with contextlib.suppress(FileNotFoundError), segment.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Measurements:
    def __init__(self, options: argparse.Namespace, kafka: apache_kafka.ApacheKafka | None) -> None:
        self.options, self.kafka = options, kafka
        self.figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))

    def record(self, figure: str, broker: Broker, value: float) -> None:
        self.figures[figure][broker.name].append(value)

    def names(self, part: str) -> list[str]:
        names = ["gateway", "no maintenance"] if part == "repacking" else ["gateway"]
        names += ["baseline"] if self.options.baseline else []
        if self.kafka:
            names += ["Kafka", "Kafka, from disk"] if part == "catch-up" else ["Kafka"]
        return names

    @contextlib.contextmanager
    def broker(self, name: str, part: str) -> Iterator[Broker]:
        if name.startswith("Kafka"):
            yield Broker(name, self.kafka)
            return
        # Repacking would change what the readers read.
        maintains = part in ("repacking", "lasting") and name != "no maintenance"
        gateway = launcher.Gateway(GATEWAY_SETTINGS, arguments=[] if maintains else ["--no-maintenance"])
        if name == "baseline":
            gateway.program = self.options.baseline
        with gateway:
            yield Broker(name, gateway)

    @contextlib.contextmanager
    def backlog(self, broker: Broker, partitions: int) -> Iterator[Backlog]:
        written = Backlog(broker, partitions, self.options.mib)
        yield written
        broker.delete_topic(written.topic)

    def repacking(self, broker: Broker) -> None:
        """The backlog is written between a new gateway's first two repacking passes, which are ten seconds apart."""
        repacks = broker.name in ("gateway", "baseline")
        with self.backlog(broker, 1), latencies(broker, self.options.seconds) as result:
            time.sleep(WARM_UP_RECORDS / RATE)
            before = object_mib(broker, 'root="compacted"') if repacks else 0
            self.record("repacking: p99 ms in the worst 5 s", broker, worst_p99(result.result()))
            self.record("repacking: longest ms", broker, max(result.result()))
            if repacks:
                repacked = object_mib(broker, 'root="compacted"') - before
                if not repacked:
                    raise RuntimeError("nothing was repacked during the measurement; raise --mib or --seconds")
                self.record("repacking: MiB repacked meanwhile", broker, repacked)

    def lasting(self, broker: Broker) -> None:
        with latencies(broker, self.options.duration) as result:
            milliseconds = result.result()
        self.record("lasting: longest ms", broker, max(milliseconds))
        longest = [max(milliseconds[start : start + 10 * RATE]) for start in range(0, len(milliseconds), 10 * RATE)]
        self.figures["lasting: longest ms of each 10 s"][broker.name] = longest
        for i, third in enumerate(("first", "second", "last")):
            part = milliseconds[len(milliseconds) * i // 3 : len(milliseconds) * (i + 1) // 3]
            self.record(f"lasting: longest ms, {third} third", broker, max(part))

    def catch_up(self, broker: Broker) -> None:
        for partitions in (4, 64):
            label, ours = f"catch-up, {partitions} partitions", broker.server is not self.kafka
            with self.backlog(broker, partitions) as written:
                os.sync()
                time.sleep(1.5)  # until then, a gateway expects more commits
                if broker.name == "Kafka, from disk":
                    evict(broker.server.settings["log.dirs"])
                before = object_mib(broker, 'root="wal",op="get"') if ours else 0
                began = time.monotonic()
                mib = written.read()
                self.record(f"{label}: MiB/s", broker, mib / (time.monotonic() - began))
                if ours:
                    fetched = object_mib(broker, 'root="wal",op="get"') - before
                    self.record(f"{label}: bytes fetched per byte", broker, fetched / mib)
                    self.record(f"{label}: peak resident MiB", broker, broker.memory_mib("VmHWM"))

    def beside_reader(self, broker: Broker) -> None:
        with self.backlog(broker, 4) as written, latencies(broker, self.options.seconds / 4) as result:
            began, mib = time.monotonic(), 0.0
            while not result.done():
                mib += written.read()
            self.record("beside a reader: its MiB/s", broker, mib / (time.monotonic() - began))
            self.record("beside a reader: p50 ms", broker, statistics.median(result.result()))
            self.record("beside a reader: p99 ms in the worst 5 s", broker, worst_p99(result.result()))

    def run(self, part: str) -> None:
        for round_number in range(1 if part == "lasting" else self.options.rounds):
            for name in self.names(part)[:: -1 if round_number % 2 else 1]:
                with self.broker(name, part) as broker:
                    getattr(self, part.replace("-", "_"))(broker)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)} (default: all)")
    parser.add_argument("--rounds", type=int, default=3, help="of each part but lasting")
    parser.add_argument("--mib", type=int, default=600, help="of a backlog; repacking takes 256 at a time")
    parser.add_argument("--seconds", type=float, default=15, help="of repacking; beside-reader takes a quarter")
    parser.add_argument("--duration", type=float, default=600, help="seconds of lasting")
    parser.add_argument("--gateway-only", action="store_true", help="leave Apache Kafka out")
    parser.add_argument("--baseline", metavar="COMMAND", help="another build, to run in place of Apache Kafka")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    if options.baseline and not shutil.which(options.baseline):
        parser.error(f"--baseline is not a program: {options.baseline}")
    if min(options.rounds, options.mib, options.seconds, options.duration) < 1:
        parser.error("--rounds, --mib, --seconds and --duration must be at least 1")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    batches(1)  # now, because repacking has no time to spare for it
    with contextlib.ExitStack() as stack:
        kafka = None
        if not options.baseline and not options.gateway_only:
            kafka = stack.enter_context(apache_kafka.ApacheKafka(KAFKA_SETTINGS, jvm=BROKER_JVM))
            with latencies(Broker("Kafka", kafka), options.seconds) as warm_up:
                warm_up.result()
        measurements = Measurements(options, kafka)
        stack.callback(print_figures, measurements.figures)
        for part in options.parts or PARTS:
            measurements.run(part)


if __name__ == "__main__":
    main()
