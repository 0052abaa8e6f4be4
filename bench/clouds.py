#!/usr/bin/env python3
"""Measures the clients for Azure and Google Cloud on their emulators. $LAKESTREAM names the command.

speed     `append` and `read`, with their start and their metadata, against the vendor's SDK, which only transfers the
          same objects on four threads. Needs: pip install azure-storage-blob google-cloud-storage
requests  the requests per GiB appended, compacted and read, beside those on S3
"""

import argparse
import contextlib
import filecmp
import os
import random
import resource
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.cloud_sdks import SDKS, deployment
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

SDK_THREADS = 4


class Stream:
    """The command's input and output are files, since Python's side of a pipe would dominate the time."""

    def __init__(self, server: Any, endpoint: str, folder: Path, name: str) -> None:
        deployment(server, endpoint, folder, name)
        self.env = server.environment() | {"LAKESTREAM_DEPLOYMENT": str(folder / f"{name}.toml")}
        self.input, self.output = folder / "input", folder / "output"

    def run(self, *arguments: str) -> None:
        with self.input.open("rb") as stdin, self.output.open("wb") as stdout:
            command = [launcher.LAKESTREAM, *arguments]
            result = subprocess.run(command, stdin=stdin, stdout=stdout, stderr=subprocess.PIPE, env=self.env)
        assert result.returncode == 0, result.stderr

    def check_output(self) -> None:
        assert filecmp.cmp(self.input, self.output, shallow=False), "other records were read"
        self.output.unlink()


@contextlib.contextmanager
def workplace(mib: int) -> Iterator[Path]:
    """A folder with an input of incompressible lines of 64 KiB."""
    chance = random.Random(1)
    with tempfile.TemporaryDirectory() as folder:
        with Path(folder, "input").open("wb") as lines:
            for _ in range(16 * mib):
                lines.write(chance.randbytes(65535).replace(b"\n", b" ").replace(b"\r", b" ") + b"\n")
        yield Path(folder)


def clocks() -> tuple[float, float]:
    """Elapsed seconds, and the CPU seconds of this process and its commands. The emulator is not among them."""
    return time.monotonic(), time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def speed_round(server: Any, sdk: Any, stream: Stream, prefix: str) -> dict[str, list[float]]:
    taken: dict[str, list[float]] = {}

    @contextlib.contextmanager
    def timed(name: str) -> Iterator[None]:
        before = clocks()
        yield
        taken[name] = [end - start for start, end in zip(before, clocks(), strict=True)]

    with timed("appends"):
        stream.run("append", "s")
    with timed("reads"):
        stream.run("read", "s")
    stream.check_output()
    keys, objects = server.keys(f"{prefix}/wal/"), []
    with ThreadPoolExecutor(SDK_THREADS) as pool:
        with timed("SDK reads"), stream.output.open("wb") as output:
            for data in pool.map(sdk.get, keys):
                output.write(data)
                objects.append(data)
        stream.output.unlink()
        list(pool.map(sdk.delete, keys))
        with timed("SDK appends"):
            list(pool.map(sdk.create, keys, objects))
        list(pool.map(sdk.delete, keys))
    return taken


def speed(folder: Path, rounds: int) -> None:
    for server_class, sdk_class in SDKS.items():
        with server_class() as server:
            sdk = sdk_class(server, server.endpoint)
            names = [f"{server.name}{n}" for n in range(rounds)]
            times = [speed_round(server, sdk, Stream(server, server.endpoint, folder, name), name) for name in names]
        for what in ("appends", "reads"):
            speeds = [taken[f"SDK {what}"][0] / taken[what][0] for taken in times]
            cpu = statistics.median(taken[what][1] / taken[f"SDK {what}"][1] for taken in times)
            ratio = f"{statistics.median(speeds):.2f} ({min(speeds):.2f} to {max(speeds):.2f})"
            print(f"{server.name:16} {what:8} {ratio} times the SDK's speed, with {cpu:.2f} times its CPU", flush=True)


def requests(folder: Path, mib: int) -> None:
    for server_class in (Minio, *SDKS):
        with server_class() as server, S3Proxy(server.endpoint) as proxy:
            stream = Stream(server, proxy.endpoint, folder, server.name)
            counts = []
            for arguments in (["append", "s"], ["compact", "--now"], ["read", "s"]):
                proxy.reset()
                stream.run(*arguments)
                per_gib = {name: count * 1024 // mib for name, count in proxy.stats().items()}
                writes, reads = per_gib["PUT"] + per_gib["POST"], per_gib["GET"] + per_gib["HEAD"] + per_gib["LIST"]
                counts.append(f"{arguments[0]} {writes:3} writes, {reads:3} reads")
            stream.check_output()
        print(f"{server.name:16} per GiB: {'; '.join(counts)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=("speed", "requests"))
    parser.add_argument("--mib", type=int, default=128, help="of records")
    parser.add_argument("--rounds", type=int, default=5, help="of speed")
    arguments = parser.parse_args()
    os.environ["NO_PROXY"] = os.environ["no_proxy"] = "127.0.0.1"
    with workplace(arguments.mib) as folder:
        if arguments.part == "speed":
            speed(folder, arguments.rounds)
        else:
            requests(folder, arguments.mib)


if __name__ == "__main__":
    main()
