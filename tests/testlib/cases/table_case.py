"""Helpers and the base class of tests in which a gateway maintains tables."""

import base64
import json
import urllib.error
import urllib.request

from testlib.common import wait_until
from testlib.kafka import wire
from testlib.kafka.accounts import PASSWORD
from testlib.kafka.producing import produce
from testlib.tables import TableTestCase

from pyiceberg.catalog.rest import RestCatalog

TABLES = "/iceberg/v1/namespaces/default/tables"


def table_configs(value_format="text", **more):
    configs = {"lakestream.table": value_format, "lakestream.table.commit.interval.ms": "50"}
    return configs | {name.replace("_", "."): str(value) for name, value in more.items()}


def call(gateway, path, method="GET", user=None, body=None):
    """Returns the status and the JSON body."""
    headers = {"Content-Type": "application/json"}
    if user:
        headers["Authorization"] = "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
    request = urllib.request.Request(
        gateway.http_url + path, body and json.dumps(body).encode(), headers, method=method
    )
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return response.status, json.loads(response.read() or "null")
    except urllib.error.HTTPError as error:
        with error:
            return error.code, json.loads(error.read() or "null")


def row_count(gateway, name, user=None):
    status, body = call(gateway, f"{TABLES}/{name}", user=user)
    snapshots = body["metadata"]["snapshots"] if status == 200 else None
    return int(snapshots[-1]["summary"]["total-records"]) if snapshots else None


class GatewayTableTestCase(TableTestCase):
    reader_properties = {}

    def serve(self, **options):
        return self.gateway(deployment=self.deployment, env=self.env, **options)

    def connect(self, gateway):
        return self.enterContext(wire.Connection(gateway.address))

    def send(self, connection, topic, values, partition=0):
        batch = wire.batch([v if isinstance(v, bytes) else str(v).encode() for v in values])
        self.assertEqual(produce(connection, topic, batch, partition).error_code, 0)

    def await_table(self, gateway, name, count):
        """Loads the table through the gateway's catalog once it has at least `count` rows."""

        def reached():
            found = row_count(gateway, name)
            return found is not None and found >= count

        try:
            wait_until(reached, 120)
        except AssertionError:
            self.fail(f"{name} has {row_count(gateway, name)} rows, not {count}:\n{gateway.log()[-3000:]}")
        return RestCatalog("c", uri=gateway.http_url + "/iceberg", **self.reader_properties).load_table(
            ("default", name)
        )

    def listed(self):
        return {table["table"]: table for table in json.loads(self.run_command("table", "list", "--json").stdout)}

    def findings(self, *options, status=0):
        report = json.loads(self.run_command("fsck", "--json", *options, status=status).stdout)
        return [finding for finding in report["findings"] if "table" in finding]
