"""If we call a pair compatible, Python's `protobuf` must find each field of the writer's messages
unchanged in the reader's, unless the reader has no field with that number.

The exceptions are those of Protobuf's guide to updating a message type:

  narrowed    an integer or enum that the reader's type cannot hold
  not UTF-8   such bytes, in a field that has become a string
  last only   several strings, bytes or messages in a field that is no longer repeated

Also: `protoc` compiles our printed text to the descriptor that was printed, both have one
identity, and a message that we decode and encode again has the bytes that the library wrote.
"""

import copy
import os
import tempfile
from base64 import b64decode, b64encode
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from google.protobuf import (  # type: ignore[import-untyped]
    descriptor_pb2,
    descriptor_pool,
    message,
    message_factory,
)
from grpc_tools import protoc  # type: ignore[import-not-found]
from ours import PAIRS, Ours, chance, rng

MESSAGES_PER_PAIR = 10
PAIRS_PER_ROUND_TRIP = 5

INTEGERS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64"]
INTEGERS += ["fixed32", "fixed64", "sfixed32", "sfixed64"]
KINDS = [*INTEGERS, "bool", "float", "double", "string", "bytes", "E", "F", "M", "N", "M.Inner"]
# Most mutations stay within one of these lists, so that many pairs are compatible.
KINDRED = [[*INTEGERS[:4], "bool", "E", "F"], INTEGERS[4:6], INTEGERS[6:], ["string", "bytes"]]
PLACES = ["single", "single", "optional", "repeated", "map", "oneof x", "oneof x", "oneof y"]
Field = descriptor_pb2.FieldDescriptorProto


@dataclass
class File:
    syntax: str
    symbols: int = 3
    # For each message, the place and the type of each field number.
    messages: dict[str, dict[int, tuple[str, str]]] = field(default_factory=dict)

    def text(self) -> str:
        inner = f"message Inner {{ {self.fields('Inner')} }}"
        symbols = " ".join(f"E{number} = {number};" for number in range(self.symbols))
        return (
            f'syntax = "{self.syntax}"; package p; message M {{ {inner} {self.fields("M")} }} '
            f"message N {{ {self.fields('N')} }} enum E {{ {symbols} }} enum F {{ F0 = 0; }}"
        )

    def fields(self, name: str) -> str:
        statements: dict[str, str] = {}
        for number, (place, kind) in sorted(self.messages[name].items()):
            line = f"f_{number} = {number};"
            if place.startswith("oneof"):
                statements[place] = f"{statements.get(place, '')} {kind} {line}"
            elif place == "map":
                statements[line] = f"map<string, {kind}> {line}"
            elif place == "single" and self.syntax == "proto3":
                statements[line] = f"{kind} {line}"
            else:
                is_required = place == "single" and number == 1 and kind in INTEGERS
                label = "required" if is_required else place.replace("single", "optional")
                statements[line] = f"{label} {kind} {line}"
        return " ".join(
            f"{key} {{ {body} }}" if key.startswith("oneof") else body
            for key, body in statements.items()
        )


def new_pair() -> list[str]:
    old = File(rng.choice(["proto2", "proto3", "proto3"]))
    for name in ("M", "Inner", "N"):
        numbers = rng.sample(range(1, 8), rng.randint(1, 5))
        old.messages[name] = {it: (rng.choice(PLACES), rng.choice(KINDS)) for it in numbers}
    new = copy.deepcopy(old)
    for _ in range(rng.randint(1, 2)):
        fields = new.messages[rng.choice(["M", "M", "Inner", "N"])]
        number = rng.choice([*fields, rng.randint(1, 8)])
        place, kind = fields.pop(number, (rng.choice(PLACES), rng.choice(KINDS)))
        kindred = next((it for it in KINDRED if kind in it and chance(0.8)), KINDS)
        changes = [(place, rng.choice(kindred)), (rng.choice(PLACES), kind)]
        fields |= {number: rng.choice(changes)} if chance(0.9) else {}
        new.symbols = 2 if chance(0.1) else new.symbols
    return [it.text() for it in rng.sample([old, new], 2)]


def compile_text(text: str) -> Any:
    Path("a.proto").write_text(text)
    if protoc.main(["protoc", "-I.", "--descriptor_set_out=a.bin", "a.proto"]) != 0:
        raise ValueError(f"protoc refuses {text}")
    return descriptor_pb2.FileDescriptorSet.FromString(Path("a.bin").read_bytes()).file[0]


def message_class(file: Any) -> Any:
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("p.M"))


def is_map(declared: Any) -> bool:
    return bool(declared.message_type and declared.message_type.GetOptions().map_entry)


def value_field(declared: Any) -> Any:
    return declared.message_type.fields_by_number[2] if is_map(declared) else declared


def limits(declared: Any) -> range:
    """The numbers of a field of an integer type."""
    name = Field.Type.Name(declared.type).removeprefix("TYPE_")
    bits = 64 if name.endswith("64") else 32
    if name == "BOOL" or (name == "ENUM" and declared.enum_type.is_closed):
        return range(2 if name == "BOOL" else len(declared.enum_type.values))
    return range(2**bits) if name[0] in "UF" else range(-(2 ** (bits - 1)), 2 ** (bits - 1))


