"""Tests librdkafka with commits that get error 113. To be run by stale_proxy.py.

Arguments: the proxy, the topic.
"""

import sys
import time
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

COUNT, NEVER_MS = 3, 3_600_000

proxy, topic = sys.argv[1:]


def read(kind, settings):
    """A consumer that has read the topic, which it did not own in its first epoch."""
    group = {"group.id": f"{topic}-{kind}", "group.protocol": "consumer", "auto.offset.reset": "earliest"}
    consumer = Consumer({"bootstrap.servers": proxy} | group | settings)
    consumer.subscribe([f"{topic}-empty"])
    poll_until(consumer, "no partition is assigned", consumer.assignment)
    consumer.subscribe([topic])
    assert len(consumer.consume(COUNT, 30)) == COUNT, "records are missing"
    return closing(consumer)


def poll_until(consumer, what, holds):
    end = time.monotonic() + 30
    while not holds():
        assert time.monotonic() < end, what
        consumer.poll(0.1)


def is_committed(consumer):
    return consumer.committed([TopicPartition(topic, 0)], 30)[0].offset == COUNT


# The application gets the error, and has to commit again.
with read("manual", {"enable.auto.commit": False}) as consumer:
    try:
        consumer.commit(asynchronous=False)
        raise AssertionError("the manual commit has succeeded")
    except KafkaException as error:
        assert error.args[0].code() == KafkaError.STALE_MEMBER_EPOCH, error
    assert not is_committed(consumer), "the refused commit is stored"
    consumer.commit(asynchronous=False)
    assert is_committed(consumer), "the second manual commit is not stored"

with read("periodic", {"auto.commit.interval.ms": 500}) as consumer:
    poll_until(consumer, "no periodic commit is stored", lambda: is_committed(consumer))

# No later commit could make up for the one before a partition is revoked: the client has to repeat it.
with read("revoked", {"auto.commit.interval.ms": NEVER_MS}) as consumer:
    consumer.subscribe([f"{topic}-empty"])
    poll_until(consumer, "the commit of a revoked partition is not stored", lambda: is_committed(consumer))
