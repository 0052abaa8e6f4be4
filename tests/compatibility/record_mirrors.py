"""Records what a release with mirrors, Debezium tables and epochs of batches stores: record_mirrors.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

lmdb.tar.xz       data/, a deployment in a folder, and source/, the deployment that it mirrors
postgres.tar.xz   the same, with dump.sql and a bucket in place of data/
expected.json.xz  what the release itself reported about them

orders    a mirror with fillers below its start and between its records, and with copied groups
clicks    a mirror that is larger than its retention.bytes
lost.v1   a mirror that has stopped, because the source deleted records first
users     a promoted mirror with fillers
accounts  a Debezium table with a DECIMAL(65,30)
events    a topic that was created again, with commits from before and after that
"""

import contextlib
import json
import lzma
import pathlib
import sys
import tempfile

import feature_state
import mirror_state as state
import staging_state
from gateway_state import output
from record_queues import FOR_EVER, UPSERT_TABLE, commit
from testlib import archive
from testlib.common import wait_until
from testlib.kafka import group_members, producing
from testlib.kafka import share_members as sm
from testlib.kafka.kafka_calls import EARLIEST
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio


def fill_mirrors(pair):
    there, here = pair.there, pair.here
    limits = {"orders": -1, "clicks": 100, "lost.v1": -1, "users": 1_000_000}
    for topic, limit in limits.items():
        producing.create_topic(there, topic, configs={"retention.bytes": str(limit)})
        there.produce(topic, sm.numbers(0, 40))
        there.delete_records(topic, 38)
        state.append_after_gap(there, topic, b"41")
    for group in ("readers", "moved", "deleted"):
        commit(there, group, {("orders", 0): 39}, metadata="note")
    commit(there, "readers", {("users", 0): 40})
    there.reset("workers", "orders", {0: 39})
    assert there.configure("workers", {sm.LOCK_MS: 45_000}) == 0
    with pair.following():
        pair.await_copy(*limits)
        for group in ("readers", "moved", "deleted"):
            wait_until(lambda group=group: group_members.committed(here, group).get(("orders", 0)) == 39, 60)
        wait_until(lambda: here.progress("workers", "orders")[0] == 39, 60)
        pair.promote("users")
    there.produce("lost.v1", [b"42", b"43"])
    there.delete_records("lost.v1", 43)
    with pair.following():
        wait_until(lambda: pair.status()["problems"], 60)
    commit(here, "moved", {("orders", 0): 41})
    feature_state.append(here, "users", b"42")


def fill_table(pair, folder):
    """Release 0.4.0 has no room for the amount of row 4, and 0.5.0 none for that of row 5."""
    producing.create_topic(pair.here, "accounts", configs=FOR_EVER | UPSERT_TABLE | {"lakestream.table": "debezium"})
    amounts = ["19.99", "-5", "7", "250000000.5", "1e-30", "90000000"]
    for changes in ([("c", *row) for row in enumerate(amounts, 1)], [("u", 2, "-6.25"), ("d", 3, "7")]):
        for change in changes:
            state.change(pair.here, *change)
        table = pair.deployment.accounts(pair.gateway, folder)
    return state.table_view(table)


def create_again(admin):
    producing.create_topic(admin, "events", configs=FOR_EVER)
    admin.produce("events", [b"old"] * 3)
    commit(admin, "before", {("events", 0): 3}, 0)
    assert admin.delete("events") == 0
    producing.create_topic(admin, "events", configs=FOR_EVER)
    admin.produce("events", sm.numbers(0, 5))
    epoch = admin.offset("events", EARLIEST).leader_epoch
    assert epoch > 0
    commit(admin, "after", {("events", 0): 2}, epoch, "note")

    # The release lowers a commit with an older epoch only for a member whose client it knows.
    # From 0.5.0 on, a new member's offset must also lie beyond the end.
    admin.call("ApiVersions", 3, client_software_name="apache-kafka-java", client_software_version="4.4.0")
    member = group_members.ClassicMember(admin, "lowered")
    assert member.join().error_code == member.sync().error_code == 0
    fields = group_members.commit_fields("lowered", {("events", 0): 9}, member.id, member.generation)
    fields["topics"][0]["partitions"][0]["committed_leader_epoch"] = 0
    admin.call("OffsetCommit", 8, **fields)
    assert member.leave() == 0
    assert group_members.committed(admin, "lowered") == {("events", 0): 0}


def fill(deployment, folder):
    with contextlib.ExitStack() as stack:
        pair = state.Pair(stack, deployment, folder)
        fill_mirrors(pair)
        table = fill_table(pair, folder)
        create_again(pair.here)
        return {"table": table, "kafka": pair.view(), "records": deployment.records()}


def record_lmdb(folder):
    return fill(state.Deployment(folder / "data", folder.parent), folder)


def record_postgres(folder):
    with Minio() as minio, Postgres() as server:
        config = staging_state.config_with_bucket(folder.parent, server.url)
        expected = fill(state.Deployment(config, folder.parent, minio), folder)
        staging_state.download(minio, folder)
        dump = output(Postgres.require() / "pg_dump", "--no-owner", "--schema=lakestream", server.url)
        (folder / "dump.sql").write_text(dump)
    return expected


def main(out):
    expected = {}
    for store, record in {"lmdb": record_lmdb, "postgres": record_postgres}.items():
        with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as temporary:
            folder = pathlib.Path(temporary, store)
            folder.mkdir()
            expected[store] = record(folder)
            archive.pack(folder, out / f"{store}.tar.xz")
    (out / "expected.json.xz").write_bytes(lzma.compress(json.dumps(expected, indent=1).encode()))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
