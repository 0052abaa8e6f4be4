"""What record_mirrors.py and mirror_release_test.py share: running two deployments, and describing all they hold."""

import base64
import contextlib
import json
from decimal import Decimal

import feature_state
import queue_state
from testlib import launcher, tables
from testlib.common import wait_until
from testlib.kafka import producing, transacting
from testlib.kafka import share_members as sm
from testlib.kafka.kafka_calls import EARLIEST, LATEST
from testlib.servers.brokers import background

CENTURY_MS = 3_153_600_000_000
GROUPS = ("readers", "moved", "deleted", "before", "after", "lowered")


class Deployment(queue_state.Deployment):
    topics = ("orders", "clicks", "lost.v1", "users", "accounts", "events")


class Pair:
    """A gateway of `deployment`, and one of its source, which is in folder/source."""

    def __init__(self, stack: contextlib.ExitStack, deployment, folder):
        # Without maintenance the source keeps more than its retention.bytes, as Kafka does.
        source = Deployment(folder / "source", deployment.env["TMPDIR"])
        self.source = stack.enter_context(source.serve({"log.retention.ms": CENTURY_MS}, ["--no-maintenance"]))
        self.gateway = stack.enter_context(deployment.serve())
        self.there, self.here = (stack.enter_context(sm.Admin(one.address)) for one in (self.source, self.gateway))
        self.deployment = deployment
        producing.await_cluster([self.gateway])

    @contextlib.contextmanager
    def following(self, *options):
        command = [launcher.LAKESTREAM, "mirror", "run", self.source.address, "--gateway", self.gateway.address]
        with background([*command, *options, "--deployment", self.deployment.name], env=self.deployment.env) as run:
            yield
            run.terminate()
            assert run.wait(60) == 0

    def status(self):
        return json.loads(self.gateway.run("mirror", "status", "--json", check=False).stdout)

    def await_copy(self, *topics):
        for topic in topics:
            wait_until(lambda t=topic: self.here.offset(t, LATEST).offset == self.there.offset(t, LATEST).offset, 90)

    def promote(self, topics):
        options = ["--gateway", self.gateway.address, "--idle-seconds", 0, "--topics", topics]
        return self.deployment.json("mirror", "promote", self.source.address, *options)

    def _topic(self, name):
        start, configs = self.here.offset(name, EARLIEST), self.here.configs(name)
        return {
            "id": self.here.topic(name).topic_id,
            "configs": {key: c.value for key, c in configs.items() if c.config_source == feature_state.TOPIC_CONFIG},
            "offsets": [start.offset, self.here.offset(name, LATEST).offset],
            "first_epoch": start.leader_epoch,
        }

    def view(self):
        view = {
            "offsets": {group: queue_state.offsets(self.here, group) for group in GROUPS},
            "queue": [self.here.progress("workers", "orders")[0], self.here.overrides("workers")],
            "topics": {name: self._topic(name) for name in Deployment.topics},
            "mirrors": {row["topic"]: [row["state"], row["end_offsets"]] for row in self.status()["topics"]},
        }
        return feature_state.plain(view)


def append_after_gap(admin, topic, value):
    """An aborted record comes first, for which a mirror has a filler."""
    producer = transacting.Producer(admin, "gaps")
    producer.send(topic, b"aborted")
    producer.abort()
    feature_state.append(admin, topic, value)


def _struct(*fields, **more):
    return {"type": "struct", "optional": True, "fields": fields, **more}


def change(admin, op, key, amount):
    """Produces a Debezium event, as JSON with its schema, of a row whose amount is a DECIMAL(65,30)."""
    decimal = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "optional": True}
    decimal["parameters"] = {"scale": "30", "connect.decimal.precision": "65"}
    columns = ({"field": "id", "type": "int32"}, {"field": "amount", **decimal})
    origin = _struct({"field": "connector", "type": "string"}, {"field": "ts_ms", "type": "int64"}, field="source")
    sides = (_struct(*columns, field=side) for side in ("before", "after"))
    numerator, denominator = Decimal(amount).as_integer_ratio()
    unscaled = numerator * 10**30 // denominator
    digits = base64.b64encode(unscaled.to_bytes(unscaled.bit_length() // 8 + 1, "big", signed=True)).decode()
    payload = {"before": None, "after": None, "source": {"connector": "mysql", "ts_ms": 1500}, "op": op}
    payload["before" if op == "d" else "after"] = {"id": key, "amount": digits}
    event = {"schema": _struct(*sides, origin, {"field": "op", "type": "string"}), "payload": payload}
    feature_state.append(admin, "accounts", json.dumps(event).encode(), b'{"id":%d}' % key)


def table_view(table):
    columns = {field.name: [field.field_id, str(field.field_type)] for field in table.schema().fields}
    return feature_state.plain({"columns": columns, "rows": tables.rows(table)})
