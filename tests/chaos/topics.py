"""The topics of a chaos run, and the times that its clients, servers and judge must agree on."""

GRACE_SECONDS = 15
RETENTION_SECONDS = 10
TOMBSTONE_SECONDS = 20
# What the accounts of each teller add up to.
MONEY = 1200

PARTITIONS = {"events": 4, "expiring": 2, "accounts": 3, "copies": 4}
_TABLE = {"lakestream.table": "json", "lakestream.table.commit.interval.ms": "3000"}
CONFIGS = {
    "events": _TABLE,
    "expiring": _TABLE | {"retention.ms": str(RETENTION_SECONDS * 1000)},
    "accounts": _TABLE
    | {
        "cleanup.policy": "compact",
        "segment.bytes": "1000",
        "segment.ms": "1000",
        "min.cleanable.dirty.ratio": "0.01",
        "delete.retention.ms": str(TOMBSTONE_SECONDS * 1000),
    },
    "copies": {},
}
SHARE_GROUP = "workers"
SHARE_CONFIGS = {
    "share.auto.offset.reset": "earliest",
    "share.isolation.level": "read_committed",
    "share.record.lock.duration.ms": 5000,
    "share.delivery.count.limit": 10,
}
TABLES = [topic for topic, config in CONFIGS.items() if "lakestream.table" in config]
