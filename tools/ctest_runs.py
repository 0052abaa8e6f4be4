"""Builds targets, and runs a selection of ctest's tests with a result for each."""

import json
import os
import re
import shutil
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
JOBS = os.environ.get("LAKESTREAM_JOBS", "2")
# Most tests with real processes spend half their time waiting. Those that keep a core busy take two slots (PROCESSORS).
SLOTS_PER_JOB = 2
SANITIZER_OPTIONS = {
    # intercept_tls_get_addr: the leak check can crash on the thread-local data of a library loaded with dlopen, such
    # as gRPC (github.com/google/sanitizers/issues/1322).
    "ASAN_OPTIONS": "detect_leaks=1:detect_stack_use_after_return=1:check_initialization_order=1"
    ":strict_string_checks=1:intercept_tls_get_addr=0",
    "UBSAN_OPTIONS": "print_stacktrace=1:halt_on_error=1",
    # Kill tests start threads in a forked child.
    "TSAN_OPTIONS": f"halt_on_error=1:second_deadlock_stack=1:die_after_fork=0:suppressions={ROOT}/tools/tsan.supp",
}
DURATIONS = ROOT / "tests/durations.txt"
MIN_RECORDED_SECONDS = 10
SYMBOLIZER = "/usr/bin/llvm-symbolizer-22"
SANITIZER_FINDING = re.compile(r"(?:ERROR|WARNING|FATAL): \w+Sanitizer:|runtime error:")
# How gtest, unittest and plain scripts report a skip.
SKIP_REASON = re.compile(r": Skipped\n(.+?)(?:\n\s*\n|\n\[)|(?:^|\n)SKIP(?:PED)?: ([^\n]+)", re.DOTALL)
UNITTEST_SKIP = re.compile(r"\.\.\. skipped ['\"](.*)['\"]$", re.MULTILINE)
# The lines of ctest --verbose.
TEST_OUTPUT = re.compile(r"(\d+): ?(.*)", re.DOTALL)
TEST_START = re.compile(r" *Start +(\d+): ")
TEST_END = re.compile(r" *\d+/\d+ Test +#(\d+): .*\.(?P<verdict>[^.]*?) +(?P<seconds>\d+\.\d+) sec$")
SUMMARY = re.compile(r"\d+% tests passed")

PASSED, FAILED, TIMED_OUT, SKIPPED = "passed", "failed", "timed out", "skipped"


class Failed(Exception):
    pass


@dataclass(frozen=True)
class Test:
    number: int
    name: str
    folder: Path  # of its CMakeLists.txt, relative to the project
    command: tuple[str, ...]
    labels: tuple[str, ...]

    @property
    def program(self) -> str:
        return Path(self.command[0]).name

    @property
    def key(self) -> str:
        """Two programs may have a case of the same name."""
        return f"{self.folder}/{self.program}:{self.name}"

    def is_in(self, *folders: str) -> bool:
        return any(self.folder.is_relative_to(folder) for folder in folders)


@dataclass
class Outcome:
    name: str
    result: str
    seconds: float
    skips: list[str] = field(default_factory=list)  # the reasons, also of single cases inside a Python test


def output_of(command: list[str], env: dict[str, str] | None = None) -> Iterator[str]:
    """Yields the lines that a command prints. Raises Failed unless it exits with 0."""
    print("+", *command, flush=True)
    with subprocess.Popen(
        command,
        env=os.environ | (env or {}),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    ) as process:
        assert process.stdout
        try:
            yield from process.stdout
        except BaseException:
            process.terminate()
            raise
    if process.returncode != 0:
        raise Failed(f"{' '.join(command)} exited with status {process.returncode}")


def run(*command: str, env: dict[str, str] | None = None, echo: bool = True) -> str:
    """Runs a command and returns its output. Raises Failed unless it exits with 0."""
    lines = []
    try:
        for line in output_of(list(command), env):
            lines.append(line)
            if echo:
                print(line, end="", flush=True)
    except Failed:
        if not echo:
            print(*lines, sep="", end="", flush=True)
        raise
    return "".join(lines)


def configure(preset: str, werror: bool = True) -> None:
    """Without `werror`, warnings are treated as in a user's build."""
    run("cmake", "--preset", preset, "-DLAKESTREAM_TESTS=ON", *(["-DLAKESTREAM_WERROR=ON"] if werror else []))


def compile_targets(preset: str, *targets: str) -> None:
    run("cmake", "--build", f"build/{preset}", "-j", JOBS, "--target", *targets)


def build(preset: str, *targets: str) -> None:
    configure(preset)
    compile_targets(preset, *targets)


