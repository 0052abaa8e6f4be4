"""The broker's CPU time for a poll of many idle partitions."""

import struct
import time
from typing import Any

from rig.clusters import Storage
from rig.session import Run, shape
from rig.sides import KAFKA
from testlib.kafka import producing, wire

BATCH = bytes(wire.batch([b"x" * 100]))


class Poller:
    """Follows a topic with Fetch version 11, and checks each response. Only the first partition has records."""

    def __init__(self, connection: Any, topic: str, end: int, partitions: int, in_session: bool) -> None:
        self.connection, self.topic, self.in_session = connection, topic, in_session
        self.offsets = [end] + [0] * (partitions - 1)
        self.wanted = [self.encode(index) for index in range(partitions)]
        self.moved = list(range(partitions))
        self.session, self.epoch = 0, 0 if in_session else -1

    def encode(self, index: int) -> bytes:
        return struct.pack(">iiqqi", index, -1, self.offsets[index], -1, 1 << 20)

    def send(self) -> None:
        name = self.topic.encode()
        wanted = [self.wanted[index] for index in self.moved] if self.in_session else self.wanted
        body = struct.pack(">iiiibiii", -1, 10_000, 1, 50 << 20, 0, self.session, self.epoch, 1)
        body += struct.pack(f">h{len(name)}si", len(name), name, len(wanted)) + b"".join(wanted)
        self.connection.send_raw(wire.frame(wire.request_header("Fetch", 11) + body + struct.pack(">ih", 0, 0)))

    def receive(self) -> None:
        frame = self.connection.receive_frame()
        error, self.session = struct.unpack_from(">hi", frame, 8)
        if error or bool(self.session) != self.in_session:
            raise RuntimeError(f"Fetch returned the error code {error} and the session {self.session}")
        self.epoch += self.in_session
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
        if self.moved != [0]:
            raise RuntimeError(f"expected a record from partition 0, got records from {self.moved}")


@shape("folder", KAFKA)
def polls(run: Run) -> None:
    """The broker's CPU time for one record and the poll that returns it, beside 1,000 idle partitions."""
    cluster, idle = run.cluster(Storage.FOLDER, maintenance=False), run.scaled(1000)
    topic, producer = cluster.new_topic(1 + idle), run.enter_context(cluster.connect())

    def poll(poller: Poller | None) -> None:
        if poller:
            poller.send()
        if error := producing.produce(producer, topic, BATCH).error_code:
            raise RuntimeError(f"Produce failed with the error code {error}")
        if poller:
            poller.receive()

    for label, partitions, in_session in (
        ("the Produce alone", 0, False),
        ("only the busy partition", 1, True),
        (f"{idle:,} idle partitions too", 1 + idle, True),
        ("the same without a session", 1 + idle, False),
    ):
        consumer = run.enter_context(cluster.connect())
        poller = Poller(consumer, topic, cluster.ends(topic, 1)[0], partitions, in_session) if partitions else None
        for _ in range(run.scaled(20)):
            poll(poller)
        with run.measured(cluster) as costs:
            count, end = 0, time.monotonic() + 2 * run.scale
            while not count or time.monotonic() < end:
                poll(poller)
                count += 1
        run.record(f"{label}: CPU ms", costs["CPU s"] * 1000 / count)
