"""Runs each case of the API suite on MinIO and an Oxia server of its own. usage: api_suite.py API_TEST [SORTING]"""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from testlib.api_program import LEFT_OUT, cases_of
from testlib.servers.oxia_server import Oxia
from testlib.servers.s3_server import Minio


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
