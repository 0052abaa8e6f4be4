"""Records what a release with the gateway stores: record_gateway.py FOLDER. Never replace a recording.

$LAKESTREAM, $CURSOR_TOOL and $OXIA_LISTING name programs built from that release.

deployment.tar.xz  data/ (a deployment), backup/ (older than its last records) and exports/ (one for each format)
oxia.tar.xz        the roots of a deployment on Oxia, and listing.jsonl with its records. $FOLDER stands for their place
expected.json.xz   what the release itself reported about them
"""

import json
import lzma
import pathlib
import shutil
import sys
import tempfile
import time

import gateway_state as state
from gateway_state import lakestream
from testlib import archive, launcher
from testlib.common import wait_until
from testlib.kafka import group_members, producing, wire
from testlib.kafka.accounts import PASSWORD, acl, credential, must
from testlib.servers.oxia_server import Oxia

BASE_MS = 1_700_000_000_000


def fill_topics(client):
    producing.create_topic(client, "orders", 3, {"retention.ms": "3000000000000", "max.message.bytes": "500000"})
    producing.create_topic(client, "latest", 1, {"cleanup.policy": "compact", "delete.retention.ms": "1000"})
    producing.create_topic(client, "reborn")
    client.produce("reborn", [b"first life"])
    assert client.delete("reborn") == 0
    producing.create_topic(client, "reborn", 1, {"retention.bytes": "1000000"})
    client.produce("reborn", [b"second life"])
    for codec in wire.CODECS:
        values = [f"{codec} {i} ".encode() * 20 for i in range(6)]
        client.produce("orders", values, (0, 1), compression=codec, timestamps=[BASE_MS + i for i in range(6)])
    for values in ([b"a1", b"b1", b"c1"], [b"a2", None, b"c2"], [b"a3", b"b3", None]):
        client.produce("latest", values, keys=[b"a", b"b", b"c"])
    assert client.delete_records("orders", 8) == (0, 8)
    limit = [{"name": "message.max.bytes", "config_operation": 0, "value": "900000"}]
    must(client, "IncrementalAlterConfigs", 1, resources=[{"resource_type": 4, "resource_name": "", "configs": limit}])


def fill_groups(client):
    state.coordinated(client, "OffsetFetch", 7, group_id="classic", topics=None)
    member = group_members.ClassicMember(client, "classic", instance="static-1", session_ms=1_800_000)
    member.metadata = group_members.embedded("Subscription", topics=["orders"])
    assert member.join().error_code == 0
    partitions = [{"topic": "orders", "partitions": [0, 1, 2]}]
    assert member.sync({member: group_members.embedded("Assignment", assigned_partitions=partitions)}).error_code == 0
    assert not any(member.commit({("orders", 0): 12, ("orders", 1): 30}))
    identity = {"group_id": "consumer", "member_id": "member-1", "member_epoch": 0, "rebalance_timeout_ms": 300_000}
    joined = state.coordinated(
        client, "ConsumerGroupHeartbeat", 1, **identity, subscribed_topic_names=["latest"], topic_partitions=[]
    )
    offsets = {("latest", 0): 4}
    assert not any(group_members.commit(client, "consumer", offsets, 9, member="member-1", epoch=joined.member_epoch))
    state.coordinated(client, "OffsetFetch", 7, group_id=state.GROUPS[2], topics=None)
    offsets = {("orders", 2): 1, ("reborn", 0): 1}
    assert not any(group_members.commit(client, state.GROUPS[2], offsets, metadata="note ü"))


def fill_accounts(client):
    must(client, "AlterUserScramCredentials", 0, upsertions=[credential("alice", mechanism=2)])
    rules = [acl("alice", "Read Topic:ord..."), acl("alice", "All Topic:latest"), acl("alice", "Read Group:*")]
    rules += [acl("alice", "Deny Write Topic:latest", "127.0.0.1")]
    must(client, "CreateAcls", 3, creations=rules)


