"""An application of trial.py with librdkafka: confluent.py BROKERS TOPIC SWITCHES"""

import itertools
import os
import sys
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    ShareConsumer,
    TopicPartition,
)

BROKERS, TOPIC, SWITCHES = sys.argv[1:]
PARTITIONS = 2
KEYS = 8
PAUSE = 0.25
POLL = 0.5


def report(role: str, event: str) -> None:
    os.write(1, f"{role} {event}\n".encode())


def value_of(record: Message) -> str:
    return (record.value() or b"").decode()


def produce() -> None:
    def delivered(error: KafkaError | None, record: Message) -> None:
        report("producer", f"error {error}" if error else f"acknowledged {value_of(record)}")

    producer = Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True})
    for number in itertools.count():
        value = f"{os.getpid()}-{number}".encode()
        try:
            producer.produce(TOPIC, value, f"key-{number % KEYS}", on_delivery=delivered)
            producer.poll(0)
        except (KafkaException, SystemError) as error:
            report("producer", f"error {error}")
        time.sleep(PAUSE)


def read_with_offsets(role: str, protocol: str) -> None:
    consumer = Consumer(
        {
            "bootstrap.servers": BROKERS,
            "group.id": f"{TOPIC}-{role}",
            "group.protocol": protocol,
            "enable.auto.commit": False,
        }
    )

    def commit() -> Iterable[object]:
        return [partition.error for partition in consumer.commit(asynchronous=False)]

    if role == "assigned":
        consumer.assign([TopicPartition(TOPIC, index) for index in range(PARTITIONS)])
    else:
        consumer.subscribe([TOPIC])
    read(role, lambda: consumer.consume(100, POLL), commit)
    consumer.close()


def share() -> None:
    with ShareConsumer({"bootstrap.servers": BROKERS, "group.id": f"{TOPIC}-share"}) as consumer:
        consumer.subscribe([TOPIC])
        read("share", lambda: consumer.poll(POLL), lambda: consumer.commit_sync().values())


def read(
    role: str, poll: Callable[[], Iterable[Message]], commit: Callable[[], Iterable[object]]
) -> None:
    """`commit` returns the error of each partition, or None for a success."""
    while Path(SWITCHES, role).exists():
        try:
            records = list(poll())
            for record in records:
                error = record.error()
                report(role, f"error {error}" if error else f"read {value_of(record)}")
            if any(not record.error() for record in records):
                refusal = next(filter(None, commit()), None)
                report(role, f"error {refusal}" if refusal else "committed")
        except KafkaException as failure:
            report(role, f"error {failure}")
            time.sleep(PAUSE)


def while_consuming(role: str, consumer: Callable[[], None]) -> None:
    def run() -> None:
        while True:
            if Path(SWITCHES, role).exists():
                consumer()
                report(role, "stopped")
            time.sleep(PAUSE)

    threading.Thread(target=run, daemon=True).start()


while_consuming("classic", lambda: read_with_offsets("classic", "classic"))
while_consuming("consumer", lambda: read_with_offsets("consumer", "consumer"))
while_consuming("assigned", lambda: read_with_offsets("assigned", "classic"))
while_consuming("share", share)
produce()
