#!/usr/bin/env python3
"""Counts a gateway's heap allocations per request, on an embedded deployment.

One client sends one request at a time, each for one batch of one record, so every Produce pays for a whole flush. The
figure is the median over the requests, which leaves out background work. Every batch is read back and compared.
"""

import argparse
import mmap
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.kafka import producing, wire

WARM_UP = 20


def value(number: int) -> bytes:
    return b"%0100d" % number


def measure(connection: Any, counter: mmap.mmap, requests: int) -> None:
    def report(name: str, request: Callable[[int], None]) -> None:
        counts = []
        for number in range(WARM_UP + requests):
            before = int.from_bytes(counter[:8], sys.byteorder)
            request(number)
            counts.append(int.from_bytes(counter[:8], sys.byteorder) - before)
        median = statistics.median(counts[WARM_UP:])
        if median == 0:
            sys.exit("nothing was counted: the command must link its allocator dynamically")
        print(f"{name:20} {median:6.0f} allocations (mean {statistics.mean(counts[WARM_UP:]):.1f})", flush=True)

    def produce(topic: str, number: int, **batch: int) -> None:
        stored = producing.produce(connection, topic, wire.batch([value(number)], **batch))
        assert (stored.error_code, stored.base_offset) == (0, number), stored

    def fetch(topic: str, number: int, wait_ms: int = 500) -> None:
        wanted = {"partition": 0, "fetch_offset": number, "partition_max_bytes": 1}
        topics = [{"topic": topic, "partitions": [wanted]}]
        response = connection.call("Fetch", 12, max_wait_ms=wait_ms, min_bytes=1, max_bytes=1 << 20, topics=topics)
        assert [record.value for record in wire.records(response.responses[0].partitions[0].records)] == [value(number)]

    for topic in ("plain", "idempotent"):
        producing.create_topic(connection, topic)
    report("Produce", lambda number: produce("plain", number))
    report("idempotent Produce", lambda number: produce("idempotent", number, producer_id=1, epoch=0, sequence=number))
    for number in range(WARM_UP + requests):
        fetch("plain", number)
        fetch("idempotent", number)
    report("cached Fetch", lambda number: fetch("idempotent", number))
    # Consumers wait by default. A request that does not wait always looks up the end of the log.
    report("the same, no wait", lambda number: fetch("idempotent", number, wait_ms=0))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", nargs="?", default=launcher.LAKESTREAM, help="the lakestream binary to measure")
    parser.add_argument("--requests", type=int, default=200, help="of each kind")
    arguments = parser.parse_args()
    launcher.LAKESTREAM = arguments.command
    with tempfile.TemporaryDirectory() as folder, tempfile.NamedTemporaryFile() as shared:
        library = f"{folder}/count_allocations.so"
        source = Path(__file__).with_name("count_allocations.c")
        subprocess.check_call(["cc", "-O2", "-shared", "-fPIC", "-o", library, source])
        shared.truncate(8)
        environment = {**os.environ, "LD_PRELOAD": library, "ALLOCATION_COUNTER": shared.name}
        with launcher.Gateway(env=environment) as gateway, wire.Connection(gateway.address) as connection:
            measure(connection, mmap.mmap(shared.fileno(), 8), arguments.requests)


if __name__ == "__main__":
    main()
