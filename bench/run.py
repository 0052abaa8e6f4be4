#!/usr/bin/env python3
"""Runs benchmarks. Each shape runs on this build and on its peers in alternating rounds, and verifies its data.

$LAKESTREAM names this build's command, and $TMPDIR is the disk under test. See docs/internals/benchmarking.md.
"""

import argparse
import json
import math
import os
import resource
import shutil
import signal
import sys
from pathlib import Path

import shapes  # noqa: F401 (registers them)
from rig import report
from rig.session import SHAPES, Session
from rig.sides import BASELINE, OURS, Builds, SameBuild, Side
from testlib import launcher


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", metavar="SHAPE", help="a shape, or a group of them (default: standard)")
    parser.add_argument("--list", action="store_true", help="describe the groups and their shapes")
    other = parser.add_mutually_exclusive_group()
    other.add_argument("--baseline", metavar="COMMAND", help="compare with this other build instead of the peers")
    other.add_argument("--noise", action="store_true", help="compare this build with itself")
    other.add_argument("--alone", action="store_true", help="compare with nothing")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--no-warm-up", action="store_true", help="count the first round although its JVMs are cold")
    parser.add_argument("--scale", type=float, default=1, help="multiplies durations and amounts of data")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting of all gateways")
    parser.add_argument("--library", default="codec", metavar="ARGUMENTS", help="of lakestream-bench, for `library`")
    parser.add_argument("--profile", type=Path, metavar="DIR", help="write perf's data of each measured step there")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write every round to this file")
    options = parser.parse_args()
    if unknown := set(options.shapes) - {word for shape in SHAPES for word in (shape.name, shape.group)}:
        parser.error(f"unknown shapes: {', '.join(sorted(unknown))}; see --list")
    if options.rounds < 1 or not 0 < options.scale < math.inf:
        parser.error("--rounds and --scale must be positive")
    if not all("=" in setting for setting in options.set):
        parser.error("--set takes NAME=VALUE")
    if options.json and (options.json.is_dir() or not options.json.parent.is_dir()):
        parser.error(f"--json must name a file in an existing folder: {options.json}")
    for program in (launcher.LAKESTREAM, options.baseline, options.profile and "perf"):
        if program is not None and not options.list and not shutil.which(program):
            parser.error(f"not a program: {program}")
    return options


def measure(options: argparse.Namespace) -> None:
    programs = {OURS: launcher.LAKESTREAM, BASELINE: launcher.LAKESTREAM if options.noise else options.baseline}
    sides = [Side(name, str(shutil.which(program))) for name, program in programs.items() if program]
    builds = Builds(may_be_equal=options.noise)
    for side in sides:
        builds.identify(side, Path(side.program))
    machine = f"{os.cpu_count()} cores with a load of {os.getloadavg()[0]:.1f}"
    print(f"{machine}; scale {options.scale:g}; settings: {' '.join(options.set) or 'default'}")
    if options.scale < 1:
        print("Below scale 1, a burst can flatter the results.")
    wanted = options.shapes or ["standard"]
    results: dict[str, report.Figures] = {}
    with Session(options, builds) as session:
        for shape in dict.fromkeys(each for word in wanted for each in SHAPES if word in (each.name, each.group)):
            peers = [] if options.alone or len(sides) > 1 else [Side(name, sides[0].program) for name in shape.peers]
            figures = results[shape.name] = {}
            try:
                session.alternate(shape, sides + peers, figures)
            finally:
                print(f"\n== {shape.name}", *report.lines(figures), sep="\n", flush=True)
                if options.json:
                    conditions = {"arguments": sys.argv[1:], "machine": machine, "executables": builds.digests}
                    options.json.write_text(json.dumps({**conditions, "shapes": results}, indent=1))


def main() -> None:
    options = parse()
    if options.list:
        for shape in SHAPES:
            print(f"{shape.group:9} {shape.name:19} {(shape.function.__doc__ or '').splitlines()[0]}")
        return
    # So that `timeout` or a supervisor does not leave the servers running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    try:
        measure(options)
    except SameBuild as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
