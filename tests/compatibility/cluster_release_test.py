"""Opens the cluster that release dde72eb8 left when it was killed (see record_cluster.py)."""

import json
import lzma
import pathlib
import unittest

import feature_state
import staging_state as state
from gateway_state import SETTINGS
from testlib import archive, launcher
from testlib.common import wait_until
from testlib.kafka import transacting
from testlib.kafka.accounts import credential, mechanisms_accepting, must
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

RECORDING = pathlib.Path(__file__).resolve().parent / "dde72eb8"
EXPECTED = json.loads(lzma.decompress((RECORDING / "expected.json.xz").read_bytes()))


class ReleaseDde72eb8(state.RecordingTestCase):
    def setUp(self):
        super().setUp()
        archive.unpack(RECORDING / "postgres.tar.xz", self.tmp)
        minio = self.enterContext(Minio())
        state.upload(self.tmp, minio)
        self.server = self.enterContext(Postgres())
        self.deployment = state.Deployment(state.config_with_bucket(self.tmp, self.server.url), self.tmp, minio)
        self.deployment.topics = tuple(EXPECTED["records"])

    def serve(self):
        listeners = ("PLAINTEXT", "SASL_PLAINTEXT")
        settings = SETTINGS | {"super.users": "User:ANONYMOUS"}
        return launcher.Gateway(settings, self.deployment.name, listeners=listeners, env=self.deployment.env)

    def expect_users(self, gateway, client):
        self.assertEqual(mechanisms_accepting(gateway, "command", "old"), ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
        for name in ("changed", "api"):
            self.assertEqual(mechanisms_accepting(gateway, name, "new"), ["SCRAM-SHA-512"])
        for name in ("command", "changed", "api"):
            must(client, "AlterUserScramCredentials", 0, upsertions=[credential(name, "newest", 2)])
        self.assertEqual(mechanisms_accepting(gateway, "command", "old"), [])
        for name in ("changed", "api"):
            self.assertEqual(mechanisms_accepting(gateway, name, "old"), ["PLAIN", "SCRAM-SHA-256"])
            self.assertRegex(gateway.log(), f"other credential remains.*user={name} mechanism=SCRAM-SHA-256")

    def test_the_database(self):
        self.server.sql("set role lake", f"\\i {self.tmp / 'dump.sql'}")
        # With the release's own function, this makes it the database that the release left on this server.
        self.server.sql("update lakestream.store set history = lakestream.history()")
        self.assertEqual(len(self.deployment.staged_keys()), EXPECTED["staged"])
        self.expect_records(self.deployment, EXPECTED["records"])
        with self.serve() as gateway, feature_state.connect(gateway) as client:
            self.expect_users(gateway, client)
            producer = transacting.Producer(client, "unfinished")  # aborts the open transaction
            producer.send("events", b"next")
            producer.commit()
            wait_until(lambda: transacting.committed(client, "events")[-3:] == [b"committed", b"staged", b"next"])

    def test_the_automatic_backup(self):
        self.deployment.command("restore", "--latest", "--force", "--to", self.deployment.name)
        self.expect_records(self.deployment, EXPECTED["backup"])
        with self.serve() as gateway, feature_state.connect(gateway) as client:
            self.expect_users(gateway, client)


if __name__ == "__main__":
    unittest.main()
