"""A proxy in front of one gateway, which gives chosen clients a transient answer in its place."""

import contextlib
import dataclasses
import io
import socket
import struct
import threading
import time
from pathlib import Path

from testlib.kafka import wire

from kafka.protocol.schemas.fields.codecs.tagged_fields import TaggedFields

CLOSED = "CLOSED"
CODES = {
    "LEADER_NOT_AVAILABLE": 5,
    "NOT_LEADER_OR_FOLLOWER": 6,
    "REQUEST_TIMED_OUT": 7,
    "COORDINATOR_LOAD_IN_PROGRESS": 14,
    "COORDINATOR_NOT_AVAILABLE": 15,
    "NOT_COORDINATOR": 16,
    "KAFKA_STORAGE_ERROR": 56,
    "FETCH_SESSION_ID_NOT_FOUND": 70,
    "FENCED_LEADER_EPOCH": 74,
}


@dataclasses.dataclass(frozen=True)
class Answer:
    api: str
    error: str
    unless: str = ""

    def applies(self, library, version, request):
        only, bounded, first_version = self.unless.partition("below-version-")
        if bounded:
            return version >= int(first_version) or only not in ("", f"{library}-")
        if self.unless == "without-a-session":
            return request.get("session_id", 0) != 0
        if self.unless == "without-a-transactional-id":
            return request.transactional_id is not None
        if self.api == "Metadata":
            return request.topics != []
        return self.unless != library


def listed_answers():
    lines = Path(__file__).with_name("transient_answers.txt").read_text().splitlines()
    answers = [Answer(*line.split()) for line in lines if line and not line.startswith("#")]
    return answers + [Answer(api, CLOSED) for api in dict.fromkeys(answer.api for answer in answers)]


@dataclasses.dataclass
class Injection:
    """Gives the answer to the first request that it applies to, and to all others for `seconds` after that."""

    answer: Answer
    seconds: float
    library: str
    began: float | None = None

    def takes(self, version, request):
        if not self.answer.applies(self.library, version, request):
            return False
        if self.began is None:
            self.began = time.monotonic()
            return True
        return not self.over()

    def over(self):
        return self.began is not None and time.monotonic() >= self.began + self.seconds


def _each_partition(topics, names, result):
    """Mirrors the topics of a request. `names` maps a topic's fields to the response's; its partitions come last."""
    *same, (asked, answered) = names.items()
    return [
        {to: topic[name] for name, to in same if name in topic} | {answered: [result(each) for each in topic[asked]]}
        for topic in topics
    ]


def _refusal(api, request, code):
    error, by_name = {"error_code": code}, {"name": "name", "topic_id": "topic_id", "partitions": "partitions"}
    if api == "Produce":
        names = {"name": "name", "topic_id": "topic_id", "partition_data": "partition_responses"}
        unknown = error | {"base_offset": -1}
        return {"responses": _each_partition(request.topic_data, names, lambda p: unknown | {"index": p["index"]})}
    if api == "Fetch" and code != CODES["FETCH_SESSION_ID_NOT_FOUND"]:
        names = {"topic": "topic", "topic_id": "topic_id", "partitions": "partitions"}
        empty = error | {"high_watermark": -1, "records": b""}
        topics = _each_partition(request.topics, names, lambda p: empty | {"partition_index": p.partition})
        return {"responses": topics}
    if api in ("ListOffsets", "OffsetCommit", "TxnOffsetCommit"):
        topics = _each_partition(request.topics, by_name, lambda p: error | {"partition_index": p.partition_index})
        return {"topics": topics}
    if api == "OffsetForLeaderEpoch":
        names = {"topic": "topic", "partitions": "partitions"}
        return {"topics": _each_partition(request.topics, names, lambda p: error | {"partition": p.partition})}
    if api == "AddPartitionsToTxn":
        names, own = {"name": "name", "partitions": "results_by_partition"}, {"partition_error_code": code}
        topics = _each_partition(request.v3_and_below_topics, names, lambda index: own | {"partition_index": index})
        return {"results_by_topic_v3_and_below": topics}
    if api == "FindCoordinator":
        nobody = error | {"node_id": -1, "port": -1}
        return nobody | {"coordinators": [nobody | {"key": key} for key in request.get("coordinator_keys", [])]}
    if api == "OffsetFetch":
        # Version 1 has errors only for partitions.
        failed = error | {"committed_offset": -1}
        names = {"name": "name", "partition_indexes": "partitions"}
        topics = _each_partition(request.get("topics") or [], names, lambda i: failed | {"partition_index": i})
        groups = [error | {"group_id": group.group_id} for group in request.get("groups", [])]
        return error | {"groups": groups, "topics": topics}
    if api == "JoinGroup":
        return error | {"member_id": request.member_id, "protocol_name": ""}
    return error


def _read_frame(stream):
    size = stream.read(4)
    if len(size) < 4:
        raise ConnectionError("closed")
    return stream.read(struct.unpack(">i", size)[0])


class AnswerProxy:
    """Set `upstream` to the gateway's address, which must advertise `address`. `injections` are by client ID."""

    def __init__(self):
        self.injections, self.upstream = {}, None
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client):
        """One request at a time, as a Kafka broker would."""
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), client, client.makefile("rb") as requests:
            with wire.Connection(self.upstream, timeout=400) as gateway:
                while (response := self._respond(_read_frame(requests), gateway)) is not None:
                    client.sendall(wire.frame(response))

    def _respond(self, frame, gateway):
        def forward():
            gateway.send_raw(wire.frame(frame))
            return gateway.receive_frame()

        stream = io.BytesIO(frame)
        key, version, correlation_id, length = struct.unpack(">hh4sh", stream.read(10))
        api, injection = wire.api_names()[key], self.injections.get(stream.read(max(length, 0)).decode())
        if injection is None or injection.answer.api != api or injection.over():
            return forward()
        flexible = wire.is_flexible(api + "Request", version)
        if flexible:
            TaggedFields.decode_empty(stream)
        request = wire.schema(api + "Request").decode(stream, version=version, compact=flexible, tagged=flexible)
        request = wire.as_structs(request)
        if not injection.takes(version, request):
            return forward()
        header, error = correlation_id + b"\0" * flexible, injection.answer.error
        # These say nothing about the outcome, so the worst case is that the request has taken effect.
        done = forward() if api == "Metadata" or (api == "Produce" and error in (CLOSED, "REQUEST_TIMED_OUT")) else None
        if error == CLOSED:
            return None
        if api == "Metadata":
            fields = wire.decode("MetadataResponse", version, done[len(header) :])
            fields["topics"] = [topic | {"error_code": CODES[error], "partitions": []} for topic in fields.topics]
        else:
            fields = _refusal(api, request, CODES[error])
        return header + wire.encode(api + "Response", version, fields)
