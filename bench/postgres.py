#!/usr/bin/env python3
"""Benchmarks on a real PostgreSQL server on loopback. Needs the targets lakestream, postgres_bench and oxia_bench.

puts      index records per second, beside a minimal function that is called directly
append    an idle append, beside a raw PUT and a commit; and the wake-up of a consumer through another gateway
failover  the pause of an idempotent producer when its gateway is killed
idle      statements per second with three gateways and 10,000 idle partitions
size      the size of the table under 30 minutes of load, with compaction
"""

import argparse
import contextlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.common import ROOT, wait_until
from testlib.kafka import producing, wire
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio


def verdict(met: bool) -> str:
    return "met" if met else "MISSED"


def output_of(*command: object) -> str:
    return subprocess.check_output([str(word) for word in command], text=True, timeout=600)


class Cluster:
    def __init__(self, stack: contextlib.ExitStack, server: Postgres, gateways: int) -> None:
        minio = stack.enter_context(Minio())
        self.config = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "bench.toml"
        self.config.write_text(
            f'metadata = "{server.url}"\nwal = "{minio.url("wal")}"\ncompacted = "{minio.url("compacted")}"\n'
        )
        environment = minio.environment()
        os.environ.clear()
        os.environ.update(environment)
        self.gateways: list[Any] = [
            stack.enter_context(launcher.Gateway(deployment=self.config)) for _ in range(gateways)
        ]
        producing.await_cluster(self.gateways)

    def create(self, topic: str, partitions: int) -> dict[int, int]:
        """Returns the port of each partition's leader."""
        with wire.Connection(self.gateways[0].address) as connection:
            producing.create_topic(connection, topic, partitions)
        return dict(producing.leaders(self.gateways[0], topic))


@contextlib.contextmanager
def postgres(settings: dict[str, str] | None = None) -> Iterator[tuple[contextlib.ExitStack, Postgres]]:
    """The server's data is on the disk that $TMPDIR names."""
    with contextlib.ExitStack() as stack:
        yield stack, stack.enter_context(Postgres(settings, parent=tempfile.gettempdir()))


def measure_puts(programs: Path, short: bool) -> None:
    with postgres() as (_, server):
        for logs in (100, 1000):
            lines = output_of(
                programs / "postgres_bench", server.new_url(), logs, (10_000 if short else 50_000) // logs
            )
            rounds = [json.loads(line) for line in lines.splitlines()]
            ours, direct = (statistics.median(run[name] for run in rounds) for name in ("store", "direct"))
            print(
                f"{logs} logs per flush: {ours:,.0f} records/s; called directly {direct:,.0f}; "
                f"ratio {ours / direct:.2f}; {verdict(ours >= 0.8 * direct)}"
            )


def commit_milliseconds(server: Postgres, count: int) -> float:
    """The median time of an insert on an idle server."""
    server.sql("create table commits (v text)")
    statements = ["\\timing on"] + ["insert into commits values ('v')", "\\! sleep 0.06"] * count
    return statistics.median(map(float, re.findall(r"Time: ([\d.]+) ms", server.sql(*statements))))


