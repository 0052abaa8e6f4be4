"""Records what a release with staging, the journal and automatic backups stores: record_staging.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

lmdb.tar.xz       data/, a deployment in a folder
postgres.tar.xz   dump.sql, and the bucket with the two roots and the automatic backups
bucket.tar.xz     a deployment that is only a bucket, whose journal has a snapshot and later entries
expected.json.xz  what the release itself reported about them

Each has packs, tables, and records that were still staged when its gateway was killed.
"""

import json
import lzma
import pathlib
import sys
import tempfile
import time

import feature_state
import staging_state as state
from gateway_state import coordinated, output
from testlib import archive
from testlib.common import wait_until
from testlib.kafka import producing, transacting, wire
from testlib.kafka.registry_client import record
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

FOR_EVER = {"retention.ms": "-1"}
TABLE_ROWS = {"widened": 3, "union": 3, "regions": 3}


def create_table(client, topic, value_format, configs=None):
    table = {"lakestream.table": value_format, "lakestream.table.commit.interval.ms": "100"}
    producing.create_topic(client, topic, configs=FOR_EVER | table | (configs or {}))


def fill_tables(deployment, gateway, client, folder):
    """The first commit of each has the old type."""
    create_table(client, "widened", "json")
    create_table(client, "union", "schema")
    create_table(client, "regions", "json", {"lakestream.table.partitioning": "identity(region)"})
    order, refund = record(("price", "int"), name="Order"), record(("why", "string"), name="Refund")
    with feature_state.registry_of(gateway) as registry:
        assert registry.register("union-value", record(("item", order))) == 1
        assert registry.register("union-value", record(("item", [order, refund]))) == 2
    values = {
        "widened": [b'{"n":1,"day":"2026-03-31"}', b'{"n":2.5,"day":"2026-04-01T08:00:00"}', b'{"n":"N/A"}'],
        "union": [state.ORDER, state.ORDER_IN_UNION, state.REFUND_IN_UNION],
        "regions": [b'{"region":"eu","n":1}', '{"region":"süd/ost","n":2}'.encode(), b'{"n":3}'],
    }
    for count in (1, 2, 3):
        for topic, each in values.items():
            feature_state.append(client, topic, each[count - 1])
        for topic in values:
            deployment.table(gateway, topic, count, folder)


def fill_events(client):
    producing.create_topic(client, "events", 2, FOR_EVER)
    producing.create_topic(client, "direct", configs=FOR_EVER | {"lakestream.staging": "false"})
    for i in range(20):
        feature_state.append(client, "events", b"packed-%d" % i, b"key")
    feature_state.append(client, "direct", b"not staged")
    coordinated(client, "OffsetFetch", 7, group_id="readers", topics=None)
    producer = transacting.Producer(client, "teller")
    producer.send("events", b"aborted", partitions=(0, 1))
    producer.abort()
    producer.send("events", b"committed", partitions=(0, 1))
    assert producer.commit_offset("readers", "events", 7) == producing.NONE
    producer.commit()
    wait_until(lambda: transacting.group_offset(client, "readers", "events") == (7, producing.NONE))


def end_backups(deployment, gateway, proxy):
    """What has happened so far is in the last backup, and nothing that follows."""
    now = time.time() * 1000

    def newest():
        keys = [key for key in deployment.server.keys("prod/backups/") if key.endswith("/backup.json")]
        return max((int(key.split("/")[-2][:15]) for key in keys), default=0)

    wait_until(lambda: newest() > now, 60)
    proxy.add_fault("respond", method="PUT", contains="/backups/", count=-1, status=403)
    wait_until(lambda: gateway.metrics()["lakestream_gateway_backup_failing"] == 1, 60)


def fill(deployment, folder, backups_through=None):
    expected = {}
    settings = {"backup.enable": True, "backup.interval.ms": 1000} if backups_through else {}
    with deployment.serve(settings) as gateway, feature_state.connect(gateway) as client:
        fill_events(client)
        fill_tables(deployment, gateway, client, folder)
        expected["tables"] = {name: deployment.table(gateway, name, n, folder) for name, n in TABLE_ROWS.items()}
        producing.await_packs(gateway)
        if backups_through:
            end_backups(deployment, gateway, backups_through)
            expected["backup"] = deployment.records()
        feature_state.append(client, "events", b"late")
        time.sleep(2)
        producing.await_packs(gateway)
        producer = coordinated(client, "InitProducerId", 4, transactional_id=None).producer_id
        offsets = [feature_state.send(client, "events", producing.numbered(producer, i))[1] for i in range(3)]
        assert producing.produce(client, "events", wire.batch([b"staged"]), 1).error_code == producing.NONE
        gateway.kill()
    expected["producer"] = {"id": producer, "offsets": offsets}
    expected["staged"] = len(deployment.staged_keys())
    assert expected["staged"] == 4, "some records were packed before the kill; record again"
    expected["records"] = deployment.records()
    return expected


def record_postgres(folder, scratch):
    with Minio() as minio, S3Proxy(minio.endpoint) as proxy, Postgres() as server:
        deployment = state.Deployment(state.config_with_bucket(scratch, server.url), scratch, minio)
        deployment.env["AWS_ENDPOINT_URL"] = proxy.endpoint
        expected = fill(deployment, folder, proxy)
        dump = output(Postgres.require() / "pg_dump", "--no-owner", "--schema=lakestream", server.url)
        (folder / "dump.sql").write_text(dump)
        state.download(minio, folder)
    return expected


def record_bucket(folder, scratch):
    with Minio() as minio:
        deployment = state.Deployment(state.BUCKET_URL, scratch, minio)
        deployment.env["LAKESTREAM_JOURNAL_SNAPSHOT_ENTRIES"] = "60"
        expected = fill(deployment, folder)
        snapshot, entry = (max(minio.keys(f"prod/meta/{kind}/")).split("/")[-1] for kind in ("snapshots", "journal"))
        assert int(entry) > int(snapshot[:20]) + 4, "few entries follow the last snapshot; record again"
        state.download(minio, folder)
    return expected


def main(out, work):
    for name in ("lmdb", "postgres", "bucket", "scratch"):
        (work / name).mkdir()
    expected = {
        "lmdb": fill(state.Deployment(work / "lmdb/data", work / "scratch"), work / "lmdb"),
        "postgres": record_postgres(work / "postgres", work / "scratch"),
        "bucket": record_bucket(work / "bucket", work / "scratch"),
    }
    for store in expected:
        archive.pack(work / store, out / f"{store}.tar.xz")
    (out / "expected.json.xz").write_bytes(lzma.compress(json.dumps(expected, indent=1).encode()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as temporary:
        main(pathlib.Path(sys.argv[1]), pathlib.Path(temporary))
