"""Every name that can be created can also be listed, compacted and read."""

import json
import os
import sys
import unittest

from testlib import harness


class Names(harness.TestCase):
    def test_unusual_names_work_through_compaction(self):
        topics = ["events.parquet", "a.index", "x.crc32c", "t" * 169, "t" * 223, "t" * 224, "t" * 249, "u.parquet/t"]
        raw = [".tmp/a", ".tmp/.tmp", "lakestream-gc/a", ".lakestream-owner-x/.lakestream-owner-y", "r" * 255,
               "n" * 200 + "/" + "r" * 239]
        for name in topics + raw:
            self.ok("stream", "create", name, "--binding", "raw" if name in raw else "kafka")
            self.ok("append", name, stdin=name.encode())
        self.assertEqual(len(json.loads(self.ok("stream", "list", "--json"))), len(topics + raw))
        outcomes = [json.loads(line)["outcome"] for line in self.ok("compact", "--now", "--json").splitlines()]
        self.assertEqual(outcomes.count("compacted"), len(topics + raw))
        for name in topics + raw:
            self.assertEqual(self.ok("read", name), name.encode() + b"\n")
        report = json.loads(self.ok("fsck", "--deep", "--json"))
        self.assertEqual((report["damage"], report["compacted_objects"]), (0, 2 * len(topics + raw)))
        self.ok("gc")
        for name in topics + raw:
            self.ok("stream", "drop", name)

    def test_names_over_the_limits_are_refused(self):
        self.ok("stream", "create", "s")
        self.assertIn(b"at most 249", self.command("stream", "create", "t" * 250).stderr)
        self.assertIn(b"at most 255", self.command("stream", "create", "r" * 256, "--binding", "raw").stderr)
        self.assertEqual(len(json.loads(self.ok("stream", "list", "--json"))), 1)


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
