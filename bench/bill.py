#!/usr/bin/env python3
"""Calculates the manual's monthly bills from the figures in bill.json, and prints their tables' rows.

`bill.py --measure` renews the figures with three rounds of the group `bill`, and then the manual's tables. It takes
about 15 minutes, and its latencies need an idle machine. $LAKESTREAM names the command.
"""

import argparse
import dataclasses
import json
import math
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from rig import prices
from rig.prices import Bill, Counts, Inputs
from rig.sides import BASELINE, OURS

ROOT = Path(__file__).resolve().parents[1]
FIGURES = ROOT / "bench/bill.json"
SHAPES = ("index-life", "uneven-sweep", "staged-load", "bulk-load")
README, COST, RESULTS = "README.md", "docs/reference/benchmarks.md", "docs/internals/benchmark-results.md"
# The examples of the sizing in docs/reference/operations.md.
LOADS = (
    Inputs(mb=1, partitions=300, batch_bytes=1024, gateways=3, cores=2, database_cores=2, database_gib=50),
    Inputs(mb=10, partitions=300, batch_bytes=4096, gateways=3, cores=2, database_cores=2, database_gib=50),
    Inputs(mb=100, partitions=3000, batch_bytes=4096, gateways=3, cores=4, database_cores=4, database_gib=100),
    Inputs(mb=1000, partitions=10_000, batch_bytes=16384, gateways=12, cores=4, database_cores=16, database_gib=300),
)
LATENCIES = ("staged-load/three zones", "bulk-load/default", "bulk-load/a tenth of 100 MB/s")  # of the first loads

Figures = dict[str, Any]  # numbers by "shape/figure", and a text as "shape/conditions"
Rows = dict[str, list[str]]  # by the text of a row's first cell, its next cells


def read_rounds(file: Path, side: str) -> Figures:
    """The medians in a file of `run.py --json`."""
    rounds, found = json.loads(file.read_text()), Figures()
    for shape in SHAPES:
        for name, sides in rounds["shapes"].get(shape, {}).items():
            if values := [value for value in sides.get(side, []) if value is not None]:
                found[f"{shape}/conditions"] = rounds["machine"]
                found[f"{shape}/{name}"] = float(f"{statistics.median(values):.4g}")
    return found


def counts_of(figures: Figures) -> Counts:
    life, staged = "index-life/", "staged-load/three zones: "
    share = figures[staged + "index records for each record"]
    return Counts(
        writes=figures[life + "under load: bytes for writes"],
        lookups=figures[life + "under load: bytes for lookups"],
        later=figures[life + "under load: bytes for backups"] + figures[life + "sweep: bytes on the link"],
        wal=figures[life + "under load: bytes of WAL"],
        later_wal=figures[life + "sweep: bytes of WAL"] + figures[life + "vacuum: bytes of WAL"],
        staged_writes=figures[staged + "bytes for writes"] * share,
        staged_lookups=figures[staged + "bytes for lookups"] * share,
        staged_wal=figures[staged + "bytes of WAL"] * share,
        gets_per_object=figures[life + "GETs of other zones for each WAL object"],
        bucket_only_puts=figures["staged-load/only a bucket: PUTs a second"],
    )


def rounded(value: float, digits: int = 2, sign: str = "") -> str:
    """To so many significant digits, and whole."""
    whole = round(value, min(digits - 1 - math.floor(math.log10(abs(value))), 0)) if value else 0
    return f"{whole:{sign},.0f}" if whole else "0"


