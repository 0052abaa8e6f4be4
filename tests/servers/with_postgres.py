#!/usr/bin/env python3
"""Runs a command with PostgreSQL on loopback, then stops it. $LAKESTREAM_TEST_POSTGRES_URL is its metadata URL."""

import argparse
import contextlib
import os
import signal
import subprocess
import sys

from testlib.servers.postgres_server import PgBouncer, Postgres


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pgbouncer", action="store_true", help="connect through PgBouncer in transaction mode")
    parser.add_argument("--directory", help="keep the data below this directory instead of in memory")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    command = args.command[1:] if args.command[:1] == ["--"] else args.command
    if not command:
        parser.error("a command is required")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))

    with contextlib.ExitStack() as stack:
        server = stack.enter_context(Postgres(parent=args.directory))
        url = stack.enter_context(PgBouncer(server)).url if args.pgbouncer else server.url
        status = subprocess.run(
            command, env={**os.environ, "LAKESTREAM_TEST_POSTGRES_URL": url}, check=False
        ).returncode
        return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
