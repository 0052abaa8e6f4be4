"""lakestream export --iceberg, read with pyiceberg."""

import datetime
import decimal
import json
import math
import random
import shutil
import subprocess
import threading
import time
import unittest
from pathlib import Path

from testlib import tables
from testlib.common import ROOT, wait_until
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio
from testlib.tables import DAY, HOUR, JANUARY_1, TableTestCase, data_files, load, rows

from pyiceberg.conversions import from_bytes
from pyiceberg.expressions import IsNaN
from pyiceberg.types import DecimalType, DoubleType, ListType, LongType, StringType


class Export(TableTestCase):
    def test_flights_have_the_columns_of_a_plain_export(self):
        import pyarrow.parquet

        self.create(partitions=3)
        self.run_command("append", "s", ROOT / "examples/data/flights-5000.csv", "--header", "h=1")
        self.assertEqual(self.export("--value", "csv")["records"], 5000)
        self.run_command("export", "s", self.tmp / "plain", "--value", "csv")
        plain = pyarrow.parquet.read_table(self.tmp / "plain").sort_by(
            [(c, "ascending") for c in ("partition", "offset")]
        )
        self.assertEqual(rows(load(self.table)), plain.to_pylist())
        self.assertEqual(self.export()["records"], 0)

    def test_statistics_bound_every_type_and_prune_files(self):
        self.create()
        types = {"small": "decimal(5,2)", "medium": "decimal(15,2)", "large": "decimal(30,2)"}
        common = {"day": "2024-02-29", "at": "2024-02-29T10:00:00Z", "local": "1969-12-31T23:59:59"}
        first = {"n": -5, "x": -1.5, "b": False, "s": "é" * 20, "in": {"n": 1}, "l": [1], **common}
        second = {"n": 300, "x": 2.5, "b": True, "s": "a" * 20, "in": None, "l": [], **common}
        self.append([first | dict.fromkeys(types, -1.29), second | dict.fromkeys(types, 1.28)])
        self.export("--value", "json", *(f"--type={name}={kind}" for name, kind in types.items()))
        table = load(self.table)
        [file] = data_files(table)

        def bounds(name):
            field = table.schema().find_field(name)
            sides = (file.lower_bounds.get(field.field_id), file.upper_bounds.get(field.field_id))
            return tuple(side and from_bytes(field.field_type, side) for side in sides)

        expected = {"n": (-5, 300), "x": (-1.5, 2.5), "b": (False, True), "in.n": (1, 1), "offset": (0, 1)}
        expected |= {"s": ("a" * 16, None), "day": (19782, 19782), "local": (-1_000_000, -1_000_000)}
        expected |= dict.fromkeys(types, (decimal.Decimal("-1.29"), decimal.Decimal("1.28")))
        self.assertEqual({name: bounds(name) for name in expected}, expected)
        self.assertEqual(file.null_value_counts[table.schema().find_field("in.n").field_id], 1)
        self.assertEqual(rows(table, "small", "l"), [(expected["small"][0], [1]), (expected["small"][1], [])])
        self.assertEqual([len(data_files(table, row_filter=f)) for f in ("n > 299", "n > 300", "s < 'a'")], [1, 0, 0])

    def test_only_numbers_that_repeat_get_a_dictionary(self):
        import pyarrow.parquet

        self.create()
        self.append([{"id": n, "kind": n % 500} for n in range(3000)], times=[JANUARY_1] * 3000)
        self.export("--value", "json")
        [file] = self.table.glob("data/*")
        group = pyarrow.parquet.read_metadata(file).row_group(0)
        found = {group.column(i).path_in_schema: group.column(i).has_dictionary_page for i in range(group.num_columns)}
        self.assertEqual((found["id"], found["kind"]), (False, True))

    def test_only_the_encodings_of_icebergs_own_writer_are_used(self):
        import pyarrow.parquet

        self.create()
        for n in range(4):  # the files are then merged
            self.append([{"id": n, "s": "x"}])
            self.export("--value", "json")
        groups = [pyarrow.parquet.read_metadata(file).row_group(0) for file in self.table.glob("data/*")]
        self.assertGreater(len(groups), 4)
        found = {name for group in groups for i in range(group.num_columns) for name in group.column(i).encodings}
        self.assertEqual(found, {"PLAIN", "RLE", "RLE_DICTIONARY"})

    def test_no_column_has_a_reserved_name(self):
        self.create()
        self.append([{"_deleted": True, "in": {"_pos": 1}}])
        self.export("--value", "json")
        self.append([{"_FILE": "a", "value_file": "b", "_id": 7}])
        self.assertEqual(self.export()["parse_errors"], 0)
        self.assertEqual(
            rows(load(self.table), "value_deleted", "in", "value_FILE_2", "value_file", "_id"),
            [(True, {"_pos": 1}, None, None, None), (None, None, "a", "b", 7)],
        )

    def test_nan_never_hides_from_a_filter(self):
        self.create()
        # The NaNs are in the second block of rows.
        plain = {"d": 1.0, "in": {"d": 1.0}, "pad": "x" * 4000}
        self.append([plain] * 300 + [plain | {"d": math.nan}, plain | {"in": {"d": math.nan}}], times=[JANUARY_1] * 302)
        for _ in range(2):  # the second merges the files
            self.export("--value", "json")
            table = load(self.table)
            self.assertEqual(rows(table, "offset", row_filter="d is nan"), [(300,)])
            self.assertEqual(rows(table, "offset", row_filter="d != 1.0"), [(300,)])
            self.assertEqual(rows(table, "offset", row_filter=IsNaN("in.d")), [(301,)])

    def test_long_values_never_hide_from_a_filter(self):
        self.create()
        values = ["b", "m" * 40, "z" * 1000]
        for count in (2, 3):
            self.append(values[:count], times=[JANUARY_1 + count * DAY] * count)
        self.export("--value", "text")
        table = load(self.table)
        self.assertEqual([len(rows(table, row_filter=f"value = '{value}'")) for value in values], [2, 2, 1])
        self.assertEqual(len(data_files(table, row_filter="value = 'n'")), 1)

    def test_partitions_by_day_then_by_hour(self):
        self.create(partitions=2)
        times = [JANUARY_1 - 1, JANUARY_1, JANUARY_1 + HOUR, JANUARY_1 + DAY, JANUARY_1 + 1, 0, 2**52]
        self.append(map(str, range(7)), times=times)
        self.export("--value", "text")
        counts = {file.partition[0]: file.record_count for file in data_files(load(self.table))}
        self.assertEqual(counts, {19722: 1, 19723: 3, 19724: 1, 0: 1, None: 1})
        self.append(map(str, range(7, 14)), times=times)
        self.export("--partition-by", "hour")
        self.append(["14"], times=[JANUARY_1 + 5 * HOUR])
        self.export()
        table = load(self.table)
        self.assertEqual([str(field.transform) for field in table.spec().fields], ["hour"])
        self.assert_numbers_once(table, 0, 15)
        hour = "timestamp >= '2024-01-01T01:00:00+00:00' and timestamp < '2024-01-01T02:00:00+00:00'"
        self.assertEqual(sorted(rows(table, "value", row_filter=hour)), [("2",), ("9",)])
        self.assertEqual(len(data_files(table, row_filter=hour)), 2)
        self.assertEqual(sorted(rows(table, "value", row_filter="timestamp is null")), [("13",), ("6",)])

    def test_scattered_timestamps_do_not_get_a_file_each(self):
        self.create()
        self.append(map(str, range(3000)), times=[JANUARY_1 - n * 7 % 3000 * DAY for n in range(3000)])
        self.assertEqual(self.export("--value", "text")["files"], 129)
        table = load(self.table)
        self.assert_numbers_once(table, 0, 3000)
        moment = datetime.datetime.fromtimestamp((JANUARY_1 - 7 * 400 * DAY) / 1000, datetime.UTC).isoformat()
        self.assertEqual(rows(table, "value", row_filter=f"timestamp = '{moment}'"), [("400",)])

    def test_new_fields_add_columns_and_bad_records_keep_their_rows(self):
        self.create()
        self.append([{"id": 1, "user": {"name": "a"}, "items": [{"sku": "x"}]}])
        self.export("--value", "json")
        grown = {"id": 2, "user": {"name": "b", "age": 30}, "items": [{"sku": "y", "n": 2}], "offset": 9, "ID": "z"}
        self.append([grown, "not json", {"id": "three"}, None])
        self.assertEqual(self.export()["parse_errors"], 2)
        table = load(self.table)
        self.assertEqual(
            rows(table, "id", "user", "value_offset", "ID_2", "raw_value"),
            [
                (1, {"name": "a", "age": None}, None, None, None),
                (2, grown["user"], 9, "z", None),
                (None, None, None, None, b"not json"),
                (None, None, None, None, b'{"id": "three"}'),
                (None,) * 5,
            ],
        )
        self.assertEqual(rows(table, "items")[:2], [([{"sku": "x", "n": None}],), (grown["items"],)])
        self.assertEqual([error is not None for (error,) in rows(table, "parse_error")], [0, 0, 1, 1, 0])

    def test_null_and_empty_values_fix_no_type(self):
        self.create()
        empty = {"discount": None, "tags": [], "before": {}, "user": {"age": None, "pets": []}}
        typed = {"discount": 9, "tags": [1], "before": {"id": 1}, "user": {"age": 30, "pets": [{"legs": 4}]}}
        # Before the table has any column, in its sample, and beside a new column.
        for records in ([empty], [empty, {"id": 1}], [{"user": {"name": "a", "age": None}}, empty], [typed], [empty]):
            self.append(records)
            self.assertEqual(self.export("--value", "json")["parse_errors"], 0, records)
        found = rows(load(self.table), "discount", "tags", "before", "user")
        blank = (None, [], {"id": None})
        self.assertEqual([row[:3] for row in found[:5]], [blank, blank, (None,) * 3, (None,) * 3, blank])
        self.assertEqual(
            found[5:],
            [
                (9, [1], {"id": 1}, {"name": None, "age": 30, "pets": [{"legs": 4}]}),
                (None, [], {"id": None}, {"name": None, "age": None, "pets": []}),
            ],
        )

    def test_a_declared_type_needs_no_value_and_nulls_in_a_list_are_kept(self):
        self.create()
        self.append([{"price": None, "xs": [None]}])
        self.assertEqual(self.export("--value", "json", "--type", "price=double")["parse_errors"], 0)
        self.append([{"price": 2, "xs": [None, 3]}])
        self.export()
        self.assertEqual(
            rows(load(self.table), "price", "xs", "raw_value"),
            [(None, [None], None), (2.0, [None, 3], None)],
        )

    def test_an_oversized_value_does_not_keep_others_from_getting_columns(self):
        self.create()
        self.append([{"id": 0}])
        self.export("--value", "json")
        long = "x" * 200_000
        for records in ([{long: 1, "s": {long: 1, "k": 2}}, {"a": 3}], [{f"f{n}": n for n in range(600)}, {"b": 4}]):
            self.append(records)
            self.assertEqual(self.export()["parse_errors"], 0)
        table = load(self.table)
        self.assertEqual(rows(table, "a", "b")[1:], [(None, None), (3, None), (None, None), (None, 4)])
        self.assertEqual(list(map(json.loads, rows(table, "s", "other_fields")[1])), [{long: 1, "k": 2}, {long: 1}])

    def test_an_object_with_changing_keys_leaves_room_for_other_fields(self):
        self.create()
        for batch in range(7):
            self.append([{"cart": {f"sku{80 * batch + n}": 1}} for n in range(80)])
            self.export("--value", "json")
        self.append([{"country": "DE"}])
        self.assertEqual(self.export()["parse_errors"], 0)
        table = load(self.table)
        self.assertEqual(rows(table, "country", "cart")[-2:], [(None, '{"sku559":1}'), ("DE", None)])

    def test_producers_cannot_inflate_the_metadata(self):
        self.create()
        self.append([{"id": 0}])
        self.export("--value", "json")
        for name, columns in (("x" * 900_000, 0), ("y" * 100_000, 1), ("z" * 100_000, 0), ("short", 1)):
            self.append([{name: 1}])
            self.assertEqual(self.export()["parse_errors"], 0)
            self.assertEqual(load(self.table).schema().column_names.count(name), columns, name[:9])
        self.assertEqual(rows(load(self.table), "short")[-1], (1,))
        self.assertLess(max(path.stat().st_size for path in self.table.glob("metadata/*")), 1 << 20)

    def commit_one_by_one(self, first, end):
        exporter = self.start("export", "s", self.table, "--iceberg", "--value=text", "-f", "--interval=10ms")
        with subprocess.Popen(self.command("append", "s", "--quiet"), stdin=subprocess.PIPE, bufsize=0) as appender:
            for n in range(first, end):
                appender.stdin.write(b"%d\n" % n)
                while not exporter.stdout.readline().startswith(b"exported 1 record"):
                    self.assertIsNone(exporter.poll())
        exporter.terminate()
        exporter.wait()
        self.export()

    def test_size_levels_off(self):
        self.create()
        self.export("--value=text")
        current = Path(load(self.table).metadata_location.removeprefix("file://"))
        metadata = json.loads(current.read_text())
        metadata["properties"]["history.expire.max-snapshot-age-ms"] = "1"
        metadata["properties"]["history.expire.min-snapshots-to-keep"] = "100"
        current.unlink()
        current.write_text(json.dumps(metadata))
        self.commit_one_by_one(0, 110)
        table = load(self.table)
        self.assert_numbers_once(table, 0, 110)
        self.assertEqual(len(table.snapshots()), 100)
        self.assertLessEqual(len(table.current_snapshot().manifests(table.io)), 10)
        self.assertLessEqual(len(data_files(table)), 10)
        self.assertLessEqual(len(list(self.table.glob("metadata/v*.json"))), 21)
        oldest = table.snapshots()[0]
        self.assertEqual(len(rows(table, snapshot_id=oldest.snapshot_id)), int(oldest.summary["total-records"]))
        referenced = set()
        for snapshot in table.snapshots():
            referenced.add(snapshot.manifest_list)
            for manifest in snapshot.manifests(table.io):
                if manifest.manifest_path not in referenced:
                    referenced |= {entry.data_file.file_path for entry in manifest.fetch_manifest_entry(table.io)}
                referenced.add(manifest.manifest_path)
        self.assertEqual({f"file://{path.resolve()}" for path in self.table.glob("*/lakestream-*")}, referenced)

    def test_recent_snapshots_outlast_many_commits_and_are_found_by_their_time(self):
        self.create()
        self.append_numbers(0, 1)
        self.export("--value=text")
        early = load(self.table)
        self.commit_one_by_one(1, 105)
        self.assertEqual(rows(early, "value"), [("0",)])
        table = load(self.table)
        self.assertEqual(len(table.snapshots()), int(table.properties["lakestream.commit"]))
        self.assertEqual(
            [(entry.snapshot_id, entry.timestamp_ms) for entry in table.history()],
            [(snapshot.snapshot_id, snapshot.timestamp_ms) for snapshot in table.snapshots()],
        )

    def test_only_files_that_can_never_be_committed_are_removed(self):
        self.create()
        self.append_numbers(0, 3)
        self.export()
        dead, in_flight, foreign = (
            self.table / "data" / name
            for name in ("lakestream-0000000001-ab-s0.parquet", "lakestream-0000000002-ab-s0.parquet", "00-0.parquet")
        )
        for path in (dead, in_flight, foreign):
            path.touch()
        (self.table / "metadata/version-hint.text").write_text("1")
        self.export()
        self.assertEqual([path.exists() for path in (dead, in_flight, foreign)], [False, True, True])
        self.assert_numbers_once(load(self.table), 0, 3)

    def test_a_damaged_file_stops_only_its_own_merge(self):
        self.create()
        for n in range(2):
            self.append(map(str, range(2 * n, 2 * n + 2)), times=[JANUARY_1, JANUARY_1 + DAY])
            result = self.run_command("export", "s", self.table, "--iceberg")
            if n == 0:
                [damaged] = [file for file in data_files(load(self.table)) if file.partition[0] == 19723]
                Path(damaged.file_path.removeprefix("file://")).unlink()
        self.assertIn("run fsck", result.stderr)
        files = sorted((file.partition[0], file.record_count) for file in data_files(load(self.table)))
        self.assertEqual(files, [(19723, 1), (19723, 1), (19724, 2)])

    def test_a_moved_table_continues(self):
        self.create()
        self.append_numbers(0, 3)
        self.export()
        self.table = shutil.move(self.table, self.tmp / "elsewhere")
        self.export()
        self.assert_numbers_once(load(self.table), 0, 3)
        self.append_numbers(3, 5)
        self.export()
        self.assert_numbers_once(load(self.table), 0, 5)

    def test_refuses_other_content(self):
        self.create()
        self.create("other")
        self.append_numbers(0, 3)
        self.export()
        self.run_command("export", "s", self.tmp / "plain")
        for arguments, message in [
            (("other", self.table, "--iceberg"), "another stream"),
            (("s", self.table, "--iceberg", "--value", "text"), "binary"),
            (("s", self.table), "not empty"),
            (("s", self.tmp / "plain", "--iceberg"), "holds no Iceberg table"),
            (("s", self.table, "--partition-by", "hour"), "require --iceberg"),
            (("s", self.table, "--iceberg", "--catalog", "ftp://127.0.0.1"), "must be an http"),
        ]:
            self.assertIn(message, self.run_command("export", *arguments, status=2).stderr)
        self.append_numbers(3, 4)
        for path in self.table.glob("metadata/*-list.avro"):
            content = path.read_bytes()
            path.unlink()
            path.write_bytes(content[:-20])
        self.assertIn("truncated", self.run_command("export", "s", self.table, "--iceberg", status=5).stderr)


