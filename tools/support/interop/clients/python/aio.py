"""aiokafka."""

import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from login import for_pure_python, read_token

run = asyncio.new_event_loop().run_until_complete


class Tokens(AbstractTokenProvider):
    async def token(self) -> str:
        return read_token()[0]


async def start(client, *topics, **settings):
    client = client(*topics, **settings, **for_pure_python(Tokens()))
    await client.start()
    return client


def create(broker, topic):
    client = run(start(AIOKafkaAdminClient, bootstrap_servers=broker))
    run(client.create_topics([NewTopic(topic, 6, 1)]))
    run(client.close())


def produce(broker, topic, codec, records):
    async def send():
        settings = {"enable_idempotence": True, "compression_type": None if codec == "none" else codec}
        producer = await start(AIOKafkaProducer, bootstrap_servers=broker, **settings)
        sent = []
        while record := await asyncio.to_thread(next, records, None):
            key, value, headers = record
            sent.append(await producer.send(topic, value, key, headers=headers))
        await asyncio.gather(*sent)
        await producer.stop()

    run(send())


def read(broker, topic):
    async def assign():
        consumer = await start(AIOKafkaConsumer, bootstrap_servers=broker)
        partitions = [TopicPartition(topic, partition) for partition in range(6)]
        consumer.assign(partitions)
        await consumer.seek_to_beginning(*partitions)
        return consumer

    return poll(run(assign()))


def member(broker, topic):
    settings = {"session_timeout_ms": 10_000, "auto_commit_interval_ms": 500, "auto_offset_reset": "earliest"}
    return poll(run(start(AIOKafkaConsumer, topic, bootstrap_servers=broker, group_id=topic, **settings)))


def transact(broker, topic, transactions):
    async def write():
        producer = await start(AIOKafkaProducer, bootstrap_servers=broker, transactional_id=topic)
        for value, offset, commits in transactions:
            await producer.begin_transaction()
            await producer.send_and_wait(topic, value)
            if offset:
                await producer.send_offsets_to_transaction({TopicPartition(topic, 0): offset}, topic)
            await (producer.commit_transaction if commits else producer.abort_transaction)()
        await producer.stop()

    run(write())
    settings = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
    return poll(run(start(AIOKafkaConsumer, topic, bootstrap_servers=broker, **settings)))


def poll(consumer):
    try:
        while True:
            record = run(consumer.getone())
            yield record.partition, record.key, record.value, record.headers
    finally:
        run(consumer.stop())


def admin(broker, topic):
    client = run(start(AIOKafkaAdminClient, bootstrap_servers=broker))
    run(client.create_partitions({topic: NewPartitions(8)}))
    yield f"partitions {len(run(client.describe_topics([topic]))[0]['partitions'])}"
    run(client.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": "3600000"})]))
    resource = ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": None})
    [response] = run(client.describe_configs([resource]))
    yield f"retention.ms {response.resources[0][4][0][1]}"
    committed = run(client.list_consumer_group_offsets(topic)).values()
    yield f"committed {sum(partition.offset for partition in committed)}"
    run(client.delete_topics([topic]))
    yield "topic deleted"
    run(client.close())
