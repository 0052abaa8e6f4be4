"""Runs the cases of the API suite on PostgreSQL, each in a schema of its own."""

import argparse
import os
import subprocess
import sys

from testlib.api_program import LEFT_OUT, cases_of
from testlib.servers.postgres_server import Postgres


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="api_test")
    parser.add_argument("--every", type=int, default=1, help="run only every Nth case")
    options = parser.parse_args()
    cases = [case for case in cases_of(options.program) if case not in LEFT_OUT][:: options.every]
    passed = 0
    with Postgres() as server:
        for case in cases:
            result = subprocess.run(
                [options.program, f"--gtest_filter={case}"],
                env=os.environ | {"LAKESTREAM_TEST_POSTGRES_URL": server.new_url()},
                capture_output=True,
                text=True,
                check=False,
            )
            if result.returncode == 0 and "[  PASSED  ] 1 test" in result.stdout:
                passed += 1
            else:
                print(result.stdout, result.stderr, flush=True)
        used = int(server.sql("select count(*) from pg_namespace where nspname like 'test%'"))
    print(f"{passed} of {len(cases)} cases passed, {used} of them on PostgreSQL; left out: {sorted(LEFT_OUT)}")
    return 0 if used and passed == len(cases) else 1


if __name__ == "__main__":
    sys.exit(main())
