"""The parts of the deep tier. ./test.sh documents them."""

import os
import random
import re
import sys
import time
from collections.abc import Callable

import deep_record
from ctest_runs import (
    FAILED,
    JOBS,
    PASSED,
    ROOT,
    Ctest,
    Failed,
    Test,
    build,
    launcher,
    list_tests,
    listed_as_short,
    run,
)
from deep_record import PartRecord

FUZZ_SECONDS = 10  # per target
SIMULATOR_MINUTES = 5
SANITIZERS = ("asan", "tsan", "clang")
SEEDED = ("seeds", "traces", "arm64")
# By default TSan runs all tests of these folders, besides those labelled "tsan".
THREADED_FOLDERS = [
    "src/export",
    "src/meta/oxia",
    "src/objstore/s3",
    "src/objstore/cloud",
    "src/server",
    "tests/gateway",
    "tests/oxia",
]
# clang runs every test under ASan, so by default g++, which is there for its miscompiled coroutines, runs only the unit
# tests, tests/short.txt and these folders. clang's sanitizers cannot be preloaded into Python.
GCC_ASAN_FOLDERS = ["sim", "tests/python"]


def run_remaining(preset: str, tests: list[Test], record: PartRecord) -> None:
    if not tests:
        raise Failed("no test was selected")
    remaining = record.remaining(tests)
    if len(remaining) < len(tests):
        print(f"{len(tests) - len(remaining)} of {len(tests)} tests have passed already.", flush=True)
    if remaining:
        Ctest(preset, record.add).run(remaining)


def long_tests(record: PartRecord) -> None:
    build("release", "all")
    deep = [test for test in list_tests("release") if "deep" in test.labels]
    run_remaining("release", [test for test in deep if "repeats" not in test.labels], record)


def repeats(record: PartRecord) -> None:
    build("release", "lakestream-sim")
    run_remaining("release", [test for test in list_tests("release") if "repeats" in test.labels], record)


def sanitize(record: PartRecord, folders: list[str]) -> None:
    preset, labelled = record.name, []
    if preset == "tsan" and not folders:
        lists = sorted((ROOT / "src").rglob("CMakeLists.txt"))
        labelled = [path.parent for path in lists if re.search(r"LABELS[^)]*\btsan\b", path.read_text())]
        folders = THREADED_FOLDERS
    built = [*(str(path.relative_to(ROOT)) for path in labelled), *folders]
    build(preset, *([f"{folder}/all" for folder in built] or ["all"]))
    short = listed_as_short()

    def is_wanted(test: Test) -> bool:
        if preset == "asan" and not folders:
            return test.program.endswith("_test") or test.name in short or test.is_in(*GCC_ASAN_FOLDERS)
        return not folders or test.is_in(*folders) or (bool(labelled) and "tsan" in test.labels)

    tests = [test for test in list_tests(preset) if "deep" not in test.labels and is_wanted(test)]
    run_remaining(preset, tests, record)


def fresh_seeds(seed: int) -> None:
    streams = {"meta_lmdb_test": "*StreamsOfCalls*", "objstore_conformance_test": "*StreamsAgree*"}
    build("release", "lakestream-sim", "lakestream-progress", *streams)
    simulator = "build/release/bin/lakestream-sim"
    run(simulator, "--minutes", str(SIMULATOR_MINUTES), "--seed", str(seed))
    for scenario in ("day", "day_with_a_stuck_log"):  # too long to be among the default scenarios
        run(simulator, "--scenario", scenario, "--seed", str(seed))
    run("build/release/bin/lakestream-progress", "seeds", str(seed), str(seed + 2), "9")
    for program, pattern in streams.items():
        seeds = {"LAKESTREAM_OP_SEEDS": f"{seed}..{seed + 59}"}
        if "[  PASSED  ] 0 tests" in run(f"build/release/bin/{program}", f"--gtest_filter={pattern}", env=seeds):
            raise Failed(f"{program} has no test matching {pattern}")


