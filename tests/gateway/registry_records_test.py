"""Records from real serializers, read by their deserializers, `read --decode` and `export --value schema`."""

import base64
import json
import os
import shutil
import subprocess
import unittest
from datetime import date, datetime, timezone
from decimal import Decimal
from pathlib import Path

from testlib import wheels
from testlib.kafka import wire
from testlib.kafka.producing import create_topic, produce
from testlib.kafka.registry_client import RegistryTestCase, record, reference

import pyarrow.parquet
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

PROGRAMS = Path(__file__).parent / "registry"
VALUE = SerializationContext("t", MessageField.VALUE)
NOON = datetime(2026, 3, 31, 12, 0, 0, 250000, timezone.utc)
FIXED_COLUMNS = ("partition", "offset", "timestamp", "key", "headers", "raw_value")


class RecordsTestCase(RegistryTestCase):
    def setUp(self):
        super().setUp()
        self.g = self.gateway()
        self.r = self.registry(self.g)
        self.client = self.new_client()
        self.connection = self.enterContext(wire.Connection(self.g.address))
        create_topic(self.connection, "t")

    def new_client(self):
        return self.enterContext(SchemaRegistryClient({"url": self.g.http_url}))

    def send(self, values, keys=None):
        produce(self.connection, "t", wire.batch(values, keys=keys))

    def printed(self, *options):
        return [json.loads(line) for line in self.g.run("read", "t", "--decode", *options).stdout.splitlines()]

    def exported(self):
        """The rows, without their null cells and fixed columns."""
        self.g.run("export", "t", self.tmp / "table", "--value", "schema")
        rows = pyarrow.parquet.read_table(self.tmp / "table").to_pylist()
        return [{k: v for k, v in row.items() if v is not None and k not in FIXED_COLUMNS} for row in rows]


