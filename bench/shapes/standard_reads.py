"""Readers of a backlog on the standard cluster. Maintenance is off, so that its requests do not count."""

import statistics
import time

from rig.clients import TUNED_FOR_S3, Client, number
from rig.clusters import Cluster, Gateways
from rig.session import Run, shape
from rig.sides import KAFKA
from rig.traces import Row, mib, verify
from shapes.standard_load import SECONDS, StandardLoad, stop_all
from testlib.kafka import share_members

BACKLOG_SECONDS = 180
READ_SECONDS = 60  # after which a reader is stopped, and reports how far it got
UNSTAGED = {"lakestream.staging": "false"}


def read_backlog(
    run: Run, label: str, cluster: Cluster, client: Client, topics: list[str], sent: list[Row], repeatable: list[Row]
) -> None:
    """One new group reads each topic, through gateways with empty caches."""
    wanted = [[row for row in sent if row.topic == topic] for topic in topics]
    cluster.empty_caches()
    with run.measured(cluster) as costs:
        jobs = [client.consume(cluster, [topic], len(rows)) for topic, rows in zip(topics, wanted)]
        began = min(job.ready() for job in jobs)
        stop_all(jobs, READ_SECONDS)
        stopped = time.monotonic()
    received: list[Row] = []
    for job, rows in zip(jobs, wanted):
        verify(rows, got := job.rows(), complete=False, repeatable=repeatable)
        received += got
    share = len({row.identity for row in received}) / sum(map(len, wanted))
    ended = max(row.done for row in received) if share == 1 else stopped
    run.record(f"{label}: share of the backlog read", share)
    run.record(f"{label}: MiB/s", mib(received) / (ended - began))
    run.record_costs(label, costs, mib(received), "MiB")
    if isinstance(cluster, Gateways):
        run.record(f"{label}: storage errors", cluster.metric("gateway_fetch_errors_total"))
        run.record(f"{label}: peak MiB of a gateway", cluster.memory_mib())


@shape("standard", KAFKA)
def catch_up(run: Run) -> None:
    """Consumers read three minutes of the standard load, which was staged."""
    cluster = run.cluster(maintenance=False)
    with run.measured(cluster) as costs:
        load = StandardLoad(run, cluster, run.scaled(BACKLOG_SECONDS), tailed=False)
        sent, repeatable = load.sent()
    run.record_costs("writing", costs, mib(sent), "MiB")
    if isinstance(cluster, Gateways):
        run.record("writing: MiB staged per MiB", cluster.metric("writer_staged_bytes_total") / 2**20 / mib(sent))
        run.record("writing: index records per MiB", cluster.metric("writer_index_records_total") / mib(sent))
    # A read is much shorter than writing its backlog, and the first one also warms up the JVMs.
    for read in (1, 2, 3):
        read_backlog(run, f"Java, earlier read {read}", cluster, run.java, [load.topics[300]], sent, repeatable)
    for client, partitions in ((run.java, 300), (run.librdkafka, 300), (run.librdkafka, 30), (run.librdkafka, 1)):
        label = f"{client.name}, topic of {partitions}"
        read_backlog(run, label, cluster, client, [load.topics[partitions]], sent, repeatable)


def write_objects(run: Run, cluster: Cluster) -> tuple[str, list[Row]]:
    """Ten times the standard rate to 300 partitions, in ordinary objects. Default batches would not reach it."""
    topic, settings = cluster.new_topic(300, UNSTAGED), "linger.ms=100 batch.size=262144 buffer.memory=268435456"
    return topic, run.java.produce(cluster, {topic: 10_000}, run.scaled(SECONDS), settings).rows()


@shape("standard", KAFKA)
def catch_up_objects(run: Run) -> None:
    """Consumers read 300 partitions that got 10 MiB/s without staging."""
    cluster = run.cluster(maintenance=False)
    topic, sent = write_objects(run, cluster)
    for client in (run.java, run.librdkafka):
        read_backlog(run, client.name, cluster, client, [topic], sent, [])


