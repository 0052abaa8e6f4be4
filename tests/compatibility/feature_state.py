"""What record_features.py and feature_release_test.py share: running a deployment, and describing all it holds."""

import contextlib
import json

import gateway_state
from gateway_state import coordinated
from testlib import launcher, tables
from testlib.common import wait_until
from testlib.kafka import producing, transacting, wire
from testlib.kafka.accounts import must
from testlib.kafka.kafka_calls import EARLIEST, LATEST, Client
from testlib.kafka.registry_client import Registry

from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import NoSuchTableError

SETTINGS = {
    **gateway_state.SETTINGS,
    # No sweep runs, so the recorded transactions stay open and their IDs are kept, however old they are.
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 86_400_000,
}
EXPORTS = {"payments": "json", "avro": "schema", "undone": "text", "lost": "text"}
# Its group's coordinator aborts this open transaction once it is overdue, so its state depends on the day.
WITH_OFFSETS = "with offsets"
TOPIC_CONFIG = 1
# The registry's prefix with the schema ID, and a value that uses the schema's reference.
SCHEMA_VALUES = {
    "avro": b"\0\0\0\0\2" + b"\x0e\x08Bonn",
    "protobuf": b"\0\0\0\0\4\0" + b"\x08\x07\x12\x06\x0a\x04Bonn",
    "json": b"\0\0\0\0\6" + b'{"id":7,"place":{"city":"Bonn"}}',
}


def postgres_deployment(folder, server):
    roots = "".join(f'{root} = "file://{folder}/data/{root}"\n' for root in ("wal", "compacted"))
    (folder / "lake.toml").write_text(f'metadata = "{server.url}"\n{roots}')
    return folder / "lake.toml"


def serve(deployment, zone, settings=None):
    settings = {**SETTINGS, "broker.rack": zone, **(settings or {})}
    return launcher.Gateway(settings, deployment, arguments=["--no-maintenance"])


def connect(gateway, zone=None):
    return Client(gateway.address, client_id=f"app,lakestream_az={zone}" if zone else "app")


def send(client, topic, batch):
    """Returns the error code and the offset, once the gateway has the partition."""

    def attempt():
        result = producing.produce(client, topic, batch)
        return result.error_code != producing.NOT_LEADER and [result.error_code, result.base_offset]

    return wait_until(attempt, 60)


def append(client, topic, value, key=None):
    assert send(client, topic, wire.batch([value], keys=[key]))[0] == producing.NONE


def plain(value):
    text = json.dumps(value, default=lambda item: item.decode("latin-1") if isinstance(item, bytes) else str(item))
    return json.loads(text)


def _partition(client, topic, index):
    def offset(timestamp):
        wanted = [{"name": topic, "partitions": [{"partition_index": index, "timestamp": timestamp}]}]
        return must(client, "ListOffsets", 9, replica_id=-1, topics=wanted).topics[0].partitions[0].offset

    start = offset(EARLIEST)
    return {
        "offsets": [start, transacting.fetch(client, topic, start, partition=index).last_stable_offset, offset(LATEST)],
        "records": [[r.offset, r.timestamp, r.key, r.value] for r in producing.read_all(client, topic, index, start)],
        "committed": transacting.committed(client, topic, start, partition=index),
    }


def _topic(client, name, topic):
    return {
        "id": topic.topic_id,
        "configs": {key: c.value for key, c in client.configs(name).items() if c.config_source == TOPIC_CONFIG},
        "partitions": [_partition(client, name, index) for index in range(len(topic.partitions))],
    }


def _transaction(client, name):
    found = transacting.describe(client, name)
    partitions = sorted([topic.topic, sorted(topic.partitions)] for topic in found.topics)
    return [found.transaction_state, found.producer_id, found.producer_epoch, partitions]


def _quotas(client):
    entries = must(client, "DescribeClientQuotas", 1, components=[], strict=False).entries
    return {
        str(sorted((e.entity_type, e.entity_name) for e in entry.entity)): {v.key: v.value for v in entry["values"]}
        for entry in entries
    }


def kafka_view(client):
    coordinated(client, "OffsetFetch", 7, group_id="committed", topics=None)
    names = [each.transactional_id for each in must(client, "ListTransactions", 0).transaction_states]
    view = {
        "topics": {name: _topic(client, name, t) for name, t in client.topics().items() if not t.is_internal},
        "transactions": {name: _transaction(client, name) for name in names if name != WITH_OFFSETS},
        "offsets": transacting.group_offset(client, "committed", "payments"),
        "quotas": _quotas(client),
    }
    return plain(view)


@contextlib.contextmanager
def registry_of(gateway):
    registry = Registry(gateway)
    with contextlib.closing(registry.connection):
        yield registry


def registry_view(gateway):
    def version(subject, number):
        path = f"/subjects/{subject}/versions/{number}"
        found = registry.get(path + "?deleted=true")
        return {
            **{name: found.get(name) for name in ("id", "version", "schema", "references")},
            "type": found.get("schemaType", "AVRO"),
            "referenced_by": registry.get(path + "/referencedby"),
        }

    with registry_of(gateway) as registry:
        return {
            subject: {
                "live": registry.get(f"/subjects/{subject}/versions"),
                "versions": [version(subject, n) for n in registry.get(f"/subjects/{subject}/versions?deleted=true")],
                "compatibility": registry.get(f"/config/{subject}?defaultToGlobal=true")["compatibilityLevel"],
                "mode": registry.get(f"/mode/{subject}?defaultToGlobal=true")["mode"],
            }
            for subject in registry.get("/subjects?deleted=true")
        }


def table_rows(gateway, name, count, folder):
    """The rows by partition and offset, once the table is in `folder` and has at least `count` of them."""
    catalog = RestCatalog("gateway", uri=gateway.http_url + "/iceberg")

    def load():
        with contextlib.suppress(NoSuchTableError):
            table = catalog.load_table(("default", name))
            snapshot = table.current_snapshot()
            here = snapshot and snapshot.manifest_list.startswith(f"file://{folder}/")
            return here and int(snapshot.summary["total-records"]) >= count and table

    return plain(tables.rows(wait_until(load, 120, f"the table {name} did not reach {count} rows")))


def export(deployment, folder, topic):
    """Returns the number of new rows."""
    arguments = ["export", topic, folder / "exports" / topic, "--value", EXPORTS[topic], "--json"]
    return json.loads(gateway_state.lakestream(deployment, *arguments))["records"]
