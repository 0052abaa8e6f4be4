"""The base class of tests of compaction by key."""

import json

from testlib import wheels
from testlib.common import wait_until
from testlib.kafka.kafka_calls import ClientTestCase
from testlib.kafka.keyed_records import last_batch, workload, write

wheels.use("pyarrow")


COMPACT = {"cleanup.policy": "compact"}
QUICK = {"compaction.check.interval.ms": 100, "log.retention.check.interval.ms": 100}


class KeyCompactionTestCase(ClientTestCase):
    def setUp(self):
        super().setUp()
        self.data = self.tmp / "data"

    def start(self, grace=None, maintenance=False, settings=None):
        self.server = self.gateway(
            deployment=self.configuration(grace) if grace else self.data,
            settings=QUICK | (settings or {}),
            arguments=[] if maintenance else ["--no-maintenance"],
        )
        if grace:
            self.server.run("grace", grace, "--force")
        self.client = self.connect(self.server)

    def configuration(self, deadline):
        path = self.tmp / "lake.toml"
        roots = "".join(f'{root} = "file://{self.data}/{root}"\n' for root in ("wal", "compacted"))
        path.write_text(f'metadata = "lmdb://{self.data}/meta"\n{roots}[times]\npublish_deadline = "{deadline}"\n')
        return path

    def fill(self, configs=None, seed=1, batches=40, topic="t", **options):
        self.assertEqual(self.client.create(topic, configs=COMPACT | (configs or {})).error_code, 0)
        return self.more(seed, batches, topic, **options)

    def more(self, seed, batches=40, topic="t", **options):
        return write(self.client, topic, [*workload(seed, batches, **options), *last_batch()])

    def json_lines(self, *arguments):
        return [json.loads(line) for line in self.server.run(*arguments, "--json").stdout.splitlines()]

    def clean(self, *arguments):
        (outcome,) = self.json_lines("compact", "--keys", "--now", *arguments)
        return outcome

    def marker(self):
        (stream,) = self.json_lines("stream", "describe", "t")
        return stream["partitions"][0]["first_offset"]

    def trim(self, end):
        wait_until(lambda: self.server.run("retain") and self.marker() == end)

    def segments(self):
        return sorted(self.data.glob("compacted/*/*/lkk-*.keys"))

    def read(self, *arguments):
        lines = self.server.run("read", "t", "--format", "json", *arguments).stdout.splitlines()
        return [json.loads(line)["offset"] for line in lines]

    def assert_healthy(self):
        findings = json.loads(self.server.run("fsck", "--deep", "--json").stdout)["findings"]
        self.assertEqual([each for each in findings if each["kind"].startswith("foreign")], [])


def offsets(records):
    return [record[0] for record in records]
