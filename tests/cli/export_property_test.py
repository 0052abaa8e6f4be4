"""Every record gets a row, and a row without parse_error holds exactly what the record said.

Seeded streams of ordinary and odd records are exported in several runs. Python's csv, json, decimal and datetime
modules say what each record holds, and pyarrow what each row holds.
"""

import base64
import csv
import datetime
import decimal
import json
import math
import os
import random
import re
import sys
import unittest

from testlib import harness
from testlib.cases import export_case

# Prints the type tree and the rows of each folder. Times are shown as integers, decimals as text, bytes as Latin-1.
READ_TABLES = """
import json, sys, pyarrow as pa, pyarrow.parquet
def tree(t):
    if pa.types.is_struct(t):
        return {f.name: tree(f.type) for f in t}
    return [tree(t.value_type)] if pa.types.is_list(t) else str(t)
def plain(t):
    if pa.types.is_struct(t):
        return pa.struct([(f.name, plain(f.type)) for f in t])
    if pa.types.is_list(t):
        return pa.list_(plain(t.value_type))
    return pa.int64() if pa.types.is_timestamp(t) else pa.int32() if pa.types.is_date(t) else t
def read(folder):
    table = pyarrow.parquet.read_table(folder)
    table.validate(full=True)
    rows = table.cast(pa.schema([(f.name, plain(f.type)) for f in table.schema])).to_pylist()
    return {f.name: tree(f.type) for f in table.schema}, rows
show = lambda value: value.decode("latin-1") if isinstance(value, bytes) else str(value)
print(json.dumps([read(folder) for folder in sys.argv[1:]], default=show))
"""

NULL_WORDS = {"", "NA", "N/A", "n/a", "#N/A", "NULL", "null", "None", "NaN", "nan", "\\N"}
INSTANT, LOCAL, DATE = "timestamp[us, tz=UTC]", "timestamp[us]", "date32[day]"
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
MICROSECOND = datetime.timedelta(microseconds=1)
BOM = "\ufeff"

ODD_NUMBERS = """-0 -0.0 0.0 0e400 1e400 1e-400 5e-324 4.9e-324 1e23 1E+2 1.0 1.50 1.00000000000000001
    0.10000000000000001 0.30000000000000004 2.2250738585072011e-308
    9007199254740992 9007199254740993 10000000001922601 1152921504606847000 9223372036854775807 9223372036854775808
    -9223372036854775808 -9223372036854775809 1.7976931348623157e308 1.7976931348623159e308 1e99999999999 0.1e-9
    123456789012345678901234567890123456789012 0.123456789012345678901234567890123456789012 NaN Infinity -Infinity
    02134 -007 00.5 +5 0x1F 1_000 1. .5 1e - 1,5 1.2.3 0 1""".split()
ODD_TIMES = """2023-02-29 2024-02-29 2024-13-01 2024-1-1 2024-03-31T24:00:00 2024-03-31T23:59:60Z 2024-03-31T03:17
    2024-03-31T03 2026-03-31T03:17:37+08:00 2026-03-31T03:17:37 2026-03-31T03:17:37-0330 2026-03-31T03:17:37+24:00
    1969-12-31T23:59:59.9999999Z 2026-03-31T03:17:37.Z 2026-03-31T03:17:37.1234567891Z 2026-03-31T03:17:37Zx""".split()
ODD_WORDS = ["true", "TRUE", "tRue", "yes", " ", " 5", "5 ", "5\t", " x ", '"', 'a"b', "é", "\0", *sorted(NULL_WORDS)]
DAMAGE = [bytes([c]) for c in b'"\\,;\t\r\n {}[]:-.0e\x00\xff\xc3'] + [b'""', b"\\ud800", b"\\u0000", BOM.encode()]


def some_time(rng, zone):
    time = EPOCH + datetime.timedelta(seconds=rng.randrange(-(10**10), 10**11))
    fraction = "".join(rng.choices("0123456789", k=rng.randrange(10)))
    return time.strftime(f"%Y-%m-%d{rng.choice('T ')}%H:%M:%S") + ("." + fraction if fraction else "") + zone


# Ordinary values by the type that their column must get.
ORDINARY = {
    "int64": lambda rng: str(rng.randrange(-(2**63), 2**63) >> rng.randrange(64)),
    "double": lambda rng: repr(rng.choice([rng.random() * 10.0 ** rng.randint(-300, 300), rng.randrange(10**6) / 100])),
    "decimal": lambda rng: f"{rng.randrange(10**17, 10**18)}.{rng.randrange(100):02}",
    "bool": lambda rng: rng.choice(["true", "false"]),
    DATE: lambda rng: some_time(rng, "")[:10],
    LOCAL: lambda rng: some_time(rng, ""),
    INSTANT: lambda rng: some_time(rng, rng.choice(["Z", "+08:00", "-0330", "+01"])),
    "string": lambda rng: "x" + "".join(rng.choices('ab ,;"\\\t\n\r/é😀', k=rng.randrange(20))),
}


class Number(str):
    """A JSON number as it was written."""


