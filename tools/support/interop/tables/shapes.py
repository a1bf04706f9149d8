"""Random schemas, their changes, and random values with the rows that they must become.

A *shape* is a type of one format, together with the column that the manual promises for it. Nothing
here comes from the exporter's code.
"""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from random import Random
from typing import Any

# A value as the serializer takes it, and as a reader of the table must return it.
type Pair = tuple[Any, Any]
type Shape = Leaf | Nullable | Array | Map | Record


class Struct(dict[str, Any]):
    """An expected struct. The columns that it does not name must be null."""


@dataclass(frozen=True)
class JsonText:
    """An expected string that has this value as JSON."""

    value: Any


class AnyText:
    """An expected string that is not empty."""


@dataclass(frozen=True)
class Leaf:
    # In the format's language. `NAME` stands for a name that the schema does not have yet.
    spelling: str
    # As `column_type` returns it.
    column: Any
    draw: Callable[[Random], Pair]
    # A type to which Iceberg can widen the column.
    wider: Leaf | None = None


@dataclass(frozen=True)
class Nullable:
    inner: Shape


@dataclass(frozen=True)
class Array:
    inner: Shape


@dataclass(frozen=True)
class Map:
    inner: Shape


@dataclass(frozen=True)
class Field:
    number: int
    shape: Shape
    # How many types the field has had that need a column of their own.
    types: int = 1

    @property
    def name(self) -> str:
        return f"f{self.number}"

    @property
    def column(self) -> str:
        return self.name if self.types == 1 else f"{self.name}_{self.types}"


@dataclass(frozen=True)
class Record:
    fields: tuple[Field, ...]


def text(random: Random) -> str:
    length = random.choice([0, 1, 3, 8, 8, 20, 300])
    return "".join(random.choices("abcXYZ019 \"'\\\n\0äß€漢😀\U0010ffff", k=length))


def draw(shape: Shape, random: Random) -> Pair:
    match shape:
        case Leaf():
            return shape.draw(random)
        case Nullable(inner):
            return (None, None) if random.random() < 0.3 else draw(inner, random)
        case Array(inner):
            items = [draw(inner, random) for _ in range(random.randrange(4))]
            return [it[0] for it in items], [it[1] for it in items]
        case Map(inner):
            entries = {text(random): draw(inner, random) for _ in range(random.randrange(3))}
            written = {key: it[0] for key, it in entries.items()}
            return written, {key: it[1] for key, it in entries.items()}
        case Record(fields):
            values = [(field, draw(field.shape, random)) for field in fields]
            written = {field.name: it[0] for field, it in values}
            return written, Struct({field.column: it[1] for field, it in values})


def column_type(shape: Shape) -> Any:
    """Iceberg's name of a scalar, a dictionary for a struct, or a pair for a list or a map."""
    match shape:
        case Leaf():
            return shape.column
        case Nullable(inner):
            return column_type(inner)
        case Array(inner):
            return "list", column_type(inner)
        case Map(inner):
            return "map<string>", column_type(inner)
        case Record(fields):
            return {field.column: column_type(field.shape) for field in fields}


def evolved(earlier: Any, later: Any) -> Any:
    """The type of a column that has seen both types: no field goes, and a scalar has widened."""
    if isinstance(earlier, dict):
        return earlier | {name: evolved(earlier.get(name), it) for name, it in later.items()}
    if isinstance(earlier, tuple):
        return earlier[0], evolved(earlier[1], later[1])
    return later


def differences(expected: Any, found: Any, path: str = "") -> Iterator[str]:
    match expected, found:
        case Struct(), dict():
            for name in expected.keys() | found.keys():
                yield from differences(expected.get(name), found.get(name), f"{path}.{name}")
        case dict(), dict() if expected.keys() == found.keys():
            for key in expected:
                yield from differences(expected[key], found[key], f"{path}[{key!r}]")
        case list(), list() if len(expected) == len(found):
            for index, item in enumerate(expected):
                yield from differences(item, found[index], f"{path}[{index}]")
        case JsonText(value), str():
            yield from differences(value, json.loads(found), f"{path} as JSON")
        case AnyText(), str() if found:
            pass
        # Unlike `==`, this tells the two zeros apart, and takes NaN for itself.
        case float(), float():
            if expected.hex() != found.hex():
                yield f"{path} is {found!r} instead of {expected!r}"
        case _ if type(expected) is not type(found) or expected != found:
            yield f"{path} is {found!r:.200} instead of {expected!r:.200}"


