"""Records a saved log in parts, and what else record_positions.py does not reach: record_parts.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

postgres.tar.xz   dump.sql, and the bucket with the two roots
expected.json.xz  what the release itself reported about the topics and the table

large    Deleted, and saved in two parts and the log record, which a hold keeps. Each has some of its eight index
         records. To need parts, those were padded in the database before the drop. "workers" is at offset 5.
maps     Deleted and recovered, so a recovery wrote the table's last snapshot and the subscription of "workers", which
         is at offset 2. The table's column `tags` has two sparse additions.
events   The group "hourly" has advanced in it, and so has a commit pace. Its ledger has the notice of a transaction
         that was being opened when the gateway was killed.
"""

import json
import pathlib
import random
import sys
import tempfile

import feature_state
import parts_state as state
from record_cluster import record
from record_staging import FOR_EVER, create_table
from testlib.common import wait_until
from testlib.kafka import producing, transacting
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import error_codes


def padding():
    """An unknown field of an index record, with 900,000 bytes that xz compresses well and zstd not at all.

    Two cycles of three-byte words alternate, and zstd's default level finds no match that short.
    """
    seeded = random.Random(1)
    first, second = ([seeded.randbytes(3) for _ in range(words)] for words in (401, 409))
    tag_and_length = bytes.fromhex("a206 a0f736")  # field 100
    return tag_and_length + b"".join(first[i % 401] + second[i % 409] for i in range(150_000))


def pad_index(database, log):
    with tempfile.NamedTemporaryFile("w", suffix=".sql") as script:
        script.write(
            f"update lakestream.records set value = value || '\\x{padding().hex()}'::bytea"
            f" where position('{log:020}-' in key) = 2;"
        )
        script.flush()
        database.sql(f"\\i {script.name}")


def fill_topics(deployment):
    with deployment.serve({"backup.enable": False}) as gateway, sm.Admin(gateway.address) as admin:
        for topic, count in (("events", 2), ("large", 8)):
            producing.create_topic(admin, topic, configs=FOR_EVER)
            for n in range(count):
                feature_state.append(admin, topic, b"%d" % n)
        create_table(admin, "maps", "json")
        for n in range(3):
            feature_state.append(admin, "maps", b'{"tags":{"key%d":%d}}' % (n, n))
            table = deployment.table(gateway, "maps", n + 1, None)
        for topic, offset in (("large", 5), ("maps", 2)):
            assert not error_codes(admin.reset("workers", topic, {0: offset}))
        producing.await_packs(gateway)
        return {"table": table}


def interrupt_opening(database, gateway, client):
    """The database accepts only ledgers with a notice, and so refuses the one with the transaction's entry."""
    producer = transacting.Producer(client, "teller")
    rule = "position('/ledger' in key) = 0 or get_byte(value, 0) >= 128"
    database.sql(f"alter table lakestream.records add constraint only_notices check ({rule})")
    client.send("Produce", 12, **producer.request("events", [b"never stored"]))
    wait_until(lambda: state.stored(database, "/ledger"))
    gateway.kill()
    database.sql("alter table lakestream.records drop constraint only_notices")


def fill(deployment, _proxy):
    deployment.topics = ("events", "large", "maps")
    expected = fill_topics(deployment)
    expected["records"] = deployment.records()
    (log,) = json.loads(deployment.run("stream", "describe", "large", "--json"))["partitions"]
    pad_index(deployment.database, log["log_id"])
    deployment.run("hold", "add", "mistake")
    for topic in ("large", "maps"):
        deployment.run("stream", "drop", topic)
    assert "the table maps continues" in deployment.run("stream", "recover", "maps")
    settings = {"backup.enable": False} | state.FREQUENT_SURVEYS
    with deployment.serve(settings) as gateway, feature_state.connect(gateway) as client:
        member = state.advance(gateway, client, "hourly")
        wait_until(lambda: state.stored(deployment.database, state.PACES))
        assert member.leave() == 0
        interrupt_opening(deployment.database, gateway, client)
    return expected


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as temporary:
        record(fill, pathlib.Path(sys.argv[1]), pathlib.Path(temporary))
