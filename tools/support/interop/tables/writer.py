"""Writes random records in transactions and beside them, and notes the rows of the committed."""

import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import reduce
from importlib import import_module
from random import Random
from typing import Any

from formats import AVRO_STRING, FORMATS, Format, Serializer, after_epoch, binary
from programs import TIMEOUT_SECONDS, Failure
from shapes import AnyText, Designer, Record, Shape, Struct, column_type, draw, evolved, text

kafka = import_module("confluent_kafka")
schemas = import_module("confluent_kafka.schema_registry")
serialization = import_module("confluent_kafka.serialization")

PARTITIONS = 3
CHANGES = [Designer.add_field, Designer.remove_field, Designer.widen_fields, Designer.retype_fields]
# The kinds of records, with their weights.
KINDS = {"newest": 12, "older": 4, "tombstone": 1, "text": 1, "bytes": 1, "unknown": 1, "cut": 1}
UNKNOWN_SCHEMA_ID = 999_999
RECORD_TYPE = {
    "partition": "int",
    "offset": "long",
    "timestamp": "timestamptz",
    "key": "binary",
    "headers": ("list", {"key": "string", "value": "binary"}),
    "schema_id": "int",
    "history": "int",
    "text": "string",
    "bytes": "binary",
    "error": "string",
}

# A partition and an offset.
type Place = tuple[int, int]


@dataclass(frozen=True)
class Version:
    shape: Shape
    serializer: Serializer


class Topic:
    """The versions of a topic's schema, and the rows that its table must have."""

    def __init__(self, format: Format, registry: Any, random: Random) -> None:
        self.name = format.name
        self.format = format
        self.registry = registry
        self.context = serialization.SerializationContext(self.name, "value")
        self.designer = Designer(format.language, random)
        self.versions: list[Version] = []
        self.rows: dict[Place, Struct] = {}
        registry.set_compatibility(f"{self.name}-value", "NONE")
        if self.name == "avro":
            self.register(AVRO_STRING)
        self.register(self.designer.first())

    def register(self, shape: Shape) -> None:
        """A serializer registers its schema with its first value, and never asks again."""
        serializer = self.format.serializer(shape, self.registry)
        serializer(draw(shape, self.designer.random)[0], self.context)
        self.versions.append(Version(shape, serializer))

    def change(self, change: Callable[[Designer, Record], Record]) -> None:
        # JSON Schema has no types that widen, so its fields get a third column instead.
        if self.name == "json" and change is Designer.widen_fields:
            change = Designer.retype_fields
        self.register(self.designer.changed(self.versions[-1].shape, change))

    def columns(self) -> Any:
        types = [column_type(it.shape) for it in self.versions]
        structs = [it if isinstance(it, dict) else {"value": it} for it in types]
        return reduce(evolved, structs, {"_record": RECORD_TYPE})

    def encoded(self, version: Version, random: Random) -> tuple[bytes, Struct]:
        written, expected = draw(version.shape, random)
        value = version.serializer(written, self.context)
        row = expected if isinstance(version.shape, Record) else Struct(value=expected)
        row["_record"] = Struct(schema_id=int.from_bytes(value[1:5]))
        return value, row

    def value(self, kind: str, random: Random) -> tuple[bytes | None, Struct]:
        """A value, and its row without the facts that every record has."""
        match kind:
            case "newest":
                return self.encoded(self.versions[-1], random)
            case "older":
                return self.encoded(random.choice(self.versions), random)
            case "tombstone":
                return None, Struct(_record=Struct())
            case "text":
                line = random.choice(["", '{"f1": 1}', f"plain {text(random)}"])
                return line.encode(), Struct(_record=Struct(text=line))
            case "bytes":
                value = b"\xff" + binary(random)
                return value, Struct(_record=Struct(bytes=value))
            case "unknown":
                value = b"\0" + UNKNOWN_SCHEMA_ID.to_bytes(4) + b"\0" + binary(random)
            case _:
                # The schema's id, the index of a Protobuf message, and a number that never ends.
                value = self.encoded(self.versions[-1], random)[0][:7] + b"\xff" * 12
        schema_id = int.from_bytes(value[1:5])
        return value, Struct(_record=Struct(bytes=value, error=AnyText(), schema_id=schema_id))


