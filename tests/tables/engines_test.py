"""Engines read the tables, and Spark maintains one between our commits. The deep tests need tools/setup.sh long."""

import json
import subprocess
import unittest

from testlib import tables, wheels
from testlib.cases.engines_case import OPEN_PACKAGES, SparkTestCase, duckdb
from testlib.cases.table_case import GatewayTableTestCase, table_configs
from testlib.column_cases import TopicColumnsTestCase, avro_record, logical
from testlib.tables import DAY, JANUARY_1, rows

CHDB = "import chdb, sys; print(chdb.query(sys.argv[1], 'JSONCompact').bytes().decode())"
OPEN_PACKAGES += ["java.util.concurrent", "sun.nio.ch", "sun.nio.cs", "sun.security.action", "sun.util.calendar"]


def order(n):
    return {"id": n, "price": n + 0.5, "user": {"name": f"u{n}"}, "tags": ["a", "b"][: n % 3]}


class ClickHouseDeep(GatewayTableTestCase):
    def sql(self, query):
        query = query.replace("TABLE", f"icebergLocal('{self.table}')")
        python = wheels.installed("chdb") / "bin/python"
        result = subprocess.run([python, "-c", CHDB, query], capture_output=True, text=True, cwd=self.tmp, timeout=600)
        self.assertEqual(result.returncode, 0, result.stderr)
        return json.loads(result.stdout)["data"]

    def test_reads_a_table_that_was_merged_evolved_and_repartitioned(self):
        self.create(partitions=2)
        for n in range(12):
            self.append([order(n)], times=[JANUARY_1 + n % 2 * DAY])
            self.export("--value", "json")
        self.append([order(12) | {"note": "new"}, "bad"], times=[JANUARY_1, JANUARY_1])
        self.export("--partition-by", "hour")
        self.assertEqual(self.sql("SELECT count() FROM TABLE"), [[14]])
        totals = "count(id), sum(id), sum(price), sum(length(tags)), max(note), count(parse_error)"
        totals += ", maxIf(toString(user), id = 9)"
        self.assertEqual(self.sql(f"SELECT {totals} FROM TABLE"), [[13, 78, 84.5, 12, "new", 1, "('u9')"]])
        second_day = "timestamp >= toDateTime64('2024-01-02', 6, 'UTC')"
        self.assertEqual(self.sql(f"SELECT sum(id) FROM TABLE WHERE {second_day} AND id > 2"), [[35]])


class _EveryType:
    """A table that was widened, reshaped, renamed and partitioned, with each type that Spark has."""

    UUID = "f79c3e09-677c-4bbd-a479-3f349cb785e7"

    def fill(self):
        self.topic("typed", "schema", partitioning="day, bucket(4, city), identity(born)")
        common = {"f": "float", "u": logical("string", "uuid"), "m": {"type": "map", "values": "int"}, "city": "string"}
        common["born"] = logical("int", "io.debezium.time.Date")
        common["opens"] = logical("int", "time-millis")
        value = {"opens": 3_600_000, "f": 0.5, "u": self.UUID, "m": {"k": 2}, "city": "Oslo", "born": 1}
        item, leg = avro_record("A", x="int"), avro_record("L", km="int")
        value |= {"item": {"x": 1}, "legs": {"km": 1}}
        key = self.avro("typed-key", avro_record("K", id="int"), {"id": 7})
        first = avro_record(late="long", item=item, legs=leg, **common)
        self.feed("typed", *[self.avro("typed-value", first, value | {"late": 12})] * 3, key=key)
        legs = {"type": "array", "items": leg}
        later = avro_record(delay=("double", "late"), item=[item, "string"], legs=legs, **common)
        value |= {"delay": 30.5, "city": "Lima", "legs": [{"km": 2}]}
        return self.feed("typed", self.avro("typed-value", later, value), key=key)

    def assert_sql(self, sql, table):
        totals = "avg(delay), sum(f), sum(m['k']), sum(decoded_key.id), cast(max(born) AS string), max(opens)"
        self.assertEqual(sql(f"SELECT {totals} FROM {table}"), [[16.625, 2, 8, 28, "1970-01-02", "01:00:00"]])
        self.assertEqual(sql(f"SELECT sum(item.A.x), count(legs) FROM {table}"), [[4, 4]])
        flat = f"SELECT delay, cast(u AS string) FROM {table} WHERE timestamp > '2024-01-01' AND u = '{self.UUID}'"
        self.assertEqual(sql(f"{flat} AND city = 'Lima'"), [[30.5, self.UUID]])
        self.assertEqual(sql(f"{flat} AND city = 'Oslo' AND born = '1970-01-02'"), [[12, self.UUID]] * 3)


class Polars(TopicColumnsTestCase, _EveryType):
    def test_reads_every_type(self):
        wheels.use("polars", last=True)
        import polars

        frame = polars.scan_iceberg(self.fill())
        self.assertEqual(
            frame.select(polars.col("delay").mean(), polars.col("f").sum()).collect().rows(), [(16.625, 2)]
        )
        [row] = frame.filter(polars.col("city") == "Lima").collect().rows(named=True)
        self.assertEqual(
            (row["delay"], row["decoded_key"], row["u"].hex()), (30.5, {"id": 7}, self.UUID.replace("-", ""))
        )


