#!/usr/bin/env python3
"""Benchmarks on real Oxia and MinIO servers on loopback. Needs the targets lakestream, oxia_bench and oxia_driver.

puts      sequenced puts, beside Oxia's Go client
append    an idle append, beside the raw PUT and sequenced put; and the wake-up of a tail in another process
failover  the pause in appends when a leader is killed
leases    the memory of a process with 100,000 leases
"""

import argparse
import contextlib
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from testlib.common import ROOT
from testlib.servers.oxia_server import Oxia, OxiaCluster
from testlib.servers.s3_server import Minio

ROUNDS = 5


def output_of(*command: object) -> Any:
    return json.loads(subprocess.check_output([str(word) for word in command], timeout=300))


def verdict(met: bool) -> str:
    return "met" if met else "MISSED"


def measure_puts(programs: Path) -> None:
    """The Go client runs with and without a linger, and its better result counts."""
    with Oxia() as server:
        for writers, lingers in ((1, ["0s"]), (64, ["0s", "1ms"]), (1000, ["1ms", "5ms"])):
            go = [server.program, "bench", "-addr", server.addresses[0], "-writers", writers, "-duration", "500ms"]
            commands = [[programs / "oxia_bench", "puts", server.url, writers, 500]]
            commands += [[*go, "-linger", linger] for linger in lingers]
            rounds = [[output_of(*command) for command in commands] for _ in range(ROUNDS)]
            rates, latencies = (
                [statistics.median(run[name] for run in runs) for runs in zip(*rounds)]
                for name in ("puts_per_second", "p50_us")
            )
            rate, latency = max(rates[1:]), min(latencies[1:])
            print(
                f"{writers} writers: {rates[0]:,.0f} puts/s, p50 {latencies[0]:,.0f} us; "
                f"Go client {rate:,.0f} puts/s, p50 {latency:,.0f} us; "
                f"{verdict(rates[0] >= 0.9 * rate and latencies[0] <= 1.1 * latency)}"
            )


@contextlib.contextmanager
def deployment(programs: Path, partitions: int, replicas: int = 3) -> Iterator[tuple[OxiaCluster, list[int]]]:
    """A cluster with three shards, and the log IDs of the stream `s`."""
    with OxiaCluster(replicas=replicas) as cluster, Minio() as minio, tempfile.TemporaryDirectory() as directory:
        config = Path(directory) / "bench.toml"
        config.write_text(
            f'metadata = "{cluster.url}"\nwal = "{minio.url("wal")}"\ncompacted = "{minio.url("compacted")}"\n'
        )
        environment = minio.environment()
        os.environ.clear()
        os.environ.update(environment, LAKESTREAM_DEPLOYMENT=str(config))
        create = ["stream", "create", "s", "--partitions", str(partitions), "--binding", "raw", "--quiet"]
        subprocess.run([str(programs / "lakestream"), *create], check=True, stdout=subprocess.DEVNULL)
        described = output_of(programs / "lakestream", "stream", "describe", "s", "--json")
        yield cluster, [partition["log_id"] for partition in described["partitions"]]


class Timeline:
    """A running command, with the arrival time of each line of its output."""

    def __init__(self, *command: object) -> None:
        words = [str(word) for word in command]
        self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.lines: list[tuple[float, str]] = []
        threading.Thread(target=self._collect, daemon=True).start()

    def _collect(self) -> None:
        for line in self.process.stdout or ():
            self.lines.append((time.monotonic(), line.strip()))

    def send(self, *lines: object) -> None:
        print(*lines, sep="\n", file=self.process.stdin, flush=True)

    def wait_for(self, count: int) -> None:
        deadline = time.monotonic() + 120
        while len(self.lines) < count:
            if self.process.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"{self.process.args!r} printed {len(self.lines)} of {count} lines")
            time.sleep(0.02)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def measure_append(programs: Path) -> None:
    with deployment(programs, 2) as (_, logs):
        micros = output_of(programs / "oxia_bench", "append", os.environ["LAKESTREAM_DEPLOYMENT"], logs[0], 60)
        put, get, index, append = (micros[f"{name}_us"] / 1000 for name in ("put", "get", "sequenced_put", "append"))
        print(
            f"idle append p50 {append:.2f} ms; raw PUT {put:.2f} ms, raw sequenced put {index:.2f} ms; "
            f"{verdict(append <= put + index + 3)}"
        )
        command = programs / "lakestream"
        with (
            contextlib.closing(Timeline(command, "read", "s", "--partition", 1, "--follow")) as tail,
            contextlib.closing(Timeline(command, "append", "s", "--partition", 1, "--offsets", "-q")) as appender,
        ):
            count = 60
            for number in range(count):
                appender.send(number)
                time.sleep(0.11)
                tail.wait_for(number + 1)
            appender.wait_for(count)
        if [text for _, text in tail.lines] != [str(number) for number in range(count)]:
            sys.exit("the tail printed other records")
        wake = statistics.median(seen[0] - acked[0] for seen, acked in zip(tail.lines, appender.lines)) * 1000
        print(f"tail wake-up in another process p50 {wake:.2f} ms; one GET {get:.2f} ms; {verdict(wake <= 10 + get)}")