def produce_idempotently(client, producer, sequences):
    """Returns the producer, and the sequence and offset of each batch."""
    batches = []
    for sequence in sequences:

        def stored(sequence=sequence):
            result = producing.produce(client, "orders", producing.numbered(producer, sequence, 2), partition=2)
            return result.error_code == 0 and result

        batches.append([sequence, wait_until(stored, 60).base_offset])
    return {"id": producer, "batches": batches}


def new_producer(client):
    return state.coordinated(client, "InitProducerId", 4, transactional_id=None).producer_id


def fill_streams(deployment):
    lakestream(deployment, "stream", "create", "jobs", "--binding", "raw")
    lakestream(deployment, "append", "jobs", stdin="".join(f"job {i}\n" for i in range(20)))
    state.cursors("store", deployment)
    lakestream(deployment, "stream", "create", "trips")
    rows = [
        f'{i};"Town; {i}";{i},5;{str(i % 2 == 0).lower()};2026-01-{i:02};2026-01-{i:02} 10:00:00' for i in range(1, 21)
    ]
    lakestream(deployment, "append", "trips", stdin="\n".join(["id;city;fare;paid;day;at", *rows, ""]))
    lakestream(deployment, "stream", "create", "events", "--partitions", "2")
    events = [
        {
            "id": i,
            "price": i + 0.25,
            "user": {"name": f"u{i}"},
            "tags": ["a"] * (i % 3),
            "at": f"2026-01-{i:02}T10:00:00Z",
        }
        for i in range(1, 21)
    ]
    lakestream(deployment, "append", "events", "--header", "h=1", stdin="".join(json.dumps(e) + "\n" for e in events))


def fill(deployment, backup=None, settle_seconds=0):
    """The first gateway stops cleanly. The second is killed, so that its producer is only in the log."""
    expected = {}
    lakestream(deployment, "user", "create", "admin", "--admin", stdin=PASSWORD + "\n")
    fill_streams(deployment)
    with state.serve(deployment, "--no-maintenance") as gateway, state.login(gateway) as client:
        fill_topics(client)
        fill_accounts(client)
        producers = [produce_idempotently(client, new_producer(client), [0, 2, 4])]
    time.sleep(settle_seconds)
    for command in (["compact", "--now"], ["retain"], ["gc"], ["hold", "add", "audit", "--reason", "recorded"]):
        lakestream(deployment, *command)
    with state.serve(deployment, "--no-maintenance") as gateway, state.login(gateway) as client:
        producers.append(produce_idempotently(client, new_producer(client), [0, 2]))
        fill_groups(client)
        if backup:
            expected["backup"] = {"kafka": state.kafka_view(client), "producers": producers}
            lakestream(deployment, "backup", backup)
        client.produce("orders", [b"after the backup"], (1,))
        expected["deployment"] = {"kafka": state.kafka_view(client), "producers": producers}
        gateway.kill()
    expected["commands"] = state.command_view(deployment)
    return expected


def export(deployment, folder):
    for value, stream in state.EXPORTS.items():
        lakestream(deployment, "export", stream, folder / value, "--value", value)


def main(out, work):
    embedded = work / "embedded"
    (embedded / "exports").mkdir(parents=True)
    expected = {"embedded": fill(embedded / "data", embedded / "backup")}
    export(embedded / "data", embedded / "exports")
    expected["exports"] = state.tables(embedded / "exports")
    archive.pack(embedded, out / "deployment.tar.xz")
    state.append_later_records(embedded / "data")
    export(embedded / "data", embedded / "exports")
    expected["continued_exports"] = state.tables(embedded / "exports")

    cluster = work / "cluster"
    cluster.mkdir()
    with Oxia(state.OXIA_SHARDS) as oxia:
        config = shutil.move(launcher.oxia_deployment(cluster, oxia), work)
        expected["oxia"] = fill(config, settle_seconds=65)  # younger records are not compacted
        (cluster / "listing.jsonl").write_text(state.oxia_listing("print", oxia).replace(str(cluster), "$FOLDER"))
    archive.pack(cluster, out / "oxia.tar.xz")
    (out / "expected.json.xz").write_bytes(lzma.compress(json.dumps(expected, indent=1).encode()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-") as scratch:
        main(pathlib.Path(sys.argv[1]), pathlib.Path(scratch))
