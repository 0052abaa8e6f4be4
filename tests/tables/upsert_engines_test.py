"""Upsert tables beside query engines, Debezium and earlier releases. These tests need tools/setup.sh long."""

import json
import re
import shlex
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from testlib import earlier_release, launcher, tables, wheels
from testlib.cases import engines_case, upsert_case
from testlib.cases.upsert_case import live
from testlib.common import CACHE, ROOT, free_ports, wait_until
from testlib.servers.apache_kafka import java_command
from testlib.servers.postgres_server import Postgres
from testlib.third_party import package

# Each prints the rows and their count, which engines take from the metadata.
READERS = {
    "polars": """
import json, polars, sys
frame = polars.scan_iceberg(sys.argv[1]).select(polars.col("key").cast(str), "n")
print(json.dumps([frame.collect().rows(), frame.select(polars.len()).collect().item()]))
""",
    "chdb": """
import chdb, json, sys
def select(what):
    return json.loads(chdb.query(f"SELECT {what} FROM icebergLocal('{sys.argv[1]}')", "JSONCompact").bytes())["data"]
print(json.dumps([select("key, n"), select("count()")[0][0]]))
""",
}


class UpsertReadersDeep(upsert_case.UpsertTestCase):
    def read(self, name, version):
        libraries = wheels.site_packages("pyiceberg", "pyarrow") if name == "polars" else []
        command = [CACHE / f"{name}-{version}/bin/python", "-c", READERS[name], self.table]
        env = self.env | {"PYTHONPATH": ":".join(libraries)}
        found, count = json.loads(subprocess.check_output(command, env=env, cwd=self.tmp, timeout=600))
        return sorted(map(tuple, found)), count

    def assert_in_all_readers(self):
        releases = re.findall(r"^\w+ +(polars|chdb)==(\S+)", wheels.SETUP, re.MULTILINE)
        self.assertGreaterEqual(len(releases), 4)
        for release in releases:
            with self.subTest(release):
                self.assertEqual(self.read(*release), (sorted(self.expected.items()), len(self.expected)))

    def write_two_files_and_a_tombstone(self):
        self.create()
        for pairs in ([(f"k{n}", n) for n in range(300)], [(f"k{n}", n) for n in range(300, 600)], [("k3", None)]):
            self.put(*pairs)
            self.upsert()

    def test_before_and_after_merges_and_a_move(self):
        self.write_two_files_and_a_tombstone()
        self.put(("k5", -1), ("k307", -1))
        self.export()
        self.assert_in_all_readers()
        self.table = self.table.rename(self.tmp / "moved")
        for _ in range(14):
            self.churn(keys=600)
            self.export("--partition-by", "day")
        self.assert_in_all_readers()

    def test_a_table_of_release_0_3_0_is_repaired_and_both_can_continue_it(self):
        earlier = mock.patch.object(launcher, "LAKESTREAM", earlier_release.program("6a0309e2"))
        with earlier:
            self.write_two_files_and_a_tombstone()
        self.assertNotIn(("k303", 303), self.read("polars", "1.44.2")[0])
        self.assertEqual(self.export()["records"], 0)
        self.assert_in_all_readers()
        for _ in range(2):
            self.churn(keys=600)
            self.export()
            self.churn(keys=600)
            with earlier:
                self.export()
        self.assert_current(tables.load(self.table))


class SparkUpsertsDeep(upsert_case.UpsertTestCase):
    jars = "spark"
    start_spark = engines_case.SparkTestCase.start_spark
    sql = engines_case.SparkTestCase.sql

    def test_its_rewrites_between_and_during_our_commits(self):
        uri = self.enterContext(tables.rest_catalog_server())
        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        self.start_spark({"own": {"uri": uri, "token": tables.CATALOG_TOKEN}})
        self.create(partitions=2)
        self.put(*((f"k{n}", n) for n in range(300)))
        everything = "table => 'default.s', options => map('rewrite-all', 'true'"
        for statement in [
            "SELECT 1",
            f"CALL own.system.rewrite_data_files({everything}))",
            f"CALL own.system.rewrite_position_delete_files({everything}))",
            "CALL own.system.rewrite_manifests('default.s')",
            "ALTER TABLE own.default.s ADD PARTITION FIELD bucket(2, `offset`)",
            f"CALL own.system.rewrite_data_files({everything}))",
            "SELECT 1",
        ]:
            for _ in range(3):
                self.churn(10, 300)
                self.upsert("--catalog", uri)
            self.assert_current(tables.user_catalog(uri).load_table("default.s"))
            self.sql(statement)
            self.assert_in_spark()

        # With partial progress, a rewrite that conflicts commits nothing instead of failing.
        self.start("export", "s", self.table, "--iceberg", "--catalog", uri, "--follow", "--interval", "10ms")
        with ThreadPoolExecutor(1) as pool:
            for _ in range(4):
                rewrite = pool.submit(
                    self.sql, f"CALL own.system.rewrite_data_files({everything}, 'partial-progress.enabled', 'true'))"
                )
                while not rewrite.done():
                    self.churn(5, 300)
                rewrite.result()
        self.export("--catalog", uri)
        self.assert_in_spark()

    def assert_in_spark(self):
        found = self.sql("SELECT string(key) AS k, n FROM own.default.s")
        self.assertEqual(sorted(map(tuple, found)), sorted(self.expected.items()))
        self.assertEqual(self.sql("SELECT count(*) FROM own.default.s"), [[len(self.expected)]])


