"""Scenarios for clients that ship no suite of their own. Each is a function that raises if the result is wrong."""

import json
import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from typing import TextIO

from testlib.common import ROOT, wait_until
from testlib.kafka import wire
from testlib.launcher import kcat
from testlib.servers.apache_kafka import run_tool

import confluent_kafka


@dataclass
class Scenario:
    name: str  # also that of its topic and its group
    address: str
    folder: Path
    log: TextIO
    packages: list

    def create(self, topic=None, partitions=3):
        topic = topic or self.name
        with wire.Connection(self.address) as c:
            request = {"name": topic, "num_partitions": partitions, "replication_factor": 1}
            expect(c.call("CreateTopics", 7, topics=[request], timeout_ms=60_000).topics[0].error_code, 0)
            wait_until(lambda: not c.call("Metadata", 9, topics=[{"name": topic}]).topics[0].error_code)

    def fill(self, count, partitions=3):
        self.create(partitions=partitions)
        kcat(self.address, "-P", "-t", self.name, "-X", "sticky.partitioning.linger.ms=0", input=numbers(count))

    def read(self, topic=None):
        return kcat(self.address, "-C", "-t", topic or self.name, "-e", "-q", "-X", "fetch.wait.max.ms=10").stdout

    def tool(self, main, *arguments, **options):
        result = run_tool(
            main if "." not in main else f"org.apache.kafka.tools.{main}",
            "--bootstrap-server",
            self.address,
            *arguments,
            **options,
        )
        print(main, *arguments, "\n", result.stdout[-3000:], result.stderr[-3000:], file=self.log)
        return result.stdout if options.get("check", True) else result


def expect(actual, expected):
    if actual != expected:
        raise AssertionError(f"expected {str(expected)[:1000]}, got {str(actual)[:1000]}")


def numbers(count):
    return "".join(f"{n}\n" for n in range(count))


def expect_numbers(words, count):
    expect(sorted(map(int, words)), list(range(count)))


def kcat_with_every_codec(s):
    s.create(partitions=1)
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        kcat(s.address, "-P", "-t", s.name, "-z", codec, "-X", "enable.idempotence=true", input=numbers(500))
    expect(s.read(), numbers(500) * 5)


def _confluent_kafka(s, protocol):
    from confluent_kafka import Consumer

    s.fill(500)
    config = {"bootstrap.servers": s.address, "group.id": s.name, "group.protocol": protocol}
    consumer = Consumer(config | {"auto.offset.reset": "earliest", "fetch.wait.max.ms": 50})
    consumer.subscribe([s.name])
    values, deadline = [], time.monotonic() + 60
    while len(values) < 500 and time.monotonic() < deadline:
        values += [message.value() for message in consumer.consume(500, 0.1)]
    expect_numbers(values, 500)
    consumer.commit(asynchronous=False)
    expect(sum(max(p.offset, 0) for p in consumer.committed(consumer.assignment())), 500)
    consumer.close()


def confluent_kafka_classic(s):
    _confluent_kafka(s, "classic")


def confluent_kafka_consumer_protocol(s):
    _confluent_kafka(s, "consumer")


LIBRDKAFKA = [kcat_with_every_codec, confluent_kafka_classic, confluent_kafka_consumer_protocol]


def _node(s, package, client):
    # Node looks for packages next to the script.
    script = s.folder / "client.mjs"
    script.write_text((ROOT / "tests/compat/node_clients.mjs").read_text())
    (s.folder / "node_modules").symlink_to(package / "node_modules")
    command = ["node", script, client, s.address, s.name, "500"]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=s.log, text=True, timeout=90, check=True)
    expect_numbers(json.loads(result.stdout), 500)


def kafkajs(s):
    _node(s, s.packages[0], "kafkajs")


def platformatic_classic(s):
    _node(s, s.packages[1], "classic")


def platformatic_consumer_protocol(s):
    _node(s, s.packages[1], "consumer")


NODE = [kafkajs, platformatic_classic, platformatic_consumer_protocol]


def topics_and_configs(s):
    topic = ("--topic", s.name)
    s.tool("TopicCommand", "--create", *topic, "--partitions", 3, "--replication-factor", 1)
    s.tool("ConfigCommand", "--alter", *topic, "--add-config", "retention.ms=123456")
    described = s.tool("TopicCommand", "--describe", *topic)
    expect(re.findall(r"Partition: (\d+)|(retention.ms=\d+)", described)[0], ("", "retention.ms=123456"))
    expect(re.findall(r"\sPartition: (\d+)", described), ["0", "1", "2"])
    s.tool("TopicCommand", "--delete", *topic)
    wait_until(lambda: s.name not in kcat(s.address, "-L").stdout)


def console_producer_and_consumer(s):
    s.create()
    s.tool("ConsoleProducer", "--topic", s.name, input=numbers(1000))
    options = ("--topic", s.name, "--group", s.name, "--from-beginning", "--max-messages", 1000)
    expect_numbers(s.tool("consumer.ConsoleConsumer", *options).split(), 1000)
    described = s.tool("consumer.group.ConsumerGroupCommand", "--describe", "--group", s.name)
    rows = [line.split() for line in described.splitlines() if line.startswith(s.name)]
    expect([sum(int(row[column]) for row in rows) for column in (3, 4, 5)], [1000, 1000, 0])


