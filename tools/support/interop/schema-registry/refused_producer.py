"""librdkafka's producers, with the arguments and records that refusals.py describes."""

import sys
from collections.abc import Iterable
from importlib import import_module
from typing import Any

# Imported by name, because the type checker runs without this package.
kafka = import_module("confluent_kafka")

BROKERS, TOPIC = sys.argv[1:]
INVALID = {2, 10, 21}


def producer(settings: dict[str, Any]) -> Any:
    new = kafka.Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True, **settings})
    # Records that are sent before the topic is known may be divided among batches.
    new.list_topics(TOPIC, 60)
    return new


def send(producer: Any, numbers: Iterable[int]) -> None:
    outcomes = {}

    def produce(number: int) -> None:
        def note(error: Any, _: Any) -> None:
            outcomes[number] = error.name() if error else "stored"

        key, value = (None, b"plain") if number in INVALID else (str(number), b"\0\0\0\0\1\2")
        producer.produce(TOPIC, value, key, on_delivery=note)

    for number in numbers:
        produce(number)
    if producer.flush(120):
        sys.exit("records have no outcome")
    for number, outcome in sorted(outcomes.items()):
        print(number, outcome)


def transact(producer: Any, numbers: list[int]) -> bool:
    """Returns whether the transaction is committed."""
    producer.begin_transaction()
    for number in numbers:
        send(producer, [number])
    try:
        producer.commit_transaction(60)
    except kafka.KafkaException as exception:
        if not exception.args[0].txn_requires_abort():
            raise
        producer.abort_transaction(60)
        print("aborted")
        return False
    print("committed")
    return True


batching = producer({"linger.ms": 10_000})
for batch in [0], [1, 2, 3], [4]:
    send(batching, batch)
# Here, further batches are in flight behind the invalid batch.
send(producer({"batch.num.messages": 1}), range(5, 20))
transactional = producer({"transactional.id": TOPIC})
transactional.init_transactions(60)
transact(transactional, [20, 21])
# As on Kafka, the next transaction fails, too, because librdkafka has skipped a sequence number.
if not transact(transactional, [22]):
    transact(transactional, [22])
