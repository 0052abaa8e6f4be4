"""A transactional producer and a committed reader at the level of single requests."""

import struct

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire

from kafka.record import MemoryRecords
from kafka.record.util import calc_crc32c

LOADING, NO_COORDINATOR, NOT_COORDINATOR, ILLEGAL_GENERATION, UNKNOWN_MEMBER = 14, 15, 16, 22, 25
POLICY_VIOLATION, INVALID_STATE, UNKNOWN_MAPPING, INVALID_TIMEOUT = 44, 48, 49, 50
NOT_ATTEMPTED, UNSTABLE, FENCED, ID_NOT_FOUND = 55, 88, 90, 105


def batch(values, producer_id, epoch, sequence, **options):
    data = bytearray(wire.batch(values, producer_id=producer_id, epoch=epoch, sequence=sequence, **options))
    data[22] |= 0x10
    struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
    return bytes(data)


class Producer:
    """With `old`, it enlists by requests of its own and keeps its epoch, as clients did before KIP-890."""

    def __init__(self, connection, name="t", *, old=False, timeout_ms=600_000):
        self.connection, self.name, self.old, self.timeout_ms = connection, name, old, timeout_ms
        self.sequences = {}
        response = self.init()
        assert response.error_code == p.NONE, response
        self.id, self.epoch = response.producer_id, response.producer_epoch

    def init(self, **fields):
        fields = {"transactional_id": self.name, "transaction_timeout_ms": self.timeout_ms, **fields}
        return self.connection.call("InitProducerId", 4, **fields)

    def identity(self):
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch}

    def enlist(self, topic, partitions):
        fields = {f"v3_and_below_{name}": value for name, value in self.identity().items()}
        topics = [{"name": topic, "partitions": list(partitions)}]
        response = self.connection.call("AddPartitionsToTxn", 3, v3_and_below_topics=topics, **fields)
        return [r.partition_error_code for r in response.results_by_topic_v3_and_below[0].results_by_partition]

    def request(self, topic, values, partitions=(0,)):
        """The fields of the next Produce request."""
        batches = {}
        for partition in partitions:
            sequence = self.sequences.get((topic, partition), 0)
            self.sequences[topic, partition] = sequence + len(values)
            batches[partition] = batch(values, self.id, self.epoch, sequence)
        return {**p.request(topic, batches), "transactional_id": self.name}

    def produce(self, request):
        response = self.connection.call("Produce", 11 if self.old else 12, **request)
        return response.responses[0].partition_responses

    def send(self, topic, *values, partitions=(0,)):
        """Retries as a client does. Returns the first partition's base offset."""
        if self.old:
            assert set(self.enlist(topic, partitions)) == {p.NONE}
        return self.resend(self.request(topic, values, partitions))

    def resend(self, request):
        def attempt():
            results = self.produce(request)
            assert {r.error_code for r in results} <= {p.NONE, p.NOT_LEADER}, results
            return all(r.error_code == p.NONE for r in results) and results

        return wait_until(attempt)[0].base_offset

    def commit_offset(self, group, topic, offset, partition=0, **member):
        if self.old:
            assert self.connection.call("AddOffsetsToTxn", 3, group_id=group, **self.identity()).error_code == p.NONE
        topics = [{"name": topic, "partitions": [{"partition_index": partition, "committed_offset": offset}]}]
        fields = {"group_id": group, "topics": topics, **self.identity(), **member}
        response = self.connection.call("TxnOffsetCommit", 3 if self.old else 5, **fields)
        return response.topics[0].partitions[0].error_code

    def end(self, commit, connection=None):
        """Returns the error code."""
        response = (connection or self.connection).call(
            "EndTxn", 3 if self.old else 5, committed=commit, **self.identity()
        )
        if not self.old and response.error_code == p.NONE:
            self.id, self.epoch, self.sequences = response.producer_id, response.producer_epoch, {}
        return response.error_code

    def commit(self):
        assert (code := self.end(True)) == p.NONE, code

    def abort(self):
        assert (code := self.end(False)) == p.NONE, code


def fetch_request(topic, offset=0, partition=0, max_bytes=1 << 24, committed=True, **fields):
    wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": max_bytes}
    topics = [{"topic": topic, "partitions": [wanted]}]
    return {"isolation_level": int(committed), "max_bytes": 1 << 24, "topics": topics, **fields}


def fetch(connection, topic, offset=0, **options):
    return connection.call("Fetch", 11, **fetch_request(topic, offset, **options)).responses[0].partitions[0]


def delivered(data):
    """Returns (offset, value) of each fetched record. The value of a marker is None."""
    result, batches = [], MemoryRecords(data.records or b"")
    while batches.has_next():
        one = batches.next_batch()
        assert one.validate_crc()
        result += [(record.offset, None if one.is_control_batch else record.value) for record in one]
    return result


def committed(connection, topic, offset=0, **options):
    """The values up to the last stable offset."""
    values = []
    while True:
        data = fetch(connection, topic, offset, **options)
        assert data.error_code == p.NONE and data.aborted_transactions == [], data
        if offset >= data.last_stable_offset:
            return values
        records = delivered(data)
        values += [value for _, value in records if value is not None]
        offset = records[-1][0] + 1


def group_offset(connection, group, topic, stable=True):
    """Returns (offset, error code) of partition 0."""
    topics = [{"name": topic, "partition_indexes": [0]}]
    response = connection.call("OffsetFetch", 7, group_id=group, topics=topics, require_stable=stable)
    if response.error_code:
        return None, response.error_code
    return response.topics[0].partitions[0].committed_offset, response.topics[0].partitions[0].error_code


def describe(connection, name):
    return connection.call("DescribeTransactions", 0, transactional_ids=[name]).transaction_states[0]
