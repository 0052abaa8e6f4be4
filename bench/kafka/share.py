#!/usr/bin/env python3
"""Measures share groups on an embedded deployment. $LAKESTREAM names the command; $TMPDIR is the disk under test."""

import argparse
import contextlib
import json
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import load
from testlib import launcher
from testlib.common import cpu_seconds
from testlib.kafka import producing, wire
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import error_codes
from testlib.servers.apache_kafka import ApacheKafka

IDLE_GROUPS, IDLE_MEMBERS = 5, 200
HEARTBEAT_SECONDS = 5
BATCH = 500


def consume(driver: load.Driver, broker: load.Broker, topic: str, records: int, consumers: int) -> tuple[float, float]:
    """Returns a new group's records per second, and the broker's CPU microseconds per record."""
    group = f"g{time.time_ns()}"
    with sm.Admin(broker.address) as admin:
        assert admin.configure(group, sm.EARLIEST) == 0
        before = broker.cpu_seconds()
        output = driver.run(
            f"ShareConsumerPerformance --bootstrap-server {broker.address} --topic {topic} --group {group} "
            f"--num-records {records} --threads {consumers} --timeout 600000 --hide-header"
        )
        cpu = broker.cpu_seconds() - before
        lag = sum(p.lag for each in admin.share_offsets(group).topics for p in each.partitions)
    consumed, milliseconds = (load.number(rf"^\d{{4}}-(?:[^,]+, ){{{column}}}(\d+)", output) for column in (5, 6))
    assert consumed >= records and lag == 0, f"a lag of {lag} after:\n{output}"
    return records / milliseconds * 1000, cpu / records * 1e6


