"""Three consumers with `group.protocol=consumer` share a topic, and one of them is killed.

Every record must be read once, and every commit must succeed, also while partitions move.

A manual commit fails on error 113 (stale_commit.py). So the broker accepts an earlier epoch for
partitions that the member still owns (ADR 16), and a 113 fails this test.

Arguments: the broker.
"""

import json
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

TOPIC, GROUP, PARTITIONS, COUNT = "new-consumer", "new-consumer-group", 6, 600

Settings = dict[str, str | bool]


def settings(broker: str) -> Settings:
    return {
        "bootstrap.servers": broker,
        "group.id": GROUP,
        "group.protocol": "consumer",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }


def consume(topic: str, config: Settings) -> None:
    """Reads until the input ends. Prints the number of partitions, and each processed record."""
    consumer = Consumer(config)
    consumer.subscribe([topic])
    owned = 0
    input_reader = threading.Thread(target=sys.stdin.read, daemon=True)
    input_reader.start()
    while input_reader.is_alive():
        message = consumer.poll(0.1)
        if owned != len(consumer.assignment()):
            owned = len(consumer.assignment())
            print("owns", owned, flush=True)
        if message is None:
            continue
        assert not message.error(), message.error()
        if not config.get("enable.auto.commit", True):
            consumer.commit(message=message, asynchronous=False)
        print("read", (message.value() or b"").decode(), flush=True)
    consumer.close()


class Member:
    """A consumer in a process of its own."""

    def __init__(self, topic: str, config: Settings, read: Counter[str]) -> None:
        self.owned = 0
        command = [sys.executable, __file__, topic, json.dumps(config)]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)
        self.reader = threading.Thread(target=self.follow, args=(read,))
        self.reader.start()

    def follow(self, read: Counter[str]) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            what, value = line.split()
            if what == "read":
                read[value] += 1
            else:
                self.owned = int(value)

    def end(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        assert self.process.wait(30) == 0, "a consumer has failed"
        self.reader.join()


def until(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < end, what
        time.sleep(0.05)


def produce(broker: str, start: int) -> None:
    producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True})
    for number in range(start, start + COUNT):
        producer.produce(TOPIC, str(number), partition=number % PARTITIONS)
        # Leaves time for partitions to move in between.
        producer.poll(0.005)
    assert producer.flush(30) == 0


def main(broker: str) -> None:
    admin = AdminClient({"bootstrap.servers": broker})
    admin.create_topics([NewTopic(TOPIC, PARTITIONS)])[TOPIC].result(30)
    read: Counter[str] = Counter()
    members: list[Member] = []
    try:
        members.append(Member(TOPIC, settings(broker), read))
        until("the first consumer has no partitions", lambda: members[0].owned > 0)
        # The others join while the first one reads and commits.
        members += [Member(TOPIC, settings(broker), read) for _ in range(2)]
        produce(broker, 0)
        until("records are missing", lambda: len(read) == COUNT)
        until("a consumer has no partitions", lambda: all(member.owned > 0 for member in members))
        members[0].process.kill()
        produce(broker, COUNT)
        until("records are missing after a consumer was killed", lambda: len(read) == 2 * COUNT)
        for member in members[1:]:
            member.end()
    finally:
        for member in members:
            member.process.kill()
    repeated = [value for value, count in read.items() if count > 1]
    assert not repeated, f"{len(repeated)} records were read twice, such as {repeated[:5]}"
    reader = Consumer(settings(broker))
    partitions = [TopicPartition(TOPIC, number) for number in range(PARTITIONS)]
    committed = sum(one.offset for one in reader.committed(partitions, timeout=30))
    assert committed == 2 * COUNT, f"{committed} records are committed"
    reader.close()
    print(f"{2 * COUNT} records, 3 consumers, 1 killed")


if __name__ == "__main__":
    if sys.argv[2:]:
        consume(sys.argv[1], json.loads(sys.argv[2]))
    else:
        main(sys.argv[1])
