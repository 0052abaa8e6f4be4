"""One gateway in a folder, mostly under Kafka's own load tools."""

import contextlib
import os
import resource
import selectors
import time
from collections.abc import Iterator

from rig.clients import RECORDS_PER_MIB, TUNED, consumed_mib_per_second, number, produced_mib_per_second
from rig.clusters import Cluster, Gateways, Settings, Storage
from rig.report import percentile
from rig.session import Run, shape
from rig.sides import KAFKA, KAFKA_FSYNC
from rig.traces import verify
from testlib.kafka import wire

RECORDS_PER_GIB = 1024 * RECORDS_PER_MIB
INDEX_CACHE_SECONDS = 10  # for this long after repacking, a gateway may still read the WAL objects
# Otherwise a consumer that starts with its producer would begin three seconds behind.
JOIN_AT_ONCE: Settings = {"group.initial.rebalance.delay.ms": 0}


def run_tools(run: Run, label: str, cluster: Cluster, records: int, *commands: str) -> str:
    """Records their costs, and returns their output."""
    os.sync()  # no step pays for what another has left in the page cache
    with run.measured(cluster) as costs:
        output = run.java.run(*commands)
    run.record_costs(label, costs, records / RECORDS_PER_GIB, "GiB")
    return output


def produce_at_full_speed(run: Run, label: str, cluster: Cluster, partitions: int, mib: float, client: str) -> None:
    topic, records = cluster.new_topic(partitions), run.scaled(mib * RECORDS_PER_MIB)
    output = run_tools(run, label, cluster, records, run.java.producer_tool(cluster, topic, records, client))
    run.record(f"{label}: MiB/s", produced_mib_per_second(output))
    run.java.verify(cluster, topic, records)
    with cluster.connect() as connection:
        connection.call("DeleteTopics", 5, topic_names=[topic], timeout_ms=300_000)


def end_to_end(run: Run, cluster: Cluster, seconds: int) -> None:
    output = run.java.run(f"latency {cluster.address} {cluster.new_topic()} 2000 {run.scaled(2000 * seconds)}")
    for quantile in ("p50", "p99"):
        run.record(f"2,000 records/s: end-to-end {quantile} ms", number(rf"{quantile}=([\d.]+)", output))


@contextlib.contextmanager
def repacked(run: Run, cluster: Gateways, records: int) -> Iterator[None]:
    """Repacks everything. Fails unless the block then reads Parquet files, and no WAL objects."""

    def bytes_read() -> list[float]:
        return [cluster.metric(f'objects_bytes_total{{root="{root}",op="get"}}') for root in ("wal", "compacted")]

    cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    with run.measured(cluster) as costs:
        run.execute(cluster.program, "compact", "--now", "--quiet", "--deployment", cluster.deployment)
    costs["CPU s"] += sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - cpu
    run.record_costs("repacking", costs, records / RECORDS_PER_GIB, "GiB")
    time.sleep(INDEX_CACHE_SECONDS)
    before = bytes_read()
    yield
    wal, compacted = (now - earlier for now, earlier in zip(bytes_read(), before))
    if wal or not compacted:
        raise RuntimeError(f"the gateway read {wal:.0f} bytes of WAL objects and {compacted:.0f} of Parquet files")


@shape("folder", KAFKA, KAFKA_FSYNC)
def produce(run: Run) -> None:
    """Java's producer at full speed, with default and with tuned settings."""
    cluster = run.cluster(Storage.FOLDER)
    produce_at_full_speed(run, "default client", cluster, 4, 96, "")
    produce_at_full_speed(run, "tuned client", cluster, 4, 512, TUNED)
    run.record("MiB at start", cluster.mib_at_start)
    run.record("peak MiB while producing", cluster.memory_mib())


@shape("folder", KAFKA, KAFKA_FSYNC)
def folder_latency(run: Run) -> None:
    """End-to-end latency at 2,000 records/s."""
    end_to_end(run, run.cluster(Storage.FOLDER), 5)


@shape("folder", KAFKA, KAFKA_FSYNC)
def waiting(run: Run) -> None:
    """Producers that wait for each record of 200 bytes."""
    cluster = run.cluster(Storage.FOLDER)
    for producers in (1, 16):
        topic = cluster.new_topic(1)
        output = run.java.run(f"wait {cluster.address} {topic} {producers} {3 * run.scale}")
        run.record(f"{producers} waiting: records/s", number(r"rate=([\d.]+)", output))
        run.java.run(f"verify-waited {cluster.address} {topic} {number('records=([0-9]+)', output):.0f}")


