"""Producers, commits and transactions on the standard cluster."""

import contextlib
import statistics
import time
from collections.abc import Callable, Iterable, Iterator

from rig import postgres_link
from rig.clients import RECORD_BYTES
from rig.clusters import Cluster, Gateways
from rig.librdkafka_job import Sender
from rig.session import Run, shape
from rig.sides import KAFKA
from rig.traces import Row, mib, verify
from shapes.standard_load import SECONDS
from testlib.kafka import producing

import confluent_kafka

SLOW_ROUND_TRIP_MS = 60


def read_back(run: Run, cluster: Cluster, sent: list[Row], repeatable: Iterable[Row] = ()) -> None:
    job = run.librdkafka.consume(cluster, {row.topic for row in sent}, len(sent), "isolation.level=read_committed")
    verify(sent, job.rows(), repeatable=repeatable)


class Caller(Sender):
    """An idempotent librdkafka producer that waits for its records."""

    def __init__(self, cluster: Cluster, topic: str, transactional: bool = False) -> None:
        settings = {"bootstrap.servers": cluster.address, "enable.idempotence": True, "linger.ms": 0}
        super().__init__(settings | ({"transactional.id": topic} if transactional else {}))
        self.topic = topic
        self.producer.list_topics(topic, 60)

    def write(self, partitions: Iterable[int] = (0,)) -> None:
        for partition in partitions:
            self.send(self.topic, RECORD_BYTES, time.monotonic_ns(), partition)
        self.wait()

    def rows(self) -> list[Row]:
        return [Row.parse(line) for line in self.lines]


def milliseconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return (time.monotonic() - began) * 1000


@contextlib.contextmanager
def round_trips(run: Run, label: str, cluster: Gateways) -> Iterator[list[float]]:
    """Records the median of the milliseconds that the block collects, divided by a statement's mean time.

    PostgreSQL is so distant meanwhile that other work counts little. The bucket's delays do not count at all.
    """
    times: list[float] = []
    cluster.bucket.state(delay_factor=0)
    before = cluster.link.state(round_trip_ms=SLOW_ROUND_TRIP_MS)
    yield times
    after = cluster.link.state(round_trip_ms=postgres_link.ROUND_TRIP_MS)
    cluster.bucket.state(delay_factor=1)
    seconds, statements = (after[name] - before[name] for name in ("statement_seconds", "statements"))
    run.record(f"{label}: round trips in series", statistics.median(times) / 1000 / (seconds / statements))


@shape("standard", KAFKA)
def commits(run: Run) -> None:
    """One caller waits for a produce, an offset commit, or a transaction of a record and an offset."""
    cluster, offset = run.cluster(), 0
    topic = cluster.new_topic(1)
    plain, transactional = Caller(cluster, topic), Caller(cluster, topic, transactional=True)
    group = confluent_kafka.Consumer({"bootstrap.servers": cluster.address, "group.id": topic, "log_level": 0})
    run.callback(group.close)
    transactional.producer.init_transactions(60)

    def advance() -> list[object]:
        nonlocal offset
        return [confluent_kafka.TopicPartition(topic, 0, offset := offset + 1)]

    def commit() -> None:
        group.commit(offsets=advance(), asynchronous=False)

    def transact() -> None:
        transactional.producer.begin_transaction()
        transactional.write()
        transactional.producer.send_offsets_to_transaction(advance(), group.consumer_group_metadata(), 60)
        transactional.producer.commit_transaction(60)

    calls: dict[str, Callable[[], None]] = {"offset commit": commit, "produce": plain.write, "transaction": transact}
    for label, call in calls.items():
        call()
        with run.measured(cluster) as costs:
            end, times = time.monotonic() + SECONDS * run.scale, [milliseconds(call)]
            while time.monotonic() < end:
                times.append(milliseconds(call))
        run.record(f"{label}: p50 ms", statistics.median(times))
        run.record(f"{label}: calls/s", len(times) / costs["seconds"])
        run.record_costs(label, costs, len(times), "call")
        if isinstance(cluster, Gateways):
            with round_trips(run, label, cluster) as times:
                times += [milliseconds(call) for _ in range(run.scaled(9))]
        if (stored := group.committed([confluent_kafka.TopicPartition(topic, 0)], 60)[0].offset) != offset:
            raise RuntimeError(f"the group's offset is {stored}, not {offset}")
    with run.measured(cluster) as costs:
        time.sleep(SECONDS * run.scale)
    run.record_costs("idle", costs, costs["seconds"], "second")
    sent = plain.rows() + transactional.rows()
    verify(sent, run.librdkafka.consume(cluster, [topic], len(sent), only=[0]).rows())


