"""What the tests of a table's columns share."""

import io
import json
from pathlib import Path

from testlib import wheels
from testlib.cases.table_case import GatewayTableTestCase, call, table_configs
from testlib.kafka import wire
from testlib.kafka.producing import create_topic, produce
from testlib.tables import rows

wheels.use("confluent-kafka[avro,protobuf,json]", last=True)

import fastavro


def avro_record(type_name="R", **fields):
    """A field is a type, or a tuple of its type and its aliases."""
    pairs = [(name, kind if isinstance(kind, tuple) else (kind,)) for name, kind in fields.items()]
    full = [{"name": name, "type": kind, "aliases": aliases} for name, (kind, *aliases) in pairs]
    return {"type": "record", "name": type_name, "fields": full}


def logical(kind, name, **more):
    return {"type": kind, "connect.name" if "." in name else "logicalType": name, **more}


def types_of(table, *columns):
    return [str(table.schema().find_field(name).field_type) for name in columns]


def nulled(value):
    """Without empty lists, which is how pyiceberg reads a null list of structs."""
    if isinstance(value, dict):
        return {name: nulled(each) for name, each in value.items()}
    if isinstance(value, tuple):
        return tuple(map(nulled, value))
    return [nulled(each) for each in value] or None if isinstance(value, list) else value


def edit_checkpoint(location, edit):
    """Changes the columns that a table's checkpoint records, as an earlier release would have left them."""
    versions = Path(str(location).removeprefix("file://")).glob("metadata/v*.metadata.json")
    current = max(versions, key=lambda path: int(path.name[1:].split(".")[0]))
    metadata = json.loads(current.read_text())
    checkpoint = json.loads(metadata["properties"]["lakestream.checkpoint"])
    edit(checkpoint)
    metadata["properties"]["lakestream.checkpoint"] = json.dumps(checkpoint)
    current.unlink()
    current.write_text(json.dumps(metadata))


class TopicColumnsTestCase(GatewayTableTestCase):
    """A gateway, whose tables get a commit for each call of `feed`."""

    def setUp(self):
        super().setUp()
        self.sent = {}
        self.start_gateway()

    def start_gateway(self):
        self.server = self.serve()
        self.connection = self.connect(self.server)

    def topic(self, name, value_format, **configs):
        more = {f"lakestream.table.{key}": value for key, value in configs.items()}
        create_topic(self.connection, name, configs=table_configs(value_format) | more)
        self.sent[name] = 0

    def feed(self, topic, *values, key=None, wait=True):
        """A value that is not bytes is sent as JSON. Returns the table once it has them."""
        encoded = [value if isinstance(value, bytes) else json.dumps(value).encode() for value in values]
        self.assertEqual(produce(self.connection, topic, wire.batch(encoded, keys=[key] * len(values))).error_code, 0)
        self.sent[topic] += len(values)
        return self.loaded(topic) if wait else None

    def loaded(self, topic):
        return self.await_table(self.server, topic, self.sent[topic])

    def both_ways(self, name, records, *columns):
        """The rows, which must be the same after a commit for each record as after one for all."""
        self.topic(name, "schema")
        self.topic(name + "-whole", "schema")
        for record in records:
            table = self.feed(name, record)
        whole = self.feed(name + "-whole", *records)
        self.assertEqual(sorted(table.schema().column_names), sorted(whole.schema().column_names))
        self.assertEqual(nulled(rows(table, *columns)), nulled(rows(whole, *columns)))
        self.assertEqual(set(rows(table, "parse_error")), {(None,)})
        self.table = table
        return rows(table, *columns)

    def register(self, subject, schema, language="AVRO"):
        """Returns the prefix of its records."""
        call(self.server, f"/config/{subject}", "PUT", body={"compatibility": "NONE"})
        body = {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": language}
        status, registered = call(self.server, f"/subjects/{subject}/versions", "POST", body=body)
        self.assertEqual(status, 200, registered)
        return b"\0" + registered["id"].to_bytes(4, "big")

    def avro(self, subject, schema, value):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, fastavro.parse_schema(schema), value)
        return self.register(subject, schema) + out.getvalue()

    def protobuf(self, subject, text, body, index=b"\0"):
        return self.register(subject, 'syntax = "proto3"; ' + text, "PROTOBUF") + index + body
