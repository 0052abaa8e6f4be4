"""Mirrors, share groups and churn, in a folder."""

import os
import subprocess
import time

from rig.clients import RECORD_BYTES, RECORDS_PER_MIB, TUNED, number
from rig.clusters import Cluster, Storage, cpu_seconds, environment
from rig.session import Run, shape
from rig.sides import KAFKA
from shapes.folder import JOIN_AT_ONCE, RECORDS_PER_GIB
from testlib.common import wait_until
from testlib.kafka import share_members
from testlib.servers.apache_kafka import java_command
from testlib.servers.brokers import background

import confluent_kafka

MIRROR_MAKER = "MirrorMaker 2"


def mirror_maker(run: Run, source: Cluster, lake: Cluster, topic: str) -> list[str]:
    """With larger batches than its defaults, which makes it faster."""
    file = run.folder / "mirror.properties"
    file.write_text(f"""clusters = kafka, lake
        kafka.bootstrap.servers = {source.address}
        lake.bootstrap.servers = {lake.address}
        kafka->lake.enabled = true
        topics = {topic}
        tasks.max = 2
        replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
        kafka.consumer.isolation.level = read_committed
        lake.producer.batch.size = 524288
        emit.heartbeats.enabled = false
        sync.topic.acls.enabled = false
        offset-syncs.topic.replication.factor = -1
    """)
    main = "org.apache.kafka.connect.mirror.MirrorMaker"
    return list(java_command(main, file, jars="kafka-apps", jvm=("-Xmx1g",), level="ERROR"))


@shape("features", MIRROR_MAKER)
def mirror(run: Run) -> None:
    """`lakestream mirror` copies 8 partitions from Kafka, beside MirrorMaker 2.

    The first quarter does not count, since a JVM warms up in it. Repacking is off, because the slower tool would be
    charged with more of it.
    """
    source, lake = run.kafka(), run.gateways(Storage.FOLDER, maintenance=False)
    topic, records = source.new_topic(8), run.scaled(RECORDS_PER_GIB)
    run.java.run(run.java.producer_tool(source, topic, records, "batch.size=1000000 linger.ms=50"))
    os.sync()
    command = [lake.program, "mirror", "run", source.address, "--topics", topic, "--gateway", lake.address]
    command += ["--deployment", lake.deployment, "--quiet"]
    if run.side.name == MIRROR_MAKER:
        command = mirror_maker(run, source, lake, topic)
    samples: list[tuple[float, float, float]] = []
    with background(command, stdout=subprocess.DEVNULL, env=environment()) as copier:

        def is_copied() -> bool:
            if copier.poll() is not None:
                raise RuntimeError(f"the copier exited with status {copier.returncode}")
            copied = sum(max(end, 0) for end in lake.ends(topic, 8))
            if copied <= records // 4:
                samples.clear()
            samples.append((copied, time.monotonic(), cpu_seconds(copier.pid) + lake.counters()["CPU s"]))
            return copied >= records

        samples.append((0, time.monotonic(), lake.counters()["CPU s"]))
        wait_until(is_copied, 3600)
    count, seconds, cpu = (last - first for first, last in zip(samples[0], samples[-1]))
    run.record("MiB/s", count / RECORDS_PER_MIB / seconds)
    run.record("CPU s per GiB, with the gateway's", cpu * RECORDS_PER_GIB / count)
    run.java.verify(lake, topic, records)


@shape("features", KAFKA)
def share_groups(run: Run) -> None:
    """Kafka's load tool drains four partitions as a share group. Its time includes joining, so heartbeats are short."""
    cluster = run.cluster(Storage.FOLDER, share_members.SETTINGS)
    topic, records = cluster.new_topic(), run.scaled(400_000)
    run.java.run(run.java.producer_tool(cluster, topic, records, TUNED))
    admin = run.enter_context(share_members.Admin(cluster.address))
    for consumers in (1, 8):
        if error := admin.configure(group := f"{topic}-{consumers}", share_members.EARLIEST):
            raise RuntimeError(f"configuring the group failed with the error code {error}")
        with run.measured(cluster) as costs:
            output = run.java.run(
                f"ShareConsumerPerformance --bootstrap-server {cluster.address} --topic {topic} --group {group} "
                f"--num-records {records} --threads {consumers} --timeout 600000 --hide-header"
            )
        lag = sum(max(partition.lag, 0) for each in admin.share_offsets(group).topics for partition in each.partitions)
        consumed, milliseconds = (number(rf"^\d{{4}}-(?:[^,]+, ){{{column}}}(\d+)", output) for column in (5, 6))
        if consumed < records or lag:
            raise RuntimeError(f"the group has a lag of {lag} after:\n{output}")
        run.record(f"group of {consumers}: records/s", records / milliseconds * 1000)
        run.record(f"group of {consumers}: CPU µs per record", costs["CPU s"] / records * 1e6)


def churn(cluster: Cluster, lasting: str, protocol: str) -> None:
    """A new producer writes to a new topic and a lasting one. Both are read, and the new topic and group deleted."""
    topic, values = cluster.new_topic(8), {os.urandom(RECORD_BYTES) for _ in range(500)}
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.address, "enable.idempotence": True})
    for name, kind in ((topic, protocol), (lasting, "classic")):
        producer.list_topics(name, timeout=60)
        for index, value in enumerate(values):
            producer.produce(name, value, partition=index % 8)
        producer.flush(60)
        settings = {"bootstrap.servers": cluster.address, "group.id": name, "group.protocol": kind}
        consumer = confluent_kafka.Consumer({**settings, "auto.offset.reset": "earliest"})
        consumer.subscribe([name])
        messages = consumer.consume(len(values), timeout=60)
        consumer.close()
        if {message.value() for message in messages} != values:
            raise RuntimeError(f"{name}: read {len(messages)} records that differ from the {len(values)} produced")
    with cluster.connect() as connection:
        connection.call("DeleteTopics", 5, topic_names=[topic], timeout_ms=60_000)
        connection.call("DeleteGroups", 2, groups_names=[topic])


@shape("features")
def soak(run: Run) -> None:
    """The gateway's heap over 30 minutes in which a topic, a group and a producer are replaced every second."""
    cluster = run.gateways(Storage.FOLDER, JOIN_AT_ONCE)
    lasting = cluster.new_topic(8)
    for sixth in range(1, 7):
        heap = []
        for cycle in range(run.scaled(300)):
            due = time.monotonic() + 1
            churn(cluster, lasting, "consumer" if cycle % 2 else "classic")
            time.sleep(max(0.0, due - time.monotonic()))
            heap.append(cluster.memory_mib("RssAnon"))
        run.record(f"part {sixth} of 6: lowest heap MiB", min(heap))
        run.record(f"part {sixth} of 6: highest heap MiB", max(heap))
        run.record(f"part {sixth} of 6: open files", len(os.listdir(f"/proc/{cluster.servers[0].process.pid}/fd")))
