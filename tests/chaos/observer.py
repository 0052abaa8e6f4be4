"""Looks at a deployment as its operator does: with commands, table queries and the schema registry."""

import contextlib
import http.client
import itertools
import json
import random
import time
from concurrent.futures import ThreadPoolExecutor

from testlib.kafka import registry_client
from testlib.tables import RestCatalog
from topics import PARTITIONS, TABLES

DAMAGED = 5
# For commands beside the faults. One that meets a starting MinIO is told to wait for a minute, and would delay the run.
BUSY_SECONDS = 15


class Observer:
    def __init__(self, deployment, verdict, seed):
        self.deployment, self.verdict = deployment, verdict
        self.samples, self.events, self.compacted_ranges = [], [], 0
        self._chance = random.Random(f"{seed} observer")

    def run(self, *arguments, **options):
        """The command may fail, but must not report damage."""
        result = self.deployment.run(*arguments, **options)
        if result.returncode == DAMAGED:
            damage = [line for line in result.stdout.splitlines() if line.startswith("damage")]
            self.verdict.wrong("damage reported", f"{arguments}: {damage[:2]} {result.stderr[-300:]}")
        return result

    def read(self, topic, timeout=120):
        """Each partition's rows according to `lakestream read`, or None if it fails."""
        result = self.run("read", topic, "--format", "json", timeout=timeout)
        if result.returncode:
            return None
        rows = [[] for _ in range(PARTITIONS[topic])]
        for r in map(json.loads, result.stdout.splitlines()):
            rows[r["partition"]].append([r["offset"], r["headers"][0]["value"], r["key"], r["value"]])
        return rows

    def query(self, topic, gateway):
        catalog = RestCatalog("lake", uri=f"{gateway.http_url}/iceberg", **self.deployment.table_properties)
        table = catalog.load_table(f"default.{topic}")
        rows, bad_rows = [[] for _ in range(PARTITIONS[topic])], []
        for row in table.scan().to_arrow().to_pylist():
            record = row["headers"][0]["value"].decode()
            if row["parse_error"] or row.get("id") not in (record, None):
                bad_rows.append(str(row))
            rows[row["partition"]].append([row["offset"], record])
        missing = int(table.properties.get("lakestream.missing-records", 0))
        return {"rows": [sorted(each) for each in rows], "bad_rows": bad_rows, "missing": missing}

    def table_states(self):
        """The lines of `table list`, by topic."""
        result = self.run("table", "list", "--json")
        assert result.returncode == 0, result.stderr
        return {table["table"]: table for table in json.loads(result.stdout)}

    def damaged_tables(self):
        """Runs `fsck --deep`, and returns its findings by table. Any other damage is wrong."""
        result = self.deployment.run("fsck", "--deep", "--json")
        assert result.returncode in (0, DAMAGED), result.stderr
        damage = [finding for finding in json.loads(result.stdout)["findings"] if finding["severity"] == "damage"]
        if bool(damage) != (result.returncode == DAMAGED):
            self.verdict.wrong("fsck's status contradicts its findings", f"{result.returncode} {damage[:2]}")
        for finding in damage:
            if finding["kind"] != "damaged_table":
                self.verdict.wrong("damage reported", finding)
        return {finding["table"]: finding for finding in damage if finding["kind"] == "damaged_table"}

    def schemas(self, gateway):
        registry = registry_client.Registry(gateway)
        with contextlib.closing(registry.connection):
            listing = registry.get("/schemas")
        assert isinstance(listing, list), registry.message
        return listing

    def compact(self, timeout=120):
        """No setting makes a gateway write Parquet files this small, so the command does."""
        self.compacted_ranges += self.run("compact", "--now", "--json", timeout=timeout).stdout.count('"compacted"')

    def _sample_command(self):
        topic = self._chance.choice(TABLES)
        if rows := self.read(topic, BUSY_SECONDS):
            self.samples.append({"source": "read", "topic": topic, "rows": rows})

    def _sample_table(self):
        topic = self._chance.choice(TABLES)
        try:
            rows = self.query(topic, self._chance.choice(self.deployment.running()))["rows"]
        except FileNotFoundError as error:
            self.verdict.wrong("table references a missing file", error)
        except Exception:
            # pyiceberg reports an unreachable gateway or bucket with the errors of several libraries.
            return
        else:
            self.samples.append({"source": "table", "topic": topic, "rows": rows})

    def operate(self, stopping):
        """Runs commands and queries beside the faults. Every other compaction is killed early."""
        steps = [
            lambda: self.compact(timeout=BUSY_SECONDS),
            self._sample_command,
            self._sample_table,
            lambda: self.compact(timeout=self._chance.uniform(0.1, 1)),
            lambda: self.run("fsck", "--deep", timeout=BUSY_SECONDS),
        ]
        for step in itertools.cycle(steps):
            if stopping.wait(2):
                return
            step()

    def _register(self, gateway, subject, field):
        registry = registry_client.Registry(gateway)
        with contextlib.closing(registry.connection), contextlib.suppress(OSError, http.client.HTTPException):
            result = registry.register(subject, registry_client.record((field, "int", 0)))
            event = {"by": "registrar", "t": time.monotonic(), "subject": subject, "field": field, "id": result}
            if isinstance(result, int):
                self.events.append(event | {"op": "schema"})
            elif result.startswith("error 4"):
                self.events.append(event | {"op": "schema_refused"})

    def register_schemas(self, stopping):
        """All gateways get the same new schema at once, for a shared subject and for one each, and one of their own."""
        with ThreadPoolExecutor(9) as pool:
            for n in itertools.count():
                calls = [
                    pool.submit(self._register, gateway, subject, field)
                    for i, gateway in enumerate(self.deployment.running())
                    for subject, field in (("shared", f"s{n}"), (f"own{i}", f"s{n}"), ("shared", f"s{n}_{i}"))
                ]
                for call in calls:
                    call.result()
                if stopping.wait(4):
                    return
