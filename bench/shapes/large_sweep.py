"""What the standard load sees of the index's upkeep in a large cluster."""

import collections
import random
import time
from collections.abc import Callable

from rig.clusters import Gateways
from rig.report import percentile
from rig.session import Run, shape
from shapes.standard_load import SECONDS, StandardLoad
from testlib.kafka import producing, wire

PARTITIONS, RECORDS_EACH = 5000, 2000
# Staged records make one index record each, and the budget of those would only slow the set-up down.
UNPACED = {"LAKESTREAM_WRITER_INDEX_PUT_BUDGET_PER_SECOND": "200000"}
LEAD_IN = 3
PATIENCE = 7200
SETTLE_SECONDS = 61  # a sweep leaves younger records


def fill_index(run: Run, cluster: Gateways) -> int:
    """Returns the number of index records. Each partition's first is a day old, which makes a sweep due."""
    partitions, rounds = run.scaled(PARTITIONS), RECORDS_EACH if run.scale >= 0.1 else 20
    topic, batch = cluster.new_topic(partitions), wire.batch([random.Random(1).randbytes(100)])
    body = wire.encode("ProduceRequest", 9, producing.request(topic, dict.fromkeys(range(partitions), batch)))
    frame = wire.frame(wire.request_header("Produce", 9) + body)
    with cluster.connect() as connection:
        for turn in range(rounds):
            connection.send_raw(frame)
            connection.receive_frame()
            if turn == 0:
                producing.await_packs(cluster.servers[0])
                cluster.age_index()
    if cluster.ends(topic, partitions) != [rounds] * partitions:
        raise RuntimeError("some batches were not stored")
    return int(cluster.metric("writer_index_records_total"))


def statistic(cluster: Gateways, column: str) -> int:
    return int(cluster.postgres.sql(f"select {column} from pg_stat_user_tables where relname = 'records'"))


@shape("capacity")
def large_sweep(run: Run) -> None:
    """The standard load while ten million index records are repacked and vacuumed, and afterwards."""
    cluster = run.gateways(count=1, maintenance=False, variables=UNPACED)
    run.record("index records", rows := fill_index(run, cluster))
    run.record("MiB of the table", statistic(cluster, "pg_total_relation_size(relid)") / 2**20)
    cluster.remove(cluster.servers[0]).stop()
    time.sleep(SETTLE_SECONDS)
    del cluster.settings["maintenance.enable"], cluster.settings["backup.enable"]
    deleted, began = statistic(cluster, "n_tup_del"), time.monotonic()
    cluster.add()
    cluster.add()
    producing.await_cluster(cluster.servers)

    def observe(label: str, is_over: Callable[[], bool]) -> None:
        medians: dict[str, list[float]] = collections.defaultdict(list)
        latencies: dict[str, list[float]] = collections.defaultdict(list)
        with run.measured(cluster) as costs:
            while not (medians and is_over()):
                if time.monotonic() > began + PATIENCE:
                    raise RuntimeError(f"the phase {label!r} has not ended after {PATIENCE} s")
                for name, each in StandardLoad(run, cluster, LEAD_IN + run.scaled(SECONDS)).latencies(LEAD_IN).items():
                    medians[name].append(percentile(each, 50))
                    latencies[name] += each
        for name, each in latencies.items():
            run.record(f"{label}: {name} worst p50 ms", max(medians[name]))
            for kind, percent in {"p50": 50, "p99": 99, "longest": 100}.items():
                run.record(f"{label}: {name} {kind} ms", percentile(each, percent))
        run.record(f"{label}: seconds", costs["seconds"])
        run.record_costs(label, costs)

    # A sweep may leave the newest records, and the load makes dead rows of its own.
    observe("sweep", lambda: statistic(cluster, "n_tup_del") - deleted >= 0.9 * rows)
    observe("vacuum", lambda: statistic(cluster, "n_dead_tup") < max(0.05 * rows, 100_000))
    observe("afterwards", lambda: True)
    run.record("peak MiB of a gateway", cluster.memory_mib())
