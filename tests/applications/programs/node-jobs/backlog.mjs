// What the programs with many jobs share. tests/applications/backlogs/README.md describes their output.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";

import { Worker } from "bullmq";

import { fail, workerAddress } from "./connect.mjs";

const BATCH = 10_000;
export const CONCURRENCY = 100;
export const DAY = 86_400_000;

const now = () => (performance.timeOrigin + performance.now()) / 1000;

export async function timed(call, action) {
  const began = now();
  const result = await action();
  console.log(JSON.stringify({ call, began, seconds: now() - began }));
  return result;
}

// The states that `expected` does not name must be empty.
export async function assertCounts(queue, expected) {
  const counts = Object.entries(await queue.getJobCounts());
  assert.deepEqual(Object.fromEntries(counts.filter(([, count]) => count > 0)), expected);
}

export async function fill(queue, count, opts = {}) {
  for (let first = 0; first < count; first += BATCH) {
    const length = Math.min(BATCH, count - first);
    await queue.addBulk(Array.from({ length }, (_, i) => ({ name: "mail", data: { to: first + i }, opts })));
  }
}

export async function untilWorked(queue) {
  while ((await queue.getJobCountByTypes("waiting", "active")) > 0) await pause(100);
}

export async function workBullmq(queue, processor, options = {}) {
  const worker = new Worker(queue.name, processor, { connection: workerAddress, concurrency: CONCURRENCY, ...options });
  worker.on("error", fail);
  await untilWorked(queue);
  await worker.close();
}

export function flow(queueName, length) {
  return { name: "report", queueName, children: Array.from({ length }, () => ({ name: "part", queueName })) };
}

export const succeed = async () => "sent";

export async function refuse() {
  throw new Error("on purpose");
}