def write_repacked(run: Run, cluster: Cluster) -> dict[int, tuple[str, list[Row]]]:
    """A topic and its records for each number of partitions. The widest needs several turns for most partitions."""
    jobs = {}
    for partitions, seconds, batch in ((1, 10, 10**6), (12, 10, 10**6), (300, 24, 2**17)):
        topic = cluster.new_topic(partitions, UNSTAGED)
        settings = f"{TUNED_FOR_S3} batch.size={batch}"
        job = run.java.produce(cluster, {topic: run.scaled(10_000)}, seconds if run.scale >= 0.1 else 1, settings, 4096)
        jobs[partitions] = topic, job
    topics = {partitions: (topic, job.rows()) for partitions, (topic, job) in jobs.items()}
    if isinstance(cluster, Gateways):
        cluster.age_index()
        run.execute(cluster.program, "compact", "--now", "--deployment", cluster.deployment)
    return topics


@shape("standard", KAFKA)
def replay(run: Run) -> None:
    """Consumers read repacked topics: 390 MiB in one partition and in 12, and 940 MiB in 300."""
    cluster = run.cluster(maintenance=False)
    topics = write_repacked(run, cluster)
    topic, sent = topics[12]
    read_backlog(run, "Java, earlier read", cluster, run.java, [topic], sent, [])
    for client in (run.java, run.librdkafka):
        for partitions, (topic, sent) in topics.items():
            read_backlog(run, f"{client.name}, topic of {partitions}", cluster, client, [topic], sent, [])


@shape("standard", KAFKA)
def small_groups(run: Run) -> None:
    """Thirty groups each catch up on one small topic that was written beside the standard load."""
    cluster, seconds = run.cluster(maintenance=False), run.scaled(BACKLOG_SECONDS)
    topics = [cluster.new_topic(1) for _ in range(30)]
    load = StandardLoad(run, cluster, seconds, tailed=False)
    sent = run.java.produce(cluster, dict.fromkeys(topics, 10), seconds).rows()
    load.sent()
    read_backlog(run, "30 groups", cluster, run.java, topics, sent, [])


@shape("standard", KAFKA)
def live_beside_backlog(run: Run) -> None:
    """A Java application handles 35 records a second, of a backlog of 120 MB and of a topic that gets 20 a second."""
    cluster, seconds = run.cluster(count=3, maintenance=False), run.scaled(BACKLOG_SECONDS, 10)
    backlog, live = cluster.new_topic(12), cluster.new_topic(1)
    sent = run.java.produce(cluster, {backlog: 400}, run.scaled(SECONDS), size=10_000).rows()
    producer = run.java.produce(cluster, {live: 20}, seconds + 15, size=200)
    time.sleep(10)
    application = run.java.process_slowly(cluster, [backlog, live], 35)
    application.stop_at(until := application.ready() + seconds)
    verify(sent + producer.rows(), received := application.rows(), complete=False)
    for name, topic in (("live topic", live), ("backlog", backlog)):
        run.record(f"records of the {name}", sum(row.topic == topic and row.done < until for row in received))


@shape("standard")
def share_catch_up(run: Run) -> None:
    """A share group and a consumer each read 300 partitions that got a third of 3 MB/s for three minutes."""
    cluster, seconds = run.gateways(settings=share_members.SETTINGS, maintenance=False), run.scaled(BACKLOG_SECONDS)
    topic, other = cluster.new_topic(300), cluster.new_topic(30)
    sent = [row for row in run.java.produce(cluster, {topic: 1000, other: 2000}, seconds).rows() if row.topic == topic]
    read_backlog(run, "consumer", cluster, run.java, [topic], sent, [])
    cluster.empty_caches()
    admin = run.enter_context(share_members.Admin(cluster.servers[0].address))
    if error := admin.configure(topic, share_members.EARLIEST):
        raise RuntimeError(f"configuring the group failed with the error code {error}")
    with run.measured(cluster) as costs:
        output = run.java.run(
            f"ShareConsumerPerformance --bootstrap-server {cluster.address} --topic {topic} --group {topic} "
            f"--num-records {len(sent)} --timeout 120000 --hide-header"
        )
    if number(r"^\d{4}-(?:[^,]+, ){5}(\d+)", output) < len(sent):
        raise RuntimeError(f"the share group did not get all {len(sent)} records:\n{output}")
    run.record("share group: MiB/s", mib(sent) / costs["seconds"])
    run.record_costs("share group", costs, mib(sent), "MiB")


