"""The loads that bill.py prices: their latencies, and the counts that depend on the clients' timing."""

import statistics
import time

from rig.clusters import Cluster, Storage
from rig.session import Run, shape
from rig.zones import RECOMMENDED, RECORDS, UNSTAGED, WAL, ZONES, Tail, billed, client_id, link_shares

PARTITIONS, LEAD_IN, SECONDS = 300, 6, 10
STAGED_RATE, BULK_RATE, BULK_BYTES = 1000, 2440, 4096


class Load:
    """Java's default producer in each zone sends keyed records, and a consumer in each zone tails them."""

    def __init__(self, run: Run, cluster: Cluster, rate: int, size: int, configs: dict[str, str]) -> None:
        topic, lead_in, self.seconds = cluster.new_topic(PARTITIONS, configs), run.scaled(LEAD_IN), run.scaled(SECONDS)
        self._tail, rates = Tail(run, cluster, topic), {topic: rate // len(ZONES)}
        self._producers = [
            run.java.produce(cluster, rates, lead_in + self.seconds + 1, f"client.id={client_id(zone)}", size)
            for zone in ZONES
        ]
        self._since = max(job.ready() for job in self._producers) + lead_in
        time.sleep(lead_in)

    def finish(self, run: Run, label: str) -> None:
        """Verifies the records, and records their latency."""
        sent = [row for job in self._producers for row in job.rows()]
        time.sleep(2)  # for the consumers
        self._tail.stop()
        self._tail.verify(sent)
        due = [row for row in sent if row.due >= self._since]
        run.record(f"{label}: produce p50 ms", statistics.median(row.milliseconds for row in due))


def in_zones(run: Run, label: str, rate: int, size: int, configs: dict[str, str], **budgets: int) -> None:
    """Bytes are recorded for each index record."""
    variables = {f"LAKESTREAM_WRITER_{name.upper()}": str(value) for name, value in budgets.items()}
    with run.gateways(count=len(ZONES), zones=ZONES, variables=variables, postgres=RECOMMENDED) as cluster:
        load = Load(run, cluster, rate, size, configs)
        with billed(run, cluster) as costs:
            time.sleep(load.seconds)
        load.finish(run, label)
    run.record(f"{label}: {RECORDS} for each record", costs[RECORDS] / costs["seconds"] / rate)
    for name, value in link_shares(costs).items():
        run.record(f"{label}: bytes for {name}", value / costs[RECORDS])
    run.record(f"{label}: {WAL}", costs[WAL] / costs[RECORDS])
    run.record(f"{label}: PUTs a second", costs["PUTs"] / costs["seconds"])


@shape("bill")
def staged_load(run: Run) -> None:
    """1 MB/s in records of 1 KiB, staged in three zones, and on one gateway with nothing but a bucket."""
    in_zones(run, "three zones", STAGED_RATE, 1024, {})
    cluster = run.gateways(Storage.BUCKET)
    load = Load(run, cluster, STAGED_RATE, 1024, {})
    with run.measured(cluster) as costs:
        time.sleep(load.seconds)
    load.finish(run, "only a bucket")
    run.record("only a bucket: PUTs a second", costs["PUTs"] / costs["seconds"])


@shape("bill")
def bulk_load(run: Run) -> None:
    """10 MB/s in records of 4 KiB, not staged, in three zones, with the budgets that trade latency for money."""
    load = BULK_RATE, BULK_BYTES, UNSTAGED
    in_zones(run, "default", *load)
    # With a tenth of the index budget, the load stands for ten times its rate on ten times its partitions.
    in_zones(run, "a tenth of 100 MB/s", *load, index_put_budget_per_second=1000)
    in_zones(run, "4 PUTs a second", *load, put_budget_per_second=4)
    in_zones(run, "a quarter of the index budget", *load, index_put_budget_per_second=250)
