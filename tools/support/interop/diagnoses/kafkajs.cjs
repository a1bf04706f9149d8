// A consumer with the defaults of KafkaJS: node kafkajs.cjs BROKERS TOPIC

// @ts-expect-error: clients/install.sh installs the package outside of this folder.
const { Kafka } = require("kafkajs");

async function main() {
  const [brokers, topic] = process.argv.slice(2);
  const consumer = new Kafka({ brokers: brokers.split(",") }).consumer({ groupId: topic });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic] });
  await consumer.run({
    /** @param {{message: {value: Buffer}}} delivery */
    eachMessage: async ({ message }) => console.log(String(message.value)),
  });
}

main();