def kill_one_leader(programs: Path) -> tuple[float, float]:
    """Seconds from the election until every affected log has resumed, and the longest pause of the other logs."""
    partitions = 24
    with deployment(programs, partitions) as (cluster, logs):
        asked = "".join(f"shard {log}\n" for log in logs)
        answers = subprocess.check_output([str(programs / "oxia_driver"), cluster.url], input=asked, text=True)
        shards = [int(line.split()[1]) for line in answers.splitlines()[1:]]
        victim = cluster.wait_for_leader(shards[0])
        affected = {shard for shard in set(shards) if cluster.wait_for_leader(shard) == victim}
        with contextlib.closing(Timeline(programs / "lakestream", "append", "s", "--offsets", "-q")) as appender:
            done = threading.Event()
            sent = 0

            def feed() -> None:
                nonlocal sent
                while not done.wait(0.005):
                    appender.send(*range(sent, sent + partitions))
                    sent += partitions

            feeder = threading.Thread(target=feed, daemon=True)
            feeder.start()
            appender.wait_for(100 * partitions)
            killed = time.monotonic()
            cluster.kill(victim)
            for shard in affected:
                cluster.wait_for_leader(shard, other_than=victim)
            elected = time.monotonic()
            appender.wait_for(sent + 200 * partitions)
            done.set()
            feeder.join()
            appender.wait_for(sent)
        stored = subprocess.check_output([str(programs / "lakestream"), "read", "s"]).split()
        if sorted(map(int, stored)) != list(range(sent)):
            sys.exit("records were lost or duplicated")
    resumed = pause = 0.0
    for partition, shard in enumerate(shards):
        times = [at for at, line in appender.lines if int(line.split()[1]) == partition]
        if shard in affected:
            resumed = max(resumed, next(at for at in times if at > elected) - elected)
        else:
            pause = max(pause, *(b - a for a, b in itertools.pairwise(times) if b > killed))
    return resumed, pause


def measure_failover(programs: Path) -> None:
    resumed, pauses = zip(*(kill_one_leader(programs) for _ in range(ROUNDS)))
    print(
        f"appends resume {statistics.median(resumed):.2f} s after the election, at most {max(resumed):.2f} s; "
        f"{verdict(max(resumed) <= 3)}\n"
        f"longest pause on other shards {max(pauses):.2f} s; flushes are 0.1 s apart"
    )


def measure_leases(programs: Path) -> None:
    count = 100_000
    with deployment(programs, 1, replicas=1):
        result = output_of(programs / "oxia_bench", "leases", os.environ["LAKESTREAM_DEPLOYMENT"], count)
    print(
        f"{result['leases']:,} leases: {result['resident_mib']} MiB resident, peak {result['peak_mib']} MiB; "
        f"{verdict(result['leases'] == count and result['peak_mib'] <= 512)}"
    )


def main() -> None:
    benchmarks = {
        "puts": measure_puts,
        "append": measure_append,
        "failover": measure_failover,
        "leases": measure_leases,
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("name", nargs="?", choices=benchmarks, help="default: all")
    parser.add_argument("--programs", type=Path, default=ROOT / "build/release/bin")
    args = parser.parse_args()
    print(f"{os.cpu_count()} processors, load {os.getloadavg()[0]:.1f}")
    for name in [args.name] if args.name else benchmarks:
        benchmarks[name](args.programs)


if __name__ == "__main__":
    main()
