"""What leaves a gateway's table, and what its catalog calls it."""

import time
import unittest
from pathlib import Path

from testlib import tables
from testlib.cases.table_case import TABLES, GatewayTableTestCase, call, row_count, table_configs
from testlib.common import wait_until
from testlib.kafka.accounts import acl, credential, must
from testlib.kafka.producing import create_topic, metric
from testlib.tables import JANUARY_1, RestCatalog, rows


class RowRetention(GatewayTableTestCase):
    def test_rows_expire_by_when_they_were_added_and_their_files_are_deleted(self):
        self.create(**table_configs(lakestream_table_retention_ms=3_600_000))
        self.append("012", times=[JANUARY_1] * 3)
        gateway = self.serve()
        table = self.await_table(gateway, "s", 3)
        self.append_numbers(3, 5)
        self.assert_numbers_once(self.await_table(gateway, "s", 5), 0, 5)
        data = Path(table.location().removeprefix("file://")) / "data"

        self.run_command("stream", "set", "s", "lakestream.table.retention.ms=1")
        wait_until(lambda: row_count(gateway, "s") == 0, 120)
        expired = self.await_table(gateway, "s", 0)
        self.assertEqual((rows(expired), expired.current_snapshot().summary.operation.value), ([], "delete"))
        self.assertEqual(len(rows(table)), 3)  # a query that began earlier
        self.run_command("stream", "set", "s", "lakestream.table.snapshot.age.ms=1")
        wait_until(lambda: not list(data.glob("*.parquet")), 120)

        # The topic still has the records, but they do not come back.
        self.run_command("stream", "set", "s", "lakestream.table.retention.ms=-1")
        gateway.stop()
        self.append_numbers(5, 7)
        gateway.start()
        self.assert_numbers_once(self.await_table(gateway, "s", 2), 5, 7)
        self.assertEqual(self.findings("--deep"), [])

    def test_merging_does_not_keep_old_rows_alive(self):
        gateway = self.serve()
        connection = self.connect(gateway)
        create_topic(connection, "t", configs=table_configs(lakestream_table_retention_ms=4000))
        sent = []

        # All rows are in one partition, whose tiny files would otherwise be merged into one again and again.
        def first_row_has_expired():
            sent.append(time.time())
            self.send(connection, "t", [len(sent) - 1])
            wait_until(lambda: metric(gateway, "table_records_total") == len(sent), 120)
            return row_count(gateway, "t") not in (None, len(sent))

        wait_until(first_row_has_expired, 120)
        found = [int(value) for (value,) in rows(self.await_table(gateway, "t", 0), "value")]
        expired = len(sent) - len(found)
        self.assertEqual(found, list(range(expired, len(sent))))
        self.assertLess(sent[expired - 1], time.time() - 4)

    def test_another_engines_files_expire_too(self):
        uri = self.enterContext(tables.rest_catalog_server())
        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        self.create(**table_configs())
        self.append("01234", times=[JANUARY_1])  # 0 gets a file of its own, which pyiceberg can delete
        gateway = self.serve(settings={"table.catalog.uri": uri})
        wait_until(lambda: metric(gateway, "table_records_total") == 5, 120)
        catalog = tables.user_catalog(uri)
        catalog.load_table("default.s").delete("value = '0'")
        settings = "lakestream.table.retention.ms=1", "lakestream.table.snapshot.age.ms=1"
        self.run_command("stream", "set", "s", *settings)
        wait_until(lambda: not list(self.deployment.glob("tables/*/data/*.parquet")), 120)
        table = catalog.load_table("default.s")
        self.assertEqual((rows(table), table.current_snapshot().summary["total-records"]), ([], "0"))


