#!/usr/bin/env python3
"""Measures the CPU time and the peak memory that consuming costs a gateway, without a JVM.

The steps are those of `compare.py consume`, with a client that only checks offsets and sizes. It suits a busy machine,
and trials of an allocator: LD_PRELOAD is passed to the gateway alone with --preload.
"""

import argparse
import base64
import os
import random
import struct
import threading
import time

import load
from testlib import launcher
from testlib.kafka import producing, wire

PARTITIONS = 4
BATCH_RECORDS = 250
IN_FLIGHT = 5


def produce(broker: load.Broker, topic: str, batches: int) -> None:
    chance = random.Random(1)

    def body(turn: int) -> bytes:
        values = [base64.b64encode(chance.randbytes(load.RECORD_BYTES * 3 // 4)) for _ in range(BATCH_RECORDS)]
        batch = wire.batch(values)
        return bytes(wire.encode("ProduceRequest", 8, producing.request(topic, {turn % PARTITIONS: batch})))

    # More than a row group in each partition, so that repeated batches do not flatter compaction.
    bodies = [body(turn) for turn in range(16 * PARTITIONS)]
    with wire.Connection(broker.address) as connection:
        for turn in range(batches * PARTITIONS + IN_FLIGHT):
            if turn >= IN_FLIGHT and (error := producing.first(connection.receive()).error_code):
                raise RuntimeError(f"Produce failed with the error code {error}")
            if turn < batches * PARTITIONS:
                connection.send_body("Produce", 8, bodies[turn % len(bodies)])


def consume(broker: load.Broker, topic: str, batches: int) -> None:
    offsets = [0] * PARTITIONS
    with wire.Connection(broker.address) as connection:
        while min(offsets) < batches * BATCH_RECORDS:
            wanted = [
                {"partition": i, "fetch_offset": at, "partition_max_bytes": 1 << 20} for i, at in enumerate(offsets)
            ]
            topics = [{"topic": topic, "partitions": wanted}]
            response = connection.call("Fetch", 12, max_wait_ms=500, min_bytes=1, max_bytes=50 << 20, topics=topics)
            for index, partition in enumerate(response.responses[0].partitions):
                at = 0
                while at < len(partition.records):
                    offset, size = struct.unpack_from(">qi", partition.records, at)
                    if offset != offsets[index] or size < BATCH_RECORDS * load.RECORD_BYTES:
                        raise RuntimeError(f"partition {index} has a wrong batch at offset {offsets[index]}")
                    offsets[index] += BATCH_RECORDS
                    at += 12 + size
                if partition.error_code:
                    raise RuntimeError(f"Fetch failed with the error code {partition.error_code}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", nargs="?", default=launcher.LAKESTREAM, help="the lakestream binary to measure")
    parser.add_argument("--mib", type=int, default=512, help="of records")
    parser.add_argument("--preload", metavar="LIBRARY", help="for the gateway's LD_PRELOAD")
    options = parser.parse_args()
    launcher.LAKESTREAM = options.command
    batches = (options.mib << 20) // (PARTITIONS * BATCH_RECORDS * load.RECORD_BYTES)
    environment = {**os.environ, "LD_PRELOAD": options.preload} if options.preload else None
    with launcher.Gateway({"num.network.threads": None}, env=environment) as gateway:
        broker = load.Broker("gateway", gateway)
        topic = broker.new_topic(PARTITIONS)
        print(f"{'idle':22} {'':37}peak {broker.memory_mib('VmHWM'):4.0f} MiB")

        def step(label: str) -> None:
            cpu, began = broker.cpu_seconds(), time.monotonic()
            consume(broker, topic, batches)
            per_gib = (broker.cpu_seconds() - cpu) * 1024 / options.mib
            rate = options.mib / (time.monotonic() - began)
            print(
                f"{label:22} {per_gib:5.2f} CPU s/GiB {rate:12.0f} MiB/s   peak {broker.memory_mib('VmHWM'):4.0f} MiB"
            )

        threading.Thread(target=produce, args=(broker, topic, batches), daemon=True).start()
        step("produce and tail")
        step("catch-up")
        gateway.run("compact", "--now")
        time.sleep(10)  # until then, cached index records may name the WAL objects
        step("catch-up from Parquet")


if __name__ == "__main__":
    main()
