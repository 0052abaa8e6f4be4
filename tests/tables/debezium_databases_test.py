"""Tables that real Debezium feeds from MySQL and MongoDB. These tests need tools/setup.sh long."""

import contextlib
import datetime
import importlib
import os
import random
import subprocess
import unittest

from testlib import wheels
from testlib.cases.connect_case import FLATTEN, MONGODB, MYSQL, ConnectTestCase
from testlib.column_cases import nulled, types_of
from testlib.common import CACHE, free_ports, skip, wait_until
from testlib.tables import rows
from testlib.third_party import package

from mysql_source import RandomTable


def server_and_client(server, client):
    program = CACHE / server / "bin" / server
    if not program.exists():
        skip(f"{server} is not installed; run: tools/setup.sh long")
    package(client)
    wheels.use(client)
    return program, importlib.import_module(client)


def transform(name, setting):
    return f"transforms=t\ntransforms.t.type=org.apache.kafka.connect.transforms.{name}$Value\ntransforms.t.{setting}\n"


class MySqlSourceDeep(ConnectTestCase):
    def setUp(self):
        super().setUp()
        mysqld, pymysql = server_and_client("mysqld", "pymysql")
        (self.port,) = free_ports(1)
        command = [
            mysqld,
            "--no-defaults",
            f"--basedir={mysqld.parents[1]}",
            f"--datadir={self.tmp}/mysql",
            "--user=root",
        ]
        subprocess.run([*command, "--initialize-insecure"], check=True, capture_output=True, timeout=600)
        place = ["--bind-address=127.0.0.1", f"--port={self.port}", "--socket=socket", "--mysqlx=OFF"]
        self.spawn("mysql", *command, *place, "--default-time-zone=+00:00")

        def connected():
            with contextlib.suppress(pymysql.OperationalError):
                connection = pymysql.connect(host="127.0.0.1", port=self.port, user="root", autocommit=True)
                self.cursor = self.enterContext(connection).cursor(pymysql.cursors.DictCursor)
                return True
            return False

        wait_until(connected, 300)
        self.sql("alter user root@localhost identified by 'secret'")
        self.sql("create database shop")
        self.sql("use shop")
        self.server = self.serve()

    def sql(self, statement, values=None):
        self.cursor.execute(statement, values)
        return self.cursor.fetchall()

    def start_connectors(self, **settings):
        shared = f"{MYSQL}database.hostname=127.0.0.1\ndatabase.port={self.port}\n"
        connectors = {
            name: f"{shared.replace('shop-history', name + '-history')}database.server.id={number}\n{own}"
            for number, (name, own) in enumerate(settings.items(), 100)
        }
        return self.start_connect(self.server, "debezium-mysql", connectors)

    def mirror(self, prefix, name):
        return self.await_table(self.server, f"{prefix}.shop.{name}", 1)

    def test_every_cell_after_random_changes(self):
        source = RandomTable(self.sql, random.Random(int(os.environ.get("LAKESTREAM_SEED", "1"))))
        no_source = transform("ReplaceField", "exclude=source") + "tombstones.on.delete=false"
        settings = {"shop": "", "flattened": FLATTEN, "bare": no_source}
        self.start_connectors(**settings)

        def compare():
            for prefix in settings:
                self.eventually(lambda p=prefix: source.differences(self.mirror(p, "wide")), [])

        compare()
        names = {kind: name for name, kind in source.columns.items()}
        found = types_of(self.mirror("shop", "wide"), names["bigint unsigned"], names["decimal(65,30)"], "never")
        self.assertEqual(found, ["decimal(20, 0)", "decimal(38, 18)", "string"])
        self.sql(f"alter table wide modify id bigint, modify {names['boolean']} boolean")
        for _ in range(6):
            for _ in range(5):
                source.change_column()
                source.change_rows()
            compare()
        self.assertEqual(set(self.listed()), {f"{prefix}.shop.wide" for prefix in settings})
        self.run_command("table", "rebuild", "shop.shop.wide")
        compare()
        self.assertEqual(self.findings("--deep"), [])

    def test_other_wrappings_and_the_remedy_for_a_renamed_key(self):
        self.sql("create table t (id int primary key, n int)")
        self.sql("insert into t values (1, 1), (2, 2)")
        wrappings = {
            "cloud": "value.converter=io.debezium.converters.CloudEventsConverter",
            "flat": transform("Flatten", "delimiter=_"),
            "hoisted": transform("HoistField", "field=event"),
            "renamed": transform("ReplaceField", "renames=op:operation"),
        }
        connect = self.start_connectors(shop="", **wrappings)
        self.eventually(lambda: sorted(rows(self.mirror("shop", "t"), "id", "n")), [(1, 1), (2, 2)])
        for prefix in wrappings:
            errors = [error or "" for (error,) in rows(self.mirror(prefix, "t"), "parse_error")]
            self.assertEqual({"unsupported wrapping" in error for error in errors}, {True}, prefix)

        self.sql("alter table t rename column id to customer")
        self.sql("update t set n = 10 where customer = 1")
        self.sql("delete from t where customer = 2")
        self.eventually(lambda: self.listed()["shop.shop.t"]["state"], "stopped")
        self.assertIn("another topic.prefix", self.run_command("table", "list").stderr)
        self.assertEqual(sorted(rows(self.mirror("shop", "t"), "id", "n")), [(1, 1), (2, 2)])
        connect.terminate()
        connect.wait(300)
        self.start_connectors(shop="topic.prefix=again")
        self.eventually(lambda: rows(self.mirror("again", "t"), "customer", "n"), [(1, 10)])
        self.sql("update t set n = 11")
        self.eventually(lambda: rows(self.mirror("again", "t"), "customer", "n"), [(1, 11)])


