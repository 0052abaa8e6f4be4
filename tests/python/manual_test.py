"""The manual's examples, the type annotations, and the parts of the build that need no compiler."""

import ast
import os
import runpy
import subprocess
import unittest

from case import PACKAGE, PackageTestCase, lakestream
from testlib import guide, wheels
from testlib.common import ROOT
from testlib.servers.s3_server import Minio


def example(page):
    first = guide.examples((ROOT / page).read_text())[""]
    programs = [block.code for block in guide.command_blocks(first) if block.language == "python"]
    return "".join(code for code in programs if page != "README.md" or "import lakestream" in code)


class Manual(PackageTestCase):
    def test_the_page_runs_twice(self):
        for rows in (1001, 2102):
            lines = self.python(example("docs/reference/python.md")).splitlines()
            self.assertEqual(lines[0], """b'ada' b'{"item": "pen"}' (('source', b'web'),)""")
            self.assertIn("[(1001,)]", lines)
            self.assertEqual(lines[-2], str(rows))

    def test_the_readme(self):
        self.assertIn("hello", self.python(example("README.md")))


class Guide(guide.GuideTestCase, PackageTestCase):
    def run_python(self, code):
        return 0, self.python(self.localized(code), os.environ | self.variables)

    def test_python(self):
        minio = self.enterContext(Minio())
        self.places |= {"my-bucket": minio.bucket, "region=eu-west-1": f"region=us-east-1&endpoint={minio.endpoint}"}
        self.variables = minio.environment()
        self.follow("docs/reference/python.md", "bucket")


class Types(PackageTestCase):
    def test_mypy_accepts_the_manual_and_finds_mistakes(self):
        mistakes = [
            "orders.append(5)",
            "coroutine = orders.append_async('v', keys='k')",
            "next(orders.read()).value.decode()",
            "orders.log().cursor('c').ack('text')",
            "async def wrong() -> str: return (await orders.append_async('v')).offset",
        ]
        # The packages of other projects are not under test.
        code = example("docs/reference/python.md").replace(
            "import duckdb, polars, pyarrow", "import duckdb, polars, pyarrow # type: ignore"
        )
        (self.tmp / "user.py").write_text(code + "\n".join(mistakes))
        command = [wheels.installed("mypy") / "bin/python", "-m", "mypy", "--check-untyped-defs", "--no-site-packages"]
        command += ["--cache-dir", f"{PACKAGE}/mypy", "user.py"]
        env = os.environ | {"MYPYPATH": str(ROOT / "python")}
        output = subprocess.run(command, cwd=self.tmp, env=env, capture_output=True, text=True).stdout
        found = [":".join(line.split(":")[:2]) for line in output.splitlines() if ": error:" in line]
        first = code.count("\n") + 1
        self.assertEqual(found, [f"user.py:{first + n}" for n in range(len(mistakes))], output)

    def test_the_stub_declares_the_native_module(self):
        def public(names):
            return {name for name in names if not name.startswith("_")}

        def declared(node):
            return public(getattr(each, "name", "_") for each in node.body)

        stub = ast.parse((ROOT / "python/lakestream/_native.pyi").read_text())
        self.assertEqual(declared(stub) | {"version"}, public(dir(lakestream._native)))
        for node in stub.body:
            if isinstance(node, ast.ClassDef):
                self.assertEqual(declared(node), public(dir(getattr(lakestream._native, node.name))))


class Build(PackageTestCase):
    def test_the_pins_agree_with_setup(self):
        for name in ("nanobind", "pyarrow"):
            pin = wheels.installed(name).name.replace("-", "==")
            self.assertIn(f'"{pin}"', (ROOT / "pyproject.toml").read_text())

    def test_missing_packages_are_named(self):
        missing_packages = runpy.run_path(ROOT / "python/backend/backend.py")["missing_packages"]
        self.assertEqual(missing_packages(), [])
        (self.tmp / "status").touch()
        os.environ["DPKG_ADMINDIR"] = str(self.tmp)
        self.addCleanup(os.environ.pop, "DPKG_ADMINDIR")
        self.assertLessEqual({"libc6-dev", "liblmdb-dev", "libpq-dev"}, set(missing_packages()))


if __name__ == "__main__":
    unittest.main()
