"""Checks every message at every version against Apache Kafka's schemas and kafka-python's codec."""

import base64
import json
import os
import random
import struct
import subprocess
import unittest
import uuid
from pathlib import Path

from testlib.kafka import wire

PROGRAM = os.environ.get("KAFKA_TRANSCODE") or Path(os.environ["LAKESTREAM"]).with_name("kafka-transcode")


def transcode(cases):
    """Returns the codec's versions of each message, and its result for each (message, version, bytes)."""
    lines = "".join(f"{message} {version} ={base64.b64encode(data).decode()}\n" for message, version, data in cases)
    done = subprocess.run([PROGRAM], input=lines, stdout=subprocess.PIPE, text=True, check=True, timeout=300)
    versions, *results = map(json.loads, done.stdout.splitlines())
    assert len(results) == len(cases)
    return versions, results


def all_versions():
    return [(message, v) for message, (first, last) in transcode([])[0].items() for v in range(first, last + 1)]


def random_scalar(rng, kind):
    if kind.startswith("int"):
        limit = 1 << (int(kind[3:]) - 1)
        return rng.choice([-limit, limit - 1, 0, -1, rng.randrange(-limit, limit), rng.randrange(-limit, limit)])
    return {
        "bool": lambda: rng.random() < 0.5,
        "float64": rng.random,
        "uuid": lambda: uuid.UUID(int=rng.getrandbits(128)),
        "string": lambda: "".join(rng.choices("ab\0é€😀", k=rng.choice([0, 1, 5, 130]))),
        "bytes": lambda: rng.randbytes(rng.choice([0, 3, 127])),
        "records": lambda: rng.randbytes(rng.choice([0, 70, 3000])),
    }[kind]()


def random_struct(rng, layout, version, full):
    """With `full`, nothing is null and no array is empty."""

    def element(field):
        kind = field.type_str.removeprefix("[]")
        return random_struct(rng, field, version, full) if field.fields else random_scalar(rng, kind)

    values = {}
    for name, field in layout.fields.items():
        if not field.for_version_q(version) or (field.tag is not None and not full and rng.random() < 0.5):
            continue
        if field.nullable_for_version_q(version) and field.type_str != "records" and not full and rng.random() < 0.4:
            values[name] = None
        elif field.is_array():
            values[name] = [element(field) for _ in range(rng.randint(full, 2))]
        else:
            values[name] = element(field)
    return values


def as_printed(layout, values, printed):
    """Converts values to the form in which the program prints them, with Kafka's default for each absent field."""

    def convert(field, value, shown):
        if isinstance(value, list):
            return [convert(field, item, other) for item, other in zip(value, shown or [], strict=True)]
        if isinstance(value, dict):
            return as_printed(field, value, shown)
        if field.type_str == "uuid":
            value = value.bytes if value else bytes(16)
        if isinstance(value, float):
            return struct.unpack(">q", struct.pack(">d", value))[0]
        value = value.encode() if isinstance(value, str) else value
        return base64.b64encode(value).decode() if isinstance(value, bytes) else value

    expected = {}
    # The codec leaves out the fields of versions that it does not support.
    for name in values.keys() | printed.keys():
        field = layout.fields[name]
        if name in values:
            value = values[name]
        elif name == "error_message":
            value = None  # the one default that differs from Kafka's
        else:
            value = {} if field.is_struct() and not field._nullable_versions else field.default
        expected[name] = convert(field, value, printed.get(name))
    return expected


def without_default_tags(layout, values):
    """kafka-python sends a tagged struct whose fields all have their defaults; Kafka and the codec omit it."""
    result = {}
    for name, value in values.items():
        field = layout.fields[name]
        if isinstance(value, dict) and field.tag is not None:
            if all(item == field.fields[key].default for key, item in value.items()):
                continue
        elif value and field.is_struct_array():
            value = [without_default_tags(field, item) for item in value]
        result[name] = value
    return result


def null_cases(layout, values, version):
    """Yields (copy of values with one field null, whether the version allows that)."""
    for name, value in values.items():
        field = layout.fields[name]
        if field.tag is None and isinstance(value, (str, bytes, list)):
            yield {**values, name: None}, field.nullable_for_version_q(version)
        if field.is_struct_array():
            for item, allowed in null_cases(field, value[0], version):
                yield {**values, name: [item]}, allowed


