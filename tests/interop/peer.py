"""Runs the Java implementation in java/ and sends it commands."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from testlib.common import SKIP_STATUS

JARS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "lakestream/oxia-client-0.9.4"
FAST_START = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]


class PeerError(Exception):
    pass


class Peer:
    def __init__(self, endpoint: str, bucket: str, environment: dict[str, str]) -> None:
        if shutil.which("javac") is None or not JARS.is_dir():
            print("SKIP: Java or Oxia's Java client is not installed; to run this test: tools/setup.sh test")
            sys.exit(1 if os.environ.get("CI") == "true" else SKIP_STATUS)
        self._classes = tempfile.TemporaryDirectory(prefix="lakestream-interop-")
        sources = sorted(Path(__file__).parent.glob("java/*.java"))
        javac = ["javac", *(f"-J{flag}" for flag in FAST_START), "-proc:none", "-nowarn", "-cp", f"{JARS}/*"]
        subprocess.run([*javac, "-d", self._classes.name, *sources], check=True)
        self._process = subprocess.Popen(
            ["java", *FAST_START, "-cp", f"{self._classes.name}:{JARS}/*", "Peer", endpoint, bucket],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=environment,
        )

    def __call__(self, op: str, **arguments: object) -> Any:
        assert self._process.stdin and self._process.stdout
        self._process.stdin.write(json.dumps({"op": op, **arguments}).encode() + b"\n")
        self._process.stdin.flush()
        response = json.loads(self._process.stdout.readline())
        if "error" in response:
            raise PeerError(response["error"])
        return response["result"]

    def __enter__(self) -> "Peer":
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()
        self._classes.cleanup()
