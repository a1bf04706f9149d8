// What both programs share: the connection, the stop signal, and a stand-in for work.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const { BROKERS, BROKER_URL, BROKER_USER, BROKER_PASSWORD, BROKER_CA_FILE } = process.env;

export const url = BROKER_URL ?? "http://127.0.0.1:9644";

/** @type {Record<string, string>} */
export const headers = {};

/** @type {import("@confluentinc/kafka-javascript").GlobalConfig} */
export const settings = { "bootstrap.servers": BROKERS ?? "127.0.0.1:9092" };

if (BROKER_USER) {
  const login = Buffer.from(`${BROKER_USER}:${BROKER_PASSWORD}`);
  headers.authorization = `Basic ${login.toString("base64")}`;
  settings["security.protocol"] = "sasl_ssl";
  settings["sasl.mechanism"] = "SCRAM-SHA-512";
  settings["sasl.username"] = BROKER_USER;
  settings["sasl.password"] = BROKER_PASSWORD;
}
if (BROKER_CA_FILE) settings["ssl.ca.location"] = BROKER_CA_FILE;

export const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
process.once("SIGINT", () => stop.abort());

/** No further attempt can help. Any other error may pass, so its work is tried again. */
export class InvalidRecord extends Error {}

/**
 * Takes `value` seconds, and fails while the file `outage` exists.
 * @param {string} value
 */
export async function pretendToWork(value) {
  if (!/^\d{1,4}(\.\d+)?$/.test(value)) throw new InvalidRecord(`"${value}" is no duration`);
  if (existsSync("outage")) throw new SyntaxError("the other service has sent an error page");
  await sleep(Number(value) * 1000);
}
