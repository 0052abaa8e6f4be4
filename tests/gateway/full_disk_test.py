"""Fills small file systems through the gateway, and empties them with Kafka requests.

The gate shortens the waits: it sets a grace period of seconds, and runs "compact --now". The deep tier does neither.
"""

import subprocess
import unittest

from testlib.cases.full_disk_case import MIB, FullDiskTestCase
from testlib.kafka.kafka_calls import TOPIC


class FullOfBytes(FullDiskTestCase):
    def test_deleting_a_topic_frees_the_objects_that_it_shares(self):
        self.serve(self.tmpfs("size=64m"))
        self.fill(500_000, 20_000)
        self.assertGreater(sum(map(len, self.kept)), 10 * MIB)
        self.expect_everything_else_works()
        self.assertEqual(self.server.metrics()['lakestream_disk_size_bytes{store="wal"}'], 64 * MIB)
        [directory] = self.client.call("DescribeLogDirs", 4, topics=None).results
        self.assertEqual(directory.total_bytes, 64 * MIB)
        self.assertTrue(4 * MIB <= directory.usable_bytes <= 44 * MIB, directory.usable_bytes)
        self.assertEqual(self.client.delete("big"), 0)
        self.expect_recovery(900_000, self.only_the_kept_topic_is_stored)


class FullOfKeys(FullDiskTestCase):
    def test_a_compacted_topic_may_take_more_than_half_of_the_disk(self):
        self.serve(self.tmpfs("size=32m"), settings={"compaction.check.interval.ms": 200})
        self.overwrite_keys(17 * MIB, 1, {})


class FullOfInodes(FullDiskTestCase):
    def test_lowering_the_retention_frees_them(self):
        self.serve(self.tmpfs("size=64m,nr_inodes=400"))
        self.fill(100)
        self.assertGreater(self.free()[0], 40 * MIB)
        self.assertIn("reserved_inodes=", self.server.log())
        self.expect_everything_else_works()
        change = [{"name": "retention.bytes", "config_operation": 0, "value": "1"}]
        resource = {"resource_type": TOPIC, "resource_name": "big", "configs": change}
        self.assertEqual(
            self.client.call("IncrementalAlterConfigs", 1, resources=[resource]).responses[0].error_code, 0
        )
        self.expect_recovery(100, lambda: self.free()[1] > 330)


class FullMetadataVolume(FullDiskTestCase):
    def test_producing_stops_and_resumes(self):
        metadata = self.tmpfs("size=16m", "metadata")
        self.serve(self.tmpfs("size=64m"), metadata)
        self.produce(100)
        (metadata / "other").write_bytes(bytes(14 * MIB))
        self.fill(100)
        self.assertIn(f"directory={metadata}/meta", self.server.log())
        self.assertEqual(self.client.delete("big"), 0)
        (metadata / "other").unlink()
        self.expect_recovery(100, lambda: True)


class FullDiskDeep(FullDiskTestCase):
    """With default settings, on ext4."""

    hurry = False

    def ext4(self, size, *options):
        image = self.tmp / "image"
        subprocess.run(["mkfs.ext4", "-q", "-m0", *options, image, size], check=True, capture_output=True)
        return self.mount("volume", "-o", "loop", image)

    def test_compaction_alone_frees_inodes(self):
        self.serve(self.ext4("100M", "-N", "1000"))
        self.fill(100)
        self.expect_recovery(100, lambda: self.free()[1] > 800)

    def test_a_compacted_topic_takes_half_of_the_disk(self):
        self.serve(self.ext4("512M"))
        self.overwrite_keys(240 * MIB, 1, {"min.cleanable.dirty.ratio": "0.1", "max.message.bytes": "4000000"})

    def test_a_thousand_partitions(self):
        self.serve(self.ext4("600M"), partitions=500)
        self.fill(16_000)
        self.expect_everything_else_works()
        self.assertEqual(self.client.delete("big"), 0)
        self.expect_recovery(900_000, self.only_the_kept_topic_is_stored)


if __name__ == "__main__":
    unittest.main()
