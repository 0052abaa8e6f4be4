#!/usr/bin/env python3
"""Loads a gateway while topics, groups and connections come and go, and prints its memory and open files over time.

Each cycle creates a topic, produces to it and to a lasting one, reads both back through new groups, and deletes the
topic and the groups. Exits with an error if a record is wrong. $LAKESTREAM names the command.
"""

import argparse
import itertools
import os
import time
from typing import Any

from load import Broker
from testlib import launcher
from testlib.kafka import wire

import confluent_kafka

RECORDS_PER_CYCLE = 500
PARTITIONS = 8


def consume(broker: Broker, group: str, protocol: str, topic: str, expected: set[bytes]) -> None:
    settings: dict[str, Any] = {"bootstrap.servers": broker.address, "group.id": group, "group.protocol": protocol}
    consumer = confluent_kafka.Consumer({**settings, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    messages = consumer.consume(len(expected), timeout=60)
    consumer.close()
    if {message.value() for message in messages} != expected:
        raise RuntimeError(f"{topic}: read {len(messages)} records that differ from the {len(expected)} produced")


def cycle(broker: Broker, lasting: str, number: int) -> None:
    topic, group = broker.new_topic(PARTITIONS), f"group-{number}"
    values = {os.urandom(1024) for _ in range(RECORDS_PER_CYCLE)}
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.address, "enable.idempotence": True})
    for name in (topic, lasting):
        producer.list_topics(name, timeout=60)
        for i, value in enumerate(values):
            producer.produce(name, value, partition=i % PARTITIONS)
    producer.flush(60)
    consume(broker, group, "consumer" if number % 2 else "classic", topic, values)
    consume(broker, "lasting", "classic", lasting, values)
    broker.delete_topic(topic)
    with wire.Connection(broker.address) as connection:
        connection.call("DeleteGroups", 2, groups_names=[group])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--cycle-seconds", type=float, default=1, help="least time between cycles")
    options = parser.parse_args()
    with launcher.Gateway({"group.initial.rebalance.delay.ms": 0}) as gateway:
        broker = Broker("gateway", gateway)
        lasting = broker.new_topic(PARTITIONS)
        began, reported = time.monotonic(), 0
        print("minute  cycles  heap MiB  resident MiB  open files", flush=True)
        for number in itertools.count(1):
            due = time.monotonic() + options.cycle_seconds
            cycle(broker, lasting, number)
            time.sleep(max(0.0, due - time.monotonic()))
            minutes = (time.monotonic() - began) / 60
            if int(minutes) > reported or minutes >= options.minutes:
                reported, files = int(minutes), len(os.listdir(f"/proc/{gateway.process.pid}/fd"))
                memory = f"{broker.memory_mib('RssAnon'):8.0f}  {broker.memory_mib():12.0f}"
                print(f"{minutes:6.0f}  {number:6}  {memory}  {files:10}", flush=True)
            if minutes >= options.minutes:
                return


if __name__ == "__main__":
    main()
