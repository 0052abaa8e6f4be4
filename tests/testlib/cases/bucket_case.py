"""What the tests on a bucket share."""

import threading
import uuid

from testlib.cases.postgres_case import CommandTestCase
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.servers.s3_server import Minio


def store(connection, topic, records):
    """Retries as a client does, and returns the offset."""

    def attempt():
        result = p.produce(connection, topic, records)
        return result if result.error_code == p.NONE else None

    return wait_until(attempt, 60).base_offset


class Load(threading.Thread):
    """Produces to a topic until the gateway is gone. `acknowledged` maps offsets to values."""

    def __init__(self, gateway, name, topic="t"):
        super().__init__(daemon=True)
        self.address, self.prefix, self.topic, self.acknowledged = gateway.address, name, topic, {}
        self.start()
        wait_until(lambda: len(self.acknowledged) >= 20, 60)

    def run(self):
        try:
            with wire.Connection(self.address) as connection:
                for number in range(1_000_000):
                    value = f"{self.prefix}-{number}".encode()
                    result = p.produce(connection, self.topic, wire.batch([value]))
                    if result.error_code == p.NONE:
                        self.acknowledged[result.base_offset] = value
        except (OSError, EOFError):
            pass


class BucketTestCase(CommandTestCase):
    """One server per class and one prefix per test. As the first base class, it moves a gateway suite to a bucket.

    A machine is a value of $TMPDIR, since that is where processes share a working copy.
    """

    @classmethod
    def setUpClass(cls):
        cls.minio = cls.enterClassContext(Minio())
        super().setUpClass()

    def setUp(self):
        self.prefix = uuid.uuid4().hex
        self.url = self.minio.url(self.prefix)
        super().setUp()

    def machine(self, name):
        """The variables that put a process on this machine."""
        (self.tmp / name).mkdir(exist_ok=True)
        return {"TMPDIR": str(self.tmp / name)}

    @property
    def environment(self):
        return self.minio.environment() | self.machine("a") | {"LAKESTREAM_JOURNAL_PUT_BUDGET_PER_SECOND": "0"}

    def gateway(self, machine="a", **options):
        if options.get("deployment", self.tmp / "data") == self.tmp / "data":
            options["deployment"] = self.url
        options["env"] = (options.get("env") or {}) | self.environment | self.machine(machine)
        return super().gateway(**options)

    def connect_to(self, gateway):
        return self.enterContext(wire.Connection(gateway.address))

    def keys(self, folder):
        return self.minio.keys(f"{self.prefix}/{folder}/")