def launcher(preset: str, reports: Path | None = None) -> list[str]:
    """The command prefix that programs of a preset need. Sanitizers write to files in `reports`, or to stderr."""
    if preset in ("release", "arm64"):
        return []
    common = f":external_symbolizer_path={SYMBOLIZER}" if preset != "asan" and Path(SYMBOLIZER).exists() else ""
    common += f":log_exe_name=1:log_path={reports}/report" if reports else ""
    # The caller's options come last, so they win.
    prefix = ["env", *(f"{k}={v}{common}:{os.environ.get(k, '')}" for k, v in SANITIZER_OPTIONS.items())]
    # With more than 28 bits of address randomization, mappings can collide with the sanitizers' shadow memory.
    no_aslr = ["setarch", "--addr-no-randomize"]
    return no_aslr + prefix if subprocess.call([*no_aslr, "true"], stderr=subprocess.DEVNULL) == 0 else prefix


def listed_as_short() -> set[str]:
    lines = (ROOT / "tests/short.txt").read_text().splitlines()
    return {name for line in lines for name in line.partition("#")[0].split()}


def list_tests(preset: str, below: str = "") -> list[Test]:
    """The tests' numbers hold only for a run with the same `below`."""
    tree = (ROOT / "build" / preset).resolve()
    listing = subprocess.check_output([*launcher(preset), "ctest", "--test-dir", tree / below, "--show-only=json-v1"])
    tests = []
    for number, test in enumerate(json.loads(listing)["tests"], 1):
        properties = {entry["name"]: entry["value"] for entry in test["properties"]}
        folder = Path(properties["WORKING_DIRECTORY"]).resolve().relative_to(tree)
        command = tuple(test.get("command", [""]))
        tests.append(Test(number, test["name"], folder, command, tuple(properties.get("LABELS", ()))))
    return tests


def with_variables(tree: Path, variables: dict[str, dict[str, str]]) -> Path:
    """Returns a folder in which ctest finds the tests of `tree`, some of them with further variables."""
    folder = tree / "with-variables"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    # Shares the logs, and the durations by which ctest starts the longest tests first.
    (tree / "Testing").mkdir(exist_ok=True)
    (folder / "Testing").symlink_to("../Testing")
    lines = [f"subdirs([=[{tree}]=])"]
    for test, added in variables.items():
        assignments = ";".join(f"{name}={value}" for name, value in added.items())
        lines.append(f"set_tests_properties({test} PROPERTIES ENVIRONMENT [=[{assignments}]=])")  # ctest appends
    (folder / "CTestTestfile.cmake").write_text("\n".join(lines) + "\n")
    return folder


def schedule_by_durations(tree: Path) -> None:
    """ctest starts the longest tests first if it knows their durations, which in a fresh clone it does not."""
    costs = tree / "Testing/Temporary/CTestCostData.txt"
    rows = [line.split() for line in DURATIONS.read_text().splitlines() if line and not line.startswith("#")]
    costs.parent.mkdir(parents=True, exist_ok=True)
    costs.write_text("".join(f"{name} 1 {seconds}\n" for seconds, name in rows) + "---\n")


def write_durations(outcomes: list[Outcome], path: Path) -> None:
    header = [line for line in DURATIONS.read_text().splitlines() if line.startswith("#")]
    slow = [each for each in outcomes if each.seconds >= MIN_RECORDED_SECONDS and " " not in each.name]
    rows = [f"{each.seconds:.0f} {each.name}" for each in sorted(slow, key=lambda each: each.name)]
    path.write_text("\n".join([*header, *rows]) + "\n")


def skip_reasons(output: str, skipped: bool) -> list[str]:
    reasons = sorted(set(UNITTEST_SKIP.findall(output)))
    if not reasons and (counted := re.findall(r"^OK \((skipped=\d+)", output, re.MULTILINE)):  # unittest without -v
        reasons = sorted(set(re.findall(r"SKIP: (.+)", output))) or counted
    if not reasons and skipped:
        found = SKIP_REASON.search(output)
        reasons = [" ".join((found[1] or found[2]).split()) if found else "no reason given"]
    return reasons


def unexpected_skips(outcomes: list[Outcome]) -> list[str]:
    lines = (ROOT / "tests/allowed_skips.txt").read_text().splitlines()
    allowed = [line for line in lines if line and not line.startswith("#")]
    skips = [f"{outcome.name}: {reason}" for outcome in outcomes for reason in outcome.skips]
    return [skip for skip in skips if not any(reason in skip for reason in allowed)]


def check_skips(outcomes: list[Outcome]) -> None:
    if not (skips := unexpected_skips(outcomes)):
        return
    print("\nSkipped because this machine lacks something:\n  " + "\n  ".join(skips))
    print("To enable them, install what is missing (micromamba provides the servers) and run the tests again.")
    if os.environ.get("CI") == "true":
        raise Failed("with CI=true, only the skips in tests/allowed_skips.txt are accepted")


def sanitizer_findings(folder: Path, since: float = 0) -> list[Path]:
    recent = (path for path in sorted(folder.iterdir()) if path.stat().st_mtime >= since)
    return [path for path in recent if SANITIZER_FINDING.search(path.read_text(errors="replace"))]


