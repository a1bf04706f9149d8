"""Kafka's messages as dictionaries, encoded by the oracle's table of Kafka's schemas."""

import re
import struct
from dataclasses import dataclass, field
from io import BytesIO
from pathlib import Path
from typing import Any

TABLE = Path(__file__).resolve().parents[4] / "protocol/tests/golden/kafka/fields.txt"
SIZES = {"bool": 1, "int8": 1, "int16": 2, "int32": 4, "int64": 8, "uuid": 16}

Struct = dict[str, Any]


@dataclass
class Field:
    name: str
    kind: str
    versions: range
    default: Any
    is_tagged: bool
    fields: list[Field] = field(default_factory=list)


@dataclass
class Schema:
    api_key: int
    versions: range
    flexible_from: int | None
    fields: list[Field] = field(default_factory=list)


def parse_versions(text: str) -> range:
    first, last = text.split("-")
    return range(int(first), int(last) + 1)


def parse_default(kind: str, line: str) -> Any:
    if declared := re.search(r" = (\S+)", line):
        return int(declared[1].replace("true", "1"))
    if " null " in line:
        return None
    return 0 if kind in SIZES else "" if kind == "string" else []


def read_schemas() -> dict[str, Schema]:
    """The schemas by titles such as `Fetch request`."""
    schemas = {}
    levels: list[list[Field]] = []
    for line in TABLE.read_text().splitlines():
        words = line.split()
        depth = (len(line) - len(line.lstrip())) // 2
        if depth == 0:
            flexible_from = int(words[-1].rstrip("+")) if "flexible" in words else None
            schema = Schema(int(words[0]), parse_versions(words[3]), flexible_from)
            schemas[f"{words[1]} {words[2]}"] = schema
            levels = [schema.fields]
        else:
            default = parse_default(words[1], line)
            entry = Field(words[0], words[1], parse_versions(words[2]), default, "tag" in words)
            levels[depth - 1].append(entry)
            levels[depth:] = [entry.fields]
    return schemas


SCHEMAS = read_schemas()


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def read_varint(source: BytesIO) -> int:
    byte = source.read(1)[0]
    return byte if byte < 128 else byte & 127 | read_varint(source) << 7


class Codec:
    """One version of an API. It leaves out tagged fields, and those of other versions."""

    def __init__(self, api: str, version: int) -> None:
        self.request = SCHEMAS[f"{api} request"]
        self.response = SCHEMAS[f"{api} response"]
        self.version = version
        flexible_from = self.request.flexible_from
        self.is_flexible = flexible_from is not None and version >= flexible_from
        self.no_tags = b"\0" if self.is_flexible else b""

    def encode_request(self, correlation_id: int, request: Struct) -> bytes:
        header = struct.pack(">hhih", self.request.api_key, self.version, correlation_id, 0)
        return header + self.no_tags + self.encode("struct", self.request.fields, request)

    def decode_response(self, frame: bytes) -> Struct:
        source = BytesIO(frame[4 + len(self.no_tags) :])
        response: Struct = self.decode("struct", self.response.fields, source)
        return response

    def present(self, fields: list[Field]) -> list[Field]:
        return [it for it in fields if self.version in it.versions and not it.is_tagged]

    def encode(self, kind: str, fields: list[Field], value: Any) -> bytes:
        if kind in SIZES:
            return int(value).to_bytes(SIZES[kind], signed=True)
        if kind == "struct":
            unknown = value.keys() - {it.name for it in fields}
            assert not unknown, f"no version has the fields {unknown}"
            parts = (
                self.encode(entry.kind, entry.fields, value.get(entry.name, entry.default))
                for entry in self.present(fields)
            )
            return b"".join(parts) + self.no_tags
        if value is None:
            return self.encode_length(kind, -1)
        if kind.startswith("[]"):
            elements = (self.encode(kind[2:], fields, element) for element in value)
            return self.encode_length(kind, len(value)) + b"".join(elements)
        content: bytes = value.encode() if kind == "string" else value
        return self.encode_length(kind, len(content)) + content

    def encode_length(self, kind: str, length: int) -> bytes:
        if self.is_flexible:
            return varint(length + 1)
        return length.to_bytes(2 if kind == "string" else 4, signed=True)

    def decode(self, kind: str, fields: list[Field], source: BytesIO) -> Any:
        if kind in SIZES:
            return int.from_bytes(source.read(SIZES[kind]), signed=True)
        if kind == "struct":
            value = {
                it.name: self.decode(it.kind, it.fields, source) for it in self.present(fields)
            }
            for _ in range(read_varint(source) if self.is_flexible else 0):
                _tag = read_varint(source)
                source.read(read_varint(source))
            return value
        length = self.decode_length(kind, source)
        if length < 0:
            return None
        if kind.startswith("[]"):
            return [self.decode(kind[2:], fields, source) for _ in range(length)]
        return source.read(length).decode() if kind == "string" else source.read(length)

    def decode_length(self, kind: str, source: BytesIO) -> int:
        if self.is_flexible:
            return read_varint(source) - 1
        return int.from_bytes(source.read(2 if kind == "string" else 4), signed=True)
