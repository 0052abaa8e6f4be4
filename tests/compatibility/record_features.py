"""Records what a release with transactions, schemas and tables stores: record_features.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

lmdb.tar.xz       data/ (a deployment with its tables), backup/ and exports/
postgres.tar.xz   the same, with dump.sql (tables, sequences and functions) in place of data/meta
expected.json.xz  what the release itself reported about them

The tables and exports of the topics "undone" and "lost" have rows that a restore of the backup takes from the topics.
"""

import json
import lzma
import pathlib
import sys
import tempfile
import time

import feature_state as state
from gateway_state import coordinated, lakestream, output
from testlib import archive
from testlib.common import wait_until
from testlib.kafka import producing, transacting, wire
from testlib.kafka.accounts import must
from testlib.kafka.client_quotas import FETCH, PRODUCE, entry
from testlib.kafka.registry_client import record, reference
from testlib.servers.postgres_server import Postgres

PAGE_OF_ABORTS = 520
TABLE_ROWS = {"payments": 6, "latest": 9, "avro": 1, "protobuf": 1, "json": 1, "undone": 1, "lost": 1}


def create(client, topic, table, partitions=1, configs=None):
    table_configs = {"lakestream.table": table, "lakestream.table.commit.interval.ms": "100"}
    producing.create_topic(client, topic, partitions, table_configs | (configs or {}))


def producer(client, name, **options):
    # Overdue from the start, so that the recording behaves alike on any later day.
    return transacting.Producer(client, name, timeout_ms=1000, **options)


def fill_registry(gateway, client):
    place = record(("city", "string"), name="Place")
    visit = [("id", "long"), ("place", "Place")]
    proto = 'syntax = "proto3";\n'
    visit_proto = proto + 'import "place.proto";\nmessage Visit { int64 id = 1; Place place = 2; }'
    place_json = {"type": "object", "properties": {"city": {"type": "string"}}}
    visit_json = {"type": "object", "properties": {"id": {"type": "integer"}, "place": {"$ref": "place.json"}}}
    schemas = [
        ("avro", "AVRO", "Place", place, record(*visit)),
        ("protobuf", "PROTOBUF", "place.proto", proto + "message Place { string city = 1; }", visit_proto),
        ("json", "JSON", "place.json", place_json, visit_json),
    ]
    with state.registry_of(gateway) as registry:
        for topic, kind, name, inner, outer in schemas:
            registry.register(f"{topic}-place", inner, kind)
            found = registry.register(f"{topic}-value", outer, kind, references=[reference(name, f"{topic}-place")])
            assert found == state.SCHEMA_VALUES[topic][4], (found, registry.message)
            create(client, topic, "schema")
            state.append(client, topic, state.SCHEMA_VALUES[topic])
        assert registry.register("evolved", record(("a", "int"))) == 7
        assert registry.register("evolved", record(("a", "int"), ("b", "string", ""))) == 8
        assert registry.delete("/subjects/evolved/versions/1") == 1
        assert registry.put("/config/evolved", compatibility="FULL_TRANSITIVE") == {"compatibility": "FULL_TRANSITIVE"}
        assert registry.put("/mode/json-place", mode="READONLY") == {"mode": "READONLY"}


def fill_closed_transactions(client):
    create(client, "payments", "json", 2)
    coordinated(client, "OffsetFetch", 7, group_id="committed", topics=None)
    for each in (producer(client, "new protocol"), producer(client, "old protocol ü", old=True)):
        each.send("payments", b'{"amount":-1}', partitions=(0, 1))
        each.abort()
        each.send("payments", b'{"amount":1}', partitions=(0, 1))
        assert each.commit_offset("committed", "payments", 2) == producing.NONE
        each.commit()
    client.produce("payments", [b'{"amount":2,"note":"plain"}'], (0, 1))
    producing.create_topic(client, "aborts")
    aborting = producer(client, "aborting")
    for i in range(PAGE_OF_ABORTS + 3):
        aborting.send("aborts", b"%d" % i)
        assert aborting.end(i % 200 == 100) == producing.NONE


def fill_compacted(client):
    create(client, "latest", "text", configs={"cleanup.policy": "compact", "delete.retention.ms": "3000000000000"})
    for values in ([b"a1", b"b1", b"c1"], [b"a2", None, b"c2"]):
        client.produce("latest", values, keys=[b"a", b"b", b"c"])
    for key, value in ((b"a", b"a3"), (b"d", b"d1"), (b"last", b"1")):
        state.append(client, "latest", value, key)


def fill_quotas(client):
    entries = [
        entry({"user": "ann"}, {PRODUCE: 1_000_000, FETCH: 2_000_000}),
        entry({"user": "ann", "client-id": "ü"}, {FETCH: 3_000_000}),
        entry({"client-id": None}, {FETCH: 900_000_000}),
        entry({"client-id": "slow"}, {PRODUCE: 1000}),
    ]
    must(client, "AlterClientQuotas", 1, entries=entries)