class DuckDbDeep(TopicColumnsTestCase, _EveryType):
    def sql(self, query):
        return duckdb(self.server, query)

    def test_attaches_and_reads_every_type(self):
        self.fill()
        self.assert_sql(self.sql, 'lake."default".typed')
        self.topic("times", "schema", types="t=time")
        self.feed("times", self.avro("times-value", avro_record(t=logical("int", "time-millis")), {"t": 1500}))
        self.run_command("table", "rebuild", "times")
        self.assertEqual(self.sql('SELECT count(*), max(t)::string FROM lake."default".times'), [[1, "00:00:01.5"]])


class SparkColumnsDeep(SparkTestCase, _EveryType):
    def test_reads_every_type_and_keeps_its_own_changes(self):
        uri = self.enterContext(tables.rest_catalog_server())
        self.fill()
        own = {"uri": uri, "token": tables.CATALOG_TOKEN}
        self.start_spark({"lake": {"uri": self.server.http_url + "/iceberg"}, "own": own})
        self.assert_sql(self.sql, "lake.default.typed")

        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        self.create()
        self.append([{"n": n, "xs": [n]} for n in range(4)])
        self.export("--value", "json", "--catalog", uri)
        for statement in [
            "ALTER TABLE own.default.s ADD COLUMN comment string",
            "ALTER TABLE own.default.s ADD PARTITION FIELD bucket(2, `offset`)",
            "ALTER TABLE own.default.s SET TBLPROPERTIES ('write.update.mode' = 'merge-on-read')",
            "ALTER TABLE own.default.s SET TBLPROPERTIES ('write.delete.mode' = 'merge-on-read')",
            "UPDATE own.default.s SET comment = 'kept' WHERE n = 1",
            "DELETE FROM own.default.s WHERE n = 2",
        ]:
            self.sql(statement)
        self.append([{"n": 4.5, "xs": [0.5]}])
        self.assertEqual(self.export("--catalog", uri)["parse_errors"], 0)
        self.assertEqual(
            self.sql("SELECT n, xs, coalesce(comment, '') FROM own.default.s ORDER BY n"),
            [[0, [0], ""], [1, [1], "kept"], [3, [3], ""], [4.5, [0.5], ""]],
        )
        self.assertEqual(self.sql("SELECT count(*) FROM own.default.s"), [[4]])
        self.assertEqual(self.sql("SELECT comment FROM own.default.s WHERE `offset` = 1"), [["kept"]])


class OldSparkColumnsDeep(SparkColumnsDeep):
    jars = "spark3"


class SparkDeep(SparkTestCase):
    def test_reads_through_the_gateway_and_maintains_a_table_of_its_catalog(self):
        uri = self.enterContext(tables.rest_catalog_server())
        self.create("orders", 2, **table_configs("json"))
        gateway = self.server
        self.start_spark(
            {"lake": {"uri": gateway.http_url + "/iceberg"}, "own": {"uri": uri, "token": tables.CATALOG_TOKEN}}
        )
        for n in range(12):
            self.append([order(n) | ({"note": "new"} if n == 11 else {})], "orders", [JANUARY_1 + n % 2 * DAY])
            self.await_table(gateway, "orders", n + 1)
        self.assertEqual(self.sql("SHOW TABLES IN lake.default"), [["default", "orders", False]])
        totals = "count(*), sum(id), sum(price), sum(size(tags)), max(note), max(user.name)"
        self.assertEqual(self.sql(f"SELECT {totals} FROM lake.default.orders"), [[12, 66, 72.0, 12, "new", "u9"]])
        self.assertEqual(
            self.sql("SELECT sum(id) FROM lake.default.orders WHERE timestamp >= '2024-01-02' AND id > 2"), [[35]]
        )

        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        self.create(partitions=2)
        end = 0
        for statement in [
            "CALL own.system.rewrite_data_files(table => 'default.s', options => map('rewrite-all', 'true'))",
            "CALL own.system.rewrite_manifests('default.s')",
            "CALL own.system.expire_snapshots('default.s', TIMESTAMP '2100-01-01 00:00:00', 1)",
            "ALTER TABLE own.default.s ADD COLUMN comment string",
            "ALTER TABLE own.default.s ADD PARTITION FIELD bucket(2, `offset`)",
            "ALTER TABLE own.default.s SET TBLPROPERTIES ('write.delete.mode' = 'merge-on-read')",
            "DELETE FROM own.default.s WHERE value = '0' OR value = '68'",
            "SELECT 1",
        ]:
            for _ in range(2):
                self.append_numbers(end, end := end + 5)
                self.export("--value", "text", "--catalog", uri)
            self.sql(statement)
        expected = sorted(set(range(end)) - {0, 68})
        self.assertEqual(self.sql("SELECT int(value) AS n FROM own.default.s ORDER BY n"), [[n] for n in expected])
        table = tables.user_catalog(uri).load_table("default.s")
        self.assertEqual(sorted(int(value) for (value,) in rows(table, "value")), expected)


if __name__ == "__main__":
    unittest.main(verbosity=2)
