// Bills each order, and publishes a mail for it.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import confluent from "@confluentinc/kafka-javascript";
import { settings, stop } from "./service.mjs";

/**
 * Stands for your work, which must be safe to repeat.
 * @param {confluent.KafkaJS.KafkaMessage} order
 */
async function bill(order) {
  await sleep(20);
  console.log(`billed ${order.key}`);
}

const stopped = once(stop.signal, "abort");
const kafka = new confluent.KafkaJS.Kafka(settings);
const producer = kafka.producer({ "enable.idempotence": true, partitioner: "murmur2_random" });
const consumer = kafka.consumer({
  kafkaJS: {
    groupId: "billing",
    fromBeginning: true,
    // By default, `connect` would repeat a refused login for minutes, and the pause before a new
    // connection could outlast the consumer's session.
    retry: { retries: 0, maxRetryTime: 2000 },
  },
});
await consumer.connect();
await producer.connect();
await consumer.subscribe({ topics: ["orders"] });
await consumer.run({
  // The client commits an order only after this function has succeeded.
  eachMessage: async ({ message: order }) => {
    try {
      await bill(order);
      await producer.send({ topic: "mails", messages: [{ key: order.key, value: order.value }] });
    } catch (error) {
      // Otherwise the client would repeat the order at once, and for ever.
      process.exitCode = 1;
      stop.abort();
      throw error;
    }
  },
});

await stopped;
// Waits for the order that is under way, and commits.
await consumer.disconnect();
await producer.disconnect();
