"""What Ursa wrote is read whole, by every interface."""

import contextlib
import json
import os
import unittest

from testlib import wheels
from testlib.cases.table_case import row_count
from testlib.cases.ursa_case import GENERATOR, UrsaTestCase, encoded, listing, put
from testlib.common import wait_until

wheels.use("duckdb")

import confluent_kafka
import duckdb


class Reading(UrsaTestCase):
    def listed(self):
        (streams,) = self.json_lines("stream", "list", "--json")
        return sorted(f"{one['namespace']}/{one['name']}".removeprefix("default/") for one in streams)

    def test_a_deployment_is_read_without_changing_it(self):
        self.load("compacted", separate_catalog=True)
        before = self.objects(), listing(self.index), listing(self.catalog)
        self.assertEqual(self.listed(), ["events", "orders"])
        self.expect_everything()
        self.assertEqual(
            {f["kind"] for f in self.findings()} - {"foreign_record", "object_in_no_index", "young_object_in_no_index"},
            {"dropped_log_has_records", "foreign_object", "unchecked_object"},
        )
        self.assertEqual(
            self.doctor(0)["deployment.stores_match"]["detail"], "the index matches: catalog, wal, compacted"
        )
        exported = os.path.join(self.folder, "exported")
        self.ok("export", "orders", exported)
        rows = duckdb.sql(f"SELECT count(*) FROM '{exported}/**/*.parquet'").fetchall()[0][0]
        self.assertEqual(rows, sum(len(self.expected_records("orders", p)) for p in (0, 1)))
        changes = [("append", "orders"), ("stream", "create", "new"), ("stream", "drop", "orders"), ("gc",)]
        for arguments in [*changes, ("compact", "--now"), ("trim", "orders", "--partition", 0, "--before", 4)]:
            result = self.command(*arguments, stdin=b"a\n")
            self.assertEqual(result.returncode, 1, result)
            self.assertIn(b"lakestream adopt", result.stderr)
        self.assertEqual((self.objects(), listing(self.index), listing(self.catalog)), before)

    def test_odd_names_are_listed_and_read_in_both_key_orders(self):
        for sorting in ("hierarchical", "natural"):
            with self.subTest(sorting):
                self.load("names", sorting=sorting)
                self.assertEqual(self.listed(), sorted([*self.recording.expected["topics"], *self.expected_raw()]))
                self.expect_everything()
                self.findings()
                self.assertNotIn("deployment.namespaces", self.doctor(0))

    def test_a_name_that_cannot_be_addressed_is_no_damage(self):
        def rename(records):
            name = "e" * 440
            return [
                (k.replace("/events", f"/{name}"), v.replace(b"/events", b"/" + name.encode()), p)
                for k, v, p in records
            ]

        self.load("compacted", change=rename)
        self.assertEqual(self.listed(), ["orders"])
        self.assertEqual(sum(finding["kind"] == "unchecked_files" for finding in self.findings()), 2)
        self.assertIn("cannot address", self.doctor(0)["deployment.namespaces"]["detail"])

    def test_a_missing_file_of_ursas_is_damage(self):
        self.load("compacted")
        lost = next(key for key in self.files("/events/") if key.endswith(".parquet"))
        self.s3.request("DELETE", f"/{self.s3.bucket}/{lost}")
        self.assertIn("missing_object", {finding["kind"] for finding in self.findings(5)})

    def test_fsck_notices_a_forgotten_catalog_and_one_with_the_same_names(self):
        self.load("fresh", separate_catalog=True)
        self.use(catalog=self.index.url)
        self.assertEqual(sum(finding["kind"] == "partition_without_stream" for finding in self.findings(5)), 5)
        key = f"{GENERATOR}/default/events-partition-0"
        mapping = json.loads(self.recording.value(key)) | {"incarnationId": "another"}
        put(self.index, (key, json.dumps(mapping).encode(), GENERATOR))
        self.use()
        (damage,) = [finding for finding in self.findings(5) if finding["severity"] == "damage"]
        self.assertIn("another incarnation", damage["why"])


class Serving(UrsaTestCase):
    def test_a_consumer_and_a_table_get_what_ursa_compacted(self):
        self.load("compacted")
        self.ok("adopt")
        self.ok("stream", "set", "orders", "lakestream.table=binary", "lakestream.table.commit.interval.ms=50")
        gateway = self.serve()
        partitions = self.recording.expected["topics"]["orders"]["partitions"]
        settings = {
            "bootstrap.servers": gateway.address,
            "group.id": "g",
            "enable.auto.commit": False,
            "check.crcs": True,
        }
        for partition, records in enumerate(partitions):
            with contextlib.closing(confluent_kafka.Consumer(settings)) as consumer:
                consumer.assign([confluent_kafka.TopicPartition("orders", partition, confluent_kafka.OFFSET_BEGINNING)])
                for record in records:
                    message = consumer.poll(60)
                    self.assertIsNone(message.error())
                    headers = [[key, encoded(value)] for key, value in message.headers() or []]
                    got = {"offset": message.offset(), "ts": message.timestamp()[1], "h": headers}
                    self.assertEqual(got | {"k": encoded(message.key()), "v": encoded(message.value())}, record)
        wait_until(lambda: row_count(gateway, "orders") == sum(map(len, partitions)), 120)


if __name__ == "__main__":
    unittest.main()
