"""Servers that are restricted, busy or configured in unusual ways."""

import unittest

from testlib.cases.fault_case import FaultTestCase
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.servers.tcp_proxy import TcpProxy


class Misspelling:
    """A socket that turns LISTEN into a statement which the server refuses."""

    def __init__(self, socket):
        self._socket = socket

    def recv(self, size):
        return self._socket.recv(size).replace(b'listen "', b'select "')


class RestrictedServer(FaultTestCase):
    server_settings = {"wal_level": "logical"}

    def append(self, value, deployment=None):
        self.on(deployment or self.lake, "append", "t", input=value + "\n")

    def test_the_wal_functions_are_not_needed(self):
        functions = "function pg_current_wal_lsn(), pg_walfile_name(pg_lsn)"
        self.primary.sql(f"revoke execute on {functions} from public")
        self.append("b")
        fresh = self.config(self.primary.new_url(), "fresh", roots=lambda root: f"file://{self.tmp}/fresh/{root}")
        self.on(fresh, "stream", "create", "t")
        self.append("a", fresh)
        self.primary.sql(f"grant execute on {functions} to public")
        self.append("b", fresh)
        self.assertEqual(self.on(fresh, "read", "t").split(), self.records())

    def test_a_publication_of_all_tables(self):
        self.primary.sql("create publication everything for all tables")
        self.add_standby()
        self.primary.set_synchronous(True)
        self.append("b")
        self.assertEqual(self.primary.sql("select synchronous from lakestream.store"), "t")

    def test_a_warning_of_wraparound(self):
        self.primary.sql("select pg_create_logical_replication_slot('forgotten', 'pgoutput')")
        self.primary.advance_transaction_id(2**31 - 20 * 2**20)
        self.append("b")
        self.assertIn("must be vacuumed within", self.primary.log())

    def test_a_renamed_schema_keeps_its_records(self):
        self.on(self.lake, "backup", self.tmp / "copy")
        self.append("newer")
        self.primary.sql("alter schema lakestream rename to old")
        self.lakestream("restore", self.tmp / "copy", "--to", self.lake)
        self.append("other")
        old = self.config(self.primary.url + "?schema=old", "old")
        self.assertIn("was renamed", self.on(old, "read", "t", status=1))
        self.assertEqual(self.doctor(old, status=1)["wal.owner"]["status"], "failed")
        self.assertEqual(self.on(old, "read", "t").split(), ["a", "newer"])
        self.assertEqual(self.records(), ["a", "other"])

    def test_a_migration_to_a_read_only_database_changes_nothing(self):
        folder = self.tmp / "folder"
        self.on(folder, "stream", "create", "t")
        target = self.config(self.primary.new_url(), "target", roots=lambda root: f"file://{folder}/{root}")
        self.primary.sql("alter database lake set default_transaction_read_only = on")
        self.assertIn("read-only", self.lakestream("migrate", folder, "--to", target, status=1))
        self.append("a", folder)


class WalSettings(FaultTestCase):
    CHECKS = ("metadata.max_wal_size", "metadata.wal_compression")

    def warnings(self, **settings):
        self.primary.sql(*(f"alter system set {name} = '{value}'" for name, value in settings.items()))
        self.primary.sql("select pg_reload_conf()")
        wait_until(lambda: all(self.primary.sql(f"show {name}") == value for name, value in settings.items()))
        return {name: check["remedy"] for name, check in self.doctor(self.lake).items() if name in self.CHECKS}

    def test_doctor_warns_only_where_the_records_make_them_matter(self):
        self.assertEqual(self.warnings(max_wal_size="32MB"), {})
        self.primary.sql(
            "insert into lakestream.records select int8send(n), repeat('x', 1000)::bytea, 0, 0"
            " from generate_series(1, 20000) n",
            "delete from lakestream.records where length(key) = 8 and version = 0",
        )
        found = self.warnings(max_wal_size="32MB")
        self.assertEqual(tuple(found), self.CHECKS)
        self.assertIn("max_wal_size = 1GB", found[self.CHECKS[0]])
        self.assertEqual(tuple(self.warnings(wal_compression="pglz")), self.CHECKS[:1])
        self.assertEqual(self.warnings(full_page_writes="off"), {})
        self.assertEqual(self.warnings(full_page_writes="on", wal_compression="off", max_wal_size="1GB"), {})


