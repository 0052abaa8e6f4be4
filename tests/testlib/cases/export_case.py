"""The base class of tests of `lakestream export` to Parquet files."""

import json
import os
import subprocess

from testlib import harness
from testlib.common import CACHE

FIXED_COLUMNS = ("partition", "offset", "timestamp", "key", "headers")
# Prints the column types and the rows of a folder. Bytes are shown as Latin-1.
READ_TABLE = """
import json, sys, pyarrow.parquet
table = pyarrow.parquet.read_table(sys.argv[1], page_checksum_verification=True)
table.validate(full=True)
types = {field.name: str(field.type) for field in table.schema}
for i, field in enumerate(table.schema):
    if pyarrow.types.is_timestamp(field.type):
        table = table.set_column(i, field.name, table[i].cast("int64"))
show = lambda value: value.decode("latin-1") if isinstance(value, bytes) else str(value)
print(json.dumps([types, table.to_pylist()], default=show))
"""


class ExportTestCase(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.table = os.path.join(self.folder, "table")

    def python_with(self, module, script, *arguments):
        found = sorted(CACHE.glob(f"{module}-*[0-9]/bin/python"))
        if not found:
            self.skipTest(f"{module} is not installed; run tools/setup.sh test")
        result = subprocess.run(
            [found[-1], "-c", script, *arguments], capture_output=True, timeout=harness.TIMEOUT, check=False
        )
        self.assertEqual(result.returncode, 0, result.stderr.decode())
        return json.loads(result.stdout)

    def sql(self, query):
        script = "import duckdb, json, sys; duckdb.sql('SET enable_progress_bar = false');"
        script += "print(json.dumps(duckdb.sql(sys.argv[1]).fetchall()))"
        return self.python_with("duckdb", script, query.replace("TABLE", f"read_parquet('{self.table}/*')"))

    def read_table(self):
        return self.python_with("pyarrow", READ_TABLE, self.table)

    def parsed(self):
        """Types and rows without the columns that every export has."""
        types, rows = self.read_table()
        names = [name for name in types if name not in FIXED_COLUMNS]
        return [(name, types[name]) for name in names[:-2]], [[row[name] for name in names] for row in rows]

    def create(self, data=b"", partitions=1, *options):
        self.ok("stream", "create", "s", "--partitions", partitions)
        if data:
            self.append(data, *options)

    def append(self, data, *options):
        self.ok("append", "s", *options, stdin=data)

    def export(self, *options):
        return json.loads(self.ok("export", "s", self.table, "--json", *options))

    def files(self):
        return sorted(os.listdir(self.table)) if os.path.isdir(self.table) else []

    def assert_numbers_once(self, first, end):
        """The values start with the numbers in [first, end), each once."""
        found = self.sql(
            "SELECT count(*), count(DISTINCT n), min(n), max(n), count(DISTINCT (partition, \"offset\")) "
            "FROM (SELECT split_part(value, ' ', 1)::BIGINT AS n, * FROM TABLE)"
        )
        self.assertEqual(found, [[end - first, end - first, first, end - 1, end - first]])
