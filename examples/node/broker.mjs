import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import confluent from "@confluentinc/kafka-javascript";

const { Kafka, logLevel } = confluent.KafkaJS;
const program = process.env.THALWEG ?? "thalweg";

/**
 * Starts a broker that ends with the test.
 * @param {import("node:test").TestContext} t
 */
export async function startBroker(t) {
  const serve = spawn(program, ["serve", "--temporary", "--exit-with-parent"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(serve, "spawn");
  const exited = once(serve, "exit");
  t.after(async () => {
    serve.kill();
    await exited;
  });

  for await (const line of createInterface(serve.stdout)) {
    const [address, url] = line.split(" ");
    return {
      url,
      kafka: new Kafka({
        kafkaJS: { brokers: [address], logLevel: logLevel.ERROR },
      }),
      /** @param {string[]} args A command to run against this broker. */
      run: (...args) =>
        execFileSync(program, [...args, "--broker", address], {
          timeout: 60_000,
        }).toString(),
    };
  }
  throw new Error("the broker did not start");
}