class Kills(TableTestCase):
    kills = 16

    def test_competing_exporters_are_killed(self):
        self.create(partitions=4)
        chance, done, appended = random.Random(1), threading.Event(), [0]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        appender = self.enterContext(subprocess.Popen(self.command("append", "s", "--offsets", "-q"), **pipes))

        def feed():
            while not done.wait(0.01):
                appender.stdin.write(b"%d\n" % appended[0])
                appender.stdout.readline()
                appended[0] += 1

        self.addCleanup(appender.communicate)
        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            follow = ("export", "s", self.table, "--iceberg", "--value=text", "-f", "--interval=10ms")
            exporters = [self.start(*follow) for _ in range(2)]
            for _ in range(self.kills):
                victim = exporters.pop(0)
                self.assertTrue(victim.stdout.readline(), "an exporter failed")
                time.sleep(chance.uniform(0, 0.08))
                self.assertIsNone(victim.poll())
                victim.kill()
                exporters.append(self.start(*follow))
            for exporter in exporters:
                exporter.kill()
                exporter.wait()
        finally:
            done.set()
            feeder.join()
        self.export()
        table = load(self.table)
        print(f"{self.kills} kills, {table.properties['lakestream.commit']} commits, {appended[0]} records")
        self.assert_numbers_once(table, 0, appended[0])


