"""Streams, logs, readers and cursors."""

import asyncio
import inspect
import os
import pickle
import random
import threading
import unittest
from datetime import datetime, timedelta, timezone
from unittest import mock

from case import PackageTestCase, lakestream, numbered, values
from testlib import launcher
from testlib.servers.s3_server import Minio

from lakestream import NewRecord, Record, Span


class Bucket(PackageTestCase):
    def test_a_url_is_a_deployment(self):
        minio = self.enterContext(Minio())
        self.enterContext(mock.patch.dict(os.environ, minio.environment() | {"TMPDIR": str(self.tmp)}, clear=True))
        url = minio.url("lake")
        with lakestream.open(url) as first, lakestream.open(url) as second:
            first.create_stream("t").append("one")
            second.stream("t").append("two")
        with lakestream.open(url, read_only=True) as reader:
            self.assertEqual(values(reader.stream("t").read()), [b"one", b"two"])


class Streams(PackageTestCase):
    def test_create_change_and_drop(self):
        lake = self.open()
        stream = lake.create_stream("a", 2, properties={"retention.ms": 5000})
        lake.create_stream("team/b", raw=True)
        self.assertEqual((lake.list_streams(), lake.list_streams("team")), (["a", "team/b"], ["team/b"]))
        self.assertEqual((stream.name, stream.partitions, stream.raw), ("a", 2, False))
        self.assertEqual(stream.properties["retention.ms"], "5000")
        self.assertRaises(lakestream.AlreadyExistsError, lake.create_stream, "a")
        other = lake.create_stream("a", exist_ok=True)
        stream.grow(3)
        stream.set_properties({"retention.ms": None, "owner": "ada"})
        other.reload()
        for each in (stream, other):
            self.assertEqual((each.partitions, each.properties["owner"]), (3, "ada"))
            self.assertNotIn("retention.ms", each.properties)
        self.assertEqual((lake.drop_stream("a"), lake.drop_stream("a")), (True, False))
        self.assertRaises(lakestream.NotFoundError, lake.stream, "a")
        successor = lake.create_stream("a")
        self.assertRaises(lakestream.FencedError, stream.append, "late")
        self.assertRaises(lakestream.Error, stream.grow, 5)
        self.assertEqual((list(successor.read()), successor.partitions), ([], 1))

    def test_opening(self):
        self.assertRaises(lakestream.NotFoundError, lakestream.open, self.data, create=False)
        self.assertRaises(lakestream.NotFoundError, lakestream.open, self.data, read_only=True)
        for location in ("", "hdfs://node/x", "a\0b"):
            self.assertRaises(lakestream.InvalidArgumentError, lakestream.open, location)
        self.assertRaises(ValueError, lakestream.open, self.data, threads=0)
        lakestream.open(self.data).create_stream("t").append("the stream keeps its catalog open")
        stream = self.open(read_only=True).stream("t")
        self.assertEqual(len(list(stream.read())), 1)
        self.assertRaises(lakestream.PermissionDeniedError, stream.append, "x")

    def test_a_closed_catalog(self):
        with lakestream.open(self.data) as lake:
            stream = lake.create_stream("t")
            stream.append("x")
            reader, cursor = stream.read(), stream.log().cursor("c")
        lake.close()
        for call in (lake.list_streams, stream.read, lambda: stream.append("x"), reader.poll, lambda: cursor.ack(0)):
            self.assertRaises(lakestream.PreconditionFailedError, call)
        cursor.close()

    def test_each_operation_has_both_forms_and_a_docstring(self):
        immediate = {"log"}
        for kind in (lakestream.Catalog, lakestream.Stream, lakestream.Log, lakestream.Reader, lakestream.Cursor):
            for name, method in inspect.getmembers(kind, inspect.isfunction):
                if not name.startswith("_"):
                    self.assertTrue(method.__doc__, name)
                    twin = method if name.endswith("_async") else getattr(kind, name + "_async", None)
                    self.assertEqual(inspect.iscoroutinefunction(twin), name not in immediate, name)
        self.assertEqual(inspect.signature(lakestream.Log.offsets).return_annotation, Span)


