#!/usr/bin/env python3
"""Runs a command with Oxia on loopback, then stops the server. $LAKESTREAM_TEST_OXIA_URL is its metadata URL."""

import argparse
import os
import signal
import subprocess
import sys

from testlib.servers.oxia_server import Oxia, OxiaCluster


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shards", type=int, default=4)
    parser.add_argument("--cluster", action="store_true", help="three replicas and a coordinator")
    parser.add_argument("--sorting", choices=("hierarchical", "natural"), default="hierarchical")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    command = args.command[1:] if args.command[:1] == ["--"] else args.command
    if not command:
        parser.error("a command is required")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))

    server: Oxia
    if args.cluster:
        # The conformance suite expects a definite result of each write, which an election can prevent.
        server = OxiaCluster(args.shards, sorting=args.sorting, balance_seconds=86_400)
    else:
        server = Oxia(args.shards, sorting=args.sorting)
    with server:
        environment = {**os.environ, "LAKESTREAM_TEST_OXIA_URL": server.url}
        status = subprocess.run(command, env=environment, check=False).returncode
        return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
