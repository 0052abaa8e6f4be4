"""Makes the built package importable, here and in child interpreters. $LAKESTREAM_PYTHON names its parent folder."""

import os
import subprocess
import sys
import textwrap

# The interpreter does not free everything at exit.
_SANITIZED = {
    "LD_PRELOAD": os.environ.get("LAKESTREAM_PRELOAD", "").strip(),
    "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0:check_initialization_order=0",
}
if _SANITIZED["LD_PRELOAD"] and "LD_PRELOAD" not in os.environ:
    os.execve(sys.executable, sys.orig_argv, os.environ | _SANITIZED)
os.environ.pop("LD_PRELOAD", None)


from testlib import launcher, wheels
from testlib.common import ROOT

PACKAGE = os.environ.get("LAKESTREAM_PYTHON", str(ROOT / "build/release/python"))
PATHS = [PACKAGE, *wheels.site_packages("pyarrow", "duckdb", "polars")]
wheels.use_folders(*PATHS)

import lakestream


def values(records):
    return [record.value for record in records]


def numbered(count, size=0):
    return [str(n).encode().ljust(size, b".") for n in range(count)]


class PackageTestCase(launcher.GatewayTest):
    def setUp(self):
        super().setUp()
        self.data = self.tmp / "data"

    def open(self, location=None, **options):
        return self.enterContext(lakestream.open(location or self.data, **options))

    def config(self, metadata=None, wal=None, extra=""):
        urls = {
            "metadata": metadata or f"lmdb://{self.tmp}/meta",
            "wal": wal or f"file://{self.tmp}/wal",
            "compacted": f"file://{self.tmp}/compacted",
        }
        path = self.tmp / "lake.toml"
        path.write_text("".join(f'{name} = "{url}"\n' for name, url in urls.items()) + extra)
        return path

    def command(self, *arguments):
        command = [launcher.LAKESTREAM, *arguments, "--deployment", self.data]
        return subprocess.run(command, capture_output=True, text=True, check=True, timeout=120).stdout

    def start_python(self, code, env=None):
        env = (env or os.environ) | {"PYTHONPATH": ":".join(PATHS)} | (_SANITIZED if _SANITIZED["LD_PRELOAD"] else {})
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        command = [sys.executable, "-u", "-c", textwrap.dedent(code)]
        process = self.enterContext(subprocess.Popen(command, cwd=self.tmp, env=env, text=True, **pipes))
        self.addCleanup(process.kill)
        return process

    def python(self, code, env=None):
        """Runs a program, which must succeed, and returns its output."""
        process = self.start_python(code, env)
        output, errors = process.communicate(timeout=240)
        self.assertEqual(process.returncode, 0, output + errors)
        return output
