"""lakestream export: the types that values get, what counts as a CSV header line, and append --format csv."""

import datetime
import json
import os
import shutil
import sys
import unittest

from testlib import harness
from testlib.cases import export_case

FOLLOWS = "the value follows a header line whose columns differ from the table's"
OTHER_HEADER = "the value is a header line whose columns differ from the table's"


def micros(text):
    time = datetime.datetime.fromisoformat(text).replace(tzinfo=datetime.UTC)
    return (time - datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)) // datetime.timedelta(microseconds=1)


class ExportCellsTestCase(export_case.ExportTestCase):
    def cells(self):
        """The value columns of each row, followed by its parse_error if it has one."""
        return [row[:-2] + ([row[-1]] if row[-1] else []) for row in self.parsed()[1]]

    def export_anew(self, *options):
        shutil.rmtree(self.table, ignore_errors=True)
        return self.export(*options)

    def append_at(self, second, data, *options):
        self.append(data, "--timestamp", 1_700_000_000_000 + 1000 * second, *options)


class ExportDates(ExportCellsTestCase):
    def values(self):
        return [[str(cell) for cell in row] for row in self.cells()]

    def test_other_spellings_are_dates_where_the_sample_fixes_their_order(self):
        self.create(
            b"dmy,mdy,ymd,either,both,short,version\n"
            b"14/03/2026,3-14-2026 12:05 AM,2026/03/04,01/02/2026,14/03/2026,14/03/26,2024.1.3\n"
            b"1.4.2026,4/1/2026 1:05:09 PM,2026.12.31,03/04/2026,03/14/2026,15/03/26,2024.2.1\n"
        )
        self.export("--value", "csv")
        self.append(b"02/03/2026,02/03/2026 12:00 pm,2026-3-2,,,,\n03/14/2026,2026-03-02,,,,,\n")
        self.export()
        rows = self.values()
        self.assertEqual(
            [row[:3] for row in rows],
            [
                ["2026-03-14", str(micros("2026-03-14 00:05")), "2026-03-04"],
                ["2026-04-01", str(micros("2026-04-01 13:05:09")), "2026-12-31"],
                ["2026-03-02", str(micros("2026-02-03 12:00")), "2026-03-02"],
                ["None", str(micros("2026-03-02")), "None"],
            ],
        )
        self.assertEqual(rows[0][3:], ["01/02/2026", "14/03/2026", "14/03/26", "2024.1.3"])
        self.assertEqual(rows[3][-1], 'field "dmy" is not a valid date')

    def test_a_first_row_of_dates_is_no_header(self):
        self.create(b"14/03/2026,pen\n15/03/2026,ink\n")
        self.export("--value", "csv", "--type", "column_1=timestamp")
        self.assertEqual(self.cells(), [[micros("2026-03-14"), "pen"], [micros("2026-03-15"), "ink"]])

    def test_an_existing_export_keeps_its_schema(self):
        self.create(b"id,text,iso\n1,01/02/2026,2026-02-01\n")
        self.export("--value", "csv")
        self.append(b"2,14/03/2026,14/03/2026\n")
        self.export()
        self.assertEqual(self.cells()[1], [2, "14/03/2026", None, 'field "iso" is not a valid date'])


