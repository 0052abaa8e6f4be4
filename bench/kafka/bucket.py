#!/usr/bin/env python3
"""Measures a gateway that has nothing but a bucket, with S3's delays. $LAKESTREAM names the command."""

import argparse
import contextlib
import shutil
import statistics
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import load
from compare import GATEWAY_SETTINGS, RECORDS_PER_MIB, ROOTS
from load import Broker, Driver
from staging import PAYLOAD, produce_at, start_replicated_postgres
from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import group_members, producing, wire
from testlib.servers import s3_proxy, s3_requests, s3_server

PARTS = ("latency", "busy", "bulk", "crash", "idle")
Figures = dict[str, float]


class Lab:
    """One MinIO server. Each deployment has a prefix and a proxy of its own."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lakestream-bench-")))
        self.minio = stack.enter_context(s3_server.Minio())

    def proxy(self) -> Any:
        return self.stack.enter_context(s3_proxy.S3Proxy(self.minio.endpoint, latency=True))

    def gateway(self, deployment: object, settings: dict[str, Any] | None = None, **variables: str) -> Any:
        """Not yet started, on a machine of its own."""
        variables = self.minio.environment() | {"TMPDIR": tempfile.mkdtemp(dir=self.folder)} | variables
        return launcher.Gateway(GATEWAY_SETTINGS | (settings or {}), deployment=deployment, env=variables)

    @contextlib.contextmanager
    def alone(self, prefix: str) -> Iterator[tuple[Broker, Any]]:
        proxy = self.proxy()
        with self.gateway(self.minio.url(prefix, proxy.endpoint)) as gateway:
            yield Broker(prefix, gateway), proxy

    @contextlib.contextmanager
    def with_metadata(self, name: str, url: str) -> Iterator[Broker]:
        configuration, endpoint = self.folder / f"{name}.toml", self.proxy().endpoint
        roots = "".join(f'{root} = "{self.minio.url(f"{name}/{root}", endpoint)}"\n' for root in ROOTS)
        configuration.write_text(f'metadata = "{url}"\n{roots}')
        with self.gateway(configuration) as gateway:
            yield Broker(name, gateway)


def idle_median_ms(call: Callable[[int], object]) -> float:
    times = []
    for index in range(12):
        time.sleep(0.13)
        began = time.monotonic()
        if call(index):
            raise RuntimeError("a request failed")
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times[1:])


def count_puts(proxy: Any) -> Callable[[], float]:
    """The result returns the rate, since now, of the requests that are billed as PUTs."""
    proxy.reset()
    began = time.monotonic()
    return lambda: float(sum(proxy.stats()[kind] for kind in ("PUT", "POST", "LIST"))) / (time.monotonic() - began)


def latency(lab: Lab, _: argparse.Namespace) -> Figures:
    with lab.alone("latency") as (broker, proxy), wire.Connection(broker.address) as c:
        topic = broker.new_topic(1)
        wait_until(lambda: group_members.commit(c, "g", {(topic, 0): 0}) == [0])

        def put(index: int) -> bool:
            path = f"/{lab.minio.bucket}/bare/{index}"
            response = s3_requests.send(proxy.endpoint, lab.minio.credentials, "PUT", path, body=PAYLOAD)
            return bool(response.status != 200)

        batch = wire.batch([PAYLOAD])
        return {
            "p50 ms of a bare PUT": idle_median_ms(put),
            "produce p50 ms when idle": idle_median_ms(lambda _: producing.produce(c, topic, batch).error_code),
            "offset commit p50 ms": idle_median_ms(lambda i: any(group_members.commit(c, "g", {(topic, 0): i + 1}))),
        }


def busy(lab: Lab, options: argparse.Namespace) -> Figures:
    with lab.alone("busy") as (broker, proxy):
        topic = broker.new_topic(4)
        produce_at(broker.address, topic, 4, 500, 1)
        rate = count_puts(proxy)
        latencies = produce_at(broker.address, topic, 4, 500, options.seconds)
        return {"PUTs/s at 500 records/s": rate(), "produce p50 ms at 500 records/s": statistics.median(latencies)}


def bulk(lab: Lab, options: argparse.Namespace) -> Figures:
    records = options.mib * RECORDS_PER_MIB
    rates: dict[str, list[float]] = defaultdict(list)
    with contextlib.ExitStack() as stack:
        driver = stack.enter_context(contextlib.closing(Driver(lab.folder)))
        own, _ = stack.enter_context(lab.alone("bulk"))
        brokers = [own, stack.enter_context(lab.with_metadata("LMDB", f"lmdb://{lab.folder}/meta"))]
        if options.postgres:
            postgres = start_replicated_postgres(stack)
            brokers.append(stack.enter_context(lab.with_metadata("PostgreSQL", postgres.new_url())))
        if options.baseline:
            baseline = lab.gateway(lab.minio.url("baseline", lab.proxy().endpoint))
            baseline.program = options.baseline
            brokers.append(Broker("the baseline", stack.enter_context(baseline)))
        # The first round warms the JVM and the connections, and does not count.
        for round_number in range(options.rounds + 1):
            for broker in brokers[:: -1 if round_number % 2 else 1]:
                topic = broker.new_topic(options.partitions)
                output = driver.run(driver.produce(broker, topic, records, options.client))
                if round_number:
                    rates[broker.name].append(load.produced_mib_per_second(output))
                elif broker is own:
                    driver.verify(broker, topic, records)
                broker.delete_topic(topic)
    alone = statistics.median(rates.pop("bulk"))
    figures = {"bulk MiB/s": alone}
    for name, values in sorted(rates.items()):
        peer = statistics.median(values)
        figures |= {f"bulk MiB/s with {name}": peer, f"bulk, against {name}": alone / peer}
    return figures


def crash(lab: Lab, options: argparse.Namespace) -> Figures:
    """Each request adds one index record to each of 1,000 partitions, and nothing merges them."""
    partitions, settings = 1000, {"maintenance.enable": False}
    unlimited = {
        "LAKESTREAM_JOURNAL_PUT_BUDGET_PER_SECOND": "0",
        "LAKESTREAM_WRITER_INDEX_PUT_BUDGET_PER_SECOND": "1000000",
    }
    requests, batch = options.records // partitions, wire.batch([b"x"])
    with lab.gateway(lab.minio.url("crash"), settings, **unlimited) as first, wire.Connection(first.address) as c:
        topic = Broker("crash", first).new_topic(partitions)
        body = wire.encode("ProduceRequest", 8, producing.request(topic, dict.fromkeys(range(partitions), batch)))
        for _ in range(requests):
            c.send_body("Produce", 8, body)
            c.receive_frame()
        records = first.metrics()["lakestream_writer_index_records_total"]
        first.kill()
    second = lab.gateway(lab.minio.url("crash", lab.proxy().endpoint), settings)
    began = time.monotonic()
    with second, wire.Connection(second.address) as c:
        while (stored := producing.produce(c, topic, batch)).error_code:
            time.sleep(0.02)
        seconds = time.monotonic() - began
        if stored.base_offset != requests:
            raise RuntimeError(f"the partition continued at {stored.base_offset}, not at {requests}")
        heap = second.memory_mib("RssAnon")
    return {"index records": records, "s from a restart to the first acknowledgement": seconds, "MiB of heap": heap}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)} (default: all)")
    parser.add_argument("--seconds", type=float, default=8, help="of busy, and the least of idle")
    parser.add_argument("--mib", type=int, default=600, help="of bulk")
    parser.add_argument("--rounds", type=int, default=5, help="of bulk, which reports their medians")
    parser.add_argument("--baseline", metavar="COMMAND", help="another build, for bulk on a bucket alone")
    parser.add_argument("--postgres", action="store_true", help="also run bulk with the metadata in PostgreSQL")
    parser.add_argument("--partitions", type=int, default=32, help="of bulk")
    parser.add_argument("--client", default=load.S3_CLIENT, help="producer properties of bulk")
    parser.add_argument("--records", type=int, default=1_000_000, help="of crash")
    options = parser.parse_args()
    if options.baseline and not shutil.which(options.baseline):
        parser.error(f"--baseline is not a program: {options.baseline}")
    parts = options.parts or PARTS
    if unknown := set(parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    with contextlib.ExitStack() as stack:
        lab = Lab(stack)
        # The idle gateway is watched while the other parts run.
        if "idle" in parts:
            broker, proxy = stack.enter_context(lab.alone("idle"))
            produce_at(broker.address, broker.new_topic(1), 1, 1, 1)
            time.sleep(3)
            idle_rate, idle_since = count_puts(proxy), time.monotonic()
        for part in (latency, busy, bulk, crash):
            for figure, value in (part(lab, options) if part.__name__ in parts else {}).items():
                print(f"{figure:48} {value:.2f}", flush=True)
        if "idle" in parts:
            time.sleep(max(0, idle_since + options.seconds - time.monotonic()))
            print(f"{f'PUTs/s when idle, over {time.monotonic() - idle_since:.0f} s':48} {idle_rate():.3f}")


if __name__ == "__main__":
    main()
