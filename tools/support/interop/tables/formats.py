"""The types of Avro, Protobuf and JSON Schema with their columns, and their serializers."""

import itertools
import json
import math
import struct
import tempfile
import uuid
from base64 import b64encode
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from importlib import import_module, resources
from pathlib import Path
from random import Random
from typing import Any

import shapes
from shapes import Array, JsonText, Language, Leaf, Map, Nullable, Pair, Record, Shape, Struct, text

# Imported by name, because the type checker runs without these packages.
avro = import_module("confluent_kafka.schema_registry.avro")
json_schema = import_module("confluent_kafka.schema_registry.json_schema")
protobuf = import_module("confluent_kafka.schema_registry.protobuf")
descriptor_pb2 = import_module("google.protobuf.descriptor_pb2")
descriptor_pool = import_module("google.protobuf.descriptor_pool")
json_format = import_module("google.protobuf.json_format")
message_factory = import_module("google.protobuf.message_factory")
protoc = import_module("grpc_tools.protoc")

type Draw = Callable[[Random], Pair]
# Takes a value and a serialization context.
type Serializer = Callable[[Any, Any], bytes]

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
COLORS = ["RED", "GREEN", "BLUE"]
# A recursive type is a struct down to the field that repeats it.
CHAIN_COLUMN = {"label": "string", "next": "string"}


def same(draw: Callable[[Random], Any]) -> Draw:
    return converted(draw, lambda it: it)


def converted(draw: Callable[[Random], Any], expected: Callable[[Any], Any]) -> Draw:
    def pair(random: Random) -> Pair:
        value = draw(random)
        return value, expected(value)

    return pair


def between(low: int, high: int) -> Callable[[Random], int]:
    return lambda random: random.choice([low, high, 0, 1, *[random.randint(low, high)] * 6])


def signed(bits: int) -> Callable[[Random], int]:
    return between(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1)


def floating(code: str, special: list[float]) -> Callable[[Random], float]:
    """Any finite bits of a type of the module `struct`, or else a special value."""

    def draw(random: Random) -> float:
        value: float = struct.unpack(code, random.randbytes(struct.calcsize(code)))[0]
        return value if math.isfinite(value) and random.random() < 0.8 else random.choice(special)

    return draw


def decimal(digits: int, scale: int) -> Callable[[Random], Decimal]:
    unscaled = between(1 - 10**digits, 10**digits - 1)
    return lambda random: Decimal(f"{unscaled(random)}E-{scale}")


def instant(per_second: int) -> Callable[[Random], int]:
    """From 1843 to 2096."""
    return between(-4 * 10**9 * per_second, 4 * 10**9 * per_second)


def after_epoch(microseconds: int) -> datetime:
    return EPOCH + timedelta(microseconds=microseconds)


def binary(random: Random) -> bytes:
    return random.randbytes(random.choice([0, 1, 5, 100]))


def chain(random: Random) -> Pair:
    rest = {"label": text(random), "next": {"label": "last", "next": None}}
    label = text(random)
    return {"label": label, "next": rest}, Struct(label=label, next=JsonText(rest))


NOT_FINITE = [math.nan, math.inf, -math.inf]
FLOAT = floating("f", [0.0, -0.0, 1.5, *NOT_FINITE])
DOUBLE = floating("d", [0.0, -0.0, 0.1, *NOT_FINITE])
BOOLEAN = same(lambda random: random.random() < 0.5)
COLOR = same(lambda random: random.choice(COLORS))
INTEGER_OR_TEXT = converted(lambda it: it.choice([signed(64), text])(it), JsonText)
EMPTY = converted(lambda _: {}, JsonText)


def avro_leaf(spelling: Any, column: Any, draw: Draw, wider: Leaf | None = None) -> Leaf:
    return Leaf(json.dumps(spelling), column, draw, wider)


def logical(base: str, name: str, **more: Any) -> Any:
    return {"type": base, "logicalType": name, **more}