class ExportNumbers(ExportCellsTestCase):
    def test_numbers_that_no_double_holds_make_a_decimal(self):
        self.create(b'{"n":1.5,"x":0.1}\n{"n":10000000001922601,"x":-0}\n')
        self.export("--value", "json")
        self.append(b'{"x":10000000001922601}\n{"x":0.100000000000000001}\n{"x":1,"x":2}\n{"n":1e-12}\n')
        self.export()
        columns, rows = self.parsed()
        self.assertEqual(columns, [("n", "decimal128(38, 11)"), ("x", "double")])
        self.assertEqual(str(rows[1][1]), "-0.0")
        expected = [
            ["1.50000000000", 0.1, None],
            ["10000000001922601.00000000000", 0, None],
            [None, None, 'field "x" is not a valid double'],
            [None, 0.1, 'field "x" was rounded to a double'],
            [None, None, 'field "x" appears more than once'],
            [None, None, 'field "n" is not a valid decimal(38,11)'],
        ]
        self.assertEqual([[n, x, error] for n, x, _, error in rows], expected)

    def test_a_declared_decimal_is_exact(self):
        self.create(b'{"p":0.10}\n{"p":"19.99"}\n{"p":-1e2}\n{"p":0.001}\n{"p":1000}\n')
        self.export("--value", "json", "--type", "p=decimal(5, 2)")
        error = 'field "p" is not a valid decimal(5,2)'
        self.assertEqual(self.cells(), [["0.10"], ["19.99"], ["-100.00"], [None, error], [None, error]])
        self.assertEqual(self.sql("SELECT sum(p)::VARCHAR FROM TABLE"), [["-79.91"]])
        self.export("--value", "json", "--type", "p=decimal(5,2)")
        self.assertIn(
            "decimal(5,2)", self.refused(2, "export", "s", self.table, "--value", "json", "--type", "p=decimal")
        )
        for kind in ("decimal(39,2)", "decimal(2,3)", "decimal()", "int64(3)", "timestamp(days)"):
            self.refused(2, "export", "s", self.table + "2", "--value", "json", "--type", "p=" + kind)

    def test_codes_after_the_sample_are_errors(self):
        self.create(b"zip,open\n10001,true\n")
        self.export("--value", "csv")
        self.append(b"02134,true\n0x1F,true\n+49,true\n1.000,true\n1,1\n")
        self.export()
        bad_zip = [None, True, 'field "zip" is not a valid int64']
        self.assertEqual(
            self.cells(), [[10001, True], *[bad_zip] * 4, [1, None, 'field "open" is not a valid boolean']]
        )

    def test_a_declared_type_takes_its_other_notations_in_every_run(self):
        self.create(b"month,open\n01,1\n")
        self.export("--value", "csv", "--type", "month=int64", "--type", "open=boolean")
        self.append(b"+02,0\n")
        self.export()
        self.assertEqual(self.cells(), [[1, True], [2, False]])


class ExportTimes(ExportCellsTestCase):
    def test_nine_digits_are_read_everywhere(self):
        times = ["2026-03-31T03:17:37.260514089Z", "2026-01-05T10:00:00.1234567Z", "1969-12-31T23:59:59.9999999Z"]
        expected = [[micros("2026-03-31T03:17:37.260514")], [micros("2026-01-05T10:00:00.123456")], [-1]]
        for name, lines in (("json", [json.dumps({"t": t}) for t in times]), ("csv", ["t", *times])):
            self.create("\n".join(lines).encode())
            for options in ([], ["--type", "t=timestamptz"]):
                self.export_anew("--value", name, *options)
                self.assertEqual(self.cells(), expected)
            self.ok("stream", "drop", "s")

    def test_times_with_and_without_a_zone_do_not_mix_silently(self):
        self.create(b'{"local":"2026-03-31T03:00:00","utc":"2026-03-31T03:00:00Z"}\n')
        self.export("--value", "json")
        self.append(b'{"local":"2026-03-31T03:17:37+08:00"}\n{"utc":"2026-03-31T03:00:00"}\n{"utc":1625565568878}\n')
        self.export()
        three = micros("2026-03-31T03:00:00")
        expected = [
            [three, three],
            [None, None, 'field "local" is not a valid timestamp'],
            [None, three, 'field "utc" has no time zone and was taken as UTC'],
            [None, None, 'field "utc" is not a valid timestamptz'],
        ]
        self.assertEqual(self.cells(), expected)

    def test_the_sample_decides_the_unit_of_epoch_numbers(self):
        self.create(b"s,ms,us,ns\n1625565568.878,1625565568878,1625565568878000,1625565568878000999\n")
        self.export("--value", "csv", *(f"--type={name}=timestamptz" for name in ("s", "ms", "us", "ns")))
        self.append(b"0,1625565568,NA,2021-07-06T09:59:28.878Z\n")
        self.export()
        time = micros("2021-07-06T09:59:28.878")
        self.assertEqual(self.cells(), [[time] * 4, [0, None, None, time, 'field "ms" is not a valid timestamptz(ms)']])

    def test_a_type_that_fits_no_sampled_value_is_refused(self):
        self.create(b'{"t":1500,"created":1625565568878,"name":"x"}\n{"t":-0.0001}\n')
        for kind in ("t=timestamptz", "name=int64", "name.first=string"):
            message = self.refused(2, "export", "s", self.table, "--value", "json", "--type", kind)
            self.assertIn("no sampled value fits", message)
        self.assertEqual(self.files(), [])
        self.export("--value", "json", "--type", "t=timestamp(ms)", "--type", "created=timestamptz")
        self.assertEqual(self.cells(), [[1_500_000, micros("2021-07-06T09:59:28.878"), "x"], [-1, None, None]])


