"""Runs each case of the API suite on MinIO and an Oxia server of its own. usage: api_suite.py API_TEST [SORTING]"""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "servers"))
from oxia_server import Oxia
from s3_server import Minio


# It forks after opening the catalog, which gRPC does not support.
LEFT_OUT = {"CursorApi.IsExactAfterAKill"}


def cases_of(program):
    suite = ""
    for line in subprocess.check_output([program, "--gtest_list_tests"], text=True).splitlines():
        if line.startswith("  "):
            yield suite + line.split()[0]
        else:
            suite = line.split()[0]


def main(program, sorting="hierarchical"):
    Oxia.require()
    with Minio() as minio, ThreadPoolExecutor(2) as pool:
        environment = minio.environment()
        environment |= {"LAKESTREAM_TEST_S3_ENDPOINT": minio.endpoint, "LAKESTREAM_TEST_S3_BUCKET": minio.bucket}

        def passes(case):
            with Oxia(shards=2, sorting=sorting) as server:
                result = subprocess.run(
                    [program, f"--gtest_filter={case}"],
                    env=environment | {"LAKESTREAM_TEST_OXIA_URL": server.url},
                    capture_output=True,
                    text=True,
                    check=False,
                )
            passed = result.returncode == 0 and "[  PASSED  ] 1 test" in result.stdout
            if not passed:
                print(result.stdout, result.stderr, flush=True)
            return passed

        results = list(pool.map(passes, (case for case in cases_of(program) if case not in LEFT_OUT)))
    print(f"{sum(results)} of {len(results)} cases passed; left out: {sorted(LEFT_OUT)}")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
