#!/usr/bin/env python3
"""Measures what a start of the gateway costs for idle partitions, groups and deleted topics.

The deployment is that of company.py, and grows with each step. Each start lasts 20 seconds, with a scraper and without
clients. $LAKESTREAM names the command.
"""

import argparse
import contextlib
import functools
import time

import company
from testlib.common import wait_until
from testlib.kafka import group_members, kafka_calls

SECONDS = 20


def measure(lake: company.Company, name: str) -> None:
    lake.gateway.stop()
    with lake.phase(name, recurring=False):
        lake.gateway.start()
        for _ in range(SECONDS):
            lake.gateway.get("/metrics")
            time.sleep(1)


def repack(lake: company.Company) -> None:
    """Each partition then begins with a Parquet file of two entries, which expire in a week."""
    with kafka_calls.Client(lake.gateway.address, timeout=300) as client:
        week = [{"name": "retention.ms", "value": "604800000"}]
        for topic in lake.topics:
            resource = {"resource_type": kafka_calls.TOPIC, "resource_name": topic, "configs": week}
            if error := client.call("AlterConfigs", 2, resources=[resource]).responses[0].error_code:
                raise RuntimeError(f"AlterConfigs failed with the error code {error}")
        for topic in lake.topics * 2:
            client.produce(topic, [b"later"], range(10))
    lake.sweep(0)
    files = 2 * 10 * len(lake.topics)  # the last entry gets a file of its own
    wait_until(company.slowly(lambda: lake.total("lakestream_compaction_files_total") >= files), 1800)


def add_groups(lake: company.Company, count: int) -> None:
    with kafka_calls.Client(lake.gateway.address, timeout=300) as client:
        for number in range(count):
            offsets = {(lake.topics[number % len(lake.topics)], index): 1 for index in range(10)}
            commit = functools.partial(group_members.commit, client, f"group-{number}", offsets)
            wait_until(lambda commit=commit: not any(commit()))


def add_deleted_topics(lake: company.Company, count: int) -> None:
    with kafka_calls.Client(lake.gateway.address, timeout=300) as client:
        for number in range(count):
            if client.create(f"deleted-{number}").error_code or client.delete(f"deleted-{number}"):
                raise RuntimeError("a topic could not be created and deleted")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("partitions", nargs="*", type=int, default=[1000, 10_000])
    for partitions in parser.parse_args().partitions:
        with contextlib.ExitStack() as stack:
            lake = company.Company(stack, partitions)
            measure(lake, "a start with records that await repacking")
            repack(lake)
            measure(lake, "a start with Parquet files that expire")
            add_groups(lake, partitions // 2)
            measure(lake, f"the same with {partitions // 2} idle groups")
            add_deleted_topics(lake, partitions // 10)
            measure(lake, f"the same with {partitions // 10} deleted topics")


if __name__ == "__main__":
    main()