class ExportJsonFields(ExportCellsTestCase):
    def test_a_path_adds_a_nested_field_that_the_sample_lacks(self):
        old = json.dumps({"customer": {"id": 1}, "pad": "x" * 1000}) + "\n"
        self.create(old.encode() * 2400 + b'{"customer":{"id":2,"tier":"gold"}}\n')
        for _ in range(2):
            self.assertEqual(self.export("--value", "json", "--type", "customer.tier=string")["parse_errors"], 0)
        self.assertEqual(self.cells()[-1], [{"id": 2, "tier": "gold"}, None])

    def test_paths_reach_lists_and_names_with_dots(self):
        self.create(b'{"items":[{"price":1.5,"n":1}],"a.b":1,"key":{"id":1},"none":null}\n')
        paths = ["items[].price=decimal(4,2)", "items.n=double", "a.b=string", "key.id=string", "none.x[]=int64"]
        options = ["--value", "json", *(f"--type={path}" for path in [*paths, r"c\.d=boolean"])]
        self.export(*options)
        self.export(*options)
        expected = {
            "items": "list<element: struct<price: decimal128(4, 2), n: double>>",
            "a.b": "string",
            "value_key": "struct<id: string>",
            "none": "struct<x: list<element: int64>>",
            "c.d": "bool",
        }
        self.assertEqual(dict(self.parsed()[0]), expected)
        for bad in (["key.ID=int64"], ["key..id=int64"], ["key=string", "key.id=int64"], ["x" + ".x" * 99 + "=int64"]):
            self.refused(2, "export", "s", self.table + "2", "--value", "json", *(f"--type={path}" for path in bad))

    def test_a_schema_registry_prefix_is_skipped(self):
        self.create(b'\0\0\0\0\x0c{"a":1}\n\0\0\0\0\x0c\x02\x06foo\n')
        self.export("--value", "json")
        error = "the value has a schema registry's prefix but no JSON object; Avro and Protobuf need the format schema"
        self.assertEqual(self.cells(), [[1], [None, error]])


