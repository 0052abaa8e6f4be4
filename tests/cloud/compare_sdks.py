#!/usr/bin/env python3
"""Compares the clients for Azure and Google Cloud with the vendors' SDKs, on the emulators. Run by hand:

    pip install azure-storage-blob google-cloud-storage
    tests/cloud/compare_sdks.py

Checks that each side reads what the other wrote, and prints both sides' requests.
"""

import os
import random
import tempfile
from pathlib import Path
from typing import Any

from testlib.cloud_sdks import SDKS, deployment
from testlib.servers.s3_proxy import S3Proxy

NOISE = ("host", "user-agent", "accept", "connection", "authorization", "x-ms-date", "x-goog-api", "x-ms-client")


def show_requests(side: str, proxy: S3Proxy) -> None:
    shapes = set()
    for request in proxy.requests():
        names = sorted(pair.split("=")[0] for pair in request["target"].partition("?")[2].split("&"))
        headers = sorted(name for name in request["headers"] if not name.startswith(NOISE))
        shapes.add(f"  {side:10} {request['method']:6} ?{'&'.join(names)}  {' '.join(headers)}")
    print(*sorted(shapes), sep="\n")
    proxy.reset()


def cross_check(server: Any, sdk_class: Any, folder: Path) -> None:
    """The SDK writes every object again, without our metadata, and the deployment must still be whole."""
    data = random.Random(1).randbytes(9 << 20)
    with S3Proxy(server.endpoint) as proxy:
        run = deployment(server, proxy.endpoint, folder, "cross")
        run("append", "s", "--raw", stdin=data)
        run("compact", "--now")
        run("append", "s", "--raw", stdin=b"tail")
        run("doctor")
        show_requests("lakestream", proxy)
        sdk = sdk_class(server, proxy.endpoint)
        for key in sdk.keys("cross/"):
            stored = sdk.get(key)
            sdk.delete(key)
            sdk.create(key, stored)
        show_requests("sdk", proxy)
        assert run("read", "s", "--format", "raw") == data + b"tail"
        run("fsck", "--deep")


def main() -> None:
    os.environ["NO_PROXY"] = os.environ["no_proxy"] = "127.0.0.1"
    for server_class, sdk_class in SDKS.items():
        print(server_class.name, flush=True)
        with server_class() as server, tempfile.TemporaryDirectory() as folder:
            cross_check(server, sdk_class, Path(folder))


if __name__ == "__main__":
    main()
