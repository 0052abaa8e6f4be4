"""Runs the blocks of commands that show no output, on records with keys, binary values and a large value."""

import base64
import json
import random
import re
import shlex
import unittest
from pathlib import Path
from unittest import mock

from testlib import guide, launcher
from testlib.common import free_port, wait_until
from testlib.examples import blocks, environment
from testlib.kafka import wire
from testlib.servers.brokers import background, http
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

ORDER = {"price": 19.99, "placed": 1700000000000, "items": [{"sku": 7}], "region": "eu", "customer": {"id": 1}}
RECORDS = [
    (b"\0\xff\n", b"\0\0\0\0\1\nhello"),
    (b"large", random.Random(1).randbytes(1_500_000)),
    (b"deleted", None),
    (b"ada", json.dumps(ORDER).encode()),
]


def encoded(name, data):
    return {name: None} if data is None else {f"{name}_base64": base64.b64encode(data).decode()}


def decoded(name, record):
    if f"{name}_base64" in record:
        return base64.b64decode(record[f"{name}_base64"])
    return None if record[name] is None else record[name].encode()


class ProcedureTestCase(guide.GuideTestCase):
    def lakestream(self, arguments):
        status, printed = self.shell(f"lakestream {arguments}")
        self.assertEqual(status, 0, printed)
        return printed

    def json(self, arguments):
        self.lakestream(f"{arguments} >output.json")
        return [json.loads(line) for line in Path("output.json").read_text().splitlines()]

    def create(self, topic, *configs, at="data", records=RECORDS):
        options = "".join(f" --set {config}" for config in ("max.message.bytes=2000000", *configs))
        self.lakestream(f"stream create {topic} --deployment {at}{options}")
        self.append(topic, records, at)

    def append(self, topic, records, at="data"):
        lines = (json.dumps(encoded("key", key) | encoded("value", value)) for key, value in records)
        Path("input.json").write_text("\n".join(lines))
        self.lakestream(f"append {topic} input.json --format json --deployment {at}")

    def assert_records(self, topic, expected, at="data", arranged=list):
        found = self.json(f"read {topic} --format json --deployment {at}")
        found = [(decoded("key", each), decoded("value", each)) for each in found]
        self.assertTrue(arranged(found) == arranged(expected), [key for key, _ in found])


class BucketProcedures(ProcedureTestCase):
    url = "s3://my-bucket/prod"

    def setUp(self):
        super().setUp()
        self.minio = self.enterContext(Minio())
        variables = self.minio.environment() | {"TMPDIR": str(self.tmp)}
        self.enterContext(mock.patch.dict("os.environ", variables, clear=True))
        self.places |= {"my-bucket": self.minio.bucket, "other-bucket/": f"{self.minio.bucket}/copy-"}

    def request(self, method, key, **options):
        return self.minio.request(method, f"/{self.minio.bucket}/{key}", **options)

    def test_one_machine_and_a_bucket(self):
        self.places |= {"/var/lib/lakestream": str(self.tmp), "eu-west-1": "us-east-1"}
        ((_, configuration),) = blocks("docs/guides/choosing.md", "toml")
        Path("lake.toml").write_text(self.localized(configuration))
        self.run_block("docs/guides/choosing.md", "lakestream doctor")
        self.assertEqual(self.shell("echo hello | kcat -b 127.0.0.1:9092 -P -t greetings")[0], 0)
        self.assert_records("greetings", [(None, b"hello")], "lake.toml")

    def test_adopting_a_copy(self):
        self.create("orders", at=self.url)
        for key in self.minio.keys("prod/"):
            self.request("PUT", f"copy-{key}", body=self.request("GET", key).body)
        self.run_block("docs/guides/second-region.md", "--adopt-copy")
        self.append("orders", RECORDS, "s3://other-bucket/prod")
        self.assert_records("orders", RECORDS * 2, "s3://other-bucket/prod")
        self.assert_records("orders", RECORDS, self.url)

    def test_a_damaged_journal(self):
        self.create("orders", at=self.url)
        intact = len(self.minio.keys("prod/meta/journal"))
        self.append("orders", RECORDS, self.url)
        self.request("DELETE", self.minio.keys("prod/meta/journal")[intact])
        self.assertEqual(self.shell(f"lakestream read orders --deployment {self.url}")[0], 5)
        self.run_block("docs/reference/bucket.md", "lakestream salvage")
        self.assert_records("orders", RECORDS, self.url)
        # Salvage keeps the order only approximately.
        self.assert_records("orders.salvaged", RECORDS, self.url, sorted)

    def test_from_a_folder_to_a_bucket_and_to_postgresql(self):
        database = self.enterContext(Postgres())
        setup = guide.command_block("docs/reference/postgres.md", "create role")
        database.sql(*re.sub(r"\blake\b", "shop", setup).splitlines())
        roots = "".join(f'{root} = "{self.url}/{root}"\n' for root in ("wal", "compacted"))
        Path("lake.toml").write_text(self.localized(f'metadata = "postgres://shop@{database.address}/shop"\n{roots}'))
        self.create("orders")
        self.run_block("docs/reference/bucket.md", "lakestream migrate")
        self.assert_records("orders", RECORDS, "lake.toml")

    def test_a_standby(self):
        self.create("orders", at=self.url)
        holder = self.gateway(deployment=self.localized(self.url))
        address = self.places["b.example:9092"] = f"127.0.0.1:{free_port()}"
        command = shlex.split(self.localized(guide.command_block("docs/reference/bucket.md", "--standby")))
        command += ["--listen", address, "--metrics", "127.0.0.1:0", "--http", "off"]
        machine, log = self.tmp / "b", self.tmp / "standby.log"
        machine.mkdir()
        with log.open("w") as output, background(command, env=environment(TMPDIR=str(machine)), stderr=output):
            wait_until(lambda: "standing by" in log.read_text(), 60)
            holder.stop()
            wait_until(lambda: "ready for Kafka" in log.read_text(), 60)
            sizes = launcher.kcat(address, "-C", "-t", "orders", "-e", "-f", "%S ").stdout.split()
        self.assertEqual(sizes, [str(len(value) if value else -1) for _, value in RECORDS])


