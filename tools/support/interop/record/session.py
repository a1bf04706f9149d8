"""Uses a topic in the usual ways. Arguments: the client, the broker."""

import asyncio
import importlib.metadata
import sys

VALUES = [b"a", b"b", b"c"]


def confluent_kafka(broker):
    import confluent_kafka as client
    from confluent_kafka import admin

    servers = {"bootstrap.servers": broker}
    administrator = admin.AdminClient(servers)
    topic = admin.NewTopic("events", 2, 1, config={"retention.ms": "86400000"})
    administrator.create_topics([topic])["events"].result()
    administrator.list_topics(timeout=30)
    expect(client.KafkaException, administrator.create_topics([topic])["events"].result)
    topic = admin.NewTopic("invalid", 1, 1, config={"retention.ms": "soon"})
    expect(client.KafkaException, administrator.create_topics([topic])["invalid"].result)
    setting = admin.ConfigEntry(
        "cleanup.policy", "compact", incremental_operation=admin.AlterConfigOpType.APPEND
    )
    change = admin.ConfigResource("topic", "events", incremental_configs=[setting])
    administrator.incremental_alter_configs([change])[change].result()
    resource = admin.ConfigResource("topic", "events")
    administrator.describe_configs([resource])[resource].result()

    producer = client.Producer({**servers, "compression.type": "lz4", "enable.idempotence": True})
    for value in VALUES:
        producer.produce("events", value, "key", 0, headers={"name": b"1"})
        assert producer.flush(30) == 0
    consumer = client.Consumer({**servers, "group.id": "workers", "auto.offset.reset": "earliest"})
    consumer.subscribe(["events"])
    read = []
    while len(read) < len(VALUES):
        message = consumer.poll(1)
        if message is not None and not message.error():
            read.append(message.value())
    consumer.commit(asynchronous=False)
    consumer.committed([client.TopicPartition("events", 0)])
    consumer.close()
    administrator.describe_consumer_groups(["workers"])["workers"].result()
    administrator.delete_topics(["events"])["events"].result()
    return read


def kafka_python(broker):
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
    from kafka.admin import ConfigResource, ConfigResourceType, NewTopic
    from kafka.errors import TopicAlreadyExistsError

    administrator = KafkaAdminClient(bootstrap_servers=broker)
    administrator.create_topics([NewTopic("events", 2, 1)])
    expect(TopicAlreadyExistsError, lambda: administrator.create_topics([NewTopic("events", 2, 1)]))
    events = ConfigResource(ConfigResourceType.TOPIC, "events", {"retention.ms": "86400000"})
    administrator.alter_configs([events])
    administrator.describe_configs([events], include_synonyms=True)
    producer = KafkaProducer(bootstrap_servers=broker, compression_type="snappy")
    for value in VALUES:
        producer.send("events", value, key=b"key", partition=0).get(30)
    producer.close()
    consumer = KafkaConsumer(
        "events", bootstrap_servers=broker, group_id="workers", auto_offset_reset="earliest"
    )
    read = [next(consumer).value for _ in VALUES]
    consumer.commit()
    consumer.close()
    administrator.list_groups()
    administrator.describe_groups(["workers"])
    administrator.delete_topics(["events"])
    administrator.close()
    return read


def aiokafka(broker):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
    from aiokafka.admin import AIOKafkaAdminClient
    from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType

    async def run():
        async with AIOKafkaProducer(bootstrap_servers=broker, compression_type="gzip") as producer:
            for value in VALUES:
                await producer.send_and_wait("events", value, key=b"key")
        consumer = AIOKafkaConsumer(
            "events", bootstrap_servers=broker, group_id="workers", auto_offset_reset="earliest"
        )
        async with consumer:
            read = [(await consumer.getone()).value for _ in VALUES]
            await consumer.commit()
        administrator = AIOKafkaAdminClient(bootstrap_servers=broker)
        await administrator.start()
        events = ConfigResource(ConfigResourceType.TOPIC, "events", {"retention.ms": "86400000"})
        await administrator.alter_configs([events])
        await administrator.describe_configs([events])
        await administrator.describe_consumer_groups(["workers"])
        await administrator.list_consumer_group_offsets("workers")
        await administrator.delete_topics(["events"])
        await administrator.close()
        return read

    return asyncio.run(run())


def expect(error, call):
    try:
        call()
    except error:
        return
    raise AssertionError(f"expected {error.__name__}")


name, address = sys.argv[1:]
assert globals()[name.replace("-", "_")](address) == VALUES
print(name, importlib.metadata.version(name))
