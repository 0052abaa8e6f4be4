"""Records what a release with share groups, upsert tables and leader epochs stores: record_queues.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

folder.tar.xz     data/, a deployment in a folder
lmdb.tar.xz       meta/, and the bucket with the two roots and an automatic backup that has files of changes
postgres.tar.xz   the same, with dump.sql in place of meta/
expected.json.xz  what the release itself reported about them

Each deployment was restored from a backup, after two exports: kept/ has what the restore kept, and lost/ has more.
"""

import json
import lzma
import pathlib
import shutil
import sys
import tempfile

import feature_state
import queue_state as state
import staging_state
from gateway_state import output
from testlib import archive, tables
from testlib.common import wait_until
from testlib.kafka import group_members, producing
from testlib.kafka import share_members as sm
from testlib.kafka.kafka_calls import TOPIC
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

FOR_EVER = {"retention.ms": "-1"}
UPSERT_TABLE = {
    "lakestream.table": "json",
    "lakestream.table.write": "upsert",
    "lakestream.table.commit.interval.ms": "100",
    "lakestream.table.purge.ms": "315360000000",  # the delete files stay, however old the recording is
}


def commit(admin, group, offsets, leader_epoch=-1, metadata=""):
    fields = group_members.commit_fields(group, offsets, metadata=metadata)
    for partition in fields["topics"][0]["partitions"]:
        partition["committed_leader_epoch"] = leader_epoch
    wait_until(lambda: not any(group_members.errors(admin.call("OffsetCommit", 8, **fields))))


def fill_and_restore(deployment, folder, scratch, lose_metadata):
    with deployment.serve({"backup.enable": False}) as gateway, sm.Admin(gateway.address) as admin:
        producing.create_topic(admin, "events", 2, FOR_EVER)
        feature_state.append(admin, "events", b"kept")
        commit(admin, "deleted", {("events", 0): 0})
        producing.await_packs(gateway)
        deployment.run("export", "events", folder / "kept", "--value", "text")
        deployment.run("backup", scratch / "backup")
        feature_state.append(admin, "events", b"lost")
        deployment.run("export", "events", folder / "lost", "--value", "text")
        producing.await_packs(gateway)
    lose_metadata()
    deployment.command("restore", scratch / "backup", "--to", deployment.name)


def fill_queue(admin, gateway):
    """Of ten records, 0 has its dead letter, and 1, 2 and 6 are accepted. 5 is exhausted and 7 rejected, and both wait
    for their dead letters. 4 is released, and the member holds 3, 8 and 9."""
    producing.create_topic(admin, "jobs", configs=FOR_EVER)
    producing.create_topic(admin, state.DEAD_LETTER_TOPIC, configs=FOR_EVER | sm.TAKES_DEAD_LETTERS)
    letters = {sm.DEAD_LETTERS: state.DEAD_LETTER_TOPIC, sm.COPY_RECORD: "true"}
    assert admin.configure("workers", sm.EARLIEST | letters | {sm.DELIVERY_LIMIT: 2, sm.LOCK_MS: 60_000}) == 0
    admin.produce("jobs", sm.numbers(0, 10))
    member = state.worker(admin)
    assert member.take() == sm.counted(range(10))
    assert member.acknowledge((0, 0, sm.REJECT), (1, 2, sm.ACCEPT), (5, 5, sm.RELEASE)) == 0
    wait_until(lambda: admin.progress("workers", "jobs")[0] == 3)
    assert admin.configure(state.DEAD_LETTER_TOPIC, dict.fromkeys(sm.TAKES_DEAD_LETTERS), kind=TOPIC) == 0
    assert member.take() == {5: 2}
    assert member.acknowledge((4, 5, sm.RELEASE), (6, 7, sm.ACCEPT, sm.REJECT)) == 0
    wait_until(lambda: producing.metric(gateway, "share_dead_letters_waiting") == 2)


def fill_table(deployment, admin, gateway, folder):
    """Too few rows are replaced for a rewrite of their file."""
    producing.create_topic(admin, "accounts", configs=FOR_EVER | UPSERT_TABLE)
    for balances in ({f"k{n}": n for n in range(40)}, {"k1": 101, "k2": None}, {"k3": 103}):
        state.upsert(admin, balances)
        table = deployment.accounts(gateway, folder)
    assert any(task.delete_files for task in table.scan().plan_files())
    return feature_state.plain(tables.rows(table))


def fill(deployment, folder, scratch, lose_metadata):
    fill_and_restore(deployment, folder, scratch, lose_metadata)
    # An automatic backup gains files of changes only above 1 MiB of metadata.
    for n in range(20 if deployment.server else 0):
        deployment.run("stream", "create", f"padding-{n}", "--binding", "raw", "--set", "note=" + "x" * 60_000)
    with deployment.serve({"backup.interval.ms": 2000}) as gateway, sm.Admin(gateway.address) as admin:
        first_epoch = state.leader_epoch(admin)
        with deployment.serve() as second:
            producing.await_cluster([gateway, second])
        producing.await_cluster([gateway])
        feature_state.append(admin, "events", b"restored")
        deployment.await_backup(gateway)

        expected = {"leader_epoch": state.leader_epoch(admin)}
        assert expected["leader_epoch"] > first_epoch > 0
        commit(admin, "readers", {("events", 0): 1}, expected["leader_epoch"], "note")
        assert admin.delete_group("deleted") == 0
        assert admin.configure("readers", {"consumer.session.timeout.ms": 50_000}) == 0
        assert admin.configure("not yet created", sm.EARLIEST | sm.READ_COMMITTED) == 0
        expected["rows"] = fill_table(deployment, admin, gateway, folder)
        deployment.await_backup(gateway)
        fill_queue(admin, gateway)
        expected["kafka"] = state.kafka_view(admin)
        deployment.await_backup(gateway)
        gateway.kill()
    expected["records"] = deployment.records()
    expected["streams"] = deployment.streams()
    if deployment.server:
        staging_state.download(deployment.server, folder)
        newest = max(folder.glob("objects/prod/backups/*/*"))
        assert len(list(newest.glob("changes-*"))) >= 2, "the newest backup has few changes; record again"
    return expected


def record_folder(folder, scratch):
    deployment = state.Deployment(folder / "data", scratch)
    return fill(deployment, folder, scratch, lambda: shutil.rmtree(folder / "data/meta"))


def record_lmdb(folder, scratch):
    with Minio() as minio:
        config = staging_state.config_with_bucket(scratch, f"lmdb://{folder}/meta")
        return fill(state.Deployment(config, scratch, minio), folder, scratch, lambda: shutil.rmtree(folder / "meta"))


def record_postgres(folder, scratch):
    with Minio() as minio, Postgres() as server:
        deployment = state.Deployment(staging_state.config_with_bucket(scratch, server.url), scratch, minio)
        expected = fill(deployment, folder, scratch, lambda: server.sql("drop schema lakestream cascade"))
        dump = output(Postgres.require() / "pg_dump", "--no-owner", "--schema=lakestream", server.url)
        (folder / "dump.sql").write_text(dump)
    return expected


def main(out):
    expected = {}
    for store, record in {"folder": record_folder, "lmdb": record_lmdb, "postgres": record_postgres}.items():
        with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as temporary:
            folder = pathlib.Path(temporary, store)
            folder.mkdir()
            expected[store] = record(folder, folder.parent)
            archive.pack(folder, out / f"{store}.tar.xz")
    (out / "expected.json.xz").write_bytes(lzma.compress(json.dumps(expected, indent=1).encode()))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