def first_failure(output: str) -> str:
    """The start of GoogleTest's or unittest's first report, or else the end of the output."""
    lines = output.splitlines()
    start = next((i for i, line in enumerate(lines) if re.search(r": Failure$|^(FAIL|ERROR): ", line)), -12)
    return "\n".join(line[:200] for line in lines[start:][:12])


def outcome_of(test: Test, end: re.Match[str], output: str) -> Outcome:
    verdict = end["verdict"].strip(" *")
    results = {"Passed": PASSED, "Skipped": SKIPPED, "Not Run (Disabled)": SKIPPED, "Timeout": TIMED_OUT}
    result = results.get(verdict, FAILED)
    return Outcome(test.name, result, float(end["seconds"]), skip_reasons(output, result == SKIPPED))


class Ctest:
    """One run of ctest. `on_outcome` gets each result as soon as it is known, so an interruption loses none."""

    def __init__(self, preset: str, on_outcome: Callable[[Test, Outcome], None] = lambda _test, _outcome: None):
        self.preset = preset
        self.on_outcome = on_outcome
        self.outcomes: list[Outcome] = []
        self.folder_seconds: dict[str, float] = defaultdict(float)
        self.closing_lines = ""
        self.failures: list[str] = []
        self.reports = ROOT / "build" / preset / "sanitizer-reports"

    def run(self, tests: list[Test], variables: dict[str, dict[str, str]] | None = None, below: str = "") -> None:
        """`variables` maps the names of some tests to additions to their environment."""
        tree = self.reports.parent / below
        schedule_by_durations(tree)
        if variables:
            tree = with_variables(tree, variables)
        shutil.rmtree(self.reports, ignore_errors=True)
        self.reports.mkdir()
        selection = self.reports.with_name("selected-tests.txt")
        # An empty range, followed by single tests.
        selection.write_text(",".join(map(str, [0, 0, 0, *(test.number for test in tests)])) + "\n")
        command = [*launcher(self.preset, self.reports), "ctest", "--test-dir", str(tree), "--verbose"]
        command += ["-j", str(SLOTS_PER_JOB * int(JOBS)), "--timeout", "300" if self.preset == "release" else "1500"]
        try:
            self.follow(output_of([*command, "--no-tests=error", "-I", str(selection)]), tests)
        finally:
            slowest = sorted(self.outcomes, key=lambda outcome: -outcome.seconds)[:10]
            print("\nThe slowest tests:", *(f"{each.seconds:7.1f} s  {each.name}" for each in slowest), sep="\n")
            folders = sorted(self.folder_seconds.items(), key=lambda item: -item[1])[:10]
            print("\nThe folders with the most time:", *(f"{s:7.0f} s  {name}" for name, s in folders), sep="\n")
            # A CI system may keep only the end of the output.
            print(*self.failures[:3], sep="", end="")
            findings = sanitizer_findings(self.reports)
            for path in findings[:10]:
                print(f"\n{path}:\n{path.read_text(errors='replace')}")
        if findings:
            raise Failed(f"{len(findings)} sanitizer reports are in {self.reports}")
        if len(self.outcomes) != len(tests):
            raise Failed(f"ctest reported {len(self.outcomes)} results for {len(tests)} tests")
        check_skips(self.outcomes)

    def follow(self, lines: Iterator[str], tests: list[Test]) -> None:
        """Prints each result, and the output of each test that failed."""
        by_number = {test.number: test for test in tests}
        outputs: dict[int, list[str]] = defaultdict(list)
        started: dict[int, float] = {}
        for line in lines:
            if self.closing_lines or SUMMARY.match(line):
                self.closing_lines += line
                print(line, end="", flush=True)
            elif printed := TEST_OUTPUT.match(line):
                outputs[int(printed[1])].append(printed[2])
            elif start := TEST_START.match(line):
                started[int(start[1])] = time.time() - 0.1  # file times are coarse
            elif end := TEST_END.match(line):
                test = by_number[int(end[1])]
                output = "".join(outputs.pop(test.number, []))
                outcome = outcome_of(test, end, output)
                print(line, end="", flush=True)
                # A test cannot notice the report of a process that it kills, or that it expects to fail.
                if findings := sanitizer_findings(self.reports, started.get(test.number, 0)):
                    outcome.result = FAILED
                    output += f"Reported while this test ran: {', '.join(path.name for path in findings)}\n"
                if outcome.result in (FAILED, TIMED_OUT):
                    print(output, flush=True)
                    self.failures.append(f"\n{test.name} failed:\n{first_failure(output)}\n")
                self.outcomes.append(outcome)
                self.folder_seconds["/".join(test.folder.parts[:2])] += outcome.seconds
                self.on_outcome(test, outcome)
            elif "rror" in line or "Could not" in line or "Unable" in line:
                print(line, end="", flush=True)
