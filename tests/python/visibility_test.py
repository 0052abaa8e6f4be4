"""Readers, cursors and Arrow streams show what a `read_committed` Kafka consumer gets."""

import json
import unittest
from datetime import datetime, timedelta

from case import PackageTestCase, values
from testlib.common import wait_until

import confluent_kafka
import pyarrow
from lakestream import NewRecord


class VisibilityTestCase(PackageTestCase):
    def assert_visible(self, log, expected):
        self.assertEqual(values(log.read()), expected)
        self.assertEqual(values(log.read(datetime.now() - timedelta(hours=1))), expected)
        self.assertEqual(pyarrow.table(log.arrow())["value"].to_pylist(), expected)
        self.assertEqual(values(log.cursor("check")), expected)
        log.delete_cursor("check")


class Transactions(VisibilityTestCase):
    def test_only_committed_records_are_returned(self):
        gateway = self.gateway()
        log = self.open().create_stream("t").log()
        follower = log.read(follow=True)
        producer = confluent_kafka.Producer({"bootstrap.servers": gateway.address, "transactional.id": "id"})
        producer.init_transactions(60)

        def begin(value):
            producer.begin_transaction()
            producer.produce("t", value)
            self.assertEqual(producer.flush(60), 0)

        log.append("before")
        begin("aborted")
        producer.abort_transaction(60)
        self.assert_visible(log, [b"before"])
        begin("committed")
        log.append("after")
        self.assert_visible(log, [b"before"])
        self.assertEqual((values(follower.poll(None)), follower.poll(0.1)), ([b"before"], []))
        producer.commit_transaction(60)
        self.assertEqual([next(follower).value for _ in range(2)], [b"committed", b"after"])
        self.assert_visible(log, [b"before", b"committed", b"after"])

        with log.cursor("c") as cursor:
            cursor.ack(list(cursor))
            self.assertEqual(cursor.position, 4)


class CompactionByKey(VisibilityTestCase):
    def test_survivors_are_returned_also_after_the_log_is_trimmed(self):
        self.data = self.config(extra='[times]\npublish_deadline = "1s"\n')
        lake = self.open()
        self.command("grace", "1s", "--force")
        stream = lake.create_stream("t")
        log = stream.log()
        log.append_many([NewRecord(f"{key}{n}", key) for n, key in enumerate("abcbcb")])
        log.append("last", key="d")
        stream.set_properties({"cleanup.policy": "compact", "lakestream.cleaning": True})
        self.command("compact", "--keys", "--now")
        survivors = [b"a0", b"c4", b"b5", b"last"]
        self.assert_visible(log, survivors)

        def trimmed():
            self.command("retain")
            return json.loads(self.command("stream", "describe", "t", "--json"))["partitions"][0]["first_offset"] > 0

        wait_until(trimmed, 120)
        self.assert_visible(log, survivors)
        with log.cursor("c") as cursor:
            cursor.ack(list(cursor)[1])
        with log.cursor("c") as cursor:
            rest = list(cursor)
            self.assertEqual(values(rest), [b"a0", b"b5", b"last"])
            cursor.ack(rest)
            self.assertEqual(cursor.position, 7)


if __name__ == "__main__":
    unittest.main()
