"""A consumer that commits by librdkafka's defaults: consumer.py BROKERS TOPIC.

It stores an offset only after the work, so that it can retry a poison record for ever, as many
services do. Meanwhile it reads the other partitions.
"""

import sys
import time
from contextlib import suppress

from confluent_kafka import Consumer, KafkaException, TopicPartition

brokers, topic = sys.argv[1:]
settings = {"bootstrap.servers": brokers, "group.id": topic}
consumer = Consumer(settings | {"enable.auto.offset.store": False})
consumer.subscribe([topic])
while True:
    record = consumer.poll(1)
    if record is None or record.error():
        continue
    print(record.value())
    if record.value() == b"poison":
        consumer.seek(TopicPartition(topic, record.partition() or 0, record.offset() or 0))
        time.sleep(1)
    else:
        # The group may have taken the partition meanwhile.
        with suppress(KafkaException):
            consumer.store_offsets(record)
