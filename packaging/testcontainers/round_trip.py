"""Publishes a record, and reads it in a group, with Testcontainers' module for Python."""

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer  # type: ignore[import-not-found]

with KafkaContainer("thalweg-testcontainers") as kafka:
    settings = {"bootstrap.servers": kafka.get_bootstrap_server()}
    producer = Producer(settings)
    producer.produce("orders", b"tea")
    assert producer.flush(60) == 0
    with Consumer(settings | {"group.id": "billing", "auto.offset.reset": "earliest"}) as consumer:
        consumer.subscribe(["orders"])
        record = consumer.poll(60)
        assert record is not None and record.value() == b"tea"
print("ok: Python's KafkaContainer")
