#!/usr/bin/env python3
"""Measures the schema registry: the gateway's CPU time for the most expensive requests that are known, and lookups
among 100 and 100,000 versions. $LAKESTREAM names the command, and $REGISTRY_FILL the build's bench/registry_fill."""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from testlib import launcher
from testlib.common import cpu_seconds
from testlib.kafka.registry_client import Registry, body, record, reference

P3 = 'syntax = "proto3"; '


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def avro_fields(n: int, count: int = 24_000) -> str:
    return compact({**record(*((f"f{i}", "int") for i in range(count))), "doc": str(n)})


def avro_values(n: int) -> str:
    return compact({**record(), "doc": str(n), "x": [i % 10 + 0.5 for i in range(249_000)]})


def avro_reversed(n: int) -> str:
    fixed = [{"type": "fixed", "name": f"F{i}", "size": 1} for i in range(1_500)]
    return compact({**record(("u", [f["name"] for f in fixed]), ("d", fixed)), "doc": str(n), "x": [0.5] * 230_000})


def avro_unions(n: int) -> str:
    return compact([{"type": "fixed", "name": f"F{i}", "size": 1, "doc": str(n)} for i in range(1_500)])


def json_properties(n: int) -> str:
    properties = {f"p{i}": {"type": "string", "maxLength": 10 + n} for i in range(11_000)}
    return compact({"properties": properties, "x": [0.5] * 130_000})


def json_cases(n: int) -> str:
    cases = [{"anyOf": [{"minLength": 1}, {"minLength": 2}]}] * 60
    keywords: dict[str, Any] = {"minLength": 0} if n else {"allOf": cases}
    return compact({"x": [0.5] * 249_000, **keywords})


def json_enum(n: int) -> str:
    listed = {"enum": list(range(60_000 + n))}
    uses = {f"p{i}": {"allOf": [{"$ref": "#/$defs/e"}]} for i in range(1_000)}
    return compact({"$defs": {"e": listed}, "properties": uses})


def proto_fields(n: int, count: int = 49_000) -> str:
    numbers = [*range(1, 19_000), *range(20_000, 60_000)][:count]
    return P3 + f"option (n) = {n}; message M{{" + "".join(f"M f{i}={i};" for i in reversed(numbers)) + "}"


def proto_linked(n: int) -> str:
    messages = "".join(f"message M{i}{{M{i} b=2;M{i} a=1;}}" for i in range(9_500))
    return P3 + f'option java_package = "p{n}";' + messages


def proto_options(n: int) -> str:
    return P3 + f"option (n) = {n}; option (o) = {{" + "a{b:1}" * 115_000 + "}; message M{M b=2;M a=1;}"


def proto_ranges(n: int) -> str:
    return P3 + f'option java_package = "p{n}"; message M {{ reserved ' + ",".join("7" * 770) + "; }"


# The language of each series of versions.
SHAPES: dict[str, tuple[str, Callable[[int], str]]] = {
    "Avro, 24,000 fields": ("AVRO", avro_fields),
    "Avro, 249,000 numbers": ("AVRO", avro_values),
    "Avro, types used before they are defined": ("AVRO", avro_reversed),
    "Avro, a union of 1,500 types": ("AVRO", avro_unions),
    "JSON Schema, 11,000 changed properties": ("JSON", json_properties),
    "JSON Schema, 2^60 cases": ("JSON", json_cases),
    "JSON Schema, 1,000 uses of 60,000 values": ("JSON", json_enum),
    "Protobuf, 49,000 fields": ("PROTOBUF", proto_fields),
    "Protobuf, the same in Java's syntax": ("PROTOBUF", lambda n: proto_fields(n) + "reserved 1;"),
    "Protobuf, the same in protoc's syntax": ("PROTOBUF", lambda n: proto_fields(n) + "enum E{A=00;}"),
    "Protobuf, 9,500 linked messages": ("PROTOBUF", proto_linked),
    "Protobuf, an option of 690,000 tokens": ("PROTOBUF", proto_options),
    "Protobuf, 770 overlapping ranges": ("PROTOBUF", proto_ranges),
}


@contextlib.contextmanager
def serve(versions: int = 0) -> Iterator[tuple[Any, Any]]:
    with tempfile.TemporaryDirectory() as folder:
        deployment = f"{folder}/data"
        if versions:
            subprocess.run([os.environ["REGISTRY_FILL"], deployment, str(versions)], check=True)
        with launcher.Gateway(deployment=deployment, arguments=["--no-maintenance"]) as gateway:
            registry = Registry(gateway)
            with contextlib.closing(registry.connection):
                yield gateway, registry


