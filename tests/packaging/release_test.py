"""The parts of a release that no other test covers. $LAKESTREAM_DEB names a package that is built already."""

import os
import unittest
import unittest.mock
from pathlib import Path

from testlib import launcher
from testlib.common import ROOT, skip
from testlib.image import program, run


class DebianPackageDeep(launcher.GatewayTest):
    def build_package(self):
        run("cpack", "--config", Path(launcher.LAKESTREAM).parents[1] / "CPackConfig.cmake", "-B", self.tmp)
        return next(self.tmp.glob("*.deb"))

    def test_it_installs_and_serves_in_a_minimal_debian(self):
        if os.geteuid() != 0:
            skip("a chroot needs root")
        root, package = self.tmp / "root", os.environ.get("LAKESTREAM_DEB") or self.build_package()
        hooks = [f"upload '{package}' /lakestream.deb", 'chroot "$1" apt-get install --yes /lakestream.deb']
        run(program("mmdebstrap"), "--variant=apt", *(f"--customize-hook={hook}" for hook in hooks), "bookworm", root)
        self.assertFalse((root / "usr/bin/gcc").exists())
        command = self.tmp / "lakestream"
        user = "setpriv --reuid=lakestream --regid=lakestream --clear-groups"
        command.write_text(f'#!/bin/sh\nexec unshare --mount-proc=/proc --root={root} {user} lakestream "$@"\n')
        command.chmod(0o755)
        self.enterContext(unittest.mock.patch.object(launcher, "LAKESTREAM", str(command)))
        gateway = self.gateway(deployment="/var/lib/lakestream/data", env={"PATH": "/usr/bin"})
        launcher.kcat(gateway, "-P", "-t", "orders", input="one\n")
        gateway.run("compact", "--now")
        self.assertTrue(list(root.glob("var/lib/lakestream/data/compacted/**/*.parquet")))
        self.assertEqual(launcher.kcat(gateway, "-C", "-t", "orders", "-e").stdout, "one\n")


class WorkflowDeep(unittest.TestCase):
    def test_actionlint_accepts_it(self):
        self.assertEqual(run(program("actionlint"), ROOT / ".github/workflows/release.yml").stdout, "")


if __name__ == "__main__":
    unittest.main()
