"""What record_gateway.py and gateway_release_test.py share: running a deployment, and describing all it holds."""

import json
import os
import subprocess

from testlib import launcher, wheels
from testlib.common import wait_until
from testlib.kafka import accounts, producing
from testlib.kafka.kafka_calls import BROKER, EARLIEST, LATEST, MAX_TIMESTAMP, Client

OXIA_SHARDS = 3
# The longest that a gateway accepts, so that the recorded offsets and producers do not expire for ten years.
SETTINGS = {
    "offsets.retention.minutes": 50_000_000,
    "producer.id.expiration.ms": 315_360_000_000,
    "group.initial.rebalance.delay.ms": 0,
}
EXPORTS = {"binary": "orders", "text": "latest", "csv": "trips", "json": "events"}
GROUPS = ("classic", "consumer", "offsets only/ü")
TOPIC_CONFIG, BROKER_DEFAULT = 1, 3

_READ_TABLE = """
import json, sys, pyarrow.parquet
tables = {}
for folder in sys.argv[2:]:
    table = pyarrow.parquet.read_table(f"{sys.argv[1]}/{folder}", page_checksum_verification=True)
    types = {field.name: str(field.type) for field in table.schema}
    for i, field in enumerate(table.schema):
        if pyarrow.types.is_timestamp(field.type):
            table = table.set_column(i, field.name, table[i].cast("int64"))
    rows = table.sort_by([("partition", "ascending"), ("offset", "ascending")]).to_pylist()
    tables[folder] = {"types": types, "rows": rows}
print(json.dumps(tables, default=lambda value: value.decode("latin-1") if isinstance(value, bytes) else str(value)))
"""


def output(*command, stdin=""):
    result = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, (command, result.returncode, result.stderr)
    return result.stdout


def lakestream(deployment, *arguments, stdin=""):
    return output(launcher.LAKESTREAM, *arguments, "--deployment", deployment, stdin=stdin)


def cursors(action, deployment):
    return output(os.environ["CURSOR_TOOL"], action, deployment).splitlines()


def oxia_listing(action, oxia, stdin=""):
    return output(os.environ["OXIA_LISTING"], action, oxia.url, stdin=stdin)


def serve(deployment, *arguments):
    return launcher.Gateway(SETTINGS, deployment, ["SASL_PLAINTEXT"], arguments)


def login(gateway, user="admin", mechanism="SCRAM-SHA-256"):
    return Client(gateway.address, sasl=(mechanism, user, accounts.PASSWORD))


def coordinated(client, api, version, **fields):
    """Waits until the coordinator has loaded its groups."""

    def attempt():
        response = client.call(api, version, **fields)
        return not accounts.error_codes(response) & {14, 15, 16} and response

    return wait_until(attempt, 60)


def _plain(value):
    text = json.dumps(value, default=lambda item: item.decode("latin-1") if isinstance(item, bytes) else str(item))
    return json.loads(text)


def _partition(client, topic, index):
    def offset(timestamp):
        wanted = [{"name": topic, "partitions": [{"partition_index": index, "timestamp": timestamp}]}]
        return accounts.must(client, "ListOffsets", 9, replica_id=-1, topics=wanted).topics[0].partitions[0].offset

    offsets = [offset(timestamp) for timestamp in (EARLIEST, LATEST, MAX_TIMESTAMP, 1_700_000_000_004)]
    records = producing.read_all(client, topic, index, offsets[0])
    return {"offsets": offsets, "records": [[r.offset, r.timestamp, r.key, r.value, r.headers] for r in records]}


def _configs(client, name, kind, source):
    return {key: config.value for key, config in client.configs(name, kind).items() if config.config_source == source}


def _offsets(client, group):
    topics = coordinated(client, "OffsetFetch", 7, group_id=group, topics=None).topics
    return sorted([t.name, p.partition_index, p.committed_offset, p.metadata] for t in topics for p in t.partitions)


def kafka_view(client):
    """Everything that a Kafka client can learn about what is stored."""
    topics = {
        name: {
            "id": topic.topic_id,
            "configs": _configs(client, name, 2, TOPIC_CONFIG),
            "partitions": [_partition(client, name, index) for index in range(len(topic.partitions))],
        }
        for name, topic in client.topics().items()
        if not topic.is_internal
    }
    acls = accounts.must(client, "DescribeAcls", 3, **accounts.ANY_ACL).resources
    users = accounts.must(client, "DescribeUserScramCredentials", 0, users=None).results
    view = {
        "topics": topics,
        "broker_configs": _configs(client, "", BROKER, BROKER_DEFAULT),
        "offsets": {group: _offsets(client, group) for group in GROUPS},
        "classic": coordinated(client, "DescribeGroups", 5, groups=["classic"]).groups[0],
        "consumer": coordinated(client, "ConsumerGroupDescribe", 1, group_ids=["consumer"]).groups[0],
        "acls": sorted(
            [r.resource_type, r.resource_name, r.pattern_type, a.principal, a.host, a.operation, a.permission_type]
            for r in acls
            for a in r.acls
        ),
        "users": {user.user: sorted(info.mechanism for info in user.credential_infos) for user in users},
    }
    return _plain(view)


def command_view(deployment):
    return {
        "jobs": lakestream(deployment, "read", "jobs"),
        "cursors": cursors("print", deployment),
        "holds": json.loads(lakestream(deployment, "hold", "list", "--json")),
    }


def tables(folder):
    python = wheels.installed("pyarrow") / "bin/python"
    return json.loads(output(python, "-c", _READ_TABLE, folder, *EXPORTS))


def append_later_records(deployment):
    """What the stream of each export gets after the recording."""
    trips = "id;city;fare;paid;day;at\n21;Köln;7,25;true;2026-03-01;2026-03-01 08:00:00\n22;Bonn;free;false;;\n"
    events = '{"id":21,"price":0.5,"user":{"name":"new"},"tags":["z"],"at":"2026-03-01T08:00:00Z"}\n{"id":"x"}\n'
    for stream, text in {"trips": trips, "events": events, "orders": "later\n", "latest": "later\n"}.items():
        lakestream(deployment, "append", stream, "--partition", "0", "--timestamp", "1800000000000", stdin=text)
