"""confluent-kafka, which is librdkafka."""

from confluent_kafka import OFFSET_BEGINNING, Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic, ResourceType,
)
from login import for_librdkafka


def create(broker, topic):
    client = AdminClient({"bootstrap.servers": broker})
    client.create_topics([NewTopic(topic, 6)])[topic].result()


def produce(broker, topic, codec, records):
    settings = {"bootstrap.servers": broker, "enable.idempotence": True, "compression.type": codec}
    # By default librdkafka does not choose the partitions that Java does.
    producer, failures = Producer(settings | for_librdkafka() | {"partitioner": "murmur2_random"}), []
    for key, value, headers in records:
        report = lambda error, _: error and failures.append(error)
        producer.produce(topic, value, key, headers=headers, on_delivery=report)
        producer.poll(0)
    assert producer.flush(60) == 0 and not failures, failures


def read(broker, topic):
    consumer = Consumer({"bootstrap.servers": broker, "group.id": "none", "enable.auto.commit": False} | for_librdkafka())
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(6)])
    return poll(consumer)


def member(broker, topic):
    settings = {"bootstrap.servers": broker, "group.id": topic, "auto.offset.reset": "earliest"}
    consumer = Consumer(settings | for_librdkafka() | {"session.timeout.ms": 10_000, "auto.commit.interval.ms": 500})
    consumer.subscribe([topic])
    return poll(consumer)


def listen(broker, topics, words):
    settings = {"bootstrap.servers": broker, "group.id": topics[0], "topic.metadata.refresh.interval.ms": 10_000}
    if "uncommitted" in words:
        settings["enable.auto.commit"] = False
    if "consumer" in words:
        settings["group.protocol"] = "consumer"
    consumer = Consumer(settings)
    consumer.subscribe(topics)
    return poll(consumer)


def transact(broker, topic, transactions):
    producer = Producer({"bootstrap.servers": broker, "transactional.id": topic})
    settings = {"bootstrap.servers": broker, "group.id": topic, "enable.auto.commit": False}
    consumer = Consumer(settings | {"isolation.level": "read_committed"})
    producer.init_transactions()
    for value, offset, commits in transactions:
        producer.begin_transaction()
        producer.produce(topic, value)
        # An abort would discard a record that is not sent yet.
        assert producer.flush(60) == 0
        if offset:
            producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata())
        (producer.commit_transaction if commits else producer.abort_transaction)()
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    return poll(consumer)


def poll(consumer):
    try:
        while True:
            record = consumer.poll(1)
            # A record without a value is false.
            if record is not None and not record.error():
                yield record.partition(), record.key(), record.value(), record.headers()
    finally:
        consumer.close()


def admin(broker, topic):
    client = AdminClient({"bootstrap.servers": broker})
    client.create_partitions([NewPartitions(topic, 8)])[topic].result()
    yield f"partitions {len(client.list_topics(topic).topics[topic].partitions)}"
    retention = ConfigEntry("retention.ms", "3600000", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ResourceType.TOPIC, topic, incremental_configs=[retention])
    client.incremental_alter_configs([resource])[resource].result()
    yield f"retention.ms {client.describe_configs([resource])[resource].result()['retention.ms'].value}"
    group = ConsumerGroupTopicPartitions(topic)
    committed = client.list_consumer_group_offsets([group])[topic].result().topic_partitions
    yield f"committed {sum(partition.offset for partition in committed)}"
    client.delete_consumer_groups([topic])[topic].result()
    yield "group deleted"
    client.delete_topics([topic])[topic].result()
    yield "topic deleted"
