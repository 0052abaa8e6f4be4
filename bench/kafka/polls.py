#!/usr/bin/env python3
"""Measures a broker's CPU time for a poll of many idle partitions, beside Apache Kafka or another build.

Each poll waits for one new record. The figures include the Produce of that record, unless another gateway writes it.
The last figure is the difference from a Produce that nobody polls for.
$LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import argparse
import contextlib
import ctypes
import shutil
import signal
import statistics
import struct
import sys
import time
from collections import defaultdict
from dataclasses import dataclass

from compare import BROKER_JVM, GATEWAY_SETTINGS, KAFKA_SETTINGS
from load import Broker, print_figures
from testlib import launcher
from testlib.kafka import producing, wire
from testlib.servers import apache_kafka

WARM_UP_POLLS = 20
MAX_BUSY = 4
BATCH = bytes(wire.batch([b"x" * 100]))


@dataclass(frozen=True)
class Shape:
    name: str
    partitions: int  # that are polled
    busy: int = 1  # these get the records in turn
    session: bool = True
    elsewhere: bool = False  # another gateway writes the records


def shapes(partitions: int) -> list[Shape]:
    many = f"one of {partitions:,} partitions is busy"
    return [
        Shape("a Produce alone", 0),
        Shape("the only partition is busy", 1),
        Shape(f"{MAX_BUSY} partitions are busy in turn", MAX_BUSY, busy=MAX_BUSY),
        Shape(f"{many}, without a session", partitions, session=False),
        Shape(f"{many}, written through another gateway", partitions, elsewhere=True),
        Shape(many, partitions),
    ]


class Poller:
    """Follows a topic from its end with Fetch version 11, and checks each response."""

    def __init__(self, connection: wire.Connection, topic: str, shape: Shape) -> None:
        self.connection, self.topic, self.shape = connection, topic, shape
        written = min(MAX_BUSY, shape.partitions)  # by earlier measurements
        wanted = [{"partition_index": index, "timestamp": -1} for index in range(written)]
        ends = connection.call("ListOffsets", 7, replica_id=-1, topics=[{"name": topic, "partitions": wanted}])
        self.offsets = [0] * shape.partitions
        for partition in ends.topics[0].partitions:  # in any order, from Kafka
            self.offsets[partition.partition_index] = partition.offset
        self.wanted = [self.encode(index) for index in range(shape.partitions)]
        self.moved = list(range(shape.partitions))
        self.session, self.epoch = 0, 0 if shape.session else -1

    def encode(self, index: int) -> bytes:
        return struct.pack(">iiqqi", index, -1, self.offsets[index], -1, 1 << 20)

    def send(self) -> None:
        name = self.topic.encode()
        wanted = [self.wanted[index] for index in self.moved] if self.shape.session else self.wanted
        body = struct.pack(">iiiibiii", -1, 10_000, 1, 50 << 20, 0, self.session, self.epoch, 1)
        body += struct.pack(f">h{len(name)}si", len(name), name, len(wanted)) + b"".join(wanted)
        self.connection.send_raw(wire.frame(wire.request_header("Fetch", 11) + body + struct.pack(">ih", 0, 0)))

    def receive(self, expected: int) -> None:
        frame = self.connection.receive_frame()
        error, self.session = struct.unpack_from(">hi", frame, 8)
        if error or bool(self.session) != self.shape.session:
            raise RuntimeError(f"Fetch returned the error code {error} and the session {self.session}")
        self.epoch += self.shape.session
        self.moved, at = [], 24 + len(self.topic)
        while at < len(frame):
            index, error, _, _, _, _, _, length = struct.unpack_from(">ihqqqiii", frame, at)
            batch = frame[at + 42 : at + 42 + length]
            at += 42 + len(batch)
            if error or (batch and batch[:8] + batch[16:] != struct.pack(">q", self.offsets[index]) + BATCH[16:]):
                raise RuntimeError(f"partition {index} has the error code {error} or a wrong batch")
            if batch:
                self.offsets[index] += 1
                self.wanted[index] = self.encode(index)
                self.moved.append(index)
        if self.moved != [expected]:
            raise RuntimeError(f"expected a record from partition {expected}, got records from {self.moved}")


def cpu_seconds(broker: Broker) -> float:
    """Of all threads. The ticks of /proc are too coarse for short measurements."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(broker.server.process.pid, ctypes.byref(clock)):
        raise OSError(error, "cannot read the broker's CPU time")
    return time.clock_gettime(clock.value)


