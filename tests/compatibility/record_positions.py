"""Records a cluster that has failed over after a topic with readers was deleted: record_positions.py FOLDER.

$LAKESTREAM names the command of that release. Never replace a recording.

postgres.tar.xz   dump.sql, and the bucket with the two roots and the automatic backups
expected.json.xz  what the release itself reported about the topics before it deleted "jobs"

A hold keeps what the drop saved. In "jobs", the group "readers" is at offset 4, and the share group "workers" has
accepted the first three of ten records. The ledgers of "events" have standing notices. The WAL root has the candidate
and the marker of the second timeline.
"""

import pathlib
import sys
import tempfile
import time

import queue_state
from record_cluster import record
from record_staging import FOR_EVER, fill_events
from testlib.common import wait_until
from testlib.kafka import producing
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import must
from testlib.kafka.group_members import commit


def fill_jobs(admin):
    producing.create_topic(admin, "jobs", configs=FOR_EVER)
    assert admin.configure("workers", sm.EARLIEST) == 0
    admin.produce("jobs", sm.numbers(0, 10))
    commit(admin, "readers", {("jobs", 0): 4})
    member = queue_state.worker(admin)
    assert member.take() == sm.counted(range(10))
    assert member.acknowledge((0, 2, sm.ACCEPT)) == 0
    wait_until(lambda: admin.progress("workers", "jobs")[0] == 3)


def fill(deployment, proxy):
    deployment.topics = ("events", "direct", "jobs")
    settings = {"backup.enable": True, "backup.interval.ms": 1000}
    with deployment.serve(settings) as gateway, sm.Admin(gateway.address) as admin:
        fill_events(admin)
        fill_jobs(admin)
        producing.await_packs(gateway)
        expected = {"records": deployment.records()}
        time.sleep(6)  # several intervals; the test checks that the last backup has everything
        proxy.add_fault("respond", method="PUT", contains="/backups/", count=-1, status=403)
        deployment.run("hold", "add", "mistake")
        must(admin, "DeleteTopics", 5, topic_names=["jobs"], timeout_ms=60000)
        deployment.database.shut_down()
        deployment.database.restart_through_recovery()
        wait_until(lambda: sum(".timeline-" in key for key in deployment.server.keys()) == 2, 60)
        gateway.kill()
    return expected


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lakestream-", dir="/tmp") as temporary:
        record(fill, pathlib.Path(sys.argv[1]), pathlib.Path(temporary))
