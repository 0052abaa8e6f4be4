"""Runs one job of clients.py with librdkafka. Job.java does the same with Java's client."""

import gc
import os
import random
import struct
import sys
import threading
import time
import traceback
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from testlib import wheels  # noqa: F401 (provides confluent_kafka)

import confluent_kafka

HEAD = struct.Struct(">qq")  # of a value: its identity, and when it was due
KEYS, GOLDEN_RATIO = 3000, 0.6180339887498949
TRANSACTION_NANOSECONDS = 100 * 10**6  # from one commit's end to the next one, as in Kafka Streams
_unclosed: list[Any] = []  # closing a consumer that has lost its cluster would block


def key(number: int) -> bytes:
    """The busiest key has 7% of the records, and the busiest eighth of the keys has half."""
    return b"key-%d" % (KEYS * (number * GOLDEN_RATIO % 1) ** 3)


def new_value(size: int, due: int) -> bytes:
    return HEAD.pack(random.getrandbits(63), due) + random.randbytes(size - HEAD.size)


def trace_line(topic: str, partition: int, offset: int, timestamp: int, record_key: bytes, value: bytes) -> str:
    done = time.monotonic_ns()
    (identity, due), checksum = HEAD.unpack_from(value), zlib.crc32(value, zlib.crc32(record_key))
    return f"{topic} {partition} {offset} {identity} {checksum} {timestamp} {len(value)} {due} {done}\n"


def row(message: Any) -> str:
    if message.error():
        raise RuntimeError(message.error())
    timestamp = message.timestamp()[1]
    return trace_line(message.topic(), message.partition(), message.offset(), timestamp, message.key(), message.value())


class Sender:
    def __init__(self, settings: dict[str, Any]) -> None:
        self.producer = confluent_kafka.Producer({"log_level": 0, **settings})
        self.lines: list[str] = []
        self.sent = 0

    def send(self, topic: str, size: int, due: int, partition: int = -1) -> None:
        while self.sent - len(self.lines) >= 100_000:  # the library's queue is full
            self.producer.poll(1)
        value = new_value(size, due)
        self.producer.produce(topic, value, key(self.sent), partition, lambda _, sent: self.lines.append(row(sent)))
        self.sent += 1

    def schedule(self, rate: int, seconds: int) -> Iterator[tuple[int, int]]:
        """Yields each record's number and time when it is due, and handles acknowledgements meanwhile."""
        began = time.monotonic_ns()
        # Even a sleep of zero takes so long that a high rate would fall behind, so a millisecond's records go together.
        together = max(rate // 1000, 1)
        for number in range(rate * seconds):
            due = began + number // together * together * 10**9 // rate
            if number % together == 0:
                self.producer.poll(0)
                while (left := (due - time.monotonic_ns()) / 1e9) > 0.001:  # a poll counts whole milliseconds
                    self.producer.poll(left)
                if left > 0:
                    time.sleep(left)
            yield number, due

    def wait(self) -> None:
        """Ends with an error at the library's timeout of five minutes."""
        while len(self.lines) < self.sent:
            self.producer.poll(1)


def publish(file: Path, content: object) -> None:
    file.with_suffix(".new").write_text(str(content))
    file.with_suffix(".new").rename(file)


def produce(folder: Path, settings: dict[str, Any], topics: str, seconds: str, size: str) -> list[str]:
    sender, turns = Sender(settings), topics.split()
    for topic in set(turns):
        sender.producer.list_topics(topic, 60)
    if transactional := "transactional.id" in settings:
        sender.producer.init_transactions(60)
        sender.producer.begin_transaction()
    publish(folder / "ready", began := time.monotonic_ns())
    for number, due in sender.schedule(len(turns), int(seconds)):
        if transactional and due - began > TRANSACTION_NANOSECONDS:
            sender.producer.commit_transaction()
            sender.producer.begin_transaction()
            began = time.monotonic_ns()
        sender.send(turns[number % len(turns)], int(size), due)
    if transactional:
        sender.producer.commit_transaction()
    sender.wait()
    return sender.lines


def consume(folder: Path, settings: dict[str, Any], topics: str, only: str, records: str) -> list[str]:
    # By default, a full queue stops the fetches for a second. A backlog would measure only those pauses.
    defaults = {"log_level": 0, "fetch.queue.backoff.ms": 10}
    consumer, stop = confluent_kafka.Consumer(defaults | settings), threading.Event()
    _unclosed.append(consumer)
    positions: dict[tuple[str, int], int] = {}

    def assign(_: object, partitions: list[Any]) -> None:
        if not (folder / "ready").exists():
            publish(folder / "ready", time.monotonic_ns())
        for each in partitions:  # a rebalance must not repeat the records since the last commit
            each.offset = positions.get((each.topic, each.partition), 0)
        consumer.assign(partitions)

    def watch() -> None:
        while not (folder / "stop").exists():
            time.sleep(0.1)
        stop.set()

    threading.Thread(target=watch, daemon=True).start()
    if only:
        assign(None, [confluent_kafka.TopicPartition(topics, int(index)) for index in only.split()])
    else:
        consumer.subscribe(topics.split(), on_assign=assign)
    lines, seen, wanted = [], set[bytes](), int(records)
    while len(seen) < wanted and not stop.is_set():
        # The library retries after the errors that it reports here.
        if (message := consumer.poll(0.1)) is not None and not message.error():
            lines.append(row(message))
            seen.add(message.value()[:8])
            positions[message.topic(), message.partition()] = message.offset() + 1
    return lines


def exit_with_the_rig() -> None:
    sys.stdin.read()
    os._exit(1)


def run_job(**jobs: Callable[..., list[str]]) -> None:
    """Runs the job that the rig names on standard input, reports its trace or its error, and exits."""
    gc.disable()  # its pauses would count as the broker's
    folder, job, settings, *arguments = input().split("\t")
    threading.Thread(target=exit_with_the_rig, daemon=True).start()
    try:
        lines = jobs[job](Path(folder), dict(word.split("=", 1) for word in settings.split()), *arguments)
        Path(folder, "trace").write_text("".join(lines))
        publish(Path(folder, "done"), "")
    except Exception:
        publish(Path(folder, "done"), traceback.format_exc())
    os._exit(0)


if __name__ == "__main__":
    run_job(produce=produce, consume=consume)
