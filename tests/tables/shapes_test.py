"""A field whose struct, list or map gets another shape from a registry's schemas keeps its one column."""

import json
import random
import unittest

from testlib import tables
from testlib.column_cases import TopicColumnsTestCase, avro_record, logical, nulled
from testlib.tables import rows

import pyarrow
from pyiceberg.types import StringType

A = avro_record("A", x="long", id=["null", logical("string", "uuid")])
B = avro_record("B", y="string")
ONE = {"x": 1, "id": None}


def array(items):
    return {"type": "array", "items": items}


def mapping(values):
    return {"type": "map", "values": values}


def present(value):
    """Without the members that are null or empty."""
    if isinstance(value, dict):
        return {name: present(each) for name, each in value.items() if each not in (None, [])}
    return [present(each) for each in value] if isinstance(value, list | tuple) else value


def leaves(value):
    """The scalars in a value, as text. A map's keys are among them, and a struct's names are not."""
    if isinstance(value, dict):
        value = list(value.values())
    elif isinstance(value, str) and value[0] in "[{":
        return leaves(json.loads(value))
    if isinstance(value, list | tuple):
        return [leaf for each in value for leaf in leaves(each) if leaf != "k"]
    return [] if value is None else [str(value)]


class ShapeTestCase(TopicColumnsTestCase):
    def v(self, kind, *values):
        return [self.avro("t-value", avro_record(v=kind), {"v": value}) for value in values]

    def check(self, name, records, expected):
        found = self.both_ways(name, records, "v")
        self.assertEqual([present(value) for (value,) in found], expected)
        self.assertEqual(self.table.schema().as_arrow().names[5:-2], ["v"])


class NestedShapes(ShapeTestCase):
    def test_a_record_that_becomes_a_union_is_its_branch(self):
        old = self.v(["null", A], ONE, None)
        wider = avro_record("A", x="double", id=["null", logical("string", "uuid")])
        new = self.v(["null", B, wider], ("B", {"y": "b"}), ("A", {"x": 0.5, "id": None}))
        before, after = [{"A": {"x": 1}}, None], [{"B": {"y": "b"}}, {"A": {"x": 0.5}}]
        self.check("t", old + new + old, before + after + before)
        self.assertEqual(len(rows(self.table, row_filter="v.A.x = 1")), 2)
        self.check("late", new + old, after + before)

    def test_a_record_that_becomes_a_list_is_its_element(self):
        old, new = self.v(["null", A], None, ONE, None, ONE), self.v(array(A), [ONE, ONE])
        self.topic("nulls", "schema")
        self.feed("nulls", *old)
        self.assertEqual(
            [present(nulled(v)) for (v,) in rows(self.feed("nulls", *new), "v")],
            [None, [{"x": 1}], None, [{"x": 1}], [{"x": 1}, {"x": 1}]],
        )
        old = self.protobuf("p-value", "message M { P v = 1; } message P { int64 n = 1; }", b"\x0a\x02\x08\x05")
        new = self.protobuf("p-value", "message M { repeated Q v = 1; } message Q { int64 n = 1; }", b"\x0a\0" * 2)
        self.check("p", [old, new, old], [[{"n": 5}], [{"n": 0}, {"n": 0}], [{"n": 5}]])

    def test_lists_and_maps_become_branches_and_their_contents_too(self):
        ints, table = self.v(array("int"), [1, 2]), self.v(mapping("int"), {"k": 3})
        union = self.v(["string", array("double")], "s", [0.5])
        self.check(
            "list", ints + union + ints, [{"array": [1, 2]}, {"string": "s"}, {"array": [0.5]}, {"array": [1, 2]}]
        )
        self.check(
            "map", table + self.v(B, {"y": "b"}) + table, [{"map": [["k", 3]]}, {"B": {"y": "b"}}, {"map": [["k", 3]]}]
        )
        one, mixed = self.v(array(["null", A]), [ONE, None, ONE]), self.v(array([A, "string"]), ["s"])
        elements = [{"A": {"x": 1}}, None, {"A": {"x": 1}}]
        self.check("elements", one + mixed + one, [elements, [{"string": "s"}], elements])
        values = table + self.v(mapping(["int", "string"]), {"k": "s"}) + table
        self.check("values", values, [[["k", {"int": 3}]], [["k", {"string": "s"}]], [["k", {"int": 3}]]])

    def test_a_scalar_that_a_union_lacks_gets_a_branch(self):
        number, union = self.v("long", 1), self.v(["string", array("string")], ["a"])
        self.check("t", number + union + number + union, [{"long": 1}, {"array": ["a"]}] * 2)
        self.check("late", union + number, [{"array": ["a"]}, {"long": 1}])

    def test_json_schemas(self):
        record = {"type": "object", "properties": {"a": {"type": "integer"}}}
        old, number, several = (
            self.register("j-value", {"type": "object", "properties": {"v": kind}}, "JSON") + b'{"v":%s}' % value
            for kind, value in ((record, b'{"a":1}'), ({"type": "integer"}, b"2"), (array(record), b'[{"a":3}]'))
        )
        self.check("j", [old, number, old], [{"record": {"a": 1}}, {"long": 2}, {"record": {"a": 1}}])
        self.check("l", [old, several, old], [[{"a": 1}], [{"a": 3}], [{"a": 1}]])

    def test_a_whole_value_that_becomes_a_union_keeps_its_columns(self):
        plain = self.avro("t-value", A, ONE)
        union = [self.avro("t-value", [A, B], value) for value in (("A", {"x": 2, "id": None}), ("B", {"y": "b"}))]
        self.assertEqual(self.both_ways("t", [plain, *union], "x", "B"), [(1, None), (2, None), (None, {"y": "b"})])
        self.assertNotIn("A", self.table.schema().column_names)
        found = self.both_ways("late", [*union, plain], "A")
        self.assertEqual(present(found), [[{"x": 2}], [None], [{"x": 1}]])
        self.assertNotIn("x", self.table.schema().column_names)

    def test_a_column_that_cannot_move_reports_the_other_shape(self):
        old, new = self.v(A, ONE), self.v([A, B], ("B", {"y": "b"}))
        for topic, configs in (("part", {"partitioning": "identity(v.x)"}), ("typed", {"types": "v.x=int64"})):
            self.topic(topic, "schema", **configs)
            for record in old + new + old:
                table = self.feed(topic, record)
            self.assertEqual(rows(table, "v", "raw_value"), [(ONE, None), (None, new[0]), (ONE, None)])

        self.topic("later", "schema")
        self.feed("later", *old)
        self.run_command("stream", "set", "later", "lakestream.table.types=v.x=int64")
        self.server.stop()  # so that it has the new config before the next record
        self.start_gateway()
        self.assertEqual(rows(self.feed("later", *new), "v", "raw_value"), [(ONE, None), (None, new[0])])

    def test_a_rebuild_moves_the_rows_that_the_topic_has_lost(self):
        self.topic("t", "schema")
        self.feed("t", *self.v(A, ONE))
        before = rows(self.feed("t", *self.v([B, A], ("B", {"y": "b"})), *self.v(A, ONE)), "v")
        self.assertEqual(present(before), [[{"A": {"x": 1}}], [{"B": {"y": "b"}}], [{"A": {"x": 1}}]])
        for offset in (1, 2):
            self.run_command("trim", "t", "--before", offset)
            self.run_command("table", "rebuild", "t")
            self.assertEqual(rows(self.loaded("t"), "v"), before)
        self.assertEqual(self.findings("--deep"), [])


