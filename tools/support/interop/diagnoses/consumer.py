"""A consumer with librdkafka's defaults: consumer.py BROKERS TOPIC.

It retries a poison record for ever, as many services do, and meanwhile reads the other partitions.
"""

import sys
import time

from confluent_kafka import Consumer, TopicPartition

brokers, topic = sys.argv[1:]
consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic})
consumer.subscribe([topic])
while True:
    record = consumer.poll(1)
    if record is None or record.error():
        continue
    print(record.value())
    if record.value() == b"poison":
        position = TopicPartition(topic, record.partition() or 0, record.offset() or 0)
        consumer.store_offsets(offsets=[position])
        consumer.seek(position)
        time.sleep(1)
