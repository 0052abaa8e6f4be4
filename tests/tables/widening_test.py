"""A JSON field stays one column of a table, whose files are rewritten when its type must change."""

import datetime
import json
import random
import unittest
from decimal import Decimal
from unittest import mock

from testlib import tables
from testlib.column_cases import edit_checkpoint, nulled, types_of
from testlib.common import wait_until
from testlib.servers.s3_proxy import S3Proxy
from testlib.tables import DAY, FIXED, JANUARY_1, TableTestCase, data_files, load, rows, value_columns

import pyarrow
import pyarrow.parquet
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat, ManifestContent, ManifestWriterV2
from pyiceberg.types import ListType, LongType, NestedField, StringType, StructType, UUIDType


class Widening(TableTestCase):
    def commit(self, *records, errors=0):
        self.append(records, times=[JANUARY_1] * len(records))
        self.assertEqual(self.export("--value", "json")["parse_errors"], errors, records)
        return load(self.table)

    def test_a_fraction_widens_integers_in_one_commit(self):
        self.create()
        before = self.commit({"delay": 12, "item": {"kg": 1, "n": 2}, "grid": [[1], []], "legs": [{"km": 3}]})
        table = self.commit({"delay": 30.5, "item": {"kg": 0.25}, "grid": [[0.5]], "legs": [{"km": 0.5}]})
        self.assertEqual(value_columns(table), value_columns(before))
        self.assertEqual(
            rows(table, "delay", "item", "grid", "legs"),
            [
                (12, {"kg": 1, "n": 2}, [[1], []], [{"km": 3}]),
                (30.5, {"kg": 0.25, "n": None}, [[0.5]], [{"km": 0.5}]),
            ],
        )
        self.assertEqual(rows(table, "offset", row_filter="delay < 12.5"), [(0,)])
        self.assertEqual([s.summary.operation.value for s in table.snapshots()[:3]], ["append", "replace", "append"])
        kept = {name for name in value_columns(table) if table.schema().find_field(name).field_id <= 17}
        self.assertEqual(kept, {"item", "item.n", "legs", "legs.element"})
        first = table.snapshots()[0].snapshot_id
        self.assertEqual(rows(table, "delay", snapshot_id=first), [(12,)])

    def test_nulls_stay_null(self):
        self.create()
        sent = [None, [], [None], [{"km": None, "n": 1}], [{"km": 1, "n": 2}]]
        self.commit(*({"legs": legs} for legs in reversed(sent)))
        self.commit({"legs": [{"km": 0.5}]})
        [rewritten] = self.table.glob("data/*-w*.parquet")
        self.assertEqual(pyarrow.parquet.read_table(rewritten)["legs"].to_pylist(), sent[::-1])

    def test_empty_values_get_the_type_of_later_ones(self):
        self.create()
        empty = {"xs": [], "box": {"a": None}, "php": [], "n": {}, "text": [], "day": [], "grid": [[], None]}
        typed = {"xs": [1], "box": {"a": 1}, "php": {"b": 2}, "n": 3, "text": "x", "day": "2026-01-05", "grid": [[4]]}
        self.assertEqual(rows(self.commit(empty), "xs", "box"), [("[]", '{"a":null}')])
        self.commit(typed)
        before = ([], {"a": None}, None, None, "[]", "[]", [[], None])
        self.assertEqual(rows(self.commit(empty), *typed), [before, tuple(typed.values()), before])

    def test_no_value_is_rounded(self):
        self.create()
        self.commit({"early": 2**60 + 1, "late": 0.1, "huge": 1e300, "day": "2026-01-05", "at": "2026-01-05"})
        self.commit({"early": 0.5, "late": 2**60 + 1, "day": "call back", "at": "2026-01-05T10:00:00"})
        # No type holds 1e300 and this, and the table does not try twice.
        commits = len(self.commit({"huge": 2**60 + 1}, errors=1).snapshots())
        table = self.commit({"huge": 2**60 + 3}, errors=1)
        self.assertEqual(types_of(table, "early", "late", "huge"), ["decimal(38, 18)", "decimal(38, 18)", "double"])
        self.assertIn('"settled":true', table.properties["lakestream.checkpoint"])
        self.assertEqual(table.snapshots()[commits].summary.operation.value, "append")
        self.assertEqual(
            rows(table, "early", "late", "huge", "day", "at")[:2],
            [
                (2**60 + 1, Decimal("0.1"), 1e300, "2026-01-05", datetime.datetime(2026, 1, 5)),
                (Decimal("0.5"), 2**60 + 1, None, "call back", datetime.datetime(2026, 1, 5, 10)),
            ],
        )

    def test_rewritten_files_are_merged_and_outlast_the_sweep(self):
        self.create()
        for n in range(6):
            self.commit({"n": n} | ({"late": n} if n > 2 else {}))
        self.commit({"n": 6.5})
        # An interrupted rewrite leaves such a file, which only its own commit may refer to.
        number = int(load(self.table).properties["lakestream.commit"])
        lost = self.table / f"data/lakestream-{number:010}-ab-w0.parquet"
        lost.touch()
        table = self.commit({"n": 7})
        self.assertFalse(lost.exists())
        self.assertEqual(rows(table, "n"), [(n,) for n in (0, 1, 2, 3, 4, 5, 6.5, 7)])
        self.assertLessEqual(len(data_files(table)), 3)
        for snapshot in table.snapshots():
            self.assertEqual(len(rows(table, snapshot_id=snapshot.snapshot_id)), int(snapshot.summary["total-records"]))

    def test_the_second_column_of_an_earlier_release_continues(self):
        self.create()
        self.commit({"price": 10})
        second = {"name": "price_2", "field": "price", "type": "double"}
        edit_checkpoint(self.table, lambda checkpoint: checkpoint["columns"].append(second))
        self.commit({"price": 10.5}, {"price": 11, "new": 1})
        self.assertEqual(
            rows(self.commit({"price": 0.5}), "price", "price_2"), [(10, None), (None, 10.5), (11, None), (None, 0.5)]
        )