@shape("folder", KAFKA)
def idle_consumers(run: Run) -> None:
    """The cost of the long polls of 1,000 consumers on an empty topic."""
    cluster, selector, polls = run.cluster(Storage.FOLDER), run.enter_context(selectors.DefaultSelector()), 0
    topic, responses = cluster.new_topic(), set()

    def store_calls() -> float:
        names = ("metadata_calls_total", "objects_calls_total")
        return sum(map(cluster.metric, names)) if isinstance(cluster, Gateways) else 0

    time.sleep(10 * run.scale)  # for the work that follows a start
    calls = store_calls()
    with run.measured(cluster) as costs:
        for index in range(run.scaled(1000)):
            topics = [{"topic": topic, "partitions": [{"partition": index % 4, "partition_max_bytes": 1 << 20}]}]
            body = wire.encode("FetchRequest", 12, {"max_wait_ms": 500, "min_bytes": 1, "topics": topics})
            connection = run.enter_context(cluster.connect())
            connection.send_raw(request := wire.frame(wire.request_header("Fetch", 12) + body))
            selector.register(connection.socket, selectors.EVENT_READ, (connection, request))
        end = time.monotonic() + run.scaled(5)
        while time.monotonic() < end:
            for key, _ in selector.select(60):
                connection, request = key.data
                responses.add(connection.receive_frame())
                connection.send_raw(request)
                polls += 1
    for frame in responses:
        if (found := wire.decode("FetchResponse", 12, frame[5:]).responses[0].partitions[0]).error_code:
            raise RuntimeError(f"a poll failed: {found}")
    run.record("CPU µs per poll", costs["CPU s"] * 1e6 / polls)
    if not run.side.is_kafka:
        run.record("store calls per 1,000 polls", (store_calls() - calls) * 1000 / polls)


@shape("folder", KAFKA)
def during_repacking(run: Run) -> None:
    """librdkafka's end-to-end latency at 2,000 records/s while a backlog is repacked.

    The backlog is written between a new gateway's first two repacking passes, which are ten seconds apart.
    """
    java, cluster, records = run.java, run.cluster(Storage.FOLDER), run.scaled(600 * RECORDS_PER_MIB)
    backlog, topic, seconds = cluster.new_topic(1), cluster.new_topic(), 2 + run.scaled(15)
    java.run(java.producer_tool(cluster, backlog, records, TUNED))
    os.sync()
    consumer = run.librdkafka.consume(cluster, [topic], 2000 * seconds, only=range(4))
    consumer.ready()
    producer = run.librdkafka.produce(cluster, {topic: 2000}, seconds, "enable.idempotence=true linger.ms=0")
    producer.ready()
    time.sleep(2)  # in which the producer gets its ID
    if isinstance(cluster, Gateways):
        before = cluster.metric(written := 'objects_bytes_total{root="compacted"')
        producer.lines()
        run.record("MiB repacked meanwhile", mib := (cluster.metric(written) - before) / 2**20)
        if not mib and run.scale >= 1 and "maintenance.enable" not in cluster.settings:
            raise RuntimeError("nothing was repacked during the measurement; raise --scale")
    verify(producer.rows(), received := consumer.rows())
    times = [row.milliseconds for row in received[4000:]]
    windows = (times[start : start + 10_000] for start in range(0, max(len(times) - 10_000, 0) + 1, 1000))
    run.record("p99 ms in the worst five seconds", max(percentile(window, 99) for window in windows))
    run.record("longest ms", max(times))
    java.verify(cluster, backlog, records)


@shape("folder", KAFKA)
def consume(run: Run) -> None:
    """Java's consumer at the tail, and catching up from WAL objects and from Parquet."""
    java, cluster = run.java, run.cluster(Storage.FOLDER, JOIN_AT_ONCE)
    topic, records = cluster.new_topic(), run.scaled(512 * RECORDS_PER_MIB)

    def read(label: str, *beside: str) -> None:
        output = run_tools(run, label, cluster, records, *beside, java.consumer_tool(cluster, topic, records))
        run.record(f"{label}: MiB/s", consumed_mib_per_second(output))

    read("produce and tail", java.producer_tool(cluster, topic, records, TUNED))
    read("catch-up")
    if isinstance(cluster, Gateways):
        with repacked(run, cluster, records):
            read("catch-up from Parquet")
    java.verify(cluster, topic, records)
    run.record("peak MiB while consuming", cluster.memory_mib())
