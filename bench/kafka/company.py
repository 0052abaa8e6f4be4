#!/usr/bin/env python3
"""Measures one gateway with default settings on PostgreSQL and MinIO, under the load of a company.

Topics have ten partitions, and one in five is written, at uneven rates and in batches of 2 KB. A group tails every ten
topics, and a scraper reads the metrics. $LAKESTREAM names the command.
"""

import argparse
import collections
import contextlib
import itertools
import random
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import load
from testlib import launcher
from testlib.common import cpu_seconds, wait_until
from testlib.kafka import group_members, kafka_calls, wire
from testlib.servers import postgres_server, s3_proxy, s3_server

BATCH_BYTES = 2000
BATCHES_PER_PARTITION_SECOND = 0.075
REQUESTS_PER_SECOND = 10
SECONDS_PER_MONTH = 2.63e6
USD_PER_REQUEST = {"GET": 4e-7, "HEAD": 4e-7, "PUT": 5e-6, "POST": 5e-6, "LIST": 5e-6, "DELETE": 0.0}


class CountingProxy(s3_proxy.S3Proxy):  # type: ignore[misc]  # the tests are not typed
    def __init__(self, upstream: str) -> None:
        self.causes: collections.Counter[tuple[str, str]] = collections.Counter()
        super().__init__(upstream)

    def _admit(self, request: Any) -> Any:
        method, target = request.words[:2]
        places = ("backups", ".lakestream-owner", "lakestream-gc", "compacted", "wal")
        with self._lock:
            place = next((name for name in places if name in target), "other")
            self.causes[place, "LIST" if "list-type=" in target else method] += 1
        return super()._admit(request)


