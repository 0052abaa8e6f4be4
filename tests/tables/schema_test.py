"""A table that is typed by the schema registry evolves with its subject."""

import base64
import decimal
import json
import unittest
import uuid

from testlib.kafka import wire
from testlib.kafka.producing import create_topic, produce
from testlib.kafka.registry_client import RegistryTestCase, record
from testlib.tables import load, rows


class SchemaEvolution(RegistryTestCase):
    def test_compatible_changes_evolve_the_table(self):
        def price(precision):
            return "price", {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": 1}

        gateway = self.gateway()
        registry = self.registry(gateway)
        connection = self.enterContext(wire.Connection(gateway.address))
        create_topic(connection, "t")
        inner = [("x", "boolean"), ("y", "bytes", "")]
        for schema, body in [
            (record(("n", "int"), price(2), ("in", record(inner[0], name="In"))), b"\x02\x02\x0f\x01"),
            (
                record(("n", "float"), price(12), ("in", record(*inner, name="In"))),
                b"\0\0\xc0\x3f\x04\x30\x39\0\x02\xff",
            ),
        ]:
            produce(connection, "t", wire.batch([registry.register("t-value", schema).to_bytes(5, "big") + body]))
            gateway.run("export", "t", self.tmp / "table", "--iceberg", "--value", "schema")
        names = ("n", "price", "in", "parse_error")
        self.assertEqual(
            [[row[name] for name in names] for row in rows(load(self.tmp / "table"))],
            [
                [1.0, decimal.Decimal("1.5"), {"x": True, "y": None}, None],
                [1.5, decimal.Decimal("1234.5"), {"x": False, "y": b"\xff"}, None],
            ],
        )

    def test_a_schema_in_a_header_adds_its_columns(self):
        gateway = self.gateway()
        registry = self.registry(gateway)
        gateway.run("stream", "create", "t")
        first = registry.register("t-value", record(("n", "int")))
        guid = registry.get(f"/schemas/ids/{registry.register('other', record(('m', 'int', 0)))}")["guid"]
        header = {"key": "__value_schema_id", "value_base64": base64.b64encode(b"\1" + uuid.UUID(guid).bytes).decode()}
        lines = [{"value": (first.to_bytes(5, "big") + b"\2").decode()}, {"value": "\4", "headers": [header]}]
        for line in lines:
            gateway.run("append", "t", "--format", "json", input=json.dumps(line))
            gateway.run("export", "t", self.tmp / "table", "--iceberg", "--value", "schema")
        found = [(row["n"], row["m"], row["parse_error"]) for row in rows(load(self.tmp / "table"))]
        self.assertEqual(found, [(1, None, None), (None, 2, None)])


if __name__ == "__main__":
    unittest.main()
