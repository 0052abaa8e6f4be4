"""The package on a deployment that Ursa wrote."""

import os
import unittest
from unittest import mock

from testlib.cases.ursa_case import UrsaTestCase, encoded, listing

from case import lakestream


class Ursa(UrsaTestCase):
    def test_its_streams_are_listed_read_and_appended_to(self):
        self.load("compacted")
        self.enterContext(mock.patch.dict(os.environ, self.environment))
        with lakestream.open(self.deployment) as lake:
            self.assertEqual(lake.list_streams(), ["events", "orders"])
            for partition in (0, 1):
                read = lake.stream("orders").log(partition).read()
                got = [(r.offset, r.timestamp_ms, encoded(r.key), encoded(r.value)) for r in read]
                self.assertEqual(got, self.expected_records("orders", partition))
        self.ok("adopt")
        with lakestream.open(self.deployment) as lake:
            lake.create_stream("ours").append("a")
        (log,) = self.log_ids("ours")
        self.assertRegex(listing(self.index)[f"/stream-id/{log}"][1], rb'"default/ours-topic-id-.{22}-partition-0"')


if __name__ == "__main__":
    unittest.main()
