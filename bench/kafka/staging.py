#!/usr/bin/env python3
"""Measures two gateways on PostgreSQL with a synchronous standby and S3's delays, with staging and without.

Prints the median, minimum and maximum of each figure. $LAKESTREAM names the command.
"""

import argparse
import contextlib
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from typing import Any

import load
from compare import GATEWAY_SETTINGS, RECORDS_PER_MIB, ROOTS, wal_puts
from load import Broker, Driver
from testlib import launcher
from testlib.kafka import producing
from testlib.servers import postgres_server, s3_proxy, s3_server

import confluent_kafka

PAYLOAD = b"x" * load.RECORD_BYTES


def paced(rate: float, seconds: float, step: Callable[[int], object], wait: Callable[[float], object]) -> None:
    began = time.monotonic()
    for index in range(int(rate * seconds)):
        while (left := began + index / rate - time.monotonic()) > 0:
            wait(left)
        wait(0)
        step(index)


def start_replicated_postgres(stack: contextlib.ExitStack) -> Any:
    """A primary with a synchronous standby, both on the disk under test."""
    postgres = stack.enter_context(postgres_server.Postgres(parent=tempfile.gettempdir()))
    stack.enter_context(postgres_server.Postgres(primary=postgres, parent=tempfile.gettempdir()))
    postgres.set_synchronous(True)
    return postgres


def bare_commit_ms(postgres: Any, folder: Path, seconds: float) -> float:
    """The mean time of one insert of the same bytes, 20 times a second."""
    script = folder / "insert.sql"
    script.write_text(f"insert into bare values ('{PAYLOAD.decode()}');\n\\sleep 50 ms\n")
    command = [postgres.require() / "pgbench", "-n", "-M", "prepared", "-f", script, "-t", str(int(20 * seconds))]
    output = subprocess.run([*command, "-r", postgres.url], capture_output=True, text=True, check=True).stdout
    return load.number(r"([\d.]+)\s+\d+\s+insert", output)


class Cluster:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, postgres: Any, staging: bool) -> None:
        self.name = "staging" if staging else "without"
        minio = stack.enter_context(s3_server.Minio())
        proxy = stack.enter_context(s3_proxy.S3Proxy(minio.endpoint, latency=True))
        lines = [f'metadata = "{postgres.new_url()}"', *(f'{r} = "{minio.url(r, proxy.endpoint)}"' for r in ROOTS)]
        configuration = folder / f"{self.name}.toml"
        configuration.write_text("\n".join([*lines, "[writer]", f"staging = {str(staging).lower()}"]))
        options = {"deployment": configuration, "env": minio.environment()}
        gateways = [stack.enter_context(launcher.Gateway(GATEWAY_SETTINGS, **options)) for _ in range(2)]
        producing.await_cluster(gateways)
        self.brokers = [Broker(self.name, gateway) for gateway in gateways]

    def new_topic(self, partitions: int) -> tuple[str, Broker]:
        """Also returns the leader of the first partition."""
        topic = self.brokers[0].new_topic(partitions)
        port = producing.leaders(self.brokers[0].server, topic)[0]
        return topic, next(broker for broker in self.brokers if broker.server.port == port)

    def sparse(self, seconds: float) -> dict[str, float]:
        topic, leader = self.new_topic(1)
        puts, began = wal_puts(leader), time.monotonic()
        latencies = produce_at(leader.address, topic, 1, 20, seconds)
        return {
            "produce p50 ms at 20 records/s": statistics.median(latencies),
            "PUTs/s of that gateway": (wal_puts(leader) - puts) / (time.monotonic() - began),
        }

    def wide(self, seconds: float) -> dict[str, float]:
        topic, leader = self.new_topic(300)
        latencies = produce_at(leader.address, topic, 300, 500, seconds)
        return {"produce p50 ms at 500 records/s, 300 partitions": statistics.median(latencies)}

    def java(self, driver: Driver, seconds: float) -> dict[str, float]:
        topic, leader = self.new_topic(4)
        output = driver.run(f"latency {leader.address} {topic} 2000 {int(2000 * seconds)}")
        figures = {"end-to-end p50 ms at 2,000 records/s": load.number(r"p50=([\d.]+)", output)}
        topic, leader = self.new_topic(1)
        # Several seconds of the budget, so that its burst counts little.
        records = int(RECORDS_PER_MIB * seconds * (8 if self.name == "staging" else 0.3))
        output = driver.run(driver.produce(leader, topic, records, load.DEFAULT_CLIENT))
        driver.verify(leader, topic, records)
        return figures | {"MiB/s of Java's default producer": load.produced_mib_per_second(output)}


def produce_at(address: str, topic: str, partitions: int, rate: float, seconds: float) -> list[float]:
    """The latencies of an idempotent librdkafka producer in ms, once it has written to every partition."""
    producer = confluent_kafka.Producer({"bootstrap.servers": address, "enable.idempotence": True, "linger.ms": 0})
    reports: list[Any] = []

    def send(index: int) -> None:
        producer.produce(topic, PAYLOAD, partition=index % partitions, on_delivery=lambda _, m: reports.append(m))

    for partition in range(partitions):
        send(partition)
    producer.flush(300)
    paced(rate, seconds, send, producer.poll)  # a latency ends when its report is polled
    if producer.flush(300) or any(report.error() for report in reports):
        raise RuntimeError("a record was not delivered")
    return [1000 * report.latency() for report in reports[partitions:]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=4, help="of each load")
    options = parser.parse_args()
    figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lakestream-bench-")))
        postgres = start_replicated_postgres(stack)
        postgres.sql("create table bare (value text); grant all on bare to public")
        driver = stack.enter_context(contextlib.closing(Driver(folder)))
        clusters = [Cluster(stack, folder, postgres, staging) for staging in (True, False)]
        clusters[0].java(driver, options.seconds)  # warms the JVM
        for _ in range(options.rounds):
            figures["mean ms of a bare commit"]["PostgreSQL"].append(bare_commit_ms(postgres, folder, options.seconds))
            for cluster in clusters:
                measured = cluster.sparse(options.seconds) | cluster.wide(options.seconds)
                for figure, value in (measured | cluster.java(driver, options.seconds)).items():
                    figures[figure][cluster.name].append(value)
    for figure, sides in figures.items():
        cells = (f"{side}: {statistics.median(v):.2f} ({min(v):.2f} to {max(v):.2f})" for side, v in sides.items())
        print(f"{figure:52} {'; '.join(cells)}")


if __name__ == "__main__":
    main()