class MongoSourceDeep(ConnectTestCase):
    def test_absent_values_before_and_after_others(self):
        mongod, pymongo = server_and_client("mongod", "pymongo")
        (port,) = free_ports(1)
        address = f"127.0.0.1:{port}"
        (self.tmp / "mongo").mkdir()
        self.spawn(
            "mongo",
            mongod,
            "--dbpath=mongo",
            "--replSet=rs0",
            "--bind_ip=127.0.0.1",
            f"--port={port}",
            "--nounixsocket",
        )
        client = self.enterContext(
            pymongo.MongoClient(address, directConnection=True, serverSelectionTimeoutMS=300_000)
        )
        client.admin.command("replSetInitiate", {"_id": "rs0", "members": [{"_id": 0, "host": address}]})
        wait_until(lambda: client.admin.command("hello")["isWritablePrimary"], 120)
        full = {"age": 9, "ok": True, "seen": datetime.datetime(2026, 3, 31), "name": "Ada"}
        full |= {"scores": [1.5], "home": {"zip": 7}, "items": [{"n": 1}]}
        nulls = dict.fromkeys(full)
        empty = nulls | {"scores": [], "home": {"zip": None}, "items": []}
        orders = {"early": [nulls, empty, full], "late": [full, empty, nulls]}
        gateway = self.serve()

        def cells(documents):
            return {
                each["_id"]: nulled({name: each.get(name) for name in (*full, "parse_error")}) for each in documents
            }

        def compare():
            for name in orders:
                expected = cells(client.shop[name].find())
                self.eventually(lambda n=name: cells(rows(self.await_table(gateway, f"shop.shop.{n}", 1))), expected)

        for step in range(3):
            for name, documents in orders.items():
                client.shop[name].insert_one({"_id": step} | documents[step])
            if step == 0:
                self.start_connect(gateway, "debezium-mongodb", {"shop": MONGODB.replace("localhost:27017", address)})
            compare()
        for name in orders:
            client.shop[name].update_one({"_id": 0}, {"$set": {"age": 18}, "$unset": {"name": 1}})
            client.shop[name].delete_one({"_id": 1})
        compare()


if __name__ == "__main__":
    unittest.main(verbosity=2)
