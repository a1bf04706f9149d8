"""Our check must agree with `SchemaCompatibility` of Avro's Java library on mutated pairs.

A schema as that library prints it must also keep its identity. Pairs with these schemas are not
compared, and do not count towards the number of pairs:

  endless record   It contains itself, and so has no value. We refuse the schema; Java parses it.
  redefinition     We refuse the schema. Within a record of that name, Java drops the definition.
  own alias        A field has its own name as an alias. Java's check throws an exception.

We also refuse a new field whose default does not fit its type; Java does not parse such a schema.
"""

import copy
import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ours import PAIRS, Ours, chance, rng

DEFAULTS: dict[str, Any] = {
    "null": None,
    "boolean": True,
    "int": 1,
    "long": 2,
    "float": 0.5,
    "double": 1.5,
    "bytes": "b",
    "string": "s",
    "array": [],
    "map": {},
}
PRIMITIVES = list(DEFAULTS)[:8]
FIELDS = "abcdefg"
SYMBOLS = "ABCDE"

# Here a type is a dictionary, and each use of a named type is that same dictionary.
Type = dict[str, Any]


def new_name() -> str:
    return f"{rng.choice(['x', 'x', 'x.y', 'z'])}.T{rng.randrange(40)}"


def new_type(depth: int, named: list[Type]) -> Type:
    kinds = ["record", "record", "union", "union", "array", "map", "enum", "fixed", "use"]
    kind = rng.choice(kinds) if depth > 0 and chance(0.7) else rng.choice(PRIMITIVES)
    if kind == "use":
        # A union with null, so that a record which contains itself has values.
        return {"kind": "union", "parts": [{"kind": "null"}, *rng.sample(named, len(named[:1]))]}
    made: Type = {"kind": kind}
    if kind in ("record", "enum", "fixed"):
        made |= {"name": new_name(), "aliases": [], "size": rng.randint(1, 2), "default": False}
        made |= {"symbols": rng.sample(SYMBOLS, rng.randint(1, 3))}
        named.append(made)
    if kind == "record":
        made["parts"] = [new_field(name, depth, named) for name in rng.sample(FIELDS, depth)]
    elif kind in ("union", "array", "map"):
        count = rng.randint(1, 3) if kind == "union" else 1
        made["parts"] = [new_type(depth - 1, named) for _ in range(count)]
    return made


def new_field(name: str, depth: int, named: list[Type]) -> Type:
    parts = [new_type(depth - 1, named)]
    return {"kind": "field", "name": name, "aliases": [], "default": chance(0.5), "parts": parts}


def walk(node: Type, seen: set[int]) -> Iterator[Type]:
    if id(node) not in seen:
        seen.add(id(node))
        yield node
        for part in node.get("parts", []):
            yield from walk(part, seen)


def mutate(root: Type) -> None:
    nodes = list(walk(root, set()))
    node, choice = rng.choice(nodes), rng.randrange(4)
    named = [it for it in nodes if it["kind"] in ("record", "enum", "fixed")]
    kind, parts = node["kind"], node.get("parts", [])
    if kind in PRIMITIVES:
        node["kind"] = rng.choice(PRIMITIVES)
        node["is_logical"] = chance(0.3)
    elif "name" in node and choice == 0:
        old = node["name"]
        moved = f"z.{old.split('.')[-1]}"
        node["name"] = rng.choice(FIELDS if kind == "field" else [new_name(), moved])
        node["aliases"] = rng.choice([[], [old], [old], [old.split(".")[-1]]])
    elif kind in ("field", "enum") and choice == 1:
        node["default"] = not node["default"]
    elif kind in ("enum", "fixed"):
        node |= {"symbols": rng.sample(SYMBOLS, rng.randint(1, 5)), "size": rng.randint(1, 2)}
    elif kind in ("record", "union"):
        if choice == 1 and len(parts) > 1:
            parts.pop(rng.randrange(len(parts)))
        elif kind == "record":
            parts.append(new_field(rng.choice(FIELDS), 2, named))
        else:
            parts.append(new_type(1, named))
        rng.shuffle(parts)
    else:
        wrapped = {"kind": "union", "parts": [{"kind": "null"}, parts[0]]}
        parts[0] = rng.choice([wrapped, new_type(2, named), *branches(parts[0])])


def branches(node: Type) -> list[Type]:
    if node["kind"] != "union":
        return [node]
    flat = [branch for part in node["parts"] for branch in branches(part)]
    return list({it.get("name", it["kind"]): it for it in flat}.values())


def spell(node: Type, defined: set[int]) -> Any:
    kind = node["kind"]
    if kind in PRIMITIVES:
        is_logical = node.get("is_logical") and kind == "int"
        return {"type": kind, "logicalType": "date"} if is_logical else kind
    if kind == "union":
        return [spell(branch, defined) for branch in branches(node)]
    if kind in ("array", "map"):
        part = spell(node["parts"][0], defined)
        return {"type": kind, "items" if kind == "array" else "values": part}
    if id(node) in defined:
        return node["name"]
    defined.add(id(node))
    spelled = {"type": kind, "name": node["name"], "aliases": node["aliases"]}
    if kind == "field":
        spelled["type"], first = spell(node["parts"][0], defined), branches(node["parts"][0])[0]
        if node["default"] and first["kind"] != "record":
            is_enum = first["kind"] == "enum"
            of_named = first["symbols"][0] if is_enum else "f" * first.get("size", 0)
            spelled["default"] = DEFAULTS.get(first["kind"], of_named)
    elif kind == "record":
        spelled["fields"] = [spell(field, defined) for field in node["parts"]]
    elif kind == "fixed":
        spelled["size"] = node["size"]
    else:
        spelled["symbols"] = node["symbols"]
        spelled |= {"default": node["symbols"][0]} if node["default"] else {}
    return spelled


def new_pair() -> list[str]:
    named: list[Type] = []
    old: Type = {"kind": "array", "parts": [new_type(rng.randint(2, 4), named)]}
    new = copy.deepcopy(old)
    for _ in range(rng.randint(1, 3)):
        mutate(new)
    return [json.dumps(spell(it["parts"][0], set())) for it in rng.sample([old, new], 2)]


def main() -> None:
    ours = Ours("AVRO")
    cases: list[tuple[str, str, str]] = []
    valid = 0
    while valid < PAIRS:
        reader, writer = new_pair()
        answer = ours.ask(reader=reader, writer=writer)
        error = answer.get("error", "")
        if "contains itself" in error:
            ours.counts["exceptions: endless record"] += 1
        elif "is defined already" in error:
            ours.counts["exceptions: redefinition"] += 1
        elif re.search(r'"name": ("\w"), "aliases": \[\1\]', reader):
            ours.counts["exceptions: own alias"] += 1
        elif reader != writer:
            cases.append((reader, writer, ours.verdict(reader, writer)))
            valid += "error" not in answer
    lines = "".join(f"{reader}\t{writer}\n" for reader, writer, _ in cases)
    command = ["java", str(Path(__file__).with_name("AvroOracle.java"))]
    answers = subprocess.check_output(command, input=lines, text=True).splitlines()
    for (reader, writer, verdict), line in zip(cases, answers, strict=True):
        theirs, printed = line.split("\t")
        ours.counts[verdict] += 1
        if verdict != theirs.lower():
            ours.fail(f"we say {verdict}, and Java {theirs}", reader, writer, printed)
        elif verdict != "invalid":
            if ours.ask(schema=reader)["identity"] != ours.ask(schema=printed).get("identity"):
                ours.fail("Java's text has another identity", reader, printed)
    ours.finish("compatible", "incompatible")


main()
