#!/usr/bin/env python3
"""Draws the gateway's advantage over Apache Kafka as an SVG chart, from JSON files of run.py."""

import argparse
import json
import math
import statistics
from pathlib import Path
from typing import NamedTuple

from rig.sides import OURS


class Row(NamedTuple):
    label: str
    figure: str
    peer: str
    unit: str
    peer_figure: str = ""


SHAPES = ("produce", "consume", "folder-latency", "idle-consumers")
TUNED = "tuned client: MiB/s"
CATCH_UP = "catch-up: MiB/s"
ROWS = [
    Row("Produce, default client*", "default client: MiB/s", "Kafka, fsync", "MiB/s"),
    Row("Produce, tuned client*", TUNED, "Kafka, fsync", "MiB/s"),
    Row("Produce, tuned client", TUNED, "Kafka", "MiB/s"),
    Row("Consume the tail", "produce and tail: MiB/s", "Kafka", "MiB/s"),
    Row("Catch up from WAL objects", CATCH_UP, "Kafka", "MiB/s"),
    Row("Catch up from Parquet", "catch-up from Parquet: MiB/s", "Kafka", "MiB/s", CATCH_UP),
    Row("CPU, default client*", "default client: CPU s per GiB", "Kafka, fsync", "s/GiB"),
    Row("CPU, tuned client*", "tuned client: CPU s per GiB", "Kafka, fsync", "s/GiB"),
    Row("End-to-end p99*", "2,000 records/s: end-to-end p99 ms", "Kafka, fsync", "ms"),
    Row("CPU per idle poll", "CPU µs per poll", "Kafka", "µs"),
    Row("Memory, idle", "MiB at start", "Kafka", "MiB"),
    Row("Peak memory, produce", "peak MiB while producing", "Kafka", "MiB"),
    Row("Peak memory, consume", "peak MiB while consuming", "Kafka", "MiB"),
]
WIDTH, TOP, ROW_HEIGHT, PARITY_X, DOUBLING = 720, 52, 22, 300, 62
TICKS = (0.5, 1, 2, 4, 8, 16)


def x_of(ratio: float) -> float:
    return round(PARITY_X + DOUBLING * math.log2(min(max(ratio, 0.35), TICKS[-1])), 1)


def text(x: float, y: float, content: str, anchor: str = "start") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{content}</text>'


def rounded(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}"


def draw(figures: dict[str, dict[str, list[float]]]) -> str:
    bottom = TOP + ROW_HEIGHT * len(ROWS)
    shapes = [
        f'<rect width="{WIDTH}" height="{bottom + 32}" fill="#fff"/>',
        text(10, 20, "How many times better the gateway is than Apache Kafka 4.4"),
        text(WIDTH - 10, TOP - 8, "gateway / Kafka", "end"),
        text(10, bottom + 22, "* Kafka with an fsync per append. Orange bars are worse than Kafka."),
    ]
    for tick in TICKS:
        shapes.append(f'<path d="M{x_of(tick)} {TOP}V{bottom}" stroke="{"#666" if tick == 1 else "#ddd"}"/>')
        shapes.append(text(x_of(tick), TOP - 8, f"{tick}x", "middle"))
    for i, row in enumerate(ROWS):
        ours = statistics.median(figures[row.figure][OURS])
        theirs = statistics.median(figures[row.peer_figure or row.figure][row.peer])
        ratio = ours / theirs if row.unit == "MiB/s" else theirs / ours
        y, color = TOP + i * ROW_HEIGHT, "#2b7bba" if ratio >= 1 else "#e08a1e"
        shapes += [
            text(10, y + 15, row.label),
            f'<path d="M{PARITY_X} {y + 11}H{x_of(ratio)}" stroke="{color}" stroke-width="14"/>',
            text(max(x_of(ratio), PARITY_X) + 6, y + 15, f"{ratio:.{2 if ratio < 2 else 1}f}x"),
            text(WIDTH - 10, y + 15, f"{rounded(ours)} / {rounded(theirs)} {row.unit}", "end"),
        ]
    size = f'width="{WIDTH}" height="{bottom + 32}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    return "\n".join([head, *shapes, "</svg>"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", nargs="+", type=Path, help="their measurements are pooled")
    figures: dict[str, dict[str, list[float]]] = {}
    for path in parser.parse_args().results:
        shapes = json.loads(path.read_text())["shapes"]
        for figure, by_broker in (item for name in SHAPES for item in shapes.get(name, {}).items()):
            for broker, values in by_broker.items():
                figures.setdefault(figure, {}).setdefault(broker, []).extend(values)
    print(draw(figures))


if __name__ == "__main__":
    main()
