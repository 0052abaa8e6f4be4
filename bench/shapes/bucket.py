"""Other deployments on simulated S3 than the standard cluster."""

import itertools
import statistics
import time
from collections.abc import Callable

from rig.clients import RECORD_BYTES, RECORDS_PER_MIB, TUNED_FOR_S3, produced_mib_per_second
from rig.clusters import Cluster, Storage
from rig.session import Run, shape
from shapes.folder import JOIN_AT_ONCE, end_to_end, produce_at_full_speed, repacked, run_tools
from shapes.standard_writes import Caller, milliseconds, read_back
from testlib.common import wait_until
from testlib.kafka import group_members, producing, wire

UNSTAGED = "without staging"
METADATA = {"metadata in LMDB": Storage.LMDB, "metadata in PostgreSQL": Storage.STANDBY}


def produce_at(run: Run, cluster: Cluster, partitions: int, rate: int) -> None:
    """An idempotent librdkafka producer writes to the partitions in turn, after a first record to each."""
    caller, label = Caller(cluster, cluster.new_topic(partitions)), f"{rate} records/s to {partitions}"
    caller.write(range(partitions))
    with run.measured(cluster) as costs:
        for number, due in caller.schedule(rate, run.scaled(30)):
            caller.send(caller.topic, RECORD_BYTES, due, number % partitions)
        caller.wait()
    run.record(f"{label}: produce p50 ms", statistics.median(row.milliseconds for row in caller.rows()[partitions:]))
    run.record_costs(label, costs, costs["seconds"], "second")
    read_back(run, cluster, caller.rows())


@shape("bucket", UNSTAGED)
def staging(run: Run) -> None:
    """Two gateways on a local PostgreSQL with a synchronous standby, with staging and without."""
    stages = run.side.name != UNSTAGED
    cluster = run.gateways(Storage.STANDBY, variables={} if stages else {"LAKESTREAM_WRITER_STAGING": "false"})
    produce_at(run, cluster, 1, 20)
    produce_at(run, cluster, 300, 500)
    end_to_end(run, cluster, 30)
    produce_at_full_speed(run, "Java's default producer", cluster, 1, 240 if stages else 9, "")


@shape("bucket")
def bucket_latency(run: Run) -> None:
    """A gateway with nothing but a bucket: single calls, 500 records/s, and 90 idle seconds."""
    cluster, offsets = run.gateways(Storage.BUCKET), itertools.count()
    caller, connection = Caller(cluster, cluster.new_topic(1)), run.enter_context(cluster.connect())

    def commit() -> None:
        wait_until(lambda: group_members.commit(connection, "g", {(caller.topic, 0): next(offsets)}) == [0])

    calls: dict[str, Callable[[], None]] = {"produce": caller.write, "offset commit": commit}
    for label, call in calls.items():
        times = []
        for _ in range(run.scaled(12, 2)):
            time.sleep(0.13)  # so that the budget of PUTs delays none
            times.append(milliseconds(call))
        run.record(f"a single {label}: p50 ms", statistics.median(times[1:]))
    time.sleep(run.scaled(3))
    with run.measured(cluster) as costs:
        time.sleep(90 * run.scale)
    run.record_costs("idle", costs)
    produce_at(run, cluster, 4, 500)
    read_back(run, cluster, caller.rows())


@shape("bucket", *METADATA)
def bucket_bulk(run: Run) -> None:
    """Tuned producers at full speed on nothing but a bucket, beside other metadata stores."""
    cluster = run.gateways(METADATA.get(run.side.name, Storage.BUCKET), count=1)
    produce_at_full_speed(run, "32 partitions", cluster, 32, 600, TUNED_FOR_S3)
    client = "batch.size=1000000 linger.ms=50 buffer.memory=134217728 enable.idempotence=false"
    client += " max.in.flight.requests.per.connection=100"
    produce_at_full_speed(run, "100 requests in flight to one partition", cluster, 1, 256, client)


@shape("bucket")
def bucket_restart(run: Run) -> None:
    """A gateway with nothing but a bucket starts on an empty disk, with a million metadata records."""
    unlimited = {
        "LAKESTREAM_JOURNAL_PUT_BUDGET_PER_SECOND": "0",
        "LAKESTREAM_WRITER_INDEX_PUT_BUDGET_PER_SECOND": "1000000",
    }
    cluster = run.gateways(Storage.BUCKET, {"maintenance.enable": False}, variables=unlimited)
    cluster.bucket.state(delay_factor=0)
    topic, requests, batch = cluster.new_topic(1000), run.scaled(1000), wire.batch([b"x"])
    body = wire.encode("ProduceRequest", 8, producing.request(topic, dict.fromkeys(range(1000), batch)))
    with cluster.connect() as connection:
        for _ in range(requests):
            connection.send_body("Produce", 8, body)
            connection.receive_frame()
    run.record("index records", cluster.metric("writer_index_records_total"))
    cluster.remove(cluster.servers[0]).kill()
    cluster.bucket.state(delay_factor=1)
    with run.measured(cluster) as costs, wire.Connection(cluster.add().address) as connection:
        wait_until(lambda: not producing.produce(connection, topic, batch).error_code, 300)
    run.record("seconds until the first acknowledgement", costs["seconds"])
    run.record("heap MiB", cluster.memory_mib("RssAnon"))
    run.record_costs("start", costs)
    if cluster.ends(topic, 1000) != [requests + 1] + [requests] * 999:
        raise RuntimeError("a partition has a wrong end after the restart")


@shape("bucket")
def requests(run: Run) -> None:
    """Requests per GiB for producing and tailing, repacking, and reading Parquet, with the metadata in LMDB."""
    for mib in (10, 100):
        with run.gateways(Storage.LMDB, JOIN_AT_ONCE) as cluster:
            java, label, rate = run.java, f"produce and tail at {mib} MiB/s", mib * RECORDS_PER_MIB
            topic, records = cluster.new_topic(8), run.scaled(10 * rate)
            producer = java.producer_tool(cluster, topic, records, TUNED_FOR_S3, rate)
            output = run_tools(run, label, cluster, records, producer, java.consumer_tool(cluster, topic, records))
            run.record(f"{label}: MiB/s reached", produced_mib_per_second(output))
            if mib == 100:  # enough for files of about the size that a lasting load produces
                with repacked(run, cluster, records):
                    run_tools(run, "reading Parquet", cluster, records, java.consumer_tool(cluster, topic, records))
            java.verify(cluster, topic, records)
