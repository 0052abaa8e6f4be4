"""Monthly bills in USD on AWS, in three zones. docs/internals/benchmark-results.md has the assumptions and sources."""

from dataclasses import dataclass

HOURS, SECONDS, MIB, GIB = 730, 730 * 3600, 2**20, 2**30
OTHER_ZONES = 2 / 3  # of the gateways from PostgreSQL, and of the clients from a given server
SMALL_MB, SMALL_BATCH = 1, 1024  # what the small topics of every load write
FULL_OBJECT_MB = 8 * MIB / 1e6
PACKS_A_SECOND = 1.5  # with the gateway's other periodic PUTs
REPACKING_PUTS, REPACKING_GETS = 174, 155  # for each GiB, from the shape `requests`
SWEEPS_AN_HOUR = 6
STAGED_WAL = 1.15  # bytes of PostgreSQL's WAL for each staged byte
SYSTEM_DISK_GIB = 20

Bill = dict[str, float]


@dataclass(frozen=True)
class Counts:
    """What was measured. Bytes are for each index record, or for each staged record of SMALL_BATCH bytes."""

    writes: float
    lookups: float
    later: float  # backups and the sweep
    wal: float
    later_wal: float
    staged_writes: float
    staged_lookups: float
    staged_wal: float
    gets_per_object: float
    bucket_only_puts: float  # a second


@dataclass(frozen=True)
class Inputs:
    mb: float  # a second
    partitions: float
    batch_bytes: float
    gateways: float
    cores: float
    database_cores: float
    database_gib: float
    retention_days: float = 7
    groups: float = 1
    grace_days: float = 1
    put_budget: float = 10
    index_budget: float = 10_000
    records_per_batch: float = 1
    staged_mib: float = 0  # that a gateway stages in a second at most, including those of the small topics
    clients_in_other_zones: float = 0
    core_hour: float = 0.048
    disk_gib: float = 0.08
    bucket_gib: float = 0.023
    zone_gib: float = 0.02
    put: float = 5e-6
    get: float = 4e-7
    rds_core_hour: float = 0.089
    rds_disk_gib: float = 0.115
    msk_core_hour: float = 0.102
    msk_disk_gib: float = 0.10
    msk_tier_gib: float = 0.06

    def traffic(self, mb: float) -> float:
        """The price of so many MB a second between zones."""
        return mb * 1e6 * SECONDS / GIB * self.zone_gib

    def gib_of(self, days: float) -> float:
        return self.mb * 1e6 * 86400 * days / GIB

    @property
    def extra_days(self) -> float:
        """How long repacked WAL objects stay, plus how long expired files do, which the daily backup also pins."""
        return 2.4 * self.grace_days + max(1.4 * self.grace_days, 0.6)


def _bucket(x: Inputs, objects: float, other_puts: float, gets: float) -> Bill:
    """Adds repacking and garbage collection to so many requests a second."""
    gib = x.mb * 1e6 / GIB
    files = x.partitions * 2 * SWEEPS_AN_HOUR / 3600
    # Each of the four passes in a grace period lists everything twice, in pages of 1,000.
    listings = 4 / x.grace_days * 2 * (objects * x.extra_days + files * x.retention_days) / 1000
    puts = objects + other_puts + files + listings + REPACKING_PUTS * gib
    return {
        "storage": x.gib_of(x.retention_days + x.extra_days) * x.bucket_gib,
        "requests": (puts * x.put + (gets + REPACKING_GETS * gib) * x.get) * SECONDS,
    }


def _database_mb(x: Inputs, counts: Counts, staged: list[tuple[float, float]], unstaged: float) -> tuple[float, float]:
    """MB a second on the link and of WAL. `staged` has pairs of batches a second and their size."""
    # A gateway looks a record up once, however many groups it serves.
    readers = min(x.groups, x.gateways)
    read_back = max(counts.staged_lookups - counts.lookups, 0) / SMALL_BATCH
    link = unstaged * (counts.writes + readers * counts.lookups + counts.later)
    wal = unstaged * (counts.wal + counts.later_wal)
    for rate, size in staged:
        more = size - SMALL_BATCH
        reads = min(x.groups * read_back, x.gateways - 1) * size + readers * counts.lookups
        link += rate * (counts.staged_writes + more + reads + counts.later)
        wal += rate * (counts.staged_wal + more * STAGED_WAL + counts.later_wal)
    return link / 1e6, wal / 1e6


def lakestream(x: Inputs, counts: Counts, rented: bool = False) -> Bill:
    """If the database is `rented`, it is RDS Multi-AZ, which does not charge for replication."""
    small = min(x.mb, SMALL_MB)
    staged = min(max(x.gateways * x.staged_mib * MIB / 1e6, small), x.mb)
    bulk = x.mb - staged
    objects = max(x.gateways * x.put_budget, bulk / FULL_OBJECT_MB) if bulk else 0
    records = min(bulk * 1e6 / x.batch_bytes * x.records_per_batch, x.gateways * x.index_budget)
    batches = [(small * 1e6 / SMALL_BATCH, float(SMALL_BATCH)), ((staged - small) * 1e6 / x.batch_bytes, x.batch_bytes)]
    link, wal = _database_mb(x, counts, batches, records)
    packs = max(x.gateways * PACKS_A_SECOND, staged / FULL_OBJECT_MB)
    disk_gib = x.rds_disk_gib if rented else x.disk_gib
    return {
        "gateways": x.gateways * x.cores * x.core_hour * HOURS,
        "database": 2 * x.database_cores * (x.rds_core_hour if rented else x.core_hour) * HOURS,
        "disks": x.gateways * SYSTEM_DISK_GIB * x.disk_gib + 2 * x.database_gib * disk_gib,
        **_bucket(x, objects, packs, objects * counts.gets_per_object),
        "link": x.traffic(link * OTHER_ZONES),
        "standby": 0 if rented else x.traffic(wal),
        "clients": x.traffic(x.mb * (1 + x.groups) * x.clients_in_other_zones),
    }


def only_a_bucket(x: Inputs, counts: Counts) -> Bill:
    """One gateway, with clients in all three zones."""
    return {
        "gateways": x.cores * x.core_hour * HOURS,
        "disks": SYSTEM_DISK_GIB * x.disk_gib,
        **_bucket(x, counts.bucket_only_puts, 0, 0),
        "clients": x.traffic(x.mb * (1 + x.groups) * OTHER_ZONES),
    }


def kafka(x: Inputs, rented: bool = False) -> Bill:
    """With tiered storage. If `rented`, it is Amazon MSK, which charges neither for replication nor for requests."""
    disk_gib = x.gib_of(2 / 24) * 3 * 2 + x.gateways * SYSTEM_DISK_GIB
    return {
        "brokers": x.gateways * x.cores * (x.msk_core_hour if rented else x.core_hour) * HOURS,
        "disks": disk_gib * (x.msk_disk_gib if rented else x.disk_gib),
        "storage": x.gib_of(x.retention_days) * (x.msk_tier_gib if rented else x.bucket_gib),
        "requests": 0 if rented else x.partitions * 3 * HOURS * x.put,
        "traffic": x.traffic(x.mb * (OTHER_ZONES + (0 if rented else 2))),
    }
