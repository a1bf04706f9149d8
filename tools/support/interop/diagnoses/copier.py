"""Copies a topic in transactions, which also commit the offsets: copier.py BROKERS INPUT OUTPUT."""

import sys

from confluent_kafka import Consumer, Producer

brokers, source, target = sys.argv[1:]
producer = Producer({"bootstrap.servers": brokers, "transactional.id": source})
producer.init_transactions()
consumer = Consumer(
    {
        "bootstrap.servers": brokers,
        "group.id": source,
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
    }
)
consumer.subscribe([source])
while True:
    records = [record for record in consumer.consume(100, timeout=2) if not record.error()]
    if not records:
        continue
    producer.begin_transaction()
    for record in records:
        producer.produce(target, record.value(), record.key())
    positions = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
    producer.commit_transaction()