def new_scalar(declared: Any) -> Any:
    if declared.type in (Field.TYPE_FLOAT, Field.TYPE_DOUBLE):
        return rng.choice([0.0, -1.5, rng.random() * 1e30, float("inf")])
    if declared.type in (Field.TYPE_STRING, Field.TYPE_BYTES):
        text = rng.choice(["", "a", 'é"\n'])
        is_text = declared.type == Field.TYPE_STRING
        return text if is_text else text.encode() + (b"\xff" if chance(0.05) else b"")
    numbers = limits(declared)
    number = rng.choice([0, min(1, numbers[-1]), min(1, numbers[-1]), numbers[0], numbers[-1]])
    return bool(number) if declared.type == Field.TYPE_BOOL else number


def fill(target: Any, depth: int) -> Any:
    for declared in target.DESCRIPTOR.fields:
        inner, name = value_field(declared), declared.name
        if not declared.is_required and (chance(0.2) or (inner.message_type and depth == 0)):
            continue
        present = getattr(target, name)
        for _ in range(rng.randint(1, 2) if declared.is_repeated else 1):
            if is_map(declared) and inner.message_type:
                fill(present["k"], depth - 1)
            elif is_map(declared):
                present["k"] = new_scalar(inner)
            elif inner.message_type:
                fill(present.add() if declared.is_repeated else present, depth - 1).SetInParent()
            elif declared.is_repeated:
                present.append(new_scalar(inner))
            else:
                setattr(target, name, new_scalar(inner))
    return target


def values(holder: Any, declared: Any) -> list[Any]:
    value = getattr(holder, declared.name)
    if declared.is_repeated:
        return list(value.values() if is_map(declared) else value)
    return [value] if not declared.has_presence or holder.HasField(declared.name) else []


def differences(written: Any, read: Any) -> set[str]:
    """The names of the exceptions that apply, and of the fields that differ without one."""
    found: set[str] = set()
    for source, _ in written.ListFields():
        target = read.DESCRIPTOR.fields_by_number.get(source.number)
        if target is None:
            continue
        before, after = values(written, source), values(read, target)
        is_integer = isinstance(before[0], int)
        if is_integer and any(int(it) not in limits(value_field(target)) for it in before):
            found.add("exceptions: narrowed")
        elif len(before) > 1 and len(after) == 1 and not isinstance(before[0], int | float):
            found.add("exceptions: last only")
        elif len(before) != len(after):
            found.add(source.full_name)
        elif value_field(source).message_type and value_field(target).message_type:
            found = found.union(*map(differences, before, after, strict=True))
        elif [as_bytes(it) for it in before] != [as_bytes(it) for it in after]:
            found.add(source.full_name)
    return found


def as_bytes(value: Any) -> Any:
    return value.encode() if isinstance(value, str) else value


def check_messages(ours: Ours, reader: str, writer: str) -> None:
    read, write = message_class(compile_text(reader)), message_class(compile_text(writer))
    for _ in range(MESSAGES_PER_PAIR):
        written = fill(write(), 2)
        try:
            parsed = read.FromString(written.SerializeToString())
            found = differences(written, parsed) | set(parsed.FindInitializationErrors())
        except message.DecodeError as error:
            is_excused = "UTF-8" in str(error) and "\\377" in str(written)
            found = {"exceptions: not UTF-8" if is_excused else str(error)}
        if any(not name.startswith("exceptions") for name in found):
            return ours.fail(f"a message refutes the pair: {found}", reader, writer, written)
        ours.counts.update(found or ["messages read"])


def check_round_trips(ours: Ours, text: str) -> None:
    compiled = compile_text(text)
    answer = ours.ask(schema=b64encode(compiled.SerializeToString()).decode())
    serialized = descriptor_pb2.FileDescriptorProto.FromString(b64decode(answer["serialized"]))
    serialized.name = compiled.name
    if answer["identity"] != ours.ask(schema=text)["identity"]:
        ours.fail("text and descriptor have two identities", text, answer["text"])
    if compile_text(answer["text"]) != compiled or serialized != compiled:
        ours.fail("the descriptor has changed", text, answer["text"])
    payload = b"\0" + fill(message_class(compiled)(), 2).SerializeToString(deterministic=True)
    again = ours.ask(schema=text, bytes=b64encode(payload).decode())
    if b64decode(again.get("bytes", "")) != payload:
        ours.fail("the bytes have changed", text, b64encode(payload), again)
    ours.counts["round trips"] += 1


def main() -> None:
    ours = Ours("PROTOBUF")
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        for number in range(PAIRS):
            reader, writer = new_pair()
            verdict = ours.verdict(reader, writer)
            ours.counts[verdict] += 1
            if verdict == "invalid":
                ours.fail("a schema does not parse", ours.ask(reader=reader, writer=writer), reader)
            elif verdict == "compatible":
                check_messages(ours, reader, writer)
            if number % PAIRS_PER_ROUND_TRIP == 0:
                check_round_trips(ours, writer)
    ours.finish("compatible", "incompatible", "messages read", "round trips")


main()
