"""A base for tests that run the command on real Oxia and MinIO servers."""

import json
import os
import pathlib
import subprocess
import sys
import unittest
import uuid
from typing import Any

from testlib import harness
from testlib.servers.oxia_server import Oxia
from testlib.servers.s3_server import Minio


class ClusterTestCase(harness.TestCase):
    """One MinIO per class. Each test has its own prefix, and starts the Oxia servers that it needs."""

    s3: Minio

    @classmethod
    def setUpClass(cls) -> None:
        Oxia.require()
        cls.s3 = cls.enterClassContext(Minio())

    def setUp(self) -> None:
        super().setUp()
        self.prefix = uuid.uuid4().hex
        self.deployment = os.path.join(self.folder, "cluster.toml")
        self.environment = self.s3.environment()
        self.environment.pop("LAKESTREAM_OXIA_TOKEN", None)

    def configure(self, metadata: str, tables: str = "", **keys: str | int) -> None:
        roots = {root: self.s3.url(f"{self.prefix}/{root}") for root in ("wal", "compacted")}
        lines = [f"{key} = {json.dumps(value)}\n" for key, value in {"metadata": metadata, **roots, **keys}.items()]
        pathlib.Path(self.deployment).write_text("".join(lines) + tables)

    def command(self, *arguments: object, stdin: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
        return harness.run(*arguments, "--deployment", self.deployment, stdin=stdin, env=self.environment)

    def json_lines(self, *arguments: object) -> list[Any]:
        return [json.loads(line) for line in self.ok(*arguments).splitlines()]

    def doctor(self, status: int, *arguments: str) -> dict[str, Any]:
        """The checks by name. Every problem must have a remedy."""
        result = self.command("doctor", "--json", *arguments)
        self.assertEqual(result.returncode, status, (result.stdout, result.stderr))
        checks = {check["check"]: check for check in map(json.loads, result.stdout.splitlines())}
        for check in checks.values():
            self.assertEqual("remedy" in check, check["status"] in ("warning", "failed"), check)
        return checks

    def objects(self) -> list[str]:
        return self.s3.keys(self.prefix)


def main() -> None:
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main()