class Cuts(TableTestCase):
    """However records are cut into commits, the table has the same types, and the values that they said."""

    seeds = (2, 3, 4, 5, 7, 9)
    KINDS = [
        lambda chance: chance.choice([chance.randrange(-9, 9)] * 5 + [chance.randrange(99) / 8]),
        lambda chance: chance.choice([7, 7, 7, 0.1, 2**60 + 1, -(2**63), 2**64 - 1]),
        lambda chance: chance.choice(["2026-01-05"] * 4 + ["call back", "2026-01-05T10:00:00Z"]),
        lambda chance: chance.choice(["2026-01-05"] * 4 + ["2026-01-05T10:00:00"]),
        lambda chance: chance.random() < 0.5,
    ]

    def shape(self, chance, depth=0):
        kind = chance.random()
        if depth == 0 or (depth < 3 and kind < 0.2):
            return {f"f{n}": self.shape(chance, depth + 1) for n in range(chance.randint(2, 8 if depth == 0 else 3))}
        return [self.shape(chance, depth + 1)] if depth < 3 and kind < 0.4 else chance.choice(self.KINDS)

    def value(self, chance, shape, empty=0.0):
        """With the probability `empty`, a field has no content, and possibly another shape."""

        def inner(part):
            if chance.random() >= empty:
                return self.value(chance, part, empty)
            return chance.choice([None, [], {}, {"f0": None}, [None] if isinstance(part, list) else []])

        if isinstance(shape, dict):
            names = chance.sample(sorted(shape), chance.randint(1, len(shape)))
            return {name: inner(shape[name]) for name in names}
        if isinstance(shape, list):
            return [inner(shape[0]) for _ in range(chance.randint(1, 3))]
        return shape(chance)

    def assert_says(self, found, said):
        if said in (None, []) or (isinstance(said, dict) and said == dict.fromkeys(said)):
            # Text keeps an empty value as it was written, and a column of another shape has null.
            blank = dict.fromkeys(found) if isinstance(found, dict) else None
            self.assertIn(found, [blank, json.dumps(said, separators=(",", ":"))])
        elif isinstance(said, dict):
            for name in found.keys() | said.keys():
                self.assert_says(found.get(name), said.get(name))
        elif isinstance(said, list):
            for pair in zip(found, said, strict=True):
                self.assert_says(*pair)
        elif isinstance(found, datetime.date):
            self.assertEqual(datetime.datetime.fromisoformat(str(found)), datetime.datetime.fromisoformat(said))
        else:
            self.assertEqual(found, Decimal(str(said)) if isinstance(found, Decimal) else said)

    def stored(self, table):
        """The rows of the files, without their nulls. Unlike pyiceberg, this tells every empty list from null."""

        def pruned(value):
            if isinstance(value, dict):
                return {name: pruned(each) for name, each in value.items() if each is not None}
            return [pruned(each) for each in value] if isinstance(value, list) else value

        files = [pyarrow.parquet.read_table(file.file_path.removeprefix("file://")) for file in data_files(table)]
        return {row["offset"]: pruned(row | {"timestamp": None}) for file in files for row in file.to_pylist()}

    def test_values_do_not_depend_on_commits(self):
        compared = 0
        for seed in self.seeds:
            chance = random.Random(seed)
            shape = self.shape(chance)
            records = [self.value(chance, shape, 0.6 / (1 + n) if seed % 2 else 0) for n in range(16)]
            results = []
            for cuts in ([], sorted(chance.sample(range(1, 16), 2)), [1, 2, 3, 5, 8]):
                stream, self.table = f"s{seed}-{len(cuts)}", self.tmp / f"t{seed}-{len(cuts)}"
                self.create(stream)
                for first, end in zip([0, *cuts], [*cuts, 16], strict=True):
                    self.append(records[first:end], stream)
                    self.export("--value", "json", stream=stream)
                table = load(self.table)
                found = [{name: nulled(row[name]) for name in row if name not in FIXED} for row in rows(table)]
                leaves = [name for name in value_columns(table) if table.schema().find_type(name).is_primitive]
                types = dict(zip(leaves, types_of(table, *leaves), strict=True))
                results.append((types, found, self.stored(table)))
                self.assertEqual(results[-1], results[0], f"seed {seed}, cuts {cuts}")
            for row, record in zip(results[0][1], records, strict=True):
                # A field that begins with a time takes no other text.
                if row["parse_error"] is None:
                    self.assert_says(row, record)
                    compared += 1
        self.assertGreater(compared, 8 * len(self.seeds))


