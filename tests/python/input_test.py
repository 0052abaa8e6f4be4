"""What users hold: tables, foreign integers and slow iterators."""

import asyncio
import datetime
import decimal
import json
import threading
import unittest

from case import PackageTestCase, lakestream, numbered, values
from testlib.common import wait_until

import duckdb
import polars
import pyarrow
from lakestream import NewRecord


class _Index:
    """Like numpy's integers, it has __index__ and is no int."""

    def __init__(self, value):
        self.value = value

    def __index__(self):
        return self.value


class Inputs(PackageTestCase):
    def setUp(self):
        super().setUp()
        self.lake = self.open()
        self.stream = self.lake.create_stream("t")

    def appended(self, source):
        (span,) = self.stream.append_many(source)
        return list(self.stream.read(span.start))

    def test_a_row_is_a_json_object(self):
        columns = {
            "item": ["pén", None],
            "price": [decimal.Decimal("1.50"), None],
            "weights": [[0.5, float("nan")], []],
            "day": [datetime.date(2026, 3, 14), None],
            "code": [b"\xff", None],
        }
        expected = [
            {"item": "pén", "price": "1.50", "weights": [0.5, None], "day": "2026-03-14", "code": "/w=="},
            {"item": None, "price": None, "weights": [], "day": None, "code": None},
        ]
        table = pyarrow.table(columns)
        for source in (table, table.to_batches()[0], table.to_reader(), polars.DataFrame(table)):
            self.assertEqual([json.loads(record.value) for record in self.appended(source)], expected, type(source))
        rows = self.appended(duckdb.sql("SELECT range AS n FROM range(10000)"))
        self.assertTrue(values(rows) == [b'{"n":%d}' % n for n in range(10_000)])

    def test_a_single_column_is_values(self):
        for source in (polars.Series(["a", "b"]), pyarrow.array(["a", "b"]), pyarrow.chunked_array([["a"], ["b"]])):
            self.assertEqual(values(self.appended(source)), [b"a", b"b"])

    def test_a_table_of_records_is_copied(self):
        source = self.lake.create_stream("source")
        source.append_many([NewRecord("v", "k", [("h", None), ("h", "1")], 1_700_000_000_123), NewRecord(None)])
        for table in (source.arrow(), pyarrow.table(source.arrow()), polars.DataFrame(source.arrow())):
            self.assertEqual([record[:4] for record in self.appended(table)], [record[:4] for record in source.read()])

    def test_a_table_that_cannot_be_stored_is_refused(self):
        class Frame:
            columns, shape = ("item",), (1, 1)

            def __iter__(self):
                return iter(self.columns)

        self.assertRaises(TypeError, self.stream.append_many, Frame())
        self.assertRaises(ValueError, self.stream.append_many, pyarrow.table([[1], [2]], names=["a", "a"]))
        self.assertRaises(ValueError, self.stream.append_many, pyarrow.table({"a": [float("inf")]}))
        self.assertEqual(list(self.stream.read()), [])

    def test_anything_with_an_index_is_an_integer(self):
        stream = self.lake.create_stream("u", _Index(2), properties={"retention.ms": _Index(10**9)})
        stream.grow(_Index(3))
        log = stream.log(_Index(2))
        for value in numbered(5):
            log.append(value, timestamp_ms=_Index(7))
        self.assertEqual([record[3:] for record in stream.read({2: _Index(1)}, _Index(2))], [(7, 2, 1)])
        cursor = log.cursor("c", start=_Index(1))
        cursor.commit(_Index(1))
        cursor.ack(_Index(2))
        cursor.ack([_Index(3)])
        self.assertEqual(cursor.position, 4)
        cursor.reset(_Index(2))
        self.assertEqual(values(cursor.poll(max_records=_Index(2))), [b"2", b"3"])
        self.assertEqual((log.trim(_Index(1)), stream.properties["retention.ms"]), (1, "1000000000"))

    def test_a_waiting_iterator_holds_nothing_back(self):
        caller, expected = threading.get_ident(), []

        def records():
            for count in (1, 300, 20_000):
                expected.extend(numbered(count))
                yield from numbered(count)
                self.assertEqual(threading.get_ident(), caller)
                wait_until(lambda: self.stream.log().offsets().end == len(expected))

        self.stream.append_many(records())
        asyncio.run(self.stream.append_many_async(records()))
        self.assertTrue(values(self.stream.read()) == expected)

    def test_a_bad_record_of_a_slow_iterator_ends_the_call(self):
        def records():
            yield "stored"
            wait_until(lambda: list(self.stream.read()))
            yield NewRecord("v", timestamp_ms=-5)
            wait_until(lambda: all(each.name != "lakestream-linger" for each in threading.enumerate()))
            yield "after a gap"
            self.fail("the iterator was continued")

        with self.assertRaises(lakestream.PartialAppendError) as caught:
            self.stream.append_many(records())
        self.assertIsInstance(caught.exception.__cause__, ValueError)
        self.assertEqual(values(self.stream.read()), [b"stored"])


if __name__ == "__main__":
    unittest.main()
