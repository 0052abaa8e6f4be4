"""Wire-level helpers for the produce tests."""

from testlib.common import wait_until
from testlib.kafka import wire

NONE, CORRUPT_MESSAGE, UNKNOWN_TOPIC, NOT_LEADER, REQUEST_TIMED_OUT, MESSAGE_TOO_LARGE = 0, 2, 3, 6, 7, 10
INVALID_ACKS, INVALID_TIMESTAMP, INVALID_REQUEST, OUT_OF_ORDER, OLD_EPOCH = 21, 32, 42, 45, 47
TRANSACTION_REFUSED, STORAGE_ERROR, UNSUPPORTED_COMPRESSION, INVALID_RECORD, UNKNOWN_TOPIC_ID = 53, 56, 76, 87, 100


def create_topic(connection, name, partitions=1, configs=None):
    topic = {"name": name, "num_partitions": partitions, "replication_factor": 1}
    topic["configs"] = [{"name": key, "value": value} for key, value in (configs or {}).items()]
    (result,) = connection.call("CreateTopics", 7, topics=[topic], timeout_ms=60000).topics
    assert result.error_code == NONE, result
    return result.topic_id


def request(topic, batches, acks=-1, timeout_ms=60000):
    """The fields of a Produce request. `batches` maps partitions to their records."""
    data = [{"index": index, "records": records} for index, records in batches.items()]
    return {"acks": acks, "timeout_ms": timeout_ms, "topic_data": [{"name": topic, "partition_data": data}]}


def first(response):
    return response.responses[0].partition_responses[0]


def produce(connection, topic, records, partition=0, version=12, **options):
    return first(connection.call("Produce", version, **request(topic, {partition: records}, **options)))


def numbered(producer, sequence, count=1, epoch=0):
    """A batch whose values are "PRODUCER:SEQUENCE"."""
    values = [b"%d:%d" % (producer, sequence + i) for i in range(count)]
    return wire.batch(values, producer_id=producer, epoch=epoch, sequence=sequence)


def read_all(connection, topic, partition=0, offset=0):
    result = []
    while True:
        wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 1 << 24}
        response = connection.call("Fetch", 11, max_bytes=1 << 24, topics=[{"topic": topic, "partitions": [wanted]}])
        data = response.responses[0].partitions[0]
        assert data.error_code == NONE, data
        result += wire.records(data.records)
        offset = result[-1].offset + 1 if result else offset
        if offset >= data.high_watermark:
            return result


def values(connection, topic, partition=0, offset=0):
    return [record.value for record in read_all(connection, topic, partition, offset)]


def leaders(gateway, topic):
    """The port of each partition's leader, according to this gateway."""
    with wire.Connection(gateway.address) as connection:
        response = connection.call("Metadata", 12, topics=[{"name": topic}])
    ports = {broker.node_id: broker.port for broker in response.brokers}
    return {p.partition_index: ports.get(p.leader_id) for p in response.topics[0].partitions}


def await_cluster(gateways):
    """Waits until these gateways see exactly each other."""

    def agreed():
        for gateway in gateways:
            with wire.Connection(gateway.address) as connection:
                brokers = connection.call("Metadata", 12, topics=[]).brokers
            if {broker.port for broker in brokers} != {g.port for g in gateways}:
                return False
        return True

    wait_until(agreed)


def await_packs(gateway):
    """Waits until all that the gateway has staged is in the WAL root, and deleted from the metadata store."""
    wait_until(lambda: gateway.metrics()["lakestream_writer_unpacked_bytes"] == 0, 60)


def metric(gateway, name):
    return gateway.metrics()["lakestream_gateway_" + name]