class Records(PackageTestCase):
    def test_every_field_is_kept(self):
        log = self.open().create_stream("t").log()
        headers = [("a", b"1"), ("a", None), ("é", "ü")]
        self.assertEqual(log.append("grüß", key=bytearray(b"\0k"), headers=headers, timestamp_ms=7), (0, 0))
        spans = log.append_many([NewRecord(None, b"", {"h": b""}, 0), NewRecord(memoryview(b"abc")[::2], None, (), 1)])
        self.assertEqual(spans, [Span(0, 1, 3)])
        expected = [
            Record("grüß".encode(), b"\0k", (("a", b"1"), ("a", None), ("é", "ü".encode())), 7, 0, 0),
            Record(None, b"", (("h", b""),), 0, 0, 1),
            Record(b"ac", None, (), 1, 0, 2),
        ]
        self.assertEqual(pickle.loads(pickle.dumps(list(log.read()))), expected)
        log.append_many(log.read())
        self.assertEqual([record[:4] for record in log.read(3)], [record[:4] for record in expected])
        self.assertEqual(log.append_many([]), [])

    def test_seeded_records_with_each_codec_before_and_after_compaction(self):
        chance = random.Random(45)
        stream = self.open().create_stream("t", 5)
        by_key = {}
        for compression in ("none", "gzip", "snappy", "lz4", "zstd"):
            sizes = chance.choices([0, 10, 1000, 1_200_000], [5, 50, 50, 0.3], k=1000)
            records = [NewRecord(chance.randbytes(size), b"%d" % chance.randrange(40)) for size in sizes]
            spans = stream.append_many(iter(records), compression=compression)
            self.assertEqual(sum(span.end - span.start for span in spans), 1000)
            for record in records:
                by_key.setdefault(record.key, []).append(record.value)
        for _ in range(2):
            found = {}
            for record in stream.read():
                found.setdefault(record.key, []).append(record.value)
            self.assertTrue(found == by_key)
            self.command("compact", "--now")
            stream = self.open().stream("t")

    def test_a_thousand_partitions(self):
        stream = self.open().create_stream("t", 1000)
        stream.append_many([NewRecord(value, value) for value in numbered(20_000)])
        records = list(stream.read())
        self.assertEqual(sorted(values(records)), sorted(numbered(20_000)))
        self.assertEqual(len({record.partition for record in records}), 1000)
        self.assertEqual(list(stream.read(datetime.now() + timedelta(hours=1))), [])

    def test_records_without_a_key_use_all_partitions(self):
        lake = self.open()
        for stream in (lake.create_stream("topic", 3), lake.create_stream("raw", 3, raw=True)):
            self.assertEqual({stream.append("x").partition for _ in range(3)}, {0, 1, 2})
            self.assertEqual({span.partition for span in stream.append_many(numbered(3000, 1024))}, {0, 1, 2})
            self.assertEqual(len(stream.append_many(iter(numbered(500)))), 1)

    def test_a_raw_stream(self):
        stream = self.open().create_stream("t", raw=True)
        self.assertEqual(stream.append_many(["a", b"", b"\xff"]), [Span(0, 0, 3)])
        self.assertEqual(values(stream.read(1)), [b"", b"\xff"])
        rng = random.Random(1)
        mixed = [rng.randbytes(rng.choice([0, 1, 1000, 20_000, 49_152, 49_153])) for _ in range(200)]
        stream.append_many(mixed)
        self.assertTrue(values(stream.read(3)) == mixed)
        for record in (NewRecord("v", "key"), NewRecord(None), NewRecord("v", headers={"a": "b"})):
            self.assertRaises(lakestream.InvalidArgumentError, stream.append_many, [record])

    def test_bad_input_in_a_list_stores_nothing(self):
        stream = self.open(self.config(extra="[writer]\nmax_entry_bytes = 2000000\n")).create_stream("t")
        good = numbered(3000, 1024)
        wrong_types = [5, None, ("k", "v"), NewRecord("v", 5), NewRecord("v", headers="ab"), NewRecord("v", None, [1])]
        wrong_types += [NewRecord("v", headers={1: "v"}), NewRecord("v", timestamp_ms=1.5)]
        for bad in wrong_types:
            self.assertRaises(TypeError, stream.append_many, [*good, bad])
        for bad in (NewRecord("v", timestamp_ms=-1), NewRecord("v", timestamp_ms=2**63), bytes(2_000_001), "\ud800"):
            self.assertRaises(ValueError, stream.append_many, [*good, bad])
        for not_records in ("text", b"bytes", {"a": "b"}, NewRecord("v", "k"), 5):
            self.assertRaises(TypeError, stream.append_many, not_records)
        self.assertRaises(ValueError, stream.append_many, good, compression="zip")
        self.assertEqual(stream.log().offsets(), Span(0, 0, 0))

    def test_an_iterator_that_fails_reports_what_is_stored(self):
        stream = self.open().create_stream("t")

        def records(count):
            yield from numbered(count, 1024)
            raise KeyError("the source failed")

        self.assertRaises(KeyError, stream.append_many, records(3))
        with self.assertRaises(lakestream.IndeterminateError) as caught:
            stream.append_many(records(3000))
        self.assertIsInstance(caught.exception.__cause__, KeyError)
        (span,) = pickle.loads(pickle.dumps(caught.exception)).stored
        self.assertEqual(span, stream.log().offsets())
        self.assertEqual(values(stream.read()), numbered(span.end, 1024))

    def test_an_iterator_may_reuse_its_objects(self):
        def records(raw):
            buffer, headers = bytearray(), {}
            for value in numbered(300):
                buffer[:] = headers["n"] = value
                yield buffer if raw else NewRecord(buffer, buffer, headers)

        lake = self.open()
        topic, raw = lake.create_stream("topic"), lake.create_stream("raw", raw=True)
        topic.append_many(records(raw=False))
        raw.append_many(records(raw=True))
        self.assertEqual([record[:3] for record in topic.read()], [(n, n, (("n", n),)) for n in numbered(300)])
        self.assertEqual(values(raw.read()), numbered(300))

    def test_the_gateway_has_the_same_topics(self):
        gateway = self.gateway()
        stream = self.open().create_stream("t", 7)
        where = {key: stream.append("python", key=key, headers={"h": "1"}, timestamp_ms=5) for key in "abcdefgh"}
        seen = launcher.kcat(gateway, "-C", "-t", "t", "-e", "-f", "%k %s %h %T %p\n").stdout
        self.assertCountEqual(seen.splitlines(), [f"{key} python h=1 5 {at.partition}" for key, at in where.items()])
        reader = stream.read("end", follow=True)
        options = ["-K:", "-H", b"\xff=2".decode(errors="surrogateescape"), "-z", "lz4", "-X", "partitioner=murmur2"]
        launcher.kcat(gateway, "-P", "-t", "t", *options, input="".join(f"{key}:kcat\n" for key in where))
        for _, record in zip(where, reader):
            self.assertEqual((record.value, record.headers), (b"kcat", (("\\xff", b"2"),)))
            self.assertEqual(record.partition, where[record.key.decode()].partition)


