#!/usr/bin/env python3
"""Builds and tests; test.sh calls this when the packages are there.

Without --ci: the release build and all tests. With it: also g++ with ASan and UBSan for everything, each fuzz target
for a fixed time, fresh seeds in the simulator, and its traces with each compiler; then clang and TSan for the folders
that ci_plan.py names. Those two stop when the time budget is spent, and say what they left out.
The last lines are ctest's own, of the release build when all is well.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import os
import re
import signal
import subprocess
import sys
import threading
import time
import xml.etree.ElementTree
from dataclasses import dataclass, field
from pathlib import Path

import ci_plan
import proof

ROOT = Path(__file__).resolve().parents[1]
JOBS = "2"
OPTIONAL_BUDGET = 44 * 60  # seconds from the start of test.sh; optional work running then is ended
WORTH_STARTING = 60  # with fewer seconds left, an optional folder is not begun
HARD_LIMIT = 80 * 60  # what is not optional fails here, before the CI would cut it off without a word
FUZZ_SECONDS = 10  # for each fuzz target; two run at a time
TEST_TIMEOUT = "300"  # seconds for a test that states none
SIMULATED_MINUTES = 5  # of fresh seeds, in release
COMPARED = ("asan", "clang")  # each runs a fresh seed of every scenario, whose traces must be those of release
# Scenarios of which a run takes seconds, so that they are not among the fresh seeds: one of each in release.
DAYS = ("day", "day_with_a_stuck_log")
# Fresh streams of calls, against the memory stores: the program, its test, and how many.
STREAMS = (("meta_lmdb_test", "*StreamsOfCalls*", 60), ("objstore_conformance_test", "*StreamsAgree*", 60))

SANITIZERS = {
    "ASAN_OPTIONS": "detect_leaks=1:detect_stack_use_after_return=1:check_initialization_order=1:strict_string_checks=1",
    "UBSAN_OPTIONS": "print_stacktrace=1:halt_on_error=1",
    "TSAN_OPTIONS": "halt_on_error=1:second_deadlock_stack=1",
}
SYMBOLIZER = "/usr/bin/llvm-symbolizer-16"

class Failed(Exception):
    """A step failed; what has to be said about it, apart from its output, is the text."""

class OutOfTime(Exception):
    """An optional step was ended, or not begun, because the budget is spent."""

class Commands:
    """The commands that run now, each a process group of its own: they end with the driver, whichever thread started
    them, and also when the signal comes while one is being started."""

    def __init__(self):
        self.running = set()
        self.starting = False  # the main thread, in which signals are handled, starts one
        self.ending = False

    def start(self, command, **options):
        is_main = threading.current_thread() is threading.main_thread()
        if is_main:
            self.starting = True
        try:
            # Not a session of its own: the kernel may share processors out by session, whatever `nice` says.
            process = subprocess.Popen(command, process_group=0, **options)
            self.running.add(process)
        finally:
            if is_main:
                self.starting = False
        if self.ending:
            self.end()
        return process

    def kill(self):
        self.ending = True
        for process in list(self.running):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    def end(self, *_):
        self.kill()
        if not self.starting:
            sys.exit(128 + signal.SIGTERM)

COMMANDS = Commands()


@contextlib.contextmanager
def threads(count):
    """A pool for commands. A failure in the block does not wait for them: it ends them, and none starts any more."""
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        try:
            yield pool
        except BaseException:
            COMMANDS.kill()
            raise

@dataclass
class Part:
    """One line of the summary."""

    name: str
    build_seconds: float = 0
    test_seconds: float = 0
    tests: int = 0
    notes: list = field(default_factory=list)
    closing: str = ""  # the last lines of its last ctest

class Driver:
    def __init__(self, strict, allowed_skips):
        self.strict = strict  # --ci: a skip for a reason that is not in the list fails
        self.allowed_skips = allowed_skips
        self.started = float(os.environ.get("LAKESTREAM_STARTED", time.time()))
        self.parts = []
        self.skips = []
        self.ahead = {}  # by preset, the future of a build that was begun before it was needed

    def elapsed(self):
        return time.time() - self.started

    def run(self, command, env=None, optional=False, shown=True):
        """Runs a command; returns exit status and output."""
        left = (OPTIONAL_BUDGET if optional else HARD_LIMIT) - self.elapsed()
        if optional and left < WORTH_STARTING:
            raise OutOfTime()
        print(f"+ {' '.join(command)}\n", end="", flush=True)  # one write: other threads print too
        expired = threading.Event()
        output = []
        with COMMANDS.start(
            command, cwd=ROOT, env={**os.environ, "NINJA_STATUS": "[%f/%t, %e s] ", **(env or {})},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
        ) as process:  # fmt: skip

            def end():
                expired.set()
                os.killpg(process.pid, signal.SIGKILL)

            timer = threading.Timer(max(left, 1), end)
            timer.start()
            try:
                for line in process.stdout:
                    output.append(line)
                    if shown:
                        print(line, end="", flush=True)
                status = process.wait()
            except BaseException:
                os.killpg(process.pid, signal.SIGKILL)
                raise
            finally:
                timer.cancel()
                COMMANDS.running.discard(process)
        if expired.is_set():
            if optional:
                raise OutOfTime()
            raise Failed(f"not finished {HARD_LIMIT // 60} minutes after the start; ended")
        return status, "".join(output)

    def build(self, part, preset, target="all", optional=False):
        began = time.time()
        try:
            if preset in self.ahead:
                self.ahead.pop(preset).result()
            if not (ROOT / "build" / preset / "build.ninja").exists() or target == "all":
                if self.run(configure_command(preset), optional=optional)[0] != 0:
                    raise Failed(f"cmake failed: {preset}")
            if self.run(build_command(preset, target), optional=optional)[0] != 0:
                raise Failed(f"the build failed: {preset}")
        finally:
            part.build_seconds += time.time() - began

    @contextlib.contextmanager
    def building_ahead(self, targets):
        """Builds the target of each preset, one after the other, with what the block leaves of the processors: tests
        wait for disks and timers a third of their time. What fails here is told by the build that follows it."""

        def build(preset, target):
            for command in (configure_command(preset), build_command(preset, target)):
                self.run(["nice", "-n", "19", *command], shown=False)

        with threads(1) as pool:
            self.ahead = {preset: pool.submit(build, preset, target) for preset, target in targets.items()}
            yield

    def test(self, part, preset, folder="", label=None, optional=False):
        """Runs the tests of a folder; there must be some."""
        began = time.time()
        report = ROOT / "build" / preset / "ctest.xml"
        report.unlink(missing_ok=True)
        command = ["ctest", "--test-dir", f"build/{preset}/{folder}".rstrip("/"), "-j", JOBS, "--output-on-failure",
                   "--timeout", TEST_TIMEOUT, "--no-tests=error", "--output-junit", str(report)]  # fmt: skip
        if label:
            command += ["-L", f"^{label}$"]
        if preset != "release":
            command = fixed_addresses() + command
        try:
            status, output = self.run(command, env=sanitizer_environment(preset), optional=optional)
        finally:
            part.test_seconds += time.time() - began
        found = re.search(r"^\d+% tests passed.*", output, re.MULTILINE | re.DOTALL)
        part.closing = found.group(0).rstrip() if found else output[-500:].rstrip()
        number = re.search(r"tests failed out of (\d+)", part.closing)
        part.tests += int(number.group(1)) if number else 0
        if status != 0:
            raise Failed(f"tests failed: {preset} {folder}".rstrip())
        self.check_skips(preset, skipped_tests(report))

    def check_skips(self, preset, skipped):
        refused = []
        for name, reason in skipped:
            self.skips.append(f"{preset}: {name}: {reason}")
            if not any(text in reason for text in self.allowed_skips):
                refused.append(f"  {name}: {reason}")
        if refused and self.strict:
            raise Failed("tests were skipped for reasons that are not in tests/allowed_skips.txt:\n" + "\n".join(refused))

    def built(self, preset):
        """A new part, for which everything is built."""
        part = Part(preset)
        self.parts.append(part)
        self.build(part, preset)
        return part

    def fuzz(self):
        part = Part("fuzz")
        self.parts.append(part)
        self.build(part, "fuzz", "fuzz_targets")
        began = time.time()
        command = ["tools/fuzz.py", "--no-build", "--jobs", JOBS, "--seconds", str(FUZZ_SECONDS)]
        status, output = self.run(fixed_addresses() + command)
        part.test_seconds = time.time() - began
        part.closing = output.rstrip().rpartition("\n\n")[2]  # what is wrong, and the sum
        number = re.search(r"^(\d+) fuzz targets", part.closing, re.MULTILINE)
        part.tests = int(number.group(1)) if number else 0
        if status != 0:
            raise Failed("fuzz targets failed")

    def simulate(self, first):
        """Seeds from `first` on for a fixed time; beside them each mutant, the days, and streams of calls."""
        part = Part("simulator")
        self.parts.append(part)
        part.notes.append(f"{SIMULATED_MINUTES} min of seeds from {first}")
        began = time.time()
        program = "build/release/bin/lakestream-sim"
        try:
            with threads(1) as pool:
                fresh = pool.submit(self.run, [program, "--minutes", str(SIMULATED_MINUTES), "--seed", str(first)])
                if self.run([program, "--mutants"])[0] != 0:
                    raise Failed("a mutant survived in the simulator")
                for day in DAYS:
                    if self.run([program, "--scenario", day, "--seed", str(first)])[0] != 0:
                        raise Failed(f"a seed of {day} failed in the simulator")
                self.run_streams(first)
            if fresh.result()[0] != 0:
                raise Failed("a seed failed in the simulator")
        finally:
            part.test_seconds += time.time() - began

    def run_streams(self, first):
        """Each store answers calls drawn from a seed as the memory store does."""
        for program, test, count in STREAMS:
            command = [f"build/release/bin/{program}", f"--gtest_filter={test}"]
            status, output = self.run(command, env={"LAKESTREAM_OP_SEEDS": f"{first}..{first + count - 1}"})
            if status != 0 or "[  PASSED  ] 0 tests" in output:
                raise Failed(f"a stream of calls was answered in another way: {program}")

    def compare_traces(self, first):
        """A run follows from its seed, whatever the compiler."""
        part = Part("traces")
        self.parts.append(part)

        def hashes_of(preset, seed, *options):
            prefix = fixed_addresses() if preset != "release" else []
            command = prefix + [f"build/{preset}/bin/lakestream-sim", "--seed", str(seed), "--hashes", *options]
            status, output = self.run(command, env=sanitizer_environment(preset), shown=False)
            hashes = dict(re.findall(r"^(\w+) \d+ ([0-9a-f]{16})$", output, re.MULTILINE))
            if status != 0 or not hashes:
                raise Failed(f"seed {seed} failed in the simulator, or gave no traces: {preset}\n{output}")
            return hashes

        for preset in COMPARED:
            self.build(part, preset, "lakestream-sim")
        began = time.time()
        try:
            seeds = dict(zip(COMPARED, itertools.count(first)))
            expected = {preset: hashes_of("release", seed) for preset, seed in seeds.items()}
            # A process for each run, so that no processor idles: one seed may take three times as long as another.
            with threads(int(JOBS)) as pool:
                runs = {(preset, scenario): pool.submit(hashes_of, preset, seed, "--scenario", scenario)
                        for preset, seed in seeds.items() for scenario in expected[preset]}  # fmt: skip
                for (preset, scenario), run in runs.items():
                    if run.result().get(scenario) != expected[preset][scenario]:
                        raise Failed(f"seed {seeds[preset]} gives another trace in {preset} than in release: {scenario}")
            for preset, seed in seeds.items():
                part.notes.append(f"{preset}: seed {seed} of {len(expected[preset])} scenarios, as in release")
        finally:
            part.test_seconds += time.time() - began

    def check_proof(self, run):
        """The traces of the newest record; where the sources are no longer its own, its revision is built in its turn."""
        part = Part("proof")
        self.parts.append(part)
        began = time.time()
        try:
            record = proof.newest_record()
            if record is None:
                part.notes.append("left out: no record in docs/proof has hashes yet")
                return
            same = proof.same_sources(record)
            if not same and proof.revision_of(record) is None:
                part.notes.append(f"left out: the history of this clone does not go back to {record.revision[:12]}")
            elif not same and run % ci_plan.ROTATION != 0:
                part.notes.append(f"left out: its sources are older; they are built in {-run % ci_plan.ROTATION} runs")
            elif self.run(["tools/proof.py", "check"], optional=not same)[0] != 0:
                raise Failed("the seeds of a record in docs/proof give other traces")
            else:
                part.notes.append(f"{record.name}: the recorded traces")
        except OutOfTime:
            part.notes.append("left out, no time is left to build the record's revision")
        except proof.Failed as failure:
            raise Failed(str(failure)) from failure
        finally:
            part.test_seconds += time.time() - began

    def in_rotation(self, preset, plan, with_tests, label=None):
        part = Part(preset)
        self.parts.append(part)
        done = []
        for position, (unit, why) in enumerate(plan.chosen):
            try:
                print(f"\n--- {preset}: {unit} ({why})", flush=True)
                self.build(part, preset, f"{unit}/all", optional=True)
                if unit in with_tests:
                    self.test(part, preset, unit, label, optional=True)
                done.append(unit)
            except OutOfTime:
                rest = " ".join(u for u, _ in plan.chosen[position:])
                part.notes.append(f"left out, the time budget is spent: {rest}")
                break
        part.notes.insert(0, "took: " + (" ".join(done) or "nothing"))
        if plan.left_out:
            part.notes.append("left out, runs until its turn: " + ", ".join(f"{u} {n}" for u, n in plan.left_out))

    def summary(self):
        print("\nMinutes by part")
        print(f"  packages   {(self.began_parts - self.started) / 60:5.1f}")
        for part in self.parts:
            times = f"build {part.build_seconds / 60:.1f}, tests {part.test_seconds / 60:.1f}"
            print(f"  {part.name:10} {(part.build_seconds + part.test_seconds) / 60:5.1f}   {times}; {part.tests} tests")
            for note in part.notes:
                print(f"                     {note}")
        print(f"  total      {self.elapsed() / 60:5.1f}")
        if self.skips:
            print("Skipped\n  " + "\n  ".join(self.skips))

    def run_ci(self, release, repository):
        run = repository.run_number()
        clang, tsan, with_tests = make_plans(repository, run)
        seed = int(ci_plan.git(ROOT, "rev-parse", "HEAD")[:8], 16)
        with self.building_ahead({"asan": "all", "fuzz": "fuzz_targets", "clang": "lakestream-sim"}):
            self.test(release, "release")
            self.simulate(seed)
            self.test(self.built("asan"), "asan")
            self.fuzz()
            self.compare_traces(seed)
        self.check_proof(run)
        # Whichever comes second may get no time.
        second_opinions = [("clang", clang, None), ("tsan", tsan, "tsan")]
        for preset, plan, label in second_opinions[:: 1 if run % 2 == 0 else -1]:
            self.in_rotation(preset, plan, with_tests, label)
        repository.record(run, green=all_taken(self.parts))

    def main(self, ci):
        self.began_parts = time.time()
        repository = ci_plan.Repository(ROOT, state_file())
        try:
            release = self.built("release")
            if ci:
                self.run_ci(release, repository)
            else:
                self.test(release, "release")
        except Failed as failure:
            if ci:
                repository.record(repository.run_number(), green=False)
            self.summary()
            closing = self.parts[-1].closing
            print(f"\nFAILED: {failure}" + (f"\n\n{closing}" if closing else ""), flush=True)
            return 1
        self.summary()
        print(f"\n{self.parts[0].closing}", flush=True)
        return 0

def configure_command(preset):
    return ["cmake", "--preset", preset, "-DLAKESTREAM_TESTS=ON"]


def build_command(preset, target):
    return ["cmake", "--build", f"build/{preset}", "-j", JOBS, "--target", target]


def share_objects():
    """Lets ccache know a file again that was compiled in another clone."""
    os.environ.setdefault("CCACHE_BASEDIR", str(ROOT))
    os.environ.setdefault("CCACHE_NOHASHDIR", "1")

def take_commands_along():
    """An end from outside ends the commands; else a build would go on alone."""
    signal.signal(signal.SIGTERM, COMMANDS.end)

def all_taken(parts):
    """Whether nothing that had changed was left out for want of time: only then may the next run compare with this."""
    return not any("time budget" in note for part in parts for note in part.notes)

def make_plans(repository, run):
    cmake_texts, sources = repository.read_tree()
    base, why = repository.base()
    uses = ci_plan.dependencies(sources, cmake_texts)
    hit = set(uses) if base is None else ci_plan.affected(repository.changed_paths(base), uses)
    units = ci_plan.find_units(cmake_texts)
    print(f"\nRun number {run} (turn {run % ci_plan.ROTATION} of {ci_plan.ROTATION}); compared with {why}", flush=True)
    clang = ci_plan.make_plan(units, hit, run)
    tsan = ci_plan.make_plan(ci_plan.units_with_label("tsan", units, cmake_texts), hit, run)
    return clang, tsan, ci_plan.units_with_tests(units, cmake_texts)

def allowed_skips():
    lines = (ROOT / "tests/allowed_skips.txt").read_text().splitlines()
    return [line.strip() for line in lines if line.strip() and not line.startswith("#")]

def state_file():
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return Path(cache, "lakestream", "ci.json")

def sanitizer_environment(preset):
    if preset == "release":
        return {}
    # The project's settings first, so that those of the caller win.
    env = {name: f"{value}:{os.environ.get(name, '')}".rstrip(":") for name, value in SANITIZERS.items()}
    if preset in ("clang", "tsan") and os.path.exists(SYMBOLIZER):
        env = {name: f"{value}:external_symbolizer_path={SYMBOLIZER}" for name, value in env.items()}
    return env

def fixed_addresses():
    """Kernels with more than 28 random bits put mappings where these sanitizers keep their shadow."""
    try:
        bits = int(Path("/proc/sys/vm/mmap_rnd_bits").read_text())
    except (OSError, ValueError):
        return []
    prefix = ["setarch", "--addr-no-randomize"]
    if bits <= 28 or subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode != 0:
        return []
    return prefix

def skipped_tests(report):
    """(name, reason) of each skipped test; gtest gives the reason on the lines after "file:line: Skipped"."""
    if not report.exists():
        return []
    found = []
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        if case.find("skipped") is None and case.get("status") not in ("notrun", "disabled"):
            continue
        text = case.findtext("system-out") or ""
        reason = re.search(r": Skipped\n(.+?)(?:\n\s*\n|\n\[)", text, re.DOTALL) or re.search(r"SKIPPED: (.+)", text)
        found.append((case.get("name"), " ".join(reason.group(1).split()) if reason else "no reason given"))
    return found

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Builds and tests; see test.sh.")
    parser.add_argument("--ci", action="store_true", help="sanitizers too; skips must be in tests/allowed_skips.txt")
    arguments = parser.parse_args()
    take_commands_along()
    share_objects()
    sys.exit(Driver(arguments.ci, allowed_skips()).main(arguments.ci))
