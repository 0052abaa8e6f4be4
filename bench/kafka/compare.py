#!/usr/bin/env python3
"""Measures the gateway beside Apache Kafka with Kafka's load tools, alternating between them in one run.

Prints the median, minimum and maximum of each figure. $LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import argparse
import contextlib
import functools
import itertools
import json
import os
import re
import resource
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import footprint
import load
from load import DEFAULT_CLIENT, S3_CLIENT, TUNED_CLIENT, Broker, Driver
from testlib import launcher
from testlib.common import cpu_seconds
from testlib.servers import apache_kafka, s3_proxy, s3_server

# Those of kafka-server-start.sh.
BROKER_JVM = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35")
# Otherwise the files of a deleted topic are removed during a later measurement.
KAFKA_SETTINGS = {"log.segment.delete.delay.ms": 0}
GATEWAY_SETTINGS = {"num.network.threads": None, "group.initial.rebalance.delay.ms": 0}
RECORDS_PER_MIB = (1 << 20) // load.RECORD_BYTES
RECORDS_PER_GIB = 1024 * RECORDS_PER_MIB
ROOTS = ("wal", "compacted")
INDEX_CACHE_SECONDS = 10  # for this long after a compaction, a gateway may still read the WAL objects
DEFAULT_PARTS = ["produce", "consume", "latency", "idle", "s3", "partitions", "requests"]
DEFAULT_PARTS += ["one-waiting", "many-waiting", "small-records", "blocking-appends"]
PARTS = [*DEFAULT_PARTS, "default-producer", "disk-use", "file-count"]
SINGLE_ROUND_PARTS = ("requests", "blocking-appends", "disk-use", "file-count")


def metric(broker: Broker, *prefixes: str) -> float:
    values = [value for sample, value in broker.server.metrics().items() if sample.startswith(prefixes)]
    if not values:
        raise RuntimeError(f"the gateway has no metric {prefixes}")
    return float(sum(values))


def wal_puts(broker: Broker) -> float:
    return metric(broker, "lakestream_writer_objects_total", "lakestream_writer_hedged_puts_total")


@contextlib.contextmanager
def reading_parquet(broker: Broker) -> Iterator[None]:
    """Fails unless the gateway reads compacted files, and no WAL objects."""

    def bytes_read() -> list[float]:
        samples = broker.server.metrics()
        return [samples.get(f'lakestream_objects_bytes_total{{root="{root}",op="get"}}', 0) for root in ROOTS]

    time.sleep(INDEX_CACHE_SECONDS)
    before = bytes_read()
    yield
    wal, compacted = (now - earlier for now, earlier in zip(bytes_read(), before, strict=True))
    if wal or not compacted:
        raise RuntimeError(f"the gateway read {wal:.0f} bytes of WAL objects and {compacted:.0f} of compacted files")


class Comparison:
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace) -> None:
        self.stack = stack
        self.options = options
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lakestream-bench-")))
        self.driver = stack.enter_context(contextlib.closing(Driver(self.folder)))
        self.figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
        self.series: dict[str, dict[str, list[float]]] = {}  # over time, so a median means nothing
        self.warm = True
        self.order = 1  # of the brokers; reversed in every other round, because a step leaves work for the disk
        self.brokers: list[Broker] = []
        self.proxies: dict[str, s3_proxy.S3Proxy] = {}  # by the broker's name
        self.lasting_topics: dict[tuple[str, str], tuple[Broker, str, int]] = {}  # with their record counts

    def record(self, figure: str, broker: Broker, value: float) -> None:
        if self.warm:
            self.figures[figure][broker.name].append(value)

    def records(self, mib: float) -> int:
        return int(mib * self.options.scale * RECORDS_PER_MIB)

    @contextlib.contextmanager
    def measured(self, label: str, broker: Broker, records: int = 0) -> Iterator[None]:
        """Records the broker's CPU time per GiB of `records`, and profiles the gateway if that was asked for."""
        os.sync()  # nobody pays for what another left in the page cache
        with contextlib.ExitStack() as stack:
            if self.options.profile and self.warm and broker.name == "gateway":
                stack.enter_context(broker.profile(self.options.profile / re.sub(r"\W+", "-", label)))
            cpu = broker.cpu_seconds()
            yield
            if records:
                self.record(f"CPU s/GiB, {label}", broker, (broker.cpu_seconds() - cpu) * RECORDS_PER_GIB / records)

    def local_brokers(self, fsync: bool = True) -> list[Broker]:
        if not self.brokers:
            arguments = ["--no-sync"] if self.options.no_sync else []
            gateway = launcher.Gateway(
                GATEWAY_SETTINGS | self.options.set, self.options.deployment, arguments=arguments
            )
            self.brokers = [Broker("gateway", self.stack.enter_context(gateway))]
            if self.options.baseline:
                baseline = launcher.Gateway(GATEWAY_SETTINGS | self.options.set)
                baseline.program = self.options.baseline
                self.brokers.append(Broker("baseline", self.stack.enter_context(baseline)))
            elif not self.options.gateway_only:
                kafka = self.stack.enter_context(apache_kafka.ApacheKafka(KAFKA_SETTINGS, jvm=BROKER_JVM))
                self.brokers += [Broker("Kafka", kafka), Broker("Kafka, fsync", kafka, {"flush.messages": "1"})]
            for broker in self.brokers[:2]:
                self.figures["resident MiB, idle"][broker.name].append(broker.memory_mib())
                self.figures["resident MiB without files, idle"][broker.name].append(broker.memory_mib("RssAnon"))
        return (self.brokers if fsync else self.brokers[:2])[:: self.order]

    def start_on_s3(self, name: str, program: str, server: s3_server.Minio) -> Broker:
        proxy = self.proxies[name] = self.stack.enter_context(s3_proxy.S3Proxy(server.endpoint, latency=True))
        config = self.folder / f"{name}.toml"
        roots = "".join(f'{root} = "{server.url(f"{name}/{root}", proxy.endpoint)}"\n' for root in ROOTS)
        config.write_text(f'metadata = "lmdb://{self.folder}/{name}"\n{roots}')
        gateway = launcher.Gateway(GATEWAY_SETTINGS | self.options.set, deployment=config, env=server.environment())
        gateway.program = program
        return Broker(name, self.stack.enter_context(gateway))

    @functools.cached_property
    def on_s3(self) -> list[Broker]:
        server = self.stack.enter_context(s3_server.Minio())
        programs = {"gateway": launcher.LAKESTREAM, "baseline": self.options.baseline}
        return [self.start_on_s3(name, program, server) for name, program in programs.items() if program]

    def produce_to(self, brokers: list[Broker], label: str, client: str, mib: int) -> None:
        for broker in brokers:
            topic, records = broker.new_topic(), self.records(mib)
            with self.measured(f"produce, {label} client", broker, records):
                output = self.driver.run(self.driver.produce(broker, topic, records, client))
            self.record(f"produce MiB/s, {label} client", broker, load.produced_mib_per_second(output))
            self.driver.verify(broker, topic, records)
            broker.delete_topic(topic)

    def produce(self) -> None:
        self.produce_to(self.local_brokers(), "default", DEFAULT_CLIENT, 96)
        self.produce_to(self.local_brokers(), "tuned", TUNED_CLIENT, 512)

    def default_producer(self) -> None:
        self.produce_to(self.local_brokers(fsync=False), "default", DEFAULT_CLIENT, 96)

    def send_and_wait(self, label: str, broker: Broker, topic: str, producers: int, seconds: float) -> int:
        """Returns the number of records."""
        interval_ms = 1000 / self.options.waiting_rate if self.options.waiting_rate else 0
        with self.measured(label, broker):
            output = self.driver.run(f"wait {broker.address} {topic} {producers} {seconds} {interval_ms}")
        self.record(f"records/s, {label}", broker, load.number(r"rate=([\d.]+)", output))
        return int(load.number(r"records=(\d+)", output))

    def waiting(self, label: str, producers: int) -> None:
        for broker in self.local_brokers():
            if broker.name == ("Kafka, fsync" if self.options.no_sync else "Kafka"):
                continue
            topic = broker.new_topic(self.options.waiting_partitions)
            puts = wal_puts(broker) if broker.name == "gateway" else None
            records = self.send_and_wait(label, broker, topic, producers, self.options.seconds * self.options.scale)
            if puts is not None:
                self.record(f"records per WAL object, {label}", broker, records / (wal_puts(broker) - puts))
            self.driver.run(f"verify-waited {broker.address} {topic} {records}")
            broker.delete_topic(topic)

    def one_waiting(self) -> None:
        self.waiting("1 waiting producer", 1)

    def many_waiting(self) -> None:
        self.waiting("16 waiting producers", 16)

    def small_records(self) -> None:
        label, payloads = "200 producers on 256 partitions", self.folder / "small-payloads"
        payloads.write_bytes(load.SmallProducers.VALUE)
        for broker in self.local_brokers():
            topic = broker.new_topic(256)
            producers = load.SmallProducers(broker, topic, 200, 256, max(int(200 * self.options.scale), 1))
            with self.measured(label, broker):
                cpu = broker.cpu_seconds()
                self.record(f"records/s, {label}", broker, producers.run())
                self.record(f"CPU us/record, {label}", broker, (broker.cpu_seconds() - cpu) * 1e6 / producers.records)
            self.driver.run(f"verify {broker.address} {topic} {producers.records} {payloads}")
            broker.delete_topic(topic)

    def blocking_appends(self) -> None:
        program = Path(launcher.LAKESTREAM).with_name("lakestream-bench")
        command = [str(program), "blocking-appends", "--json", "--dir", str(self.folder)]
        command += ["--rounds", str(self.options.rounds), "--scale", str(min(self.options.scale, 1))]
        (report,) = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)["benchmarks"]
        for figure in report["figures"]:
            if figure["unit"] == "appends/s":
                self.figures["blocking appends/s"][figure["what"]].append(figure["value"])

    @contextlib.contextmanager
    def footprint_of(self, label: str, broker: Broker, *columns: str) -> Iterator[None]:
        with footprint.sampled(Path(broker.server.deployment), max(self.options.duration / 45, 1)) as samples:
            yield
        for column in columns:
            self.record(f"{label}: peak {column}", broker, footprint.peak(samples, column))
            growth = 100 * (footprint.late_growth(samples, column) - 1)
            self.record(f"{label}: peak {column}, % added in the last third", broker, growth)
        for column in samples[0]:
            self.series[f"{label}: {column}"] = {broker.name: [sample[column] for sample in samples]}

    def disk_use(self) -> None:
        rate, retention_mib = 20 * RECORDS_PER_MIB, int(1024 * self.options.scale)
        records = int(rate * self.options.duration)
        with launcher.Gateway(GATEWAY_SETTINGS | self.options.set) as gateway:
            broker = Broker("gateway", gateway, {"retention.bytes": str(retention_mib << 20)})
            topic = broker.new_topic(1)  # retention.bytes applies to each partition
            with self.footprint_of("disk use", broker, "MiB"):
                output = self.driver.run(self.driver.produce(broker, topic, records, TUNED_CLIENT, rate))
            self.record("disk use: MiB allowed", broker, retention_mib + 300 * rate / RECORDS_PER_MIB)
            self.record("disk use: MiB/s reached", broker, load.produced_mib_per_second(output))
            output = self.driver.run(f"verify-retained {broker.address} {topic} {records} {self.driver.payloads}")
        retained = load.number(r"retained=(\d+)", output)
        self.record("disk use: MiB readable at the end", broker, retained / RECORDS_PER_MIB)
        # Retention also counts the batches' framing, and removes whole index records.
        if retained < min(records, 0.9 * retention_mib * RECORDS_PER_MIB):
            raise RuntimeError(f"retention has left only {retained:.0f} records")

    def file_count(self) -> None:
        with launcher.Gateway(GATEWAY_SETTINGS | self.options.set) as gateway:
            broker = Broker("gateway", gateway)
            topic = broker.new_topic(1)
            with self.footprint_of("file count", broker, "wal files", "compacted files", "compacted MiB"):
                records = self.send_and_wait("file count", broker, topic, 1, self.options.duration)
            self.driver.run(f"verify-waited {broker.address} {topic} {records}")

    def catch_up(self, label: str, broker: Broker, topic: str, records: int) -> None:
        with self.measured(label, broker, records):
            output = self.driver.run(self.driver.consume(broker, topic, records))
        self.record(f"consume MiB/s, {label}", broker, load.consumed_mib_per_second(output))

    def compact(self, label: str, broker: Broker, records: int) -> None:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + broker.cpu_seconds()
        broker.server.run("compact", "--now")
        cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + broker.cpu_seconds() - before
        self.record(f"CPU s/GiB, {label}", broker, cpu * RECORDS_PER_GIB / records)

    def consume(self) -> None:
        for broker in self.local_brokers(fsync=False):
            topic, records = broker.new_topic(), self.records(512)
            produce = self.driver.produce(broker, topic, records, TUNED_CLIENT)
            with self.measured("produce and tail", broker, records):
                output = self.driver.run(produce, self.driver.consume(broker, topic, records))
            self.record("consume MiB/s, tail", broker, load.consumed_mib_per_second(output))
            self.catch_up("catch-up", broker, topic, records)
            if broker.name != "Kafka":
                self.compact("compaction", broker, records)
                with reading_parquet(broker):
                    self.catch_up("catch-up from Parquet", broker, topic, records)
            self.driver.verify(broker, topic, records)
            broker.delete_topic(topic)

    def latency(self) -> None:
        for broker in self.local_brokers():
            topic = broker.new_topic()
            with self.measured("latency", broker):
                output = self.driver.run(f"latency {broker.address} {topic} 2000 {int(10_000 * self.options.scale)}")
            for quantile in ("p50", "p99"):
                milliseconds = load.number(rf"{quantile}=([\d.]+)", output)
                self.record(f"end-to-end {quantile} ms at 2,000 records/s", broker, milliseconds)
            broker.delete_topic(topic)

    def idle(self) -> None:
        calls = ("lakestream_metadata_calls_total", "lakestream_objects_calls_total")
        for broker in self.local_brokers(fsync=False):
            topic, ours = broker.new_topic(), broker.name == "gateway"
            with self.measured("idle", broker):
                cpu, before = broker.cpu_seconds(), metric(broker, *calls) if ours else 0
                polls = load.poll_idly(broker, topic, 1000, 5 * self.options.scale)
                self.record("idle consumers: CPU us/poll", broker, (broker.cpu_seconds() - cpu) * 1e6 / polls)
            if ours:
                per_poll = (metric(broker, *calls) - before) / polls
                self.record("idle consumers: store calls/1,000 polls", broker, per_poll * 1e3)
            broker.delete_topic(topic)

    def s3(self) -> None:
        loads = (
            ("20 requests/s", "linger.ms=0", 20, 15),
            ("50 MiB/s", self.options.s3_client, 50 * RECORDS_PER_MIB, 10),
        )
        for (label, client, rate, seconds), broker in itertools.product(loads, self.on_s3[:: self.order]):
            # The first two seconds, in which the producer connects and claims its partitions, do not count.
            topic, records = broker.new_topic(32), int(rate * (2 + seconds * self.options.scale))
            with self.measured(f"S3 at {label}", broker):
                puts, began = wal_puts(broker), time.monotonic()
                output = self.driver.run(self.driver.produce(broker, topic, records, client, rate, 2 * rate))
                self.record(f"S3 PUT/s at {label}", broker, (wal_puts(broker) - puts) / (time.monotonic() - began))
            self.record(f"S3 records/s at {label}", broker, load.number(r"([\d.]+) records/sec", output))
            self.record(f"S3 produce p50 ms at {label}", broker, load.number(r"(\d+) ms 50th", output))
            self.record(f"S3 produce p99 ms at {label}", broker, load.number(r"(\d+) ms 99th", output))
            self.driver.verify(broker, topic, records)
            broker.delete_topic(topic)

    def partitions(self) -> None:
        # With either count, a request has up to 100 batches of 16 KiB.
        client = "batch.size=16384 linger.ms=100 buffer.memory=67108864 max.request.size=1638400"
        on_disk = [broker for broker in self.local_brokers(fsync=False) if broker.name != "Kafka"]
        for store, brokers, mib in (("disk", on_disk, 384), ("S3", self.on_s3[:: self.order], 192)):
            for count, broker in itertools.product((100, 10_000), brokers):
                label, records = f"{store}, {count:,} partitions", self.records(mib)
                if (label, broker.name) not in self.lasting_topics:
                    topic, began = broker.new_topic(count), time.monotonic()
                    self.driver.run(f"touch {broker.address} {topic} {self.driver.payloads}")
                    self.figures[f"s for a first record in each, {label}"][broker.name].append(time.monotonic() - began)
                    self.lasting_topics[label, broker.name] = broker, topic, count
                _, topic, stored = self.lasting_topics[label, broker.name]
                with self.measured(label, broker, records):
                    puts, began = wal_puts(broker), time.monotonic()
                    cpu = cpu_seconds(self.driver.process.pid)
                    output = self.driver.run(self.driver.produce(broker, topic, records, client))
                    self.record(f"PUT/s, {label}", broker, (wal_puts(broker) - puts) / (time.monotonic() - began))
                    cpu = cpu_seconds(self.driver.process.pid) - cpu
                self.record(f"produce MiB/s, {label}", broker, load.produced_mib_per_second(output))
                self.record(f"client CPU s/GiB, {label}", broker, cpu * RECORDS_PER_GIB / records)
                if store == "disk":
                    prepared = load.PreparedProducer(broker, topic, count, self.driver.payloads, records)
                    with self.measured(f"{label}, prepared", broker, prepared.records):
                        self.record(f"produce MiB/s, {label}, prepared", broker, prepared.run())
                    stored += prepared.records
                self.lasting_topics[label, broker.name] = broker, topic, stored + records

    @contextlib.contextmanager
    def s3_requests(self, label: str, broker: Broker, records: int) -> Iterator[None]:
        """Counts requests in S3's two price classes."""
        proxy = self.proxies[broker.name]
        before = proxy.stats()
        yield
        for kind, methods in (("PUT", ("PUT", "POST", "LIST")), ("GET", ("GET", "HEAD"))):
            count = sum(proxy.stats()[method] - before[method] for method in methods)
            self.record(f"S3 {kind}s/GiB, {label}", broker, count * RECORDS_PER_GIB / records)

    def requests(self) -> None:
        for mib_per_second, broker in itertools.product((10, 100), self.on_s3):
            label, rate = f"produce and tail at {mib_per_second} MiB/s", mib_per_second * RECORDS_PER_MIB
            topic, records = broker.new_topic(8), self.records(10 * mib_per_second)
            produce = self.driver.produce(broker, topic, records, self.options.s3_client, rate)
            index_records = metric(broker, "lakestream_writer_index_records_total")
            with self.s3_requests(label, broker, records), self.measured(f"S3, {label}", broker, records):
                output = self.driver.run(produce, self.driver.consume(broker, topic, records))
            self.record(f"S3 MiB/s reached, {label}", broker, load.produced_mib_per_second(output))
            index_records = metric(broker, "lakestream_writer_index_records_total") - index_records
            self.record(f"index records/GiB, {label}", broker, index_records * RECORDS_PER_GIB / records)
            if mib_per_second == 100:  # enough for files of about the size that a lasting load produces
                with self.s3_requests("compaction", broker, records):
                    self.compact("S3, compaction", broker, records)
                with reading_parquet(broker), self.s3_requests("reading Parquet", broker, records):
                    self.driver.verify(broker, topic, records)
            else:
                self.driver.verify(broker, topic, records)
            broker.delete_topic(topic)

    def run(self, parts: list[str]) -> None:
        for part in parts:
            rounds = range(1) if part in SINGLE_ROUND_PARTS else range(-self.options.warm_up, self.options.rounds)
            for round_number in rounds:
                self.warm = round_number >= 0
                self.order = -1 if round_number > 0 and round_number % 2 else 1
                getattr(self, part.replace("-", "_"))()
            while self.lasting_topics:
                _, (broker, topic, records) = self.lasting_topics.popitem()
                self.driver.verify(broker, topic, records)
                broker.delete_topic(topic)
            if part in ("produce", "consume"):
                for broker in self.brokers[:2]:
                    self.record(f"resident MiB, peak after {part}", broker, broker.memory_mib("VmHWM"))

    def report(self) -> None:
        for figure, by_broker in self.figures.items():
            cells = (f"{b}: {statistics.median(v):.1f} ({min(v):.1f} to {max(v):.1f})" for b, v in by_broker.items())
            ours, *peers = (statistics.median(values) for values in by_broker.values())
            ratios = "".join(f"; ratio {ours / peer:.2f}" for peer in peers if peer)
            print(f"{figure:52} {'; '.join(cells)}{ratios}", flush=True)
        if self.options.json:
            self.options.json.write_text(json.dumps({**self.figures, **self.series}, indent=1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)} (default: all but the last 3)")
    parser.add_argument("--rounds", type=int, default=5, help="of each part but requests, disk-use and file-count")
    parser.add_argument("--warm-up", type=int, default=1, help="rounds of each part that do not count")
    parser.add_argument("--scale", type=float, default=1, help="multiplies sizes and durations")
    parser.add_argument("--seconds", type=float, default=3, help="of a round of one-waiting and many-waiting")
    parser.add_argument("--waiting-partitions", type=int, default=1, help="of the topic in those two parts")
    parser.add_argument("--waiting-rate", type=float, help="most records per second of each waiting producer")
    parser.add_argument("--duration", type=float, default=900, help="seconds of disk-use and of file-count")
    parser.add_argument("--s3-client", default=S3_CLIENT, help="producer properties for throughput on S3")
    parser.add_argument("--deployment", help="for the gateway, in place of a temporary embedded one")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a gateway setting")
    parser.add_argument("--no-sync", action="store_true", help="run the local gateway with that option")
    parser.add_argument("--gateway-only", action="store_true", help="leave Apache Kafka out")
    parser.add_argument("--baseline", metavar="COMMAND", help="another build, to run in place of Apache Kafka")
    parser.add_argument("--profile", type=Path, metavar="DIR", help="write the gateway's perf data of each step here")
    parser.add_argument("--json", type=Path, help="also write every measurement to this file")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    if options.baseline and not shutil.which(options.baseline):
        parser.error(f"--baseline is not a program: {options.baseline}")
    if options.waiting_rate is not None and not options.waiting_rate > 0:
        parser.error("--waiting-rate must be positive")
    options.set = dict(setting.partition("=")[::2] for setting in options.set)
    # So that `timeout` or a supervisor does not leave the brokers running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with contextlib.ExitStack() as stack:
        comparison = Comparison(stack, options)
        try:
            comparison.run(options.parts or DEFAULT_PARTS)
        finally:
            comparison.report()


if __name__ == "__main__":
    main()
