"""The most expensive requests to the schema registry that are known, which calibrate its limit of work."""

import contextlib
import json
from collections.abc import Callable
from typing import Any

from rig.clusters import Gateways, Storage
from rig.session import Run, shape
from testlib.kafka.registry_client import Registry, body, record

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
SERIES: dict[str, tuple[str, Callable[[int], str]]] = {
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


def measure(run: Run, label: str, cluster: Gateways, client: Any, *request: Any) -> None:
    """Repeats the request while the registry asks for that."""
    seconds: list[float] = []
    response: Any = "error 50001"
    while response == "error 50001" and len(seconds) < 100:
        with run.measured(cluster) as costs:
            response = client.call(*request)
        seconds.append(costs["CPU s"])
    if isinstance(response, str) and response.startswith("error 5"):
        raise RuntimeError(f"{label}: {response}: {client.message}")
    label += f", refused with {response}" if isinstance(response, str) else ""
    run.record(f"{label}: CPU s of the most expensive request", max(seconds))
    run.record(f"{label}: requests", len(seconds))


def register_after(run: Run, label: str, kind: str, make: Callable[[int], str], versions: int) -> None:
    """Registers a schema after others that the gateway has not yet parsed, with the strictest level."""
    with run.gateways(Storage.FOLDER, maintenance=False) as cluster:
        client = Registry(cluster.servers[0])
        cluster.enter_context(contextlib.closing(client.connection))
        client.put("/config", compatibility="NONE")
        if not all(isinstance(client.register("s", make(n), kind), int) for n in range(versions)):
            raise RuntimeError(client.message)
        client.put("/config", compatibility="FULL_TRANSITIVE")
        measure(run, label, cluster, client, "POST", "/subjects/s/versions?normalize=true", body(make(versions), kind))


@shape("features")
def registry(run: Run) -> None:
    """The gateway's CPU time for registering schemas near the limits."""
    for label, (kind, make) in SERIES.items():
        register_after(run, label, kind, make, 1 if make is json_cases else min(run.scaled(2), 2))
    versions = run.scaled(500)
    register_after(run, f"Avro, {versions} versions", "AVRO", lambda n: avro_fields(n, 500), versions)
    register_after(run, f"Protobuf, {versions} versions", "PROTOBUF", lambda n: proto_fields(n, 500), versions)