class CodecTest(unittest.TestCase):
    maxDiff = None

    def decode(self, message, version, data):
        return transcode([(message, version, data)])[1][0]

    def test_versions_are_ones_that_kafka_defines(self):
        versions = transcode([])[0]
        self.assertGreater(len(versions), 70)
        for message, (first, last) in versions.items():
            valid = wire.definition(message)["validVersions"].split("-")
            self.assertEqual(first, int(valid[0]), message)
            self.assertLessEqual(last, int(valid[-1]), message)

    def test_fields_and_bytes_match(self):
        rng, cases, inputs = random.Random(1), [], []
        for message, version in all_versions():
            for full in (True, False, False):
                layout = wire.schema(message)
                inputs.append(without_default_tags(layout, random_struct(rng, layout, version, full)))
                cases.append((message, version, wire.encode(message, version, inputs[-1])))
        for (message, version, data), values, result in zip(cases, inputs, transcode(cases)[1]):
            with self.subTest(message=message, version=version):
                self.assertNotIn("error", result)
                self.assertEqual(result["fields"], as_printed(wire.schema(message), values, result["fields"]))
                self.assertEqual(base64.b64decode(result["encoded"]), data)

    def test_null_is_accepted_exactly_where_kafka_allows_it(self):
        rng, cases, expected = random.Random(2), [], []
        for message, version in all_versions():
            layout = wire.schema(message)
            for values, allowed in null_cases(layout, random_struct(rng, layout, version, True), version):
                cases.append((message, version, wire.encode(message, version, values)))
                expected.append(allowed)
        for (message, version, _), allowed, result in zip(cases, expected, transcode(cases)[1]):
            self.assertEqual("error" not in result, allowed, (message, version, result))

    def test_truncated_messages_are_rejected(self):
        rng, cases = random.Random(3), []
        for message, version in all_versions():
            data = wire.encode(message, version, random_struct(rng, wire.schema(message), version, True))
            sizes = {len(data) - 1, *rng.sample(range(len(data)), min(len(data), 8))}
            cases += [(message, version, data[:size]) for size in sizes if size >= 0]
        for case, result in zip(cases, transcode(cases)[1]):
            self.assertIn("error", result, case)

    def test_limits(self):
        def count(n):
            return struct.pack(">i", n)

        for message, version, data, error in [
            ("MetadataRequest", 1, count(2**31 - 1), "truncated"),
            ("MetadataRequest", 9, b"\xff\xff\xff\xff\x0f", "truncated"),
            ("MetadataRequest", 9, b"\xff\xff\xff\xff\x7f", "varint"),
            ("MetadataRequest", 14, b"", "unsupported version"),
            ("MetadataRequest", 1, count(1_000_001) + bytes(2_000_002), "more than 1,000,000"),
            ("OffsetFetchRequest", 8, b"\x65" + bytes(100), "too long for the size"),
            ("DeleteGroupsRequest", 2, b"\x02\x81\x80\x02" + b"g" * 32768 + b"\0", "longer than 32,767"),
            ("ApiVersionsRequest", 3, b"\x01\x01\xff\xff\xff\xff\x0f", "1,000,000 tagged fields"),
            ("ApiVersionsRequest", 3, b"\x01\x01\x7f", "varint"),
            ("ApiVersionsRequest", 3, b"\x01\x01\x01\x05\x7f", "truncated"),
        ]:
            self.assertIn(error, self.decode(message, version, data).get("error", ""), (message, data[:8]))

    def test_tolerates_what_kafka_tolerates(self):
        invalid_utf8, unknown_tag, trailing = b"\x03a\xff", b"\x01\x63\x02xy", b"\0\0\0"
        result = self.decode("ApiVersionsRequest", 3, invalid_utf8 + b"\x01" + unknown_tag + trailing)
        self.assertEqual(base64.b64decode(result["encoded"]), b"\x05" + "a\ufffd".encode() + b"\x01\0")
        data = wire.encode("ProduceRequest", 9, {"topic_data": [{"partition_data": [{"records": None}]}]})
        self.assertEqual(
            self.decode("ProduceRequest", 9, data)["fields"]["topic_data"][0]["partition_data"][0]["records"], ""
        )


if __name__ == "__main__":
    unittest.main()