class ExportCsvHeaders(ExportCellsTestCase):
    def check_other_order(self, partitions, export_each_file):
        files = [b"payer,payee,amount\nann,bob,5\n", b"payee,payer,amount\neve,flo,7\n", b"gus,hal,8\n" * 2]
        files.append(b'"Payer","Payee","Amount"\nida,jo,9\n')
        self.create(b"", partitions)
        for i, data in enumerate(files):
            self.append_at(i, data)
            if export_each_file or i == len(files) - 1:
                self.export("--value", "csv")
        flagged = [[None, None, None, error] for error in (OTHER_HEADER, FOLLOWS, FOLLOWS, FOLLOWS)]
        self.assertCountEqual(self.cells(), [["ann", "bob", 5], *flagged, ["ida", "jo", 9]])
        self.ok("stream", "drop", "s")
        shutil.rmtree(self.table)

    def test_rows_after_a_header_in_another_order_are_flagged(self):
        for partitions in (1, 3, 1000):
            self.check_other_order(partitions, export_each_file=False)
            self.check_other_order(partitions, export_each_file=True)

    def test_a_header_in_a_later_partition_flags_rows_that_were_read_before_it(self):
        self.create(b"", 3)
        self.append_at(0, b"payer,payee,amount\nann,bob,5\n")
        self.append_at(1, b"payer,payee,fee\n", "--partition", 2)
        self.append_at(2, b"eve,flo,7\n", "--partition", 0)
        self.assertEqual(self.export("--value", "csv")["parse_errors"], 2)
        self.assertEqual(self.sql("SELECT payer FROM TABLE WHERE parse_error IS NULL"), [["ann"]])

    def test_a_header_that_arrives_after_its_rows_were_exported_fails_the_run(self):
        self.create(b"", 2)
        self.append(b"payer,payee,amount\nann,bob,5\n")
        second_file = ["--timestamp", self.sql("SELECT epoch_ms(now())")[0][0]]
        self.append(b"eve,flo,7\n", "--partition", 1, *second_file)
        self.export("--value", "csv")
        self.append(b"payee,payer,amount\n", "--partition", 0, *second_file)
        result = self.command("export", "s", self.table)
        self.assertEqual(result.returncode, 3)
        self.assertIn(b"wrong columns", result.stderr)

    def test_a_changed_header_outlasts_growth(self):
        self.create(b"payer,payee,amount\nann,bob,5\npayee,payer,amount\n")
        self.export("--value", "csv")
        self.ok("stream", "grow", "s", "--partitions", 2)
        self.append_at(0, b"eve,flo,7\n" * 2)
        self.assertEqual(self.export()["parse_errors"], 2)
        self.append_at(1, b"payer,payee,amount\nida,jo,9\n")
        report = self.export()
        self.assertEqual((report["records"], report["parse_errors"]), (1, 0))

    def test_text_whose_first_line_looks_like_the_others_has_no_header(self):
        lines = ["alice,login", "bob,login", "alice,logout", "alice,login", "alice,login", "bob,logout"]
        self.create("\n".join(lines).encode())
        self.assertIn(b"--columns", self.command("export", "s", self.table, "--value", "csv").stderr)
        self.assertEqual(self.cells(), [line.split(",") for line in lines])

    def test_a_first_row_with_an_odd_number_is_no_header(self):
        for data in (b"a;1,5\nb;2,5\n", b"a,unknown\n" + b"b,1\n" * 200 + b"c,unknown\n"):
            self.create(data)
            self.assertEqual(self.export_anew("--value", "csv")["records"], data.count(b"\n"))
            self.ok("stream", "drop", "s")

    def test_a_guessed_header_hides_no_record_until_it_is_confirmed(self):
        self.create(b"user,action\n")
        self.assertIn(b"nothing is exported yet", self.command("export", "s", self.table, "--value", "csv").stderr)
        self.append(b"bob,login\n")
        self.assertIn(b"confirm that with --columns", self.command("export", "s", self.table, "--value", "csv").stderr)
        self.append(b"user,action\nuser,logout\n")
        self.export()
        error = "the value repeats the guessed header line; if that is one, confirm it with --columns"
        self.assertEqual(self.cells(), [["bob", "login"], [None, None, error], ["user", "logout"]])
        for options in (["--value", "csv", "--columns", "user,action"], []):
            self.append(b"user,action\nann,login\n")
            report = self.export(*options)
            self.assertEqual((report["records"], report["header_lines"]), (1, 1))


