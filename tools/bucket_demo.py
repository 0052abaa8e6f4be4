#!/usr/bin/env python3
"""bucket_demo.py COMMAND URL FILE: produces FILE, destroys the gateway and its disk, and reads FILE from a new one."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TIMEOUT = 120


def start(command: str, url: str, disk: Path) -> tuple["subprocess.Popen[bytes]", str]:
    """Returns a gateway whose only local files are in `disk`, and its address."""
    disk.mkdir()
    log = disk / "log"
    arguments = [command, "serve", url, "--listen", "127.0.0.1:0", "--metrics", "0", "--http", "off"]
    with log.open("wb") as output:
        gateway = subprocess.Popen(arguments, stderr=output, env={**os.environ, "TMPDIR": str(disk)})
    deadline = time.monotonic() + TIMEOUT
    while gateway.poll() is None and time.monotonic() < deadline:
        if ready := re.search(r"ready for Kafka clients listen=\w+://(\S+) ", log.read_text()):
            return gateway, ready[1]
        time.sleep(0.02)
    gateway.kill()
    sys.exit(f"the gateway did not start:\n{log.read_text()}")


def kcat(address: str, *arguments: str, data: bytes = b"") -> bytes:
    command = ["kcat", "-b", address, "-t", "survivor", "-p", "0", *arguments]
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True, timeout=TIMEOUT).stdout


def main(command: str, url: str, file: str) -> None:
    # kcat skips empty lines, and Kafka limits the size of a record.
    lines = [line for line in Path(file).read_bytes().split(b"\n")[:100_000] if 0 < len(line) < 500_000] or [b"hello"]
    data = b"".join(line + b"\n" for line in lines)
    with tempfile.TemporaryDirectory() as folder:
        gateway, address = start(command, url, Path(folder, "first"))
        try:
            kcat(address, "-P", "-X", "enable.idempotence=true", data=data)
            print(f"   a gateway acknowledged {len(lines)} records from kcat", flush=True)
            gateway.kill()
            gateway.wait()
            shutil.rmtree(Path(folder, "first"))
            print("   it was killed with SIGKILL, and its disk was erased", flush=True)
            began = time.monotonic()
            gateway, address = start(command, url, Path(folder, "second"))
            print(f"   the same command served again after {time.monotonic() - began:.1f} s", flush=True)
            if kcat(address, "-C", "-e", "-q") != data:
                sys.exit("the new gateway has other records than were acknowledged")
            print(f"   kcat read all {len(lines)} records: identical")
        finally:
            gateway.terminate()
            gateway.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
