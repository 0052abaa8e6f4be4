#!/usr/bin/env python3
"""Compares the clients for Azure and Google Cloud with the vendors' SDKs, on the emulators. Run by hand:

    pip install azure-storage-blob google-cloud-storage
    tests/cloud/compare_sdks.py

Checks that each side reads what the other wrote, and prints both sides' requests. bench/clouds.py compares their speed.
"""

import os
import random
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloud_case  # noqa: F401

import harness  # isort: skip
from cloud_servers import Azurite, FakeGcs  # isort: skip
from s3_proxy import S3Proxy  # isort: skip

NOISE = ("host", "user-agent", "accept", "connection", "authorization", "x-ms-date", "x-goog-api", "x-ms-client")


class AzureSdk:
    def __init__(self, server: Any, endpoint: str) -> None:
        from azure.storage.blob import ContainerClient

        key = {"account_name": server.account, "account_key": server.key}
        # The SDK's own version may be newer than any that Azurite knows.
        options = {"api_version": "2026-02-06", "max_single_put_size": 8 << 20}
        self.client = ContainerClient(f"{endpoint}/{server.account}", server.bucket, key, **options)

    def create(self, key: str, data: bytes) -> None:
        self.client.upload_blob(key, data, validate_content=True)

    def get(self, key: str) -> bytes:
        return bytes(self.client.download_blob(key).readall())

    def keys(self, prefix: str) -> list[str]:
        return [blob.name for blob in self.client.list_blobs(prefix, start_from=prefix)]

    def delete(self, key: str) -> None:
        self.client.delete_blob(key)


class GoogleSdk:
    def __init__(self, server: Any, endpoint: str) -> None:
        from google.auth.credentials import AnonymousCredentials
        from google.cloud import storage

        os.environ["STORAGE_EMULATOR_HOST"] = endpoint
        self.bucket = storage.Client("test", AnonymousCredentials()).bucket(server.bucket)

    def create(self, key: str, data: bytes) -> None:
        self.bucket.blob(key).upload_from_string(data, if_generation_match=0, checksum="crc32c")

    def get(self, key: str) -> bytes:
        return bytes(self.bucket.blob(key).download_as_bytes(checksum="crc32c"))

    def keys(self, prefix: str) -> list[str]:
        return [blob.name for blob in self.bucket.list_blobs(prefix=prefix, start_offset=prefix)]

    def delete(self, key: str) -> None:
        self.bucket.blob(key).delete()


SDKS: dict[Any, Any] = {Azurite: AzureSdk, FakeGcs: GoogleSdk}


def deployment(server: Any, endpoint: str, folder: Path, prefix: str) -> Callable[..., bytes]:
    """Creates one with a raw stream "s". Returns a function that runs a command on it."""
    roots = "".join(f'{root} = "{server.url(f"{prefix}/{root}", endpoint)}"\n' for root in ("wal", "compacted"))
    tables = '[s3]\nget_hedge_percent = 0\nrequest_timeout = "1m"\n'
    (folder / f"{prefix}.toml").write_text(f'metadata = "lmdb://{folder}/{prefix}"\n{roots}{tables}')

    def run(*arguments: str, stdin: bytes = b"") -> bytes:
        command = [harness.LAKESTREAM, *arguments, "--deployment", f"{folder}/{prefix}.toml"]
        result = subprocess.run(command, input=stdin, capture_output=True, env=server.environment())
        assert result.returncode == 0, result.stderr
        return result.stdout

    run("stream", "create", "s", "--binding", "raw")
    return run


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
