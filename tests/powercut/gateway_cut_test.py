"""Cuts the power while a gateway acknowledges records. $RECORDER names the library that records its writes."""

import os
import random
import subprocess
import tempfile
import unittest
from pathlib import Path

import disk
from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire

CUTS = int(os.environ.get("LAKESTREAM_CUTS", "120")) // 3
BOOT = Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()
# The long one is not staged.
VALUES = [b"%d" % i + b"." * (600_000 if i == 15 else 10) for i in range(30)]


def run(deployment, *arguments):
    command = [launcher.LAKESTREAM, *arguments, "--deployment", deployment]
    return subprocess.run(command, capture_output=True, timeout=120)


class GatewayCutTestCase(launcher.GatewayTest):
    def record(self, *arguments):
        """Returns the recorder's lines, with a line "said" for each acknowledgement."""
        self.root, log = self.tmp / "disk", self.tmp / "log"
        self.root.mkdir()
        preload = {"LD_PRELOAD": os.environ["RECORDER"], "RECORD_ROOT": str(self.root), "RECORD_LOG": str(log)}
        preload["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        gateway = self.gateway(
            deployment=self.root / "data", arguments=["--no-maintenance", *arguments], env=os.environ | preload
        )
        with wire.Connection(gateway.address) as connection, log.open("ab", buffering=0) as lines:
            p.create_topic(connection, "t")
            for i, value in enumerate(VALUES):
                self.assertEqual(p.produce(connection, "t", wire.batch([value])).error_code, p.NONE)
                lines.write(b"said 2e\n")
                if i == 9:
                    wait_until(lambda: list(self.root.glob("data/wal/**/*.pack")), message="nothing is packed")
        gateway.stop()
        return log.read_text().splitlines()

    def new_disk(self, *ignores):
        return disk.Disk(str(self.root.stat().st_ino), *ignores)

    def read_after_cut(self, state, rng=None, check=False):
        with tempfile.TemporaryDirectory(dir=self.tmp) as at:
            state.build(at, rng)
            deployment = Path(at) / "data"
            for mark in deployment.glob("meta/no-sync"):
                mark.write_bytes(mark.read_bytes().replace(BOOT, b"0" * len(BOOT)))
            read = run(deployment, "read", "t")
            if check:
                fsck = run(deployment, "fsck", "--deep")
                self.assertEqual(fsck.returncode, 0, fsck.stdout + fsck.stderr)
            return read

    @staticmethod
    def is_whole(read, state):
        """Whether it has the acknowledged records, and at most the one that was in flight."""
        acknowledged = len(state.said)
        return read.returncode == 0 and read.stdout.split() in (VALUES[:acknowledged], VALUES[: acknowledged + 1])


class StagingGateway(GatewayCutTestCase):
    def test_nothing_acknowledged_is_lost(self):
        lines = self.record()
        first = lines.index("said 2e")
        cuts = set(random.Random(20).sample(range(first, len(lines)), CUTS))
        # From the link of each object to the deletion of its staged records, and each acknowledgement.
        cuts |= {i + after for i, line in enumerate(lines) if line.startswith("link ") for after in range(0, 24, 2)}
        cuts |= {i for i, line in enumerate(lines) if line.startswith("said ")}
        state = self.new_disk()
        for i, line in enumerate(lines):
            state.play(line)
            if i in cuts and i >= first:
                for rng in (None, random.Random(i)):
                    read = self.read_after_cut(state, rng, check=i % 8 == 0)
                    self.assertTrue(self.is_whole(read, state), f"after line {i}: {read.stderr}")

        # The test can fail: without the syncs of the packs, or of the metadata, records are lost.
        for suffix in (".pack", "data.mdb"):
            state = self.new_disk(lambda _, inode, state, suffix=suffix: state.names.get(inode, "").endswith(suffix))
            for line in lines:
                state.play(line)
            self.assertFalse(self.is_whole(self.read_after_cut(state), state), suffix)


class NoSyncGateway(GatewayCutTestCase):
    def test_it_is_whole_or_refused(self):
        lines = self.record("--no-sync")
        first, synced = lines.index("said 2e"), lines.index("syncfs")
        self.assertEqual([line[:30] for line in lines[first:synced] if line.startswith(("sync", "dwrite"))], [])
        cuts = {*random.Random(20).sample(range(first, synced), CUTS), *range(synced, len(lines))}
        state = self.new_disk()
        for i, line in enumerate(lines):
            state.play(line)
            if i in cuts:
                read = self.read_after_cut(state, random.Random(i))
                refused = read.stdout == b"" and b"the machine went down" in read.stderr
                self.assertTrue(refused or (i > synced and self.is_whole(read, state)), f"after line {i}: {read}")
        self.assertTrue(self.is_whole(self.read_after_cut(state, check=True), state))


if __name__ == "__main__":
    unittest.main()