class GapAtTheEnd(GatewayTableTestCase):
    def test_is_lag_until_it_is_counted_as_missing(self):
        gateway = self.serve()
        connection = self.connect(gateway)
        create_topic(connection, "s", configs=table_configs())
        self.send(connection, "s", range(2))
        self.await_table(gateway, "s", 2)
        self.run_command("stream", "set", "s", "lakestream.table=none")
        gateway.stop()
        connection = self.connect(gateway.start())
        self.send(connection, "s", range(2, 5))
        topics = [{"name": "s", "partitions": [{"partition_index": 0, "offset": 5}]}]
        must(connection, "DeleteRecords", 2, topics=topics, timeout_ms=60000)

        def state():
            return [self.listed()["s"][name] for name in ("rows", "lag", "missing")]

        self.assertEqual(state(), [2, 3, 0])
        self.run_command("stream", "set", "s", "lakestream.table=text")
        wait_until(lambda: state() == [2, 0, 3] and metric(gateway, "table_missing_records_total") == 3, 120)
        self.send(connection, "s", [5])
        self.await_table(gateway, "s", 3)
        self.assertEqual(state(), [3, 0, 3])


class FormatChange(GatewayTableTestCase):
    def test_is_refused_by_kafkas_api(self):
        connection = self.connect(self.serve())
        create_topic(connection, "t", configs=table_configs("json"))

        def change(value):
            configs = [{"name": "lakestream.table", "value": value}]
            resources = [{"resource_type": 2, "resource_name": "t", "configs": configs}]
            return connection.call("IncrementalAlterConfigs", 1, resources=resources).responses[0].error_code

        self.assertEqual([change(value) for value in ("text", "json", "none", "text")], [40, 0, 0, 0])


class CatalogNames(GatewayTableTestCase):
    def test_a_topic_with_dots_is_listed_without_them(self):
        gateway = self.serve()
        connection = self.connect(gateway)
        create_topic(connection, "shop.public.orders", configs=table_configs())
        self.send(connection, "shop.public.orders", range(3))
        self.await_table(gateway, "shop.public.orders", 3)
        catalog = RestCatalog("c", uri=gateway.http_url + "/iceberg")
        wait_until(lambda: catalog.list_tables("default") == [("default", "shop_public_orders")])
        self.assert_numbers_once(catalog.load_table("default.shop_public_orders"), 0, 3)

        self.run_command("stream", "create", "shop_public_orders")
        self.run_command("stream", "set", "shop_public_orders", *(f"{n}={v}" for n, v in table_configs().items()))
        self.append_numbers(10, 14, "shop_public_orders")
        self.assert_numbers_once(self.await_table(gateway, "shop_public_orders", 4), 10, 14)
        names = [name for _, name in catalog.list_tables("default")]
        self.assertEqual(names, ["shop.public.orders", "shop_public_orders"])

    def test_the_acls_are_those_of_the_topics_own_name_and_errors_have_icebergs_form(self):
        gateway = self.serve(listeners=("PLAINTEXT", "SASL_PLAINTEXT"), settings={"super.users": "User:ANONYMOUS"})
        admin = self.connect(gateway)
        must(admin, "AlterUserScramCredentials", 0, upsertions=[credential(u) for u in ("reader", "namesake", "other")])
        must(admin, "CreateAcls", 3, creations=[acl("reader", "Read Topic:a.b"), acl("namesake", "Read Topic:a_b")])
        create_topic(admin, "a.b", configs=table_configs())
        wait_until(lambda: row_count(gateway, "a_b", "reader") == 0, 120)
        for user, method, path, status, kind in [
            ("namesake", "GET", TABLES + "/a_b", 404, "NoSuchTableException"),
            ("other", "GET", TABLES + "/a_b", 403, "ForbiddenException"),
            (None, "GET", TABLES, 401, "NotAuthorizedException"),
            ("reader", "GET", "/iceberg/v1/namespaces/x", 404, "NoSuchNamespaceException"),
            ("reader", "DELETE", TABLES + "/a_b", 403, "ForbiddenException"),
            ("reader", "GET", "/iceberg/v2/config", 404, "NotFoundException"),
            ("reader", "PUT", TABLES, 405, "BadRequestException"),
        ]:
            found, body = call(gateway, path, method, user)
            self.assertEqual((found, body["error"]["code"], body["error"]["type"]), (status, status, kind), path)
            self.assertTrue(body["error"]["message"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
