"""What the tests on PostgreSQL share."""

import json
import os
import subprocess

from testlib.launcher import LAKESTREAM, GatewayTest
from testlib.servers.postgres_server import Postgres

for _name in [name for name in os.environ if name.startswith("PG")]:
    del os.environ[_name]


class CommandTestCase(GatewayTest):
    environment = None

    def config(self, url, name="lake", tables="", roots=None):
        """Writes a configuration. By default its roots are those of the folder `data`."""
        roots = roots or (lambda root: f"file://{self.tmp}/data/{root}")
        path = self.tmp / f"{name}.toml"
        path.write_text(f'metadata = "{url}"\nwal = "{roots("wal")}"\ncompacted = "{roots("compacted")}"\n{tables}')
        return path

    def lakestream(self, *arguments, input="", status=0, **variables):
        """Returns standard output, or standard error if `status` is not 0."""
        environment = {**(self.environment or os.environ), **variables}
        command = [LAKESTREAM, *map(str, arguments)]
        result = subprocess.run(command, input=input, capture_output=True, text=True, timeout=120, env=environment)
        self.assertEqual(result.returncode, status, (arguments, result.stdout, result.stderr))
        self.output = result.stdout + result.stderr
        return result.stderr if status else result.stdout

    def on(self, deployment, *arguments, **options):
        return self.lakestream(*arguments, "--deployment", deployment, **options)

    def doctor(self, deployment, **options):
        self.on(deployment, "doctor", "--json", **options)
        lines = [line for line in self.output.splitlines() if line.startswith("{")]
        return {check["check"]: check for check in map(json.loads, lines)}


class PostgresTestCase(CommandTestCase):
    """One server per class and one schema per test. As the first base class, it moves a gateway suite to PostgreSQL."""

    server_options = {}
    session_timeout_ms = 30_000  # so that a busy machine causes no failover

    @classmethod
    def setUpClass(cls):
        cls.pg = cls.enterClassContext(Postgres(**cls.server_options))
        super().setUpClass()

    def setUp(self):
        self.url = self.pg.new_url()
        self.schema = self.url.rpartition("=")[2]
        super().setUp()

    def gateway(self, **options):
        if options.get("deployment", self.tmp / "data") == self.tmp / "data":
            options["deployment"] = self.config(self.url)
        options["settings"] = {"broker.session.timeout.ms": self.session_timeout_ms, **options.get("settings", {})}
        return super().gateway(**options)


class SuiteTestCase(PostgresTestCase):
    """These suites expect a killed gateway's sessions to end at once, so kill() ends them. LateBatch waits for real."""

    def gateway(self, **options):
        gateway = super().gateway(**options)
        kill = gateway.kill

        def kill_and_expire():
            kill()
            expire = f"update {self.schema}.sessions set expires = '-infinity' where process = {gateway.process.pid}"
            self.pg.sql(expire, f"call {self.schema}.end_sessions('{{}}')")

        gateway.kill = kill_and_expire
        return gateway