def avro_decimal(digits: int, scale: int, wider: Leaf | None = None) -> Leaf:
    spelling = logical("bytes", "decimal", precision=digits, scale=scale)
    return avro_leaf(spelling, f"decimal({digits}, {scale})", same(decimal(digits, scale)), wider)


AVRO_LONG = avro_leaf("long", "long", same(signed(64)))
AVRO_DOUBLE = avro_leaf("double", "double", same(DOUBLE))
AVRO_STRING = avro_leaf("string", "string", same(text))
AVRO_CHAIN = [{"name": "label", "type": "string"}, {"name": "next", "type": ["null", "NAME"]}]
AVRO_LEAVES = [
    AVRO_LONG,
    AVRO_DOUBLE,
    AVRO_STRING,
    avro_leaf("boolean", "boolean", BOOLEAN),
    avro_leaf("int", "int", same(signed(32)), AVRO_LONG),
    avro_leaf("float", "float", same(FLOAT), AVRO_DOUBLE),
    avro_leaf("bytes", "binary", same(binary)),
    avro_leaf(
        {"type": "fixed", "name": "NAME", "size": 3}, "binary", same(lambda it: it.randbytes(3))
    ),
    avro_leaf({"type": "enum", "name": "NAME", "symbols": COLORS}, "string", COLOR),
    avro_leaf(
        logical("string", "uuid"),
        "string",
        same(lambda it: str(uuid.UUID(int=it.getrandbits(128)))),
    ),
    avro_decimal(9, 2, avro_decimal(24, 2)),
    avro_decimal(18, 0),
    avro_decimal(38, 10),
    avro_leaf(
        logical("bytes", "decimal", precision=45, scale=3),
        "string",
        converted(decimal(45, 3), lambda it: f"{it:f}"),
    ),
    avro_leaf(
        logical("int", "date"),
        "date",
        converted(between(-40_000, 40_000), lambda it: date(1970, 1, 1) + timedelta(days=it)),
    ),
    avro_leaf(
        logical("int", "time-millis"),
        "time",
        converted(between(0, 86_399_999), lambda it: after_epoch(it * 1000).time()),
    ),
    avro_leaf(
        logical("long", "time-micros"),
        "time",
        converted(between(0, 86_399_999_999), lambda it: after_epoch(it).time()),
    ),
    avro_leaf(
        logical("long", "timestamp-millis"),
        "timestamptz",
        converted(instant(1000), lambda it: after_epoch(it * 1000)),
    ),
    avro_leaf(
        logical("long", "timestamp-micros"), "timestamptz", converted(instant(10**6), after_epoch)
    ),
    avro_leaf(
        logical("long", "local-timestamp-micros"),
        "timestamp",
        converted(instant(10**6), lambda it: after_epoch(it).replace(tzinfo=None)),
    ),
    avro_leaf(logical("long", "timestamp-nanos"), "long", same(instant(10**9))),
    avro_leaf(["long", "string"], "string", INTEGER_OR_TEXT),
    avro_leaf({"type": "record", "name": "NAME", "fields": []}, "string", EMPTY),
    avro_leaf({"type": "record", "name": "NAME", "fields": AVRO_CHAIN}, CHAIN_COLUMN, chain),
]


def avro_type(shape: Shape, names: Iterator[str]) -> Any:
    match shape:
        case Leaf():
            return json.loads(shape.spelling.replace("NAME", next(names)))
        case Nullable(inner):
            spelled = avro_type(inner, names)
            return ["null", *spelled] if isinstance(spelled, list) else ["null", spelled]
        case Array(inner):
            return {"type": "array", "items": avro_type(inner, names)}
        case Map(inner):
            return {"type": "map", "values": avro_type(inner, names)}
        case Record(fields):
            name = next(names)
            members = [{"name": it.name, "type": avro_type(it.shape, names)} for it in fields]
            return {"type": "record", "name": name, "fields": members}


