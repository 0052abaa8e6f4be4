"""A base for tests that run the command against an S3 server behind the fault proxy."""

import json
import os
import pathlib
import random
import sys
import unittest
import uuid

from testlib import harness
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

LARGE = random.Random(1).randbytes(9 << 20)  # compacted by a multipart upload


def error(code):
    return f"<Error><Code>{code}</Code></Error>"


class ProxiedTestCase(harness.TestCase):
    """One server per class. Each test has its own prefix and proxy, and a raw stream "s"."""

    server_class = Minio
    ignored_headers = ()
    tables = ""

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(cls.server_class())

    def setUp(self):
        super().setUp()
        self.prefix = uuid.uuid4().hex
        self.environment = self.server.environment()
        self.proxy = self.enterContext(S3Proxy(self.server.endpoint))
        if self.ignored_headers:
            self.ignore(*self.ignored_headers)
        self.deployment = f"{self.folder}/deployment.toml"
        self.configure()
        self.ok("stream", "create", "s", "--binding", "raw")

    def ignore(self, *prefixes):
        self.proxy.ignore_headers(prefixes, self.server.credentials.secret_key)

    def configure(self, options="", request_timeout="1m"):
        """Tests count requests, so by default a busy machine causes neither hedges nor timeouts."""
        lines = [f'metadata = "lmdb://{self.folder}/meta"']
        for root in ("wal", "compacted"):
            lines.append(f'{root} = "{self.server.url(f"{self.prefix}/{root}", self.proxy.endpoint)}{options}"')
        lines += ["[s3]", "get_hedge_percent = 0", f'request_timeout = "{request_timeout}"', self.tables]
        pathlib.Path(self.deployment).write_text("\n".join(lines))

    def command(self, *arguments, stdin=b""):
        return harness.run(*arguments, "--deployment", self.deployment, stdin=stdin, env=self.environment)

    def objects(self, root):
        return [key for key in self.server.keys(f"{self.prefix}/{root}/") if "/.lakestream" not in key]

    def append(self, data):
        self.ok("append", "s", "--raw", stdin=data)

    def expect_stream(self, data):
        self.assertTrue(self.ok("read", "s", "--format", "raw") == data, "the stream has other bytes")

    def expect_compacted(self, data):
        self.ok("compact", "--now")
        self.proxy.reset()
        self.expect_stream(data)
        self.assertTrue(any(".parquet" in request["target"] for request in self.proxy.requests()))

    def doctor(self, status=0):
        result = self.command("doctor", "--json")
        self.assertEqual(result.returncode, status, (result.stdout, result.stderr))
        return {check["check"]: check for check in map(json.loads, result.stdout.splitlines())}


def main():
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    getattr(sys.modules["__main__"], sys.argv[1].split(".")[0]).server_class.require()
    unittest.main(verbosity=2)
