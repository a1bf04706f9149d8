"""kafka-python."""

from contextlib import suppress

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource
from kafka.errors import KafkaConnectionError
from kafka.net.sasl.oauth import AbstractTokenProvider
from login import for_pure_python, read_token


class Tokens(AbstractTokenProvider):
    def token(self) -> str:
        return read_token()[0]


LOGIN = for_pure_python(Tokens())


def create(broker, topic):
    KafkaAdminClient(bootstrap_servers=broker).create_topics({topic: {"num_partitions": 6}})


def produce(broker, topic, codec, records):
    producer = KafkaProducer(bootstrap_servers=broker, compression_type=None if codec == "none" else codec, **LOGIN)
    for sent in [producer.send(topic, value, key, headers) for key, value, headers in records]:
        sent.get(60)
    producer.close()


def read(broker, topic):
    consumer = KafkaConsumer(bootstrap_servers=broker, **LOGIN)
    partitions = [TopicPartition(topic, partition) for partition in range(6)]
    consumer.assign(partitions)
    consumer.seek_to_beginning(*partitions)
    return poll(consumer)


def member(broker, topic):
    settings = {"session_timeout_ms": 10_000, "auto_commit_interval_ms": 500, "auto_offset_reset": "earliest"}
    return poll(KafkaConsumer(topic, bootstrap_servers=broker, group_id=topic, **settings, **LOGIN))


def transact(broker, topic, transactions):
    producer, partition = KafkaProducer(bootstrap_servers=broker, transactional_id=topic), TopicPartition(topic, 0)
    producer.init_transactions()
    for value, offset, commits in transactions:
        producer.begin_transaction()
        producer.send(topic, value).get(60)
        if offset:
            producer.send_offsets_to_transaction({partition: OffsetAndMetadata(offset)}, topic)
        (producer.commit_transaction if commits else producer.abort_transaction)()
    producer.close()
    consumer = KafkaConsumer(bootstrap_servers=broker, isolation_level="read_committed")
    consumer.assign([partition])
    consumer.seek_to_beginning(partition)
    return poll(consumer)


def poll(consumer):
    try:
        while True:
            # While the broker is away, errors come instead of records.
            with suppress(KafkaConnectionError):
                record = next(consumer)
                yield record.partition, record.key, record.value, record.headers
    finally:
        consumer.close()


def admin(broker, topic):
    client = KafkaAdminClient(bootstrap_servers=broker)
    client.create_partitions({topic: 8})
    yield f"partitions {len(client.describe_topics([topic])[0]['partitions'])}"
    client.alter_configs([ConfigResource("topic", topic, {"retention.ms": "3600000"})])
    configs = client.describe_configs([ConfigResource("topic", topic)])["topic"][topic]
    yield f"retention.ms {configs['retention.ms']['value']}"
    committed = client.list_group_offsets(topic)[topic].values()
    yield f"committed {sum(partition.offset for partition in committed)}"
    assert client.delete_groups([topic]) == {topic: "OK"}
    yield "group deleted"
    client.delete_topics([topic])
    yield "topic deleted"
