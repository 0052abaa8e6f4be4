"""Load for any Kafka broker, and what it costs the broker's process."""

import base64
import contextlib
import functools
import itertools
import random
import re
import selectors
import signal
import statistics
import struct
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from testlib.common import cpu_seconds, wait_until
from testlib.kafka import producing, wire
from testlib.servers import apache_kafka

RECORD_BYTES = 1024
DEFAULT_CLIENT = ""
TUNED_CLIENT = "batch.size=262144 linger.ms=5 buffer.memory=134217728"
S3_CLIENT = "batch.size=1000000 linger.ms=50 buffer.memory=134217728 max.request.size=16777216"
_topic_numbers = itertools.count()


@dataclass
class Broker:
    """`server` has `address` and `process`."""

    name: str
    server: Any
    topic_configs: dict[str, str] = field(default_factory=dict)

    @property
    def address(self) -> str:
        return str(self.server.address)

    def cpu_seconds(self) -> float:
        return float(cpu_seconds(self.server.process.pid))

    def memory_mib(self, kind: str = "VmRSS") -> float:
        status = Path(f"/proc/{self.server.process.pid}/status").read_text()
        return number(rf"{kind}:\s*(\d+)", status) / 1024

    @contextlib.contextmanager
    def profile(self, output: Path) -> Iterator[None]:
        """For `perf report -i OUTPUT`."""
        output.parent.mkdir(parents=True, exist_ok=True)
        command = ["perf", "record", "-q", "-g", "-F", "999", "-o", str(output), "-p", str(self.server.process.pid)]
        with subprocess.Popen(command) as perf:
            try:
                yield
            finally:
                perf.send_signal(signal.SIGINT)

    def new_topic(self, partitions: int = 4) -> str:
        name = f"load-{next(_topic_numbers)}"
        configs = [{"name": key, "value": value} for key, value in self.topic_configs.items()]
        topic = {"name": name, "num_partitions": partitions, "replication_factor": 1, "configs": configs}
        with wire.Connection(self.address, timeout=300) as connection:
            (created,) = connection.call("CreateTopics", 7, topics=[topic], timeout_ms=300_000).topics
            if created.error_code:
                raise RuntimeError(f"cannot create a topic: {created}")
            # Kafka opens a topic's partitions in any order.
            first = 0 if isinstance(self.server, apache_kafka.ApacheKafka) else partitions - 1
            wanted = [{"partition_index": index, "timestamp": -1} for index in range(first, partitions)]

            def is_open() -> bool:
                ends = connection.call("ListOffsets", 7, replica_id=-1, topics=[{"name": name, "partitions": wanted}])
                return not any(partition.error_code for partition in ends.topics[0].partitions)

            wait_until(is_open, 300)
        return name

    def delete_topic(self, name: str) -> None:
        with wire.Connection(self.address, timeout=300) as connection:
            connection.call("DeleteTopics", 5, topic_names=[name], timeout_ms=300_000)


def number(pattern: str, text: str) -> float:
    found = re.findall(pattern, text, re.MULTILINE)
    if not found:
        raise RuntimeError(f"no {pattern!r} in:\n{text}")
    return float(found[-1])


