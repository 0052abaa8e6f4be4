"""Compaction by key on MinIO, with the metadata in PostgreSQL or Oxia."""

import unittest
from time import sleep

from testlib.cases import key_compaction_case
from testlib.common import wait_until
from testlib.kafka.kafka_calls import EARLIEST
from testlib.kafka.keyed_records import consume, survivors
from testlib.servers.oxia_server import Oxia
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

SHORT_GRACE = '[times]\npublish_deadline = "1s"\nindex_deadline = "1s"\ngrace = "20s"\n'


class RemoteStoresTestCase(key_compaction_case.KeyCompactionTestCase):
    settings = {}

    def compact_twice(self, metadata, times=""):
        """Returns the survivors. The second pass replaces the segment of the first."""
        self.minio = self.enterContext(Minio())
        roots = "".join(f'{root} = "{self.minio.url(root)}"\n' for root in ("wal", "compacted"))
        path = self.tmp / "lake.toml"
        path.write_text(f'metadata = "{metadata}"\n{roots}{times}')
        options = {"deployment": path, "env": self.minio.environment(), "arguments": ["--no-maintenance"]}
        self.server = self.gateway(settings=self.settings, **options)
        self.client = self.connect(self.server)
        history = self.fill({"cleanup.policy": "compact,delete"}, batches=8, keys=10)
        self.assertGreater(self.clean()["removed"], 0)
        history += self.more(2, 8, keys=10)
        self.assertGreater(self.clean()["removed"], 0)
        return survivors(history, history[-1][0])

    def check_reads_and_deletion(self, expected):
        self.assertEqual(self.read(), key_compaction_case.offsets(expected))
        wait_until(lambda: consume(self.client, "t", limit=1) == expected)
        start = expected[3][0]
        self.assertEqual(self.client.delete_records("t", start), (0, start))
        self.assertEqual(self.client.offset("t", EARLIEST).offset, start)
        self.assertEqual(consume(self.client, "t", start), expected[3:])
        self.assert_healthy()

    def check_trim_and_collection(self, expected):
        def stored_segments():
            return self.minio.request("GET", f"/{self.minio.bucket}").body.count(b".keys</Key>")

        def settled():
            sleep(1)
            self.server.run("retain")
            self.server.run("gc")
            return self.marker() == expected[-1][0] and stored_segments() == 1

        self.assertEqual(stored_segments(), 2)
        wait_until(settled, 180)
        self.check_reads_and_deletion(expected)


class CompactedOnPostgres(RemoteStoresTestCase):
    def test_two_passes(self):
        self.check_reads_and_deletion(self.compact_twice(self.enterContext(Postgres()).new_url()))


class CompactedOnOxia(RemoteStoresTestCase):
    def test_two_passes(self):
        self.check_reads_and_deletion(self.compact_twice(self.enterContext(Oxia(shards=3)).url))


class CompactedOnRemoteStoresDeep(RemoteStoresTestCase):
    settings = {"backup.enable": False}  # a backup would pin the segments that are counted

    def test_the_trim_and_the_collection_on_postgres(self):
        self.check_trim_and_collection(self.compact_twice(self.enterContext(Postgres()).new_url(), SHORT_GRACE))

    def test_the_trim_and_the_collection_on_oxia(self):
        self.check_trim_and_collection(self.compact_twice(self.enterContext(Oxia(shards=3)).url, SHORT_GRACE))


if __name__ == "__main__":
    unittest.main()
