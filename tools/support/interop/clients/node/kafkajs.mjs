import kafkajs from 'kafkajs';
import { sasl, tls, token } from './login.mjs';

const { CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = kafkajs;
// By default kafkajs pauses for up to half a minute after errors.
const retry = { maxRetryTime: 1000, retries: 100 };
const login = { ssl: tls, sasl: sasl && { ...sasl, oauthBearerProvider: async () => ({ value: token() }) } };
const connect = broker => new Kafka({ brokers: [broker], logLevel: logLevel.ERROR, retry, ...login });

async function connectAdmin(broker) {
  const client = connect(broker).admin();
  await client.connect();
  return client;
}

export async function create(broker, topic) {
  const client = await connectAdmin(broker);
  await client.createTopics({ topics: [{ topic, numPartitions: 6 }] });
}

export async function produce(broker, topic, codec, batches) {
  const producer = connect(broker).producer({ idempotent: true });
  await producer.connect();
  for await (const records of batches) {
    const messages = records.map(([key, value, pairs]) => {
      const headers = {};
      for (const [name, it] of pairs) (headers[name] ??= []).push(it);
      return { key, value, headers };
    });
    await producer.send({ topic, messages, compression: CompressionTypes[codec === 'none' ? 'None' : codec.toUpperCase()] });
  }
  await producer.disconnect();
}

export function consume(broker, topic, groupId, show) {
  const consumer = connect(broker).consumer({ groupId, sessionTimeout: 10_000 });
  return run(consumer, { topic, fromBeginning: true }, { autoCommitInterval: 500 }, show);
}

export function listen(broker, topics, words, show) {
  const client = new Kafka({ brokers: [broker], logLevel: logLevel.ERROR });
  const consumer = client.consumer({ groupId: topics[0], metadataMaxAge: 10_000 });
  return run(consumer, { topics }, { autoCommit: !words.includes('uncommitted') }, show);
}

async function run(consumer, subscription, commits, show) {
  await consumer.connect();
  await consumer.subscribe(subscription);
  await consumer.run({
    ...commits,
    eachMessage: async ({ partition, message: { key, value, headers } }) => {
      show(partition, key, value, Object.entries(headers).flatMap(([name, it]) => [it].flat().map(it => [name, it])));
    },
  });
  return () => consumer.disconnect();
}

export async function transact(broker, topic, transactions) {
  const producer = connect(broker).producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  for (const [value, offset, commits] of transactions) {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value }] });
    const topics = [{ topic, partitions: [{ partition: 0, offset: `${offset}` }] }];
    if (offset) await transaction.sendOffsets({ consumerGroupId: topic, topics });
    await (commits ? transaction.commit() : transaction.abort());
  }
  await producer.disconnect();
}

export async function* admin(broker, topic) {
  const client = await connectAdmin(broker);
  await client.createPartitions({ topicPartitions: [{ topic, count: 8 }] });
  yield `partitions ${(await client.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.length}`;
  const resource = { type: ConfigResourceTypes.TOPIC, name: topic };
  await client.alterConfigs({ resources: [{ ...resource, configEntries: [{ name: 'retention.ms', value: '3600000' }] }] });
  const { resources } = await client.describeConfigs({ resources: [{ ...resource, configNames: ['retention.ms'] }] });
  yield `retention.ms ${resources[0].configEntries[0].configValue}`;
  const [{ partitions }] = await client.fetchOffsets({ groupId: topic, topics: [topic] });
  yield `committed ${partitions.reduce((sum, { offset }) => sum + Math.max(offset, 0), 0)}`;
  await client.deleteGroups([topic]);
  yield 'group deleted';
  await client.deleteTopics({ topics: [topic] });
  yield 'topic deleted';
}