class Readers(PackageTestCase):
    def test_bounds(self):
        stream = self.open().create_stream("t", 2)
        for partition in (0, 1):
            stream.log(partition).append_many(numbered(10))
        log = stream.log(1)
        self.assertEqual(values(log.read(3, 6)), [b"3", b"4", b"5"])
        self.assertEqual(values(log.read(8, 99)), [b"8", b"9"])
        self.assertEqual(values(stream.read({0: 9}, {1: 1})), [b"9", b"0"])
        for empty in (log.read(99), log.read(6, 3), stream.read("end")):
            self.assertEqual((list(empty), empty.poll(None)), ([], []))
        hour, now = timedelta(hours=1), datetime.now(timezone.utc)
        self.assertEqual(len(list(stream.read(now - hour, now + hour))), 20)
        self.assertEqual(list(stream.read(end=now - hour)), [])
        for bad in (-1, 2**63, "start", {2: 0}):
            self.assertRaises(lakestream.InvalidArgumentError, stream.read, bad)
        self.assertRaises(TypeError, stream.read, 1.5)
        self.assertRaises(lakestream.NotFoundError, stream.log, 2)
        with log.read() as reader:
            log.append("later")
            self.assertEqual(len(reader.poll(max_records=4)), 4)
            self.assertEqual(len(list(reader)), 6)
        self.assertRaises(lakestream.PreconditionFailedError, next, reader)

    def test_a_trim_ahead_of_a_reader_is_reported_once(self):
        log = self.open().create_stream("t").log()
        log.append_many(numbered(10))
        log.append("last")
        reader = log.read()
        self.assertEqual(log.trim(4), 4)
        self.assertRaisesRegex(lakestream.PreconditionFailedError, "trimmed", next, reader)
        for each in (reader, log.read(0)):
            self.assertEqual([record.offset for record in each], list(range(4, 11)))

    def test_following_includes_new_partitions_and_ends_with_the_stream(self):
        lake = self.open()
        reader = lake.create_stream("t").read(follow=True)
        self.assertEqual(reader.poll(0.01), [])
        writer = lake.stream("t")
        writer.grow(2)
        writer.log(1).append("new")
        self.assertEqual(next(reader)[::4], (b"new", 1))
        lake.drop_stream("t")
        self.assertRaises((lakestream.FencedError, lakestream.NotFoundError), next, reader)

    def test_threads_that_share_a_reader_get_each_record_once(self):
        stream = self.open().create_stream("t", 4)
        seen = []

        def in_threads(work):
            threads = [threading.Thread(target=work) for _ in range(4)]
            [thread.start() for thread in threads]
            [thread.join() for thread in threads]

        in_threads(lambda: stream.append_many(numbered(5000, 1024), compression="lz4"))
        reader = stream.read()
        in_threads(lambda: seen.extend([record[4:] for record in reader]))
        self.assertEqual((len(seen), len(set(seen))), (20_000, 20_000))

    def test_damage_is_an_exception(self):
        with lakestream.open(self.data) as lake:
            lake.create_stream("t").append_many([b"precious"] * 100)
        for path in (self.data / "wal").rglob("*"):
            if path.is_file() and b"precious" in path.read_bytes():
                path.write_bytes(path.read_bytes().replace(b"precious", b"worthles", 1))
        reader = self.open().stream("t").read()
        for _ in range(2):
            self.assertRaises(lakestream.CorruptError, next, reader)


