"""Everything that takes much memory in a gateway, at once: a bulk load, lagging consumers and a sweep."""

import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import workload
from faults import Wrong
from kubernetes_node import kubectl
from network import Stuck, wait_for
from testlib.kafka import producing

import confluent_kafka

MIB = 1 << 20
TOPIC, PARTITIONS, CONSUMERS = "bulk", 64, 4
RECORD_BYTES, BACKLOG_BYTES = 16 << 10, 1280 * MIB
RECORDS = BACKLOG_BYTES // RECORD_BYTES
# A sweep is due once the partitions average 16 MiB, and their records have this age.
SWEEP_AGE, PATIENCE = 600, 900


def _produce(release, settings, records, stop):
    """Returns the bytes that were acknowledged."""
    errors, value, sent, checked = [], os.urandom(RECORD_BYTES), 0, time.monotonic()
    # An idempotent producer would have only five requests in flight, and so fill no buffer of the gateway.
    own = {"enable.idempotence": False, "queue.buffering.max.kbytes": 512 << 10, "linger.ms": 100}
    own["on_delivery"] = lambda error, _: error and errors.append(error)
    producer = confluent_kafka.Producer(settings | own)
    while sent < records and not errors and not stop.is_set():
        try:
            producer.produce(TOPIC, value, partition=sent % PARTITIONS)
            sent += 1
        except BufferError:
            producer.poll(0.1)
            if time.monotonic() > checked + 10:
                release.check_restarts()
                checked = time.monotonic()
    if producer.flush(PATIENCE) or errors:
        raise Wrong(f"the bulk load was not acknowledged: {errors[:1]}")
    return sent * RECORD_BYTES


def _replay(settings, stop):
    """Reads the whole backlog, and again until `stop` is set."""
    deadline, end = time.monotonic() + PATIENCE, RECORDS // PARTITIONS
    first_pass = True
    while first_pass or not stop.is_set():
        consumer = confluent_kafka.Consumer(settings | {"group.id": "replay", "enable.auto.commit": False})
        consumer.assign([confluent_kafka.TopicPartition(TOPIC, each, 0) for each in range(PARTITIONS)])
        positions = [0] * PARTITIONS
        while min(positions) < end and (first_pass or not stop.is_set()):
            if time.monotonic() > deadline:
                raise Stuck("a consumer did not read the backlog")
            for message in consumer.consume(500, 0.5):
                expected = positions[message.partition()], RECORD_BYTES
                if message.error() or (message.offset(), len(message)) != expected:
                    raise Wrong(f"a lagging consumer got {message.error() or 'a wrong record'}")
                positions[message.partition()] += 1
        consumer.close()
        first_pass = False


def run(release):
    settings, stop = {"bootstrap.servers": release.address("lake")} | workload.login("librdkafka"), threading.Event()

    def repacked():
        return release.metrics("lake-0").get("lakestream_compaction_payload_bytes_total", 0)

    with release.connect("lake") as connection:
        producing.create_topic(connection, TOPIC, PARTITIONS)
    due = time.monotonic() + SWEEP_AGE
    _produce(release, settings, RECORDS, stop)
    time.sleep(max(0, due - time.monotonic()))
    if repacked() > BACKLOG_BYTES / 2:
        raise Wrong("the backlog was repacked before the load began")
    with ThreadPoolExecutor(1 + CONSUMERS) as threads:
        producer = threads.submit(_produce, release, settings, 2 * RECORDS, stop)
        consumers = [threads.submit(_replay, settings, stop) for _ in range(CONSUMERS)]
        try:
            wait_for("the sweep", lambda: repacked() > 0.9 * BACKLOG_BYTES, PATIENCE, interval=3)
        finally:
            stop.set()
        for consumer in consumers:
            consumer.result()
    if not release.metrics("lake-0")["lakestream_compaction_scratch_bytes_total"]:
        raise Wrong("the backlog was repacked without a sweep's sort")
    peak = int(re.search(r"VmHWM:\s*(\d+)", kubectl("exec", "lake-0", "--", "cat", "/proc/1/status"))[1]) >> 10
    print(f"  the gateway peaked at {peak} MiB, and received {producer.result() // MIB} MiB once the sweep was due")