def avro_serializer(shape: Shape, registry: Any) -> Serializer:
    names = (f"Type{number}" for number in itertools.count())
    serializer: Serializer = avro.AvroSerializer(registry, json.dumps(avro_type(shape, names)))
    return serializer


# Protobuf's values are written in its JSON form.
def protobuf_number(draw: Callable[[Random], float]) -> Draw:
    def pair(random: Random) -> Pair:
        value = draw(random)
        return value if math.isfinite(value) else json.dumps(value), value

    return pair


def protobuf_bytes(random: Random) -> Pair:
    value = binary(random)
    return b64encode(value).decode(), value


def protobuf_timestamp(random: Random) -> Pair:
    microseconds = instant(10**6)(random)
    expected = after_epoch(microseconds)
    return f"{expected:%Y-%m-%dT%H:%M:%S.%f}{random.randrange(1000):03}Z", expected


def protobuf_chain(random: Random) -> Pair:
    rest = {"label": f"a{text(random)}", "next": {"label": "last"}}
    return {"label": "first", "next": rest}, Struct(label="first", next=JsonText(rest))


def protobuf_any(random: Random) -> Any:
    return {"@type": "type.googleapis.com/Chain", "label": f"a{text(random)}"}


PROTOBUF_LONG = Leaf("int64", "long", same(signed(64)))
PROTOBUF_DOUBLE = Leaf("double", "double", protobuf_number(DOUBLE))
PROTOBUF_LEAVES = [
    PROTOBUF_LONG,
    PROTOBUF_DOUBLE,
    Leaf("string", "string", same(text)),
    Leaf("bool", "boolean", BOOLEAN),
    Leaf("int32", "int", same(signed(32)), PROTOBUF_LONG),
    Leaf("sint32", "int", same(signed(32)), Leaf("sint64", "long", same(signed(64)))),
    Leaf("sfixed32", "int", same(signed(32)), Leaf("sfixed64", "long", same(signed(64)))),
    Leaf("float", "float", protobuf_number(FLOAT), PROTOBUF_DOUBLE),
    *(Leaf(it, "long", same(between(0, 2**32 - 1))) for it in ("uint32", "fixed32")),
    *(
        Leaf(it, "decimal(20, 0)", converted(between(0, 2**64 - 1), Decimal))
        for it in ("uint64", "fixed64")
    ),
    Leaf("bytes", "binary", protobuf_bytes),
    Leaf("Color", "string", COLOR),
    Leaf("google.protobuf.Timestamp", "timestamptz", protobuf_timestamp),
    Leaf("google.protobuf.Int64Value", "long", same(signed(64))),
    Leaf("google.protobuf.Any", "string", converted(protobuf_any, JsonText)),
    Leaf("Nothing", "string", EMPTY),
    Leaf("Chain", CHAIN_COLUMN, protobuf_chain),
]
PROTOBUF_FILE = """
syntax = "proto3";
import "google/protobuf/any.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
enum Color { RED = 0; GREEN = 1; BLUE = 2; }
// So that protoc does not warn of an unused import.
message Imports {
  google.protobuf.Any a = 1; google.protobuf.Timestamp b = 2; google.protobuf.Int64Value c = 3;
}
message Nothing {}
message Chain { string label = 1; Chain next = 2; }
"""


def protobuf_message(name: str, record: Record) -> str:
    lines = []
    for field in record.fields:
        inner = field.shape if isinstance(field.shape, Leaf | Record) else field.shape.inner
        if isinstance(inner, Record):
            spelling = f"Type{field.number}"
            lines.append(protobuf_message(spelling, inner))
        else:
            assert isinstance(inner, Leaf)
            spelling = inner.spelling
        forms: dict[type, str] = {Nullable: "optional %s", Array: "repeated %s"}
        form = (forms | {Map: "map<string, %s>"}).get(type(field.shape), "%s")
        lines.append(f"{form % spelling} {field.name} = {field.number};")
    return f"message {name} {{ {' '.join(lines)} }}"