class CutsDeep(Cuts):
    seeds = range(100, 300)


class _DeleteManifest(ManifestWriterV2):
    def content(self):
        return ManifestContent.DELETES

    @property
    def _meta(self):
        return super()._meta | {"content": "deletes"}


class WideningBesideEngines(TableTestCase):
    @classmethod
    def setUpClass(cls):
        cls.uri = cls.enterClassContext(tables.rest_catalog_server())

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(S3Proxy(self.uri))
        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        self.name = "w." + self.tmp.name
        self.options = ("--value", "json", "--catalog", self.proxy.endpoint, "--table", self.name)
        self.create()

    def load(self):
        return tables.user_catalog(self.uri).load_table(self.name)

    def commit(self, *records, errors=0, time=JANUARY_1):
        self.append(records, times=[time] * len(records))
        self.assertEqual(self.export(*self.options)["parse_errors"], errors, records)
        return self.load()

    def add_deletes(self, content, columns, **more):
        """pyiceberg writes no delete files of its own. `columns` maps a name and a field ID to values."""
        table = self.load()
        path = self.table / f"data/deletes-{len(table.snapshots())}.parquet"
        fields = [
            pyarrow.field(name, pyarrow.array(values).type, False, {"PARQUET:field_id": str(field_id)})
            for (name, field_id), values in columns.items()
        ]
        deletes = pyarrow.table(list(columns.values()), schema=pyarrow.schema(fields))
        pyarrow.parquet.write_table(deletes, path)
        file = DataFile.from_args(
            content=content,
            file_path=f"file://{path}",
            file_format=FileFormat.PARQUET,
            partition=next(iter(self.entries())).data_file.partition,
            record_count=deletes.num_rows,
            file_size_in_bytes=path.stat().st_size,
            **more,
        )
        file.spec_id = table.spec().spec_id

        def writer(format_version, **arguments):
            return _DeleteManifest(**arguments)

        with (
            mock.patch("pyiceberg.table.update.snapshot.write_manifest", writer),
            table.transaction() as transaction,
            transaction.update_snapshot().fast_append() as append,
        ):
            append.append_data_file(file)

    def entries(self):
        table = self.load()
        manifests = [m for m in table.current_snapshot().manifests(table.io) if m.content == ManifestContent.DATA]
        return [entry for manifest in manifests for entry in manifest.fetch_manifest_entry(table.io)]

    def test_another_engines_columns_files_and_partitions_are_kept(self):
        table = self.commit({"n": 1, "region": "eu", "xs": [1]})
        with table.update_schema() as update:
            update.add_column("comment", StringType())
            update.add_column("ticket", UUIDType())
        with table.update_spec() as update:
            update.remove_field("timestamp_day")
            update.add_identity("region")
        theirs = {
            "partition": 9,
            "offset": 0,
            "n": 2,
            "region": "üs",
            "xs": [2],
            "comment": "kept",
            "ticket": b"\xf0" * 16,
        }
        plain = [
            field.with_type(pyarrow.binary(16)) if field.name == "ticket" else field
            for field in table.schema().as_arrow()
        ]
        table.append(pyarrow.Table.from_pylist([theirs], pyarrow.schema(plain)).cast(table.schema().as_arrow()))
        table = self.commit({"n": 2.5, "xs": [0.5]})
        self.assertEqual(rows(table, "n", "xs", "comment"), [(1, [1], None), (2.5, [0.5], None), (2, [2], "kept")])
        self.assertEqual(rows(table, "ticket")[2][0].bytes, b"\xf0" * 16)
        self.assertEqual(rows(table, "n", row_filter="region = 'üs'"), [(2,)])
        self.assertIn(["üs"], [list(file.partition) for file in data_files(table)])

    def test_columns_that_another_engine_renamed_keep_their_values(self):
        with self.commit({"n": 1, "a": "a", "b": "b", "legs": [{"km": 1}], "old": 1}).update_schema() as update:
            for old, new in (("n", "total"), ("legs.km", "far"), ("timestamp", "at"), ("a", "c"), ("old", "new")):
                update.rename_column(old, new)
        with self.load().update_schema() as update:
            update.rename_column("b", "a")
            update.add_column("old", StringType())
        names = self.load().schema().column_names
        table = self.commit({"n": 2, "a": "a", "b": "b", "legs": [{"km": 2}], "old": 2})
        self.assertEqual(table.schema().column_names, names)
        # They are also widened under their new names, which a new field cannot take.
        self.commit({"n": 2.5, "legs": [{"km": 0.5}], "total": "other"})
        table = self.commit({"total": "again"})
        self.assertEqual(set(table.schema().column_names) ^ set(names), {"total_2"})
        self.assertEqual(
            [nulled(list(row)) for row in rows(table, "total", "c", "a", "legs", "new", "old", "total_2")],
            [
                [1, "a", "b", [{"far": 1}], 1, None, None],
                [2, "a", "b", [{"far": 2}], 2, None, None],
                [2.5, None, None, [{"far": 0.5}], None, None, "other"],
                [None, None, None, None, None, None, "again"],
            ],
        )
        self.assertEqual(len(rows(table, row_filter="at = '2024-01-01T00:00:00+00:00'")), 4)
        self.assertEqual(len(table.specs()), 1)

    def test_an_empty_value_fits_another_engines_column(self):
        with self.commit({"n": 1}).update_schema() as update:
            update.add_column("xs", ListType(1, LongType(), element_required=False))
            update.add_column("box", StructType(NestedField(1, "a", LongType()), NestedField(2, "b", StringType())))
        self.commit({"xs": [], "box": {}})
        found = rows(self.commit({"xs": [1], "box": {"b": 2}}), "xs", "box")
        self.assertEqual(found[1:], [([], {"a": None, "b": None}), ([1], {"a": None, "b": "2"})])

    def test_deleted_rows_stay_deleted(self):
        table = self.commit(*({"n": n} for n in range(5000)))
        [file] = data_files(table)
        gone = [0, 7, 8, 4095, 4096, 4999]
        columns = {("file_path", 2147483546): [file.file_path] * len(gone), ("pos", 2147483545): gone}
        self.add_deletes(DataFileContent.POSITION_DELETES, columns)
        expected = [(n,) for n in range(5000) if n not in gone]
        self.assertEqual(rows(self.load(), "n"), expected)
        self.assertEqual(rows(self.commit({"n": 0.5}), "n"), [*expected, (0.5,)])

    def test_equality_deletes_still_apply_and_keep_their_column(self):
        table = self.commit({"id": 1, "n": 1})
        field_id = table.schema().find_field("id").field_id
        self.add_deletes(DataFileContent.EQUALITY_DELETES, {("id", field_id): [1]}, equality_ids=[field_id])
        table = self.commit({"id": 1.5, "n": 1.5}, errors=1, time=JANUARY_1 + DAY)
        self.assertEqual(types_of(table, "id", "n"), ["long", "double"])
        # The rewritten file is still older than the deletes, which are number 2.
        self.assertEqual(sorted(entry.sequence_number for entry in self.entries()), [1, 4])

    def test_a_partition_column_keeps_its_type(self):
        with self.commit({"shard": 1}).update_spec() as update:
            update.add_identity("shard")
        table = self.commit({"shard": 1.5}, errors=1)
        self.assertEqual(rows(table, "shard", "raw_value"), [(1, None), (None, b'{"shard": 1.5}')])

    def test_a_rollback_to_before_the_change_is_converted_again(self):
        first = self.commit({"n": 1}).current_snapshot().snapshot_id
        self.commit({"n": 1.5})
        self.commit({"n": 2**60 + 1}).manage_snapshots().rollback_to_snapshot(first).commit()
        self.assertEqual(rows(self.commit({"n": 4}), "n"), [(1,), (1.5,), (2**60 + 1,), (4,)])

    def test_the_switch_survives_lost_responses_and_other_commits(self):
        self.commit({"a": 1, "b": 1, "c": 1})
        for name, action, fields in (("a", "drop_response", {}), ("b", "respond", {"status": 503})):
            self.proxy.add_fault(action, method="POST", contains="/tables", count=1, **fields)
            self.commit({name: 0.5}, time=JANUARY_1 + DAY)
        self.append([{"c": 0.5}])
        self.proxy.reset()
        self.proxy.add_fault("hold", method="POST", contains="/tables", count=1)
        exporter = self.start("export", "s", self.table, "--iceberg", "--json", *self.options)
        wait_until(lambda: self.proxy.stats().get("held"))
        table = self.load()
        self.assertEqual((types_of(table, "c"), len(rows(table))), (["long"], 3))
        table.delete("offset = 0")
        self.proxy.release()
        self.assertEqual(json.loads(exporter.stdout.read())["records"], 1)
        self.assertEqual(rows(self.load(), "a", "b", "c"), [(0.5, None, None), (None, 0.5, None), (None, None, 0.5)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