class ExportCsvQuotes(ExportCellsTestCase):
    def test_tab_separated_text_keeps_its_quotes(self):
        self.create(b'id\ttitle\tyear\n1\t"Heroes" remastered\t1977\n2\t"Low"\t1977\n')
        self.export("--value", "csv")
        self.append(b'3\t"Lodger\t1979\n')
        self.export()
        self.assertEqual(self.cells(), [[1, '"Heroes" remastered', 1977], [2, '"Low"', 1977], [3, '"Lodger', 1979]])

    def test_text_after_a_closing_quote_is_an_error(self):
        self.create(b'id\ttitle\n1\t"a\tb"\n2\t""\n3\t\n')
        self.export("--value", "csv")
        self.append(b'4\t"Heroes" remastered\n')
        self.export()
        self.assertEqual(self.cells(), [[1, "a\tb"], [2, ""], [3, None], [None, None, "text follows a closing quote"]])

    def test_a_quoted_field_needs_no_space_among_spaced_ones(self):
        self.create(b'id, name, note\n1, Ann,"a, b"\n2, Bob,"c"\n')
        self.export("--value", "csv")
        self.assertEqual(self.cells(), [[1, "Ann", "a, b"], [2, "Bob", "c"]])

    def test_append_keeps_a_quoted_line_break_in_its_record(self):
        self.create()
        data = b'id,note,city\n2,"Dear team,\nthanks, ""again"", all\r\nbye",Rome\r\n3,5" disk,Oslo\n'
        self.assertEqual(self.ok("append", "s", "--format", "csv", "--offsets", stdin=data), b"1 0 0\n2 0 1\n5 0 2\n")
        self.assertEqual(self.ok("read", "s"), data)
        self.export("--value", "csv")
        self.assertEqual(self.cells(), [[2, 'Dear team,\nthanks, "again", all\r\nbye', "Rome"], [3, '5" disk', "Oslo"]])

    def test_append_skips_blank_lines_and_takes_any_line_ending(self):
        lines = [b"", b"id,note", b'1,"a\r\rb"', b"", b"2,c", b"", b""]
        for n, ending in enumerate((b"\n", b"\r\n", b"\r", b"\r\r\n")):
            self.ok("stream", "create", f"s{n}")
            self.ok("append", f"s{n}", "--format", "csv", stdin=b"".join(line + ending for line in lines))
            kept = b"\r\n" if ending == b"\r\n" else b"\n"
            self.assertEqual(self.ok("read", f"s{n}"), b"".join(line + kept for line in lines if line), ending)

    def test_append_takes_white_space_and_a_byte_order_mark_for_blank(self):
        cases = [
            (b"\xef\xbb\xbf\n  \na,b\n1,2\n   \n,\n", b"a,b\n1,2\n,\n"),
            (b"\xef\xbb\xbf\r\na,b\r\n \r\n1,2\r\n", b"a,b\r\n1,2\r\n"),
            (b"a\tb\n\t\n \n1\t2\n", b"a\tb\n\t\n1\t2\n"),
            (b"a\n  \nx\n", b"a\n  \nx\n"),
        ]
        for n, (data, kept) in enumerate(cases):
            self.ok("stream", "create", f"s{n}")
            self.ok("append", f"s{n}", "--format", "csv", stdin=data)
            self.assertEqual(self.ok("read", f"s{n}"), kept)

    def test_append_keeps_the_nulls_of_one_column_and_a_stray_cr(self):
        self.create()
        data = b"name\n\na\rb\n\n"
        self.ok("append", "s", "--format", "csv", stdin=data)
        self.assertEqual(self.ok("read", "s"), data)

    def test_append_finds_a_cr_at_the_end_of_a_read(self):
        self.create()
        rows = [b"a," + b"x" * (256 * 1024 - 3), b"b,c"]
        file = os.path.join(self.folder, "input.csv")
        for ending in (b"\r", b"\r\n"):
            with open(file, "wb") as output:
                output.write(b"".join(row + ending for row in rows))
            self.ok("append", "s", file, "--format", "csv")
        self.assertTrue(self.ok("read", "s").split(b"\n") == [*rows, *(row + b"\r" for row in rows), b""])

    def test_append_finds_rows_across_reads_and_with_any_delimiter(self):
        self.create()
        row = b'\xef\xbb\xbf"a\n": "' + b'""\n' * 100_000 + b'":b,"c\n'
        summary = self.ok("append", "s", "--format", "csv", "--delimiter", ":", "--json", stdin=row * 3)
        self.assertEqual(json.loads(summary)["acknowledged"], 3)
        self.assertTrue(self.ok("read", "s") == row * 3)

    def test_append_refuses_a_quote_that_is_never_closed(self):
        self.create()
        result = self.command("append", "s", "--format", "csv", stdin=b'1,"a\nb"\n2,"open\n3,c\n')
        self.assertEqual(result.returncode, 3)
        self.assertIn(b"never closed line=3", result.stderr)
        self.assertEqual(self.ok("read", "s"), b'1,"a\nb"\n')
        for options in (
            ["--format", "csv", "--raw"],
            ["--format", "csv", "--key-separator", ":"],
            ["--delimiter", ";"],
        ):
            self.refused(2, "append", "s", *options)


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
