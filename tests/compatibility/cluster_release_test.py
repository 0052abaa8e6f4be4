"""Opens the clusters that releases left when they were killed (see record_cluster.py and record_drops.py)."""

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


class ClusterTestCase(state.RecordingTestCase):
    release = ""

    def setUp(self):
        super().setUp()
        recording = pathlib.Path(__file__).resolve().parent / self.release
        self.expected = json.loads(lzma.decompress((recording / "expected.json.xz").read_bytes()))
        archive.unpack(recording / "postgres.tar.xz", self.tmp)
        minio = self.enterContext(Minio())
        state.upload(self.tmp, minio)
        self.server = self.enterContext(Postgres())
        self.deployment = state.Deployment(state.config_with_bucket(self.tmp, self.server.url), self.tmp, minio)
        self.deployment.topics = tuple(self.expected["records"])

    def serve(self):
        listeners = ("PLAINTEXT", "SASL_PLAINTEXT")
        settings = SETTINGS | {"super.users": "User:ANONYMOUS"}
        return launcher.Gateway(settings, self.deployment.name, listeners=listeners, env=self.deployment.env)

    def load_database(self):
        self.server.sql("set role lake", f"\\i {self.tmp / 'dump.sql'}")
        # With the release's own function, this makes it the database that the release left on this server.
        self.server.sql("update lakestream.store set history = lakestream.history()")


class ReleaseDde72eb8(ClusterTestCase):
    release = "dde72eb8"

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
        self.load_database()
        self.assertEqual(len(self.deployment.staged_keys()), self.expected["staged"])
        self.expect_records(self.deployment, self.expected["records"])
        with self.serve() as gateway, feature_state.connect(gateway) as client:
            self.expect_users(gateway, client)
            producer = transacting.Producer(client, "unfinished")  # aborts the open transaction
            producer.send("events", b"next")
            producer.commit()
            wait_until(lambda: transacting.committed(client, "events")[-3:] == [b"committed", b"staged", b"next"])

    def test_the_automatic_backup(self):
        self.deployment.command("restore", "--latest", "--force", "--to", self.deployment.name)
        self.expect_records(self.deployment, self.expected["backup"])
        with self.serve() as gateway, feature_state.connect(gateway) as client:
            self.expect_users(gateway, client)


class Release060(ClusterTestCase):
    release = "0.6.0"

    def expect_users(self):
        with self.serve() as gateway, feature_state.connect(gateway) as client:
            self.assertEqual(mechanisms_accepting(gateway, "changed", "old"), [])
            self.assertEqual(mechanisms_accepting(gateway, "changed", "new"), ["PLAIN", "SCRAM-SHA-512"])
            # Succeeds only because the revocation was recorded.
            must(client, "AlterUserScramCredentials", 0, deletions=[{"name": "changed", "mechanism": 1}])
            self.assertEqual(len(mechanisms_accepting(gateway, "paired", "old")), 3)
            must(client, "AlterUserScramCredentials", 0, upsertions=[credential("paired", "new", 2)])
            self.assertEqual(mechanisms_accepting(gateway, "paired", "old"), [])

    def test_deleted_topics_are_recovered_from_their_drops(self):
        self.load_database()
        for topic in self.deployment.topics:
            self.deployment.run("stream", "recover", topic)
        self.expect_records(self.deployment, self.expected["records"])
        self.expect_users()

    def test_the_automatic_backup(self):
        self.deployment.command("restore", "--latest", "--force", "--to", self.deployment.name)
        self.expect_records(self.deployment, self.expected["backup"])
        self.expect_users()


if __name__ == "__main__":
    unittest.main()
