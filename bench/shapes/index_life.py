"""What an index record costs from its write until vacuum has freed it. bill.py prices these counts."""

import collections
import random
import struct
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from rig.clusters import Costs, Gateways
from rig.postgres_link import BYTES_OF
from rig.session import Run, shape
from rig.traces import Row
from rig.zones import INDEX, LINK, RECOMMENDED, RECORDS, UNSTAGED, WAL, ZONES, Tail, billed, client_id, link_shares
from shapes.standard_writes import read_back
from testlib import launcher
from testlib.common import wait_until
from testlib.kafka import producing, wire

PARTITIONS, BATCH_BYTES = 300, 4096
PERIOD = 0.25  # between two requests of a zone, which gives a partition six index records a second on average
# The gateways poll every ten seconds, so this gives a backup every 30. A large cluster makes two between its sweeps.
BACKUP_SECONDS, BACKUPS = 25, 2
SETTLE_SECONDS = 2  # a sweep leaves younger records
SHORT_SETTLING = {"LAKESTREAM_WRITER_SETTLE_TIME": f"{SETTLE_SECONDS}s"}
UNPACED = {"LAKESTREAM_WRITER_INDEX_PUT_BUDGET_PER_SECOND": "200000", "LAKESTREAM_WRITER_PUT_BUDGET_PER_SECOND": "200"}
PATIENCE = 600
CPU = "PostgreSQL's CPU s"


class UnevenTopic:
    """Its partitions differ in the size of their batches, and in the share of the requests that write to them."""

    def __init__(self, cluster: Gateways, partitions: int, batch_bytes: int) -> None:
        chance, self._cluster = random.Random(1), cluster
        self.name = cluster.new_topic(partitions, UNSTAGED)
        self._sizes = [round(batch_bytes * chance.uniform(0.5, 1.5)) for _ in range(partitions)]
        self._shares = [chance.uniform(0.1, 0.9) for _ in range(partitions)]
        self.sent: list[Row] = []
        with cluster.connect() as connection:
            self.write(connection, chance, everywhere=True)
        self.first_ms = time.time_ns() // 10**6  # each partition has one index record of up to this time

    def write(self, connection: Any, chance: random.Random, everywhere: bool = False) -> None:
        """One request, with one record for each of its partitions."""
        chosen = [index for index, share in enumerate(self._shares) if everywhere or chance.random() < share]
        values, now = {index: chance.randbytes(self._sizes[index]) for index in chosen}, time.time_ns() // 10**6
        batches = {index: wire.batch([value], keys=[b"k"], timestamps=[now]) for index, value in values.items()}
        for topic in connection.call("Produce", 7, **producing.request(self.name, batches)).responses:
            for result in topic.partition_responses:
                if result.error_code:
                    raise RuntimeError(f"a batch was refused: {result}")
                value = values[result.index]
                identity, checksum = struct.unpack_from(">q", value)[0], zlib.crc32(b"k" + value)
                place = self.name, result.index, result.base_offset
                self.sent.append(Row(*place, identity, checksum, now, len(value), 0, 0))

    def write_from(self, index: int, stop: threading.Event) -> None:
        """A producer in the zone of this number. The zones take turns."""
        chance, due = random.Random(ZONES[index]), time.monotonic() + PERIOD * index / len(ZONES)
        with wire.Connection(self._cluster.servers[index].address, client_id=client_id(ZONES[index])) as connection:
            while not stop.wait(max(due - time.monotonic(), 0)):
                self.write(connection, chance)
                due = max(due + PERIOD, time.monotonic())


def restart(cluster: Gateways, settings: dict[str, object]) -> None:
    """All gateways start at the same moment."""
    with ThreadPoolExecutor() as pool:
        list(pool.map(launcher.Gateway.stop, cluster.servers))
        for gateway in cluster.servers:
            gateway.settings |= settings
        list(pool.map(launcher.Gateway.start, cluster.servers))
    producing.await_cluster(cluster.servers)


def await_backup(cluster: Gateways, interval: float) -> None:
    """Waits until the next backup is uploaded. The first half of the interval lets the previous one end."""
    time.sleep(interval / 2)
    uploads = cluster.bucket.state().get("PUTs in d/backups")
    wait_until(lambda: cluster.bucket.state().get("PUTs in d/backups") != uploads, PATIENCE, "no backup was made")


def await_count(cluster: Gateways, rows: str, at_most: int) -> None:
    """Polls rarely, since that counts as PostgreSQL's work."""
    for _ in range(PATIENCE):
        time.sleep(1)
        if int(cluster.postgres.sql(f"select count(*) from {rows}")) <= at_most:
            return
    raise RuntimeError(f"there are still more than {at_most} rows in {rows}")