class Producer:
    def __init__(self, brokers: str, random: Random, **settings: Any) -> None:
        common = {"bootstrap.servers": brokers, "enable.idempotence": True, "log_level": 0}
        # Short waits after a fault keep the trial short.
        quick = {"reconnect.backoff.max.ms": 300, "topic.metadata.refresh.interval.ms": 1000}
        self.client = kafka.Producer(common | quick | {"compression.type": "lz4"} | settings)
        self.random = random
        self.delivered: list[tuple[Topic, str, Struct]] = []
        self.errors: list[Any] = []

    def send(self, topic: Topic, kind: str) -> None:
        random = self.random
        value, row = topic.value(kind, random)
        key = random.choice([None, binary(random), text(random).encode()])
        count = random.choice([0, 0, 1, 3])
        headers = [("trace", random.choice([None, binary(random)])) for _ in range(count)]
        milliseconds = time.time_ns() // 10**6 - random.randrange(60_000)
        row["_record"].update(key=key, history=0, timestamp=after_epoch(milliseconds * 1000))
        row["_record"]["headers"] = [Struct(key=name, value=it) for name, it in headers]

        def report(error: Any, record: Any) -> None:
            if error:
                self.errors.append(error)
                return
            row["_record"].update(partition=record.partition(), offset=record.offset())
            self.delivered.append((topic, kind, row))

        partition = random.randrange(PARTITIONS)
        self.client.produce(
            topic.name, value, key, partition, report, timestamp=milliseconds, headers=headers
        )

    def send_some(self, topics: list[Topic]) -> None:
        for topic in topics:
            kinds = self.random.choices(list(KINDS), list(KINDS.values()), k=2)
            for kind in ["newest", *kinds]:
                self.send(topic, kind)

    def flush(self) -> list[tuple[Topic, str, Struct]]:
        if self.client.flush(TIMEOUT_SECONDS) or self.errors:
            raise Failure(f"records were not delivered: {self.errors}")
        delivered = self.delivered
        self.delivered = []
        return delivered

    def end_transaction(self, commits: bool) -> bool:
        """Returns whether the transaction is committed."""
        while True:
            try:
                end = self.client.commit_transaction if commits else self.client.abort_transaction
                end(TIMEOUT_SECONDS)
                return commits
            except kafka.KafkaException as exception:
                if exception.args[0].txn_requires_abort():
                    commits = False
                elif not exception.args[0].retriable():
                    raise


class Writer:
    """In each *round*, a transaction surrounds records of a producer without transactions."""

    def __init__(self, brokers: str, registry_url: str, seed: int) -> None:
        registry = schemas.SchemaRegistryClient({"url": registry_url})
        self.topics = [Topic(it, registry, Random(f"{seed} {it.name}")) for it in FORMATS]
        self.random = Random(f"{seed} values")
        self.plain = Producer(brokers, self.random)
        settings = {"transactional.id": "tables", "transaction.timeout.ms": 600_000}
        self.transactional = Producer(brokers, self.random, **settings)
        self.transactional.client.init_transactions(TIMEOUT_SECONDS)
        # Held during a round.
        self.lock = threading.Lock()
        self.stopping = threading.Event()
        self.rounds = 0
        self.counts: Counter[str] = Counter()

    def run(self) -> None:
        while not self.stopping.wait(0.15):
            with self.lock:
                self.round()

    def round(self) -> None:
        self.transactional.client.begin_transaction()
        self.transactional.send_some(self.topics)
        pending = self.transactional.flush()
        self.plain.send_some(self.topics)
        self.note(self.plain.flush())
        if self.transactional.end_transaction(commits=self.random.random() < 0.7):
            self.note(pending)
        else:
            self.counts["aborted"] += len(pending)
        self.rounds += 1

    def note(self, records: list[tuple[Topic, str, Struct]]) -> None:
        for topic, kind, row in records:
            place = row["_record"]["partition"], row["_record"]["offset"]
            if place in topic.rows or place[1] < 0:
                raise Failure(f"{topic.name}: the producer reports the wrong place {place}")
            topic.rows[place] = row
            self.counts[kind] += 1

    def leave_transaction_open(self) -> None:
        self.transactional.client.begin_transaction()
        self.transactional.send_some(self.topics)
        self.transactional.flush()
