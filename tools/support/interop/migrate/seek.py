"""A reader of migrate.sh: seek.py BROKER TOPIC OFFSET EPOCH COUNT.

Prints the offsets of that many records of partition 0.
"""

import sys

from confluent_kafka import Consumer, TopicPartition  # type: ignore[import-not-found]

broker, topic, offset, epoch, count = sys.argv[1:]
settings = {"group.id": "unused", "enable.auto.commit": False, "auto.offset.reset": "error"}
consumer = Consumer(settings | {"bootstrap.servers": broker})
consumer.assign([TopicPartition(topic, 0, int(offset), leader_epoch=int(epoch))])
for _ in range(int(count)):
    record = consumer.poll()
    if record.error():
        sys.exit(str(record.error()))
    print(record.offset())
consumer.close()
