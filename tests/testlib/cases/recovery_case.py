"""The base class of tests that lose the metadata and recover it from automatic backups."""

import json
import re
import shutil
import time
import uuid

from testlib.cases.postgres_case import CommandTestCase
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.kafka.registry_client import Registry, record
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

AGE = "lakestream_gateway_backup_age_seconds"
FAILING = "lakestream_gateway_backup_failing"


class RecoveryTestCase(CommandTestCase):
    """The roots are in a bucket, behind a proxy, and the metadata is not. Automatic backups have their default."""

    server_class = Minio

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(cls.server_class())

    def setUp(self):
        super().setUp()
        self.prefix = uuid.uuid4().hex
        self.proxy = self.enterContext(S3Proxy(self.server.endpoint))
        self.environment = self.server.environment() | {"TMPDIR": str(self.tmp)}

    def lake(self, metadata=None, name="lake", tables=""):
        """A busy machine causes no second PUT, whose records salvage would repeat."""

        def root(folder):
            return self.server.url(f"{self.prefix}/{folder}", None if self.server.ca_bundle else self.proxy.endpoint)

        tables += '[writer]\nput_hedge_fraction = 0\nput_attempt_timeout = "30s"\n[s3]\nrequest_timeout = "1m"\n'
        return self.config(metadata or f"lmdb://{self.tmp}/meta", name, tables, root)

    def serve(self, lake, settings=None, **options):
        settings = {"backup.interval.ms": 300, **(settings or {})}
        return self.gateway(deployment=lake, settings=settings, env=self.environment, **options)

    def connect_to(self, gateway):
        return self.enterContext(wire.Connection(gateway.address))

    def keys(self, folder):
        return self.server.keys(f"{self.prefix}/{folder}/")

    def json(self, lake, *arguments):
        return json.loads(self.on(lake, *arguments, "--json"))

    def restore(self, lake):
        return json.loads(self.lakestream("restore", "--latest", "--force", "--to", lake, "--json"))

    def backups(self):
        """The IDs of the complete ones, which are their times."""
        return [int(key.split("/")[-2][:15]) for key in self.keys("backups") if key.endswith("/backup.json")]

    def pins(self, lake):
        return re.findall(r'"(auto-\d+)"', self.on(lake, "pin", "list", "--json"))

    def await_backup(self, gateway):
        """Until one is up to date as of now. Without any, the age counts from the gateway's start."""
        now = time.monotonic()
        wait_until(lambda: time.monotonic() - now > gateway.metrics()[AGE] + 0.01 and self.backups(), 60)
        # A pin is complete before its backup is.
        now = time.monotonic()
        wait_until(lambda: time.monotonic() - now > gateway.metrics()[AGE] + 0.01, 60)

    def cause_backup(self, gateway):
        newest = max(self.backups(), default=0)
        with wire.Connection(gateway.address) as c:
            p.create_topic(c, uuid.uuid4().hex)
        wait_until(lambda: max(self.backups(), default=0) > newest, 60)

    def end_backups(self, gateway):
        """What has happened so far is in the last backup, and nothing that follows."""
        self.await_backup(gateway)
        self.proxy.add_fault("respond", method="PUT", contains="/backups/", count=-1, status=403)
        self.on(gateway.deployment, "stream", "create", "changed", "--binding", "raw")
        wait_until(lambda: gateway.metrics()[FAILING] == 1, 60)

    def lose_folder(self, gateway):
        p.await_packs(gateway)  # a gateway that stops waits only briefly for them
        gateway.stop()
        shutil.rmtree(self.tmp / "meta")
        self.proxy.reset()

    def register(self, gateway, subject):
        registry = Registry(gateway)
        self.addCleanup(registry.connection.close)
        return registry.register(subject, record((subject, "int")))
