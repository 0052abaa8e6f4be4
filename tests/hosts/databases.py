"""PostgreSQL with a synchronous standby server, failed over by hand or by Patroni, and optionally behind PgBouncer."""

import json
import shutil
import signal
from pathlib import Path

import isolation
import network
from network import ADDRESSES, run, wait_for
from testlib.common import CACHE
from testlib.servers.postgres_server import Postgres

HOSTS = ("db0", "db1", "db2")
PORT, POOLER_PORT, PATRONI_PORT, ETCD_PORT = 5432, 6432, 8008, 2379
CERTIFICATE, KEY = "/run/certificate.pem", "/run/key.pem"
NOBODY = 65534
# PostgreSQL refuses to run as root, and another user may not be able to enter the rig's folder.
AS_NOBODY = ["env", "--chdir=/run", "setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
INITDB = ["no-sync", "no-locale", "wal-segsize=1"]
ACCESS = "host all,replication all all trust"
SETTINGS = {
    "unix_socket_directories": "",
    "dynamic_shared_memory_type": "mmap",
    "shared_buffers": "32MB",
    "wal_keep_size": "200MB",
    "ssl": "on",
    "ssl_cert_file": CERTIFICATE,
    "ssl_key_file": KEY,
}
# A pooler is the peer of the gateways' connections, so it must notice a vanished gateway itself.
POOLER = f"""[databases]
lake = host=127.0.0.1 port={PORT} user=lake
[pgbouncer]
listen_addr = *
listen_port = {POOLER_PORT}
unix_socket_dir =
auth_type = any
pool_mode = transaction
client_tls_sslmode = require
client_tls_cert_file = {CERTIFICATE}
client_tls_key_file = {KEY}
tcp_keepidle = 10
tcp_keepintvl = 5
tcp_keepcnt = 4
tcp_user_timeout = 30000
"""


def _data(host):
    return Path("/run", host)


class Database:
    """`members` are the hosts in the URL. The name db.test follows the primary."""

    members = HOSTS[:2]

    def __init__(self, net, pooled):
        self.net, self.programs, self.primary = net, Postgres.require(), self.members[0]
        self.pooler = isolation.require_program("pgbouncer", "PgBouncer") if pooled else None
        self.port = POOLER_PORT if pooled else PORT
        self._processes = {}
        Path("/run/pgbouncer.ini").write_text(POOLER)
        self._create()
        self.sql(self.primary, "create role lake login", "create database lake owner lake")
        self._follow(self.primary)
        self.repair()

    def sql(self, host, *statements):
        url = f"postgres://admin@127.0.0.1:{PORT}/postgres?sslmode=disable"
        return run(host, self.programs / "psql", "-XAtq", "-vON_ERROR_STOP=1", url, *(f"-c{s}" for s in statements))

    def _create(self):
        data = _data(self.primary)
        run(self.primary, *AS_NOBODY, self.programs / "initdb", "-D", data, "-Uadmin", *(f"--{o}" for o in INITDB))
        (data / "pg_hba.conf").write_text(ACCESS + "\n")
        settings = SETTINGS | {"listen_addresses": "*"}
        (data / "postgresql.conf").write_text("".join(f"{name} = '{value}'\n" for name, value in settings.items()))
        self.boot(self.primary)

    def _start(self, host, *command):
        self._processes[host] = network.start(host, host, *AS_NOBODY, *command)
        if self.pooler:
            network.start(host, f"{host}-pooler", *AS_NOBODY, self.pooler, "/run/pgbouncer.ini")

    def _forget_lock(self, host):
        """Reaps a killed server, whose process ID would keep its lock file valid."""
        if process := self._processes.pop(host, None):
            process.wait()
        (_data(host) / "postmaster.pid").unlink(missing_ok=True)

    def boot(self, host):
        """Starts PostgreSQL on the data that the host has, whatever has happened to the cluster meanwhile."""
        self._forget_lock(host)
        self._start(host, self.programs / "postgres", "-D", _data(host))
        wait_for(f"PostgreSQL on {host}", lambda: self.sql(host, "select 1"))

    def _erase(self, host):
        network.kill(host)
        self._forget_lock(host)
        shutil.rmtree(_data(host), ignore_errors=True)

    def _add_standby(self, host):
        source = f"postgres://admin@{ADDRESSES[self.primary]}?sslmode=disable&application_name={host}"
        run(host, *AS_NOBODY, self.programs / "pg_basebackup", "-d", source, "-D", _data(host), "-RN", "-cfast")
        # Once promoted, it has no standby server of its own to wait for.
        with (_data(host) / "postgresql.auto.conf").open("a") as settings:
            settings.write("synchronous_standby_names = ''\n")
        self.boot(host)

    def _standbys(self, condition="true"):
        query = f"select application_name from pg_stat_replication where state = 'streaming' and {condition}"
        return self.sql(self.primary, query).split()

    def _require_synchronous(self):
        self.sql(self.primary, "alter system set synchronous_standby_names = '*'", "select pg_reload_conf()")

    def _follow(self, primary):
        self.primary = primary
        self.net.point("db.test", ADDRESSES[primary])

    def repair(self):
        """Makes every other member a standby server of the primary again. Returns whether any was not."""
        missing = [host for host in self.members if host not in (self.primary, *self._standbys())]
        for host in missing:
            self._erase(host)
            self._add_standby(host)
        wait_for("the standby servers", lambda: set(missing) <= set(self._standbys()))
        for host in set(HOSTS) - set(self.members):
            self._erase(host)
        self._require_synchronous()
        wait_for("a synchronous standby server", lambda: self._standbys("sync_state = 'sync'"))
        return bool(missing)

    def _promote(self):
        (standby,) = (host for host in self.members if host != self.primary)
        self.sql(standby, "select pg_promote()")
        self._follow(standby)

    def fail_over(self):
        """The primary's host vanishes, and the synchronous standby server is promoted."""
        self.net.vanish(self.primary)
        self._promote()

    def switch_over(self):
        """A planned switchover. With two members, a second one leads back."""
        self._processes[self.primary].send_signal(signal.SIGINT)
        self._processes[self.primary].wait(network.PATIENCE)
        self._promote()

    def promote_by_mistake(self):
        """Promotes a member. The primary goes on committing, with a standby server that is not in the URL."""
        self._add_standby(HOSTS[2])
        wait_for("the second standby server", lambda: HOSTS[2] in self._standbys())
        (standby,) = (host for host in self.members if host != self.primary)
        self.sql(standby, "select pg_promote()")

    def crash(self):
        for host in self.members:
            network.kill(host)

    def recover(self):
        for host in self.members:
            self.boot(host)

    def end_backends(self, condition="true"):
        """Makes Lakestream open new connections to the primary. Returns how many were ended."""
        query = "select count(pg_terminate_backend(pid)) from pg_stat_activity where usename = 'lake'"
        return int(self.sql(self.primary, f"{query} and {condition}"))


class Patroni(Database):
    """Strict synchronous mode needs a second standby server, to commit after the first has been promoted."""

    members = HOSTS

    @staticmethod
    def require():
        etcd = shutil.which(str(CACHE / "etcd/bin/etcd")) or isolation.require_program("etcd", "etcd", "long")
        return isolation.require_program("patroni", "Patroni", "long"), etcd

    def _create(self):
        self._patroni, etcd = self.require()
        url = f"http://{ADDRESSES['etcd']}:{ETCD_PORT}"
        urls = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
        network.start("etcd", "etcd", etcd, "--data-dir=/run/etcd", *urls)
        self._add_standby(self.primary)
        self._await_leader([self.primary])

    def _add_standby(self, host):
        policy = {"ttl": 20, "loop_wait": 2, "retry_timeout": 8, "synchronous_mode": True}
        api = f"{ADDRESSES[host]}:{PATRONI_PORT}"
        config = {
            "scope": "lake",
            "name": host,
            "etcd3": {"host": f"{ADDRESSES['etcd']}:{ETCD_PORT}"},
            "restapi": {"listen": api, "connect_address": api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": policy, "initdb": INITDB[:2]},
            "postgresql": {
                "listen": f"0.0.0.0:{PORT}",
                "connect_address": f"{ADDRESSES[host]}:{PORT}",
                "bin_dir": str(self.programs),
                "data_dir": str(_data(host)),
                "pgpass": f"/run/{host}.pgpass",
                "authentication": {"superuser": {"username": "admin"}, "replication": {"username": "admin"}},
                "pg_hba": [ACCESS],
                "basebackup": [{"checkpoint": "fast"}, "no-sync"],
                "parameters": SETTINGS,
            },
        }
        Path(f"/run/{host}.yml").write_text(json.dumps(config))
        self._start(host, "env", "HOME=/run", self._patroni, f"/run/{host}.yml")

    def _call(self, host, path, *options):
        return run("admin", "curl", "-fsS", "-m30", *options, f"http://{ADDRESSES[host]}:{PATRONI_PORT}/{path}")

    def _await_role(self, role, hosts):
        def holder():
            for host in hosts:
                try:
                    self._call(host, role)
                    # The holder of the leader's lock may not have started or promoted its server yet.
                    if self.sql(host, "select pg_is_in_recovery()") == ("f" if role == "primary" else "t"):
                        return host
                except network.CommandFailed:
                    continue

        return wait_for(f"Patroni's {role} server", holder, interval=1)

    def _await_leader(self, candidates):
        self._follow(self._await_role("primary", candidates))

    def _others(self):
        return [host for host in self.members if host != self.primary]

    def _require_synchronous(self):
        self._call(self.primary, "config", "-XPATCH", "-d", json.dumps({"synchronous_mode_strict": True}))
        self._await_role("synchronous", self._others())

    def _promote(self):
        self._await_leader(self._others())

    def switch_over(self):
        request = json.dumps({"leader": self.primary})
        wait_for("the switchover", lambda: self._call(self.primary, "switchover", "-d", request), interval=1)
        self._promote()

    def promote_by_mistake(self):
        # Patroni would demote it again within two seconds.
        standby = self._await_role("asynchronous", self._others())
        self._processes[standby].send_signal(signal.SIGSTOP)
        self.sql(standby, "select pg_promote()")

    def recover(self):
        for host in self.members:
            self._forget_lock(host)
            self._add_standby(host)
        self._await_leader(self.members)