class EarlierReleaseUpsertsDeep(upsert_case.UpsertTestCase):
    def test_it_writes_nothing(self):
        self.topic()
        gateway = self.serve()
        for _ in range(2):
            self.churn()
            self.caught_up(gateway)
        gateway.stop()
        files = set(self.deployment.glob("tables/**/*.*"))
        self.churn()
        gateway.program = earlier_release.program()
        gateway.start()
        wait_until(lambda: "written by a later release" in gateway.log(), 60)
        gateway.stop()
        self.assertEqual(set(self.deployment.glob("tables/**/*.*")), files)
        gateway.program = launcher.LAKESTREAM
        self.assertEqual(live(self.caught_up(gateway.start())), sorted(self.expected.items()))


class DebeziumGuideDeep(upsert_case.UpsertTestCase):
    def start_connect(self, gateway, database, blocks):
        plugin = self.tmp / "plugins/postgres"
        plugin.mkdir(parents=True)
        debezium = package("debezium")
        workers_own = {jar.name.rpartition("-")[0] for jar in package("kafka-apps").iterdir()}
        for jar in debezium.iterdir():
            if jar.name.startswith("jackson") or jar.name.rpartition("-")[0] not in workers_own:
                (plugin / jar.name).symlink_to(jar)
        worker, connector = blocks
        worker = worker.replace("localhost:9092", gateway.address) + f"listeners=http://127.0.0.1:{free_ports(1)[0]}\n"
        connector = connector.replace("localhost", "127.0.0.1").replace("5432", str(database.port))
        (self.tmp / "worker.properties").write_text(worker)
        (self.tmp / "shop.properties").write_text(
            connector.replace("=postgres\n", "=admin\n").replace("dbname=shop", "dbname=lake")
        )
        main = "org.apache.kafka.connect.cli.ConnectStandalone"
        command = java_command(main, "worker.properties", "shop.properties", jars="kafka-apps")
        log = self.enterContext((self.tmp / "connect.log").open("w"))
        connect = self.enterContext(
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.tmp)
        )
        self.addCleanup(connect.kill)

    def test_the_table_equals_its_source(self):
        self.follow_guide(flatten=False)

    def test_the_table_of_flattened_rows_equals_its_source(self):
        self.follow_guide(flatten=True)

    def follow_guide(self, flatten):
        text = (ROOT / "docs/guides/change-data-capture.md").read_text()
        worker, connector, transform = re.findall(r"```properties\n(.*?)```", text, re.DOTALL)
        if flatten:
            text, connector = re.sub(r'"?after"?\.', "", text), connector + transform
        create, changes, query = re.findall(r"```sql\n(.*?)```", text, re.DOTALL)
        database = self.enterContext(Postgres({"wal_level": "logical"}))
        more = "n, 'c' || n, 'Lima', n / 7.0, date '1965-01-01' + n, timestamp '2026-01-01' + n * interval '1.5 s'"
        database.sql(create, f"insert into customers select {more} from generate_series(10, 5000) n")
        gateway = self.serve()
        for command in re.findall(r"^lakestream (stream .*)$", text, re.MULTILINE):
            self.run_command(*shlex.split(command))
        self.start_connect(gateway, database, (worker, connector))
        as_text = f"SELECT coalesce(COLUMNS(*)::varchar, '') FROM ({query.split(';')[1]})"

        def same():
            source = [line.split("|") for line in database.sql("select * from customers order by id").split("\n")]
            ready = self.listed().get("shop.public.customers", {}).get("rows") == len(source)
            return ready and engines_case.duckdb(gateway, as_text) == source

        for statement in [
            "select 1",
            changes,
            "update customers set city = null, balance = -balance where id % 3 = 0",
            "update customers set id = id + 10000 where id % 7 = 0",
            "delete from customers where id % 5 = 0; insert into customers values (10, 'again', 'Rome')",
        ]:
            database.sql(statement)
            wait_until(same, 180, (self.tmp / "connect.log").read_text()[-3000:])
        self.assertEqual(self.listed()["shop.public.customers"]["parse_errors"], 0)
        self.assertEqual(self.findings("--deep"), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
