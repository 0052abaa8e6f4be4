#!/usr/bin/env python3
"""Runs a Kafka client suite against the gateway ($LAKESTREAM) or against Apache Kafka.

Every test must pass unless expected/SUITE.txt lists it, and a listed test must end as it says there. Its
columns are the broker (gateway, kafka or both), the outcomes (passed, failed, skipped, joined by "|"), a pattern for
the test and the reason. A Go test that would hang or fail slowly is "excluded", and is not run.
"""

import argparse
import collections
import fcntl
import fnmatch
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import traceback
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from testlib.common import CACHE, skip
from testlib.kafka import applications, clients
from testlib.servers import brokers
from testlib.third_party import package

PASSED, FAILED, SKIPPED, EXCLUDED = "passed", "failed", "skipped", "excluded"


@dataclass
class Run:
    suite: str
    kind: str  # gateway or kafka
    select: re.Pattern
    log: Path
    folder: Path  # temporary
    timeout: int


def logged(run, command, **options):
    """Returns the command's output, which also goes to the log."""
    start = run.log.stat().st_size
    with run.log.open("ab") as log:
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=run.timeout + 60, **options)
    return run.log.read_bytes()[start:].decode(errors="replace")


def scenarios(group, *packages):
    """A suite of our own functions, which drive other people's programs. They share one broker."""

    def suite(run):
        folders = [package(name) for name in packages]
        results = {}
        with brokers.single(run.kind, run.log) as broker, run.log.open("a", buffering=1) as log:
            for function in group:
                name = function.__name__
                if not run.select.search(name):
                    continue
                (run.folder / name).mkdir()
                try:
                    function(clients.Scenario(name, broker.address, run.folder / name, log, folders))
                    results[name] = PASSED
                except Exception:
                    print(f"--- FAIL: {name}\n{traceback.format_exc()}", file=log)
                    results[name] = FAILED
        return results

    return suite


def kafka_python(run):
    source = package("kafka-python-tests")
    paths = [path for path in sys.path if path.startswith(str(CACHE))]
    for name in ("pytest", "pytest-timeout"):
        paths += map(str, package(name).glob("lib/python3*/site-packages"))
    report = run.folder / "report.xml"
    with brokers.single(run.kind, run.log) as broker:
        environment = os.environ | {
            "PYTHONPATH": ":".join([*paths, str(Path(__file__).resolve().parent)]),
            "PYTEST_PLUGINS": "kpy_plugin",
            "PYTHONDONTWRITEBYTECODE": "1",
            "KAFKA_ROOT": str(run.folder),
            "KAFKA_URI": f"kafka://{broker.address}",
            "KAFKA_VERSION": "4.3.0",
        }
        # The TLS tests start a broker of their own.
        pytest = [sys.executable, "-m", "pytest", "-q", "--ignore=test/integration/test_ssl_integration.py"]
        pytest += ["-p", "no:cacheprovider", "--timeout=90", "--timeout-method=signal", "--log-level=WARNING"]
        listed = logged(run, [*pytest, "--collect-only", "test/integration"], cwd=source, env=environment)
        tests = [test for test in re.findall(r"^test/\S+::.*", listed, re.MULTILINE) if run.select.search(test)]
        if not tests:
            return {}
        logged(run, [*pytest, f"--junitxml={report}", *tests], cwd=source, env=environment)
    results = {test.removeprefix("test/integration/").replace(".py::", "::"): FAILED for test in tests}
    for case in ElementTree.parse(report).iter("testcase"):
        tags = {child.tag for child in case}
        outcome = FAILED if tags & {"failure", "error"} else SKIPPED if "skipped" in tags else PASSED
        results[f"{case.get('classname').rpartition('.')[2]}::{case.get('name')}"] = outcome
    return results


def go_tests(run, folder, environment, prefix="Test"):
    """Runs the top-level tests of a test binary. After a panic, it goes on with those that have no result."""
    options = {"cwd": folder, "env": os.environ | environment}
    listed = logged(run, ["./tests", f"-test.list=^{prefix}"], **options)
    tests = [test for test in re.findall(r"^Test\w+$", listed, re.MULTILINE) if run.select.search(test)]
    results = {test: EXCLUDED for test in tests if EXCLUDED in expectation(run.suite, run.kind, test)[0]}
    deadline = time.monotonic() + run.timeout
    while (left := [test for test in tests if test not in results]) and time.monotonic() < deadline:
        # The tests mostly wait, so more run in parallel than there are cores.
        flags = ["-test.v", "-test.parallel=8", f"-test.timeout={deadline - time.monotonic():.1f}s"]
        output = logged(run, ["./tests", *flags, f"-test.run=^({'|'.join(left)})$"], **options)
        ended = re.findall(r"^--- (PASS|FAIL|SKIP): (\w+) ", output, re.MULTILINE)
        if not ended:
            break
        results |= {test: {"PASS": PASSED, "FAIL": FAILED, "SKIP": SKIPPED}[word] for word, test in ended}
    return {test: results.get(test, "unfinished") for test in tests}