def wake_milliseconds(cluster: Cluster, count: int) -> float:
    """From the producer's acknowledgement to the response of a Fetch that waits at the other gateway."""
    leader = cluster.create("t", 1)[0]
    writer, reader = sorted(cluster.gateways, key=lambda gateway: bool(gateway.port != leader))
    waits = []
    with wire.Connection(writer.address) as a, wire.Connection(reader.address) as b, ThreadPoolExecutor(1) as pool:

        def fetch(offset: int) -> float:
            topics = [{"topic": "t", "partitions": [{"fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
            b.send("Fetch", 11, max_wait_ms=20_000, min_bytes=1, max_bytes=1 << 20, topics=topics)
            frame = b.receive_frame()
            arrived = time.monotonic()
            if b"record %d" % offset not in frame:
                sys.exit("the consumer got another record")
            return arrived

        for offset in range(count):
            fetched = pool.submit(fetch, offset)
            time.sleep(0.11)
            a.send("Produce", 12, **producing.request("t", {0: wire.batch([b"record %d" % offset])}))
            a.receive_frame()
            acknowledged = time.monotonic()
            waits.append(fetched.result() - acknowledged)
    return statistics.median(waits) * 1000


def measure_append(programs: Path, short: bool) -> None:
    count = 15 if short else 60
    with postgres() as (stack, server):
        cluster = Cluster(stack, server, 2)
        cluster.gateways[0].run("stream", "create", "s", "--binding", "raw")
        log = json.loads(cluster.gateways[0].run("stream", "describe", "s", "--json").stdout)["partitions"][0]["log_id"]
        micros = json.loads(output_of(programs / "oxia_bench", "append", cluster.config, log, count))
        put, get, append = (micros[f"{name}_us"] / 1000 for name in ("put", "get", "append"))
        commit = commit_milliseconds(server, count)
        print(
            f"idle append p50 {append:.2f} ms; raw PUT {put:.2f} ms, one commit {commit:.2f} ms; "
            f"{verdict(append <= put + commit + 3)}"
        )
        wake = wake_milliseconds(cluster, count)
        print(f"wake-up through another gateway p50 {wake:.2f} ms; one GET {get:.2f} ms; {verdict(wake <= 10 + get)}")


def produce_everywhere(cluster: Cluster, topic: str, partitions: list[int], sequence: int) -> None:
    """Follows the metadata as a client does, until each partition has stored the batch exactly once."""
    waiting = set(partitions)

    def stored() -> bool:
        running = [gateway for gateway in cluster.gateways if gateway.process.poll() is None]
        leaders = producing.leaders(running[0], topic)
        for gateway in running:
            batches = {index: producing.numbered(1, sequence) for index in waiting if leaders[index] == gateway.port}
            if not batches:
                continue
            with wire.Connection(gateway.address) as connection:
                response = connection.call("Produce", 12, **producing.request(topic, batches))
            for result in response.responses[0].partition_responses:
                if result.error_code == 0 and result.base_offset != sequence:
                    sys.exit("a batch was stored at the wrong offset")
                if result.error_code == 0:
                    waiting.remove(result.index)
        return not waiting

    wait_until(stored, 120)


def measure_failover(_: Path, short: bool) -> None:
    with postgres() as (stack, server):
        cluster = Cluster(stack, server, 3)
        partitions = list(cluster.create("t", 24))
        pauses = []
        for turn in range(2 if short else 6):
            victim = cluster.gateways[turn % 3]
            produce_everywhere(cluster, "t", partitions, 2 * turn)
            killed = time.monotonic()
            victim.kill()
            produce_everywhere(cluster, "t", partitions, 2 * turn + 1)
            pauses.append(time.monotonic() - killed)
            victim.start()
            producing.await_cluster(cluster.gateways)
        pause = statistics.median(pauses)
        print(f"producers resume after {pause:.2f} s, at most {max(pauses):.2f} s; {verdict(pause <= 3)}")


def measure_idle(_: Path, short: bool) -> None:
    partitions, settle, seconds = (1000, 30, 20) if short else (10_000, 120, 300)
    with postgres({"shared_preload_libraries": "pg_stat_statements"}) as (stack, server):
        server.sql("create extension pg_stat_statements")
        cluster = Cluster(stack, server, 3)
        for topic in range(partitions // 1000):
            produce_everywhere(cluster, f"t{topic}", list(cluster.create(f"t{topic}", 1000)), 0)
        time.sleep(settle)
        server.sql("select pg_stat_statements_reset()")
        time.sleep(seconds)
        rows = server.sql("select calls, left(query, 32) from pg_stat_statements where userid = 'lake'::regrole")
        calls = {query: int(count) / seconds for count, query in (row.split("|") for row in rows.splitlines())}
        for query, rate in calls.items():
            print(f"  {rate:6.1f}/s  {query}")
        total = sum(calls.values())
        print(f"{total:.1f} statements/s with {partitions:,} idle partitions; {verdict(total < 50)}")


def measure_size(_: Path, short: bool) -> None:
    """A log is compacted every 7 minutes at this rate, so the short form only shows that the benchmark runs."""
    seconds, samples = (40 if short else 1800), 15
    with postgres() as (stack, server):
        cluster = Cluster(stack, server, 1)
        partitions = list(cluster.create("t", 100))
        sizes: list[float] = []
        sequence, start = 0, time.monotonic()
        while len(sizes) < samples:
            produce_everywhere(cluster, "t", partitions, sequence)
            sequence += 1
            time.sleep(max(0, start + sequence / 10 - time.monotonic()))
            if time.monotonic() - start >= seconds * (len(sizes) + 1) / samples:
                sizes.append(int(server.sql("select pg_total_relation_size('lakestream.records')")) / 2**20)
        rows = int(server.sql("select count(*) from lakestream.records"))
        print(f"{sequence * len(partitions):,} index records written, {rows:,} rows left")
        print("MiB:", *(f"{size:.1f}" for size in sizes))
        if not short:
            print(f"growth in the last third under 10%: {verdict(sizes[-1] <= 1.1 * sizes[2 * samples // 3 - 1])}")


def main() -> None:
    benchmarks = {
        "puts": measure_puts,
        "append": measure_append,
        "failover": measure_failover,
        "idle": measure_idle,
        "size": measure_size,
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("benchmark", choices=benchmarks)
    parser.add_argument("--programs", type=Path, default=ROOT / "build/release/bin")
    parser.add_argument("--short", action="store_true", help="a smaller run of at most a minute")
    options = parser.parse_args()
    launcher.LAKESTREAM = str(options.programs.resolve() / "lakestream")
    benchmarks[options.benchmark](options.programs, options.short)


if __name__ == "__main__":
    main()
