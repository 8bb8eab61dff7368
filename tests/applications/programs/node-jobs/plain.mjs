// The application of three_queues.py, with BullMQ's default settings.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";

import { Queue, Worker } from "bullmq";

import { producerAddress } from "./connect.mjs";

const { protocol, pathname } = new URL(process.env.REDIS_URL);
const connection = { ...producerAddress, db: Number(pathname.slice(1)), tls: protocol === "rediss:" ? {} : undefined };

async function work(job) {
  appendFileSync(process.env.DONE_FILE, `${job.data.number}\n`);
  await pause(1000 * Number(process.env.JOB_SECONDS));
  while (existsSync(`${process.env.DONE_FILE}.hold`)) await pause(50);
}

if (process.argv[2] === "work") {
  const worker = new Worker("plain", work, { connection });
  process.on("SIGTERM", () => worker.close());
} else {
  const [delay, delayed, ...immediate] = process.argv.slice(2).map(Number);
  const queue = new Queue("plain", { connection });
  for (const number of immediate) await queue.add("note", { number });
  await queue.add("note", { number: delayed }, { delay: 1000 * delay });
  await queue.close();
}
