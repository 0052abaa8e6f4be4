#!/usr/bin/env python3
"""The Python package beside the C++ library, with records of 1 KiB in a folder.

Needs the targets lakestream_python and python_peer. Each measurement is a process of its own, and the two sides
alternate. A ratio is Python's rate as a share of C++'s, by the medians of wall time and of CPU time.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from testlib import wheels
from testlib.common import ROOT

VALUE_BYTES = 1024
# Python's work, the kind of stream, the work of C++ that it is compared with, and the target.
MEASURES = [
    ("append", "topic", "append", "0.7"),
    ("append", "raw", "append", "0.7"),
    ("arrow", "topic", "read", "0.7"),
    ("table", "topic", "keep", "0.7; both sides keep everything in memory"),
    ("records", "topic", "read", "none"),
]


def measure(folder: str, work: str, kind: str, count: int) -> None:
    """Prints the wall and CPU seconds of the work, as python_peer does."""
    import lakestream
    import pyarrow

    with lakestream.open(folder) as lake:
        log = lake.create_stream(kind, raw=kind == "raw", exist_ok=True).log()
        values = [n.to_bytes(8, "big").ljust(VALUE_BYTES, b"v") for n in range(count if work == "append" else 0)]
        wall, cpu = time.perf_counter(), time.process_time()
        if work == "append":
            done = sum(span.end - span.start for span in log.append_many(values))
        elif work == "arrow":
            batches = pyarrow.RecordBatchReader.from_stream(log.arrow())
            done = sum(batch["value"].total_values_length for batch in batches) // VALUE_BYTES
        elif work == "table":
            table = pyarrow.table(log.arrow())
            done = table.num_rows
        else:
            done = sum(len(record.value or b"") for record in log.read()) // VALUE_BYTES
        print(time.perf_counter() - wall, time.process_time() - cpu)
        if done != count:
            sys.exit(f"{work} handled {done} records instead of {count}")


def compare(build: Path, records: int, rounds: int) -> None:
    paths = [str(build / "python"), *wheels.site_packages("pyarrow")]
    wheels.use_folders(*paths)
    import lakestream

    def seconds(side: str, folder: str, work: str, kind: str) -> list[float]:
        program = [sys.executable, __file__, "--measure"] if side == "python" else [str(build / "bin/python_peer")]
        env = os.environ | {"PYTHONPATH": ":".join(paths)}
        return list(map(float, subprocess.check_output([*program, folder, work, kind, str(records)], env=env).split()))

    times: dict[tuple[str, str, str], list[list[float]]] = {}
    for number in range(rounds):
        for side in ("python", "c++") if number % 2 else ("c++", "python"):
            with tempfile.TemporaryDirectory(prefix="lakestream-bench-") as folder:
                with lakestream.open(folder) as lake:
                    lake.create_stream("topic")
                    lake.create_stream("raw", raw=True)
                for work, kind in dict.fromkeys((row[0 if side == "python" else 2], row[1]) for row in MEASURES):
                    times.setdefault((side, work, kind), []).append(seconds(side, folder, work, kind))
    mib = records * VALUE_BYTES / 2**20
    print(f"{records} records, {rounds} rounds, load {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")
    for work, kind, peer_work, target in MEASURES:
        ours, theirs = times["python", work, kind], times["c++", peer_work, kind]
        line = f"{work:8}{kind:6}"
        for column, clock in enumerate(("wall", "CPU")):
            python, peer = (mib / statistics.median(row[column] for row in side) for side in (ours, theirs))
            line += f"  {clock} {python:5.0f} / {peer:5.0f} MiB/s = {python / peer:.2f}"
        print(f"{line}  target: {target}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--records", type=int, default=250_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--measure", nargs=4, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.measure:
        folder, work, kind, count = arguments.measure
        measure(folder, work, kind, int(count))
    else:
        compare(arguments.build, arguments.records, arguments.rounds)


if __name__ == "__main__":
    main()
