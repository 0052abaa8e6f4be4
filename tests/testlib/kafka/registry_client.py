"""A client of the schema registry that shows statuses and error codes."""

import base64
import http.client
import json
from urllib.parse import urlsplit

from testlib import wheels
from testlib.kafka.accounts import PASSWORD
from testlib.launcher import GatewayTest

wheels.use("confluent-kafka[avro,protobuf,json]", "pyarrow")


def record(*fields, name="R"):
    """An Avro record. A field is (name, type) or (name, type, default)."""
    return {"type": "record", "name": name, "fields": [dict(zip(("name", "type", "default"), f)) for f in fields]}


def body(schema, kind="AVRO", **members):
    return {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": kind, **members}


def reference(name, subject, version=1):
    return {"name": name, "subject": subject, "version": version}


class Registry:
    """Each call returns the response's JSON. An error is the string "error CODE", and its text is in `message`."""

    def __init__(self, gateway, user=None):
        self.connection = http.client.HTTPConnection(urlsplit(gateway.http_url).netloc, timeout=120)
        self.headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
        if user:
            self.headers["Authorization"] = "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
        self.message = None

    def call(self, method, path, content=None):
        self.connection.request(method, path, None if content is None else json.dumps(content), self.headers)
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        if response.status == 200:
            return answer
        assert str(answer["error_code"]).startswith(str(response.status)), answer
        self.message = answer["message"]
        return f"error {answer['error_code']}"

    def get(self, path):
        return self.call("GET", path)

    def put(self, path, **content):
        return self.call("PUT", path, content)

    def delete(self, path):
        return self.call("DELETE", path)

    def register(self, subject, schema, kind="AVRO", **members):
        """Returns the ID, or the error."""
        answer = self.call("POST", f"/subjects/{subject}/versions", body(schema, kind, **members))
        return answer if isinstance(answer, str) else answer["id"]


class RegistryTestCase(GatewayTest):
    def registry(self, gateway=None, user=None):
        client = Registry(gateway or self.gateway(), user)
        self.addCleanup(client.connection.close)
        return client
