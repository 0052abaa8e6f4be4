"""The base class of tests of upsert tables."""

import json
import random

from testlib.cases.table_case import GatewayTableTestCase, table_configs
from testlib.common import wait_until
from testlib.tables import DAY, JANUARY_1, load, rows

from pyiceberg.catalog.rest import RestCatalog

UPSERT = {"lakestream.table.write": "upsert"}


def live(table):
    """Sorted pairs of a key and the column n, so that a second row shows."""
    return sorted((key.decode(), n) for key, n in rows(table, "key", "n"))


class UpsertTestCase(GatewayTableTestCase):
    def setUp(self):
        super().setUp()
        self.expected, self.chance, self.serial = {}, random.Random(1), 0

    def put(self, *pairs, stream="s", partition=None):
        """Appends keys with their values. A number is the field n of an object, and None a tombstone."""
        lines = []
        for key, value in pairs:
            text = value if value is None or isinstance(value, str) else json.dumps({"n": value})
            lines.append(json.dumps({"key": key, "value": text, "timestamp_ms": JANUARY_1 + self.serial % 3 * DAY}))
            self.serial += 1
            self.expected.pop(key, None)
            if value is not None:
                self.expected[key] = None if isinstance(value, str) else value
        place = [] if partition is None else ["--partition", partition]
        self.run_command("append", stream, "--format", "json", *place, stdin="\n".join(lines))

    def churn(self, count=20, keys=60):
        draw = self.chance.randrange
        self.put(*((f"k{draw(keys)}", self.serial + i if draw(5) else None) for i in range(count)))

    def assert_current(self, table):
        self.assertEqual(live(table), sorted(self.expected.items()))
        summary = table.current_snapshot().summary
        self.assertEqual(int(summary["total-records"]) - int(summary["total-position-deletes"]), len(self.expected))

    def upsert(self, *options):
        return self.export("--value", "json", "--write", "upsert", *options)

    def assert_stops(self, reason):
        before = live(load(self.table))
        self.assertIn(reason, self.run_command("export", "s", self.table, "--iceberg", status=1).stderr)
        self.assertEqual(live(load(self.table)), before)

    def topic(self, partitions=2, **more):
        self.create("s", partitions, **table_configs("json", **more), **UPSERT)

    def caught_up(self, gateway):
        wait_until(lambda: self.listed().get("s", {}).items() >= {"state": "active", "lag": 0}.items(), 120)
        return RestCatalog("c", uri=gateway.http_url + "/iceberg").load_table("default.s")
