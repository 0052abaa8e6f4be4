"""./run.sh --postgres: starts PostgreSQL, MinIO and three gateways, kills one under load, then runs the main job.

usage: postgres_demo.py LAKESTREAM FILE MAIN_JOB...
"""

import collections
import contextlib
import itertools
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.common import wait_until
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

GATEWAYS, PARTITIONS = 3, 12
SETTLE_SECONDS = 5
TIMEOUT_SECONDS = 120
TOPIC = "failover"


class Clients:
    """kcat as an idempotent producer of about 1,000 numbered lines a second, and as a consumer."""

    def __init__(self, stack: contextlib.ExitStack, brokers: str, lines: list[bytes]) -> None:
        self.sent: list[bytes] = []
        self.received: list[tuple[int, int, bytes, float]] = []  # partition, number, line, time
        self._finishing = threading.Event()
        kcat = ["kcat", "-b", brokers, "-t", TOPIC, "-q", "-E"]
        self._producer = stack.enter_context(
            subprocess.Popen(
                [*kcat, "-P", "-K", " ", "-X", "enable.idempotence=true"],
                stdin=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
            )
        )
        self._consumer = stack.enter_context(
            subprocess.Popen(
                [*kcat, "-C", "-u", "-f", r"%p %k %s\n"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
            )
        )
        for process in (self._producer, self._consumer):
            stack.callback(process.kill)
        threading.Thread(target=self._feed, args=(lines,), daemon=True).start()
        threading.Thread(target=self._collect, daemon=True).start()

    def _feed(self, lines: list[bytes]) -> None:
        assert self._producer.stdin
        endless = itertools.cycle(lines)
        with contextlib.suppress(BrokenPipeError, ValueError), self._producer.stdin as pipe:
            while not self._finishing.wait(0.01):
                for line in itertools.islice(endless, 10):
                    pipe.write(b"%d %s\n" % (len(self.sent), line))
                    self.sent.append(line)
                pipe.flush()

    def _collect(self) -> None:
        for line in self._consumer.stdout or ():
            partition, number, value = line.rstrip(b"\n").split(b" ", 2)
            self.received.append((int(partition), int(number), value, time.monotonic()))

    def await_progress(self) -> None:
        """Until every partition has delivered a line that is not yet sent."""
        beyond, seen = len(self.sent) + 500, len(self.received)
        wait_until(
            lambda: len({record[0] for record in self.received[seen:] if record[1] > beyond}) == PARTITIONS,
            TIMEOUT_SECONDS,
        )

    def finish(self) -> float:
        """Checks what was consumed, and returns the longest pause of a partition."""
        self._finishing.set()
        if self._producer.wait(TIMEOUT_SECONDS) != 0:
            sys.exit("run.sh: the producer failed")
        wait_until(lambda: len(self.received) >= len(self.sent), TIMEOUT_SECONDS)
        partitions = collections.defaultdict(list)
        for partition, number, _, arrival in self.received:
            partitions[partition].append((number, arrival))
        complete = sorted(record[1:3] for record in self.received) == list(enumerate(self.sent))
        if not complete or any(records != sorted(records) for records in partitions.values()):
            sys.exit("run.sh: the topic differs from what was produced")
        return max(b[1] - a[1] for records in partitions.values() for a, b in itertools.pairwise(records))


def fail_over(config: Path, file: str) -> None:
    print(f"\n0. Kill one of {GATEWAYS} gateways while a Kafka producer and a consumer run", flush=True)
    with open(file, "rb") as source:
        lines = [line.rstrip(b"\n")[:1000] for line in itertools.islice(source, 5000)]
    with contextlib.ExitStack() as stack:
        gateways: list[Any] = [stack.enter_context(launcher.Gateway(deployment=config)) for _ in range(GATEWAYS)]
        brokers = ",".join(gateway.address for gateway in gateways)
        print(f"   gateways {brokers}", flush=True)
        gateways[0].run("stream", "create", TOPIC, "--partitions", PARTITIONS)
        clients = Clients(stack, brokers, lines)
        clients.await_progress()
        gateways[0].kill()
        print(f"   killed {gateways[0].address} with SIGKILL", flush=True)
        clients.await_progress()
        print(f"   the longest pause of a partition, as the consumer saw it, was {clients.finish():.2f} s")
        print(f"   all {len(clients.sent)} records were consumed once and in order", flush=True)


def main(binary: str, file: str, *main_job: str) -> int:
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    launcher.LAKESTREAM = binary
    with Postgres() as server, Minio() as minio, tempfile.TemporaryDirectory() as directory:
        print(f"PostgreSQL  {server.url}\nMinIO       {minio.endpoint}")
        config = Path(directory) / "cluster.toml"
        config.write_text(
            f'metadata = "{server.url}"\nwal = "{minio.url("wal")}"\ncompacted = "{minio.url("compacted")}"\n'
            f'[writer]\nsettle_time = "{SETTLE_SECONDS}s"\n'
        )
        environment = {name: value for name, value in minio.environment().items() if not name.startswith("PG")}
        os.environ.clear()
        os.environ.update(environment, LAKESTREAM_CLUSTER_SETTLE_SECONDS=str(SETTLE_SECONDS))
        fail_over(config, file)
        status = subprocess.run([*main_job, "--deployment", str(config)], check=False).returncode
    print("The servers and their data are removed. To use a cluster of your own, see docs/reference/postgres.md.")
    return status


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
