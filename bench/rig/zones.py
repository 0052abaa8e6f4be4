"""Three gateways in named zones, and the counters that a cloud would bill."""

import contextlib
from collections.abc import Iterator

from rig.clients import Job
from rig.clusters import Cluster, Costs, Gateways
from rig.postgres_link import BYTES_OF, SNAPSHOT
from rig.session import Run
from rig.traces import Row, verify

ZONES = "abc"
UNSTAGED = {"lakestream.staging": "false"}
# What the manual recommends for a large load.
RECOMMENDED = {"wal_compression": "zstd", "max_wal_size": "16GB"}
INDEX = "lakestream.records where get_byte(key, 0) = 0"
LINK, WAL, RECORDS = "bytes on the link", "bytes of WAL", "index records"


def client_id(zone: str) -> str:
    return f"bench,lakestream_az={zone}"


def _billed_counters(cluster: Gateways) -> Costs:
    rows = f"select count(*) from {INDEX}"
    wal, records = cluster.postgres.sql("select pg_current_wal_insert_lsn() - '0/0'", rows).split()
    statements = {name: value for name, value in cluster.link.state().items() if name.startswith(BYTES_OF)}
    return statements | cluster.bucket.state() | {WAL: int(wal), RECORDS: int(records), LINK: sum(statements.values())}


@contextlib.contextmanager
def billed(run: Run, cluster: Gateways) -> Iterator[Costs]:
    """Like Run.measured, with PostgreSQL's WAL and rows, each statement's bytes, and each folder's requests."""
    before = _billed_counters(cluster)
    with run.measured(cluster) as costs:
        yield costs
    costs |= {name: value - before.get(name, 0) for name, value in _billed_counters(cluster).items()}


def link_shares(costs: Costs) -> Costs:
    """Divides the bytes of gateways under load. Lookups are all the rest, including those of maintenance."""
    writes = sum(value for name, value in costs.items() if name.startswith(BYTES_OF + "write"))
    backups = costs.get(BYTES_OF + SNAPSHOT, 0)
    return {"writes": writes, "lookups": costs[LINK] - writes - backups, "backups": backups}


class Tail:
    """A consumer in each zone, which reads every third partition as the members of one group would."""

    def __init__(self, run: Run, cluster: Cluster, topic: str) -> None:
        self._jobs: list[Job] = []
        self._needed = 0.95 * min(run.scale, 1)  # in a short run, one pause would decide
        for index, zone in enumerate(ZONES):
            share = range(index, cluster.topics[topic], len(ZONES))
            self._jobs.append(run.librdkafka.consume(cluster, [topic], 2**31, f"client.id={client_id(zone)}", share))
        for job in self._jobs:
            job.ready()

    def stop(self) -> None:
        for job in self._jobs:
            job.stop_at(0)

    def verify(self, sent: list[Row]) -> None:
        """Consumers that have fallen behind would have made fewer lookups than a bill must count."""
        verify(sent, received := [row for job in self._jobs for row in job.rows()], complete=False)
        if len(received) < self._needed * len(sent):
            raise RuntimeError(f"the consumers got only {len(received)} of {len(sent)} records")