def produce_in_zone(gateway, zone, number):
    with state.connect(gateway, zone) as client:
        found = coordinated(client, "InitProducerId", 4, transactional_id=None).producer_id
        assert found >> 56 == number
        offsets = [state.send(client, "zoned", producing.numbered(found, sequence))[1] for sequence in range(3)]
    return {"zone": zone, "id": found, "offsets": offsets}


def open_transactions(client):
    """Returns what their producers need to go on."""
    coordinated(client, "OffsetFetch", 7, group_id="pending", topics=None)
    to_commit, to_abort = producer(client, "to commit"), producer(client, "to abort", old=True)
    to_commit.send("payments", b'{"amount":3}', partitions=(0, 1))
    with_offsets = transacting.Producer(client, state.WITH_OFFSETS, timeout_ms=60_000)
    assert with_offsets.commit_offset("pending", "payments", 5) == producing.NONE
    to_abort.send("payments", b'{"amount":-2}')
    client.produce("payments", [b'{"amount":4}'])
    return {each.name: {"id": each.id, "epoch": each.epoch} for each in (to_commit, to_abort)}


def pass_the_backup(gateway, client, undone):
    undone.commit()
    lost = producer(client, "lost")
    lost.send("lost", b"old1", b"old2")
    lost.commit()
    lost.send("lost", b"aborted")
    lost.abort()

    def caught_up():
        listed = json.loads(gateway.run("table", "list", "--json").stdout)
        return all(table["lag"] == 0 for table in listed if table["table"] in ("undone", "lost"))

    wait_until(caught_up, 60)
    wait_until(lambda: transacting.describe(client, "lost").transaction_state == "CompleteAbort")


def fill(deployment, folder):
    """The first gateway stops cleanly. The second is killed, so that its producers are only in the log."""
    expected = {"folder": str(folder)}
    with state.serve(deployment, "west") as gateway, state.connect(gateway) as client:
        fill_registry(gateway, client)
        fill_closed_transactions(client)
        fill_compacted(client)
        fill_quotas(client)
        producing.create_topic(client, "zoned")
        expected["producers"] = [produce_in_zone(gateway, "west", 1)]
        for topic in ("undone", "lost"):
            create(client, topic, "text")
            state.append(client, topic, b"kept")
        for name, count in TABLE_ROWS.items():
            state.table_rows(gateway, name, count, folder)
    time.sleep(65)  # on PostgreSQL, younger records are not compacted
    lakestream(deployment, "compact", "--keys", "--now")
    lakestream(deployment, "compact", "--now")
    time.sleep(35)  # on LMDB, the grace period before a compacted log is trimmed
    lakestream(deployment, "retain")
    with state.serve(deployment, "east") as gateway, state.connect(gateway) as client:
        expected["producers"].append(produce_in_zone(gateway, "east", 2))
        assert state.send(client, "latest", wire.batch([b"c3"], keys=[b"c"])) == [producing.NONE, 9]
        expected["open"] = open_transactions(client)
        undone = producer(client, "undone")
        undone.send("undone", b"old1", b"old2")
        expected["backup"] = state.kafka_view(client)
        lakestream(deployment, "backup", folder / "backup")
        pass_the_backup(gateway, client, undone)
        expected["kafka"] = state.kafka_view(client)
        expected["registry"] = state.registry_view(gateway)
        counts = TABLE_ROWS | {"latest": 10, "undone": 3, "lost": 3}
        expected["tables"] = {name: state.table_rows(gateway, name, count, folder) for name, count in counts.items()}
        assert transacting.group_offset(client, "pending", "payments") == (-1, transacting.UNSTABLE)
        gateway.kill()
    (folder / "exports").mkdir()
    for topic in state.EXPORTS:
        assert state.export(deployment, folder, topic) == counts[topic]
    return expected


def main(out, work):
    for store in ("lmdb", "postgres"):
        (work / store).mkdir()
    expected = {"lmdb": fill(work / "lmdb/data", work / "lmdb")}
    with Postgres() as server:
        config = state.postgres_deployment(work / "postgres", server)
        expected["postgres"] = fill(config, work / "postgres")
        config.unlink()
        dump = output(Postgres.require() / "pg_dump", "--no-owner", "--schema=lakestream", server.url)
        (work / "postgres/dump.sql").write_text(dump)
    for store in expected:
        archive.pack(work / store, out / f"{store}.tar.xz")
    (out / "expected.json.xz").write_bytes(lzma.compress(json.dumps(expected, indent=1).encode()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as scratch:
        main(pathlib.Path(sys.argv[1]), pathlib.Path(scratch))
