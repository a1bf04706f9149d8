"""Three consumers with `group.protocol=consumer` share a topic, and one of them is killed.

Every record must be read once, and every commit must succeed, also while partitions move.

A manual commit fails on error 113 (stale_commit.py). So the broker accepts an earlier epoch for partitions that the member
still owns (ADR 16), and a 113 fails this test.

Arguments: the broker.
"""

import subprocess
import sys
import threading
import time
from collections import Counter

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

TOPIC, GROUP, PARTITIONS, COUNT = "new-consumer", "new-consumer-group", 6, 600


def settings(broker):
    return {
        "bootstrap.servers": broker,
        "group.id": GROUP,
        "group.protocol": "consumer",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }


def consume(broker):
    """Reads until the input ends. Prints the number of partitions, and each record after its commit."""
    consumer = Consumer(settings(broker))
    consumer.subscribe([TOPIC])
    ends, owned = threading.Event(), 0
    threading.Thread(target=lambda: (sys.stdin.read(), ends.set()), daemon=True).start()
    while not ends.is_set():
        message = consumer.poll(0.1)
        if owned != len(consumer.assignment()):
            owned = len(consumer.assignment())
            print("owns", owned, flush=True)
        if message is None:
            continue
        assert not message.error(), message.error()
        consumer.commit(message, asynchronous=False)
        print("read", message.value().decode(), flush=True)
    consumer.close()


class Member:
    """A consumer in a process of its own."""

    def __init__(self, broker, read):
        self.owned = 0
        command = [sys.executable, __file__, broker, "member"]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)
        self.reader = threading.Thread(target=self.follow, args=(read,))
        self.reader.start()

    def follow(self, read):
        for line in self.process.stdout:
            what, value = line.split()
            if what == "read":
                read[value] += 1
            else:
                self.owned = int(value)

    def end(self):
        self.process.stdin.close()
        assert self.process.wait(30) == 0, "a consumer has failed"
        self.reader.join()


def until(what, holds):
    end = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < end, what
        time.sleep(0.05)


def produce(broker, start):
    producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True})
    for number in range(start, start + COUNT):
        producer.produce(TOPIC, str(number), partition=number % PARTITIONS)
        # Leaves time for partitions to move in between.
        producer.poll(0.005)
    assert producer.flush(30) == 0


def main(broker):
    admin = AdminClient({"bootstrap.servers": broker})
    admin.create_topics([NewTopic(TOPIC, PARTITIONS)])[TOPIC].result(30)
    read, members = Counter(), []
    try:
        members.append(Member(broker, read))
        until("the first consumer has no partitions", lambda: members[0].owned > 0)
        # The others join while the first one reads and commits.
        members += [Member(broker, read), Member(broker, read)]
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


if len(sys.argv) > 2:
    consume(sys.argv[1])
else:
    main(sys.argv[1])
