"""The base class of tests in which the disk of a gateway fills up."""

import json
import os
import random
import subprocess
import time

from testlib.common import wait_until
from testlib.kafka import group_members, producing, wire
from testlib.kafka.kafka_calls import ClientTestCase
from testlib.kafka.keyed_records import consume, keyed_batch

MIB = 1 << 20


class FullDiskTestCase(ClientTestCase):
    hurry = True

    def mount(self, name, *arguments):
        folder = self.tmp / name
        folder.mkdir()
        if subprocess.run(["mount", *arguments, folder], capture_output=True, check=False).returncode != 0:
            self.skipTest("mounting is not allowed here")
        self.addCleanup(subprocess.run, ["umount", "-l", folder], check=True)
        return folder

    def tmpfs(self, options, name="volume"):
        return self.mount(name, "-t", "tmpfs", "-o", options, "tmpfs")

    def serve(self, volume, metadata_volume=None, partitions=1, settings=None):
        self.volume = volume
        roots = "".join(f'{root} = "file://{volume}/{root}"\n' for root in ("wal", "compacted"))
        config = self.tmp / "lake.toml"
        times = '[times]\npublish_deadline = "2s"\n' if self.hurry else ""
        config.write_text(f'metadata = "lmdb://{metadata_volume or volume}/meta"\n{roots}{times}')
        self.server = self.gateway(
            deployment=config,
            settings={"log.retention.check.interval.ms": 500} | (settings or {}) if self.hurry else {},
        )
        if self.hurry:
            self.server.run("grace", "2s")
        self.client = self.connect(self.server)
        for topic in ("big", "keep"):
            producing.create_topic(self.client, topic, partitions)
        self.partitions, self.kept, self.random = partitions, [], random.Random(1)
        self.producer = (
            wait_until(lambda: self.client.call("InitProducerId", 4, transactional_id=None).producer_id + 1) - 1
        )

    def produce(self, size):
        """One request for both topics, so that they share WAL objects. Partition 0 of "keep" is idempotent."""
        value = self.random.randbytes(size // 2)
        topics = []
        for topic in ("big", "keep"):
            data = [{"index": index, "records": wire.batch([value])} for index in range(self.partitions)]
            topics.append({"name": topic, "partition_data": data})
        numbered = wire.batch([value], producer_id=self.producer, epoch=0, sequence=len(self.kept))
        topics[1]["partition_data"][0]["records"] = numbered
        responses = self.client.call("Produce", 9, acks=-1, timeout_ms=60000, topic_data=topics).responses
        if responses[1].partition_responses[0].error_code == producing.NONE:
            self.kept.append(value)
        errors = {partition.error_code for topic in responses for partition in topic.partition_responses}
        self.assertLessEqual(errors, {producing.NONE, producing.STORAGE_ERROR, producing.NOT_LEADER})
        return errors

    def fill(self, *sizes):
        for size in sizes:
            for _ in range(20_000):
                if producing.STORAGE_ERROR in self.produce(size):
                    break
            else:
                self.fail("producing never stopped")

    def free(self):
        info = os.statvfs(self.volume)
        return info.f_bavail * info.f_frsize, info.f_favail

    def expect_everything_else_works(self):
        for group in range(20):
            commit = {"connection": self.client, "group": f"g{group}", "offsets": {("keep", 0): 1}}
            wait_until(lambda commit=commit: group_members.commit(**commit, metadata="m" * 4000) == [0])
        self.assertEqual(self.client.delete_records("big", 1), (0, 1))
        self.assertEqual(producing.values(self.client, "keep"), self.kept)
        self.assertEqual(self.server.get("/health"), "ok\n")
        self.assertGreater(self.server.metrics()["lakestream_disk_refused_puts_total"], 0)

    def expect_recovery(self, size, freed):
        def recovered():
            time.sleep(1)
            if self.hurry:
                self.server.run("compact", "--now", "--stream", "keep")
                self.server.run("gc", check=False)
            return freed()

        wait_until(recovered, 240 if self.hurry else 900, "no space came back")
        producing.create_topic(self.client, "next")
        wait_until(lambda: producing.produce(self.client, "next", wire.batch([bytes(size)])).error_code == 0, 120)
        self.assertEqual(producing.values(self.client, "keep"), self.kept)
        self.assertEqual(json.loads(self.server.run("fsck", "--json").stdout)["damage"], 0)
        log = self.server.log()
        self.assertEqual((log.count("producing is paused"), log.count("produce failed")), (1, 0), log)

    def overwrite_keys(self, live_bytes, rounds, configs):
        """Writes a compacted topic of that size, and then as much again to random keys in each round."""
        configs = {"cleanup.policy": "compact", "segment.ms": "100"} | configs
        self.assertEqual(self.client.create("table", configs=configs).error_code, 0)
        keys = [b"%d" % key for key in range(400)]
        writes = keys + self.random.choices(keys, k=rounds * len(keys))
        table = {}

        def accepted(topic, records):
            error = producing.produce(self.client, topic, keyed_batch(records), version=9).error_code
            self.assertIn(error, (producing.NONE, producing.STORAGE_ERROR, producing.NOT_LEADER))
            if error and self.hurry:
                self.server.run("compact", "--now", check=False)
                self.server.run("gc", check=False)
                time.sleep(0.5)
            return not error

        for at in range(0, len(writes), 4):
            records = [(1, key, self.random.randbytes(live_bytes // len(keys)), []) for key in writes[at : at + 4]]
            wait_until(
                lambda records=records: accepted("table", records), 120 if self.hurry else 900, "the disk stays full"
            )
            table |= {key: value for _, key, value, _ in records}
        self.assertTrue({record[2]: record[3] for record in consume(self.client, "table")} == table)
        wait_until(lambda: accepted("keep", [(1, b"", bytes(min(live_bytes // 100, 1_000_000)), [])]), 900)
        self.assertEqual(json.loads(self.server.run("fsck", "--deep", "--json").stdout)["damage"], 0)
        self.assertIn("partial=true", self.server.log())

    def stored_bytes(self):
        space = json.loads(self.server.run("cost", "--json").stdout)["space"]
        return sum(
            space[share]["bytes"] for share in ("compacted", "awaiting_compaction", "awaiting_deletion", "pinned")
        )

    def only_the_kept_topic_is_stored(self):
        return self.stored_bytes() < 1.1 * self.partitions * sum(map(len, self.kept)) + self.partitions * 4096 + MIB
