#!/usr/bin/env python3
"""Benchmarks of Iceberg tables. $LAKESTREAM names the command. Every table's row count is checked with pyiceberg.

speed     export --iceberg beside export to plain Parquet, as binary and as json
schemas   Avro and Protobuf records of 20 fields, per CPU second
latency   from a producer's acknowledgement until a query finds the record
memory    a gateway with 100 tables of 10 partitions, beside one without tables
commits   commit time, metadata size and file count over 10,000 commits; TMPDIR=/dev/shm saves their syncs
widening  memory and time to widen one column of a table of 1 GiB
"""

import argparse
import base64
import json
import random
import re
import resource
import shutil
import statistics
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from testlib import launcher
from testlib.common import cpu_seconds, wait_until
from testlib.kafka import wire
from testlib.kafka.producing import create_topic, metric, produce
from testlib.tables import RestCatalog, load

MIB = 1 << 20
WORDS = [f"word-{n}".encode() for n in range(1000)]


def verdict(met: bool) -> str:
    return "met" if met else "MISSED"


def lakestream(folder: Path, *arguments: object, stdin: bytes = b"") -> tuple[float, float]:
    """Returns the elapsed and the CPU seconds."""
    command = [launcher.LAKESTREAM, *map(str, arguments), "--quiet", "--deployment", str(folder / "data")]
    before, began = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    subprocess.run(command, input=stdin, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.monotonic() - began, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def check_rows(table: Any, expected: int) -> None:
    columns = [name for name in ("offset", "parse_error") if name in table.schema().column_names]
    found = table.scan(selected_fields=columns).to_arrow()
    errors = found.num_rows - found["parse_error"].null_count if "parse_error" in columns else 0
    if (found.num_rows, errors) != (expected, 0):
        sys.exit(f"the table has {found.num_rows} rows and {errors} errors, not {expected} and none")


def json_record(chance: random.Random) -> bytes:
    numbers = {f"n{i}": chance.randrange(10 ** (i + 1)) for i in range(6)}
    return json.dumps(numbers | {f"s{i}": chance.choice(WORDS).decode() for i in range(5)}).encode()


def measure_speed(folder: Path, scale: float) -> None:
    chance, count = random.Random(1), int(1_500_000 * scale)
    lines = b"\n".join(json_record(chance) for _ in range(count))
    lakestream(folder, "stream", "create", "s", "--partitions", 4)
    lakestream(folder, "append", "s", stdin=lines)
    for value in ("binary", "json"):
        plain, iceberg = [], []
        for _ in range(5):
            plain.append(lakestream(folder, "export", "s", folder / "plain", "--value", value))
            iceberg.append(lakestream(folder, "export", "s", folder / "table", "--value", value, "--iceberg"))
            check_rows(load(folder / "table"), count)
            for name in ("plain", "table"):
                shutil.rmtree(folder / name)
        ours, theirs = ([statistics.median(each) for each in zip(*runs, strict=True)] for runs in (iceberg, plain))
        ratio = theirs[0] / ours[0]
        print(f"{value}: {len(lines) / MIB / ours[0]:.0f} MiB/s, {ratio:.2f} of plain Parquet", end=" ")
        print(f"({theirs[1] / ours[1]:.2f} per CPU second); target 0.9: {verdict(ratio >= 0.9)}")


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def typed_record(chance: random.Random, protobuf: bool) -> bytes:
    """Eight integers, four doubles and eight strings."""
    factor = 1 if protobuf else 2  # Avro's numbers are zigzag-encoded
    fields = [(0, varint(factor * chance.randrange(10 ** (i + 1)))) for i in range(8)]
    fields += [(1, struct.pack("<d", chance.randrange(100_000) / 100)) for _ in range(4)]
    fields += [(2, varint(factor * len(word)) + word) for word in chance.choices(WORDS, k=8)]
    return b"".join((varint(n << 3 | kind) if protobuf else b"") + body for n, (kind, body) in enumerate(fields, 1))


def register(gateway: Any, topic: str, protobuf: bool) -> bytes:
    """Returns the prefix of the records."""
    types = list(enumerate(["int64" if protobuf else "long"] * 8 + ["double"] * 4 + ["string"] * 8, 1))
    text = json.dumps({"type": "record", "name": "R", "fields": [{"name": f"f{n}", "type": t} for n, t in types]})
    if protobuf:
        text = 'syntax = "proto3"; message R {' + "".join(f"{t} f{n} = {n};" for n, t in types) + "}"
    body = json.dumps({"schemaType": "PROTOBUF" if protobuf else "AVRO", "schema": text}).encode()
    url = f"{gateway.http_url}/subjects/{topic}-value/versions"
    with urllib.request.urlopen(urllib.request.Request(url, body, {"Content-Type": "application/json"})) as response:
        return struct.pack(">bi", 0, json.load(response)["id"]) + (b"\0" if protobuf else b"")


def measure_schemas(folder: Path, scale: float) -> None:
    chance, batches = random.Random(1), max(int(300 * scale), 1)
    for topic in ("avro", "protobuf"):
        size = 0
        with launcher.Gateway(deployment=folder / "data") as gateway, wire.Connection(gateway.address) as connection:
            create_topic(connection, topic)
            prefix = register(gateway, topic, topic == "protobuf")
            for _ in range(batches):
                values = [prefix + typed_record(chance, topic == "protobuf") for _ in range(4000)]
                size += sum(map(len, values))
                produce(connection, topic, wire.batch(values))
        seconds = []
        for _ in range(5):
            seconds.append(lakestream(folder, "export", topic, folder / "table", "--value=schema", "--iceberg")[1])
            check_rows(load(folder / "table"), batches * 4000)
            shutil.rmtree(folder / "table")
        rate = size / MIB / statistics.median(seconds)
        print(f"{topic}: {rate:.1f} MiB per CPU second; target 25: {verdict(rate >= 25)}")


def table_configs(interval: float) -> dict[str, str]:
    return {"lakestream.table": "json", "lakestream.table.commit.interval.ms": str(int(interval * 1000))}


def measure_latency(folder: Path, scale: float) -> None:
    interval, chance, delays = 60 * scale, random.Random(1), []
    with launcher.Gateway(deployment=folder / "data") as gateway, wire.Connection(gateway.address) as connection:
        create_topic(connection, "t", configs=table_configs(interval))
        catalog = RestCatalog("c", uri=gateway.http_url + "/iceberg")
        wait_until(lambda: catalog.table_exists("default.t"))
        # Each record follows a commit at once, which is the worst case.
        for count in range(1, 4):
            produce(connection, "t", wire.batch([json_record(chance)]))
            acknowledged = time.monotonic()
            while catalog.load_table("default.t").scan().to_arrow().num_rows < count:
                time.sleep(0.1)
            delays.append(time.monotonic() - acknowledged)
    worst = max(delays)
    print(f"at most {worst:.2f} s with an interval of {interval:g} s; target + 5 s: {verdict(worst <= interval + 5)}")


def measure_memory(folder: Path, scale: float) -> None:
    chance, peaks, rounds = random.Random(1), [], max(int(12 * scale), 1)
    batch = wire.batch([json_record(chance) for _ in range(200)])
    none: dict[str, str] = {}
    for configs in (none, table_configs(2)):
        deployment = folder / f"data-{len(configs)}"
        with launcher.Gateway(deployment=deployment) as gateway, wire.Connection(gateway.address) as connection:
            for n in range(100):
                create_topic(connection, f"t{n}", 10, configs)
            # One table also has a backlog.
            for _ in range(int(5000 * scale)):
                produce(connection, "t0", batch)
            for n in list(range(100)) * rounds:
                data = [{"name": f"t{n}", "partition_data": [{"index": p, "records": batch} for p in range(10)]}]
                connection.call("Produce", 12, acks=-1, timeout_ms=60000, topic_data=data)
            if configs:
                total = 200 * (1000 * rounds + int(5000 * scale))
                wait_until(lambda: metric(gateway, "table_records_total") == total, 900)  # noqa: B023
                check_rows(RestCatalog("c", uri=gateway.http_url + "/iceberg").load_table("default.t99"), 2000 * rounds)
            peaks.append(gateway.memory_mib("VmHWM"))
    extra = peaks[1] - peaks[0]
    print(f"{peaks[1]:.0f} MiB at the peak, {extra:.0f} more than without tables; target 256: {verdict(extra <= 256)}")


def measure_commits(folder: Path, scale: float) -> None:
    chance, step, samples = random.Random(1), max(int(1000 * scale), 1), []
    lakestream(folder, "stream", "create", "s")
    common = ["s", "--quiet", "--deployment", str(folder / "data")]
    follow = [str(folder / "table"), "--iceberg", "--value=binary", "--follow", "--interval=10ms"]
    with (
        subprocess.Popen(
            [launcher.LAKESTREAM, "append", *common], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL
        ) as appender,
        subprocess.Popen([launcher.LAKESTREAM, "export", *common, *follow], stdout=subprocess.PIPE) as exporter,
    ):
        assert appender.stdin
        assert exporter.stdout
        exporter.stdout.readline()
        for done in range(step, 10 * step + 1, step):
            began, cpu_before = time.monotonic(), cpu_seconds(exporter.pid)
            for _ in range(step):
                appender.stdin.write(json_record(chance) + b"\n")
                appender.stdin.flush()
                if not exporter.stdout.readline():
                    sys.exit("the exporter failed")
            elapsed, cpu = time.monotonic() - began, cpu_seconds(exporter.pid) - cpu_before
            files = [path.name for path in folder.glob("table/*/*")]
            newest = max(int(name[1:].split(".")[0]) for name in files if name.endswith(".json"))
            size = (folder / f"table/metadata/v{newest}.metadata.json").stat().st_size
            samples.append((elapsed / step * 1000, cpu / step * 1000, size / 1024, len(files)))
            line = "{:6} commits: {:.1f} ms each with the append, {:.1f} ms of CPU, metadata {:.0f} KiB, {} files"
            print(line.format(done, *samples[-1]), flush=True)
        exporter.terminate()
    check_rows(load(folder / "table"), 10 * step)
    growth = [max(column[5:]) / max(column[:5]) for column in zip(*samples, strict=True)]
    ratios = ", ".join(f"{ratio:.2f}" for ratio in growth)
    print(f"second half to first: {ratios}; target 1.25: {verdict(max(growth) <= 1.25)}")


def measure_widening(folder: Path, scale: float) -> None:
    chance, count = random.Random(1), 0
    lakestream(folder, "stream", "create", "s")
    for _ in range(max(round(16 * scale), 1)):
        pads = (base64.b64encode(chance.randbytes(1023)) for _ in range(65_536))
        lines = [b'{"n":%d,"pad":"%s"}' % pair for pair in enumerate(pads, count)]
        lakestream(folder, "append", "s", stdin=b"\n".join(lines))
        count += len(lines)
    export = ["export", "s", str(folder / "table"), "--value=json", "--iceberg"]
    lakestream(folder, *export)
    size = int(load(folder / "table").current_snapshot().summary["total-files-size"])
    lakestream(folder, "append", "s", stdin=b'{"n":0.5}')
    began, peak_kib = time.monotonic(), 0
    # The usage of a child would include this process's memory before the exec.
    with subprocess.Popen([launcher.LAKESTREAM, *export, "--quiet", "--deployment", folder / "data"]) as process:
        while process.poll() is None:
            found = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())
            peak_kib = int(found[1]) if found else peak_kib
            time.sleep(0.02)
    seconds = time.monotonic() - began
    total = sum(load(folder / "table").scan(selected_fields=["n"]).to_arrow()["n"].to_pylist())
    if total != count * (count - 1) / 2 + 0.5:
        sys.exit(f"the widened column has the sum {total}")
    print(f"{size / MIB:.0f} MiB in {seconds:.1f} s, with {peak_kib / 1024:.0f} MiB of memory;", end=" ")
    print(f"target 256: {verdict(peak_kib <= 256 * 1024)}")


BENCHMARKS: dict[str, Callable[[Path, float], None]] = {
    "speed": measure_speed,
    "schemas": measure_schemas,
    "latency": measure_latency,
    "memory": measure_memory,
    "commits": measure_commits,
    "widening": measure_widening,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="BENCHMARK", help="default: all")
    parser.add_argument("--scale", type=float, default=1, help="the share of the full work; 0.05 takes a minute")
    arguments = parser.parse_args()
    for name in arguments.names or BENCHMARKS:
        if name not in BENCHMARKS:
            parser.error(f"unknown benchmark {name}")
        print(f"== {name}", flush=True)
        with tempfile.TemporaryDirectory(prefix="lakestream-tables-") as folder:
            BENCHMARKS[name](Path(folder), arguments.scale)


if __name__ == "__main__":
    main()
