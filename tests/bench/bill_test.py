"""The calculation of the bills, and that the manual has its results."""

import dataclasses
import json
import subprocess
import sys
import unittest

from rig import prices
from testlib.common import ROOT

import bill

FIGURES = json.loads(bill.FIGURES.read_text())
NOTHING = prices.Counts(*[0] * len(dataclasses.fields(prices.Counts)))
# 100 MB/s, of which 99 are in batches of 4,000 bytes. One MB/s between zones costs 48.95 USD.
LOAD = prices.Inputs(100, partitions=3000, batch_bytes=4000, gateways=3, cores=4, database_cores=4, database_gib=100)


def totals(calculate, **changes):
    return [sum(calculate(dataclasses.replace(load, **changes)).values()) for load in bill.LOADS]


class Bills(unittest.TestCase):
    def test_the_manual_has_the_calculated_figures(self):
        for page, rows in bill.Tables(FIGURES, {}).pages().items():
            text = (ROOT / page).read_text()
            stale = [line for line in bill.fill(text, rows).splitlines() if line not in text.splitlines()]
            self.assertEqual(stale, [], f"{page} lacks these rows; run bench/bill.py --write")

    def test_the_manuals_conclusions_hold(self):
        """README.md, choosing.md and benchmarks.md state these in words."""
        counts = bill.counts_of(FIGURES)

        def cheaper_than_kafka(rented, **changes):
            ours = totals(lambda load: prices.lakestream(load, counts), **changes)
            return [a < b for a, b in zip(ours, totals(lambda load: prices.kafka(load, rented), **changes))]

        self.assertEqual(cheaper_than_kafka(rented=False), [False, True, True, True])
        self.assertEqual(cheaper_than_kafka(rented=True), [False, False, True, True])
        self.assertEqual(cheaper_than_kafka(rented=False, zone_gib=0), [False] * 4)

    def test_traffic_is_priced_where_it_crosses_zones(self):
        self.assertAlmostEqual(prices.kafka(LOAD)["traffic"], 13_053, delta=1)
        self.assertAlmostEqual(prices.kafka(LOAD, rented=True)["traffic"], 3263, delta=1)
        counts = dataclasses.replace(NOTHING, writes=600, wal=400)
        ours = prices.lakestream(LOAD, counts)  # 24,750 index records a second
        self.assertAlmostEqual(ours["link"], 485, delta=1)
        self.assertAlmostEqual(ours["standby"], 485, delta=1)
        self.assertEqual(prices.lakestream(LOAD, counts, rented=True)["standby"], 0)

    def test_a_row_is_found_by_its_text_and_keeps_its_other_cells(self):
        page = "text\n| [`a`](b.md) c | 1 | why | |\n| a | 1 |\n"
        self.assertEqual(bill.fill(page, {"a c": ["2"]}), "text\n| [`a`](b.md) c | 2 | why | |\n| a | 1 |\n")
        self.assertRaisesRegex(ValueError, "exactly one row for each of: b$", bill.fill, page, {"b": ["2"]})
        self.assertRaises(ValueError, bill.fill, page * 2, {"a": ["2"]})

    def test_bad_input_is_refused(self):
        for words in (["days=3"], ["mb=-1"], ["mb=x"], ["gateways=0"], ["mb=1", "--write"], ["--rounds", "/"]):
            command = [sys.executable, "-B", ROOT / "bench/bill.py", *words]
            result = subprocess.run(command, capture_output=True, text=True, timeout=60)
            self.assertNotEqual(result.returncode, 0, words)
            self.assertNotIn("Traceback", result.stderr, words)


if __name__ == "__main__":
    unittest.main()