class Driver:
    """One warm JVM that runs Kafka's load tools."""

    def __init__(self, folder: Path) -> None:
        # Random text. The file is larger than a row group, so that repeated lines do not flatter compaction.
        self.payloads = folder / "payloads"
        chance = random.Random(1)
        lines = (base64.b64encode(chance.randbytes(RECORD_BYTES * 3 // 4)) for _ in range(16384))
        self.payloads.write_bytes(b"\n".join(lines))
        source = str(Path(__file__).with_name("Driver.java"))
        command = apache_kafka.java_command(source, jvm=("-Xms1g", "-Xmx1g", "-XX:+UseParallelGC"), level="ERROR")
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def run(self, *commands: str) -> str:
        assert self.process.stdin and self.process.stdout
        print(" & ".join(command.strip() for command in commands), file=self.process.stdin, flush=True)
        output = ""
        for line in self.process.stdout:
            if line == "done\n" and "Exception" not in output:
                return output
            if line in ("done\n", "failed\n"):
                break
            output += line
        raise RuntimeError(f"{commands} failed:\n{output}")

    def produce(self, broker: Broker, topic: str, records: int, client: str, rate: int = -1, warm_up: int = 0) -> str:
        return (
            f"ProducerPerformance --bootstrap-server {broker.address} --topic {topic} --num-records {records} "
            f"--payload-file {self.payloads} --throughput {rate} --reporting-interval 3600000 "
            f"--warmup-records {warm_up} --command-property acks=all enable.idempotence=true {client}"
        )

    def consume(self, broker: Broker, topic: str, records: int) -> str:
        return (
            f"ConsumerPerformance --bootstrap-server {broker.address} --topic {topic} --num-records {records} "
            f"--timeout 60000 --group group-{next(_topic_numbers)} --hide-header"
        )

    def verify(self, broker: Broker, topic: str, records: int) -> None:
        self.run(f"verify {broker.address} {topic} {records} {self.payloads}")


def produced_mib_per_second(output: str) -> float:
    return number(r"\(([\d.]+) MB/sec\)", output)


def consumed_mib_per_second(output: str) -> float:
    """The column fetch.MB.sec, which leaves out joining the group."""
    return number(r"^\d{4}-(?:[^,]+, ){8}([\d.]+),", output)


class PreparedProducer:
    """An idempotent producer that encodes its requests in advance, so that its own speed does not count.

    A request has one batch for each of 100 partitions, and five requests are in flight, as with the Java client.
    """

    BATCH_RECORDS, REQUEST_BATCHES, IN_FLIGHT = 15, 100, 5

    def __init__(self, broker: Broker, topic: str, partitions: int, payloads: Path, records: int) -> None:
        self.broker = broker
        with wire.Connection(broker.address) as connection:
            producer = connection.call("InitProducerId", 4, transactional_id=None, producer_id=-1, producer_epoch=-1)
        values = payloads.read_bytes().split(b"\n")[: self.BATCH_RECORDS]

        @functools.cache
        def batch(turn: int) -> Any:
            return wire.batch(values, producer_id=producer.producer_id, epoch=0, sequence=turn * self.BATCH_RECORDS)

        self.bodies = []
        for first in range(0, records // self.BATCH_RECORDS, self.REQUEST_BATCHES):
            batches = {n % partitions: batch(n // partitions) for n in range(first, first + self.REQUEST_BATCHES)}
            self.bodies.append(wire.encode("ProduceRequest", 8, producing.request(topic, batches)))
        self.records = len(self.bodies) * self.REQUEST_BATCHES * self.BATCH_RECORDS

    def run(self) -> float:
        """Returns MiB/s."""
        with wire.Connection(self.broker.address) as connection:
            began, frames = time.monotonic(), []
            for index, body in enumerate(self.bodies):
                if index >= self.IN_FLIGHT:
                    frames.append(connection.receive_frame())
                connection.send_body("Produce", 8, body)
            frames += [connection.receive_frame() for _ in self.bodies[len(frames) :]]
            seconds = time.monotonic() - began
        for frame in frames:
            (response,) = wire.decode("ProduceResponse", 8, frame[4:]).responses
            if errors := {partition.error_code for partition in response.partition_responses} - {0}:
                raise RuntimeError(f"a prepared request failed with the error codes {errors}")
        return self.records * RECORD_BYTES / (1 << 20) / seconds


class SmallProducers:
    """Idempotent producers that each wait for one record of 100 bytes at a time, and move from partition to partition.

    Their requests are encoded in advance, because as many Java producers would use most of the CPU themselves.
    """

    VALUE = base64.b64encode(random.Random(1).randbytes(75))

    def __init__(self, broker: Broker, topic: str, producers: int, partitions: int, requests: int) -> None:
        """Stores one record in each partition first, so that `run` does not measure the first write to it."""
        self.broker, self.topic = broker, topic
        self.records = partitions + producers * requests
        with wire.Connection(broker.address) as connection:
            ids = [self.new_producer(connection) for _ in range(producers + 1)]
            first = dict.fromkeys(range(partitions), self.batch(ids.pop(), 0))
            (response,) = connection.call("Produce", 8, **producing.request(topic, first)).responses
        if errors := {partition.error_code for partition in response.partition_responses} - {0}:
            raise RuntimeError(f"the first records failed with the error codes {errors}")
        self.frames = [self.encode(ids[n], n, partitions, requests) for n in range(producers)]

    @staticmethod
    def new_producer(connection: Any) -> int:
        """Kafka refuses while it allocates a block of IDs."""

        def ask() -> list[int]:
            given = connection.call("InitProducerId", 4, transactional_id=None, producer_id=-1, producer_epoch=-1)
            return [] if given.error_code else [given.producer_id]

        return int(wait_until(ask, message="cannot get a producer ID")[0])

    def batch(self, producer: int, sequence: int) -> bytes:
        return bytes(wire.batch([self.VALUE], producer_id=producer, epoch=0, sequence=sequence))

    def encode(self, producer: int, first_partition: int, partitions: int, requests: int) -> list[bytes]:
        frames = []
        for n in range(requests):
            if n % partitions == 0:
                batch = self.batch(producer, n // partitions)
                body = wire.encode("ProduceRequest", 8, producing.request(self.topic, {0: batch}))
                frame = bytearray(wire.frame(wire.request_header("Produce", 8) + body))
            # The request ends with the partition's index, the batch's length and the batch.
            struct.pack_into(">i", frame, len(frame) - len(batch) - 8, (first_partition + n) % partitions)
            frames.append(bytes(frame))
        return frames

    def run(self) -> float:
        """Returns records/s."""
        # After the length, the correlation ID, the topic count, the topic, the partition count and the index.
        error_at = 22 + len(self.topic)
        with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
            for frames in self.frames:
                connection = stack.enter_context(wire.Connection(self.broker.address))
                connection.socket.settimeout(None)  # with a timeout, Python polls before each call
                selector.register(connection.socket, selectors.EVENT_READ, (connection.socket, iter(frames)))
            began = time.monotonic()
            for key in selector.get_map().values():
                key.data[0].sendall(next(key.data[1]))
            while selector.get_map():
                if not (ready := selector.select(60)):
                    raise RuntimeError("no producer has had a response for a minute")
                for key, _ in ready:
                    socket, unsent = key.data
                    response = socket.recv(1024)
                    complete = len(response) == 4 + int.from_bytes(response[:4])
                    if not complete or response[error_at : error_at + 2] != b"\0\0":
                        raise RuntimeError(f"a request failed, or its response is incomplete: {response.hex()}")
                    if frame := next(unsent, None):
                        socket.sendall(frame)
                    else:
                        selector.unregister(socket)
            seconds = time.monotonic() - began
        return sum(map(len, self.frames)) / seconds


def poll_idly(broker: Broker, topic: str, consumers: int, seconds: float) -> int:
    """Long-polls an empty topic like this many default consumers. Returns the number of polls."""
    polls = 0
    with selectors.DefaultSelector() as selector:
        for i in range(consumers):
            topics = [{"topic": topic, "partitions": [{"partition": i % 4, "partition_max_bytes": 1 << 20}]}]
            body = wire.encode("FetchRequest", 12, {"max_wait_ms": 500, "min_bytes": 1, "topics": topics})
            request = wire.frame(wire.request_header("Fetch", 12) + body)
            connection = wire.Connection(broker.address)
            connection.send_raw(request)
            selector.register(connection.socket, selectors.EVENT_READ, (connection, request))
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for key, _ in selector.select(0.1):
                connection, request = key.data
                connection.receive_frame()
                connection.send_raw(request)
                polls += 1
        for key in list(selector.get_map().values()):
            key.data[0].close()
    return polls


def print_figures(figures: dict[str, dict[str, list[float]]], suffix: str = "") -> None:
    """Each broker's median and range, and the gateway's ratio to it."""
    for figure, by_broker in figures.items():
        print(figure + suffix)
        ours = statistics.median(by_broker["gateway"])
        for name, values in by_broker.items():
            median = statistics.median(values)
            ratio = f"; ratio {ours / median:.2f}" if name != "gateway" and median else ""
            print(f"  {name:18}{median:9.3f} ({min(values):.3f} to {max(values):.3f}){ratio}", flush=True)
