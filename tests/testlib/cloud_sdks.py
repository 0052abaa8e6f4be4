"""The same operations through the clouds' official SDKs."""

import os
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.servers.cloud_servers import Azurite, FakeGcs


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
        command = [launcher.LAKESTREAM, *arguments, "--deployment", f"{folder}/{prefix}.toml"]
        result = subprocess.run(command, input=stdin, capture_output=True, env=server.environment())
        assert result.returncode == 0, result.stderr
        return result.stdout

    run("stream", "create", "s", "--binding", "raw")
    return run