class KillsDeep(Kills):
    kills = 500


class OnMinio(TableTestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Minio())

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(S3Proxy(self.server.endpoint))
        self.env = self.server.environment()
        self.table = self.server.url(self.tmp.name, self.proxy.endpoint)
        self.create(partitions=2)

    def load(self):
        return load(
            self.table.split("?")[0], **tables.s3_properties(self.server), **{"s3.endpoint": self.server.endpoint}
        )

    def test_lost_responses(self):
        faults = [
            (action, {"contains": name, **fields})
            for name in (".metadata.json", "-list.avro", ".parquet", "version-hint")
            for action, fields in (("drop_response", {}), ("replace", {"status": 500}))
        ]
        # Its own put makes a repeated one fail, and looks like another writer's.
        faults.append(("replace", {"contains": ".metadata.json", "status": 412}))
        for n, (action, fields) in enumerate(faults):
            self.append_numbers(5 * n, 5 * n + 5)
            self.proxy.add_fault(action, method="PUT", count=1, **fields)
            self.assertEqual(self.export()["records"], 5, (action, fields))
        self.assert_numbers_once(self.load(), 0, 5 * len(faults))

    def test_the_commit_of_a_killed_exporter_arrives_late(self):
        self.append_numbers(0, 5)
        self.export()
        # After 25 commits the version that it tries to create has existed and been deleted.
        end = 5
        for commits in (0, 1, 25):
            self.append_numbers(end, end := end + 1)
            self.proxy.reset()
            self.proxy.add_fault("hold", method="PUT", contains=".metadata.json", count=1)
            victim = self.start("export", "s", self.table, "--iceberg")
            wait_until(lambda: self.proxy.stats().get("held"))
            victim.kill()
            follower = commits and self.start("export", "s", self.table, "--iceberg", "-f", "--interval=10ms")
            for _ in range(commits):
                self.assertTrue(follower.stdout.readline().startswith(b"exported"))
                self.append_numbers(end, end := end + 1)
            self.proxy.release()
            self.export()
            if follower:
                follower.kill()
                follower.wait()
            self.export()
            self.assert_numbers_once(self.load(), 0, end)


