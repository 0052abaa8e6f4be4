"""Parses the schema tables (see schema/README.md)."""

from dataclasses import dataclass, field
from pathlib import Path

Versions = tuple[int, int]
NO_VERSIONS = (1, 0)
NEVER = 32767
PRIMITIVES = {"bool", "int8", "int16", "int32", "int64", "error", "uuid", "string", "bytes", "records"}


@dataclass
class Field:
    name: str
    type: str
    array: bool
    versions: Versions
    nullable: Versions
    tag: int
    default: str

    @property
    def optional(self) -> bool:
        return self.nullable != NO_VERSIONS and self.type != "records"


@dataclass
class Message:
    name: str
    versions: Versions
    flexible: int
    fields: list[Field] = field(default_factory=list)
    structs: dict[str, list[Field]] = field(default_factory=dict)  # each after the structs that it contains


@dataclass
class Entry:
    """An API with its request and response, or a data structure (no key) with one message."""

    name: str
    key: int | None
    messages: list[Message]


@dataclass
class Schema:
    entries: list[Entry] = field(default_factory=list)
    errors: dict[str, int] = field(default_factory=dict)


@dataclass
class Line:
    place: str
    words: list[str]
    children: list["Line"] = field(default_factory=list)

    def options(self, start: int, known: set[str]) -> dict[str, str]:
        options = {key: value for key, _, value in (word.partition("=") for word in self.words[start:])}
        self.require(options.keys() <= known, f"unknown options {sorted(options.keys() - known)}")
        return options

    def require(self, condition: bool, message: str) -> None:
        if not condition:
            raise SystemExit(f"{self.place}: {message}")


def read_outline(path: Path) -> list[Line]:
    stack = [Line("", [])]
    for number, text in enumerate(path.read_text().splitlines(), 1):
        if words := text.partition("#")[0].split():
            line = Line(f"{path}:{number}", words)
            depth, odd = divmod(len(text) - len(text.lstrip()), 2)
            line.require(not odd and depth < len(stack), "indent by two spaces per level")
            stack[depth].children.append(line)
            stack[depth + 1 :] = [line]
    return stack[0].children


def parse_versions(line: Line, text: str, outer: Versions) -> Versions:
    if not text:
        return outer
    first, _, last = text.rstrip("+").partition("-")
    versions = (int(first), int(last) if last else outer[1])
    line.require(outer[0] <= versions[0] <= versions[1] <= outer[1], f"versions {text} are outside {outer}")
    return versions


def parse_field(line: Line, message: Message, outer: Versions) -> Field:
    name, type_name, *rest = line.words
    has_versions = bool(rest) and rest[0][0].isdigit()
    versions = parse_versions(line, rest[0] if has_versions else "", outer)
    options = line.options(2 + has_versions, {"nullable", "tag", "default"})
    nullable = parse_versions(line, options["nullable"], versions) if "nullable" in options else NO_VERSIONS
    base = type_name.removesuffix("[]")
    result = Field(
        name, base, base != type_name, versions, nullable, int(options.get("tag", -1)), options.get("default", "")
    )
    if line.children:
        message.structs[base] = parse_fields(line, message, versions)
    line.require(base in PRIMITIVES or base in message.structs, f"unknown type {base}")
    if result.tag >= 0:
        line.require(versions[0] >= message.flexible, "a tagged field needs a flexible version")
        line.require(not result.optional or result.default == "null", "a nullable tagged field must default to null")
    return result


def parse_fields(parent: Line, message: Message, versions: Versions) -> list[Field]:
    fields = [parse_field(line, message, versions) for line in parent.children]
    tags = [f.tag for f in fields if f.tag >= 0]
    parent.require(tags == sorted(set(tags)), "tags must ascend")
    return fields


def parse_entry(line: Line) -> Entry:
    kind, name = line.words[:2]
    options = line.options(2, {"key", "versions", "flexible"})
    versions = parse_versions(line, options["versions"], (0, NEVER))
    if kind == "api":
        line.require([c.words for c in line.children] == [["request"], ["response"]], "expected request and response")
        sections = {name + child.words[0].title(): child for child in line.children}
    else:
        line.require(kind == "data", f"unknown keyword {kind}")
        sections = {name: line}
    messages = [Message(title, versions, int(options.get("flexible", NEVER))) for title in sections]
    for message in messages:
        message.fields = parse_fields(sections[message.name], message, versions)
    return Entry(name, int(options["key"]) if kind == "api" else None, messages)


def load(folder: Path) -> Schema:
    schema = Schema()
    for line in (line for path in sorted(folder.glob("*.txt")) for line in read_outline(path)):
        if line.words[0] == "error":
            schema.errors[line.words[1]] = int(line.options(2, {"code"})["code"])
        else:
            schema.entries.append(parse_entry(line))
    schema.entries.sort(key=lambda entry: NEVER if entry.key is None else entry.key)
    return schema
