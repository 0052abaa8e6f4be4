"""Opens what release 646c76b stored, and compares it with what that release reported (see record.py)."""

import json
import lzma
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

from testlib import archive

HERE = pathlib.Path(__file__).resolve().parent
from testlib import harness

RECORDING = HERE / "646c76b"
EXPECTED = json.loads(lzma.decompress((RECORDING / "expected.json.xz").read_bytes()))


class TestCase(harness.TestCase):
    def json(self, *arguments):
        output = self.ok(*arguments, "--json")
        # gc prints a line for each deleted object before its report.
        return json.loads(output.splitlines()[-1] if arguments[0] == "gc" else output)

    def assert_includes(self, actual, expected, path=""):
        """Later releases may add fields."""
        if isinstance(expected, dict):
            for key, value in expected.items():
                self.assert_includes(actual[key], value, f"{path}.{key}")
        elif isinstance(expected, list):
            self.assertEqual(len(actual), len(expected), path)
            for i, value in enumerate(expected):
                self.assert_includes(actual[i], value, f"{path}[{i}]")
        else:
            self.assertEqual(actual, expected, path)

    def records(self, stream):
        return [json.loads(line) for line in self.ok("read", stream, "--format", "json").splitlines()]

    def expect_contents(self, expected):
        self.assert_includes(self.json("stream", "list"), expected["list"])
        for name, stream in expected["streams"].items():
            self.assert_includes(self.json("stream", "describe", name), stream["describe"], name)
            self.assert_includes(self.records(name), stream["records"], name)


class Release646c76b(TestCase):
    def setUp(self):
        super().setUp()
        archive.unpack(RECORDING / "deployment.tar.xz", pathlib.Path(self.folder))
        self.deployment = f"{self.folder}/data"

    def release_holds(self):
        for hold in self.json("hold", "list"):
            self.ok("hold", "release", hold["name"])

    def expect_usable(self, expected):
        """Appends to every stream, compacts, and collects the garbage that the release's own pass had found."""
        for name in expected["streams"]:
            self.ok("append", name, "--partition", "0", stdin=b"new\n")
        self.ok("compact", "--now")
        self.release_holds()
        report = self.json("gc")
        for root in ("wal", "compacted"):
            self.assertGreater(report[root]["deleted"]["objects"], 0)
            self.assertEqual(report[root]["deleted"], EXPECTED["gc"][root]["waiting"])
            self.assertEqual(report[root]["foreign"]["objects"], 0)
        for name, stream in expected["streams"].items():
            records = self.records(name)
            [new] = [record for record in records if "new" in (record.get("value"), record.get("payload"))]
            self.assertEqual(new["offset"], stream["describe"]["partitions"][0]["end_offset"])
            records.remove(new)
            self.assert_includes(records, stream["records"], name)
        self.assertIn("was dropped", self.refused(1, "stream", "create", "gone-raw", "--binding", "raw"))
        self.ok("stream", "create", "gone")
        self.assertEqual(self.json("fsck", "--deep")["damage"], 0)

    def test_the_deployment(self):
        self.expect_contents(EXPECTED["deployment"])
        self.assert_includes(self.json("hold", "list"), EXPECTED["deployment"]["holds"])
        report = self.json("fsck", "--deep")
        self.assertNotIn("unchecked_object", [finding["kind"] for finding in report["findings"]])
        for count in ("damage", "records", "index_records", "logs", "objects", "sections", "compacted_objects"):
            self.assertEqual(report[count], EXPECTED["fsck"][count], count)
        self.expect_usable(EXPECTED["deployment"])
        self.assertEqual(len(list(pathlib.Path(self.deployment).glob("*/.lakestream-owner-*"))), 2)

    def test_the_backup(self):
        shutil.rmtree(f"{self.deployment}/meta")
        restored = harness.run("restore", f"{self.folder}/backup", "--to", self.deployment, "--json")
        self.assertEqual(restored.returncode, 0, restored.stderr)
        self.expect_contents(EXPECTED["backup"])
        # The entry appended after the backup cannot be told from another deployment's.
        self.release_holds()
        self.assertIn(b"hold release shared-roots", self.command("gc").stderr)
        self.expect_usable(EXPECTED["backup"])

    def test_roots_on_read_only_media(self):
        wal = f"{self.deployment}/wal"
        if subprocess.run(["mount", "--bind", "-o", "ro", wal, wal], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting is not allowed here")
        try:
            self.expect_contents(EXPECTED["deployment"])
            self.assertIn("read-only", self.refused(1, "gc").lower())
        finally:
            subprocess.run(["umount", "-l", wal], check=True)
        self.ok("append", "empty", stdin=b"a\n")


class SharedRoots(TestCase):
    """The release accepted two deployments on the same roots, and each has marked the other's objects as garbage."""

    def setUp(self):
        super().setUp()
        archive.unpack(RECORDING / "shared-roots.tar.xz", pathlib.Path(self.folder))

    def use(self, name):
        self.deployment = f"{self.folder}/{name}.toml"
        pathlib.Path(self.deployment).write_text(
            f'metadata = "lmdb://{self.folder}/meta-{name}"\nwal = "file://{self.folder}/wal"\n'
            f'compacted = "file://{self.folder}/compacted"\n')

    def expect_both_whole(self):
        for name in "ab":
            self.use(name)
            self.expect_contents(EXPECTED[f"shared-{name}"])

    def test_neither_collects_once_both_are_upgraded(self):
        for name in "ab":
            self.use(name)
            self.ok("stream", "purge")  # any command that may write adds the markers
        for name in "ab":
            self.use(name)
            self.assertIn("shared with another deployment", self.refused(1, "gc"))
        self.expect_both_whole()
        self.ok("append", "s", stdin=b"still works\n")

    def test_the_first_to_be_upgraded_spares_the_other(self):
        self.use("a")
        self.assertIn(b"may belong to another deployment", self.command("gc").stderr)
        self.assertEqual(self.json("gc")["holds"], ["shared-roots"])
        self.expect_both_whole()


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
