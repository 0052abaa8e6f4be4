"""One gateway with a company's partitions, on PostgreSQL and a bucket without delays.

Topics have ten partitions, and one in five is written, at uneven rates and in batches of 2 KB. A group tails every ten
topics, and a scraper reads the metrics.
"""

import collections
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from rig.clusters import Costs
from rig.session import Run, shape
from testlib.common import wait_until
from testlib.kafka import group_members, kafka_calls, wire

BATCH_BYTES = 2000
BATCHES_PER_PARTITION_SECOND = 0.075
REQUESTS_PER_SECOND = 10
SECONDS_PER_MONTH = 2.63e6


def usd(costs: Costs) -> float:
    return costs["GETs"] * 4e-7 + costs["PUTs"] * 5e-6


class Company:
    def __init__(self, run: Run, topics: int) -> None:
        self.run, self.cluster = run, run.gateways(count=1)
        self.cluster.link.state(round_trip_ms=0)
        self.cluster.bucket.state(delay_factor=0)
        self.topics = [self.cluster.new_topic(10) for _ in range(topics)]
        self.label = f"{len(self.topics) * 10:,} partitions"
        self.running = True
        self.consumed = 0
        self.lock = threading.Lock()
        self.write_to_all()

    def client(self) -> Any:
        return kafka_calls.Client(self.cluster.address, timeout=300)

    def write_to_all(self) -> None:
        with self.client() as client:
            for topic in self.topics:
                client.produce(topic, [b"record"], range(10))

    def tail(self, topics: list[str]) -> None:
        """Like a default consumer, with a fetch session and a commit every five seconds."""
        changed = {(topic, index): 1 for topic in topics for index in range(10)}
        uncommitted, committed_at, session = dict(changed), 0.0, 0
        with self.cluster.connect() as connection:
            for epoch in itertools.takewhile(lambda _: self.running, itertools.count()):
                wanted = collections.defaultdict(list)
                for (topic, index), offset in changed.items():
                    wanted[topic].append({"partition": index, "fetch_offset": offset, "partition_max_bytes": 1 << 20})
                fields: dict[str, Any] = {
                    "topics": [{"topic": topic, "partitions": each} for topic, each in wanted.items()]
                }
                fields |= {"session_id": session, "session_epoch": epoch, "max_wait_ms": 500, "min_bytes": 1}
                response = connection.call("Fetch", 12, **fields)
                if response.error_code:
                    raise RuntimeError(f"Fetch failed with the error code {response.error_code}")
                found = [(topic.topic, one) for topic in response.responses for one in topic.partitions if one.records]
                session, changed = response.session_id, {}
                for topic, one in found:
                    offsets = kafka_calls.offsets_of(one)
                    changed[topic, one.partition_index] = offsets[-1] + 1
                    with self.lock:
                        self.consumed += len(offsets)
                uncommitted |= changed
                if uncommitted and time.monotonic() > committed_at + 5:
                    group_members.commit(connection, f"group-{topics[0]}", uncommitted)
                    uncommitted, committed_at = {}, time.monotonic()

    def scrape(self) -> None:
        for second in itertools.takewhile(lambda _: self.running, itertools.count()):
            if second % 15 == 0:
                self.cluster.servers[0].get("/metrics")
            time.sleep(1)

    def produce(self, seconds: float) -> int:
        """The rate of the n-th written partition is proportional to n to the power of -0.7. Returns the batches."""
        chance = random.Random(1)
        written = [(topic, index) for topic in self.topics[::5] for index in range(10)]
        weights = list(itertools.accumulate(rank**-0.7 for rank in range(1, len(written) + 1)))
        per_request = max(round(len(self.topics) * 10 * BATCHES_PER_PARTITION_SECOND / REQUESTS_PER_SECOND), 1)
        batch, batches, began = wire.batch([chance.randbytes(BATCH_BYTES)]), 0, time.monotonic()
        with self.cluster.connect() as connection:
            for turn in range(int(seconds * REQUESTS_PER_SECOND)):
                time.sleep(max(0, began + turn / REQUESTS_PER_SECOND - time.monotonic()))
                data = collections.defaultdict(list)
                for topic, index in set(chance.choices(written, cum_weights=weights, k=per_request)):
                    data[topic].append({"index": index, "records": batch})
                    batches += 1
                topics = [{"name": topic, "partition_data": each} for topic, each in data.items()]
                response = connection.call("Produce", 9, acks=-1, timeout_ms=60_000, topic_data=topics)
                if any(errors := {one.error_code for each in response.responses for one in each.partition_responses}):
                    raise RuntimeError(f"Produce failed with the error codes {errors}")
        return batches

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        with self.run.measured(self.cluster) as costs:
            yield
        self.run.record_costs(f"{self.label}, {name}", costs, costs["seconds"] / 60, "minute")
        self.run.record(f"{self.label}, {name}: USD a month", usd(costs) * SECONDS_PER_MONTH / costs["seconds"])
        self.run.record(f"{self.label}, {name}: peak MiB", self.cluster.memory_mib())

    def sweep(self, files_per_partition: int, payload_bytes: int = 0) -> Costs:
        """Makes the index records a day older, as a run is too short for a sweep to become due."""
        cluster = self.cluster

        def is_done() -> bool:
            time.sleep(self.run.scaled(5))
            files, repacked = (cluster.metric(f"compaction_{name}_total") for name in ("files", "payload_bytes"))
            return files >= files_per_partition * 10 * len(self.topics) and repacked >= payload_bytes

        cluster.remove(cluster.servers[0]).stop()
        cluster.age_index()
        cluster.add()
        with self.run.measured(cluster) as costs:
            wait_until(is_done, 1800)
        return costs

    def restart(self, stored: str) -> None:
        self.cluster.remove(self.cluster.servers[0]).stop()
        with self.run.measured(self.cluster) as costs:
            gateway = self.cluster.add()
            for _ in range(self.run.scaled(20)):
                gateway.get("/metrics")
                time.sleep(1)
        self.run.record_costs(f"{self.label}, {stored}", costs)


