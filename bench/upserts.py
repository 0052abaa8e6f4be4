#!/usr/bin/env python3
"""Measures upsert tables through `export`: one commit to a large table, and DuckDB's scan after many commits.

$LAKESTREAM names the command. `scan` needs tools/setup.sh long. `append` compares append tables with an earlier build.
"""

import argparse
import functools
import json
import os
import random
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

from testlib import launcher, wheels

UPDATES = 10_000
SCAN = """
import duckdb, sys, time
db = duckdb.connect(config={"autoinstall_known_extensions": False})
for path in sys.argv[3:]:
    db.load_extension(path)
sums = "count(*), sum(n), sum(hash(key)), sum(hash(city)), sum(hash(note))"
times, results = {table: [] for table in sys.argv[1:3]}, set()
for _ in range(9):
    for table in times:
        began = time.monotonic()
        results.add(db.sql(f"SELECT {sums} FROM iceberg_scan('{table}')").fetchone())
        times[table].append(time.monotonic() - began)
assert len(results) == 1, results
updated, fresh = (sorted(each)[4] for each in times.values())
print(f"DuckDB's scan: {updated:.3f} s, freshly written {fresh:.3f} s, ratio {updated / fresh:.2f}")
"""


class Lab:
    def __init__(self, folder: Path, keys: int, program: str = launcher.LAKESTREAM, upsert: bool = True) -> None:
        self.folder, self.keys, self.chance = folder, keys, random.Random(1)
        self.program, self.options = program, ["--write", "upsert"] if upsert else []
        self.run("stream", "create", "s", "--partitions", "4")
        self.append(range(keys))
        self.export("table")

    def run(self, *arguments: str, lines: Iterable[str] = ()) -> tuple[float, int]:
        """Returns its CPU seconds and its peak memory in MiB."""
        command = [self.program, *arguments, "--deployment", str(self.folder / "data"), "--quiet"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as process:
            assert process.stdin
            process.stdin.writelines(lines)
            process.stdin.close()
            _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            raise RuntimeError(f"{arguments} failed")
        return usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10

    def append(self, keys: Iterable[int]) -> None:
        """Keys are 16 hexadecimal digits that look random."""
        bits = self.chance.getrandbits
        lines = (
            f'{key * 0x9E3779B97F4A7C15 % 2**64:016x} {{"n":{bits(30)},"city":"c{bits(8)}","note":"{bits(96):x}x"}}\n'
            for key in keys
        )
        self.run("append", "s", "--key-separator", " ", lines=lines)

    def export(self, table: str) -> tuple[float, int]:
        return self.run("export", "s", str(self.folder / table), "--iceberg", "--value", "json", *self.options)

    def update(self) -> None:
        self.append(self.chance.sample(range(self.keys), UPDATES))

    def describe(self) -> str:
        metadata = self.folder / "table/metadata"
        newest = metadata / f"v{(metadata / 'version-hint.text').read_text().strip()}.metadata.json"
        summary = json.loads(newest.read_text())["snapshots"][-1]["summary"]
        names = ("total-data-files", "total-delete-files", "total-position-deletes", "total-files-size")
        return ", ".join(f"{name} {summary[name]}" for name in names) + f", metadata {newest.stat().st_size}"


def commit(folder: Path, scale: float) -> None:
    lab = Lab(folder, int(10_000_000 * scale))
    for _ in range(5):
        lab.update()
        seconds, peak = lab.export("table")
        print(f"{UPDATES} updates of {lab.keys} keys, with maintenance: {seconds:.2f} CPU s, {peak} MiB", flush=True)


def scan(folder: Path, scale: float) -> None:
    lab, commits = Lab(folder, 1_000_000), int(1000 * scale)
    for number in range(1, commits + 1):
        lab.update()
        lab.export("table")
        if number % max(commits // 10, 1) == 0:
            print(f"after {number} commits: {lab.describe()}", flush=True)
    lab.run("stream", "set", "s", "cleanup.policy=compact")
    lab.run("compact", "--keys", "--now")
    lab.run("retain")
    lab.export("fresh")
    extensions = [wheels.installed(f"duckdb-extension-{name}") for name in ("avro", "iceberg")]
    files = [next(each.glob("lib/**/*.duckdb_extension")) for each in extensions]
    subprocess.run([extensions[-1] / "bin/python", "-c", SCAN, folder / "table", folder / "fresh", *files], check=True)


def append(folder: Path, scale: float, baseline: str) -> None:
    programs = {"new": launcher.LAKESTREAM, "old": baseline}
    labs = [Lab(folder / name, int(2_000_000 * scale), program, upsert=False) for name, program in programs.items()]

    def report(what: str, rounds: list[list[float]]) -> None:
        new, old = (statistics.median(times) for times in zip(*rounds, strict=True))
        low, ratio, high = statistics.quantiles([ours / theirs for ours, theirs in rounds])
        print(f"{what}: {new:.3f} CPU s against {old:.3f}, ratio {ratio:.2f}, quartiles {low:.2f} and {high:.2f}")

    report(f"a new table of {labs[0].keys} rows", [[lab.export(f"t{n}")[0] for lab in labs] for n in range(9)])
    rounds = []
    for _ in range(60):
        for lab in labs:
            lab.update()
        rounds.append([lab.export("table")[0] for lab in labs])
    report(f"a commit of {UPDATES} rows", rounds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=("commit", "scan", "append"))
    parser.add_argument("--baseline", default=launcher.LAKESTREAM, help="for `append`: the earlier command")
    parser.add_argument("--scale", type=float, default=1, help="of the keys, or of the commits of `scan`")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        parts: dict[str, Callable[[Path, float], None]] = {
            "commit": commit,
            "scan": scan,
            "append": functools.partial(append, baseline=options.baseline),
        }
        parts[options.part](Path(folder), options.scale)


if __name__ == "__main__":
    main()