class Tables:
    def __init__(self, figures: Figures, overrides: dict[str, float]) -> None:
        self._figures, self._counts = figures, counts_of(figures)
        self._loads = [dataclasses.replace(load, **overrides) for load in LOADS]

    def pages(self) -> dict[str, Rows]:
        results = {shape: [self._figures[f"{shape}/conditions"]] for shape in SHAPES} | self._life() | self._items()
        return {README: self._summary(), COST: self._totals() | self._changes(), RESULTS: results}

    def _ours(self, load: Inputs, **changes: float) -> float:
        return sum(prices.lakestream(dataclasses.replace(load, **changes), self._counts).values())

    def _latency(self, load: str) -> str:
        return rounded(self._figures[f"{load}: produce p50 ms"])

    def _summary(self) -> Rows:
        rows = self._totals()
        columns = ("Lakestream's produce p50, ms", "Lakestream", "Amazon MSK", "Kafka of your own")
        return {f"{LOADS[n].mb} MB/s": [rows[name][n] for name in columns] for n in range(len(LATENCIES))}

    def _totals(self) -> Rows:
        def row(bill: Callable[[Inputs], Bill], **changes: float) -> list[str]:
            return [rounded(sum(bill(dataclasses.replace(load, **changes)).values())) for load in self._loads]

        counts = self._counts
        alone = row(lambda load: prices.only_a_bucket(load, counts))[0]
        return {
            "Lakestream's produce p50, ms": [*map(self._latency, LATENCIES), "Not measured"],
            "Lakestream": row(lambda load: prices.lakestream(load, counts)),
            "Lakestream on RDS Multi-AZ": row(lambda load: prices.lakestream(load, counts, rented=True)),
            "One gateway with only a bucket": [f"{alone}, with {self._latency('staged-load/only a bucket')} ms"],
            "Amazon MSK": row(lambda load: prices.kafka(load, rented=True)),
            "Kafka of your own": row(prices.kafka),
            "Lakestream, if zones are free": row(lambda load: prices.lakestream(load, counts), zone_gib=0),
            "Kafka, if zones are free": row(prices.kafka, zone_gib=0),
        }

    def _changes(self) -> Rows:
        def row(**changes: float) -> list[str]:
            return [rounded(self._ours(load, **changes) - self._ours(load), sign="+") for load in self._loads[1:3]]

        def records(load: str) -> float:
            return float(self._figures[f"bulk-load/{load}: index records for each record"])

        fewer = min(records("4 PUTs a second") / records("default"), 1)
        return {
            "put_budget_per_second = 4": [
                *row(put_budget=4, records_per_batch=fewer),
                f"A p50 of {self._latency('bulk-load/4 PUTs a second')} ms",
            ],
            "index_put_budget_per_second = 2500": [
                *row(index_budget=2500),
                f"A p50 of {self._latency('bulk-load/a quarter of the index budget')} ms at 100 MB/s",
            ],
            'times.grace = "6h"': row(grace_days=0.25),
            "Bulk topics fill the staging budget": row(staged_mib=4),
            "All producers also fall behind": row(staged_mib=4 + 16),
            "Clients do not name their zone": row(clients_in_other_zones=prices.OTHER_ZONES),
            "Three consumer groups": row(groups=3),
        }

    def _life(self) -> Rows:
        def figure(name: str, shape: str = "index-life") -> float:
            return float(self._figures[f"{shape}/{name}"])

        def step(label: str, shape: str = "index-life") -> list[str]:
            names = ("bytes on the link", "bytes of WAL", "PostgreSQL's µs")
            return [rounded(figure(f"{label}: {name}", shape), 3) for name in names]

        counts, shares = self._counts, ("writes", "lookups", "backups")
        return {
            "Under load": step("under load"),
            **{f"Of that, {name}": [rounded(figure(f"under load: bytes for {name}"), 3)] for name in shares},
            "The sweep": step("sweep"),
            "Vacuum": step("vacuum"),
            "Its whole life": step("in all"),
            "A sweep and vacuum with frequent checkpoints": step("in all", "uneven-sweep"),
            "A staged KiB, written and tailed": [
                rounded(counts.staged_writes + counts.staged_lookups, 3),
                rounded(counts.staged_wal, 3),
            ],
            "GETs of the other two zones for each WAL object": [f"{counts.gets_per_object:.1f}"],
        }

    def _items(self) -> Rows:
        def row(bills: list[Bill], *items: str) -> list[str]:
            return [rounded(sum(bill[item] for item in items), 3) for bill in bills]

        ours = [prices.lakestream(load, self._counts) for load in self._loads]
        rows = {
            "Lakestream's gateways": row(ours, "gateways"),
            "PostgreSQL and its standby": row(ours, "database"),
            "Disks": row(ours, "disks"),
            "Storage in the bucket": row(ours, "storage"),
            "Requests": row(ours, "requests"),
            "Traffic between gateways and PostgreSQL": row(ours, "link"),
            "Traffic to the standby": row(ours, "standby"),
        }
        for name, rented in (("Kafka's", False), ("MSK's", True)):
            bills = [prices.kafka(load, rented) for load in self._loads]
            rows[f"{name} brokers and disks"] = row(bills, "brokers", "disks")
            rows[f"{name} tiered storage and requests"] = row(bills, "storage", "requests")
            rows[f"{name} traffic between zones"] = row(bills, "traffic")
        return rows


