"""A log whose first index records are missing, although nothing has trimmed them."""

import unittest

from testlib.cases.postgres_case import CommandTestCase
from testlib.kafka.kafka_calls import Client
from testlib.servers.postgres_server import Postgres

CORRUPT, CORRUPT_MESSAGE = 5, 2
DELETE_FIRST_FIVE = """delete from lakestream.records where key in (
  select key from lakestream.records where encode(key, 'escape') ~ '[0-9]{20}-[0-9]{20}-[0-9]{20}$'
  order by key limit 5)"""


class LostStart(CommandTestCase):
    def test_readers_stop_until_the_operator_trims(self):
        server = self.enterContext(Postgres())
        lake = self.config(server.url)
        self.on(lake, "stream", "create", "t")
        for i in range(8):
            self.on(lake, "append", "t", input=f"v{i}\n")
        server.sql(DELETE_FIRST_FIVE)
        self.assertIn("the log's index has a gap", self.on(lake, "read", "t", status=CORRUPT))
        self.on(lake, "fsck", "--json", status=CORRUPT)
        self.assertIn("index_gap", self.output)
        with Client(self.gateway(deployment=lake).address) as client:
            self.assertEqual(client.fetch("t", 0).error_code, CORRUPT_MESSAGE)
            self.assertTrue(client.fetch("t", 5).records)
        self.on(lake, "trim", "t", "--before", 5)
        self.assertEqual(self.on(lake, "read", "t"), "v5\nv6\nv7\n")
        self.on(lake, "fsck")


if __name__ == "__main__":
    unittest.main()
