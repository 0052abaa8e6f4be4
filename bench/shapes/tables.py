"""Iceberg tables that `export` writes to a folder."""

import os
import random
import statistics
import subprocess
from collections.abc import Iterable

from rig.clusters import environment
from rig.session import Run, shape

# A file is rewritten once a fifth of its rows is deleted, so only a mean over many commits includes that work.
COMMITS = 20


class Stream:
    """JSON records, whose keys are 16 hexadecimal digits that look random."""

    def __init__(self, run: Run, keys: int) -> None:
        self.run, self.keys, self.chance = run, keys, random.Random(1)
        self.table = str(run.folder / "table")
        self.command("stream", "create", "s", "--partitions", "4")
        self.append(range(keys), 0)

    def command(self, *arguments: str, lines: Iterable[str] = ()) -> float:
        """Returns its CPU seconds."""
        command = [self.run.side.program, *arguments, "--deployment", str(self.run.folder / "data"), "--quiet"]
        pipe, null = subprocess.PIPE, subprocess.DEVNULL
        with subprocess.Popen(command, stdin=pipe, stdout=null, text=True, env=environment()) as process:
            assert process.stdin
            process.stdin.writelines(lines)
            process.stdin.close()
            _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            raise RuntimeError(f"{arguments} failed")
        return float(usage.ru_utime + usage.ru_stime)

    def append(self, keys: Iterable[int], version: int) -> None:
        bits = self.chance.getrandbits
        lines = (
            f'{key * 0x9E3779B97F4A7C15 % 2**64:016x} {{"n":{version},"city":"c{bits(8)}","note":"{bits(96):x}x"}}\n'
            for key in keys
        )
        self.command("append", "s", "--key-separator", " ", lines=lines)

    def export(self) -> float:
        return self.command("export", "s", self.table, "--iceberg", "--value=json", "--write=upsert")

    def verify(self, versions: int) -> None:
        """The table must have a row for each key, and this sum of versions."""
        from testlib import tables  # only now, because importing pyiceberg takes seconds

        found = tables.load(self.table).scan(selected_fields=["n"]).to_arrow()["n"].to_pylist()
        if (len(found), sum(found)) != (self.keys, versions):
            raise RuntimeError(f"the table has {len(found)} rows, whose versions add up to {sum(found)}")


@shape("features")
def upserts(run: Run) -> None:
    """The first load of an upsert table with 10 million keys, and commits of 10,000 updates."""
    stream = Stream(run, run.scaled(10_000_000))
    run.record("first load: CPU s", stream.export())
    seconds, versions = [], dict[int, int]()
    for version in range(1, min(run.scaled(10 * COMMITS), COMMITS) + 1):
        stream.append(keys := stream.chance.sample(range(stream.keys), min(10_000, stream.keys)), version)
        versions |= dict.fromkeys(keys, version)
        seconds.append(stream.export())
    run.record("commit: mean CPU s", statistics.mean(seconds))
    stream.verify(sum(versions.values()))
