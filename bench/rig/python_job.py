"""Runs the job `produce` of clients.py with kafka-python or aiokafka, with the records of librdkafka_job.py."""

import asyncio
import functools
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from rig.librdkafka_job import key, new_value, publish, run_job, trace_line
from testlib import wheels


class Records:
    """The schedule of a job, and the rows of its acknowledgements."""

    def __init__(self, folder: Path, topics: str, seconds: str, size: str) -> None:
        self.folder, self.turns, self.size = folder, topics.split(), int(size)
        self.total = len(self.turns) * int(seconds)
        self.lines: list[str] = []

    def __iter__(self) -> Iterator[tuple[float, str, bytes, bytes]]:
        """Yields the seconds until a record is due, and its topic, key and value."""
        publish(self.folder / "ready", began := time.monotonic_ns())
        for number in range(self.total):
            due = began + number * 10**9 // len(self.turns)
            value = new_value(self.size, due)
            yield (due - time.monotonic_ns()) / 1e9, self.turns[number % len(self.turns)], key(number), value

    def acknowledge(self, record_key: bytes, value: bytes, stored: Any, timestamp: int | None = None) -> None:
        place = stored.topic, stored.partition, stored.offset
        self.lines.append(trace_line(*place, timestamp or stored.timestamp, record_key, value))


def with_kafka_python(address: str, records: Records) -> None:
    import kafka

    producer = kafka.KafkaProducer(bootstrap_servers=address.split(","))
    for topic in set(records.turns):
        producer.partitions_for(topic)
    for wait, topic, record_key, value in records:
        if wait > 0:
            time.sleep(wait)
        producer.send(topic, value, record_key).add_callback(records.acknowledge, record_key, value)
    producer.flush()


async def with_aiokafka(address: str, records: Records) -> None:
    wheels.use("aiokafka")
    import aiokafka

    def acknowledge(record_key: bytes, value: bytes, timestamp: int, future: Any) -> None:
        records.acknowledge(record_key, value, future.result(), timestamp)

    async with aiokafka.AIOKafkaProducer(bootstrap_servers=address) as producer:
        for topic in set(records.turns):
            await producer.partitions_for(topic)
        for wait, topic, record_key, value in records:
            if wait > 0:
                await asyncio.sleep(wait)
            # The timestamp that it reports may be that of another record of the batch.
            timestamp = time.time_ns() // 10**6
            future = await producer.send(topic, value, record_key, timestamp_ms=timestamp)
            future.add_done_callback(functools.partial(acknowledge, record_key, value, timestamp))
        await producer.flush()


def produce(folder: Path, settings: dict[str, str], *arguments: str) -> list[str]:
    address, records = settings["bootstrap.servers"], Records(folder, *arguments)
    if sys.argv[1] == "aiokafka":
        asyncio.run(with_aiokafka(address, records))
    else:
        with_kafka_python(address, records)
    if len(records.lines) != records.total:
        raise RuntimeError(f"{len(records.lines)} of {records.total} records were acknowledged")
    return records.lines


if __name__ == "__main__":
    run_job(produce=produce)