class ShapesBesideEngines(ShapeTestCase):
    def test_their_columns_move_too_and_a_rollback_stops_the_table(self):
        uri = self.enterContext(tables.rest_catalog_server())
        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        export = ("export", "s", self.table, "--iceberg", "--value", "schema", "--catalog", uri)

        def commit(records, status=0):
            self.feed("s", *records, wait=False)
            return self.run_command(*export, status=status), tables.user_catalog(uri).load_table("default.s")

        self.topic("s", "none")
        _, table = commit(self.v(B, {"y": "ours"}))
        with table.update_schema() as update:
            update.add_column(("v", "note"), StringType())
        with table.update_spec() as update:
            update.remove_field("timestamp_day")
        theirs = {"partition": 9, "offset": 0, "v": {"y": "theirs", "note": "kept"}}
        table.append(pyarrow.Table.from_pylist([theirs], table.schema().as_arrow()))
        before = table.current_snapshot().snapshot_id
        _, table = commit(self.v([B, "long"], 1))
        expected = [[{"B": {"y": "ours"}}], [{"long": 1}], [{"B": {"y": "theirs", "note": "kept"}}]]
        self.assertEqual(present(rows(table, "v")), expected)

        table.manage_snapshots().rollback_to_snapshot(before).commit()
        refusal, table = commit(self.v(B, {"y": "later"}), status=1)
        self.assertIn("make a later snapshot current", refusal.stderr)
        self.assertEqual(table.current_snapshot().snapshot_id, before)


class RandomShapes(ShapeTestCase):
    seeds = range(8)

    def shape(self, rng, depth, in_union=False):
        """Returns a type, and a function that makes a value of it from distinct numbers."""
        kinds = ["long", "string"] + ["A", "B", "array", "map"] * (depth > 0) + ["union"] * (depth > 0 and not in_union)
        kind = rng.choice(kinds)
        if kind in ("long", "string"):
            return kind, lambda: (int if kind == "long" else str)(next(self.numbers))
        if kind == "union":
            branches = {}
            while len(branches) < 2:
                branch, make = self.shape(rng, depth, in_union=True)
                name = branch if isinstance(branch, str) else branch.get("name", branch["type"])
                branches[name] = branch, make
            first = next(iter(branches))
            return [branch for branch, _ in branches.values()], lambda: (first, branches[first][1]())
        inner, make = self.shape(rng, depth - 1)
        if kind == "array":
            return array(inner), lambda: [make(), make()]
        if kind == "map":
            return mapping(inner), lambda: {"k": make()}
        self.records += 1
        return avro_record(f"n{self.records}.{kind}", f=inner), lambda: {"f": make()}

    def test_every_value_is_in_the_one_column_whatever_the_commits(self):
        for seed in self.seeds:
            rng, self.records, self.numbers = random.Random(seed), 0, iter(range(100, 1000))
            shapes = [self.shape(rng, 2) for _ in range(2)]
            records, expected = [], []
            for kind, make in [*shapes, *shapes]:
                first = next(self.numbers)
                records += self.v(kind, make())
                expected.append([str(n) for n in range(first + 1, next(self.numbers))])
            with self.subTest(seed=seed, shapes=[kind for kind, _ in shapes]):
                self.assertEqual([leaves(value) for (value,) in self.both_ways(f"t{seed}", records, "v")], expected)
                self.assertEqual(self.table.schema().as_arrow().names[5:-2], ["v"])


class RandomShapesDeep(RandomShapes):
    seeds = range(8, 120)


if __name__ == "__main__":
    unittest.main(verbosity=2)
