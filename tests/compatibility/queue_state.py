"""What record_queues.py and queue_release_test.py share: running a deployment, and describing all it holds."""

import json
import time

import feature_state
import staging_state
from gateway_state import coordinated
from testlib import tables
from testlib.common import wait_until
from testlib.kafka import producing
from testlib.kafka import share_members as sm

DEAD_LETTER_TOPIC = "dlq.jobs"


class Deployment(staging_state.Deployment):
    topics = ("events", "jobs", "accounts", DEAD_LETTER_TOPIC)

    def json(self, *arguments):
        return json.loads(self.run(*arguments, "--json"))

    def streams(self):
        return sorted(stream["name"] for stream in self.json("stream", "list"))

    def await_backup(self, gateway):
        """Waits for two that begin after now, since a backup's pin is complete before the backup is."""
        producing.await_packs(gateway)
        for _ in range(2 if self.server else 0):
            now = time.monotonic()
            wait_until(lambda t=now: time.monotonic() - t > producing.metric(gateway, "backup_age_seconds") + 0.01, 60)

    def accounts(self, gateway, folder):
        """The upsert table, once it has every record. A local table must have moved to `folder`."""
        wait_until(lambda: [(t["state"], t.get("lag")) for t in self.json("table", "list")] == [("active", 0)], 120)

        def load():
            table = self.catalog(gateway).load_table("default.accounts")
            return table.current_snapshot().manifest_list.startswith(("s3://", f"file://{folder}/")) and table

        return wait_until(load, 120)


def worker(admin):
    return sm.Member(admin, "workers", "jobs", admin.topic("jobs").topic_id).join()


def upsert(admin, balances):
    """None deletes the key."""
    values = [None if n is None else b'{"n":%d}' % n for n in balances.values()]
    admin.produce("accounts", values, keys=[key.encode() for key in balances])


def balances(table):
    """Pairs, so that a second row of a key shows."""
    return sorted([key.decode(), n] for key, n in tables.rows(table, "key", "n"))


def leader_epoch(admin):
    return admin.topic("events").partitions[0].leader_epoch


def offsets(admin, group):
    topics = coordinated(admin, "OffsetFetch", 7, group_id=group, topics=None).topics
    return sorted(
        [t.name, p.partition_index, p.committed_offset, p.committed_leader_epoch, p.metadata]
        for t in topics
        for p in t.partitions
    )


def kafka_view(admin):
    view = {
        "groups": {name: kind for name, (kind, _, _) in admin.groups().items()},
        "configs": {group: admin.overrides(group) for group in ("workers", "readers", "not yet created")},
        "queue": admin.progress("workers", "jobs"),
        "offsets": offsets(admin, "readers"),
    }
    return feature_state.plain(view)
