#!/usr/bin/env python3
"""Runs a command with an object store on loopback, then stops the server. README.md lists the variables it sets."""

import argparse
import contextlib
import dataclasses
import signal
import subprocess
import sys

from testlib.common import make_certificate
from testlib.servers.cloud_servers import Azurite, DataLakeStandIn, FakeGcs
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio, S3Server, Versitygw

SERVERS: dict[str, type[S3Server]] = {
    "minio": Minio,
    "versitygw": Versitygw,
    "azurite": Azurite,
    "gcs": FakeGcs,
    "data-lake": DataLakeStandIn,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", choices=SERVERS, default="minio")
    parser.add_argument("--proxy", action="store_true", help="also start the fault proxy (not for versitygw)")
    parser.add_argument("--latency", action="store_true", help="like --proxy, with S3's latency switched on")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    command = args.command[1:] if args.command[:1] == ["--"] else args.command
    if not command:
        parser.error("a command is required")
    if (args.proxy or args.latency) and args.server == "versitygw":
        parser.error("the proxy does not work with versitygw")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))

    with contextlib.ExitStack() as stack:
        server = stack.enter_context(SERVERS[args.server]())
        environment = server.environment()
        environment["LAKESTREAM_TEST_S3_ENDPOINT"] = server.endpoint
        environment["LAKESTREAM_TEST_S3_BUCKET"] = server.bucket
        environment["LAKESTREAM_TEST_S3_URL"] = server.url("")
        if args.proxy or args.latency:
            certificate = make_certificate(server.directory)
            proxy = stack.enter_context(S3Proxy(server.endpoint, args.latency, certificate))
            proxy.commands["kill_server"] = server.kill
            proxy.commands["restart_server"] = server.restart
            if isinstance(server, Minio):
                allow = server.credentials_for
                proxy.commands["credentials_for"] = lambda actions: dataclasses.asdict(allow(actions))
            environment["LAKESTREAM_TEST_S3_PROXY_URL"] = server.url("", proxy.endpoint)
            environment["LAKESTREAM_TEST_S3_PROXY"] = proxy.endpoint
            environment["LAKESTREAM_TEST_S3_TLS_PROXY"] = proxy.tls_endpoint
            environment["LAKESTREAM_TEST_S3_TLS_CERTIFICATE"] = str(certificate[0])
        status = subprocess.run(command, env=environment, check=False).returncode
        return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
