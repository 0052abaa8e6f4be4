"""Two deployments never share a root."""

import os
import pathlib
import shutil
import sys
import unittest

from testlib import harness


def snapshot(folder):
    return {path: path.read_bytes() if path.is_file() else None for path in pathlib.Path(folder).rglob("*")
            if "meta" not in path.parts}


class Owner(harness.TestCase):
    def config(self, name, wal, compacted):
        path = pathlib.Path(self.folder, f"{name}.toml")
        path.write_text(f'metadata = "lmdb://{self.folder}/{name}/meta"\nwal = "file://{self.folder}/{wal}"\n'
                        f'compacted = "file://{self.folder}/{compacted}"\n')
        return str(path)

    def markers(self, root):
        return sorted(pathlib.Path(self.folder, root).glob(".lakestream-owner-*"))

    def expect_refused(self, wal, compacted, words, code=1):
        second = self.config("second", wal, compacted)
        before = snapshot(self.folder)
        result = harness.run("stream", "create", "s", "--deployment", second)
        self.assertEqual(result.returncode, code, result.stderr)
        self.assertIn(words, self.one_line(result))
        self.assertEqual(snapshot(self.folder), before)

    def test_a_second_deployment_is_refused_and_changes_nothing(self):
        self.deployment = self.config("first", "roots/w", "roots/c")
        self.ok("stream", "create", "s")
        os.symlink("roots/w", f"{self.folder}/link")
        for wal, compacted, words in (
            ("roots/w", "roots/c", f"owner=lmdb://{self.folder}/first/meta"),
            ("other", "roots/c", "belongs to another deployment"),
            ("other", "roots/w", "belongs to another deployment"),
            ("link", "other", "belongs to another deployment"),
            ("roots/w/deep/inside", "other", "inside another deployment's root"),
            ("other", "link/inside", "inside another deployment's root"),
            ("roots", "other", "contains another deployment's root"),
        ):
            with self.subTest(wal=wal, compacted=compacted):
                self.expect_refused(wal, compacted, words)
        self.ok("append", "s", stdin=b"a\n")
        self.expect_refused("roots/w", "roots/c", "not the metadata", code=5)
        self.deployment = self.config("second", "roots/w2", "roots/c2")
        self.ok("stream", "create", "s")

    def test_of_racing_deployments_one_wins(self):
        for round_, (inner, also) in enumerate([("w", "c"), ("w/inner", "c2")] * 3):
            names = [(f"a{round_}", "w", "c"), (f"b{round_}", inner, also)]
            configs = [self.config(name, f"r{round_}/{w}", f"r{round_}/{c}") for name, w, c in names]
            racers = [harness.start("stream", "create", "s", "--deployment", config) for config in configs]
            errors = [racer.communicate(timeout=harness.TIMEOUT)[1] for racer in racers]
            self.assertEqual(sorted(racer.returncode for racer in racers), [0, 1], errors)
            self.assertEqual(len(list(pathlib.Path(self.folder, f"r{round_}").rglob(".lakestream-owner-*"))), 2)

    def test_without_its_marker_a_root_is_only_read(self):
        self.ok("stream", "create", "s")
        self.ok("append", "s", stdin=b"a\n")
        [marker] = self.markers("deployment/wal")
        marker.unlink()
        self.assertEqual(self.ok("read", "s"), b"a\n")
        for arguments in (["append", "s"], ["gc"]):
            result = self.command(*arguments, stdin=b"b\n")
            self.assertEqual(result.returncode, 1, result.stderr)
            self.assertIn(f"marker={marker.name}", result.stderr.decode())
        marker.touch()
        self.ok("append", "s", stdin=b"c\n")
        self.assertEqual(self.ok("read", "s"), b"a\nc\n")

    def restore(self, target):
        result = harness.run("restore", f"{self.folder}/backup", "--to", target)
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_a_restore_in_place_takes_over(self):
        self.deployment = self.config("first", "w", "c")
        self.ok("stream", "create", "s")
        self.ok("backup", f"{self.folder}/backup")
        shutil.rmtree(f"{self.folder}/first")
        self.restore(self.deployment)
        self.assertEqual([len(self.markers(root)) for root in "wc"], [1, 1])
        self.ok("gc")

    def test_a_trial_restore_never_evicts_the_live_deployment(self):
        self.deployment = self.config("first", "w", "c")
        self.ok("stream", "create", "s")
        self.ok("backup", f"{self.folder}/backup")
        [live] = self.markers("w")
        self.restore(self.config("drill", "w", "c"))
        os.rename(f"{self.folder}/first", f"{self.folder}/relocated")
        self.deployment = self.config("relocated", "w", "c")
        self.restore(self.config("drill-after-relocation", "w", "c"))
        live.unlink()
        live.touch()
        self.restore(self.config("drill-with-an-empty-marker", "w", "c"))
        self.assertEqual([len(self.markers(root)) for root in "wc"], [4, 4])
        self.ok("append", "s", stdin=b"a\n")
        self.assertIn("shared with another deployment", self.refused(1, "gc"))

    def test_a_restore_onto_the_roots_of_another_deployment_is_refused(self):
        self.ok("stream", "create", "s")
        self.ok("backup", f"{self.folder}/backup")
        shutil.rmtree(self.deployment)
        self.ok("stream", "create", "t")
        shutil.rmtree(f"{self.deployment}/meta")
        before = snapshot(self.folder)
        result = harness.run("restore", f"{self.folder}/backup", "--to", self.deployment)
        self.assertIn("belongs to another deployment", self.one_line(result))
        self.assertEqual(snapshot(self.folder), before)

    def test_a_read_only_configuration_changes_nothing(self):
        self.deployment = self.config("first", "w", "c")
        self.ok("stream", "create", "s")
        self.ok("append", "s", stdin=b"a\n")
        with open(self.deployment, "a", encoding="utf-8") as file:
            file.write("read_only = true\n")
        before = snapshot(self.folder), self.ok("inspect", "meta", "--json")
        for arguments in (["append", "s"], ["stream", "create", "t"], ["stream", "drop", "s"], ["gc"],
                          ["compact", "--now"], ["trim", "s", "--before", "1"]):
            result = self.command(*arguments, stdin=b"b\n")
            self.assertEqual(result.returncode, 1, (arguments, result.stderr))
            self.assertIn(b"read-only", result.stderr + result.stdout)
        self.assertEqual(self.ok("read", "s"), b"a\n")
        self.ok("fsck", "--deep")
        self.assertEqual((snapshot(self.folder), self.ok("inspect", "meta", "--json")), before)


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
