"""Shows that directed tests notice when a rule is broken. A script that calls `main` takes these arguments:

write FILE      writes the sources with all mutants, of which $LAKESTREAM_MUTANT chooses one
run PROGRAM     runs each mutant's test in a program that was built from that file
"""

import os
import re
import subprocess
import sys
from pathlib import Path

PRELUDE = """#include <cstdlib>
static bool Mutant(int number) {
  static const char* const chosen = std::getenv("LAKESTREAM_MUTANT");
  return chosen != nullptr && std::atoi(chosen) == number;
}
"""


def write(sources, mutants, target):
    text = "".join(file.read_text() for file in sources)
    for number, (_, right, wrong) in enumerate(mutants):
        pattern = r"\s+".join(map(re.escape, right.split()))
        text, count = re.subn(pattern, f"[&] {{ return Mutant({number}) ? ({wrong}) : ({right}); }}()", text)
        if count == 0:
            sys.exit(f"{sources[0].parent} no longer has: {right}")
    Path(target).write_text(PRELUDE + text)


def run(mutants, program):
    subprocess.run([program, "--gtest_brief=1"], check=True, timeout=1800)
    survivors = 0
    for number, (test, right, _) in enumerate(mutants):
        variables = os.environ | {"LAKESTREAM_MUTANT": str(number)}
        command = [program, f"--gtest_filter=*.{test}*"]
        # A crash does not count.
        killed = subprocess.run(command, env=variables, capture_output=True, timeout=600).returncode == 1
        print("killed" if killed else "SURVIVED", test, right, flush=True)
        survivors += not killed
    sys.exit(survivors > 0)


def main(sources, mutants):
    """A mutant is the start of a test's name, an expression in the sources, and what takes its place."""
    if sys.argv[1] == "write":
        write(sources, mutants, sys.argv[2])
    else:
        run(mutants, sys.argv[2])
