#!/usr/bin/env python3
"""Measures consumer groups on an embedded deployment: commits, memory under churn and failover.

$LAKESTREAM names the command; $TMPDIR is the disk under test.
"""

import contextlib
import statistics
import time
from collections.abc import Iterable
from typing import Any

from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import wire

TOPICS, PARTITIONS = 10, 1000


def encoded(group: str, offsets: dict[tuple[str, int], int]) -> bytes:
    return bytes(wire.encode("OffsetCommitRequest", 8, gm.commit_fields(group, offsets)))


def commit_all(address: str, bodies: list[bytes], window: int) -> float:
    """Returns the seconds that the commits take with `window` in flight. They are checked afterward."""
    frames = []
    with wire.Connection(address) as connection:
        start = time.monotonic()
        for sent, body in enumerate(bodies):
            if sent >= window:
                frames.append(connection.receive_frame())
            connection.send_body("OffsetCommit", 8, body)
        frames += [connection.receive_frame() for _ in range(len(bodies) - len(frames))]
        seconds = time.monotonic() - start
    for body in {frame[5:] for frame in frames}:
        assert not any(gm.errors(wire.decode("OffsetCommitResponse", 8, body)))
    return seconds


def commits(gateway: Any) -> None:
    everything = [(f"t{topic}", partition) for topic in range(TOPICS) for partition in range(PARTITIONS)]

    def measure(name: str, requests: Iterable[tuple[str, list[tuple[str, int]]]], window: int) -> None:
        bodies = [encoded(group, dict.fromkeys(keys, n)) for n, (group, keys) in enumerate(requests)]
        counter = "lakestream_gateway_group_writes_total"
        before = gateway.metrics()[counter]
        seconds = commit_all(gateway.address, bodies, window)
        writes = (gateway.metrics()[counter] - before) / len(bodies)
        print(f"{name}: {len(bodies) / seconds:,.0f} commits/s, {writes:.2f} writes each", flush=True)

    measure("10 partitions, one commit at a time", [("small", everything[:10])] * 1000, 1)
    measure("10,000 partitions, one commit at a time", [("large", everything)] * 20, 1)
    measure("100 of those 10,000, one commit at a time", [("large", everything[:100])] * 500, 1)
    measure("1,000 groups, 100 commits in flight", [(f"g{n % 1000}", everything[:4]) for n in range(20_000)], 100)


def churn(gateway: Any) -> None:
    template = encoded("G" * 8, {("t0", partition): 1 for partition in range(10)})
    resident = []
    for batch in range(3):
        bodies = [template.replace(b"G" * 8, b"%d%07d" % (batch, n)) for n in range(10_000)]
        commit_all(gateway.address, bodies, 100)
        wait_until(lambda: gateway.metrics()["lakestream_gateway_groups_active"] == 0, 60)
        resident.append(f"{gateway.memory_mib('RssAnon'):.0f}")
    print("heap after each 10,000 new groups:", ", ".join(resident), "MiB", flush=True)


def commit_through(address: str) -> int | None:
    """Returns the port of the coordinator that accepted a commit."""
    with contextlib.suppress(OSError), wire.Connection(address) as connection:
        found = connection.call("FindCoordinator", 3, key="large")
        with wire.Connection(f"{found.host}:{found.port}") as coordinator:
            if gm.commit(coordinator, "large", {("t0", 0): time.time_ns()}) == [0]:
                return int(found.port)
    return None


def failover(gateways: list[Any]) -> None:
    for name in ("kill", "terminate"):
        seconds = []
        for _ in range(5):
            wait_until(lambda: all(g.metrics()["lakestream_gateway_group_slots"] > 0 for g in gateways))
            port = wait_until(lambda: commit_through(gateways[0].address))
            old, new = gateways if gateways[0].port == port else reversed(gateways)
            start = time.monotonic()
            getattr(old.process, name)()
            wait_until(lambda new=new: commit_through(new.address) == new.port)
            seconds.append(time.monotonic() - start)
            old.process.wait()
            old.start()
        print(f"{name} to the next commit: median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s")


def main() -> None:
    with launcher.Gateway() as first:
        with wire.Connection(first.address) as connection:
            topics = [{"name": f"t{n}", "num_partitions": PARTITIONS, "replication_factor": 1} for n in range(TOPICS)]
            assert not any(t.error_code for t in connection.call("CreateTopics", 7, topics=topics).topics)
        commits(first)
        churn(first)
        with launcher.Gateway(deployment=first.deployment) as second:
            failover([first, second])


if __name__ == "__main__":
    main()