def companies(run: Run) -> Iterator[Company]:
    for topics in sorted({run.scaled(100), run.scaled(1000)}):
        with (lake := Company(run, topics)).cluster:
            yield lake


@shape("size")
def company(run: Run) -> None:
    """The costs of 1,000 and 10,000 partitions: idle, busy, and in one sweep."""
    seconds = run.scaled(300)  # the interval of backups
    for lake in companies(run):
        with ThreadPoolExecutor(len(lake.topics) // 10 + 2) as pool:
            try:
                tasks = [pool.submit(lake.tail, lake.topics[i : i + 10]) for i in range(0, len(lake.topics), 10)]
                tasks.append(pool.submit(lake.scrape))
                time.sleep(run.scaled(90))  # the first backup, and the first visit of each log
                with lake.phase("idle"):
                    time.sleep(seconds)
                with lake.phase("busy"):
                    batches = lake.produce(seconds)
                wait_until(lambda: lake.consumed == batches or any(task.done() for task in tasks), 120)  # noqa: B023
            finally:
                lake.running = False
        for task in tasks:
            task.result()
        run.record(f"{lake.label}, busy: MB/s", batches * BATCH_BYTES / seconds / 1e6)
        costs, repacked = lake.sweep(1, batches * BATCH_BYTES), lake.cluster.metric("compaction_payload_bytes_total")
        read = costs["MiB from the bucket"] * 2**20 + lake.cluster.metric("compaction_scratch_bytes_total")
        run.record_costs(f"{lake.label}, sweep", costs | {"USD": usd(costs), "bytes read per byte": read / repacked})


@shape("size")
def start(run: Run) -> None:
    """The first 20 seconds of a gateway with idle partitions, groups and deleted topics."""
    for lake in companies(run):
        lake.restart("records that await repacking")
        with lake.client() as client:
            for topic in lake.topics:
                week = [{"name": "retention.ms", "value": "604800000"}]
                resource = {"resource_type": kafka_calls.TOPIC, "resource_name": topic, "configs": week}
                if error := client.call("AlterConfigs", 2, resources=[resource]).responses[0].error_code:
                    raise RuntimeError(f"AlterConfigs failed with the error code {error}")
        lake.write_to_all()
        lake.write_to_all()
        lake.sweep(2)  # the last entry gets a file of its own
        lake.restart("Parquet files that expire")
        with lake.client() as client:
            for number, topic in enumerate(lake.topics * 5):
                commit = client, f"group-{number}", {(topic, index): 1 for index in range(10)}
                wait_until(lambda commit=commit: not any(group_members.commit(*commit)))
        lake.restart("idle groups too")
        with lake.client() as client:
            if any(client.create(f"old-{topic}").error_code or client.delete(f"old-{topic}") for topic in lake.topics):
                raise RuntimeError("a topic could not be created and deleted")
        lake.restart("deleted topics too")
        if any(lake.cluster.ends(topic, 10) != [3] * 10 for topic in lake.topics):
            raise RuntimeError("a partition does not have its three records")
