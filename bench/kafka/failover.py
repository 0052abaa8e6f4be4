#!/usr/bin/env python3
"""Measures how long idempotent producers wait after a gateway with many active partitions is killed or drained.

The deployment is embedded. The time runs from the signal until the successor has acknowledged a new batch for every
partition of the victim. $LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import argparse
import contextlib
import signal
import statistics
import string
import time
from typing import Any

from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import producing, wire

PRODUCER, TOPIC_PARTITIONS = 7, 10_000
# The layout of a version 8 response without errors, for one topic whose name has one letter.
FIRST_ERROR, PARTITION_BYTES = 19, 36


def encoded(topic: str, partitions: list[int], sequence: int) -> bytes:
    batches = dict.fromkeys(partitions, producing.numbered(PRODUCER, sequence))
    return bytes(wire.encode("ProduceRequest", 8, producing.request(topic, batches)))


def produce(gateway: Any, bodies: list[bytes], counts: list[int], sequence: int) -> None:
    """Repeats the requests until each of their partitions has stored its batch, exactly once.

    Responses are not decoded, because that takes Python longer than the gateway needs for the request.
    """
    expected = b"\0\0" + sequence.to_bytes(8, "big")  # no error, and the base offset
    with wire.Connection(gateway.address) as connection:

        def stored() -> bool:
            for body in bodies:
                connection.send_body("Produce", 8, body)
            frames = [connection.receive_frame() for _ in bodies]
            return all(
                frame.startswith(expected, FIRST_ERROR + index * PARTITION_BYTES)
                for frame, count in zip(frames, counts, strict=True)
                for index in range(count)
            )

        wait_until(stored, 60)


def measure(partitions: int, fault: signal.Signals, gateways: int) -> tuple[int, float, float]:
    """Returns how many partitions the victim led, and the seconds to produce to them without and with the fault."""
    with contextlib.ExitStack() as stack:
        victim = successor = stack.enter_context(launcher.Gateway())
        if gateways > 1:
            successor = stack.enter_context(launcher.Gateway(deployment=victim.deployment))
            producing.await_cluster([victim, successor])
        led: dict[str, list[int]] = {}
        for first in range(0, partitions * gateways, TOPIC_PARTITIONS):
            topic = string.ascii_lowercase[len(led)]
            with wire.Connection(victim.address) as connection:
                producing.create_topic(connection, topic, min(TOPIC_PARTITIONS, partitions * gateways - first))
            led[topic] = [index for index, port in producing.leaders(successor, topic).items() if port == victim.port]
        counts = [len(indexes) for indexes in led.values()]
        bodies = [[encoded(topic, indexes, sequence) for topic, indexes in led.items()] for sequence in range(3)]
        produce(victim, bodies[0], counts, 0)
        start = time.monotonic()
        produce(victim, bodies[1], counts, 1)
        signalled = time.monotonic()
        victim.process.send_signal(fault)
        if successor is victim:
            victim.process.wait()
            victim.start()
        produce(successor, bodies[2], counts, 2)
        seconds = time.monotonic() - signalled
        if successor is not victim:
            victim.process.wait()
    return sum(counts), signalled - start, seconds


CASES = {"kill": (signal.SIGKILL, 2), "drain": (signal.SIGTERM, 2), "restart": (signal.SIGKILL, 1)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--case", choices=CASES, action="append", help="one of two gateways, or a restart of the only one"
    )
    parser.add_argument("--partitions", type=int, default=10_000, help="per gateway")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    for case in arguments.case or CASES:
        rounds = [measure(arguments.partitions, *CASES[case]) for _ in range(arguments.rounds)]
        moved, steady, seconds = (statistics.median(column) for column in zip(*rounds, strict=True))
        longest = max(row[2] for row in rounds)
        print(
            f"{case}: {moved:,.0f} partitions, median {seconds:.2f} s, longest {longest:.2f} s, no fault {steady:.2f} s"
        )


if __name__ == "__main__":
    main()
