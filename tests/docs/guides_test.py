"""Follows the guides that need no more than the command, the library and clients. See guide.py."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "gateway"))

import guide
import harness


class Matching(unittest.TestCase):
    def test_only_what_varies_may_differ(self):
        for shown, printed in [
            ("a  b\n", "a b"),
            ("a\n...\nz\n", "a\nz\n"),
            ("...\nb ... d\n...\n", "a\nb c d\ne\nf\n"),
            ("2 records in 1.5 ms\n", "2 records in 3 s\n"),
        ]:
            self.assertTrue(guide.matches(shown, printed), shown)
        for shown, printed in [
            ("", "a warning\n"),
            ("a\nb\n", "b\na\n"),
            ("a\n", "a\na\n"),
            ("a ...\n", "a b\nc\n"),
            ("2 records in 1.5 ms\n", "3 records in 1.5 ms\n"),
        ]:
            self.assertFalse(guide.matches(shown, printed), shown)


class Tour(guide.GuideTestCase):
    def test_tour(self):
        self.follow("tour.md")


class LibraryGuide(guide.GuideTestCase):
    def run_cpp(self, code):
        library = Path(os.environ["LAKESTREAM_LIBRARY"])
        command = [os.environ["CXX"], "-std=c++20", f"-I{harness.ROOT}/include", "-xc++", "-", "-xnone", library]
        subprocess.run([*command, f"-Wl,-rpath,{library.parent}", "-o", "example"], input=code, text=True, check=True)
        return self.execute("./example")

    def test_library(self):
        self.follow("library.md")


class GuidesWithoutGateway(guide.GuideTestCase):
    def test_backup(self):
        self.follow("backup.md")

    def test_concepts(self):
        self.follow("concepts.md")

    def test_export(self):
        self.follow("export.md")

    def test_key_compaction(self):
        self.follow("key-compaction.md")

    def test_retention(self):
        self.follow("retention.md")

    def test_troubleshooting(self):
        self.follow("troubleshooting.md")


class GuidesWithGateway(guide.GuideTestCase):
    def test_ci(self):
        self.follow("ci.md")

    def test_latency(self):
        self.follow("latency.md")

    def test_monitoring(self):
        self.follow("monitoring.md")

    def test_schema_registry(self):
        self.follow("schema-registry.md")

    def test_security(self):
        self.follow("security.md")

    def test_tables(self):
        self.follow("tables.md")

    def test_transactions(self):
        self.follow("transactions.md")

    def test_zones(self):
        self.follow("zones.md")


if __name__ == "__main__":
    unittest.main()
