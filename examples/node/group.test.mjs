import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { startBroker } from "./broker.mjs";

test("a group reads an order", { timeout: 60_000 }, async (t) => {
  const broker = await startBroker(t);
  broker.run("topic", "create", "orders");

  const producer = broker.kafka.producer();
  await producer.connect();
  const messages = [{ key: "ann", value: "2 books" }];
  await producer.send({ topic: "orders", messages });
  await producer.disconnect();

  const billing = new EventEmitter();
  const billed = once(billing, "order", { signal: t.signal });
  const consumer = broker.kafka.consumer({
    "group.id": "billing",
    "auto.offset.reset": "earliest",
  });
  try {
    await consumer.connect();
    await consumer.subscribe({ topics: ["orders"] });
    await consumer.run({
      eachMessage: async ({ message }) => {
        console.log(`${message.key}: ${message.value}`);
        billing.emit("order", String(message.value));
      },
    });
    assert.deepEqual(await billed, ["2 books"]);
  } finally {
    await consumer.disconnect();
  }
});
