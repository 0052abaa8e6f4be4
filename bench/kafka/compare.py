#!/usr/bin/env python3
"""Measures the gateway beside Apache Kafka with Kafka's load tools, alternating between them in one run.

Prints the median, minimum and maximum of each figure. $LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import argparse
import contextlib
import json
import resource
import statistics
import tempfile
import time
from collections import defaultdict
from pathlib import Path

import load
from load import DEFAULT_CLIENT, TUNED_CLIENT, Broker, Driver

# isort: split
import apache_kafka
import harness
import s3_proxy
import s3_server

# Those of kafka-server-start.sh.
BROKER_JVM = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35")
GATEWAY_SETTINGS = {"num.network.threads": None, "group.initial.rebalance.delay.ms": 0}
RECORDS_PER_MIB = (1 << 20) // load.RECORD_BYTES


def total(metrics: dict[str, float], name: str) -> float:
    values = [value for sample, value in metrics.items() if sample.startswith(name)]
    if not values:
        raise RuntimeError(f"the gateway has no metric {name}")
    return sum(values)


def wal_puts(broker: Broker) -> float:
    return total(broker.server.metrics(), "lakestream_writer_objects_total")


class Comparison:
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace) -> None:
        self.stack = stack
        self.options = options
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lakestream-bench-")))
        self.driver = stack.enter_context(contextlib.closing(Driver(self.folder)))
        self.figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
        self.warm = True
        self.brokers: list[Broker] = []

    def record(self, figure: str, broker: Broker, value: float) -> None:
        if self.warm:
            self.figures[figure][broker.name].append(value)

    def records(self, mib: float) -> int:
        return int(mib * self.options.scale * RECORDS_PER_MIB)

    def local_brokers(self, fsync: bool = True) -> list[Broker]:
        if not self.brokers:
            gateway = harness.Gateway(GATEWAY_SETTINGS, deployment=self.options.deployment)
            self.brokers = [Broker("gateway", self.stack.enter_context(gateway))]
            if not self.options.gateway_only:
                kafka = self.stack.enter_context(apache_kafka.ApacheKafka(jvm=BROKER_JVM))
                self.brokers += [Broker("Kafka", kafka), Broker("Kafka, fsync", kafka, {"flush.messages": "1"})]
            for broker in self.brokers[:2]:
                self.figures["resident MiB, idle"][broker.name].append(broker.memory_mib())
        return self.brokers if fsync else self.brokers[:2]

    def s3_gateway(self, stack: contextlib.ExitStack) -> Broker:
        server = stack.enter_context(s3_server.Minio())
        proxy = stack.enter_context(s3_proxy.S3Proxy(server.endpoint, latency=True))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=self.folder)))
        config = folder / "lake.toml"
        roots = "".join(f'{root} = "{server.url(root, proxy.endpoint)}"\n' for root in ("wal", "compacted"))
        config.write_text(f'metadata = "lmdb://{folder}/metadata"\n{roots}')
        gateway = harness.Gateway(GATEWAY_SETTINGS, deployment=config, env=server.environment())
        return Broker("gateway", stack.enter_context(gateway))

    def produce(self) -> None:
        for label, client, mib in (("default", DEFAULT_CLIENT, 64), ("tuned", TUNED_CLIENT, 512)):
            for broker in self.local_brokers():
                topic, records, cpu = broker.new_topic(), self.records(mib), broker.cpu_seconds()
                output = self.driver.run(self.driver.produce(broker, topic, records, client))
                cpu = broker.cpu_seconds() - cpu
                self.record(f"produce MiB/s, {label} client", broker, load.produced_mib_per_second(output))
                self.record(f"produce CPU s/GiB, {label} client", broker, cpu * 1024 * RECORDS_PER_MIB / records)
                self.driver.verify(broker, topic, records)
                broker.delete_topic(topic)

    def catch_up(self, figure: str, broker: Broker, topic: str, records: int) -> None:
        cpu = broker.cpu_seconds()
        output = self.driver.run(self.driver.consume(broker, topic, records))
        cpu = broker.cpu_seconds() - cpu
        self.record(f"consume MiB/s, {figure}", broker, load.consumed_mib_per_second(output))
        self.record(f"consume CPU s/GiB, {figure}", broker, cpu * 1024 * RECORDS_PER_MIB / records)

    def consume(self) -> None:
        for broker in self.local_brokers(fsync=False):
            topic, records = broker.new_topic(), self.records(512)
            produce = self.driver.produce(broker, topic, records, TUNED_CLIENT)
            output = self.driver.run(produce, self.driver.consume(broker, topic, records))
            self.record("consume MiB/s, tail", broker, load.consumed_mib_per_second(output))
            self.catch_up("catch-up", broker, topic, records)
            if broker.name == "gateway":
                before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + broker.cpu_seconds()
                broker.server.run("compact", "--now")
                cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + broker.cpu_seconds() - before
                self.record("compaction CPU s/GiB", broker, cpu * 1024 * RECORDS_PER_MIB / records)
                self.catch_up("catch-up from Parquet", broker, topic, records)
            self.driver.verify(broker, topic, records)
            broker.delete_topic(topic)

    def latency(self) -> None:
        for broker in self.local_brokers():
            topic = broker.new_topic()
            output = self.driver.run(f"latency {broker.address} {topic} 2000 {int(10_000 * self.options.scale)}")
            for quantile in ("p50", "p99"):
                milliseconds = load.number(rf"{quantile}=([\d.]+)", output)
                self.record(f"end-to-end {quantile} ms at 2,000 records/s", broker, milliseconds)
            broker.delete_topic(topic)

    def idle(self) -> None:
        def store_calls(broker: Broker) -> float:
            if broker.name != "gateway":
                return 0
            metrics = broker.server.metrics()
            return total(metrics, "lakestream_metadata_calls_total") + total(metrics, "lakestream_objects_calls_total")

        for broker in self.local_brokers(fsync=False):
            topic = broker.new_topic()
            cpu, calls = broker.cpu_seconds(), store_calls(broker)
            polls = load.poll_idly(broker, topic, 1000, 10 * self.options.scale)
            self.record("idle consumers: CPU us/poll", broker, (broker.cpu_seconds() - cpu) * 1e6 / polls)
            if broker.name == "gateway":
                self.record(
                    "idle consumers: store calls/1,000 polls", broker, (store_calls(broker) - calls) * 1e3 / polls
                )
            broker.delete_topic(topic)

    def s3(self) -> None:
        loads = (("20 requests/s", "linger.ms=0", 20, 20), ("50 MiB/s", TUNED_CLIENT, 50 * RECORDS_PER_MIB, 10))
        with contextlib.ExitStack() as stack:
            broker = self.s3_gateway(stack)
            for label, client, rate, seconds in loads:
                topic, records = broker.new_topic(self.options.s3_partitions), int(rate * seconds * self.options.scale)
                puts, began = wal_puts(broker), time.monotonic()
                output = self.driver.run(self.driver.produce(broker, topic, records, client, rate))
                self.record(f"S3 PUT/s at {label}", broker, (wal_puts(broker) - puts) / (time.monotonic() - began))
                self.record(f"S3 MiB/s at {label}", broker, load.produced_mib_per_second(output))
                self.record(f"S3 produce p50 ms at {label}", broker, load.number(r"(\d+) ms 50th", output))
                self.record(f"S3 produce p99 ms at {label}", broker, load.number(r"(\d+) ms 99th", output))
                self.driver.verify(broker, topic, records)

    def partitions(self) -> None:
        client = "batch.size=16384 linger.ms=100 buffer.memory=268435456 max.request.size=8388608"
        for count in (100, 10_000):
            with contextlib.ExitStack() as stack:
                broker = self.s3_gateway(stack)
                topic, records = broker.new_topic(count), self.records(512)
                puts, began = wal_puts(broker), time.monotonic()
                output = self.driver.run(self.driver.produce(broker, topic, records, client))
                rate = (wal_puts(broker) - puts) / (time.monotonic() - began)
                self.record(f"S3 PUT/s, {count:,} partitions", broker, rate)
                self.record(f"S3 MiB/s, {count:,} partitions", broker, load.produced_mib_per_second(output))
                self.driver.verify(broker, topic, records)

    def run(self, parts: list[str]) -> None:
        for part in parts:
            for round_number in range(-self.options.warm_up, self.options.rounds):
                self.warm = round_number >= 0
                getattr(self, part)()
        for broker in self.brokers[:2]:
            self.record("resident MiB, peak", broker, broker.memory_mib("VmHWM"))


def main() -> None:
    parts = ["produce", "consume", "latency", "idle", "s3", "partitions"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(parts)} (default: all)")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--warm-up", type=int, default=1, help="rounds of each part that do not count")
    parser.add_argument("--scale", type=float, default=1, help="multiplies sizes and durations")
    parser.add_argument("--s3-partitions", type=int, default=32, help="of the topics in the part s3")
    parser.add_argument("--deployment", help="for the gateway, in place of a temporary embedded one")
    parser.add_argument("--gateway-only", action="store_true", help="for profiling")
    parser.add_argument("--json", type=Path, help="also write every measurement to this file")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    with contextlib.ExitStack() as stack:
        comparison = Comparison(stack, options)
        try:
            comparison.run(options.parts or parts)
        finally:
            for figure, by_broker in comparison.figures.items():
                cells = (
                    f"{b}: {statistics.median(v):.1f} ({min(v):.1f} to {max(v):.1f})" for b, v in by_broker.items()
                )
                print(f"{figure:44} {'; '.join(cells)}")
    if options.json:
        options.json.write_text(json.dumps(comparison.figures, indent=1))


if __name__ == "__main__":
    main()
