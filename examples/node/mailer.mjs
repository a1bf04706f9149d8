// Works on the queue `mailers` by HTTP, one job at a time.
import { setTimeout as sleep } from "node:timers/promises";
import { headers, InvalidRecord, pretendToWork, stop, url } from "./service.mjs";

/** @typedef {{ key: string, value: string, receipt: string, lock_ms: number }} Job */

/**
 * Stands for your work, which must be safe to repeat.
 * @param {Job} job
 */
async function send({ key, value }) {
  console.log(`sending ${key}`);
  await pretendToWork(value);
  console.log(`sent ${key}`);
}

/**
 * Outlasts an outage until the worker stops. Returns null without a job or its lock.
 * @param {string} route
 * @param {Record<string, string>} query
 */
async function call(route, query) {
  const target = `${url}/v1/queues/mailers/${route}?${new URLSearchParams(query)}`;
  for (;;) {
    const signal = AbortSignal.timeout(30_000);
    const { status, body } = await fetch(target, { method: "POST", headers, signal })
      .then(async (reply) => ({ status: reply.status, body: await reply.text() }))
      .catch((error) => ({ status: 503, body: String(error.cause ?? error) }));
    if (status < 300) return body ? JSON.parse(body) : null;
    console.warn(`cannot ${route}: ${body}`);
    if (status === 409 && JSON.parse(body).error === "lock_lost") return null;
    if (status < 500) throw new Error(`the broker has refused to ${route}`);
    if (stop.signal.aborted) return null;
    await sleep(1000);
  }
}

/**
 * Renews the lock until the job has ended, or the lock is lost.
 * @param {Job} job
 * @param {AbortSignal} signal
 */
async function renew({ receipt, lock_ms }, signal) {
  while (await sleep(lock_ms / 3, true, { signal }).catch(() => false)) {
    if (!(await call("renew", { receipt }))) return;
  }
}

/** @param {Job} job */
async function work(job) {
  const ended = new AbortController();
  const renewing = renew(job, ended.signal);
  let verdict = "accept";
  /** @type {Record<string, string>} */
  const query = { receipt: job.receipt };
  try {
    await send(job);
  } catch (error) {
    console.warn(`job ${job.key} has failed: ${error}`);
    verdict = error instanceof InvalidRecord ? "reject" : "release";
    query.reason = String(error).slice(0, 500);
  }
  ended.abort();
  await renewing;
  await call(verdict, query);
}

while (!stop.signal.aborted) {
  const job = await call("receive", { wait: "2s" });
  if (job) await work(job);
}
