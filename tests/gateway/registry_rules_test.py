"""The registry's compatibility verdicts on seeded pairs of schemas, against independent implementations."""

import collections
import itertools
import json
import random
import subprocess
import unittest
from pathlib import Path

from testlib import wheels
from testlib.kafka.registry_client import RegistryTestCase, body

import jsonschema


class _Drifting(random.Random):
    """Repeats the choices of `seed`, except for a few that `variant` changes, so that two schemas are alike."""

    def __new__(cls, *_):
        return super().__new__(cls)

    def __init__(self, seed, variant):
        super().__init__(seed)
        self.variant = variant
        self.noise = random.Random(f"{seed} {variant}")

    def pick(self, *choices):
        same = self.random()
        drifts = self.variant and self.noise.random() < 0.08
        return choices[int((self.noise.random() if drifts else same) * len(choices))]

    def child(self):
        return _Drifting(self.random(), self.variant)


def avro_type(rng, depth, defined, in_union=False):
    """Returns a type and a valid default for it, or None."""
    kind = rng.pick(*"ppppefr" + ("rramu" if depth else "") + ("uu" if depth and not in_union else ""))
    if kind == "p" or (kind == "u" and in_union):
        types = {
            "null": None,
            "boolean": True,
            "int": 1,
            "long": 1,
            "float": 1.5,
            "double": 1.5,
            "string": "",
            "bytes": "",
        }
        name = rng.pick(*types)
        return name, [types[name]]
    if kind in "am":
        inner = avro_type(rng.child(), depth - 1, defined)[0]
        return ({"type": "array", "items": inner}, [[]]) if kind == "a" else ({"type": "map", "values": inner}, [{}])
    if kind == "u":
        branches = [avro_type(rng.child(), depth - 1, defined, True) for _ in range(3)][: rng.pick(1, 2, 3)]
        return [branch for branch, _ in branches], branches[0][1]
    name = rng.pick("x.", "x.", "y.") + kind.upper() + rng.pick("1", "1", "2", "3")
    if name in defined:
        return name, None
    defined.add(name)
    named = {"name": name, "aliases": rng.pick([], [], [kind.upper() + "1"], [f"x.{kind.upper()}2"])}
    if kind == "f":
        return {"type": "fixed", **named, "size": rng.pick(1, 2)}, None
    if kind == "e":
        fallback = rng.pick({}, {}, {"default": "A"})
        return {"type": "enum", **named, "symbols": list(rng.pick("A", "AB", "CA", "BAC")), **fallback}, ["A"]
    fields = []
    for field in "abc" if depth else "":
        own = rng.child()
        if own.pick(True, True, False):
            field_type, default = avro_type(own.child(), depth - 1, defined)
            # Java throws an exception for a field that is its own alias.
            aliases = [alias for alias in own.pick("", "", "", "a", "b") if alias != field]
            fields.append({"name": field, "type": field_type, "aliases": aliases})
            if own.pick(True, False) and default:
                fields[-1]["default"] = default[0]
    return {"type": "record", **named, "fields": fields}, None


SCALARS = [None, True, 0, 1, 2, 3, 1.5, "", "a", "b", "ab"]


def json_schema(rng, depth, nested=False):
    def sub(inside):
        return json_schema(rng.child(), depth - 1, nested or inside)

    leaves = [
        lambda: {"type": rng.pick("integer", "number", "string", "object", "array", ["null", "string"])},
        lambda: {"type": rng.pick("integer", "number", "string", "object")},
        lambda: {"enum": rng.pick([1], ["a"], ["b"], [1, "a"], ["a", "b", None], [1.5, 2])},
        lambda: {"const": rng.pick("a", "b", 1)},
        lambda: {rng.pick("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"): rng.pick(0, 1, 1.5, 2)},
        lambda: {rng.pick("minLength", "maxLength", "minItems", "maxItems", "minProperties"): rng.pick(0, 1, 2)},
        lambda: {"required": rng.pick([], ["a"], ["a", "b"]), "multipleOf": rng.pick(1, 2)},
        lambda: {"$ref": "#"} if nested else {},
    ]
    branches = [
        lambda: {"properties": {name: sub(True) for name in rng.pick("a", "ab", "b")}},
        lambda: {"properties": {"a": sub(True)}, "additionalProperties": rng.pick(False, True, sub(True))},
        lambda: {"patternProperties": {rng.pick("^a", "^b"): sub(True)}, "additionalProperties": rng.pick(False, True)},
        lambda: {"items": sub(True)},
        lambda: {"prefixItems": [sub(True)], "items": rng.pick(False, True)},
        lambda: {rng.pick("anyOf", "oneOf", "allOf"): [sub(False) for _ in range(3)][: rng.pick(1, 2, 3)]},
        lambda: {rng.pick("anyOf", "oneOf"): [sub(False) for _ in range(3)][: rng.pick(2, 3)]},
        lambda: {rng.pick("not", "contains"): sub(False)},
        lambda: {"contains": sub(True), rng.pick("minContains", "maxContains"): rng.pick(0, 1, 2)},
        lambda: {"properties": {rng.pick("a", "b"): sub(True)}, "unevaluatedProperties": rng.pick(False, sub(True))},
        lambda: {"prefixItems": [sub(True)] * rng.pick(1, 2), "unevaluatedItems": rng.pick(False, sub(True))},
    ]
    schema = {}
    for _ in range(2):
        keywords = rng.pick(*leaves, *(branches * 2 if depth else []))()
        schema |= keywords if rng.pick(True, True, True, False) else {}
    return schema