def throughput(options: argparse.Namespace) -> None:
    """Kafka's load tool drains four partitions of 1 KiB records. Its time includes joining, so heartbeats are short."""
    with contextlib.ExitStack() as stack:
        driver = stack.enter_context(
            contextlib.closing(load.Driver(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
        )
        gateway = stack.enter_context(launcher.Gateway(sm.SETTINGS | {"num.network.threads": None}))
        kafka = stack.enter_context(ApacheKafka(sm.SETTINGS, jvm=("-Xms1g", "-Xmx1g")))
        brokers = [load.Broker("Lakestream", gateway), load.Broker("Kafka", kafka)]
        topics = [broker.new_topic() for broker in brokers]
        for broker, topic in zip(brokers, topics, strict=True):
            driver.run(driver.produce(broker, topic, options.records, load.TUNED_CLIENT))
            consume(driver, broker, topic, options.records, 8)
        for consumers in (1, 8):
            results: list[list[tuple[float, float]]] = [[], []]
            for _ in range(options.rounds):
                for broker, topic, own in zip(brokers, topics, results, strict=True):
                    own.append(consume(driver, broker, topic, options.records, consumers))
            rates, cpus = ([statistics.median(each[i] for each in own) for own in results] for i in (0, 1))
            sides = [
                f"{broker.name} {rate:,.0f} records/s ({min(own)[0]:,.0f} to {max(own)[0]:,.0f}), {cpu:.1f} CPU µs each"
                for broker, rate, cpu, own in zip(brokers, rates, cpus, results, strict=True)
            ]
            print(f"{consumers} consumers: {'; '.join(sides)}; ratio {rates[0] / rates[1]:.2f}", flush=True)


class IdleShareConsumer:
    def __init__(self, connection: Any, group: str, topic_id: Any, _number: int) -> None:
        self.member = sm.Member(connection, group, "idle", topic_id)

    def heartbeat(self) -> None:
        self.member.partitions = self.member.share()

    def send_fetch(self) -> None:
        self.member.send_fetch(max_wait_ms=500)

    def receive(self) -> Any:
        return self.member.receive()


class IdleConsumer:
    def __init__(self, connection: Any, group: str, _topic_id: Any, number: int) -> None:
        self.connection, self.receive = connection, connection.receive
        self.fields: dict[str, Any] = {"group_id": group, "member_id": str(number), "topic_partitions": []}
        self.fields |= {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": ["idle"]}

    def heartbeat(self) -> None:
        response = sm.when_loaded(lambda: self.connection.call("ConsumerGroupHeartbeat", 1, **self.fields))
        assert response.error_code == 0, response
        self.fields["member_epoch"] = response.member_epoch
        self.fields |= response.assignment or {}

    def send_fetch(self) -> None:
        owned = [index for topic in self.fields["topic_partitions"] for index in topic["partitions"]]
        self.connection.send_fetch("idle", dict.fromkeys(owned, 0), max_wait_ms=500)


def store_calls(gateway: Any) -> float:
    counters = ("lakestream_metadata_calls_total", "lakestream_objects_calls_total")
    return float(sum(value for sample, value in gateway.metrics().items() if sample.startswith(counters)))


def measure_idle(name: str, kind: Callable[..., Any], seconds: float) -> None:
    with contextlib.ExitStack() as stack:
        gateway = stack.enter_context(launcher.Gateway())
        with wire.Connection(gateway.address) as connection:
            topic_id = producing.create_topic(connection, "idle", IDLE_MEMBERS)
        consumers = [
            kind(stack.enter_context(sm.Admin(gateway.address)), f"g{n % IDLE_GROUPS}", topic_id, n)
            for n in range(IDLE_GROUPS * IDLE_MEMBERS)
        ]

        def poll(seconds: float) -> int:
            """Returns the number of fetches."""
            fetches, start, beats = 0, time.monotonic(), 0
            while (elapsed := time.monotonic() - start) < seconds:
                if elapsed >= beats * HEARTBEAT_SECONDS:
                    beats += 1
                    for consumer in consumers:
                        consumer.heartbeat()
                for consumer in consumers:
                    consumer.send_fetch()
                for consumer in consumers:
                    assert not error_codes(response := consumer.receive()), response
                fetches += len(consumers)
            return fetches

        # The assignments settle within a few heartbeats.
        for _ in range(6):
            poll(0.1)
        calls, cpu, start = store_calls(gateway), cpu_seconds(gateway.process.pid), time.monotonic()
        fetches = poll(seconds)
        elapsed = time.monotonic() - start
        calls, cpu = store_calls(gateway) - calls, cpu_seconds(gateway.process.pid) - cpu
        rates = f"{calls / elapsed:.1f} store calls/s, {fetches / elapsed:,.0f} fetches/s, {cpu / elapsed:.2f} cores"
        print(f"{len(consumers):,} idle {name} consumers: {rates}", flush=True)


def idle(options: argparse.Namespace) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    measure_idle("share", IdleShareConsumer, options.seconds)
    measure_idle("ordinary", IdleConsumer, options.seconds)


def work_off(member: Any, records: int) -> None:
    """Accepts that many records. In every tenth response, it first releases every other one."""
    acknowledgements: list[tuple[int, ...]] = []
    responses = 0
    while records > 0:
        member.send_fetch(*acknowledgements, max_wait_ms=100, max_records=BATCH)
        # Not member.receive(), which would decode every record.
        response = member.connection.receive()
        member.epoch, acknowledgements, responses = member.epoch + 1, [], responses + 1
        assert not error_codes(response), response
        for partition in sm.partitions_of(response).values():
            assert partition.acknowledge_error_code == 0, partition
            for run in partition.acquired_records:
                count = run.last_offset - run.first_offset + 1
                mixed = responses % 10 == 0 and run.delivery_count == 1
                types = [sm.RELEASE if i % 2 else sm.ACCEPT for i in range(count)] if mixed else [sm.ACCEPT]
                acknowledgements.append((run.first_offset, run.last_offset, *types))
                records -= count - types.count(sm.RELEASE)
        if responses % 500 == 0:
            member.share()
    assert member.acknowledge(*acknowledgements) == 0


def growth(options: argparse.Namespace) -> None:
    """The log is trimmed after each tenth, so that what remains is the group's."""
    with launcher.Gateway({"log.retention.check.interval.ms": 1000}) as gateway, sm.Admin(gateway.address) as admin:
        topic_id = producing.create_topic(admin, "growth")
        assert admin.configure("g", sm.EARLIEST) == 0
        member = sm.Member(admin, "g", "growth", topic_id).join()
        batch, batches = wire.batch([b"x"] * BATCH), options.acknowledgements // 10 // BATCH
        for tenth in range(1, 11):
            for _ in range(batches):
                assert producing.produce(admin, "growth", batch).error_code == 0
            member.share()
            work_off(member, batches * BATCH)
            done = tenth * batches * BATCH
            assert admin.progress("g", "growth") == (done, 0) and admin.delete_records("growth", done) == (0, done)
            listed = gateway.run("inspect", "meta", "--keys", "", "--json").stdout.splitlines()
            sizes = {record["key"]: len(record["key"]) + record["value_size"] for record in map(json.loads, listed)}
            own = [size for key, size in sizes.items() if "share" in key]
            print(
                f"{done:,} acknowledgements: heap {gateway.memory_mib('RssAnon'):.0f} MiB; "
                f"the group's metadata {len(own)} keys, {sum(own):,} B; "
                f"all {len(sizes):,} keys, {sum(sizes.values()):,} B; "
                f"{cpu_seconds(gateway.process.pid):.1f} CPU s",
                flush=True,
            )


def replay(options: argparse.Namespace) -> None:
    """The same records ten times, so the log and the cache do not grow. But each reset also frees the group's state."""
    with launcher.Gateway() as gateway, sm.Admin(gateway.address) as admin:
        topic_id = producing.create_topic(admin, "replay")
        batch, batches = wire.batch([b"x"] * BATCH), options.acknowledgements // 10 // BATCH
        for _ in range(batches):
            assert producing.produce(admin, "replay", batch).error_code == 0
        heap = []
        for _ in range(10):
            assert not error_codes(admin.reset("g", "replay", {0: 0}))
            member = sm.Member(admin, "g", "replay", topic_id).join()
            work_off(member, batches * BATCH)
            assert admin.progress("g", "replay") == (batches * BATCH, 0)
            heap.append(f"{gateway.memory_mib('RssAnon'):.1f}")
            member.leave()
        print(f"heap after each pass over {batches * BATCH:,} records: {', '.join(heap)} MiB", flush=True)


def main() -> None:
    shapes = {shape.__name__: shape for shape in (throughput, idle, growth, replay)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", help=f"of {', '.join(shapes)} (default: all)")
    parser.add_argument("--rounds", type=int, default=5, help="for throughput")
    parser.add_argument("--records", type=int, default=400_000, help="for throughput")
    parser.add_argument("--seconds", type=float, default=30, help="for idle")
    parser.add_argument("--acknowledgements", type=int, default=10_000_000, help="for growth and replay")
    options = parser.parse_args()
    if unknown := set(options.shapes) - shapes.keys():
        sys.exit(f"unknown shapes: {', '.join(sorted(unknown))}")
    for name in options.shapes or shapes:
        shapes[name](options)


if __name__ == "__main__":
    main()
