"""Processes append, read, tail, trim and compact on three Oxia replicas and MinIO, while servers and clients fail.

The history is judged as in testlib's history_loop.py, by the simulator's properties. The seed repeats the choices,
not the machine's timing.
"""

import argparse
import os
import random
import shutil
import sys
import tempfile

from testlib.history.server_faults import SHARDS, FaultLoop
from testlib.history.history_loop import Failed
from testlib.servers.oxia_server import OxiaCluster
from testlib.servers.s3_server import Minio

FAULTS = ("kill_leader", "pause_leader", "cut_off_leader", "kill_coordinator", "lose_quorum")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", help="lakestream")
    parser.add_argument("client", help="history_client")
    parser.add_argument("judge", help="lakestream-sim")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--processes", type=int, default=3)
    parser.add_argument("--logs", type=int, default=6)
    parser.add_argument("--pause-ms", type=int, default=40, help="between the calls of one client, at most")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.set_defaults(appenders=2, readers=1, tailers=1, trimmers=1, window=16)
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    with OxiaCluster(SHARDS, partitionable="cut_off_leader" in options.faults) as cluster, Minio() as minio:
        environment = minio.environment()
        os.environ.clear()
        os.environ.update(environment)
        folder = tempfile.mkdtemp(prefix="lakestream-oxia-history-")
        loop = FaultLoop(options, folder, cluster, minio)
        try:
            loop.run()
        except Failed as failure:
            print(f"FAILED: {failure}\nkept: {folder}")
            return 1
        finally:
            loop.abandon()
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
