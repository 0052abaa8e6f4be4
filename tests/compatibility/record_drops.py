"""Records a cluster in which topics were deleted by mistake: record_drops.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

postgres.tar.xz   dump.sql, and the bucket with the two roots and the automatic backups
expected.json.xz  what the release itself reported about the topics before it deleted them

A hold keeps what the drops saved. The last record of "events" was only staged when the gateway was killed.
The user "changed" had the password "old", and setting SCRAM-SHA-512 to "new" revoked its SCRAM-SHA-256.
The user "paired" got both credentials of "old" in one request.
"""

import pathlib
import sys
import tempfile
import time

import feature_state
from record_cluster import record
from record_staging import fill_events
from testlib.kafka import producing
from testlib.kafka.accounts import credential, must


def fill(deployment, proxy):
    deployment.topics = ("events", "direct")
    settings = {"backup.enable": True, "backup.interval.ms": 1000}
    with deployment.serve(settings) as gateway, feature_state.connect(gateway) as client:
        deployment.run("user", "create", "changed", input="old\n")
        must(client, "AlterUserScramCredentials", 0, upsertions=[credential("changed", "new", 2)])
        must(client, "AlterUserScramCredentials", 0, upsertions=[credential("paired", "old", one) for one in (1, 2)])
        fill_events(client)
        producing.await_packs(gateway)
        expected = {"backup": deployment.records()}
        time.sleep(6)  # several intervals; the test checks that the last backup has everything
        proxy.add_fault("respond", method="PUT", contains="/backups/", count=-1, status=403)
        proxy.add_fault("respond", method="PUT", contains="/wal/", count=-1, status=503)
        feature_state.append(client, "events", b"staged")
        expected["records"] = deployment.records()
        deployment.run("hold", "add", "mistake")
        must(client, "DeleteTopics", 5, topic_names=list(deployment.topics), timeout_ms=60000)
        gateway.kill()
    assert deployment.staged_keys(), "the last record was packed before the kill; record again"
    return expected


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as temporary:
        record(fill, pathlib.Path(sys.argv[1]), pathlib.Path(temporary))