class Members(list):
    """The pairs of a JSON object, duplicates included."""


def parse_json(text):
    return json.loads(text, parse_int=Number, parse_float=Number, parse_constant=Number, object_pairs_hook=Members)


def tagged(value):
    """A form in which 1 and "1", or [] and {}, differ."""
    return type(value), [tagged(item) for item in value] if isinstance(value, list | tuple) else value


def holds_text(kind, cell, text):
    """Whether a cell that is not a string holds what `text` says."""
    if kind == "bool":
        return text.lower() == str(cell).lower()
    if kind in (DATE, LOCAL, INSTANT):
        time = datetime.datetime.fromisoformat(text.upper())
        micros = ((time if time.tzinfo else time.replace(tzinfo=datetime.UTC)) - EPOCH) // MICROSECOND
        return (time.tzinfo is not None) == (kind == INSTANT) and micros == cell * (
            86400 * 10**6 if kind == DATE else 1
        )
    if re.match(r"\s*(\+|-?0[0-9])", text) or "_" in text:
        return False
    said, held = decimal.Decimal(text), decimal.Decimal(str(cell))
    if said.is_nan():
        return math.isnan(cell)
    if said != held and isinstance(cell, float):
        held = decimal.Decimal(f"{cell:.17g}")
    same_integer = not re.fullmatch(r"\s*-?[0-9]+\s*", text) or said == decimal.Decimal(cell)
    return said == held and said.is_signed() == held.is_signed() and same_integer


def holds_json(kind, cell, value):
    if value is None or cell is None:
        return value is None and cell is None
    if isinstance(kind, dict):
        known = [name for name, _ in value if name in kind]
        return (
            type(value) is Members
            and len(set(known)) == len(known)
            and all(holds_json(kind[name], cell[name], v) if name in kind else v is None for name, v in value)
            and all(cell[name] is None for name in kind if name not in known)
        )
    if isinstance(kind, list):
        return type(value) is list and all(holds_json(kind[0], *pair) for pair in zip(cell, value, strict=True))
    if kind == "string":
        return cell == value if type(value) is str else tagged(parse_json(cell)) == tagged(value)
    if kind == "bool":
        return cell is value
    return type(value) is (str if kind in (DATE, LOCAL, INSTANT) else Number) and holds_text(kind, cell, value)


class JsonStream:
    options = ("--value", "json")

    def __init__(self, rng):
        self.rng = rng
        scalars = list(ORDINARY)
        self.types = {f"c{i}": kind for i, kind in enumerate(rng.sample(scalars, len(scalars)))}
        self.types["items"] = [{"a": rng.choice(scalars), "b": [rng.choice(scalars)]}]
        self.types["inner"] = {"a": rng.choice(scalars), "deeper": {"b": rng.choice(scalars)}}

    def header(self, _run):
        return None, True

    def value(self, kind, oddity):
        rng = self.rng
        if rng.random() < oddity:
            if rng.random() < 0.5:
                return rng.choice(ODD_NUMBERS)
            if rng.random() < 0.5:
                return json.dumps(rng.choice(ODD_TIMES + ODD_WORDS + ODD_NUMBERS))
            return self.value(rng.choice([{}, *self.types.values()]), oddity)
        if rng.random() < 0.05:
            return "null"
        space = rng.choice(["", "", " ", "\t\r\n"])
        if isinstance(kind, list):
            return "[" + f",{space}".join(self.value(kind[0], oddity) for _ in range(rng.randrange(3))) + f"{space}]"
        if isinstance(kind, dict):
            fields = [field for field in rng.sample(list(kind.items()), len(kind)) if rng.random() < 0.9]
            if rng.random() < oddity:
                fields.append(rng.choice([("unknown", "int64"), *fields]))
            return "{" + ",".join(f'{space}"{name}"{space}:{self.value(k, oddity)}' for name, k in fields) + "}"
        text = ORDINARY[kind](rng)
        quoted = kind in ("string", DATE, LOCAL, INSTANT)
        return json.dumps(text, ensure_ascii=rng.random() < 0.5) if quoted else text

    def record(self, oddity):
        text = "null"
        while text == "null":
            text = self.value(self.types, oddity)
        return self.rng.choice([b"", b"", b"\0\0\0\x01\xfe"]) + text.encode()

    def holds(self, types, row, value, _header):
        text = (value[5:] if value.startswith(b"\0") else value).decode().removeprefix(BOM)
        return holds_json(types, row, parse_json(text))


