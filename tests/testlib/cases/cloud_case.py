"""A base for tests of the command on an emulator."""

import json
import subprocess
import uuid
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import S3Server


class CloudTestCase(launcher.GatewayTest):
    """One server per class. Each test has its own prefix, and reaches a server without TLS through its own proxy."""

    server_class: type[S3Server]
    server: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(cls.server_class())

    def setUp(self) -> None:
        super().setUp()
        self.prefix = uuid.uuid4().hex
        self.env: dict[str, str] = self.server.environment()
        self.proxy = self.enterContext(S3Proxy(self.server.endpoint))
        self.deployment = self.configure("lake", self.url("wal"), self.url("compacted"))

    def url(self, name: str) -> str:
        return str(self.server.url(f"{self.prefix}/{name}", None if self.server.ca_bundle else self.proxy.endpoint))

    def configure(self, name: str, wal: str, compacted: str, folder: str = "lake") -> Path:
        """A busy machine causes neither hedges nor timeouts."""
        lines = [f'metadata = "lmdb://{self.tmp}/{folder}/meta"', f'wal = "{wal}"', f'compacted = "{compacted}"']
        path = self.tmp / f"{name}.toml"
        path.write_text("\n".join([*lines, "[s3]", "get_hedge_percent = 0", 'request_timeout = "1m"']))
        return Path(path)

    def command(self, *arguments: object, stdin: bytes = b"", status: int = 0) -> bytes:
        """Returns the output, or after a failure the output and the error."""
        result = subprocess.run(
            [launcher.LAKESTREAM, *map(str, arguments)],
            input=stdin,
            capture_output=True,
            env={**self.env, "LAKESTREAM_DEPLOYMENT": str(self.deployment)},
            cwd=self.tmp,
            timeout=240,
        )
        self.assertEqual(result.returncode, status, (arguments, result.stdout[-2000:], result.stderr))
        return result.stdout + (result.stderr if status else b"")

    def doctor(self, *options: str, status: int = 0) -> str:
        """The checks that failed, as text."""
        lines = self.command("doctor", "--json", *options, status=status).decode().splitlines()
        checks = [json.loads(line) for line in lines if line.startswith("{")]
        return "\n".join(" ".join(map(str, check.values())) for check in checks if check["status"] == "failed")