class RegistrySerializers(RecordsTestCase):
    def test_avro_with_every_kind_of_type(self):
        self.r.register("place", record(("city", "string"), name="geo.Place"))
        schema = record(
            ("id", "long"),
            ("ratio", "float"),
            ("blob", "bytes"),
            ("state", {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}),
            ("price", {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}),
            ("day", {"type": "int", "logicalType": "date"}),
            ("timestamp", {"type": "long", "logicalType": "timestamp-millis"}),
            ("places", {"type": "array", "items": ["null", "geo.Place"]}),
            ("flags", {"type": "map", "values": "boolean"}),
            ("either", ["null", "int", "string"]),
            ("parent", ["null", record(("up", ["null", "Node"]), name="Node")]),
        )
        same = {"id": -(2**63), "ratio": 0.5, "state": "PAID", "places": [{"city": "Łódź"}, None]}
        price = Decimal("-1234567890123456789012345.67")
        value = {**same, "blob": b"\xff\0", "price": price, "day": date(1969, 7, 20), "timestamp": NOON}
        value |= {"flags": {"a": True}, "either": "x", "parent": {"up": {"up": None}}}
        text = Schema(json.dumps(schema), "AVRO", [SchemaReference("geo.Place", "place", 1)])
        data = AvroSerializer(self.client, text)(value, VALUE)
        self.assertEqual(AvroDeserializer(self.new_client())(data, VALUE), value)
        self.send([data], [AvroSerializer(self.client, '"long"')(7, SerializationContext("t", MessageField.KEY))])

        line = json.loads(self.g.run("read", "t", "--decode", "--format", "json").stdout, parse_float=Decimal)
        self.assertEqual(line["key"], 7)
        texts = {"blob": "/wA=", "day": "1969-07-20", "timestamp": "2026-03-31T12:00:00.250Z"}
        self.assertEqual(line["value"], {**value, **texts, "either": {"string": "x"}})
        row = {**same, "blob": b"\xff\0", "price": price, "day": value["day"], "value_timestamp": NOON}
        row |= {"flags": [{"key": "a", "value": True}], "either": {"int": None, "string": "x"}}
        self.assertEqual(self.exported(), [{**row, "parent": {"up": '{"up":null}'}}])

    def test_every_record_gets_a_row(self):
        def serialize(schema, value):
            return AvroSerializer(self.client, json.dumps(schema))(value, VALUE)

        first = serialize(record(("n", "int"), ("s", "string")), {"n": 1, "s": "a"})
        wider = serialize(record(("n", "double"), ("note", ["null", "string"], None)), {"n": 1.5, "note": "b"})
        self.send([first, None, b"text", first[:-1], first[:-1] + b"\xff", b"\0\0\0\0\x09\x02"])
        rows = [
            {"n": 1, "s": "a"},
            {},
            {"parse_error": "the value does not start with a schema ID"},
            {"parse_error": "the record does not match its Avro schema"},
            {"n": 1, "parse_error": 'field "s" is not valid UTF-8'},
            {"parse_error": "schema 9 is not in the registry"},
        ]
        self.assertEqual(self.exported(), rows)
        # The first run took its columns from the later version too, but not from one that is registered afterwards.
        latest = record(("n", "double"), ("new", ["null", "int"], None))
        self.send([wider, serialize(latest, {"n": 2.5, "new": None}), serialize(latest, {"n": 3.5, "new": 4})])
        rows += [{"n_double": 1.5, "note": "b"}, {"n_double": 2.5}]
        rows += [{"n_double": 3.5, "parse_error": 'field "new" has no column of its type'}]
        self.assertEqual(self.exported(), rows)

        result = self.g.run("read", "t", "--decode", "--format", "json", check=False)
        lines = [json.loads(line) for line in result.stdout.splitlines()]
        self.assertEqual([line.get("value") for line in lines[:3]], [{"n": 1, "s": "a"}, None, "text"])
        self.assertEqual((result.returncode, len(lines)), (1, 9))
        self.assertIn("schema 9 is not in the registry partition=0 offset=5", result.stderr)

    def compile(self, name, text, references=()):
        """Adds a .proto file to Python's pool, in place of protoc."""
        number = self.r.register(name, 'syntax = "proto3"; package shop;' + text, "PROTOBUF", references=references)
        serialized = self.r.get(f"/schemas/ids/{number}?format=serialized")["schema"]
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(serialized))
        file.name = name
        return descriptor_pool.Default().AddSerializedFile(file.SerializeToString())

    def test_protobuf_with_an_import_and_a_nested_message(self):
        self.compile("item.proto", "message Item { string sku = 1; repeated sint32 sizes = 2; }")
        file = self.compile(
            "order.proto",
            """import "item.proto"; import "google/protobuf/timestamp.proto";
            message Unused {}
            message Shop { message Order {
              enum State { NEW = 0; PAID = 1; }
              uint64 order_id = 1; State state = 2; repeated Item items = 3; map<string, double> taxes = 4;
              google.protobuf.Timestamp at = 5; optional int32 rank = 6; oneof pay { string card = 7; bytes token = 8; }
              bool gift = 9 [deprecated = true];
            } }""",
            [reference("item.proto", "item.proto")],
        )
        order = message_factory.GetMessageClass(file.message_types_by_name["Shop"].nested_types_by_name["Order"])
        items = [{"sku": "a", "sizes": [-1, 2]}]
        messages = [
            order(order_id=2**64 - 1, state=1, items=items, taxes={"vat": 0.2}, at=NOON, rank=0, card="c"),
            order(),
        ]
        data = [ProtobufSerializer(order, self.client)(message, VALUE) for message in messages]
        deserialize = ProtobufDeserializer(order, schema_registry_client=self.new_client())
        self.assertEqual([deserialize(each, VALUE) for each in data], messages)
        self.assertIn("uint64 order_id = 1;", self.r.get("/subjects/t-value/versions/1")["schema"])
        self.send(data)

        full = {"order_id": 2**64 - 1, "state": "PAID", "items": items, "rank": 0, "card": "c", "gift": False}
        texts = {"taxes": {"vat": 0.2}, "at": "2026-03-31T12:00:00.250Z", "token": None}
        self.assertEqual(self.printed()[0], full | texts)
        empty = {"order_id": 0, "state": "NEW", "items": [], "taxes": [], "gift": False}
        self.assertEqual(self.exported(), [{**full, "taxes": [{"key": "vat", "value": 0.2}], "at": NOON}, empty])

    def test_json_schema_with_a_reference(self):
        self.r.register("tag", {"type": "object", "properties": {"name": {"type": "string"}}}, "JSON")
        values, data = [], []
        for kind, n in [("integer", 1), ("number", 1.5)]:
            properties = {"n": {"type": kind}, "tags": {"type": "array", "items": {"$ref": "tag.json"}}}
            properties |= {"at": {"type": "string", "format": "date-time"}, "any": {}}
            text = json.dumps({"title": "Event", "type": "object", "properties": properties})
            values.append({"n": n, "tags": [{"name": "a"}], "at": NOON.isoformat(), "any": [1]})
            serialize = JSONSerializer(Schema(text, "JSON", [SchemaReference("tag.json", "tag", 1)]), self.client)
            data.append(serialize(values[-1], VALUE))
        deserialize = JSONDeserializer(None, schema_registry_client=self.new_client())
        self.assertEqual([deserialize(each, VALUE) for each in data], values)
        self.send([*data, serialize({"other": 1}, VALUE)])
        self.assertEqual(self.printed(), [*values, {"other": 1}])
        row = {"tags": [{"name": "a"}], "at": NOON, "any": "[1]"}
        flagged = {"parse_error": 'field "other" is not in the schema'}
        self.assertEqual(self.exported(), [{"n": 1, **row}, {"n_double": 1.5, **row}, flagged])


class RegistryClientsDeep(RecordsTestCase):
    def check(self, command, **options):
        """The program registers schemas of all three types, and prints records that it has also decoded, in hex."""
        output = subprocess.run([*command, self.g.http_url], stdout=subprocess.PIPE, check=True, timeout=900, **options)
        self.send([bytes.fromhex(line) for line in output.stdout.decode().split()])
        expected = [{"n": 1, "s": "avro"}, {"n": 2, "s": "protobuf"}, {"n": 3, "s": "json"}]
        self.assertEqual(self.printed(), expected)
        self.assertEqual(self.exported(), expected)

    def test_kafkajs(self):
        modules = wheels.installed("kafkajs-registry") / "node_modules"
        self.check(["node", PROGRAMS / "kafkajs.cjs"], env={**os.environ, "NODE_PATH": str(modules)})

    def test_franz_go(self):
        module = shutil.copytree(wheels.installed("franz-go-sr"), self.tmp / "module")
        (module / "main").mkdir()
        shutil.copy(PROGRAMS / "franz.go", module / "main")
        self.check(["go", "run", "./main"], cwd=module)


if __name__ == "__main__":
    unittest.main()
