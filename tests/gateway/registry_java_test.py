"""What Confluent's Java serializers and Connect's converters rely on. Texts "as Java prints them" are in its order."""

import base64
import hashlib
import json
import re
import subprocess
import unittest
import uuid
from decimal import Decimal

from testlib.kafka import wire
from testlib.kafka.accounts import PASSWORD, acl, credential, must
from testlib.kafka.registry_client import RegistryTestCase, body, record, reference
from testlib.launcher import LAKESTREAM

import pyarrow.parquet
from google.protobuf import descriptor_pb2, descriptor_pool, text_format

P3 = 'syntax = "proto3";\n'
NESTED = "message Paid { int64 cents = 1; } message Refunded { int64 back = 1; string why = 2; }"
EVENTS = P3 + "message Events { map<string, string> tags = 1; " + NESTED + " }"
ENTRY = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"
EVENTS_SPELLED_OUT = P3 + "message Events { repeated .Events.TagsEntry tags = 1; " + ENTRY + NESTED + " }"
EVENTS_COMPILED = """name: "events.proto" syntax: "proto3" message_type { name: "Events"
    field { name: "tags" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".Events.TagsEntry" }
    nested_type { name: "TagsEntry" options { map_entry: true }
      field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type: TYPE_STRING } }
    nested_type { name: "Paid" field { name: "cents" number: 1 type: TYPE_INT64 } }
    nested_type { name: "Refunded"
      field { name: "back" number: 1 type: TYPE_INT64 } field { name: "why" number: 2 type: TYPE_STRING } } }"""
A = record(("a", "int"))
MONEY = P3 + "message Money { int64 cents = 1; }"
ORDER = P3 + 'import "money.proto"; message Order { Money total = 1; }'
USES_MONEY = [reference("money.proto", "money.proto")]


def descriptor(text):
    return base64.b64encode(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString()).decode()


def frame(number, rest):
    return number.to_bytes(5, "big") + rest


def encoded(data):
    return base64.b64encode(data).decode()


class JavaTestCase(RegistryTestCase):
    def setUp(self):
        super().setUp()
        self.g = self.gateway()
        self.r = self.registry(self.g)

    def look_up(self, subject, schema, kind="AVRO", query="", **members):
        answer = self.r.call("POST", f"/subjects/{subject}{query}", body(schema, kind, **members))
        return answer if isinstance(answer, str) else answer["id"]

    def append(self, topic, records):
        """A record is its value, or the members of its JSON."""
        lines = [r if isinstance(r, dict) else {"value_base64": encoded(r)} for r in records]
        self.g.run("stream", "create", topic)
        self.g.run("append", topic, "--format", "json", input="\n".join(map(json.dumps, lines)))

    def printed(self, topic, part="value"):
        lines = self.g.run("read", topic, "--decode", "--format", "json").stdout.splitlines()
        return [json.loads(line, parse_float=Decimal).get(part) for line in lines]

    def exported(self, topic, *columns):
        self.g.run("export", topic, self.tmp / topic, "--value", "schema")
        return [[row[c] for c in columns] for row in pyarrow.parquet.read_table(self.tmp / topic).to_pylist()]

    def serialized(self, number):
        text = self.r.get(f"/schemas/ids/{number}?format=serialized")["schema"]
        return descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text))


