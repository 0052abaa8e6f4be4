"""What the tests of Iceberg tables share. Importing this module makes pyiceberg importable."""

import collections
import contextlib
import json
import os
import subprocess
import tempfile

from testlib.common import CACHE, ROOT, skip

os.environ["NO_PROXY"] = os.environ["no_proxy"] = "127.0.0.1"

from testlib import wheels

wheels.use("pyarrow", "pyiceberg")

from testlib import launcher

from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.table import StaticTable

HOUR = 3_600_000
DAY = 24 * HOUR
JANUARY_1 = 1_704_067_200_000  # of 2024
CATALOG_TOKEN = "open-sesame"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def java_21():
    """The command for programs that do not run on the current Java."""
    java = CACHE / "java/bin/java"
    if not java.exists():
        skip("this needs Java 21; install micromamba, and run: tools/setup.sh long")
    return [java, *JAVA[1:]]


def load(location, **properties):
    """The table in a folder, found through its version hint."""
    return StaticTable.from_metadata(str(location), properties)


def rows(table, *columns, **scan):
    """The rows by partition and offset; with `columns`, as tuples of those."""
    found = table.scan(**scan).to_arrow().sort_by([("partition", "ascending"), ("offset", "ascending")])
    return list(zip(*(found[name].to_pylist() for name in columns), strict=True)) if columns else found.to_pylist()


def data_files(table, **scan):
    return [task.file for task in table.scan(**scan).plan_files()]


def s3_properties(server):
    keys = server.credentials
    return {"s3.access-key-id": keys.access_key, "s3.secret-access-key": keys.secret_key, "s3.region": "us-east-1"}


def user_catalog(uri, **properties):
    return RestCatalog("user", uri=uri, token=CATALOG_TOKEN, **properties)


@contextlib.contextmanager
def rest_catalog_server():
    """Yields the URL of a catalog that applies Apache Iceberg's commit rules."""
    source = ROOT / "tests/tables/catalog/RestCatalogServer.java"
    command = [*JAVA, "-cp", f"{wheels.installed('iceberg-core')}/*", source]
    with (
        tempfile.TemporaryFile() as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log) as server,
    ):
        port = server.stdout.readline().decode().strip()
        log.seek(0)
        assert port, log.read().decode()
        yield f"http://127.0.0.1:{port}"


class TableTestCase(launcher.GatewayTest):
    """Runs commands on `self.deployment`. `self.table` is a place for a table."""

    def setUp(self):
        super().setUp()
        self.deployment = self.tmp / "data"
        self.table = self.tmp / "table"
        self.env = dict(os.environ)

    def command(self, *arguments):
        return [launcher.LAKESTREAM, *map(str, arguments), "--deployment", str(self.deployment)]

    def run_command(self, *arguments, stdin="", status=0):
        result = subprocess.run(
            self.command(*arguments), input=stdin, capture_output=True, text=True, env=self.env, timeout=300
        )
        self.assertEqual(result.returncode, status, (arguments, result.stdout, result.stderr))
        return result

    def start(self, *arguments):
        process = subprocess.Popen(self.command(*arguments), stdout=subprocess.PIPE, env=self.env)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def create(self, stream="s", partitions=1, **properties):
        self.run_command("stream", "create", stream, "--partitions", partitions)
        if properties:
            self.run_command("stream", "set", stream, *(f"{name}={value}" for name, value in properties.items()))

    def append(self, values, stream="s", times=None):
        """A value that is not a string or None is appended as JSON."""
        records = [{"value": v if v is None or isinstance(v, str) else json.dumps(v)} for v in values]
        for record, time in zip(records, times or (), strict=False):
            record["timestamp_ms"] = time
        self.run_command("append", stream, "--format", "json", stdin="\n".join(map(json.dumps, records)))

    def append_numbers(self, first, end, stream="s"):
        self.append([str(n) for n in range(first, end)], stream)

    def export(self, *options, stream="s"):
        return json.loads(self.run_command("export", stream, self.table, "--iceberg", "--json", *options).stdout)

    def assert_numbers_once(self, table, first, end):
        """The values are the numbers from `first` up to `end`, each once, and the table's own totals agree."""
        found = rows(table, "value", "partition", "offset")
        counts = collections.Counter(int(value) for value, _, _ in found)
        repeated = sorted(n for n, count in counts.items() if count > 1)
        self.assertEqual(repeated[:10], [], "duplicates")
        self.assertEqual(sorted(set(range(first, end)) ^ set(counts))[:10], [], "missing or unexpected")
        self.assertEqual(len({row[1:] for row in found}), end - first)
        summary = table.current_snapshot().summary
        self.assertEqual(int(summary["total-records"]), end - first)
        self.assertEqual(int(summary["total-data-files"]), len(data_files(table)))


FIXED = ("partition", "offset", "timestamp", "key", "headers", "raw_value")


def value_columns(table):
    return [name for name in table.schema().column_names if name.split(".")[0] not in (*FIXED, "parse_error")]
