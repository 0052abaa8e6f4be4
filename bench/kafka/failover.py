#!/usr/bin/env python3
"""Measures how long idempotent producers wait after a gateway with many active partitions is killed or drained.

The deployment is embedded. The time runs from the signal until the successor has acknowledged a new batch for every
partition of the victim. $LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import argparse
import contextlib
import signal
import statistics
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests/gateway"))
import harness
import producing
import wire

PRODUCER = 7
# In a version 8 response without errors, each partition takes this many bytes after the topic's name.
RESPONSE_HEADER, RESPONSE_PARTITION = 15, 36


def encoded(partitions: list[int], sequence: int) -> bytes:
    batches = dict.fromkeys(partitions, producing.numbered(PRODUCER, sequence))
    return bytes(wire.encode("ProduceRequest", 8, producing.request("t", batches)))


def produce(gateway: Any, body: bytes, count: int, sequence: int) -> None:
    """Repeats a request until all `count` partitions have stored it, each exactly once.

    The response is not decoded, because that takes Python longer than the gateway needs for the request.
    """
    expected = b"\0\0" + sequence.to_bytes(8, "big")  # no error, and the base offset
    starts = range(RESPONSE_HEADER + 4, RESPONSE_HEADER + count * RESPONSE_PARTITION, RESPONSE_PARTITION)
    with wire.Connection(gateway.address) as connection:

        def stored() -> bool:
            connection.send_body("Produce", 8, body)
            frame = connection.receive_frame()
            return all(frame[at : at + len(expected)] == expected for at in starts)

        harness.wait_until(stored, 60)


def measure(partitions: int, fault: signal.Signals, gateways: int) -> tuple[int, float, float]:
    """Returns how many partitions the victim led, and the seconds of a request to them without and with the fault."""
    with contextlib.ExitStack() as stack:
        victim = successor = stack.enter_context(harness.Gateway())
        if gateways > 1:
            successor = stack.enter_context(harness.Gateway(deployment=victim.deployment))
            producing.await_cluster([victim, successor])
        with wire.Connection(victim.address) as connection:
            producing.create_topic(connection, "t", partitions)
        led = [index for index, port in producing.leaders(successor, "t").items() if port == victim.port]
        bodies = [encoded(led, sequence) for sequence in range(3)]
        produce(victim, bodies[0], len(led), 0)
        start = time.monotonic()
        produce(victim, bodies[1], len(led), 1)
        signalled = time.monotonic()
        victim.process.send_signal(fault)
        if successor is victim:
            victim.process.wait()
            victim.start()
        produce(successor, bodies[2], len(led), 2)
        seconds = time.monotonic() - signalled
        if successor is not victim:
            victim.process.wait()
    return len(led), signalled - start, seconds


CASES = {"kill": (signal.SIGKILL, 2), "drain": (signal.SIGTERM, 2), "restart": (signal.SIGKILL, 1)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--case", choices=CASES, action="append", help="one of two gateways, or a restart of the only one"
    )
    parser.add_argument("--partitions", type=int, default=10_000)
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