def fill(page: str, rows: Rows) -> str:
    """Returns the page with these cells. A row is found by its first cell, without links and backticks."""
    lines, found = page.split("\n"), []
    for number, line in enumerate(lines):
        cells = [cell.strip() for cell in line.split("|")[1:-1]] if line.startswith("|") else [""]
        if (label := re.sub(r"\]\([^)]*\)|[\[`]", "", cells[0])) in rows:
            found.append(label)
            cells[1 : 1 + len(rows[label])] = rows[label]
            lines[number] = "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)
    if wrong := [label for label in rows if found.count(label) != 1]:
        raise ValueError(f"the page must have exactly one row for each of: {'; '.join(wrong)}")
    return "\n".join(lines)


def override(word: str) -> tuple[str, float]:
    name, _, value = word.partition("=")
    if name not in (names := [field.name for field in dataclasses.fields(Inputs)]):
        raise argparse.ArgumentTypeError(f"unknown input {name!r}; the inputs are: {' '.join(names)}")
    number, must_be_positive = float(value), name in ("batch_bytes", "gateways", "grace_days")
    if not 0 <= number < math.inf or (must_be_positive and not number):
        raise argparse.ArgumentTypeError(f"{name} must be {'positive' if must_be_positive else 'non-negative'}")
    return name, number


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("inputs", nargs="*", type=override, metavar="INPUT=VALUE", help="such as retention_days=30")
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--measure", action="store_true", help="run the shapes; implies --write")
    source.add_argument("--rounds", type=Path, metavar="FILE", help="prefer the shapes in this file of run.py --json")
    parser.add_argument("--baseline", action="store_true", help="take the baseline's figures from that file")
    parser.add_argument("--write", action="store_true", help="store the figures, and update the manual's tables")
    options = parser.parse_args()
    options.write |= options.measure
    if options.write and (options.inputs or options.baseline):
        parser.error("the manual has the default inputs, and this build's figures")
    if options.baseline and not options.rounds:
        parser.error("--baseline needs --rounds")
    return options


def measure() -> Figures:
    with tempfile.NamedTemporaryFile() as file:
        flags = ("--alone", "--rounds=3", "--no-warm-up", "--json", file.name)
        if subprocess.run([sys.executable, "-B", ROOT / "bench/run.py", *SHAPES, *flags], check=False).returncode:
            sys.exit("a shape has failed, so nothing was written")
        return read_rounds(Path(file.name), OURS)


def main() -> None:
    options, figures = parse(), json.loads(FIGURES.read_text())
    if options.measure or options.rounds:
        try:
            new = read_rounds(options.rounds, BASELINE if options.baseline else OURS) if options.rounds else measure()
        except (OSError, ValueError, KeyError) as error:
            sys.exit(f"cannot read the rounds: {error!r}")
        if not (renewed := {name.partition("/")[0] for name in new}):
            sys.exit(f"that side has none of the shapes {', '.join(SHAPES)}")
        figures = {name: value for name, value in figures.items() if name.partition("/")[0] not in renewed} | new
    pages = Tables(figures, dict(options.inputs)).pages()
    for page, rows in pages.items():
        print(f"\n{page}", *(f"  {label:48}{' | '.join(cells)}" for label, cells in rows.items()), sep="\n")
    if options.write:
        filled = {ROOT / page: fill((ROOT / page).read_text(), rows) for page, rows in pages.items()}
        for path, text in (filled | {FIGURES: json.dumps(figures, indent=1, ensure_ascii=False) + "\n"}).items():
            path.write_text(text)


if __name__ == "__main__":
    main()