def protobuf_serializer(shape: Shape, registry: Any) -> Serializer:
    assert isinstance(shape, Record)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "root.proto").write_text(PROTOBUF_FILE + protobuf_message("Root", shape))
        paths = [f"-I{folder}", f"-I{resources.files('grpc_tools') / '_proto'}"]
        output = ["--include_imports", f"--descriptor_set_out={folder}/set"]
        if protoc.main(["protoc", *paths, *output, "root.proto"]) != 0:
            raise ValueError("protoc refuses a random schema")
        files = descriptor_pb2.FileDescriptorSet.FromString(Path(folder, "set").read_bytes())
    # Each version needs a pool of its own, because the names are the same.
    pool = descriptor_pool.DescriptorPool()
    for file in files.file:
        pool.Add(file)
    root = message_factory.GetMessageClass(pool.FindMessageTypeByName("Root"))
    serializer: Serializer = protobuf.ProtobufSerializer(root, registry)
    return lambda value, context: serializer(
        json_format.ParseDict(value, root(), descriptor_pool=pool), context
    )


def json_object(random: Random) -> Any:
    return {text(random): [signed(64)(random), None, {"deep": text(random)}]}


JSON_LEAVES = [
    Leaf('{"type": "integer"}', "long", same(signed(64))),
    Leaf('{"type": "number"}', "double", same(floating("d", [0.0, 0.1, 1e300]))),
    Leaf('{"type": "number"}', "double", converted(signed(32), float)),
    Leaf('{"type": "string"}', "string", same(text)),
    Leaf('{"type": "boolean"}', "boolean", BOOLEAN),
    Leaf(json.dumps({"type": "string", "enum": COLORS}), "string", COLOR),
    Leaf('{"type": ["integer", "string"]}', "string", INTEGER_OR_TEXT),
    Leaf('{"type": "object"}', "string", converted(json_object, JsonText)),
    Leaf('{"$ref": "#/definitions/chain"}', CHAIN_COLUMN, chain),
]
JSON_CHAIN = {
    "type": "object",
    "properties": {
        "label": {"type": "string"},
        "next": {"oneOf": [{"type": "null"}, {"$ref": "#/definitions/chain"}]},
    },
}


def json_type(shape: Shape) -> Any:
    match shape:
        case Leaf():
            return json.loads(shape.spelling)
        case Nullable(inner):
            return {"oneOf": [{"type": "null"}, json_type(inner)]}
        case Array(inner):
            return {"type": "array", "items": json_type(inner)}
        case Map(inner):
            return {"type": "object", "additionalProperties": json_type(inner)}
        case Record(fields):
            properties = {it.name: json_type(it.shape) for it in fields}
            return {"type": "object", "properties": properties, "additionalProperties": False}


def json_map(inner: Shape) -> Shape:
    """A map whose values would be JSON text is JSON text as a whole."""
    value = inner.inner if isinstance(inner, Nullable) else inner
    if not isinstance(value, Leaf) or not isinstance(value.draw(Random())[1], JsonText):
        return Map(inner)
    as_text = converted(lambda random: shapes.draw(Map(inner), random)[0], JsonText)
    return Leaf(json.dumps(json_type(Map(inner))), "string", as_text)


def json_serializer(shape: Shape, registry: Any) -> Serializer:
    head = {"$schema": "http://json-schema.org/draft-07/schema#", "title": "Root"}
    schema = head | json_type(shape) | {"definitions": {"chain": JSON_CHAIN}}
    serializer: Serializer = json_schema.JSONSerializer(json.dumps(schema), registry)
    return serializer


@dataclass(frozen=True)
class Format:
    # Also the name of its topic.
    name: str
    language: Language
    serializer: Callable[[Shape, Any], Serializer]


FORMATS = [
    Format("avro", Language(AVRO_LEAVES), avro_serializer),
    Format("protobuf", Language(PROTOBUF_LEAVES, nests_freely=False), protobuf_serializer),
    Format("json", Language(JSON_LEAVES, map_of=json_map), json_serializer),
]
