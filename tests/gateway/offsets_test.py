"""ListOffsets, OffsetForLeaderEpoch, and the log start offset under DeleteRecords and retention."""

import json
import random
import unittest

from testlib.common import now_ms, wait_until
from testlib.kafka.kafka_calls import EARLIEST, LATEST, MAX_TIMESTAMP, ClientTestCase, offsets_of
from testlib.launcher import kcat


class OffsetsTest(ClientTestCase):
    def test_special_timestamps_and_errors(self):
        client = self.connect(self.gateway())
        client.create("t")
        self.assertEqual([client.offset("t", time).offset for time in (LATEST, EARLIEST, -3, 0)], [0, 0, -1, -1])
        client.produce("t", [b"a", b"b"])
        for version in range(1, 12):
            self.assertEqual(client.offset("t", LATEST, version).offset, 2)
        self.assertEqual([client.offset("t", time, 11).offset for time in (-4, -5, -6)], [0, -1, -1])
        self.assertEqual(client.offset("t", MAX_TIMESTAMP, 6).error_code, 35)
        self.assertEqual(client.offset("missing", LATEST).error_code, 3)
        twice = [{"name": "t", "partitions": [{"partition_index": 0, "timestamp": LATEST}] * 2}]
        self.assertEqual(client.call("ListOffsets", 7, topics=twice).topics[0].partitions[0].error_code, 42)
        epochs = [{"partition": 0, "current_leader_epoch": current, "leader_epoch": 0} for current in (-1, 0, 1)]
        found = client.call("OffsetForLeaderEpoch", 4, topics=[{"topic": "t", "partitions": epochs}]).topics[0]
        self.assertEqual([(p.error_code, p.end_offset) for p in found.partitions], [(0, 2)] * 3)

    def test_search_is_exact_for_unordered_timestamps(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        client.create("t")
        draw, times = random.Random(1), []
        for i in range(24):
            batch = [1000 + 20 * i + draw.randrange(200) for _ in range(5)]
            times += batch
            if i % 8 == 3:  # leaves a gap in the time index
                lines = "".join(json.dumps({"value": "v", "timestamp_ms": time}) + "\n" for time in batch)
                gateway.run("append", "t", "--format", "json", input=lines)
            else:
                client.produce("t", [b"v" * 99] * 5, timestamps=batch, compression=(None, "gzip", "lz4")[i % 3])

        def check(client, start):
            for time in range(990, 1700, 9):
                expected = next(((i, t) for i, t in enumerate(times) if i >= start and t >= time), (-1, -1))
                found = client.offset("t", time)
                self.assertEqual((found.offset, found.timestamp), expected, time)
            found, latest = client.offset("t", MAX_TIMESTAMP), max(times[start:])
            self.assertEqual((found.offset, found.timestamp), (times.index(latest, start), latest))

        check(client, 0)
        gateway.run("compact", "--now")
        check(self.connect(self.gateway()), 0)
        for start in (37, min(times.index(max(times)) + 1, len(times) - 1)):
            self.assertEqual(client.delete_records("t", start), (0, start))
            check(client, start)

    def test_search_reads_a_small_part_of_the_log(self):
        gateway = self.gateway(arguments=["--no-maintenance"])
        client = self.connect(gateway)
        client.create("t")
        for i in range(64):
            client.produce("t", [bytes(1_000_000)], timestamps=[1000 + i])
        gateway.stop()
        client = self.connect(gateway.start())
        self.assertEqual(client.offset("t", 1058).offset, 58)
        self.assertEqual(client.offset("t", MAX_TIMESTAMP).offset, 63)
        self.assertLess(gateway.metrics()["lakestream_reader_bytes_total"], 16_000_000)

    def test_produce_reports_the_log_start_after_delete_records(self):
        client = self.connect(self.gateway())
        client.create("t")
        self.assertEqual(client.produce("t", [b"v"] * 4).log_start_offset, 0)
        client.delete_records("t", 3)
        self.assertEqual(client.produce("t", [b"v"]).log_start_offset, 3)

    def test_delete_records_reaches_the_middle_of_a_batch_and_the_high_watermark(self):
        gateway = self.gateway()
        client, other = self.connect(gateway), self.connect(self.gateway())
        client.create("t")
        for _ in range(2):
            client.produce("t", [b"v"] * 4)
        for start in (2, 6):
            self.assertEqual(client.delete_records("t", start), (0, start))
            self.assertEqual(other.offset("t", EARLIEST).offset, start)
            self.assertEqual(other.fetch("t", start - 1).error_code, 1)
            found = other.fetch("t", start)
            self.assertEqual((found.log_start_offset, offsets_of(found)[0]), (start, start - 2))
        self.assertEqual(kcat(gateway, "-C", "-t", "t", "-e", "-f", "%o ").stdout, "6 7 ")
        self.assertEqual([client.delete_records("t", at) for at in (3, 9, -2, -1)], [(0, 6), (1, -1), (1, -1), (0, 8)])
        gateway.kill()
        client = self.connect(gateway.start())
        self.assertEqual([client.offset("t", time).offset for time in (EARLIEST, LATEST, 0)], [8, 8, -1])
        other.produce("t", [b"new"])
        gateway.run("retain")
        self.assertEqual(gateway.run("read", "t").stdout, "new\n")
        client.create("compacted", configs={"cleanup.policy": "compact"})
        self.assertEqual(client.delete_records("compacted", 0), (44, -1))

    def test_retention_empties_a_partition_unless_it_is_compacted(self):
        gateway = self.gateway(settings={"log.retention.check.interval.ms": 100})
        client = self.connect(gateway)
        for policy in ("compact", "delete"):
            client.create(policy, configs={"cleanup.policy": policy, "retention.ms": "300"})
            for _ in range(2):
                client.produce(policy, [b"v"] * 2, keys=[b"k"] * 2, timestamps=[now_ms()] * 2)
        wait_until(lambda: client.offset("delete", EARLIEST).offset == 4)
        self.assertEqual(client.fetch("delete", 3).error_code, 1)
        gateway.run("retain")
        self.assertEqual(offsets_of(client.fetch("compact", 0)), [0, 1, 2, 3])


if __name__ == "__main__":
    unittest.main()