DRAFT_7 = "http://json-schema.org/draft-07/schema#"
DRAFT_2020 = "https://json-schema.org/draft/2020-12/schema"


def json_schema_in_draft(rng, drafts):
    return json_schema(rng, 2) | {"$schema": rng.pick(*drafts)}


def validator(schema):
    return jsonschema.validators.validator_for(schema)(schema)


def json_documents():
    inner = [*SCALARS, [], {}, [1], ["a"], {"a": 1}, {"a": "a"}, {"b": "b"}]
    objects = [{name: value} for name in "abc" for value in inner]
    pairs = list(itertools.product([None, 1, 1.5, "a", "b", {}], repeat=2))
    return [*inner, *objects, *([v] for v in inner), *map(list, pairs), *({"a": a, "b": b} for a, b in pairs)]


class RulesTestCase(RegistryTestCase):
    def verdicts(self, kind, writers_and_readers):
        """Yields (reader, writer, verdict), with the verdicts of AvroVerdicts.java."""
        registry = self.registry()
        for number, (writer, readers) in enumerate(writers_and_readers):
            valid = registry.register(f"s{number}", json.dumps(writer), kind) != "error 42201"
            for reader in readers:
                answer = registry.call(
                    "POST", f"/compatibility/subjects/s{number}/versions", body(json.dumps(reader), kind)
                )
                if not valid or answer == "error 42201":
                    yield reader, writer, "INVALID"
                else:
                    yield reader, writer, "COMPATIBLE" if answer["is_compatible"] else "INCOMPATIBLE"

    def check_json_soundness(self, seeds, *drafts):
        families = ([json_schema_in_draft(_Drifting(seed, v), drafts) for v in range(6)] for seed in range(seeds))
        pairs = ((writer, [r for r in family if r != writer]) for family in families for writer in family[:2])
        documents = json_documents()
        counts = collections.Counter()
        for reader, writer, verdict in self.verdicts("JSON", pairs):
            counts[verdict] += 1
            if verdict == "COMPATIBLE":
                accepted = filter(validator(writer).is_valid, documents)
                rejected = list(itertools.filterfalse(validator(reader).is_valid, accepted))
                self.assertEqual(rejected, [], f"\nwriter {json.dumps(writer)}\nreader {json.dumps(reader)}")
        print(dict(counts))
        self.assertEqual(counts["INVALID"], 0)
        self.assertGreater(min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]), seeds / 2)


class RegistryJsonRules(RulesTestCase):
    def test_a_compatible_reader_accepts_what_the_writer_accepts(self):
        self.check_json_soundness(40, DRAFT_2020)


class RegistryRulesDeep(RulesTestCase):
    def test_json_schema_is_sound(self):
        self.check_json_soundness(1000, DRAFT_2020)

    def test_json_schema_is_sound_across_drafts(self):
        self.check_json_soundness(1000, DRAFT_7, DRAFT_2020)

    def test_avro_agrees_with_its_java_library(self):
        families = ([avro_type(_Drifting(seed, variant), 3, set())[0] for variant in range(6)] for seed in range(1000))
        pairs = ((writer, [r for r in family if r != writer]) for family in families for writer in family[:2])
        ours = list(self.verdicts("AVRO", pairs))
        java = subprocess.run(
            ["java", "-cp", f"{wheels.installed('avro')}/*", Path(__file__).parent / "registry/AvroVerdicts.java"],
            input="".join(f"{json.dumps(reader)}\t{json.dumps(writer)}\n" for reader, writer, _ in ours),
            capture_output=True,
            text=True,
            check=True,
        )
        theirs = java.stdout.split()
        counts = collections.Counter(theirs)
        print(dict(counts))
        self.maxDiff = None
        differences = [
            (*case, other) for case, other in zip(ours, theirs, strict=True) if other not in (case[2], "NONE")
        ]
        self.assertEqual(differences[:3], [])
        self.assertGreater(min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]), 500)


if __name__ == "__main__":
    unittest.main()
