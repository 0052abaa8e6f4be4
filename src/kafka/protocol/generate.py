#!/usr/bin/env python3
"""Generates the Kafka message types and their layout tables: generate.py OUTPUT_FOLDER.

A file is written only when its content changes, so a change to one API recompiles only its users.
"""

import re
import sys
from pathlib import Path

from schema_parser import PRIMITIVES, Entry, Field, Message, Schema, load

NOTICE = "// Generated from src/kafka/protocol/schema. Do not edit.\n"
CPP_TYPES = {"bool": "bool", "error": "ErrorCode", "uuid": "Uuid", "string": "std::string", "bytes": "Buffer"}


def snake(name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()


def constant(name: str) -> str:
    return "k" + name.title().replace("_", "")


def source(includes: list[str], lines: list[str], header: bool = True) -> str:
    top = NOTICE + ("#pragma once\n\n" if header else "") + "".join(f"#include {name}\n" for name in includes)
    body = "\n".join(lines)
    return f"{top}\nnamespace lakestream::kafka::protocol {{\n\n{body}\n}}  // namespace lakestream::kafka::protocol\n"


def element_type(field: Field, message: Message, scope: str = "") -> str:
    if field.type == "records":
        return "BufferChain" if message.name.endswith("Response") else "Buffer"
    if field.type in PRIMITIVES:
        return CPP_TYPES.get(field.type, f"std::{field.type}_t")
    return scope + field.type


def value_type(field: Field, message: Message, scope: str = "") -> str:
    element = element_type(field, message, scope)
    return f"std::vector<{element}>" if field.array else element


def default_value(field: Field) -> str:
    if field.default in ("min", "max"):
        return f"{field.type}_{field.default}".upper()
    return "" if field.default == "null" else field.default


def member(field: Field, message: Message) -> str:
    cpp_type, initial = value_type(field, message), default_value(field)
    if field.optional:
        cpp_type, initial = f"std::optional<{cpp_type}>", "" if field.default == "null" else "std::in_place"
    first, last = field.versions
    note = (
        ""
        if field.versions == message.versions
        else f"  // v{first}" + ("+" if last == message.versions[1] else f"-{last}")
    )
    return f"  {cpp_type} {field.name}{{{initial}}};{note}"


def declare(message: Message, entry: Entry) -> list[str]:
    # The structs are aliased, not nested: std::optional cannot see the defaults of a nested struct in clang.
    space, lines = snake(message.name), []
    if message.structs:
        lines.append(f"namespace {space} {{")
        for name, fields in message.structs.items():
            lines += [f"struct {name} {{", *(member(field, message) for field in fields), "};"]
        lines += [f"}}  // namespace {space}", ""]
    lines.append(f"struct {message.name} {{")
    lines += [f"  using {name} = {space}::{name};" for name in message.structs]
    if message.name.endswith("Request"):
        lines.append(f"  using Response = {entry.name}Response;")
        lines.append(f"  static constexpr ApiKey kApiKey = ApiKey::k{entry.name};")
    if not message.name.endswith("Response"):
        values = {"Min": message.versions[0], "Max": message.versions[1], "FirstFlexible": message.flexible}
        lines += [f"  static constexpr std::int16_t k{name}Version = {value};" for name, value in values.items()]
    lines += ["  static const MessageLayout kLayout;", ""]
    return [*lines, *(member(field, message) for field in message.fields), "};", ""]


def message_header(entry: Entry) -> str:
    lines = [] if entry.key is None else [f"struct {entry.name}Response;", ""]
    lines += [line for message in entry.messages for line in declare(message, entry)]
    own = [f'"kafka/protocol/{name}.h"' for name in ("api_key", "codec", "error_code", "uuid")]
    return source(["<cstdint>", "<optional>", "<string>", "<vector>", *own], lines)


def field_row(field: Field, owner: str, message: Message) -> str:
    scope = f"{message.name}::"
    element = element_type(field, message, scope)
    kind = {"error": "int16", "records": "bytes"}.get(field.type, field.type) if field.type in PRIMITIVES else "struct"
    cells = [
        f'"{field.name}"',
        f"offsetof({owner}, {field.name})",
        "FieldType::" + constant("chain" if element == "BufferChain" else kind),
        "{{{}, {}}}".format(*field.versions),
        "{{{}, {}}}".format(*field.nullable),
        str(field.tag),
        default_value(field) or "0",
        f"&kArrayAccess<{element}>" if field.array else "nullptr",
        f"&kOptionalAccess<{value_type(field, message, scope)}>" if field.optional else "nullptr",
        f"FieldsOf(k{message.name}{field.type})" if kind == "struct" else "{}",
    ]
    return f"    {{{', '.join(cells)}}},"


def layouts(message: Message) -> list[str]:
    lines = []
    for name, fields in [*message.structs.items(), ("", message.fields)]:
        owner = f"{message.name}::{name}" if name else message.name
        lines.append(f"static constexpr Field k{message.name}{name}[] = {{")
        lines += [*(field_row(field, owner, message) for field in fields), "};"]
    first, last = message.versions
    values = f'"{message.name}", {{{first}, {last}}}, {message.flexible}, FieldsOf(k{message.name})'
    return [*lines, f"constinit const MessageLayout {message.name}::kLayout = {{{values}}};", ""]


def enum_header(name: str, values: dict[str, int], function: str, comment: str) -> str:
    lines = [
        f"enum class {name} : std::int16_t {{",
        *(f"  {key} = {value}," for key, value in values.items()),
        "};",
        "",
    ]
    return source(
        ["<cstdint>", "<string_view>"], [*lines, f"/// {comment}", f"std::string_view {function}({name} value);", ""]
    )


def name_function(name: str, names: dict[str, str], function: str, otherwise: str) -> list[str]:
    cases = [f'    case {name}::{key}: return "{text}";' for key, text in names.items()]
    return [
        f"std::string_view {function}({name} value) {{",
        "  switch (value) {",
        *cases,
        "  }",
        f'  return "{otherwise}";',
        "}",
        "",
    ]


def generate(schema: Schema) -> dict[str, str]:
    keys = {f"k{entry.name}": entry.key for entry in schema.entries if entry.key is not None}
    errors = {constant(name): code for name, code in schema.errors.items()}
    messages = [message for entry in schema.entries for message in entry.messages]
    files = {f"messages/{snake(entry.name)}.h": message_header(entry) for entry in schema.entries}
    headers = [f'"kafka/protocol/{name}"' for name in files]
    files["api_key.h"] = enum_header("ApiKey", keys, "ApiName", 'For example "Produce"; "Unknown" for other keys.')
    files["error_code.h"] = enum_header("ErrorCode", errors, "ErrorName", 'For example "NOT_COORDINATOR".')
    visits = [f"  visit(static_cast<{message.name}*>(nullptr));" for message in messages]
    files["all_messages.h"] = source(
        headers,
        ["/// Calls `visit` with a null pointer to each message type.", "template <class Visit>"]
        + ["void ForEachMessage(Visit visit) {", *visits, "}", ""],
    )
    lines = name_function("ApiKey", {key: key[1:] for key in keys}, "ApiName", "Unknown")
    lines += name_function("ErrorCode", {constant(name): name for name in schema.errors}, "ErrorName", "UNKNOWN")
    lines += [line for message in messages for line in layouts(message)]
    files["layouts.cc"] = source(['"kafka/protocol/all_messages.h"', '"kafka/protocol/layout.h"'], lines, header=False)
    return files


def main() -> None:
    if len(sys.argv) != 2:
        raise SystemExit(__doc__)
    folder = Path(sys.argv[1], "kafka/protocol")
    files = {folder / name: text for name, text in generate(load(Path(__file__).parent / "schema")).items()}
    for path, text in files.items():
        if not path.exists() or path.read_text() != text:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
    for stale in set(folder.glob("messages/*.h")) - files.keys():
        stale.unlink()


if __name__ == "__main__":
    main()
