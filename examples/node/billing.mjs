// Bills each order, and publishes a mail for it.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import confluent from "@confluentinc/kafka-javascript";
import { InvalidRecord, pretendToWork, settings, stop } from "./service.mjs";

/**
 * Stands for your work, which must be safe to repeat.
 * @param {confluent.KafkaJS.KafkaMessage} order
 */
async function bill(order) {
  await pretendToWork(String(order.value));
  console.log(`billed ${order.key}`);
}

const stopped = once(stop.signal, "abort");
const kafka = new confluent.KafkaJS.Kafka(settings);
const producer = kafka.producer({ "enable.idempotence": true, partitioner: "murmur2_random" });
const consumer = kafka.consumer({
  // The work on one order must fit into this time.
  "max.poll.interval.ms": Number(process.env.MAX_POLL_INTERVAL_MS ?? 300_000),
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
  // The client commits an order only after this function has succeeded, and otherwise repeats it.
  eachMessage: async ({ message: order }) => {
    let topic = "mails";
    try {
      await bill(order);
    } catch (error) {
      if (!(error instanceof InvalidRecord)) {
        console.warn(`cannot bill ${order.key}: ${error}`);
        await sleep(1000);
        throw error;
      }
      console.warn(`setting aside ${order.key}: ${error}`);
      topic = "invalid-orders";
    }
    try {
      await producer.send({ topic, messages: [{ key: order.key, value: order.value }] });
    } catch (error) {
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
