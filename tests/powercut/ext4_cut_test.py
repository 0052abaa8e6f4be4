"""Cuts the power of a real ext4: a copy of a loop device's image has only what the kernel has written to the device."""

import contextlib
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

BINARY = ""
# Enough for the last objects' inodes to share no block with a directory or the metadata, whose syncs would write them.
APPENDS = 40


def run(*command):
    return subprocess.run(command, capture_output=True, timeout=120, check=True).stdout


class Ext4Cut(unittest.TestCase):
    @contextlib.contextmanager
    def mounted(self, image):
        point = image.with_suffix(".mount")
        point.mkdir()
        if subprocess.run(["mount", "-o", "loop", image, point], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting is not allowed here")
        try:
            yield point / "deployment"
        finally:
            run("umount", point)

    def check_acknowledged_appends_survive(self, features):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="lakestream-ext4-")))
        image, cut = folder / "live.img", folder / "cut.img"
        run("/sbin/mkfs.ext4", "-q", "-b", "4096", "-O", features, "-E", "lazy_itable_init=0", image, "512M")
        entries = [b"entry-%d\n" % number for number in range(APPENDS)]
        with self.mounted(image) as deployment:
            run(BINARY, "stream", "create", "s", "--deployment", deployment)
            command = [BINARY, "append", "s", "--offsets", "-q", "--deployment", deployment]
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as append:
                for number, entry in enumerate(entries):
                    append.stdin.write(entry)
                    self.assertEqual(int(append.stdout.readline().split()[2]), number)
                run("cp", "--sparse=always", image, cut)
                append.communicate(timeout=120)
        repair = subprocess.run(["/sbin/e2fsck", "-fy", cut], capture_output=True, text=True, check=False)
        self.assertIn(repair.returncode, (0, 1), repair.stdout)
        with self.mounted(cut) as deployment:
            read = subprocess.run([BINARY, "read", "s", "--deployment", deployment], capture_output=True, check=False)
        self.assertEqual(read.stdout, b"".join(entries), read.stderr.decode() + repair.stdout)

    def test_with_a_journal(self):
        self.check_acknowledged_appends_survive("has_journal")

    def test_without_a_journal(self):
        self.check_acknowledged_appends_survive("^has_journal")


if __name__ == "__main__":
    BINARY = sys.argv.pop()
    unittest.main()
