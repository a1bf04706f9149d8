"""One client in one case: its topics, its group and its process."""

import itertools
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import closing
from pathlib import Path

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewPartitions, NewTopic

DEADLINE_SECONDS = 120
PAUSE_SECONDS = 0.5

# Set by a signal. It ends all waits, so that each case stops its process.
interrupted = threading.Event()


class CaseError(Exception):
    """A case has found a fault, or cannot go on."""


def wait_until(condition: Callable[[], bool], seconds: float = DEADLINE_SECONDS) -> bool:
    deadline = time.monotonic() + seconds
    while not (holds := condition()) and time.monotonic() < deadline:
        if interrupted.wait(PAUSE_SECONDS):
            raise CaseError("interrupted")
    return holds


def require(what: str, condition: Callable[[], bool]) -> None:
    if not wait_until(condition):
        raise CaseError(f"waited in vain until {what}")


class Broker:
    def __init__(self, address: str) -> None:
        self.admin = AdminClient({"bootstrap.servers": address})
        self.address = address
        self.numbers = itertools.count()

    def create(self, topic: str, partitions: int, retention: str = "30d") -> None:
        new = NewTopic(topic, partitions, config={"retention.ms": retention})
        self.admin.create_topics([new])[topic].result(DEADLINE_SECONDS)

    def write(self, topic: str, partitions: Iterable[int], count: int) -> set[str]:
        """Writes `count` records to each partition, and returns their unique values."""
        values = set()
        errors = []
        # A new producer knows the latest partitions, and creates a missing topic.
        producer = Producer({"bootstrap.servers": self.address})
        for partition, _ in itertools.product(partitions, range(count)):
            # The application of Streams needs the number, and prints only keys.
            value = f"{next(self.numbers)}:{topic}:{partition}"
            values.add(value)
            producer.produce(
                topic,
                value,
                key=value,
                partition=partition,
                headers={"trial": b"defaults"},
                on_delivery=lambda error, _: errors.append(error),
            )
        if producer.flush(DEADLINE_SECONDS) > 0 or any(errors):
            raise CaseError(f"cannot write to {topic}: {set(map(str, errors))}")
        return values

    def log_start(self, topic: str) -> int:
        with closing(Consumer({"bootstrap.servers": self.address, "group.id": "none"})) as consumer:
            return consumer.get_watermark_offsets(TopicPartition(topic, 0), DEADLINE_SECONDS)[0]


class Run:
    """The group and its first topic have the run's name."""

    def __init__(self, broker: Broker, folder: Path, client: str, case: str, command: list[str]):
        self.broker = broker
        self.folder = folder
        self.client = client
        self.case = case
        self.name = f"{client}-{case}"
        self.command = command
        self.starts = 0
        self.process: subprocess.Popen[bytes] | None = None

    def create(self, partitions: int) -> None:
        self.broker.create(self.name, partitions)

    def write(self, partitions: Iterable[int], count: int = 100) -> set[str]:
        return self.broker.write(self.name, partitions, count)

    def add_partitions(self, total: int) -> None:
        added = self.broker.admin.create_partitions([NewPartitions(self.name, total)])
        added[self.name].result(DEADLINE_SECONDS)

    def delete_records(self, before: int) -> None:
        deletions = self.broker.admin.delete_records([TopicPartition(self.name, 0, before)])
        for deletion in deletions.values():
            deletion.result(DEADLINE_SECONDS)

    def committed(self) -> int:
        """The group's offset in partition 0 as a listing shows it, or a negative number."""
        group = ConsumerGroupTopicPartitions(self.name, [TopicPartition(self.name, 0)])
        listed = self.broker.admin.list_consumer_group_offsets([group])[self.name]
        return int(listed.result(DEADLINE_SECONDS).topic_partitions[0].offset)

    def commit(self, offset: int) -> None:
        group = ConsumerGroupTopicPartitions(self.name, [TopicPartition(self.name, 0, offset)])
        self.broker.admin.alter_consumer_group_offsets([group])[self.name].result(DEADLINE_SECONDS)

    def has_assigned(self) -> bool:
        described = self.broker.admin.describe_consumer_groups([self.name])[self.name]
        try:
            members = described.result(DEADLINE_SECONDS).members
        except KafkaException:
            return False
        return any(member.assignment.topic_partitions for member in members)

    def start(self, *words: str, other_topics: Iterable[str] = ()) -> None:
        topics = ",".join([self.name, *other_topics])
        command = [part.replace("{topics}", topics) for part in self.command]
        self.starts += 1
        with self.output().open("w") as output:
            self.process = subprocess.Popen(
                [*command, *words], stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )

    def stop(self) -> None:
        """Ends the client as a deployment does, so that it commits and leaves its group."""
        assert self.process is not None
        self.process.terminate()
        self.process.wait(DEADLINE_SECONDS)

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def output(self) -> Path:
        return self.folder / f"{self.name}-{self.starts}.txt"

    def printed(self) -> set[str]:
        """The words that the client has printed since its start, among them its records' values."""
        return set(self.output().read_text(errors="replace").split())

    def catch_up(self, partitions: Iterable[int], topic: str = "") -> None:
        """Writes probes to each partition until the client reads one. Then it has a position there,
        and has read or skipped all earlier records."""
        probes: dict[int, set[str]] = {partition: set() for partition in partitions}

        def has_read_probes() -> bool:
            if self.process is None or self.process.poll() is not None:
                raise CaseError(f"the client has ended; see {self.output().name}")
            printed = self.printed()
            behind = [partition for partition, sent in probes.items() if not sent & printed]
            for partition in behind:
                probes[partition] |= self.broker.write(topic or self.name, [partition], 1)
            return not behind

        require("the client reads new records", has_read_probes)

    def start_and_commit(self, other_topics: Iterable[str] = ()) -> None:
        """Lets the client read and commit in partition 0. All other partitions stay quiet."""
        self.start(other_topics=other_topics)
        self.catch_up([0])

        def has_committed() -> bool:
            # By default, franz-go commits only what an earlier poll has returned.
            self.write([0], 1)
            return self.committed() > 0

        require("the client commits", has_committed)

    def expect_all(self, values: set[str]) -> None:
        if skipped := values - self.printed():
            raise CaseError(f"skipped {len(skipped)} of {len(values)} records")

    def expect_none(self, values: set[str]) -> None:
        if read := values & self.printed():
            raise CaseError(f"read {len(read)} of {len(values)} records that it must not get")
