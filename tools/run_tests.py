#!/usr/bin/env python3
"""Builds and runs one tier of the tests. Call it through ./test.sh, which documents the arguments."""

import argparse
import os
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import short_setup
from changed_folders import affected_folders, changed_files
from ctest_runs import (
    PASSED,
    ROOT,
    Ctest,
    Failed,
    Test,
    compile_targets,
    configure,
    list_tests,
    listed_as_short,
    write_durations,
)
from deep_tier import run_deep_tier
from python_classes import unselected

SHORT_TARGETS = ["bin/lakestream", "unit_tests", "lakestream_shared", "lakestream_python", "fault_clock"]
LEFT_OUT = """\
This was a selection. It left out Oxia, the Java and Node.js clients, the console in a browser, the simulator and the
models, crashes, power cuts and network faults, the fuzz corpus, packaging, the benchmarks, lint, and most end-to-end
cases of each feature. ./test.sh --ci runs all of these, and ./test.sh --deep adds sanitizers and long runs."""
# --changed leaves it out.
LONG_SIMULATION = "sim.progress"
phase_lines: list[str] = []


def idle_seconds() -> float:
    """Of the average core, since the machine's start."""
    ticks = Path("/proc/stat").read_text().split()[4:6]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") / (os.cpu_count() or 1)


@contextmanager
def phase(name: str) -> Iterator[None]:
    started, idle = time.monotonic(), idle_seconds()
    try:
        yield
    finally:
        seconds = time.monotonic() - started
        phase_lines.append(f"{name:8}{seconds / 60:5.1f} min  cores {(idle_seconds() - idle) / seconds:.0%} idle")


def gate_tests() -> list[Test]:
    """Those that remain after check_sources."""
    tests = list_tests("release")
    check_none_is_forgotten(tests)
    return [test for test in tests if not {"deep", "early"} & set(test.labels)]


@phase("lint")
def check_sources() -> None:
    """Lint and the other checks that need no build. Listing all tests would start the programs of the last one."""
    configure("release")
    early = [test for test in list_tests("release", "tests/house") if "early" in test.labels]
    Ctest("release").run(early, below="tests/house")


def check_none_is_forgotten(tests: list[Test]) -> None:
    files = sorted(file for top in ("bench", "tests") for file in Path(top).rglob("*_test.py"))
    # These folders register their classes only in a cross build, and only where the package can be built.
    optional = ["tests/arm64"] + ["tests/python"] * any(test.name == "python" for test in tests)
    files = [file for file in files if str(file.parent) not in optional]
    if forgotten := unselected(files, [test.command for test in tests]):
        raise Failed(f"no tier runs these tests; add them to their folder's CMakeLists.txt: {', '.join(forgotten)}")


def short_tests(tests: list[Test]) -> list[Test]:
    """The unit tests, and those that tests/short.txt lists."""
    listed = listed_as_short()
    if unknown := listed - {test.name for test in tests}:
        raise Failed(f"tests/short.txt lists tests that do not exist: {', '.join(sorted(unknown))}")
    unit_tests = [test for test in tests if test.is_in("src") and test.program.endswith("_test")]
    if not unit_tests:
        raise Failed("build/release has no unit tests")
    return unit_tests + [test for test in tests if test.name in listed]


@phase("tests")
def run_on_full_setup(ctest: Ctest, tests: list[Test]) -> None:
    """Those of tests/short.txt see only what plain ./test.sh installs."""
    listed = listed_as_short()
    with short_setup.variables() as variables:
        try:
            ctest.run(tests, dict.fromkeys(listed, variables))
        finally:
            names = [o.name for o in ctest.outcomes if o.name in listed and (o.result != PASSED or o.skips)]
            if names:
                print('\nThese are in tests/short.txt, so they saw only the set "short" of tools/setup.sh:', *names)


def short(ctest: Ctest) -> None:
    configure("release", werror=False)  # as ./run.sh does, whose objects this reuses
    compile_targets("release", *SHORT_TARGETS)
    os.environ.update(short_setup.MARKER)
    ctest.run(short_tests(gate_tests()))


def gate(ctest: Ctest) -> None:
    check_sources()
    with phase("build"):
        compile_targets("release", "all")
    tests = gate_tests()
    short_tests(tests)  # fails if the list is out of date
    try:
        run_on_full_setup(ctest, tests)
    finally:
        write_durations(ctest.outcomes, ROOT / "build/release/durations.txt")


def changed(ctest: Ctest, revision: str | None) -> None:
    files = changed_files(revision)
    folders = affected_folders(files)
    print(f"Changed files: {len(files)}. Folders to test besides the short tests and lint:", *folders or ["none"])
    folders.append("tests/house")
    check_sources()
    with phase("build"):
        compile_targets("release", *SHORT_TARGETS, *(f"{folder}/all" for folder in folders))
    tests = gate_tests()
    affected = [test for test in tests if test.is_in(*folders)]
    run_on_full_setup(ctest, [test for test in {*short_tests(tests), *affected} if test.name != LONG_SIMULATION])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ci", action="store_true")
    parser.add_argument("--changed", action="store_true")
    parser.add_argument("--deep", action="store_true")
    parser.add_argument("--resume", action="store_true")
    parser.add_argument("names", nargs="*", metavar="REVISION|PART|FOLDER")
    arguments = parser.parse_intermixed_args()
    os.chdir(ROOT)
    # Lets ccache reuse objects compiled in another clone.
    os.environ.setdefault("CCACHE_BASEDIR", str(ROOT))
    os.environ.setdefault("CCACHE_NOHASHDIR", "1")
    os.environ["NINJA_STATUS"] = "[%f/%t, %e s] "
    # No credential chain may reach a cloud's metadata service.
    os.environ["AWS_EC2_METADATA_DISABLED"] = os.environ["NO_GCE_CHECK"] = "true"
    os.environ["AZURE_TOKEN_CREDENTIALS"] = "EnvironmentCredential"

    if arguments.deep:
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        return 0 if run_deep_tier(arguments.names, arguments.resume) else 1
    tier = "gate" if arguments.ci else "changed" if arguments.changed else "short"
    ctest, started, verdict = Ctest("release"), time.monotonic(), "passed"
    try:
        if arguments.changed:
            changed(ctest, next(iter(arguments.names), None))
        else:
            (gate if arguments.ci else short)(ctest)
    except Failed as failure:
        verdict = f"FAILED: {failure}"
    print("", *phase_lines, sep="\n")
    print(f"{tier:8}{(time.monotonic() - started) / 60:5.1f} min  {verdict}\n\n{ctest.closing_lines.rstrip()}")
    if tier == "short":
        print(f"\n{LEFT_OUT}")
    return 0 if verdict == "passed" else 1


if __name__ == "__main__":
    sys.exit(main())
