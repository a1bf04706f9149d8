// Uses a topic in the usual ways. Arguments: the client, the broker.
import { createRequire } from 'node:module';

const [name, broker] = process.argv.slice(2);
const values = ['a', 'b', 'c'];

async function kafkajs() {
  const { default: { CompressionTypes, ConfigResourceTypes, Kafka, logLevel } } = await import('kafkajs');
  const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  await admin.connect();
  const topic = { topic: 'events', numPartitions: 2, configEntries: [{ name: 'retention.ms', value: '86400000' }] };
  await admin.createTopics({ topics: [topic] });
  if (await admin.createTopics({ topics: [topic] })) throw new Error('created the topic twice');
  const resource = { type: ConfigResourceTypes.TOPIC, name: 'events' };
  await admin.describeConfigs({ resources: [resource] });
  await admin.alterConfigs({ resources: [{ ...resource, configEntries: [{ name: 'cleanup.policy', value: 'compact' }] }] });

  const producer = kafka.producer();
  await producer.connect();
  for (const value of values) {
    const messages = [{ key: 'key', value, partition: 0, headers: { name: '1' } }];
    await producer.send({ topic: 'events', messages, compression: CompressionTypes.GZIP });
  }
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId: 'workers' });
  await consumer.connect();
  await consumer.subscribe({ topics: ['events'], fromBeginning: true });
  const read = [];
  await new Promise(resolve => consumer.run({
    eachMessage: async ({ message }) => {
      read.push(message.value.toString());
      if (read.length === values.length) resolve();
    },
  }));
  await consumer.commitOffsets([{ topic: 'events', partition: 0, offset: '3' }]);
  await consumer.disconnect();
  await admin.fetchOffsets({ groupId: 'workers', topics: ['events'] });
  await admin.describeGroups(['workers']);
  await admin.deleteGroups(['workers']);
  await admin.deleteTopics({ topics: ['events'] });
  await admin.disconnect();
  return read;
}

async function platformatic() {
  const { Admin, Consumer, Producer, stringDeserializers, stringSerializers } = await import('@platformatic/kafka');
  const options = { clientId: 'session', bootstrapBrokers: [broker] };
  const admin = new Admin(options);
  await admin.createTopics({ topics: ['events'], partitions: 2, replicas: 1 });
  const producer = new Producer({ ...options, serializers: stringSerializers, compression: 'gzip' });
  for (const value of values) {
    await producer.send({ messages: [{ topic: 'events', partition: 0, key: 'key', value }] });
  }
  await producer.close();
  const consumer = new Consumer({ ...options, groupId: 'workers', deserializers: stringDeserializers });
  const stream = await consumer.consume({ topics: ['events'], mode: 'earliest', autocommit: false });
  const read = [];
  for await (const message of stream) {
    read.push(message.value);
    await message.commit();
    if (read.length === values.length) break;
  }
  await consumer.close(true);
  await admin.listGroups();
  await admin.describeGroups({ groups: ['workers'] });
  await admin.describeConfigs({ resources: [{ resourceType: 2, resourceName: 'events' }] });
  await admin.deleteTopics({ topics: ['events'] });
  await admin.close();
  return read;
}

const session = { kafkajs, '@platformatic/kafka': platformatic }[name];
const read = await session();
if (read.join() !== values.join()) throw new Error(`read ${read}`);
const { version } = createRequire(import.meta.url)(`./node_modules/${name}/package.json`);
console.log(name, version);
process.exit(0);