class CsvStream:
    options = ("--value", "csv")

    def __init__(self, rng, delimiter):
        self.rng, self.delimiter = rng, delimiter
        self.types = {f"c{i}": kind for i, kind in enumerate(rng.sample(list(ORDINARY), len(ORDINARY)))}
        self.order = list(self.types)

    def header(self, run):
        """Returns the line that starts a file, and whether it is the table's. The third file has another order."""
        self.order = list(self.types)
        if run == 2:
            first, second = self.rng.sample(range(len(self.order)), 2)
            self.order[first], self.order[second] = self.order[second], self.order[first]
        return self.line(self.order), run != 2

    def line(self, fields):
        def quoted(text):
            needed = any(c in text for c in '"\r\n' + self.delimiter)
            return '"' + text.replace('"', '""') + '"' if needed or self.rng.random() < 0.1 else text

        return (self.delimiter.join(map(quoted, fields)) + self.rng.choice(["", "", "\r", "\r\n"])).encode()

    def record(self, oddity):
        rng = self.rng
        fields = [ORDINARY[self.types[name]](rng) if rng.random() < 0.95 else "" for name in self.order]
        fields = [rng.choice(ODD_NUMBERS + ODD_TIMES + ODD_WORDS) if rng.random() < oddity else f for f in fields]
        if rng.random() < oddity:
            fields = rng.choice([fields[1:], [*fields, ""], [*fields, "1"]])
        return self.line(fields)

    def fields(self, value):
        [fields] = csv.reader([value.decode().removeprefix(BOM)], delimiter=self.delimiter, strict=True)
        return fields

    def holds(self, types, row, value, header):
        for name, text in zip(self.fields(header), self.fields(value), strict=True):
            if row[name] is None:
                same = text == "" if types[name] == "string" else text in NULL_WORDS
            else:
                same = row[name] == text if types[name] == "string" else holds_text(types[name], row[name], text)
            if not same:
                return False
        return True


def without_widths(kind):
    if isinstance(kind, dict):
        return {name: without_widths(k) for name, k in kind.items()}
    return [without_widths(kind[0])] if isinstance(kind, list) else re.sub(r"decimal.*", "decimal", kind)


class RoundTripTestCase(export_case.ExportTestCase):
    def fill(self, name, stream, partitions, odd_sample):
        """Appends and exports four files. Returns (value, header line, must be clean) by record key."""
        rng, records = stream.rng, {}
        self.ok("stream", "create", name, "--partitions", partitions)
        for run in range(4):
            header, own = stream.header(run)
            values = [] if header is None else [(header, False)]
            for _ in range(150):
                odd = (run > 0 or odd_sample) and rng.random() < (0.7 if run > 0 else 0.05)
                value = stream.record(0.1 if odd else 0)
                if odd and rng.random() < 0.3:
                    at = rng.randrange(len(value) + 1)
                    value = value[:at] + rng.choice(DAMAGE) + value[at + rng.randrange(2) :]
                values.append((value, own and not odd and not odd_sample))
            lines = []
            for i, (value, clean) in enumerate(values):
                key = f"{run}.{i}"
                if i > 0 or header is None or not own:
                    records[key] = (value, header, clean)
                record = {
                    "key": key,
                    "value_base64": base64.b64encode(value).decode(),
                    "timestamp_ms": 10**12 + run * 9,
                }
                lines.append(json.dumps(record))
            self.ok("append", name, "--format", "json", "--partitioner", "round-robin", stdin="\n".join(lines).encode())
            if run in (0, 3) or rng.random() < 0.5:
                self.ok("export", name, os.path.join(self.folder, name), *stream.options)
        return records

    def check(self, make_stream, seeds):
        cases = []
        for seed in seeds:
            stream = make_stream(random.Random(seed))
            odd_sample = seed % 2 == 1
            cases.append((seed, stream, odd_sample, self.fill(f"s{seed}", stream, (1, 3, 12)[seed % 3], odd_sample)))
        tables = self.python_with("pyarrow", READ_TABLES, *(os.path.join(self.folder, f"s{seed}") for seed in seeds))
        clean = flagged = 0
        for (seed, stream, odd_sample, records), (types, rows) in zip(cases, tables, strict=True):
            for name in (*export_case.FIXED_COLUMNS, "raw_value", "parse_error"):
                del types[name]
            if not odd_sample:
                self.assertEqual(without_widths(types), stream.types, f"seed {seed}")
            self.assertEqual(sorted(row["key"] for row in rows), sorted(records), f"seed {seed}")
            for row in rows:
                value, header, must_be_clean = records[row["key"]]
                context = f"seed {seed}: {value!r} became {row} in {types}"
                if row["parse_error"] is not None:
                    self.assertFalse(must_be_clean, context)
                    self.assertEqual(row["raw_value"].encode("latin-1"), value, context)
                    flagged += 1
                    continue
                try:
                    self.assertTrue(stream.holds(types, row, value, header), context)
                except (ValueError, TypeError, ArithmeticError, csv.Error) as error:
                    self.fail(f"{context}, but Python says: {error!r}")
                clean += 1
        print(f"{clean} clean and {flagged} flagged rows", file=sys.stderr)
        self.assertGreater(min(clean, flagged), 100 * len(seeds))


class ExportRoundTrip(RoundTripTestCase):
    seeds = range(6)

    def test_json(self):
        self.check(JsonStream, self.seeds)

    def test_csv(self):
        self.check(lambda rng: CsvStream(rng, ","), self.seeds)

    def test_tsv(self):
        self.check(lambda rng: CsvStream(rng, "\t"), self.seeds)


class ExportRoundTripDeep(ExportRoundTrip):
    seeds = range(6, 66)


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
