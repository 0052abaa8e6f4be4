#!/usr/bin/env python3
"""Runs benchmarks of two builds of lakestream-bench in turn, and prints each figure's medians and their ratio.

Other options go to both programs. For the S3 benchmarks, run this under tests/servers/with_s3.py as bench/s3.sh does.
"""

import argparse
import json
import shutil
import statistics
import subprocess
import sys
from collections import Counter, defaultdict


def compare(name: str, programs: list[str], runs: int, options: list[str]) -> None:
    figures: dict[str, tuple[list[float], list[float]]] = defaultdict(lambda: ([], []))
    for run in range(runs):
        # Neither always inherits the other's dirty pages and deleted inodes.
        for side in (run % 2, 1 - run % 2):
            output = subprocess.run([programs[side], name, "--json", *options], stdout=subprocess.PIPE, check=False)
            if output.returncode != 0:
                sys.exit(f"{programs[side]} {name} exited with status {output.returncode}")
            seen: Counter[str] = Counter()  # a benchmark may use one label for different figures
            for report in json.loads(output.stdout)["benchmarks"]:
                for figure in report["figures"]:
                    label = f"{figure['what']} {figure['unit']}"
                    seen[label] += 1
                    figures[label if seen[label] == 1 else f"{label} ({seen[label]})"][side].append(figure["value"])
    for what, sides in figures.items():
        cells = [f"{statistics.median(v):.4g} ({min(v):.4g} to {max(v):.4g})" if v else "none" for v in sides]
        new, old = (statistics.median(values or [0]) for values in sides)
        ratio = f"; ratio {new / old:.2f}" if all(sides) and old else ""
        print(f"{name}: {what:60} {cells[0]}; old: {cells[1]}{ratio}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("new", help="a lakestream-bench")
    parser.add_argument("old", help="the one to compare it with")
    parser.add_argument("names", help="benchmarks, separated by commas")
    parser.add_argument("--runs", type=int, default=4, help="of each benchmark by each program")
    arguments, options = parser.parse_known_args()
    if arguments.runs < 1:
        parser.error("--runs must be at least 1")
    for program in (arguments.new, arguments.old):
        if not shutil.which(program):
            parser.error(f"not a program: {program}")
    for name in arguments.names.split(","):
        compare(name, [arguments.new, arguments.old], arguments.runs, options)


if __name__ == "__main__":
    main()