def offsets_are_trimmed_and_reset(s):
    s.fill(100, partitions=1)
    plan = s.folder / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": s.name, "partition": 0, "offset": 40}]}))
    s.tool("DeleteRecordsCommand", "--offset-json-file", plan)
    expect(s.tool("GetOffsetShell", "--topic", s.name, "--time", "earliest").split(), [f"{s.name}:0:40"])
    reset = ("--reset-offsets", "--to-offset", 70, "--execute", "--group", s.name, "--topic", s.name)
    s.tool("consumer.group.ConsumerGroupCommand", *reset)
    expect(kcat(s.address, "-G", s.name, "-e", "-q", s.name).stdout.split(), [str(n) for n in range(70, 100)])


def verifiable_producer_and_consumer_protocol(s):
    def events(output, name):
        return [event for event in map(json.loads, output.splitlines()) if event["name"] == name]

    s.create()
    produced = s.tool("VerifiableProducer", "--topic", s.name, "--max-messages", 2000, "--acks", -1)
    expect(events(produced, "tool_data")[0]["acked"], 2000)
    options = ("--topic", s.name, "--group-id", s.name, "--group-protocol", "consumer", "--max-messages", 2000)
    consumed = s.tool("VerifiableConsumer", *options, "--reset-policy", "earliest", "--verbose")
    expect_numbers([event["value"] for event in events(consumed, "record_data")], 2000)
    expect({event["success"] for event in events(consumed, "offsets_committed")}, {True})


def broker_configs_and_features(s):
    s.tool("ConfigCommand", "--alter", "--broker-defaults", "--add-config", "message.max.bytes=2000000")
    described = s.tool("ConfigCommand", "--describe", "--broker-defaults")
    expect(re.findall(r"DYNAMIC_DEFAULT_BROKER_CONFIG:message.max.bytes=(\d+)", described), ["2000000"])
    s.create(partitions=1)
    kcat(s.address, "-P", "-t", s.name, "-X", "message.max.bytes=2000000", input="x" * 1_500_000)
    expect(len(s.read().strip()), 1_500_000)
    expect(s.tool("FeatureCommand", "upgrade", "--feature", "group.version=1", check=False).returncode, 0)


def commits_are_read_from_the_offsets_topic(s):
    kcat(s.address, "-L", "-t", "__consumer_offsets")
    s.fill(10, partitions=1)
    kcat(s.address, "-G", s.name, "-X", "auto.offset.reset=earliest", "-e", "-q", s.name)
    # Without --partition the tool joins a group, which counts toward its timeout.
    options = ("--topic", "__consumer_offsets", "--partition", 0, "--offset", "earliest", "--timeout-ms", 5000)
    formatter = ("--formatter", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter")
    printed = s.tool("consumer.ConsoleConsumer", *options, *formatter)
    expect(re.findall(rf'"group":"{s.name}".*?"offset":(\d+)', printed)[-1:], ["10"])


def quotas_are_listed(s):
    client = ("--entity-type", "clients", "--entity-name", s.name)
    s.tool("ConfigCommand", "--alter", *client, "--add-config", "producer_byte_rate=20000")
    wait_until(lambda: "producer_byte_rate=20000.0" in s.tool("ConfigCommand", "--describe", *client))


def transactions_are_described_and_terminated(s):
    s.create(partitions=1)
    producer = confluent_kafka.Producer({"bootstrap.servers": s.address, "transactional.id": s.name, "log_level": 0})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(s.name, "aborted")
    expect(producer.flush(60), 0)
    expect(re.findall(rf"{s.name}\s+\d+\s+\d+\s+(\w+)", s.tool("TransactionsCommand", "list")), ["Ongoing"])
    described = s.tool("TransactionsCommand", "describe", "--transactional-id", s.name)
    expect(described.split()[-1], f"{s.name}-0")
    producers = s.tool("TransactionsCommand", "describe-producers", "--topic", s.name, "--partition", 0)
    expect(producers.split()[-1], "0")
    s.tool("TransactionsCommand", "forceTerminateTransaction", "--transactionalId", s.name)
    options = ("--num-records", 20, "--record-size", 8, "--throughput", -1, "--transaction-duration-ms", 1)
    s.tool("ProducerPerformance", "--topic", s.name, *options)
    wait_until(lambda: [len(value) for value in s.read().split()] == [8] * 20)


def client_compatibility(s):
    supported = ("offsets-for-times", "cluster-id", "describe-configs", "create-topics", "idempotent-producer")
    options = [word for feature in (*supported, "describe-acls") for word in (f"--{feature}-supported", "true")]
    options += ["--expect-record-too-large-exception", "false", "--num-cluster-nodes", 1]
    s.tool("ClientCompatibilityTest", "--topic", s.name, *options)


TOOLS = [
    topics_and_configs,
    console_producer_and_consumer,
    offsets_are_trimmed_and_reset,
    verifiable_producer_and_consumer_protocol,
    broker_configs_and_features,
    commits_are_read_from_the_offsets_topic,
    quotas_are_listed,
    transactions_are_described_and_terminated,
    client_compatibility,
]
