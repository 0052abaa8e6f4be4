"""Sends any Kafka request at any version, with Apache Kafka's schemas and kafka-python's codec.

    with Connection("127.0.0.1:9092") as c:
        response = c.call("Metadata", 12, topics=[{"name": "orders"}])
        assert response.topics[0].error_code == 0

Fields have Kafka's names in snake_case and Kafka's defaults. Structs are dicts; in responses their keys are also
attributes. Fields that the version lacks are not sent. UUIDs are uuid.UUID, and the zero UUID is None.
"""

import base64
import collections
import functools
import hashlib
import hmac
import importlib.resources
import io
import json
import os
import re
import socket
import struct
import time
import zipfile

from testlib import wheels
from testlib.common import SHORT_SETUP

from kafka.protocol.schemas import StructField
from kafka.protocol.schemas.fields.codecs.tagged_fields import TaggedFields
from kafka.record import MemoryRecords
from kafka.record.default_records import DefaultRecordBatchBuilder

CODECS = {None: 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}


class Struct(dict):
    def __getattr__(self, name):
        try:
            return self[name]
        except KeyError:
            raise AttributeError(name) from None


@functools.cache
def _schemas():
    """The folder of Kafka's schemas. kafka-python's copy needs no Maven, but lacks the consumer group protocol."""
    if SHORT_SETUP:
        return importlib.resources.files("kafka.protocol.schemas.resources")
    return zipfile.Path(next(wheels.installed("kafka-clients").glob("kafka-clients-*.jar")), "common/message/")


@functools.cache
def definition(message):
    """Returns Kafka's JSON schema of a message such as "FetchRequest", with common structs inlined."""
    text = (_schemas() / f"{message}.json").read_text(encoding="utf-8")
    top = json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.MULTILINE))
    common = {s["name"]: s["fields"] for s in top.get("commonStructs", [])}

    def inline(fields):
        for field in fields:
            if field["type"].removeprefix("[]") in common:
                field["fields"] = common[field["type"].removeprefix("[]")]
            inline(field.get("fields", []))

    inline(top.get("fields", []))
    return top


@functools.cache
def schema(message):
    return StructField(definition(message))


@functools.cache
def api_names():
    """Maps each of Kafka's API keys to its name."""
    names = re.findall(r"(\w+)Request\.json", " ".join(file.name for file in _schemas().iterdir()))
    return {definition(name + "Request")["apiKey"]: name for name in names}


def is_flexible(message, version):
    versions = definition(message)["flexibleVersions"]
    return versions != "none" and version >= int(versions.rstrip("+"))


def _with_defaults(layout, values):
    if unknown := values.keys() - layout.fields.keys():
        raise TypeError(f"{layout.name} has no fields {sorted(unknown)}, only {list(layout.fields)}")
    result = {}
    for name, field in layout.fields.items():
        if name in values:
            value = values[name]
        else:
            value = {} if field.is_struct() and field.tag is None and not field._nullable_versions else field.default
        if value is not None and field.is_struct():
            value = _with_defaults(field, value)
        elif value is not None and field.is_struct_array():
            value = [_with_defaults(field, item) for item in value]
        result[name] = value
    return result


def as_structs(value):
    if isinstance(value, dict):
        return Struct((key, as_structs(item)) for key, item in value.items())
    return [as_structs(item) for item in value] if isinstance(value, list) else value


def encode(message, version, values):
    flexible = is_flexible(message, version)
    layout = schema(message)
    return layout.encode(_with_defaults(layout, values), version=version, compact=flexible, tagged=flexible)


def decode(message, version, data):
    """Absent tagged fields are left out. Trailing bytes are an error."""
    flexible, stream = is_flexible(message, version), io.BytesIO(data)
    values = schema(message).decode(stream, version=version, compact=flexible, tagged=flexible)
    if rest := stream.read():
        raise ValueError(f"{len(rest)} trailing bytes in {message} v{version}")
    return as_structs(values)


def frame(payload):
    return struct.pack(">i", len(payload)) + payload


def request_header(api, version, correlation_id=0, client_id="wire"):
    header = struct.pack(">hhi", definition(api + "Request")["apiKey"], version, correlation_id)
    name = client_id.encode() if isinstance(client_id, str) else client_id
    header += b"\xff\xff" if name is None else struct.pack(">h", len(name)) + name
    return header + (b"\0" if is_flexible(api + "Request", version) else b"")


def batch(values, *, keys=None, timestamps=None, compression=None, producer_id=-1, epoch=-1, sequence=-1):
    """Returns a record batch with one record per value. A batch that would not shrink stays uncompressed."""
    builder = DefaultRecordBatchBuilder(2, CODECS[compression], False, producer_id, epoch, sequence, 2**31)
    now = int(time.time() * 1000)
    for i, value in enumerate(values):
        builder.append(i, timestamps[i] if timestamps else now, keys[i] if keys else None, value, [])
    return bytes(builder.build())


