import { on } from 'node:events';
import {
  Admin, compatibilityPartitioner, ConfigResourceTypes, Consumer, IncrementalAlterConfigOperationTypes, Producer,
} from '@platformatic/kafka';
import { sasl, tls, token } from './login.mjs';

const login = { ...(tls && { tls }), ...(sasl && { sasl: { ...sasl, token } }) };
// By default the client gives up if no broker answers for three seconds.
const connect = (Client, broker, settings) =>
  new Client({ clientId: 'test', bootstrapBrokers: [broker], retries: 100, ...login, ...settings });

export async function create(broker, topic) {
  await connect(Admin, broker).createTopics({ topics: [topic], partitions: 6, replicas: 1 });
}

export async function produce(broker, topic, codec, batches) {
  // The default partitioner does not choose the partitions that Java does.
  const producer = connect(Producer, broker, { idempotent: true, compression: codec, partitioner: compatibilityPartitioner });
  for await (const records of batches) {
    const messages = records.map(([key, value, pairs]) => {
      const headers = new Map(pairs.map(([name, it]) => [Buffer.from(name), it]));
      return { topic, key, value, headers };
    });
    await producer.send({ messages });
  }
  await producer.close();
}

export async function consume(broker, topic, groupId, show) {
  const consumer = connect(Consumer, broker, { groupId, sessionTimeout: 10_000 });
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest', autocommit: 500 });
  stream.on('data', ({ partition, key, value, headers }) => show(partition, key, value, [...headers]));
  return () => consumer.close(true);
}

// This client takes offsets only from the records that a member has read.
export async function transact(broker, topic, transactions) {
  const producer = connect(Producer, broker, { idempotent: true, transactionalId: topic });
  const consumer = connect(Consumer, broker, { groupId: topic, sessionTimeout: 10_000 });
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false });
  const records = on(stream, 'data');
  for (const [value, offset, commits] of transactions) {
    const transaction = await producer.beginTransaction();
    await transaction.send({ messages: [{ topic, value: Buffer.from(value) }] });
    if (offset) {
      await transaction.addConsumer(consumer);
      await transaction.addOffset((await records.next()).value[0]);
    }
    await (commits ? transaction.commit() : transaction.abort());
  }
  await producer.close();
  await consumer.close(true);
}

export async function* admin(broker, topic) {
  const client = connect(Admin, broker);
  await client.createPartitions({ topics: [{ name: topic, count: 8 }] });
  yield `partitions ${(await client.metadata({ topics: [topic] })).topics.get(topic).partitionsCount}`;
  const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic };
  const retention = { name: 'retention.ms', value: '3600000', configOperation: IncrementalAlterConfigOperationTypes.SET };
  await client.incrementalAlterConfigs({ resources: [{ ...resource, configs: [retention] }] });
  const [{ configs }] = await client.describeConfigs({ resources: [{ ...resource, configurationKeys: ['retention.ms'] }] });
  yield `retention.ms ${configs[0].value}`;
  const [{ topics }] = await client.listConsumerGroupOffsets({ groups: [topic] });
  yield `committed ${topics[0].partitions.reduce((sum, { committedOffset }) => sum + committedOffset, 0n)}`;
  await client.deleteGroups({ groups: [topic] });
  yield 'group deleted';
  await client.deleteTopics({ topics: [topic] });
  yield 'topic deleted';
}