def sweep(run: Run, cluster: Gateways, topic: UnevenTopic) -> dict[str, Costs]:
    """The gateways find a day-old record in each partition, and sweep. Each step follows a checkpoint."""
    partitions, phases = cluster.topics[topic.name], {}
    cluster.age_index(topic.first_ms)
    time.sleep(SETTLE_SECONDS)
    cluster.postgres.sql("checkpoint")
    with billed(run, cluster) as phases["sweep"]:
        restart(cluster, {"maintenance.enable": True, "backup.enable": False})
        # The bucket is asked first, since that costs PostgreSQL nothing. A log keeps its last record.
        wait_until(lambda: cluster.bucket.state().get("PUTs in d/compacted", 0) >= partitions, PATIENCE, "no sweep")
        await_count(cluster, INDEX, 3 * partitions)
    cluster.postgres.sql("checkpoint")
    with billed(run, cluster) as phases["vacuum"]:
        cluster.postgres.sql("vacuum lakestream.records")
    return phases


def record_phases(run: Run, phases: dict[str, Costs], records: float) -> None:
    """For each index record. Statements with under a hundredth of the bytes are left out."""
    life: Costs = collections.defaultdict(float)
    for costs in phases.values():
        for name, value in costs.items():
            life[name] += value
    run.record(RECORDS, records)
    for label, costs in (phases | {"in all": life}).items():
        run.record(f"{label}: {LINK}", costs[LINK] / records)
        for name in sorted(costs):
            if name.startswith(BYTES_OF) and costs[name] > life[LINK] / 100 and costs is not life:
                run.record(f"{label}: {name}", costs[name] / records)
        run.record(f"{label}: {WAL}", costs[WAL] / records)
        run.record(f"{label}: PostgreSQL's µs", costs[CPU] * 1e6 / records)
        for kind in ("PUTs", "GETs"):
            run.record(f"{label}: {kind} per 1,000 records", costs[kind] * 1000 / records)


@shape("bill")
def index_life(run: Run) -> None:
    """An index record's costs in three zones, through writing, tailing, two backups, a sweep and vacuum."""
    interval, stop = run.scaled(BACKUP_SECONDS, 4), threading.Event()
    postgres = RECOMMENDED | {"autovacuum": "off"}  # the shape vacuums, so that each step's WAL is its own
    cluster = run.gateways(count=3, zones=ZONES, maintenance=False, variables=SHORT_SETTLING, postgres=postgres)
    topic = UnevenTopic(cluster, PARTITIONS, BATCH_BYTES)
    # A large index takes longer to count than the gateways' polls are apart. Here their polls must coincide for that.
    restart(cluster, {"maintenance.enable": True, "backup.enable": True, "backup.interval.ms": interval * 1000})
    tail = Tail(run, cluster, topic.name)
    with billed(run, cluster) as writing, ThreadPoolExecutor() as pool:
        producers = [pool.submit(topic.write_from, index, stop) for index in range(len(ZONES))]
        try:
            for _ in range(BACKUPS):
                cluster.postgres.sql("vacuum analyze lakestream.records", "checkpoint")
                await_backup(cluster, interval)
        finally:
            stop.set()
        for producer in producers:
            producer.result()
        # Other gateways may still be reading for backups of their own.
        await_count(cluster, "pg_stat_activity where usename = 'lake' and state = 'idle in transaction'", 0)
        time.sleep(1)  # for the consumers
    tail.stop()
    tail.verify(topic.sent)
    record_phases(run, {"under load": writing, **sweep(run, cluster, topic)}, writing[RECORDS])
    for name, value in link_shares(writing).items():
        run.record(f"under load: bytes for {name}", value / writing[RECORDS])
    run.record("GETs of other zones for each WAL object", writing["GETs in d/wal"] / writing["PUTs in d/wal"])
    read_back(run, cluster, topic.sent)


@shape("bill")
def uneven_sweep(run: Run) -> None:
    """PostgreSQL's WAL in a sweep of 1,000 uneven partitions, if checkpoints are frequent and pages not compressed."""
    # These 32 MB are to 150,000 index records what 3 GB are to 15 million.
    postgres = {"max_wal_size": "32MB", "min_wal_size": "32MB", "autovacuum": "off", "fsync": "off"}
    cluster = run.gateways(count=1, maintenance=False, variables=SHORT_SETTLING | UNPACED, postgres=postgres)
    cluster.bucket.state(delay_factor=0)
    topic, chance = UnevenTopic(cluster, run.scaled(1000), 140), random.Random(2)
    with cluster.connect() as connection:
        for _ in range(run.scaled(150, 20) - 1):
            topic.write(connection, chance, everywhere=True)
    cluster.postgres.sql("vacuum analyze lakestream.records")
    record_phases(run, sweep(run, cluster, topic), len(topic.sent))
    read_back(run, cluster, topic.sent)