class RegistryMeanings(JavaTestCase):
    def declared(self, number):
        return re.findall(r"message (\w+)", self.r.get(f"/schemas/ids/{number}")["schema"])[1:]

    def test_an_index_names_the_message_that_its_producer_counted(self):
        file = self.r.register("t-value", EVENTS, "PROTOBUF")
        compiled = self.r.register("t-value", descriptor(EVENTS_COMPILED), "PROTOBUF")
        self.assertEqual([file, compiled, self.r.register("t-value", EVENTS_SPELLED_OUT, "PROTOBUF")], [1, 2, 2])
        self.assertEqual(self.r.register("other", EVENTS_SPELLED_OUT, "PROTOBUF"), 2)
        self.assertEqual(
            [self.declared(1), self.declared(2)], [["Paid", "Refunded"], ["TagsEntry", "Paid", "Refunded"]]
        )
        nested = [[m.name for m in self.serialized(n).message_type[0].nested_type] for n in (1, 2)]
        self.assertEqual(nested, [["Paid", "Refunded", "TagsEntry"], ["TagsEntry", "Paid", "Refunded"]])

        paid, refunded = {"cents": 7}, {"back": 7, "why": ""}
        cases = [(file, 0, b"", paid), (file, 1, b"", refunded), (compiled, 1, b"", paid), (compiled, 2, b"", refunded)]
        # These can only have been counted the other way.
        cases += [(file, 2, b"", refunded), (compiled, 0, b"", paid), (compiled, 1, b"\x12\x00", refunded)]
        self.append("t", [frame(n, bytes([4, 0, 2 * index]) + b"\x08\x07" + more) for n, index, more, _ in cases])
        self.assertEqual(self.printed("t"), [case[3] for case in cases])

    def test_java_skips_map_entries_when_it_normalizes_and_python_does_not(self):
        def register(subject, text, query):
            return self.r.call("POST", f"/subjects/{subject}/versions{query}", body(text, "PROTOBUF"))["id"]

        self.assertEqual(self.declared(register("java", EVENTS_SPELLED_OUT, "?normalize=true")), ["Paid", "Refunded"])
        self.assertEqual(self.look_up("java", EVENTS_SPELLED_OUT, "PROTOBUF", "?normalize=true"), 1)
        self.assertEqual(self.look_up("java", EVENTS_SPELLED_OUT, "PROTOBUF"), "error 40403")
        self.assertIn("TagsEntry", self.declared(register("python", descriptor(EVENTS_COMPILED), "?normalize=true")))
        # Java's own name for an entry.
        dynamic = EVENTS_SPELLED_OUT.replace("TagsEntry", "tagsEntry")
        self.assertEqual(register("java", dynamic, "?normalize=true"), 1)
        self.r.put("/config", normalize=True)
        self.assertIn("TagsEntry", self.declared(register("unaware", EVENTS_SPELLED_OUT, "")))

    def test_a_file_of_one_public_import_stands_for_that_file(self):
        self.r.register("money.proto", MONEY, "PROTOBUF")
        wrapper = self.r.register("t-value", P3 + 'import public "money.proto";', "PROTOBUF", references=USES_MONEY)
        self.append("t", [frame(wrapper, b"\0\x08\x07")])
        self.assertEqual(self.printed("t"), [{"cents": 7}])

    def test_the_first_reference_of_a_name_wins(self):
        self.r.put("/config", compatibility="NONE")
        for symbols in (["EUR", "USD"], ["CHF", "EUR", "USD"]):
            self.r.register("cur", {"type": "enum", "name": "Cur", "symbols": symbols})
        self.r.register("line", record(("x", "Cur"), name="Line"), references=[reference("Cur", "cur", 1)])
        order, both = record(("v", "Cur"), ("line", "Line")), [reference("Cur", "cur", 2), reference("Line", "line")]
        ids = [self.r.register("t-value", order, references=listed) for listed in (both, both[::-1])]
        for text in (MONEY, MONEY.replace("}", "string unit = 2; }")):
            self.r.register("money.proto", text, "PROTOBUF")
        self.r.register("order.proto", ORDER, "PROTOBUF", references=USES_MONEY)
        text = P3 + 'import "money.proto"; import "order.proto"; message Cart { Order order = 1; }'
        both = [reference("money.proto", "money.proto", 2), reference("order.proto", "order.proto")]
        cart = self.r.register("t-value", text, "PROTOBUF", references=both)
        self.append("t", [*(frame(n, b"\2\2") for n in ids), frame(cart, b"\0\x0a\x05\x0a\x03\x12\x01x")])
        avro = [{"v": symbol, "line": {"x": symbol}} for symbol in ("EUR", "USD")]
        self.assertEqual(self.printed("t"), [*avro, {"order": {"total": {"cents": 0, "unit": "x"}}}])

    def test_references_that_share_a_name_may_define_different_types(self):
        self.r.register("a", record(name="A"))
        self.r.register("b", record(name="B"))
        self.assertEqual(self.r.register("s", ["A", "B"], references=[reference("x", "a"), reference("x", "b")]), 3)

    def test_a_key_is_decoded_only_by_a_subject_that_can_be_its_own(self):
        subjects = ("other-key", "t-key", "acme.Key")
        other, own, shared = (self.r.register(s, record(("id", "long"), name=f"K{i}")) for i, s in enumerate(subjects))
        keys = [frame(n, rest) for rest in (b"\x80\x80\x01", b"\x02") for n in (other, own, shared)]
        self.append("t", [{"key_base64": encoded(key), "value": "v"} for key in keys])
        decoded = [key if isinstance(key, dict) else None for key in self.printed("t", "key")]
        self.assertEqual(decoded, [None, {"id": 8192}, None, None, {"id": 1}, {"id": 1}])

    def test_decimals_of_more_than_38_digits(self):
        price = {"type": "bytes", "logicalType": "decimal", "precision": 64, "scale": 2}
        number = self.r.register("t-value", record(("price", price)))
        unscaled = [1234, -5, 0, -(2**64), 10**63 + 1]
        self.append("t", [frame(number, b"\x3c" + n.to_bytes(30, "big", signed=True)) for n in unscaled])
        prices = [Decimal(f"{n}e-2") for n in unscaled]
        self.assertEqual(self.printed("t"), [{"price": p} for p in prices])
        rows = self.exported("t", "price", "parse_error")
        self.assertEqual([(row[0], bool(row[1])) for row in rows], [*((p, False) for p in prices[:4]), (None, True)])

    def test_guids_in_headers(self):
        def header(name, guid, indexes=b""):
            return {"key": f"__{name}_schema_id", "value_base64": encoded(b"\1" + uuid.UUID(guid).bytes + indexes)}

        self.r.put("/config", compatibility="NONE")
        schemas = [(A, "AVRO"), (P3 + "message N {} message M { int32 a = 1; }", "PROTOBUF")]
        schemas.append(({"properties": {"a": {"type": "integer"}}}, "JSON"))
        avro, protobuf, plain = (self.r.call("POST", "/subjects/t-value/versions", body(*s))["guid"] for s in schemas)
        text = json.dumps(A, separators=(",", ":"))
        self.assertEqual(avro, str(uuid.UUID(bytes=hashlib.md5(text.encode()).digest())))
        self.assertEqual(self.r.get(f"/schemas/guids/{avro}"), {"guid": avro, "schema": text})
        self.assertEqual(self.r.get(f"/schemas/guids/{plain}/ids"), [{"context": ".", "id": 3}])
        self.assertEqual([self.r.get(f"/schemas/guids/{g}") for g in (uuid.UUID(int=1), "x")], ["error 40403"] * 2)

        parts = [(b"\2", avro, b""), (b"\x08\2", protobuf, b"\2\2"), (b'{"a":3}', plain, b"")]
        records = [{"value_base64": encoded(v), "headers": [header("value", g, i)]} for v, g, i in parts]
        records.append({"value_base64": encoded(frame(1, b"\x08")), "key": "\n", "headers": [header("key", avro)]})
        self.append("t", records)
        self.assertEqual(self.printed("t"), [{"a": n} for n in (1, 2, 3, 4)])
        self.assertEqual(self.printed("t", "key")[3], {"a": 5})
        self.assertEqual(self.exported("t", "a", "parse_error"), [[n, None] for n in (1, 2, 3, 4)])

    def test_an_export_takes_its_columns_from_headers(self):
        guid = self.r.call("POST", "/subjects/t-value/versions", body(A))["guid"]
        header = {"key": "__value_schema_id", "value_base64": encoded(b"\1" + uuid.UUID(guid).bytes)}
        self.append("t", [{"value": value, "headers": [header]} for value in ("\2", "\2\2")])
        self.assertEqual(self.exported("t", "a", "raw_value"), [[1, None], [None, b"\2\2"]])

    def test_a_record_without_fields_gets_a_row(self):
        self.append("t", [frame(self.r.register("t-value", record()), b"")])
        self.assertEqual(self.exported("t", "offset", "parse_error"), [[0, None]])


