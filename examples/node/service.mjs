// The connection and the stop signal, which both programs share.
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
