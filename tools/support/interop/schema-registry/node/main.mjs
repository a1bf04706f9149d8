// The two registry clients of npm, over KafkaJS. The first argument is `confluent` or `kafkajs`; ../clients.py describes the others.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

// The type checker runs without these packages.
const load = createRequire(import.meta.url);
const { Kafka, logLevel } = load("kafkajs");

const [library, step, url, broker, folder, format, topic, count] = process.argv.slice(2);
const type = format.toUpperCase();
const ending = { avro: "avsc", protobuf: "proto" }[format] ?? "json";
const customer = `customer.${ending}`;
const reference = { name: format === "avro" ? "shop.Customer" : customer, subject: customer };
const text = (/** @type {string} */ file) => readFileSync(`${folder}/${file}`, "utf8");

/**
 * @typedef {{ value: Buffer, headers?: any }} Message
 * @typedef {{ encoder: () => Promise<(order: any) => Promise<Message>>, decode: (message: Message) => Promise<any> }} Client
 */

/** @returns {Client} */
function kafkajs() {
  const registry = new (load("@kafkajs/confluent-schema-registry").SchemaRegistry)({ host: url });
  return {
    async encoder() {
      await registry.register({ type, schema: text(customer) }, { subject: customer });
      const order = { type, schema: text(`order.${ending}`), references: [{ ...reference, version: 1 }] };
      const { id } = await registry.register(order, { subject: `${topic}-value` });
      // With any registry, this client leaves out the index of the Protobuf message, which Confluent's deserializers need.
      const index = Buffer.alloc(format === "protobuf" ? 1 : 0);
      return async (order) => {
        const framed = await registry.encode(id, order);
        return { value: Buffer.concat([framed.subarray(0, 5), index, framed.subarray(5)]) };
      };
    },
    decode: (message) => registry.decode(message.value),
  };
}

/** @returns {Client} */
function confluent() {
  const sr = load("@confluentinc/schemaregistry");
  const { createFileRegistry, createMutableRegistry, fromBinary, fromJson } = load("@bufbuild/protobuf");
  const client = new sr.SchemaRegistryClient({ baseURLs: [url] });
  const name = { avro: "Avro", protobuf: "Protobuf" }[format] ?? "Json";
  const deserializer = new sr[`${name}Deserializer`](client, sr.SerdeType.VALUE, {});
  return {
    async encoder() {
      /** @type {any} */
      const config = topic.endsWith("-guids") ? { schemaIdSerializer: sr.HeaderSchemaIdSerializer } : {};
      let convert = (/** @type {any} */ order) => order;
      if (format === "protobuf") {
        const files = fromBinary(load("@bufbuild/protobuf/wkt").FileDescriptorSetSchema, readFileSync(`${folder}/order.pb`));
        const message = createFileRegistry(files).getMessage("shop.Order");
        Object.assign(config, { autoRegisterSchemas: true, registry: createMutableRegistry(message) });
        convert = (order) => fromJson(message, order);
      } else {
        const { version } = await client.registerFullResponse(customer, { schemaType: type, schema: text(customer) });
        const references = [{ ...reference, version }];
        await client.register(`${topic}-value`, { schemaType: type, schema: text(`order.${ending}`), references });
        config.useLatestVersion = true;
      }
      const serializer = new sr[`${name}Serializer`](client, sr.SerdeType.VALUE, config);
      return async (order) => {
        const headers = {};
        return { value: await serializer.serialize(topic, convert(order), headers), headers };
      };
    },
    decode: (message) => deserializer.deserialize(topic, message.value, message.headers),
  };
}

/** ../kills.py describes the requests and the answers. */
async function answer() {
  const sr = load("@confluentinc/schemaregistry");
  const registry = new sr.SchemaRegistryClient({ baseURLs: url.split(",") });
  const producer = kafka.producer({ retry: { retries: 100, maxRetryTime: 1000 } });
  const serialized = async (/** @type {any} */ request) => {
    if ("hex" in request) return { value: Buffer.from(request.hex, "hex") };
    const useSchemaId = await registry.register(`${topic}-value`, { schemaType: type, schema: request.schema });
    const config = request.in_header ? { useSchemaId, schemaIdSerializer: sr.HeaderSchemaIdSerializer } : { useSchemaId };
    const headers = {};
    const serializer = new sr.AvroSerializer(registry, sr.SerdeType.VALUE, config);
    return { value: await serializer.serialize(topic, { id: request.id }, headers), headers };
  };
  const send = (/** @type {object} */ message) =>
    producer.send({ topic, messages: [message] }).then(
      () => "stored",
      (/** @type {any} */ error) => ((error.cause ?? error).type === "INVALID_RECORD" ? "invalid" : `failed: ${error}`),
    );
  await producer.connect();
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    const outcome = await serialized(request).then(
      (message) => send({ ...message, key: request.key }),
      (error) => `unregistered: ${error}`,
    );
    console.log(outcome.replaceAll("\n", " "));
  }
}

const kafka = new Kafka({ brokers: broker.split(","), logLevel: logLevel.NOTHING });
const client = library === "confluent" ? confluent() : kafkajs();

if (step === "answer") {
  await answer();
} else if (step === "write") {
  const [encode, producer, messages] = [await client.encoder(), kafka.producer(), /** @type {Message[]} */ ([])];
  for (const line of readFileSync(0, "utf8").trim().split("\n")) messages.push(await encode(JSON.parse(line)));
  await producer.connect();
  await producer.send({ topic, messages });
} else {
  const [consumer, messages] = [kafka.consumer({ groupId: `${library}-${Date.now()}` }), /** @type {Message[]} */ ([])];
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((done, fail) => {
    const eachMessage = async (/** @type {{ message: Message }} */ { message }) => {
      if (messages.push(message) === Number(count)) done(null);
    };
    consumer.run({ eachMessage }).catch(fail);
  });
  const withoutTypes = (/** @type {string} */ key, /** @type {unknown} */ value) => (key === "$typeName" ? undefined : value);
  for (const message of messages) console.log(JSON.stringify(await client.decode(message), withoutTypes));
}
process.stdout.write("", () => process.exit(0));
