"""Short forms of the requests that the topic and fetch tests send."""


from testlib.kafka import wire
from testlib.launcher import GatewayTest

LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
TOPIC, BROKER = 2, 4


class Client(wire.Connection):
    def create(self, name, partitions=1, configs=None, replicas=1, assignments=(), **fields):
        topic = {
            "name": name,
            "num_partitions": partitions,
            "replication_factor": replicas,
            "assignments": list(assignments),
            "configs": [{"name": key, "value": value} for key, value in (configs or {}).items()],
        }
        return self.call("CreateTopics", 7, topics=[topic], **fields).topics[0]

    def delete(self, name):
        return self.call("DeleteTopics", 5, topic_names=[name], timeout_ms=60000).responses[0].error_code

    def topic(self, name, create=False):
        return self.call("Metadata", 12, topics=[{"name": name}], allow_auto_topic_creation=create).topics[0]

    def topics(self):
        return {topic.name: topic for topic in self.call("Metadata", 12, topics=None).topics}

    def configs(self, name, kind=TOPIC):
        resource = {"resource_type": kind, "resource_name": name, "configuration_keys": None}
        result = self.call("DescribeConfigs", 4, resources=[resource], include_synonyms=True).results[0]
        assert result.error_code == 0, result
        return {config.name: config for config in result.configs}

    def produce(self, topic, values, partitions=(0,), **batch):
        data = [{"index": partition, "records": wire.batch(values, **batch)} for partition in partitions]
        topics = [{"name": topic, "partition_data": data}]
        response = self.call("Produce", 9, acks=-1, timeout_ms=60000, topic_data=topics)
        errors = [partition.error_code for partition in response.responses[0].partition_responses]
        assert not any(errors), errors
        return response.responses[0].partition_responses[0]

    def send_fetch(self, topic, offsets, version=12, limit=1 << 20, epoch=-1, **fields):
        """`offsets` maps partitions to fetch offsets. From version 13, `topic` is an ID."""
        partitions = [
            {"partition": index, "fetch_offset": offset, "partition_max_bytes": limit, "current_leader_epoch": epoch}
            for index, offset in offsets.items()
        ]
        topics = [{"topic_id" if version >= 13 else "topic": topic, "partitions": partitions}] if offsets else []
        self.send("Fetch", version, topics=topics, **{"max_wait_ms": 0, "min_bytes": 1, **fields})

    def fetch(self, topic, offset, **fields):
        """Returns partition 0 of the response."""
        self.send_fetch(topic, {0: offset}, **fields)
        return partitions_of(self.receive())[0]

    def offset(self, topic, timestamp, version=9):
        partitions = [{"partition_index": 0, "timestamp": timestamp}]
        response = self.call("ListOffsets", version, replica_id=-1, topics=[{"name": topic, "partitions": partitions}])
        return response.topics[0].partitions[0]

    def delete_records(self, topic, offset):
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
        result = self.call("DeleteRecords", 2, topics=topics, timeout_ms=60000).topics[0].partitions[0]
        return result.error_code, result.low_watermark


def partitions_of(response):
    return {partition.partition_index: partition for topic in response.responses for partition in topic.partitions}


def offsets_of(partition):
    return [record.offset for record in wire.records(partition.records)]


class ClientTestCase(GatewayTest):
    def connect(self, gateway):
        client = Client(gateway.address)
        self.addCleanup(client.close)
        return client