class TableProcedures(ProcedureTestCase):
    def setUp(self):
        super().setUp()
        self.server = self.gateway()

    def await_table(self, rows):
        def listed():
            # A table stays "new" for a moment after its first commit, and the catalog serves only active ones.
            tables = self.json("table list --json")[0]
            return [table for table in tables if (table["state"], table["lag"], table["rows"]) == ("active", 0, rows)]

        return wait_until(listed, 60)[0]

    def metadata(self):
        return http("GET", f"{self.server.http_url}/iceberg/v1/namespaces/default/tables/orders")["metadata"]

    def types(self):
        metadata = self.metadata()
        (schema,) = [each for each in metadata["schemas"] if each["schema-id"] == metadata["current-schema-id"]]
        return {field["name"]: field["type"] for field in schema["fields"]}

    def create_table(self, records=RECORDS):
        self.create("orders", "lakestream.table=json", "lakestream.table.commit.interval.ms=100", records=records)
        return self.await_table(len(records))

    def test_a_table_widens_a_column_and_a_folder_does_not(self):
        self.create_table([(None, b'{"n": 1}')])
        self.assertIn("n int64", self.lakestream("export orders folder --value json"))
        self.append("orders", [(None, b'{"n": 1.5, "unit": "kg"}')])
        self.assertEqual(self.await_table(2)["parse_errors"], 0)
        self.assertLessEqual({("n", "double"), ("unit", "string")}, self.types_as_text())
        self.assertEqual(self.json("export orders folder --json")[0]["parse_errors"], 1)

    def types_as_text(self):
        return {(name, str(kind)) for name, kind in self.types().items()}

    def test_shaping_and_rebuilding(self):
        self.create_table()
        self.assertIn("price decimal(12,2)", self.run_block("docs/reference/table-columns.md", "table.types"))
        self.run_block("docs/reference/table-columns.md", "table.partitioning")
        self.run_block("docs/reference/table-columns.md", "table rebuild")
        self.await_table(len(RECORDS))
        self.assertLessEqual({("price", "decimal(12,2)"), ("placed", "timestamptz")}, self.types_as_text())
        transforms = [field["transform"] for field in self.metadata()["partition-specs"][-1]["fields"]]
        self.assertEqual(transforms, ["day", "identity", "bucket[16]"])

    def test_replacing_and_dropping(self):
        self.create_table()
        first = self.metadata()["table-uuid"]
        self.assertIn("=2592000000", self.run_block("docs/reference/tables.md", "table.retention.ms"))
        self.run_block("docs/reference/tables.md", "orders lakestream.table=json")
        self.await_table(len(RECORDS))
        self.assertNotEqual(self.metadata()["table-uuid"], first)
        self.lakestream("stream set orders lakestream.table=none")
        self.run_block("docs/reference/tables.md", "# after deleting the topic")
        self.assertEqual(self.json("table list --json"), [[]])