def franz_go(run):
    folder = package("franz-go") / "pkg/kgo"
    with brokers.single(run.kind, run.log) as broker:
        environment = {
            "KGO_SEEDS": broker.address,
            "KGO_TEST_RF": "1",
            "KGO_TEST_RECORDS": "20000",
            "KGO_TEST_STABLE_FETCH": "true",
            "KGO_TEST_SCRAM": f"{brokers.USER}:{brokers.PASSWORD}:512",
            "KGO_TEST_SCRAM_SEEDS": broker.addresses["SASL_PLAINTEXT"],
        }
        return go_tests(run, folder, environment)


def sarama(run):
    folder, toxiproxy = package("sarama"), package("toxiproxy") / "server"
    functional = "".join(file.read_text() for file in folder.glob("functional_*_test.go"))
    names = "|".join(re.findall(r"^func (Test\w+)\(", functional, re.MULTILINE))
    with brokers.sarama_cluster(run.kind, run.log, run.folder, toxiproxy) as environment:
        return go_tests(run, folder, environment, f"({names})$")


SUITES = {
    "smoke": scenarios(clients.LIBRDKAFKA),
    "npm": scenarios(clients.NODE, "kafkajs", "platformatic-kafka"),
    "tools": scenarios(clients.TOOLS),
    "connect": scenarios([applications.connect_copies_a_file_across_a_restart], "kafka-apps"),
    "streams": scenarios([applications.word_count_restores_its_state], "kafka-apps"),
    "kpy": kafka_python,
    "kgo": franz_go,
    "sarama": sarama,
}
# These connect to fixed ports and to host names, so they get a network of their own that has only loopback.
ISOLATED = ("kgo", "sarama", "kpy")


def isolate():
    if not os.environ.get("LAKESTREAM_SUITE_ISOLATED"):
        unshare = ["unshare", "--net", "--map-root-user"]
        if subprocess.run([*unshare, "true"], check=False).returncode != 0:
            skip("network namespaces are not available")
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], os.environ | {"LAKESTREAM_SUITE_ISOLATED": "1"})
    set_interface_flags, up = 0x8914, 1
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, set_interface_flags, struct.pack("16sh22x", b"lo", up))


def expectation(suite, kind, test):
    """Returns the outcomes that the test may have, and the reason."""
    file = Path(__file__).with_name("expected") / f"{suite}.txt"
    for line in file.read_text().splitlines() if file.exists() else []:
        if line.strip() and not line.startswith("#"):
            kinds, outcomes, pattern, reason = line.split(None, 3)
            if kinds in (kind, "both") and fnmatch.fnmatchcase(test, pattern):
                return outcomes.split("|"), reason
    return [PASSED], ""


def report(suite, kind, results):
    """Prints the results, and returns whether they are as expected."""
    unexpected = 0
    for test, outcome in sorted(results.items()):
        allowed, reason = expectation(suite, kind, test)
        if outcome not in allowed:
            unexpected += 1
            print(f"UNEXPECTED {test}: {outcome}, expected {' or '.join(allowed)}")
        elif outcome != PASSED:
            print(f"{outcome} {test}: {reason}")
    counts = collections.Counter(results.values())
    print(f"{suite} on {kind}:", ", ".join(f"{counts[o]} {o}" for o in dict.fromkeys([PASSED, FAILED, *counts])))
    return counts[PASSED] > 0 and unexpected == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", choices=SUITES)
    parser.add_argument("--broker", choices=("gateway", "kafka"), default="gateway")
    parser.add_argument("--select", metavar="REGEX", type=re.compile, default="", help="run only the matching tests")
    parser.add_argument("--logs", metavar="DIR", type=Path, help="keep the output of the suite and the brokers here")
    parser.add_argument("--timeout", metavar="SECONDS", type=int, default=1800)
    arguments = parser.parse_args()
    if arguments.suite in ISOLATED:
        isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # so that the brokers are stopped

    with tempfile.TemporaryDirectory(prefix="lakestream-suite-") as folder:
        log = (arguments.logs or Path(folder)).resolve() / f"{arguments.suite}-{arguments.broker}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        log.write_text("")
        run = Run(arguments.suite, arguments.broker, arguments.select, log, Path(folder), arguments.timeout)
        if report(arguments.suite, arguments.broker, SUITES[arguments.suite](run)):
            return 0
        print(f"The output is in {log}" if arguments.logs else log.read_text(errors="replace")[-30_000:])
        return 1


if __name__ == "__main__":
    sys.exit(main())