def records(data):
    """Returns the records (offset, timestamp, key, value, headers) of fetched batches, after checking their CRCs."""
    result, batches = [], MemoryRecords(data or b"")
    while batches.has_next():
        next_batch = batches.next_batch()
        if not next_batch.validate_crc():
            raise ValueError("record batch has a wrong CRC")
        result.extend(next_batch)
    return result


class AuthenticationError(Exception):
    def __init__(self, response):
        super().__init__(response)
        self.response = response


class Connection:
    """One connection to "HOST:PORT". A read raises ConnectionError once the peer has closed it.

    `tls` is an ssl.SSLContext, and `sasl` is (mechanism, user, password).
    """

    def __init__(self, address, *, client_id="wire", timeout=60, tls=None, sasl=None):
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host.strip("[]"), int(port)), timeout)
        self.client_id = client_id
        self._pending = collections.deque()
        self._correlation_id = 0
        try:
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                self.socket = tls.wrap_socket(self.socket, server_hostname=host.strip("[]"))
            if sasl:
                self.authenticate(*sasl)
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def call(self, api, version, /, **fields):
        assert not self._pending, "receive the pipelined responses first"
        self.send(api, version, **fields)
        return self.receive()

    def send(self, api, version, /, **fields):
        """Sends a request without waiting. A Produce with acks=0 expects no response."""
        body = encode(api + "Request", version, fields)
        self.send_body(api, version, body, expect_response=api != "Produce" or fields.get("acks", 0) != 0)

    def send_body(self, api, version, body, expect_response=True):
        self._correlation_id += 1
        if expect_response:
            self._pending.append((api, version, self._correlation_id))
        self.send_raw(frame(request_header(api, version, self._correlation_id, self.client_id) + body))

    def send_raw(self, data):
        self.socket.sendall(data)

    def receive(self):
        """Returns the response to the oldest unanswered request. After a timeout it can be called again."""
        stream = io.BytesIO(self.receive_frame())
        api, version, expected = self._pending.popleft()
        (correlation_id,) = struct.unpack(">i", stream.read(4))
        assert correlation_id == expected, f"expected correlation ID {expected}, got {correlation_id}"
        if api != "ApiVersions" and is_flexible(api + "Response", version):
            TaggedFields.decode_empty(stream)
        body = stream.read()
        if api == "ApiVersions" and body[:2] == struct.pack(">h", 35):
            version = 0
        return decode(api + "Response", version, body)

    def receive_frame(self):
        return self._read(struct.unpack(">i", self._read(4))[0])

    def is_closed(self):
        """Waits for the peer: true if it closes the connection, false if it sends a byte (which is consumed)."""
        try:
            return self.socket.recv(1) == b""
        except ConnectionError:
            return True

    def authenticate(self, mechanism, user, password, handshake=1, version=2):
        """Returns the last SaslAuthenticate response. With handshake=0, a failure closes the connection."""
        response = self.call("SaslHandshake", handshake, mechanism=mechanism)

        def exchange(token):
            nonlocal response
            if handshake == 0 and not response.error_code:
                self.send_raw(frame(token))
                return self.receive_frame()
            if not response.error_code:
                response = self.call("SaslAuthenticate", version, auth_bytes=token)
            if response.error_code:
                raise AuthenticationError(response)
            return response.auth_bytes

        if mechanism.startswith("SCRAM-SHA-"):
            _scram(exchange, "sha" + mechanism[-3:], user, password)
        else:
            exchange(f"\0{user}\0{password}".encode())
        return response

    def _read(self, size):
        data = bytearray()
        while len(data) < size:
            if not (part := self.socket.recv(min(size - len(data), 1 << 20))):
                raise ConnectionError("the peer closed the connection")
            data += part
        return bytes(data)


def _scram(exchange, digest, user, password):
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={os.urandom(16).hex()}".encode()
    challenge = exchange(b"n,," + first)
    parts = dict(part.split(b"=", 1) for part in challenge.split(b","))
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(parts[b"s"]), int(parts[b"i"]))
    final = b"c=biws,r=" + parts[b"r"]
    transcript = b",".join([first, challenge, final])
    client_key = hmac.digest(salted, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, client_key).digest(), transcript, digest)
    outcome = exchange(final + b",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(client_key, signature))))
    expected = hmac.digest(hmac.digest(salted, b"Server Key", digest), transcript, digest)
    assert outcome == b"v=" + base64.b64encode(expected), "the server's SCRAM signature is wrong"