class DisturbedConnections(FaultTestCase):
    def backends(self, condition="true"):
        return int(self.primary.sql(f"select count(*) from pg_stat_activity where usename = 'lake' and {condition}"))

    def test_a_gateway_recovers_from_a_read_only_spell(self):
        gateway = self.serve()
        self.primary.sql(
            "alter database lake set default_transaction_read_only = on",
            "select pg_terminate_backend(pid) from pg_stat_activity where usename = 'lake'",
            database="postgres",
        )
        wait_until(lambda: "in a read-only transaction" in self.primary.log())
        self.assertEqual(self.records(), ["a"])
        self.primary.sql("alter database lake reset default_transaction_read_only", database="postgres")
        self.assertEqual(self.store(gateway, "b"), 1)

    def test_abandoned_reads_leave_no_backends(self):
        self.use(self.primary, tables='[postgres]\nrequest_timeout = "300ms"\n')
        gateway = self.serve()
        lock = self.hold(self.primary, "begin; lock lakestream.records")
        waiters = set()

        def many_have_waited():
            self.assertLessEqual(self.backends(), 12)
            waiters.update(self.primary.sql("select pid from pg_stat_activity where wait_event = 'relation'").split())
            return len(waiters) > 15

        wait_until(many_have_waited, 90)
        lock.close()
        self.store(gateway, "b")

    def test_sessions_are_renewed_and_changes_polled_when_listen_fails(self):
        proxy = self.enterContext(TcpProxy(self.primary.port))
        forward = proxy._forward
        proxy._forward = lambda source, sink, upstream: forward(Misspelling(source), sink, upstream)
        direct = self.config(self.primary.url, "direct")
        self.use(proxy, tables='[reader]\ntail_poll = "1h"\n')
        gateway = self.serve()
        self.assertIn("changes are polled", gateway.log())
        first = self.primary.sql("select max(id) from lakestream.sessions where id > 0 and timeout = '6s'")
        expiry = f"select expires from lakestream.sessions where id = {first}"
        before = self.primary.sql(expiry)
        wait_until(lambda: self.primary.sql(expiry) > before)
        with wire.Connection(gateway.address) as c:
            self.assertEqual(p.values(c, "t"), [b"a"])
            self.on(direct, "append", "t", input="b\n")
            wait_until(lambda: p.values(c, "t") == [b"a", b"b"])


class OldSnapshot(FaultTestCase):
    server_settings = {"shared_preload_libraries": "pg_stat_statements", "fsync": "off"}

    def test_does_not_make_writes_more_expensive(self):
        self.primary.sql("create extension pg_stat_statements")
        self.use(self.primary, tables="[writer]\nput_budget_per_second = 10000\n")
        gateway = self.serve()
        self.store(gateway, "b")

        def pages_per_write(writes):
            self.primary.sql("select pg_stat_statements_reset()")
            with wire.Connection(gateway.address) as c:
                for _ in range(writes):
                    p.produce(c, "t", wire.batch([b"x"]))
            pages = "sum(shared_blks_hit + shared_blks_read) / sum(calls)"
            return float(self.primary.sql(f"select {pages} from pg_stat_statements where query ilike 'call%.write(%'"))

        def usual_pages():
            """The least of several rounds, because one may include the commit of a pack or a new query plan."""
            return min(pages_per_write(20) for _ in range(10))

        before = usual_pages()
        self.hold(self.primary, "begin isolation level repeatable read; select 1")
        # The renewals of ten minutes, and then more writes.
        renew = "update lakestream.sessions set writes = i"
        self.primary.sql(f"do $$ begin for i in 1..2400 loop {renew}; end loop; end $$")
        pages_per_write(1000)
        # The indexes have grown by a level.
        self.assertLess(usual_pages(), 1.5 * before)


if __name__ == "__main__":
    unittest.main()