class UserCatalog(TableTestCase):
    @classmethod
    def setUpClass(cls):
        cls.uri = cls.enterClassContext(tables.rest_catalog_server())

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(S3Proxy(self.uri))
        self.env["LAKESTREAM_CATALOG_CREDENTIAL"] = "id:s3cret&"
        self.name = "a.b." + self.tmp.name
        self.options = ("--catalog", self.proxy.endpoint, "--table", self.name)
        self.create(partitions=2)

    def load(self):
        return tables.user_catalog(self.uri).load_table(self.name)

    def test_columns_and_partitioning_evolve_with_the_catalogs_ids(self):
        self.append([{"user": {"name": "a"}, "tags": ["x"], "id": 1}])
        self.export("--value", "json", *self.options)
        self.append([{"user": {"name": "b", "age": 3}, "tags": ["y"], "id": 2, "new": True}])
        self.export("--partition-by", "hour", *self.options)
        self.assertEqual(
            rows(self.load(), "user", "tags", "id", "new"),
            [({"name": "a", "age": None}, ["x"], 1, None), ({"name": "b", "age": 3}, ["y"], 2, True)],
        )
        self.env["LAKESTREAM_CATALOG_CREDENTIAL"] = "id:wrong"
        refused = self.run_command("export", "s", self.table, "--iceberg", *self.options, status=1).stderr
        self.assertIn("status=401", refused)
        self.assertNotIn("id:wrong", refused)

    def test_lost_responses(self):
        faults = [("drop_response", {}), ("replace", {"status": 502}), ("respond", {"status": 503})]
        faults += [("reset_response", {}), ("replace", {"status": 409}), ("respond", {"status": 409})]
        for n, (action, fields) in enumerate([faults[1], *faults]):
            self.append_numbers(5 * n, 5 * n + 5)
            self.proxy.add_fault(action, method="POST", contains="/tables", count=1, **fields)
            self.assertEqual(self.export(*self.options)["records"], 5, (action, fields))
        self.assert_numbers_once(self.load(), 0, 35)

    def test_throttling_is_outlasted(self):
        self.append_numbers(0, 1)
        self.export(*self.options)
        self.append_numbers(1, 2)
        self.proxy.reset()
        self.proxy.add_fault("respond", contains="/v1/config", status=503)
        self.proxy.add_fault("respond", method="GET", contains="/tables/", status=429)
        commit = {"method": "POST", "contains": "/tables/"}
        self.proxy.add_fault("respond", status=429, headers={"retry-after": "1"}, **commit)
        self.proxy.add_fault("replace", status=503, headers={"retry-after": "1"}, **commit)
        self.assertEqual(self.export(*self.options)["records"], 1)
        self.assertEqual(self.proxy.stats()["faults"], 4)
        self.assert_numbers_once(self.load(), 0, 2)
        # Longer than the command waits. The commit was refused, so its outcome is known.
        self.append_numbers(2, 3)
        self.proxy.add_fault("respond", status=429, **commit)
        self.proxy.add_fault("respond", status=429, headers={"retry-after": "60"}, count=-1, **commit)
        refused = self.run_command("export", "s", self.table, "--iceberg", *self.options, status=1)
        self.assertIn("status=429", refused.stderr)

    def test_another_engines_partitioning_stays_the_default(self):
        self.append([{"region": "eu"}])
        self.export("--value", "json", "--partition-by", "day", *self.options)
        with self.load().update_spec() as update:
            update.add_identity("region")
        self.append([{"region": "us"}])
        self.export("--partition-by", "day", *self.options)
        table = self.load()
        self.assertEqual([field.name for field in table.spec().fields], ["timestamp_day", "region"])
        self.assertEqual(rows(table, "region", row_filter="region = 'us'"), [("us",)])

    def test_another_engines_columns_decide_how_their_fields_are_parsed(self):
        self.append([{"items": [{"sku": "a"}]}])
        self.export("--value", "json", *self.options)
        with self.load().update_schema() as update:
            update.add_column("price", DoubleType())
            update.add_column("count", LongType())
            update.add_column("user", StringType())
            update.add_column("tags", ListType(1, StringType(), element_required=False))
            update.add_column(("items", "cost"), DecimalType(10, 2))
        self.append([{"price": 2, "count": "many", "user": {"id": 1}, "tags": [7], "items": [{"cost": 3}]}])
        self.assertEqual(self.export(*self.options)["parse_errors"], 1)
        self.append([{"price": 2.5, "count": 4, "items": []}])
        self.assertEqual(self.export(*self.options)["parse_errors"], 0)
        found = rows(self.load(), "price", "count", "user", "tags", "items")
        self.assertEqual(
            found[1:],
            [
                (2.0, None, '{"id":1}', ["7"], [{"sku": None, "cost": decimal.Decimal(3)}]),
                (2.5, 4, None, None, []),
            ],
        )

    def test_no_field_name_makes_the_schema_invalid(self):
        self.append([{"a.b": 1, "raw.value": 2}])
        self.export("--value", "json", *self.options)
        self.append([{"a": {"b": 3, "c.d": 4}, "a_b": 5, "timestamp_day": 6}])
        self.assertEqual(self.export(*self.options)["parse_errors"], 0)
        self.assertEqual(
            rows(self.load(), "a_b", "raw_value_2", "a", "a_b_2", "timestamp_day_2"),
            [(1, 2, None, None, None), (None, None, {"b": 3, "c_d": 4}, 5, 6)],
        )

    def test_another_engine_rewrites_expires_and_rolls_back(self):
        self.append("01234", times=[JANUARY_1])  # 0 gets a file of its own, which pyiceberg can delete
        self.export("--value", "text", *self.options)
        table = self.load()
        table.delete("value = '0'")
        ours = table.snapshots()[0].snapshot_id
        table.maintenance.expire_snapshots().by_id(ours).commit()
        self.append_numbers(5, 10)
        self.export(*self.options)
        self.assert_numbers_once(self.load(), 1, 10)
        earlier = self.load().current_snapshot().snapshot_id
        self.append_numbers(10, 15)
        self.export(*self.options)
        self.load().manage_snapshots().rollback_to_snapshot(earlier).commit()
        self.assertEqual(self.export(*self.options)["records"], 5)
        self.assert_numbers_once(self.load(), 1, 15)

    def test_an_append_is_repeated_on_top_of_another_engines_commit(self):
        self.append("01234", times=[JANUARY_1])  # 0 gets a file of its own, which pyiceberg can delete
        self.export("--value", "text", *self.options)
        self.append_numbers(5, 10)
        self.proxy.reset()
        self.proxy.add_fault("hold", method="POST", contains="/tables", count=1)
        exporter = self.start("export", "s", self.table, "--iceberg", "--json", *self.options)
        wait_until(lambda: self.proxy.stats().get("held"))
        self.load().delete("value = '0'")
        self.proxy.release()
        self.assertEqual(json.loads(exporter.stdout.readline())["records"], 5)
        self.assertEqual(exporter.wait(), 0)
        self.assert_numbers_once(self.load(), 1, 10)


if __name__ == "__main__":
    unittest.main(verbosity=2)