def milliseconds_per_poll(broker: Broker, writer: str, topic: str, shape: Shape, seconds: float) -> float:
    bodies = [wire.encode("ProduceRequest", 8, producing.request(topic, {i: BATCH})) for i in range(shape.busy)]
    with wire.Connection(broker.address) as consumer, wire.Connection(writer) as producer:
        poller = Poller(consumer, topic, shape) if shape.partitions else None

        def poll(partition: int) -> None:
            if poller:
                poller.send()
            producer.send_body("Produce", 8, bodies[partition])
            if error := producing.first(producer.receive()).error_code:
                raise RuntimeError(f"Produce failed with the error code {error}")
            if poller:
                poller.receive(partition)

        for number in range(WARM_UP_POLLS):
            poll(number % shape.busy)
        polls, before, end = 0, cpu_seconds(broker), time.monotonic() + seconds
        while time.monotonic() < end:
            poll(polls % shape.busy)
            polls += 1
        return (cpu_seconds(broker) - before) * 1000 / polls


def measure(broker: Broker, topic: str, shape: Shape, seconds: float) -> float | None:
    if not shape.elsewhere:
        return milliseconds_per_poll(broker, broker.address, topic, shape, seconds)
    if not isinstance(broker.server, launcher.Gateway):
        return None
    other = launcher.Gateway(GATEWAY_SETTINGS, deployment=broker.server.deployment, arguments=["--no-maintenance"])
    other.program = broker.server.program
    with other:
        producing.await_cluster([broker.server, other])
        return milliseconds_per_poll(broker, other.address, topic, shape, seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--partitions", type=int, default=1001, help="of the topic")
    parser.add_argument("--rounds", type=int, default=11)
    parser.add_argument("--seconds", type=float, default=0.3, help="of each measurement")
    parser.add_argument("--gateway-only", action="store_true", help="leave Apache Kafka out")
    parser.add_argument("--baseline", metavar="COMMAND", help="another build, to run in place of Apache Kafka")
    options = parser.parse_args()
    if options.baseline and not shutil.which(options.baseline):
        parser.error(f"--baseline is not a program: {options.baseline}")
    if options.partitions < MAX_BUSY or options.rounds < 1 or options.seconds < 0.1:
        parser.error(f"--partitions must be at least {MAX_BUSY}, --rounds at least 1 and --seconds at least 0.1")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with contextlib.ExitStack() as stack:
        brokers = []
        for name in ["gateway", "baseline"] if options.baseline else ["gateway"]:
            gateway = launcher.Gateway(GATEWAY_SETTINGS, arguments=["--no-maintenance"])
            if name == "baseline":
                gateway.program = options.baseline
            brokers.append(Broker(name, stack.enter_context(gateway)))
        if not options.baseline and not options.gateway_only:
            kafka = stack.enter_context(apache_kafka.ApacheKafka(KAFKA_SETTINGS, jvm=BROKER_JVM))
            brokers.append(Broker("Kafka", kafka))
        topics = {broker.name: broker.new_topic(options.partitions) for broker in brokers}
        if brokers[-1].name == "Kafka":  # for its compiler
            measure(brokers[-1], topics["Kafka"], shapes(options.partitions)[-1], 30 * options.seconds)
        figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
        stack.callback(print_figures, figures, ": CPU ms")
        for shape in shapes(options.partitions):
            for round_number in range(options.rounds):
                for broker in brokers[:: -1 if round_number % 2 else 1]:
                    if (figure := measure(broker, topics[broker.name], shape, options.seconds)) is not None:
                        figures[shape.name][broker.name].append(figure)
        produce, *_, target = list(figures)
        for name, values in figures[target].items():
            alone = statistics.median(figures[produce][name])
            figures[f"{target}, less the Produce"][name] = [value - alone for value in values]


if __name__ == "__main__":
    main()
