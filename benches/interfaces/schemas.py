"""The schemas in Avro and Protobuf for one description of an event's fields.

The type of a field is `string`, `long`, `double`, or `counts` for a map of longs. With `?` it may
be null. A dictionary is an inner record, and a list has the type of its items.
"""

import json

from costs import Call, call_in_turn
from processes import Broker

type Fields = dict[str, FieldType]
type FieldType = str | Fields | list[FieldType]

FORMATS = ["Avro", "Protobuf"]
PROTOBUF_TYPES = {"long": "int64", "counts": "map<string, int64>"}


def avro(kind: FieldType, name: str) -> object:
    if isinstance(kind, dict):
        fields = [{"name": key, "type": avro(inner, key.title())} for key, inner in kind.items()]
        return {"type": "record", "name": name, "fields": fields}
    if isinstance(kind, list):
        return {"type": "array", "items": avro(kind[0], name)}
    if kind == "counts":
        return {"type": "map", "values": "long"}
    return ["null", kind.removesuffix("?")] if kind.endswith("?") else kind


def protobuf(fields: Fields, name: str) -> str:
    lines = []
    for number, (key, kind) in enumerate(fields.items(), 1):
        label = ""
        while isinstance(kind, list):
            label = "repeated"
            kind = kind[0]
        if isinstance(kind, dict):
            lines.append(protobuf(kind, key.title()))
            kind = key.title()
        elif kind.endswith("?"):
            label = "optional"
            kind = kind.removesuffix("?")
        lines.append(f"{label} {PROTOBUF_TYPES.get(kind, kind)} {key} = {number};")
    return "\n".join([f"message {name} {{", *lines, "}"])


def register(broker: Broker, subject: str, format: str, fields: Fields) -> None:
    if format == "Avro":
        text = json.dumps(avro(fields, "Event"))
    else:
        text = f'syntax = "proto3";\n{protobuf(fields, "Event")}'
    body = json.dumps({"schemaType": format.upper(), "schema": text})
    call_in_turn(broker, [Call(f"/registry/subjects/{subject}/versions", body)])
