"""The sample from which an export chooses its columns counts records, whatever offsets they have."""

import json
import unittest

from testlib.cases.upsert_case import UpsertTestCase
from testlib.common import wait_until

import pyarrow.parquet


class SampleOfCompactedTopic(UpsertTestCase):
    def test_it_passes_the_gap_and_reaches_every_partition(self):
        data, self.deployment = self.deployment, self.tmp / "lake.toml"
        roots = "".join(f'{root} = "file://{data}/{root}"\n' for root in ("wal", "compacted"))
        self.deployment.write_text(f'metadata = "lmdb://{data}/meta"\n{roots}[times]\npublish_deadline = "1s"\n')
        self.create("s", 3, **{"cleanup.policy": "compact"})
        self.run_command("grace", "1s", "--force")
        gap = [("same", "{}")] * 20_000  # more than a partition's share of the sample
        self.put(("old", '{"a":1}'), *gap, ("new", '{"b":1}'), partition=0)
        self.put(*gap, *((str(n), '{"c":1}') for n in range(51_000)), partition=1)
        self.put(*gap, ("new", '{"d":1}'), partition=2)
        for partition in range(3):
            self.put(("last", "{}"), partition=partition)
        self.run_command("compact", "--keys", "--now")

        def is_trimmed():
            self.run_command("retain")
            partitions = json.loads(self.run_command("stream", "describe", "s", "--json").stdout)["partitions"]
            return all(partition["first_offset"] >= len(gap) for partition in partitions)

        wait_until(is_trimmed, 120)
        self.run_command("export", "s", self.table, "--value", "json")
        table = pyarrow.parquet.read_table(self.table)
        filled = {name: len(table) - table[name].null_count for name in table.column_names[5:]}
        self.assertEqual(filled, {"a": 1, "b": 1, "c": 51_000, "d": 1, "raw_value": 0, "parse_error": 0})


if __name__ == "__main__":
    unittest.main()
