#!/usr/bin/env python3
"""Measures the web console in headless Chromium: first views of a large deployment, a fast tail, a large record and
the cost of an open overview. $LAKESTREAM names the command."""

import argparse
import json
import subprocess
import time
from typing import Any

from testlib import launcher
from testlib.browser import Browser
from testlib.cases.console_case import create_topics
from testlib.common import cpu_seconds, wait_until
from testlib.kafka import group_members, kafka_calls, wire

LONG_TASKS = """window.longest = 0; new PerformanceObserver((list) => {
    for (const task of list.getEntries()) window.longest = Math.max(window.longest, task.duration);
}).observe({ type: "longtask", buffered: true })"""
LARGEST_RESPONSE = "Math.max(...performance.getEntriesByType('resource').map((entry) => entry.encodedBodySize))"
ASSET_BYTES = """performance.getEntries().filter((entry) => entry.initiatorType !== "fetch")
    .reduce((total, entry) => total + (entry.decodedBodySize ?? 0), 0)"""


def cpu_used(pid: int, with_children: bool = False) -> float:
    own = float(cpu_seconds(pid))
    if not with_children:
        return own
    children = subprocess.run(["ps", "-o", "pid=", "--ppid", str(pid)], capture_output=True, text=True, check=False)
    return own + sum(cpu_used(int(child), True) for child in children.stdout.split())


def first_view(browser: Any, gateway: Any, page: str, text: str) -> None:
    browser.open("about:blank")
    started = time.monotonic()
    browser.open(f"{gateway.http_url}/ui/#/{page}")
    browser.expect(text)
    seconds = time.monotonic() - started
    largest = browser.run(LARGEST_RESPONSE) >> 10
    print(f"first view of {page:31} until {text!r:22} {seconds:5.2f} s, largest response {largest} KiB")


def measure_overview(browser: Any, gateway: Any, seconds: int) -> None:
    def share(pid: int, with_children: bool) -> Any:
        before = cpu_used(pid, with_children)
        return lambda: 100 * (cpu_used(pid, with_children) - before) / seconds

    for page in ("about:blank", f"{gateway.http_url}/ui/"):
        browser.open(page)
        time.sleep(3)
        shares = share(gateway.process.pid, False), share(browser.process.pid, True)
        time.sleep(seconds)
        name = "closed" if page == "about:blank" else "open"
        print(f"overview {name:6}: gateway {shares[0]():.1f}% of a core, browser {shares[1]():.1f}%")


def measure_tail(browser: Any, gateway: Any, client: Any, seconds: int) -> None:
    client.create("fast", 4, {"retention.bytes": str(64 << 20)})
    batch = wire.batch([json.dumps({"text": "x" * 1000}).encode()] * 1000)
    data = [{"name": "fast", "partition_data": [{"index": index, "records": batch} for index in range(4)]}]
    browser.open(f"{gateway.http_url}/ui/#/records?topic=fast&start=live")
    browser.expect("Waiting for new records")
    browser.run(LONG_TASKS.replace("true", "false"))
    sent, started = 0, time.monotonic()
    while (elapsed := time.monotonic() - started) < seconds:
        time.sleep(max(0, sent / (50 << 20) - elapsed))
        client.call("Produce", 9, acks=-1, timeout_ms=60000, topic_data=data)
        sent += 4 * len(batch)
    browser.expect("left out")
    longest, status = browser.run("longest"), browser.text(".status span")
    print(f"tail at {sent / elapsed / 2**20:.0f} MiB/s: longest task {longest:.0f} ms (0: under 50); {status}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, default=10_000, help="topics, and partitions of one; a tenth are groups")
    parser.add_argument("--seconds", type=int, default=20, help="of the tail and of the overview")
    arguments = parser.parse_args()
    size = arguments.size
    with launcher.Gateway() as gateway, kafka_calls.Client(gateway.address, timeout=600) as client:
        for first in range(0, size, 1000):
            create_topics(client, [f"topic-{i:05}" for i in range(first, min(first + 1000, size))])
        create_topics(client, ["wide"], size)
        client.produce("wide", [b"record"], range(size))
        for i in range(size // 10):
            offsets = {("wide", partition): 0 for partition in range(size if i == 0 else 8)}
            wait_until(lambda i=i, offsets=offsets: not any(group_members.commit(client, f"g{i}", offsets)))
        client.create("large", 1, {"max.message.bytes": str(20 << 20)})
        client.produce("large", [json.dumps([1] * (8 << 20), separators=(",", ":")).encode()])
        browser = Browser()
        try:
            first_view(browser, gateway, "schemas", "No schemas")  # warms the browser up
            print(f"all assets: {browser.run(ASSET_BYTES) / 1024:.0f} KiB")
            for page, text in [
                ("overview", "Largest topics"),
                ("topics", "topic-00001"),
                ("topics?sort=records&order=down", "topic-00001"),
                ("partitions?topic=wide", f"1–50 of {size:,}"),
                ("records?topic=wide", "6 B"),
                ("groups", "g1"),
                ("groups?sort=lag&order=down", "g0"),
                ("group?group=g0", f"1–50 of {size:,}"),
                ("group?group=g0", f"Lag\n{size:,}"),
                ("transactions", "No open transactions"),
                ("tables", "No tables"),
                ("configs?topic=wide", "retention.ms"),
                ("record?topic=large&offset=0", "left out"),
            ]:
                first_view(browser, gateway, page, text)
            browser.run(LONG_TASKS)
            time.sleep(1)
            print(f"16 MiB record: longest task {browser.run('longest'):.0f} ms (0: under 50)")
            measure_overview(browser, gateway, arguments.seconds)
            measure_tail(browser, gateway, client, arguments.seconds)
            assert not browser.errors, browser.errors
        finally:
            browser.close()


if __name__ == "__main__":
    main()
