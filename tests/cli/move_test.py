"""Moves a deployment between directories. tests/s3 moves one to a bucket."""

import os
import pathlib
import shutil
import sys
import unittest

from testlib import harness


class Move(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.ok("stream", "create", "s")
        self.ok("append", "s", stdin=b"a\n")
        self.ok("compact", "--now")
        self.ok("append", "s", stdin=b"b\n")

    def config(self, wal="new/wal", compacted="new/compacted", metadata="deployment/meta"):
        path = pathlib.Path(self.folder, "target.toml")
        path.write_text(f'metadata = "lmdb://{self.folder}/{metadata}"\nwal = "file://{self.folder}/{wal}"\n'
                        f'compacted = "file://{self.folder}/{compacted}"\n')
        return str(path)

    def expect_usable(self):
        self.ok("append", "s", stdin=b"c\n")
        self.assertEqual(self.ok("read", "s"), b"a\nb\nc\n")
        self.ok("gc")
        self.ok("fsck", "--deep")

    def test_one_root_alone(self):
        target = self.config(wal="deployment/wal")
        self.assertEqual(harness.run("move", self.deployment, "--to", target).returncode, 0)
        shutil.rmtree(f"{self.deployment}/compacted")
        self.deployment = target
        self.expect_usable()

    def test_bad_targets_change_nothing(self):
        os.symlink("deployment/wal", f"{self.folder}/alias")
        self.assertEqual(harness.run("stream", "create", "t", "--deployment", f"{self.folder}/other").returncode, 0)
        for roots, words in (
            ({"metadata": "new/meta"}, "same metadata URL"),
            ({"wal": "deployment/wal", "compacted": "deployment/compacted"}, "already uses"),
            ({"wal": "alias"}, "must not overlap"),
            ({"wal": "deployment/compacted", "compacted": "deployment/wal"}, "must not overlap"),
            ({"wal": "other/wal"}, "belongs to another deployment"),
        ):
            self.assertIn(words, self.one_line(harness.run("move", self.deployment, "--to", self.config(**roots))))
        self.expect_usable()

    def test_an_unmounted_source_is_not_moved(self):
        wal = f"{self.deployment}/wal"
        os.rename(wal, f"{self.folder}/unmounted")
        os.mkdir(wal)
        self.assertIn("no owner marker", self.one_line(harness.run("move", self.deployment, "--to", self.config())))
        os.rename(f"{self.folder}/unmounted", wal)
        self.expect_usable()

    def test_a_copy_without_a_checksum_is_compared_by_its_bytes(self):
        # As an interrupted move leaves it on a store that keeps no checksums.
        shutil.copytree(f"{self.deployment}/compacted", f"{self.folder}/new/compacted", copy_function=shutil.copyfile)
        [copy] = pathlib.Path(self.folder, "new").rglob("*.parquet")
        original = copy.read_bytes()
        copy.write_bytes(original[::-1])
        self.assertIn("a different object", self.one_line(harness.run("move", self.deployment, "--to", self.config())))
        copy.write_bytes(original)
        self.assertEqual(harness.run("move", self.deployment, "--to", self.config()).returncode, 0)
        self.deployment = self.config()
        self.expect_usable()

    def test_a_damaged_object_stops_the_move(self):
        [victim] = pathlib.Path(self.deployment).rglob("*.parquet")
        victim.write_bytes(victim.read_bytes()[::-1])
        self.assertEqual(harness.run("move", self.deployment, "--to", self.config()).returncode, 5)
        self.assertEqual(self.ok("read", "s", "--from", "1"), b"b\n")


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