@shape("standard")
def first_write(run: Run) -> None:
    """A produce that arrives just behind the first write to another partition of its gateway."""
    cluster = run.gateways()
    topic = cluster.new_topic(300)
    busy, *unused = cluster.led_by_first(topic)
    caller, other = Caller(cluster, topic), Sender({"bootstrap.servers": cluster.address, "linger.ms": 0})
    other.send(topic, RECORD_BYTES, 0, busy)
    other.wait()
    caller.write([busy])
    with run.measured(cluster) as costs, round_trips(run, "produce", cluster) as times:
        for partition in unused[: run.scaled(100)]:
            other.send(topic, RECORD_BYTES, 0, partition)
            time.sleep(SLOW_ROUND_TRIP_MS / 2000)
            times.append(milliseconds(lambda: caller.write([busy])))
            other.wait()
    run.record_costs("both", costs, len(times), "pair of writes")
    repeatable = [Row.parse(line) for line in other.lines]
    read_back(run, cluster, caller.rows() + repeatable, repeatable)


@shape("standard")
def takeover(run: Run) -> None:
    """librdkafka's first round over 100 partitions, five seconds after a crash has moved them."""
    cluster = run.gateways()
    topic = cluster.new_topic(300)
    caller, moved = Caller(cluster, topic), cluster.led_by_first(topic)[: run.scaled(100)]
    for _ in range(3):
        caller.write(moved)
    with run.measured(cluster) as costs:
        cluster.remove(cluster.servers[0]).kill()
        producing.await_cluster(cluster.servers)
        caller.producer.list_topics(topic, 60)
        time.sleep(run.scaled(5))
        with round_trips(run, "first round", cluster) as times:
            times.append(milliseconds(lambda: caller.write(moved)))
    run.record_costs("from the crash to the end of that round", costs)
    with round_trips(run, "second round", cluster) as times:
        times.append(milliseconds(lambda: caller.write(moved)))
    read_back(run, cluster, caller.rows())


@shape("standard", KAFKA)
def bulk_loads(run: Run) -> None:
    """Java offers 1.5 MiB/s to one partition beside 20 tiny topics, and then also beside four loads of 2 MiB/s.

    All producers are in one zone, so that they share one gateway's staging budget.
    """
    cluster, seconds = run.cluster(zones="ab"), run.scaled(SECONDS)
    topic, *others = (cluster.new_topic(1) for _ in range(25))
    zone, rate, sent, repeatable = "client.id=writer,lakestream_az=a", 1536, [], []
    for label, bulk in (("quiet", others[:0]), ("beside bulk loads", others[20:])):
        jobs = [run.librdkafka.produce(cluster, dict.fromkeys(others[:20], 2), seconds, zone, size=100)]
        if bulk:
            jobs.append(run.librdkafka.produce(cluster, dict.fromkeys(bulk, 256), seconds, zone, size=8192))
        jobs[-1].ready()
        java = run.java.produce(cluster, {topic: rate}, seconds, zone)
        end = java.ready() + seconds
        with run.measured(cluster) as costs:
            time.sleep(seconds)
        sent += (rows := java.rows())
        run.record(f"{label}: share that Java has sent in time", sum(row.done <= end for row in rows) / len(rows))
        run.record(f"{label}: Java's p50 ms", statistics.median(row.milliseconds for row in rows))
        for name, job in zip(("tiny topics", "bulk loads"), jobs):
            repeatable += (rows := job.rows())
            run.record(f"{label}: p50 ms of the {name}", statistics.median(row.milliseconds for row in rows))
            run.record(f"{label}: MiB/s of the {name}", mib(rows) / (rows[-1].done - job.ready()))
        run.record_costs(label, costs, costs["seconds"], "second")
    read_back(run, cluster, sent + repeatable, repeatable)