def measure(name: str, gateway: Any, registry: Any, method: str, path: str, content: Any = None) -> float:
    """Repeats the request while the registry asks for that, and returns the CPU seconds of the most expensive."""
    costs: list[float] = []
    answer: Any = "error 50001"
    while answer == "error 50001" and len(costs) < 100:
        before = cpu_seconds(gateway.process.pid)
        answer = registry.call(method, path, content)
        costs.append(cpu_seconds(gateway.process.pid) - before)
    outcome = f"{answer}: {registry.message[-45:]}" if isinstance(answer, str) else "ok"
    print(f"{name:48} {max(costs):5.2f} s at most, {len(costs):2} requests, {outcome}", flush=True)
    return max(costs)


def register_after(
    name: str, kind: str, make: Callable[[int], str], versions: int, references: list[str] | None = None
) -> float:
    """Registers a schema after others that the gateway has not yet parsed, with the strictest level."""
    with serve() as (gateway, registry):
        registry.put("/config", compatibility="NONE")
        listed = [reference(f"r{i}", f"r{i}") for i in range(len(references or []))]
        for i, text in enumerate(references or []):
            assert isinstance(registry.register(f"r{i}", text, kind), int), registry.message
        for n in range(versions):
            assert isinstance(registry.register("s", make(n), kind, references=listed), int), registry.message
        registry.put("/config", compatibility="FULL_TRANSITIVE")
        content = body(make(versions), kind, references=listed)
        return measure(name, gateway, registry, "POST", "/subjects/s/versions?normalize=true", content)


def expensive_requests() -> None:
    costs = [register_after(name, kind, make, 1 if make is json_cases else 2) for name, (kind, make) in SHAPES.items()]
    costs.append(register_after("Avro, 500 versions of 500 fields", "AVRO", lambda n: avro_fields(n, 500), 500))
    costs.append(
        register_after("Protobuf, 500 versions of 500 fields", "PROTOBUF", lambda n: proto_fields(n, 500), 500)
    )
    files = [P3 + f"message R{i} {{}} /*{'x' * 4_000}*/" for i in range(1_000)]
    costs.append(register_after("Protobuf, 1,000 references", "PROTOBUF", lambda n: proto_fields(n, 47_000), 2, files))
    with serve() as (gateway, registry):
        for n in range(100):
            registry.register(f"s{n}", proto_fields(n, 2_000), "PROTOBUF")
        costs.append(measure("A listing of 100 descriptors", gateway, registry, "GET", "/schemas?format=serialized"))
    with serve(99_900) as (gateway, registry):
        costs.append(measure("The first request with 100,000 versions", gateway, registry, "GET", "/subjects"))
        costs.append(measure("A listing of 16 MiB", gateway, registry, "GET", "/schemas?limit=32000"))
    print(f"the most expensive request: {max(costs):.2f} CPU seconds")


def lookups() -> None:
    with serve() as (_, few), serve(99_900) as (_, many):
        schemas = [avro_fields(n, 10) for n in range(100)]
        ids = {
            side: [side.register(f"t{n // 10}-value", text) for n, text in enumerate(schemas)] for side in (few, many)
        }

        def by_id(side: Any, n: int) -> None:
            assert side.get(f"/schemas/ids/{ids[side][n]}")["schema"] == schemas[n]

        def by_text(side: Any, n: int) -> None:
            assert side.call("POST", f"/subjects/t{n // 10}-value", body(schemas[n]))["id"] == ids[side][n]

        for name, look_up in (("by ID", by_id), ("of a known schema", by_text)):
            times: dict[Any, list[float]] = {few: [], many: []}
            for n in range(2_000):
                for side, taken in times.items():
                    started = time.perf_counter()
                    look_up(side, n % 100)
                    taken.append(time.perf_counter() - started)
            small, large = (statistics.median(taken) * 1e6 for taken in times.values())
            print(f"lookup {name}: {small:.0f} µs among 100 versions, {large:.0f} among 100,000: {large / small:.2f}")


def main() -> None:
    parts = {"requests": expensive_requests, "lookups": lookups}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=parts)
    parts[parser.parse_args().part]()


if __name__ == "__main__":
    main()
