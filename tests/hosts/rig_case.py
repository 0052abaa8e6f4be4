"""Runs one of this folder's programs as a test."""

import subprocess
import sys
import unittest
from pathlib import Path

from testlib.common import SKIP_STATUS


class RigTestCase(unittest.TestCase):
    program = "hosts.py"

    def rig(self, arguments):
        command = [sys.executable, Path(__file__).with_name(self.program), *arguments.split()]
        status = subprocess.run(["setpriv", "--pdeathsig", "KILL", *command], check=False).returncode
        if status == SKIP_STATUS:
            self.skipTest("the rig cannot run here")
        self.assertEqual(status, 0)