class ProceduresWithoutGateway(ProcedureTestCase):
    def test_an_upsert_table(self):
        self.create("customers", records=RECORDS * 2)
        self.run_block("docs/reference/tables.md", "--write upsert")
        self.append("customers", RECORDS[-1:])
        (report,) = self.json("export customers customers-table --iceberg --json")
        self.assertEqual(report["removed_rows"], 1)

    def test_a_table_of_debeziums_events(self):
        event = json.dumps({"before": None, "after": {"id": 1, "name": "Ada"}, "op": "c", "source": {"ts_ms": 1}})
        values = [event.encode(), *(value for _, value in RECORDS[:3])]
        self.create("shop.public.customers", records=[(b'{"id": %d}' % n, value) for n, value in enumerate(values, 1)])
        self.assertIn("name string", self.run_block("docs/guides/change-data-capture.md", "--value debezium"))


class GatewayProcedures(ProcedureTestCase):
    def test_the_default_retention(self):
        self.run_block("docs/reference/retention.md", "lakestream serve")
        self.lakestream("stream create logs")
        resource = {"resource_type": 2, "resource_name": "logs", "configuration_keys": ["retention.ms"]}
        with wire.Connection(self.places["127.0.0.1:9092"]) as connection:
            configs = wait_until(lambda: connection.call("DescribeConfigs", 1, resources=[resource]).results[0].configs)
        self.assertEqual([config.value for config in configs], [str(168 * 3600 * 1000)])

    def test_turning_compaction_by_key_on(self):
        self.create("users", "cleanup.policy=compact", "lakestream.cleaning=false", "segment.ms=1")
        self.append("users", RECORDS)
        self.append("users", [(b"last", b"batch")])
        self.places["localhost:9092"] = self.gateway(arguments=["--no-maintenance"]).address
        self.run_block("docs/reference/key-compaction.md", "--dry-run")
        self.assert_records("users", [*RECORDS, (b"last", b"batch")])

    def test_copying_a_groups_offsets(self):
        """A second deployment stands for Ursa's brokers."""
        for name in ("ursa", "gateway"):
            self.create("orders", at=name)
            server = self.gateway(deployment=name, settings={"group.initial.rebalance.delay.ms": 0})
            self.places[f"{name}.example:9092"] = server.address
        consume = "kcat -q -G billing -f '%o ' -b"
        self.assertEqual(self.shell(f"{consume} ursa.example:9092 -X auto.offset.reset=earliest -e orders")[0], 0)
        for name in ("ursa", "gateway"):
            self.append("orders", RECORDS[-1:], name)
        self.run_block("docs/legacy/ursa.md", "--from-file")
        self.assertEqual(self.shell(f"{consume} gateway.example:9092 -e orders"), (0, "4 "))

    def test_users_quotas_and_subjects(self):
        self.lakestream("user create admin --admin <<<admin-password")
        server = self.gateway(listeners=["SASL_PLAINTEXT"])
        self.places |= {"HOST:9093": server.address, "password=...": "password=secret"}
        Path("admin.properties").write_text(blocks("docs/reference/security.md", "properties")[1][1])
        self.assertIn("default config for users", self.run_block("docs/reference/security.md", "kafka-configs.sh"))
        login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512"
        status, printed = self.shell(f"kcat -b HOST:9093 {login} -X sasl.username=alice -X sasl.password=secret -L")
        self.assertEqual(status, 0, printed)

        self.lakestream("user create app <<<secret")
        Path("schema.json").write_text(json.dumps({"schema": '"string"'}))
        register = "curl -sf -u app:secret -H 'Content-Type: application/json' -d @schema.json "
        register += f"{server.http_url}/subjects/acme.Paid/versions"
        self.assertNotEqual(self.shell(register)[0], 0)
        self.run_block("docs/reference/schema-registry.md", "kafka-acls.sh")
        self.assertEqual(self.shell(register)[0], 0)

    def test_copying_a_registry(self):
        self.lakestream("user create admin --admin --deployment old <<<secret")
        old, new = self.gateway(deployment="old", listeners=["SASL_PLAINTEXT"]), self.gateway()
        self.places |= {"https://old.example:8081": old.http_url, "http://127.0.0.1:9465": new.http_url}
        Path("old.txt").write_text("admin:secret\n")
        Path("schema.json").write_text(json.dumps({"schema": '"string"'}))
        register = "curl -sf -u admin:secret -H 'Content-Type: application/json' -d @schema.json"
        _, registered = self.shell(f"{register} {old.http_url}/subjects/orders-value/versions")
        self.run_block("docs/reference/schema-registry.md", "registry copy")
        copied = http("GET", f"{new.http_url}/subjects/orders-value/versions/1")
        self.assertEqual((copied["id"], copied["schema"]), (json.loads(registered)["id"], '"string"'))


if __name__ == "__main__":
    unittest.main()