class Company:
    def __init__(self, stack: contextlib.ExitStack, partitions: int) -> None:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.postgres = stack.enter_context(
            postgres_server.Postgres({"shared_preload_libraries": "pg_stat_statements"})
        )
        self.postgres.sql("create extension pg_stat_statements")
        minio = stack.enter_context(s3_server.Minio())
        self.proxy = stack.enter_context(CountingProxy(minio.endpoint))
        roots = [f'{root} = "{minio.url(f"lake/{root}", self.proxy.endpoint)}"' for root in ("wal", "compacted")]
        (folder / "lake.toml").write_text("\n".join([f'metadata = "{self.postgres.url}"', *roots]))
        options = {"deployment": folder / "lake.toml", "env": minio.environment()}
        self.gateway = stack.enter_context(launcher.Gateway({"num.network.threads": None}, **options))
        self.topics = [f"events-{number:05}" for number in range(partitions // 10)]
        self.running = True
        self.consumed = 0
        self.lock = threading.Lock()
        with kafka_calls.Client(self.gateway.address, timeout=300) as client:
            for topic in self.topics:
                client.create(topic, 10, timeout_ms=300_000)
                client.produce(topic, [b"first"], range(10))

    def tail(self, topics: list[str]) -> None:
        """Like a default consumer, with a fetch session and a commit every five seconds."""
        changed = {(topic, index): 1 for topic in topics for index in range(10)}
        uncommitted, committed_at, session = dict(changed), 0.0, 0
        with wire.Connection(self.gateway.address, timeout=300) as connection:
            for epoch in itertools.takewhile(lambda _: self.running, itertools.count()):
                wanted = collections.defaultdict(list)
                for (topic, index), offset in changed.items():
                    wanted[topic].append({"partition": index, "fetch_offset": offset, "partition_max_bytes": 1 << 20})
                fields: dict[str, Any] = {
                    "topics": [{"topic": topic, "partitions": each} for topic, each in wanted.items()]
                }
                fields |= {"session_id": session, "session_epoch": epoch, "max_wait_ms": 500, "min_bytes": 1}
                response = connection.call("Fetch", 12, **fields)
                if response.error_code:
                    raise RuntimeError(f"Fetch failed with the error code {response.error_code}")
                found = [(topic.topic, one) for topic in response.responses for one in topic.partitions if one.records]
                session, changed = response.session_id, {}
                for topic, one in found:
                    offsets = kafka_calls.offsets_of(one)
                    changed[topic, one.partition_index] = offsets[-1] + 1
                    with self.lock:
                        self.consumed += len(offsets)
                uncommitted |= changed
                if uncommitted and time.monotonic() > committed_at + 5:
                    group_members.commit(connection, f"group-{topics[0]}", uncommitted)
                    uncommitted, committed_at = {}, time.monotonic()

    def scrape(self) -> None:
        for second in itertools.takewhile(lambda _: self.running, itertools.count()):
            if second % 15 == 0:
                self.gateway.get("/metrics")
            time.sleep(1)

    def produce(self, seconds: float) -> int:
        """The rate of the n-th written partition is proportional to n to the power of -0.7. Returns the batches."""
        chance = random.Random(1)
        written = [(topic, index) for topic in self.topics[::5] for index in range(10)]
        weights = list(itertools.accumulate(rank**-0.7 for rank in range(1, len(written) + 1)))
        per_request = round(len(self.topics) * 10 * BATCHES_PER_PARTITION_SECOND / REQUESTS_PER_SECOND)
        batch, batches, began = wire.batch([chance.randbytes(BATCH_BYTES)]), 0, time.monotonic()
        with wire.Connection(self.gateway.address, timeout=300) as connection:
            for turn in range(int(seconds * REQUESTS_PER_SECOND)):
                time.sleep(max(0, began + turn / REQUESTS_PER_SECOND - time.monotonic()))
                data = collections.defaultdict(list)
                for topic, index in set(chance.choices(written, cum_weights=weights, k=per_request)):
                    data[topic].append({"index": index, "records": batch})
                    batches += 1
                topics = [{"name": topic, "partition_data": each} for topic, each in data.items()]
                response = connection.call("Produce", 9, acks=-1, timeout_ms=60_000, topic_data=topics)
                if errors := {one.error_code for topic in response.responses for one in topic.partition_responses} - {
                    0
                }:
                    raise RuntimeError(f"Produce failed with the error codes {errors}")
        return batches

    def costs(self) -> dict[str, float]:
        sums = (
            "sum(calls), sum(shared_blks_hit + shared_blks_read) from pg_stat_statements where userid = 'lake'::regrole"
        )
        statements, pages = map(float, self.postgres.sql(f"select {sums}").split("|"))
        database = 0.0
        for pid in self.postgres.pids():
            with contextlib.suppress(OSError):
                database += cpu_seconds(pid)
        stopped = self.gateway.process.poll() is not None
        gateway = 0.0 if stopped else cpu_seconds(self.gateway.process.pid)
        return {"statements": statements, "pages": pages, "PostgreSQL CPU s": database, "gateway CPU s": gateway}

    @contextlib.contextmanager
    def phase(self, name: str, recurring: bool = True) -> Iterator[None]:
        before, requests, began = self.costs(), self.proxy.causes.copy(), time.monotonic()
        yield
        seconds = time.monotonic() - began
        requests = self.proxy.causes - requests
        usd = sum(count * USD_PER_REQUEST[kind] for (_, kind), count in requests.items())
        unit, scale = (" a minute", 60 / seconds) if recurring else ("", 1)
        print(f"{len(self.topics) * 10} partitions, {name}, {seconds:.0f} s")
        for label, value in self.costs().items():
            print(f"  {label}{unit}: {(value - before[label]) * scale:.2f}")
        for (place, kind), count in sorted(requests.items()):
            print(f"  {kind} in {place}{unit}: {count * scale:.1f}")
        print(
            f"  USD a month (extrapolated): {usd * SECONDS_PER_MONTH / seconds:.1f}"
            if recurring
            else f"  USD: {usd:.4f}"
        )
        print(f"  gateway's peak memory: {load.Broker('', self.gateway).memory_mib('VmHWM'):.0f} MiB", flush=True)

    def total(self, name: str) -> float:
        return float(sum(value for key, value in self.gateway.metrics().items() if key.startswith(name)))

    def sweep(self, batches: int) -> None:
        """Makes the index records a day older, as a run is too short for a sweep to become due."""
        self.gateway.stop()
        self.postgres.sql("update lakestream.records set created_ms = created_ms - 86400000 where get_byte(key, 0) = 0")
        self.proxy.reset()
        self.gateway.start()
        with self.phase("one sweep", recurring=False):
            wait_until(
                slowly(lambda: self.total("lakestream_compaction_files_total") >= len(self.topics) * 10), 1800
            )
        repacked = self.total("lakestream_compaction_payload_bytes_total")
        if repacked < batches * BATCH_BYTES:
            raise RuntimeError("some records were not repacked")
        read = self.proxy.stats()["bytes_down"] + self.total("lakestream_compaction_scratch_bytes_total")
        print(f"  bytes read from the bucket and scratch space per byte repacked: {read / repacked:.2f}")


def slowly(condition: Callable[[], bool]) -> Callable[[], bool]:
    def check() -> bool:
        time.sleep(5)
        return condition()

    return check


def run(partitions: int, seconds: float) -> None:
    with contextlib.ExitStack() as stack:
        company = Company(stack, partitions)
        with ThreadPoolExecutor(partitions // 100 + 2) as pool:
            try:
                tasks = [pool.submit(company.tail, company.topics[i : i + 10]) for i in range(0, partitions // 10, 10)]
                tasks.append(pool.submit(company.scrape))
                time.sleep(min(seconds, 90))  # the first backup, and the first visit of each log
                with company.phase("idle"):
                    time.sleep(seconds)
                with company.phase("busy"):
                    batches = company.produce(seconds)
                print(f"  MB/s: {batches * BATCH_BYTES / seconds / 1e6:.2f}")
                wait_until(lambda: company.consumed == batches or any(task.done() for task in tasks), 120)
            finally:
                company.running = False
        for task in tasks:
            task.result()
        company.sweep(batches)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("partitions", nargs="*", type=int, default=[1000, 10_000])
    parser.add_argument("--seconds", type=float, default=300, help="of each phase; backups are due every 300")
    options = parser.parse_args()
    for partitions in options.partitions:
        run(partitions, options.seconds)


if __name__ == "__main__":
    main()
