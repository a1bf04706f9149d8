"""Writes the same records to the topic of each program."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from confluent_kafka import KafkaError, Message, Producer

PARTITIONS = 3

# The partitions that get a record in the given second.
SHAPES: dict[str, Callable[[int], list[int]]] = {
    "none": lambda second: [],
    "steady": lambda second: [second % PARTITIONS],
    "one-partition": lambda second: [0],
    "bursts": lambda second: list(range(PARTITIONS)) * 15 if second % 45 == 0 else [],
}


@dataclass
class Append:
    time: float
    topic: str
    partition: int
    log_end: int


class Traffic:
    """Writes in a thread of its own, so that a slow observer does not change the rate."""

    def __init__(self, brokers: str, topics: list[str]) -> None:
        self.shape = "none"
        self.appends: list[Append] = []
        self.topics = topics
        self.producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True})

    def start(self) -> None:
        threading.Thread(target=self.run, daemon=True).start()

    def run(self) -> None:
        second = int(time.time())
        while True:
            second += 1
            while time.time() < second:
                self.producer.poll(0.05)
            self.write_jobs(SHAPES[self.shape](second))

    def write_jobs(self, partitions: list[int]) -> None:
        """The values have the form that the workers of ../queue accept."""
        for topic in self.topics:
            for partition in partitions:
                self.write(topic, partition, f"{partition}:a")

    def write(self, topic: str, partition: int, value: str) -> None:
        self.producer.produce(
            topic, value, key=str(partition), partition=partition, on_delivery=self.note
        )

    def note(self, error: KafkaError | None, record: Message) -> None:
        topic = record.topic()
        partition = record.partition()
        offset = record.offset()
        if error or topic is None or partition is None or offset is None:
            raise SystemExit(f"cannot write to {topic}: {error}")
        self.appends.append(Append(time.time(), topic, partition, offset + 1))