@dataclass(frozen=True)
class Language:
    """The shapes that a format has."""

    leaves: list[Leaf]
    # Otherwise an array or a map contains only leaves and records.
    nests_freely: bool = True
    map_of: Callable[[Shape], Shape] = Map


class Designer:
    """Makes the versions of one topic's schema."""

    def __init__(self, language: Language, random: Random) -> None:
        self.language = language
        self.leaves = language.leaves
        self.random = random
        self.last_number = 0

    def first(self) -> Record:
        """Has each leaf, and each kind of nesting around leaves that can widen."""
        narrow = [it for it in self.leaves if it.wider] or self.leaves[:1]
        nested: list[Shape] = [kind(self.record(narrow)) for kind in (Nullable, Array, Map)]
        nested += [kind(self.random.choice(narrow)) for kind in (Nullable, Array, Map)]
        return self.record([*self.leaves, *nested, *(self.shape(3) for _ in range(5))])

    def record(self, shapes: list[Shape] | list[Leaf]) -> Record:
        return Record(tuple(self.field(shape) for shape in shapes))

    def field(self, shape: Shape) -> Field:
        self.last_number += 1
        return Field(self.last_number, shape)

    def shape(self, depth: int) -> Shape:
        inner = self.leaf_or_record(depth)
        kinds: list[Callable[[Shape], Shape]] = [Nullable, Array, self.language.map_of]
        for _ in range(self.random.randrange(3 if self.language.nests_freely else 2)):
            kind = self.random.choice(kinds)
            if kind is not Nullable or not isinstance(inner, Nullable):
                inner = kind(inner)
        return inner

    def leaf_or_record(self, depth: int) -> Shape:
        if depth == 0 or self.random.random() < 0.4:
            return self.random.choice(self.leaves)
        return self.record([self.shape(depth - 1) for _ in range(self.random.randint(1, 3))])

    def changed(self, shape: Shape, change: Callable[[Designer, Record], Record]) -> Shape:
        """Applies the change to each record, at any depth."""
        match shape:
            case Leaf():
                return shape
            case Record(fields):
                inner = (replace(it, shape=self.changed(it.shape, change)) for it in fields)
                return change(self, Record(tuple(inner)))
            case _:
                return replace(shape, inner=self.changed(shape.inner, change))

    def add_field(self, record: Record) -> Record:
        fields = list(record.fields)
        fields.insert(self.random.randint(0, len(fields)), self.field(self.shape(1)))
        return Record(tuple(fields))

    def remove_field(self, record: Record) -> Record:
        removed = self.random.choice(record.fields)
        return Record(tuple(it for it in record.fields if it is not removed) or record.fields)

    def widen_fields(self, record: Record) -> Record:
        return Record(tuple(replace(it, shape=widened(it.shape)) for it in record.fields))

    def retype_fields(self, record: Record) -> Record:
        chosen = self.random.sample(record.fields, 1 + len(record.fields) // 5)
        return Record(tuple(self.retyped(it) if it in chosen else it for it in record.fields))

    def retyped(self, field: Field) -> Field:
        """No former column of the field can take the new type."""
        former = column_type(field.shape)
        column = "double" if former == "long" else "long" if former == "string" else "string"
        leaf = next(it for it in self.leaves if it.column == column)
        return Field(field.number, leaf, field.types + 1)


def widened(shape: Shape) -> Shape:
    match shape:
        case Leaf():
            return shape.wider or shape
        case Record():
            return shape
        case _:
            return replace(shape, inner=widened(shape.inner))
