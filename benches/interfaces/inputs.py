"""The events and the sizes of a run.

The usual inputs are real events. The other inputs are generated, and show whether a gain holds for
wide records, nested records with maps and long texts, and other numbers of callers.
"""

import gzip
import json
import random
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from itertools import cycle, islice
from pathlib import Path

from rounds import shrunk
from schemas import Fields, FieldType

ROOT = Path(__file__).resolve().parents[2]

# The number of different generated events.
GENERATED = 500
WORDS = ["pallet", "Zürich", '"urgent"', "dock", "north", "invoice", "crate", "delayed"]


@dataclass(frozen=True)
class Events:
    name: str
    fields: Fields
    # Returns the different events, which are repeated up to the count.
    source: Callable[[], list[str]]
    full_count: int
    # A field that is never null, for `--key-field`.
    key: str
    # A field with numbers, for `find --field`.
    searched: str

    @property
    def count(self) -> int:
        return shrunk(self.full_count)

    @property
    def label(self) -> str:
        return f"{self.count:,} {self.name}"

    @cached_property
    def different(self) -> list[str]:
        return self.source()[: self.count]

    def repeated[T](self, convert: Callable[[str], T]) -> list[T]:
        """Converts each different line once, and returns a result for each event."""
        return list(islice(cycle(map(convert, self.different)), self.count))

    def lines(self) -> list[str]:
        return self.repeated(str)


@dataclass(frozen=True)
class Inputs:
    # Without inner records, so that they are also rows of CSV.
    flat: Events
    nested: Events
    callers: list[int]
    # The body that each caller publishes.
    body: str
    page_sizes: list[int]
    # For `topic create` and `topic apply`.
    topics: int
    # Each group has a topic of its own.
    groups: int


def flights() -> list[str]:
    compressed = (ROOT / "tools/tests/data/flights.jsonl.gz").read_bytes()
    return gzip.decompress(compressed).decode().splitlines()


def earthquakes() -> list[str]:
    return (ROOT / "tools/demo/data/earthquakes.jsonl").read_text(encoding="utf-8").splitlines()


def random_value(kind: FieldType, numbers: random.Random) -> object:
    if isinstance(kind, dict):
        event = {key: random_value(inner, numbers) for key, inner in kind.items()}
        if "note" in event:
            event["note"] = " ".join(numbers.choices(WORDS, k=150))
        return event
    if isinstance(kind, list):
        return [random_value(kind[0], numbers) for _ in range(numbers.randrange(1, 8))]
    if kind.endswith("?") and numbers.random() < 0.3:
        return None
    match kind.removesuffix("?"):
        case "string":
            return f"{numbers.choice(WORDS)}-{numbers.randrange(1000)}"
        case "long":
            return numbers.randrange(1, 10**9)
        case "double":
            return numbers.randrange(1, 10**6) / 100
        case _:
            return {word: numbers.randrange(100) for word in numbers.sample(WORDS, 5)}


def generated(name: str, fields: Fields, count: int) -> Events:
    def source() -> list[str]:
        numbers = random.Random(1)
        events = [random_value(fields, numbers) for _ in range(GENERATED)]
        return [json.dumps(it, separators=(",", ":"), ensure_ascii=False) for it in events]

    return Events(name, fields, source, count, key="id", searched="total")


def all_of(kind: str, names: str) -> Fields:
    return dict.fromkeys(names.split(), kind)


FLIGHT = (
    all_of("string", "date")
    | all_of("long", "delay distance")
    | all_of("string", "origin destination")
)
EARTHQUAKE: Fields = {
    "type": "string",
    "properties": (
        all_of("string?", "place url detail alert status net code ids sources types magType")
        | all_of("string?", "type title")
        | all_of("long?", "time updated tz felt tsunami sig nst")
        | all_of("double?", "mag cdi mmi dmin rms gap")
    ),
    "geometry": {"type": "string", "coordinates": ["double"]},
    "id": "string",
}
READING: Fields = {"id": "string", "total": "double"}
READING |= {f"field_{n}": ("string?", "long?", "double?")[n % 3] for n in range(120)}
ORDER: Fields = {
    "customer": {"name": "string", "address": {"city": "string", "region": {"code": "long"}}},
    "items": [{"sku": "string", "quantity": "long", "price": "double", "coupon": "string?"}],
    "stock": "counts",
    "note": "string",
    "total": "double",
    "id": "string",
}

INPUTS = {
    "usual": Inputs(
        flat=Events("flights", FLIGHT, flights, 300_000, "origin", "delay"),
        nested=Events(
            "earthquakes", EARTHQUAKE, earthquakes, 51_210, "properties.net", "properties.mag"
        ),
        callers=[48],
        body="{}",
        page_sizes=[100],
        topics=300,
        groups=3000,
    ),
    "other": Inputs(
        flat=generated("readings of 122 fields", READING, 12_000),
        nested=generated("orders", ORDER, 20_000),
        callers=[4, 200],
        body=json.dumps({"note": "x" * 2000}),
        page_sizes=[10, 1000],
        topics=1000,
        groups=700,
    ),
}