@shape("standard", KAFKA)
def search(run: Run) -> None:
    """Java finds the offsets of one minute ago in 300 partitions, after three minutes of the standard load."""
    cluster = run.cluster(maintenance=False)
    load = StandardLoad(run, cluster, run.scaled(BACKLOG_SECONDS), tailed=False)
    sent = sorted(row for row in load.sent()[0] if row.topic == load.topics[300])
    timestamp = sorted(row.timestamp for row in sent)[len(sent) * 2 // 3]
    if isinstance(cluster, Gateways):
        run.record("objects written", cluster.metric("writer_objects_total"))
    cluster.empty_caches()
    with run.measured(cluster) as costs:
        job = run.java.search(cluster, load.topics[300], timestamp)
        found = [list(map(int, line.split()[1:])) for line in job.lines()]
    expected = {row.partition: row.offset for row in reversed(sent) if row.timestamp >= timestamp}
    if wrong := [(index, offset) for index, offset, _ in found if offset != expected.get(index, -1)]:
        raise RuntimeError(f"the search returned wrong offsets for these partitions: {wrong}")
    run.record("partitions found before the client's timeout", len(found))
    run.record("seconds", (found[0][2] / 1e9 if found else time.monotonic()) - job.ready())
    run.record_costs("search", costs)


@shape("standard", KAFKA)
def lagging_readers(run: Run) -> None:
    """A tail's latency, alone and while 20 consumers catch up through its gateway.

    The tail's topic is not staged and is written in the other zone, so each of its records needs a GET.
    """
    cluster, seconds = run.cluster(maintenance=False, zones="ab"), run.scaled(SECONDS, 2)
    backlog, stored = write_objects(run, cluster)
    shares = [[row for row in stored if row.partition % 20 == index] for index in range(20)]
    cluster.empty_caches()
    topic, zone = cluster.new_topic(1, UNSTAGED), "client.id=%s,lakestream_az=%s"
    tail = run.librdkafka.consume(cluster, [topic], 2 * seconds * 10, zone % ("tail", "b"), only=[0])
    tail.ready()
    producer = run.librdkafka.produce(cluster, {topic: 10}, 2 * seconds, zone % ("writer", "a"))
    began = producer.ready() + seconds
    time.sleep(max(began - time.monotonic(), 0))
    with run.measured(cluster) as costs:
        readers = [
            run.java.consume(cluster, [backlog], len(rows), zone % (index, "b"), only=range(index, 300, 20))
            for index, rows in enumerate(shares)
        ]
        stop_all(readers, seconds)
    verify(sent := producer.rows(), received := tail.rows(), repeatable=sent)
    verify(stored, read := [row for reader in readers for row in reader.rows()], complete=False)
    acknowledged, medians = {row.identity: row.done for row in sent}, []
    for label, start, end in (("alone", 0, began), ("beside the readers", began, began + max(costs["seconds"], 1))):
        rows = [row for row in received if start <= row.due < end]
        medians.append(statistics.median(1000 * (row.done - acknowledged[row.identity]) for row in rows))
        run.record(f"tail {label}: end-to-end p50 ms", statistics.median(row.milliseconds for row in rows))
        run.record(f"tail {label}: p50 ms after the acknowledgement", medians[-1])
    if not run.side.is_kafka:  # whose consumer gets a record together with the acknowledgement
        run.record("tail: that time beside the readers, as a ratio", medians[1] / medians[0])
    run.record("readers: MiB/s", mib(read) / costs["seconds"])
    run.record_costs("readers", costs, mib(read), "MiB")
