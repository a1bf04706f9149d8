"""Keeps the total of each order in SQLite."""

import json
import logging
import os
import signal
import sqlite3
import threading
from contextlib import closing
from io import BytesIO
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, KafkaException, Message, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from fastavro import schemaless_reader

SCHEMA = json.loads(Path(__file__).with_name("order.avsc").read_text())
CONSUMER = {"group.id": "ledger", "auto.offset.reset": "earliest", "enable.auto.commit": False}
TABLES = """
    CREATE TABLE IF NOT EXISTS totals (id TEXT PRIMARY KEY, cents INTEGER);
    CREATE TABLE IF NOT EXISTS invalid (position TEXT PRIMARY KEY, reason TEXT);
"""


class InvalidOrder(Exception):
    """No further attempt can help. Any other error may pass, so its order is tried again."""


def total_cents(order: dict[str, int]) -> int:
    total = order["quantity"] * order["price_cents"]
    if not 0 < total < 10**12:
        raise InvalidOrder(f"the total is {total} cents")
    return total


def decode(value: bytes, registry: SchemaRegistryClient) -> Any:
    """A value is a zero byte, the id of its schema in four bytes, and Avro's data."""
    if len(value) < 5 or value[0] != 0:
        raise InvalidOrder("the value names no schema")
    # An outage of the registry says nothing about the order, so this stands outside of `try`.
    schema = registry.get_schema(int.from_bytes(value[1:5])).schema_str
    try:
        return schemaless_reader(BytesIO(value[5:]), json.loads(schema or ""), SCHEMA)
    except Exception as error:
        raise InvalidOrder(f"the value does not fit its schema: {error!r}") from error


def store(record: Message, registry: SchemaRegistryClient, database: sqlite3.Connection) -> None:
    """Replaces the order's row, so that a repeated or replayed order counts once."""
    position = f"{record.partition()}/{record.offset()}"
    with database:
        try:
            order = decode(record.value() or b"", registry)
            database.execute("REPLACE INTO totals VALUES (?, ?)", (order["id"], total_cents(order)))
            database.execute("DELETE FROM invalid WHERE position = ?", (position,))
        except InvalidOrder as error:
            database.execute("REPLACE INTO invalid VALUES (?, ?)", (position, str(error)))


def run(brokers: str, registry_url: str, file: Path, stopping: threading.Event) -> None:
    registry = SchemaRegistryClient({"url": registry_url})
    settings = CONSUMER | {"bootstrap.servers": brokers}
    with closing(sqlite3.connect(file)) as database, Consumer(settings) as consumer:
        database.executescript(TABLES)
        consumer.subscribe(["orders"])
        while not stopping.is_set():
            if (record := consumer.poll(timeout=0.2)) is None:
                continue
            if record.error():
                raise KafkaException(record.error())
            try:
                store(record, registry, database)
            except Exception as error:
                logging.warning("cannot store an order: %r", error)
                position = TopicPartition("orders", record.partition() or 0, record.offset() or 0)
                consumer.seek(position)
                stopping.wait(1)
                continue
            try:
                consumer.commit(message=record, asynchronous=False)
            except KafkaException as error:
                logging.warning("an order may be stored again: %s", error)


if __name__ == "__main__":
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    url = os.environ.get("BROKER_URL", "http://127.0.0.1:9644")
    run(os.environ.get("BROKERS", "127.0.0.1:9092"), f"{url}/registry", Path("ledger.db"), stop)
