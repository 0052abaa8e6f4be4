"""Lists the cases of the program api_test, to run them on a metadata server."""

import subprocess

# It forks after opening the catalog, which gRPC does not support.
LEFT_OUT = {"CursorApi.IsExactAfterAKill"}


def cases_of(program):
    suite = ""
    for line in subprocess.check_output([program, "--gtest_list_tests"], text=True).splitlines():
        if line.startswith("  "):
            yield suite + line.split()[0]
        else:
            suite = line.split()[0]
