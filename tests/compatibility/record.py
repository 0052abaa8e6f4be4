"""Records what a release stores: record.py BINARY FOLDER. Run it once per release; never replace a recording.

deployment.tar.xz    data/ (a deployment) and backup/ (a backup of it, older than its last append)
shared-roots.tar.xz  two deployments, meta-a and meta-b, on the same roots; only releases without owner markers make it
expected.json.xz     what the release itself reported about them
"""

import hashlib
import json
import lzma
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

from testlib import archive

GRACE_SECONDS = 60
TIMES = f'[times]\npublish_deadline = "3s"\nindex_deadline = "3s"\ngrace = "{GRACE_SECONDS}s"\n'


class Deployment:
    def __init__(self, binary: str, config: pathlib.Path, folder: pathlib.Path, metadata: str = "meta") -> None:
        self.binary = binary
        self.config = config
        config.write_text(f'metadata = "lmdb://{folder}/{metadata}"\nwal = "file://{folder}/wal"\n'
                          f'compacted = "file://{folder}/compacted"\n{TIMES}')

    def run(self, *arguments: str, stdin: bytes = b"") -> bytes:
        command = [self.binary, *arguments, "--deployment", str(self.config), "-q"]
        return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, check=True, timeout=120).stdout

    def contents(self) -> dict[str, Any]:
        listing = json.loads(self.run("stream", "list", "--json"))
        streams = {}
        for stream in listing:
            name = f"{stream['namespace']}/{stream['name']}"
            records = self.run("read", name, "--format", "json").splitlines()
            streams[name] = {
                "describe": json.loads(self.run("stream", "describe", name, "--json")),
                "records": [json.loads(record) for record in records],
            }
        return {"list": listing, "streams": streams, "holds": json.loads(self.run("hold", "list", "--json"))}


def lines(label: str, count: int) -> bytes:
    return "".join(f"{label},{i},{hashlib.sha256(f'{label}{i}'.encode()).hexdigest()[: i % 40]}\n"
                   for i in range(count)).encode()


def fill(data: Deployment) -> None:
    data.run("stream", "create", "orders", "--partitions", "3")
    data.run("stream", "set", "orders", "retention.ms=-1", "team=payments")
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        data.run("append", "orders", "--compression", codec, "--batch", "7", "--key", codec,
                 "--header", "source=record.py", stdin=lines(codec, 42))
    data.run("compact", "--stream", "orders", "--now")
    data.run("append", "orders", "--timestamp", "1700000000000", stdin=lines("uncompacted", 30))
    data.run("trim", "orders", "--partition", "0", "--before", "10")
    data.run("stream", "grow", "orders", "--partitions", "4")
    data.run("append", "orders", "--partition", "3", stdin=lines("grown", 5))

    data.run("stream", "create", "lab/sensor readings", "--binding", "raw", "--partitions", "2")
    for codec in ("zstd", "gzip", "snappy", "lz4", "none"):
        data.run("append", "lab/sensor readings", stdin=lines(codec, 20))
        data.run("compact", "--stream", "lab/sensor readings", "--now", "--compression", codec)
    data.run("stream", "isolate", "lab/sensor readings", "--partition", "1")
    data.run("append", "lab/sensor readings", stdin=b"\n\xff\x00\xfe binary\nlast\n")
    data.run("stream", "set", "lab/sensor readings", "lakestream.retention.records=35")
    data.run("retain")

    # Large enough for a checksum per block.
    data.run("stream", "create", "blobs", "--binding", "raw")
    for blob in (b"trimmed", bytes(range(256)) * 600, b"small"):
        data.run("append", "blobs", "--raw", stdin=blob)
    data.run("trim", "blobs", "--before", "1")

    data.run("stream", "create", "empty")
    for name, binding in (("reborn", "kafka"), ("gone", "kafka"), ("gone-raw", "raw")):
        data.run("stream", "create", name, "--binding", binding, "--partitions", "2")
        data.run("append", name, stdin=lines(name, 6))
        data.run("compact", "--stream", name, "--now")
        data.run("stream", "drop", name)
    data.run("stream", "create", "reborn")
    data.run("append", "reborn", stdin=lines("second life", 4))


def main(binary: str, out: pathlib.Path, work: pathlib.Path) -> None:
    expected: dict[str, Any] = {}
    shared = {name: Deployment(binary, work / f"{name}.toml", work / "shared", f"meta-{name}") for name in "ab"}
    for deployment in shared.values():
        deployment.run("stream", "create", "s", "--binding", "raw")
    for name, deployment in shared.items():
        deployment.run("append", "s", stdin=lines(name, 10))
        deployment.run("compact", "--now")
        deployment.run("append", "s", stdin=lines(name, 3))

    data = Deployment(binary, work / "data.toml", work / "single" / "data")
    fill(data)
    # A first pass records the garbage, so that the next release's first pass can delete it.
    time.sleep(GRACE_SECONDS + 2)
    expected["gc"] = json.loads(data.run("gc", "--json"))
    data.run("hold", "add", "audit", "--reason", "recorded with the release")
    data.run("backup", str(work / "single" / "backup"))
    expected["backup"] = data.contents()
    data.run("append", "orders", "--partition", "1", stdin=lines("after the backup", 2))
    expected["deployment"] = data.contents()
    expected["fsck"] = json.loads(data.run("fsck", "--deep", "--json"))
    for name, deployment in shared.items():
        deployment.run("gc")
        expected[f"shared-{name}"] = deployment.contents()

    archive.pack(work / "single", out / "deployment.tar.xz")
    archive.pack(work / "shared", out / "shared-roots.tar.xz")
    (out / "expected.json.xz").write_bytes(lzma.compress(json.dumps(expected, indent=1).encode()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-") as scratch:
        main(sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(scratch))