def proto(text):
    return P3 + "package p; " + text


def field(**members):
    return {"type": "record", "name": "R", "fields": [{"name": "f", "type": "double", **members}]}


class RegistryLookups(JavaTestCase):
    def test_a_schema_is_found_as_java_prints_it(self):
        inner = record(name="S")
        pairs = [
            (
                "AVRO",
                record(("x", {**inner, "namespace": "a"}), name="a.R"),
                {**record(("x", inner)), "namespace": "a"},
            ),
            ("AVRO", record(("x", inner), ("y", "a.S"), name="a.R"), record(("x", inner), ("y", "S"), name="a.R")),
            ("AVRO", {**record(name="a.R"), "aliases": ["a.Q", "P"]}, {**record(name="a.R"), "aliases": ["P", "Q"]}),
            ("AVRO", field(order="ascending", aliases=[], doc=None), field()),
            ("AVRO", field(type={"type": "string", "doc": "d", "name": "n"}), field(type="string")),
            ("AVRO", field(default="1.50"), field(default=1.5)),
            ("AVRO", field(default=0.0001), json.dumps(field(default=0.0001)).replace("0.0001", "1.0E-4")),
            ("AVRO", json.dumps(field(default=7)).replace("7", "1e999"), field(default="Infinity")),
            ("AVRO", field(default="-1e999"), field(default="-Infinity")),
            ("AVRO", json.dumps(field(default=7)).replace("7", "1e-999"), field(default=0.0)),
            ("JSON", {"$ref": "#/$defs/a", "definitions": {"a": {}}}, {"definitions": {"a": {}}, "$ref": "#/$defs/a"}),
            ("JSON", '{"minimum":0.00000010,"maximum":1e3}', '{"minimum":1.0E-7,"maximum":1E+3}'),
        ]
        pairs += [
            ("PROTOBUF", proto(registered), proto(printed))
            for registered, printed in [
                (
                    "message M { string a = 1; oneof o { string b = 2; } int64 c = 3; }",
                    "message M { string a = 1; int64 c = 3; oneof o { string b = 2; } }",
                ),
                (
                    "message M { message N {} map<string, N> m = 1; }",
                    "message M { map<string, N> m = 1; message N {} }",
                ),
                (
                    "message M { map<string, string> tags = 1; }",
                    "message M { repeated .p.M.TagsEntry tags = 1; " + ENTRY + " }",
                ),
                (
                    'import public "google/type/date.proto"; import "google/type/money.proto"; message M {}',
                    'import "google/type/money.proto"; import public "google/type/date.proto"; message M {}',
                ),
                (
                    "message M { int32 a = 1 [json_name = 'x', (o) = { k: 1 k: 2 s { t: 'a' 'b' } }]; }",
                    'message M { int32 a = 1 [(o) = { k: [1, 2], s: { t: "ab" } }, json_name = "x"]; }',
                ),
                ("option (o) = { (c): 2, (d.e).(f): 3 };", "option (o) = { c: 2, d.e.f: 3 };"),
                (
                    "option (o).a = 0x10; option (o).b = 1.0; enum E { Z = 0; }",
                    "option (o) = {a: 16, b: 1}; enum E { Z = 0; }",
                ),
            ]
        ]
        for i, (kind, registered, printed) in enumerate(pairs):
            number = self.r.register(f"s{i}", registered, kind)
            found = [self.look_up(f"s{i}", printed, kind), self.r.register(f"s{i}", printed, kind)]
            self.assertEqual((found, self.r.get(f"/subjects/s{i}/versions")), ([number] * 2, [1]), printed)

    def test_different_schemas_stay_apart(self):
        pairs = [
            ("AVRO", field(doc="a"), field(doc="b")),
            ("AVRO", field(default=0.1), field(default=0.01)),
            ("AVRO", field(default="1e999"), field(default="-1e999")),
            ("AVRO", field(order="descending"), field()),
            ("AVRO", field(type={"type": "string", "avro.java.string": "String"}), field(type="string")),
            ("AVRO", record(name="a.R"), record(name="b.R")),
            ("JSON", '{"minimum":0.10000000000000000001}', '{"minimum":0.1}'),
            ("PROTOBUF", proto("message M {} message N {}"), proto("message N {} message M {}")),
            ("PROTOBUF", proto("option (o) = { k: [1, 2] };"), proto("option (o) = { k: [2, 1] };")),
            ("PROTOBUF", proto("message M { optional int32 a = 1; }"), proto("message M { int32 a = 1; }")),
        ]
        for i, (kind, registered, other) in enumerate(pairs):
            self.r.register(f"s{i}", registered, kind)
            self.assertEqual(self.look_up(f"s{i}", other, kind, "?normalize=true"), "error 40403", other)

    def test_avro_is_found_with_its_references_inlined(self):
        leaf = record(("y", "int"), name="a.S")
        self.r.register("leaf", leaf)
        self.r.register("s", record(("x", "a.S"), ("z", "a.S")), references=[reference("a.S", "leaf")])
        inlined = record(("x", leaf), ("z", "a.S"))
        self.assertEqual([self.look_up("s", inlined), self.r.register("s", inlined)], [2, 2])
        self.assertEqual(self.look_up("s", record(("x", {**leaf, "doc": "d"}), ("z", "a.S"))), "error 40403")

    def test_normalize(self):
        first, second, third = "string a = 1;", "int32 b = 2;", "bool c = 3;"
        texts = [proto(f"message M {{ {a} {b} {c} }}") for a, b, c in [(second, first, third), (third, second, first)]]
        self.assertEqual(self.r.register("s", texts[0], "PROTOBUF"), 1)
        found = [self.look_up("s", texts[1], "PROTOBUF", query) for query in ("", "?normalize=true")]
        self.assertEqual(found, ["error 40403", 1])
        self.assertEqual(self.r.put("/config", normalize=True), {"normalize": True})
        self.assertEqual(self.r.get("/config"), {"compatibilityLevel": "BACKWARD", "normalize": True})
        self.assertEqual(self.look_up("s", texts[1], "PROTOBUF"), 1)
        number = self.r.register("sorted", texts[1], "PROTOBUF")
        self.assertEqual([f.name for f in self.serialized(number).message_type[0].field], ["a", "b", "c"])
        self.r.put("/config/s", normalize=False)
        self.assertEqual(self.look_up("s", texts[1], "PROTOBUF"), "error 40403")

    def test_the_text_of_a_descriptor_keeps_its_options_and_is_found(self):
        text = """syntax = "proto2"; package p; import "confluent/meta.proto"; option java_package = "x";
            message M { reserved 5, 9 to 11; reserved "old"; extensions 100 to max;
              optional string s = 1 [default = "a\\"\\n", (confluent.field_meta) = { tags: ["PII", "X"] }];
              oneof o { bytes b = 2 [default = "\\377"]; } required E e = 3 [default = B, json_name = "z"];
              repeated double d = 4 [packed = true]; enum E { A = 0; B = -1 [deprecated = true]; } }
            extend M { optional int32 more = 100; }
            service S { rpc Call (stream M) returns (M) { option deprecated = true; } }"""
        compiled = encoded(self.serialized(self.r.register("file", text, "PROTOBUF")).SerializeToString())
        self.r.delete("/subjects/file")
        self.r.delete("/subjects/file?permanent=true")
        number = self.r.register("s", compiled, "PROTOBUF")
        printed = self.r.get(f"/schemas/ids/{number}")["schema"]
        self.assertIn('(confluent.field_meta) = { tags: ["PII", "X"] }', printed)
        self.assertEqual([self.look_up("s", spelling, "PROTOBUF") for spelling in (text, printed)], [number] * 2)

    def test_metadata_is_kept_and_inherited(self):
        owner = {"properties": {"owner": "payments"}, "tags": {"R.a": ["PII"]}}
        wider = record(("a", "long"))
        self.assertEqual([self.r.register("s", A), self.r.register("s", A, metadata=owner)], [1, 2])
        self.assertEqual([self.r.register("s", wider), self.r.register("s", wider), self.look_up("s", wider)], [3] * 3)
        self.assertEqual([self.look_up("s", A), self.look_up("s", A, metadata=owner)], [1, 2])
        self.assertEqual([self.r.register("s", wider, metadata={}), self.r.register("t", wider)], [4, 4])
        self.assertEqual(
            [v.get("metadata") for v in self.r.get("/schemas?subjectPrefix=s")], [None, owner, owner, None]
        )
        self.assertEqual(self.r.register("s", A, metadata={"tags": {"a": 1}}), "error 42201")

    def test_the_clusters_id(self):
        cluster = self.enterContext(wire.Connection(self.g.address)).call("Metadata", 12, topics=[]).cluster_id
        self.assertEqual(self.r.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"], cluster)


class RegistryImports(JavaTestCase):
    def test_protobuf_that_only_protoc_refuses(self):
        for i, text in enumerate(
            [
                'message M { int32 a = 1 [(confluent.field_meta) = { params: [{ key: "k", value: "int16" }] }]; }',
                "message M { int32 a = 1 [debug_redact = true, deprecated = true]; map<int32, M> m = 2; }",
                'import "validate/validate.proto"; message M { int32 a = 1 [(validate.rules).int32.gt = 0]; }',
                "message M { option (list) = [1, { k: [2] }]; int32 a = 1; int32 A = 2; }",
                "message M { int32 a = 1; google.protobuf.Timestamp unimported = 2; }",
                "message M { int32 a = 1; reserved " + ",".join("7" * 20_000) + "; }",
            ]
        ):
            self.assertEqual(self.r.register(f"s{i}", P3 + text, "PROTOBUF"), i + 1, self.r.message)
        self.append("t", [frame(n, b"\0\x08\x07") for n in range(1, 7)])
        self.assertEqual([value["a"] for value in self.printed("t")], [7] * 6)
        message = descriptor_pool.DescriptorPool().Add(self.serialized(2)).message_types_by_name["M"]
        self.assertTrue(message.fields[0].GetOptions().deprecated)
        self.assertTrue(message.fields[1].message_type.GetOptions().map_entry)

    def test_protobuf_that_only_javas_parser_reads(self):
        cases = [
            ("package my-company.1st; message M { int32 a = 1; M first-child = 2; }", None),
            (r'message M { int32 a = 1 [(rule) = "^\d+"]; }', 'message M { int32 a = 1 [(rule) = "^d+"]; }'),
            ("message M { int32 a = 1 [(v) = a.B, (w) = { x: -inf y: 1.2.3 z-z: 5s }]; }", None),
            ('message M { int32 a = 1 [default = "5"]; }', "message M { int32 a = 1 [default = 5]; }"),
            ('message M { int32 a = 1; reserved 2, "b"; oneof o { map<string, M> m = 3; } }', None),
            ("/* /* */ import a.proto; message M { int32 a = 1; }", 'import "a.proto"; message M { int32 a = 1; }'),
            ("message M { int32 a = 1; } enum E { option allow_alias = true; A = 0; } extend M {}", None),
        ]
        for i, (text, printed) in enumerate(cases):
            self.assertEqual(self.r.register(f"s{i}", P3 + text, "PROTOBUF"), i + 1, self.r.message)
            self.assertEqual(self.look_up(f"s{i}", P3 + (printed or text.replace(" ", "\n")), "PROTOBUF"), i + 1)
        self.append("t", [frame(i + 1, b"\0\x08\x07") for i in range(len(cases))])
        self.assertEqual([value["a"] for value in self.printed("t")], [7] * len(cases))
        self.assertEqual(self.look_up("s2", P3 + cases[2][0].replace("a.B", "a.C"), "PROTOBUF"), "error 40403")

    def test_a_large_file_means_what_a_small_one_does(self):
        options = 'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { double o = 5000; }'
        padding = "message Padding {" + "".join(f"int32 f{i} = {i};" for i in range(1, 11_000)) + "}"
        fields = ["int32 a = 8 [(o) = -1.5];", "int32 a = 8 [(o) = 0x10];", "int32 a = 010;", "optional.int a = 8;"]
        for i, text in enumerate(fields):
            small = P3 + options + "message M { " + text + " } enum int { A = 0; }"
            numbers = [
                self.r.register(f"{name}{i}", small + rest, "PROTOBUF") for name, rest in [("s", ""), ("l", padding)]
            ]
            messages = [self.serialized(number).message_type[0] for number in numbers]
            self.assertEqual(messages[0].SerializeToString(), messages[1].SerializeToString(), text)
            self.append(f"t{i}", [frame(number, b"\0\x40\x07") for number in numbers])
            self.assertEqual([int(value["a"]) for value in self.printed(f"t{i}")], [7, 7], text)

    def test_a_schema_near_the_limits_is_found_at_once(self):
        large = {**record(), "x": [0.5] * 240_000}
        self.assertEqual(self.r.register("s", json.dumps(large, separators=(",", ":"))), 1)
        self.r = self.registry(self.gateway(deployment=self.g.deployment))
        self.assertEqual(self.look_up("s", json.dumps(large, separators=(",", ":"))), 1)

    def test_a_request_to_edit_tags_is_refused(self):
        tags = [{"schemaEntity": {"entityPath": "R.a", "entityType": "sr_field"}, "tags": ["PII"]}]
        answers = [self.r.register("s", A, schemaTagsToAdd=edit) for edit in (tags, [])]
        self.assertEqual(answers, ["error 42201", 1])

    def test_json_that_only_java_reads_is_stored_as_all_can(self):
        def stored(subject, schema, kind="AVRO"):
            return json.loads(self.r.get(f"/schemas/ids/{self.r.register(subject, schema, kind)}")["schema"])

        self.assertEqual(stored("a", '/* " */ {"type": "int", "type": "long"} // end'), {"type": "long"})
        self.assertEqual(stored("b", '{"maximum": 1.79769313486232E+308}', "JSON"), {"maximum": float("inf")})
        fixed = {"type": "fixed", "name": "F", "size": 1}
        ordered = record(("x", {**fixed, "namespace": "n"}), ("y", "n.F"), ("z", "int"))
        for i, (x, y) in enumerate([("F", fixed), (fixed, fixed)]):
            text = record(("x", x), ("y", y), ("z", "int"), name="n.R")
            self.assertEqual(stored(f"c{i}", text), {**ordered, "namespace": "n"})
        self.assertEqual(self.r.register("d", record(("x", fixed), ("y", {**fixed, "size": 2}))), "error 42201")

    def test_a_long_check_continues_when_it_is_repeated(self):
        def version(doc, last="int"):
            return {**record(*((f"f{i}", "int") for i in range(10_000)), ("last", last)), "doc": str(doc)}

        self.r.put("/config", compatibility="NONE")
        for i in range(20):
            self.r.register("s", version(i, "int" if i else "long"))
        self.r.put("/config", compatibility="BACKWARD_TRANSITIVE")
        # Only the oldest version rules out "int". A schema that was refused does not make another pass.
        for last, outcome in [("int", "error 409"), ("long", 21), ("int", "error 409")]:
            answers = [self.r.register("s", version("new", last))]
            while answers[-1] == "error 50001" and len(answers) < 20:
                answers.append(self.r.register("s", version("new", last)))
            self.assertEqual(answers[-1], outcome)
            self.assertTrue(len(answers) > 1 or self.r.get("/subjects/s/versions")[-1] == 21)

    def test_a_listing_of_more_descriptors_than_are_cached_ends(self):
        fields = "".join(f"int32 {'f' * 400}{i} = {i};" for i in range(1, 1001))
        for i in range(20):
            self.r.register(f"s{i}", P3 + f"message M{i} {{{fields}}}", "PROTOBUF")
        answers = [self.r.get("/schemas?format=serialized")]
        while answers[-1] == "error 50001" and len(answers) <= 20:
            answers.append(self.r.get("/schemas?format=serialized"))
        self.assertEqual(len(answers[-1]), 20, answers[-1][:1])

    def test_flawed_schemas_can_only_be_imported(self):
        flawed = [(P3 + "message M { Missing a = 1; }", "PROTOBUF"), ({"$ref": "http://localhost/other.json"}, "JSON")]
        flawed += [(P3 + f"message M {{ int32 a = 1; {more} }}", "PROTOBUF") for more in ("bool b = 1;", "bool a = 2;")]
        flawed += [
            ({"properties": {"a": member}}, "JSON") for member in ({"required": True}, {"type": "any"}, "string")
        ]
        self.assertEqual([self.r.register("s", *schema) for schema in flawed], ["error 42201"] * 7)
        self.r.put("/mode", mode="IMPORT")
        self.assertEqual([self.r.register("s", *schema, id=i + 7) for i, schema in enumerate(flawed)], [*range(7, 14)])
        self.append("t", [frame(n, b'{"a":1}') for n in (11, 12, 13)])
        self.assertEqual(self.printed("t"), [{"a": 1}] * 3)

    def test_deep_nesting_and_many_references(self):
        def nested(leaf):
            for level in range(90):
                leaf = record(("f", ["null", leaf]), name=f"R{level}")
            return leaf

        self.assertEqual([self.r.register("deep", nested(leaf)) for leaf in ("int", "long")], [1, 2])
        names = [f"M{i}" for i in range(120)]
        for name in names:
            self.r.register(name, record(name=name))
        self.assertEqual(self.r.register("all", names, references=[reference(name, name) for name in names]), 123)

    def copy(self, source, target, *options):
        command = [LAKESTREAM, "registry", "copy", source.http_url, target.http_url, *options]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def fill(self):
        self.r.put("/mode", mode="IMPORT")
        # The reference has the higher ID and the later name.
        self.r.register("z%2Fmoney", MONEY, "PROTOBUF", id=90, version=3, guid=str(uuid.UUID(int=5)))
        self.r.register("order", ORDER, "PROTOBUF", id=20, references=[reference("money.proto", "z/money", 3)])
        self.r.put("/mode", mode="READWRITE")
        self.r.register("s", A, metadata={"properties": {"owner": "payments"}})
        self.r.register("s", record())
        self.r.register("events", descriptor(EVENTS_COMPILED), "PROTOBUF")
        for path in ("/subjects/s/versions/1", "/subjects/order", "/subjects/z%2Fmoney"):
            self.r.delete(path)
        self.r.put("/config", compatibility="FULL")
        self.r.put("/config/s", compatibility="NONE", normalize=True)
        self.r.put("/mode/s", mode="READONLY")

    def test_one_command_copies_a_registry(self):
        self.fill()
        target = self.gateway(deployment=self.tmp / "target")
        copied = self.registry(target)
        for _ in range(2):
            result = self.copy(self.g, target)
            self.assertEqual(
                (result.returncode, result.stdout), (0, "copied 5 versions of 4 subjects\n"), result.stderr
            )
            for path in ("/schemas?deleted=true", "/config", "/config/s", "/mode", "/mode/s"):
                self.assertEqual(copied.get(path), self.r.get(path), path)
        self.assertEqual(copied.get(f"/schemas/guids/{uuid.UUID(int=5)}")["schema"], MONEY)

    def test_a_copy_names_what_it_left_out(self):
        self.fill()
        target = self.gateway(deployment=self.tmp / "target")
        copied = self.registry(target)
        copied.put("/mode", mode="IMPORT")
        copied.register("earlier", A, id=90)
        result = self.copy(self.g, target)
        self.assertEqual((result.returncode, copied.get("/mode")), (3, {"mode": "IMPORT"}))
        self.assertIn("z/money version 3, ID 90: another schema has the ID 90", result.stderr)
        self.assertIn("order version 1, ID 20: invalid reference", result.stderr)
        self.assertEqual(copied.get("/subjects"), ["earlier", "events", "s"])


class RegistryGrants(RegistryTestCase):
    def test_applications_need_no_cluster_rights(self):
        grants = {
            "app": ["All Topic:orders"],
            "library": ["Write Topic:money.proto", "Read Topic:acme...."],
            "neighbor": ["All Topic:orders-..."],
            "monitor": ["Describe Cluster"],
            "legacy": ["Alter Cluster"],
            "admin": [],
        }
        gateway = self.gateway(
            listeners=("PLAINTEXT", "SASL_PLAINTEXT"), settings={"super.users": "User:ANONYMOUS;User:admin"}
        )
        with wire.Connection(gateway.address) as setup:
            must(setup, "AlterUserScramCredentials", 0, upsertions=[credential(user) for user in grants])
            must(setup, "CreateAcls", 3, creations=[acl(user, text) for user in grants for text in grants[user]])
        app, library, neighbor, monitor, legacy, admin = (self.registry(gateway, user) for user in grants)
        wider = MONEY.replace("}", "string unit = 2; }")
        self.assertEqual([library.register("money.proto", text, "PROTOBUF") for text in (MONEY, wider)], [1, 2])
        self.assertEqual(app.register("orders-value", ORDER, "PROTOBUF", references=USES_MONEY), "error 40301")
        admin.register("order.proto", ORDER, "PROTOBUF", references=USES_MONEY)
        cart = P3 + 'import "order.proto"; message Cart { Order order = 1; }'
        admin.register("orders-value", cart, "PROTOBUF", references=[reference("order.proto", "order.proto")])

        # Version 1 is referenced, indirectly. Version 2 is not.
        self.assertEqual(
            [app.get(p)["schema"] for p in ("/subjects/money.proto/versions/1", "/schemas/ids/1")], [MONEY] * 2
        )
        self.assertEqual(app.register("money.proto", MONEY, "PROTOBUF"), 1)
        self.assertEqual(app.call("POST", "/subjects/money.proto", body(MONEY, "PROTOBUF"))["version"], 1)
        self.assertEqual(app.register("orders-key", ORDER, "PROTOBUF", references=USES_MONEY), 5)
        hidden = admin.get("/schemas/ids/2")["guid"]
        self.assertEqual([app.get("/schemas/ids/2"), app.get(f"/schemas/guids/{hidden}")], ["error 40403"] * 2)
        for answer in [
            *(app.get(f"/subjects/money.proto/versions{rest}") for rest in ("", "/2", "/3", "/latest")),
            *(app.register("money.proto", text, "PROTOBUF") for text in (wider, MONEY + "message New {}")),
            app.call("POST", "/subjects/money.proto", body(wider, "PROTOBUF")),
            app.call("POST", "/compatibility/subjects/money.proto/versions", body(MONEY, "PROTOBUF")),
            app.register("orders-key", ORDER, "PROTOBUF", references=[reference("money.proto", "money.proto", 2)]),
            library.register("acme.Paid", A),
        ]:
            self.assertEqual(answer, "error 40301")

        self.assertEqual([app.register("orders-acme.Paid", A), legacy.register("salaries-Raise", record())], [6, 7])
        for subject in ("acme.Paid", "common-types", "my-types.proto"):
            admin.register(subject, A)
        shared = ["acme.Paid", "common-types", "money.proto", "my-types.proto", "order.proto"]
        for client, subjects in [
            (app, ["orders-acme.Paid", "orders-key", "orders-value"]),
            (library, ["acme.Paid", "money.proto"]),
            (neighbor, []),
            (monitor, shared),
            (legacy, [*shared, "orders-acme.Paid", "salaries-Raise"]),
        ]:
            self.assertEqual(client.get("/subjects"), subjects)
        self.assertEqual(monitor.get("/schemas/ids/7"), "error 40403")

        (self.tmp / "login").write_text(f"admin:{PASSWORD}\n")
        copy = [LAKESTREAM, "registry", "copy", gateway.http_url, self.gateway(deployment=self.tmp / "to").http_url]
        logins = ([], ["--from-credential", self.tmp / "login"])
        results = [subprocess.run([*copy, *login], capture_output=True, check=False) for login in logins]
        self.assertEqual([result.returncode for result in results], [1, 0])


if __name__ == "__main__":
    unittest.main()