def compare_traces(seed: int, *others: str) -> None:
    """A seed must give the release build's trace with every compiler, optimization level and architecture."""
    traces = {}
    for preset in ("release", *others):
        build(preset, "lakestream-sim")
        command = [*launcher(preset), f"build/{preset}/bin/lakestream-sim", "--seed", str(seed), "--hashes"]
        traces[preset] = set(re.findall(r"^\w+ \d+ [0-9a-f]{16}$", run(*command, echo=False), re.MULTILINE))
        if not traces[preset] or traces[preset] != traces["release"]:
            raise Failed(f"traces of {preset} are missing or differ: {sorted(traces[preset] ^ traces['release'])}")
    print(f"{len(traces['release'])} scenarios have identical traces in {', '.join(traces)}")


def emulate_arm64(record: PartRecord, seed: int) -> None:
    lines = (ROOT / "tests/arm64/selection.txt").read_text().splitlines()
    listed = {word for line in lines for word in line.partition("#")[0].split()}
    build("release", "bin/lakestream")
    build("arm64", "bin/lakestream", "long_await_loop", *sorted(word for word in listed if word.endswith("_test")))
    tests = list_tests("arm64")
    if unknown := {word.removeprefix("-") for word in listed} - {word for t in tests for word in (t.name, t.program)}:
        raise Failed(f"tests/arm64/selection.txt lists tests that do not exist: {', '.join(sorted(unknown))}")
    chosen = [test for test in tests if test.is_in("tests/arm64") or {test.name, test.program} & listed]
    run_remaining("arm64", [test for test in chosen if f"-{test.name}" not in listed], record)
    compare_traces(seed, "arm64")


def fuzz() -> None:
    build("fuzz", "fuzz_targets")
    run(*launcher("fuzz"), "tools/fuzz.py", "--no-build", "--jobs", JOBS, "--seconds", str(FUZZ_SECONDS))


def run_part(record: PartRecord, part: Callable[[PartRecord], object]) -> None:
    record.begin()
    started = time.monotonic()
    try:
        part(record)
        record.result = PASSED
    except Failed as failure:
        print(f"{record.name} failed: {failure}", flush=True)
        record.result = FAILED
    finally:
        record.seconds += time.monotonic() - started
        record.save()


def run_deep_tier(names: list[str], resume: bool) -> bool:
    """`names` are parts and folders. Returns whether all chosen parts have passed."""
    seed = int(os.environ.get("LAKESTREAM_SEED") or random.SystemRandom().randrange(1 << 31))
    folders: list[str] = []
    parts: dict[str, Callable[[PartRecord], object]] = {
        "long": long_tests,
        "repeats": repeats,
        "seeds": lambda _: fresh_seeds(seed),
        "mutants": lambda _: run("tools/mutants.py", "run"),
        **dict.fromkeys(SANITIZERS, lambda record: sanitize(record, folders)),
        "traces": lambda _: compare_traces(seed, "asan", "clang"),
        "arm64": lambda record: emulate_arm64(record, seed),
        "fuzz": lambda _: fuzz(),
    }
    for name in (name for name in names if name not in parts):
        folder = (ROOT / name).resolve()
        if ROOT not in folder.parents or not (folder / "CMakeLists.txt").is_file():
            print(f'test.sh: "{name}" is neither a CMake folder nor one of {", ".join(parts)}', file=sys.stderr)
            sys.exit(2)
        folders.append(str(folder.relative_to(ROOT)))
    chosen = [name for name in names if name in parts] or (["asan", "tsan"] if folders else list(parts))
    if set(SEEDED) & set(chosen):
        print(f"Fresh seeds start at {seed}; set LAKESTREAM_SEED={seed} to repeat them.", flush=True)

    records = [(PartRecord.load(name) if resume else None) or PartRecord(name) for name in chosen]
    try:
        for record in records:
            if not resume:  # so that resuming this run cannot take an earlier result for one of its own
                record.save()
        for record in records:
            # A part with tests finds out itself which of them remain.
            if record.result == PASSED and not record.tests:
                continue
            record.scope = " ".join(folders) if record.name in SANITIZERS else f"seed {seed}" * (record.name in SEEDED)
            run_part(record, parts[record.name])
    except KeyboardInterrupt:
        print("\nInterrupted. To continue, run the same command with --resume after --deep.")
    print(f"\n{deep_record.table(list(parts))}")
    return all(record.result == PASSED for record in records)