class Cursors(PackageTestCase):
    def setUp(self):
        super().setUp()
        self.log = self.open().create_stream("t", 2).log(1)
        self.log.append_many(numbered(10))

    def test_what_is_not_acknowledged_is_delivered_again(self):
        with self.log.cursor("c") as cursor:
            records = list(cursor)
            cursor.commit(records[2])
            cursor.ack([records[4], 8])
            cursor.ack(records[3])
            self.assertEqual(cursor.position, 5)
            self.log.append("10")
            self.assertEqual(values(cursor), [b"10"])
        cursor = self.open().stream("t").log(1).cursor("c", start="end")
        self.assertEqual(values(cursor), [b"5", b"6", b"7", b"9", b"10"])
        cursor.reset(8)
        self.assertEqual(values(cursor), [b"8", b"9", b"10"])
        self.assertEqual(list(self.log.cursor("new", start="end")), [])
        self.assertEqual(self.log.list_cursors(), {"c": 8, "new": 11})
        self.log.delete_cursor("c")
        self.assertEqual(self.log.list_cursors(), {"new": 11})

    def test_a_reset_just_before_a_read_takes_the_lock_loses_nothing(self):
        cursor = self.log.cursor("c")
        cursor.commit(list(cursor)[-1])
        self.log.append("10")
        lock = cursor._lock

        def overtaken():
            cursor._lock = lock
            cursor.reset(0)
            lock.acquire()

        cursor._scan.fetch(0).wait(120_000)  # the old scan has record 10 ready
        cursor._lock = mock.Mock(acquire=overtaken, release=lock.release, _is_owned=lock._is_owned)
        self.assertEqual(values(cursor), numbered(11))

    def test_a_read_inside_a_read_is_refused(self):
        cursor = self.log.cursor("c")
        with mock.patch.object(cursor, "_take", lambda scan: cursor.poll()):  # as a signal handler could
            self.assertRaisesRegex(RuntimeError, "reentrant call", next, cursor)
        self.assertEqual(values(cursor), numbered(10))

    def test_refusals(self):
        old = self.log.cursor("c")
        record = next(old)
        cursor = self.log.cursor("c")
        self.assertRaises(lakestream.FencedError, old.commit, record)
        for bad in (10, -1, 2**63 - 2, record._replace(partition=0)):
            self.assertRaises(lakestream.InvalidArgumentError, cursor.commit, bad)
            self.assertRaises(lakestream.InvalidArgumentError, cursor.ack, bad)
        for not_offsets in (b"\0", {0: 5}, lakestream.Position(0, 5), Span(0, 1, 5)):
            self.assertRaises(TypeError, cursor.ack, not_offsets)
        self.assertEqual(cursor.position, 0)
        self.assertRaises(lakestream.IndeterminateError, cursor.ack, [0, 10])
        self.assertEqual(cursor.position, 1)

    def test_trimmed_records_are_skipped(self):
        cursor = self.log.cursor("c")
        self.log.append("10")
        self.log.trim(7)
        cursor.ack(next(cursor))
        self.assertEqual((cursor.position, values(cursor)), (8, [b"8", b"9", b"10"]))


class Asyncio(PackageTestCase):
    def test_appending_following_and_cursors(self):
        async def main():
            async with await lakestream.open_async(self.data) as lake:
                log = (await lake.create_stream_async("t", exist_ok=True)).log()
                start = (await log.offsets_async()).end
                async with await log.cursor_async("c", follow=True) as cursor:
                    waiting = asyncio.create_task(anext(cursor))
                    positions = await asyncio.gather(*map(log.append_async, numbered(2000)))
                    self.assertEqual([each.offset for each in positions], list(range(start, start + 2000)))
                    self.assertEqual((await waiting).offset, start)
                    await cursor.commit_async(positions[-1].offset)
                self.assertEqual([record.value async for record in await log.read_async(start)], numbered(2000))
                with self.assertRaises(lakestream.NotFoundError):
                    await lake.stream_async("missing")
            with self.assertRaises(lakestream.InvalidArgumentError):
                await lakestream.open_async("")

        for _ in range(2):
            asyncio.run(main())

    def test_a_cancelled_read_loses_nothing(self):
        stream = self.open().create_stream("t")

        async def main():
            reader = await stream.read_async(follow=True)
            seen = []
            for turns, value in enumerate(numbered(30)):
                task = asyncio.create_task(anext(reader))
                await asyncio.sleep(0)
                stream.append(value)
                for _ in range(turns % 5):
                    await asyncio.sleep(0)
                task.cancel()
                (outcome,) = await asyncio.gather(task, return_exceptions=True)
                seen.append(outcome if isinstance(outcome, Record) else await anext(reader))
            return values(seen)

        self.assertEqual(asyncio.run(main()), numbered(30))


if __name__ == "__main__":
    unittest.main()
