// The producer or the worker of test_no_job_is_lost.py.
import { randomBytes } from "node:crypto";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";

import { Queue, Worker } from "bullmq";

import { name, producerAddress, workerAddress } from "./connect.mjs";

const report = (error) => console.error(error.message);

async function add(queue, number) {
  const padding = randomBytes(Number(process.env.PADDING_BYTES ?? 0) / 2).toString("hex");
  for (;;) {
    try {
      await queue.add("note", { number, padding }, { removeOnComplete: true });
      return appendFileSync(process.env.ADDED_FILE, `${number}\n`);
    } catch (error) {
      report(error);
      await pause(200);
    }
  }
}

function produce() {
  const queue = new Queue(name, { connection: producerAddress }).on("error", report);
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  const addAll = async () => {
    for (let line; !(line = await lines.next()).done; ) await add(queue, Number(line.value));
  };
  return Promise.all(Array.from({ length: 10 }, addAll));
}

async function note(job) {
  await pause(10);
  appendFileSync(process.env.DONE_FILE, `${job.data.number}\n`);
}

// A job whose delivery was lost returns as a stalled one. These times are 30 s by default.
function work() {
  const recovery = { lockDuration: 4000, stalledInterval: 1000, maxStalledCount: 100 };
  new Worker(name, note, { connection: workerAddress, concurrency: 20, ...recovery }).on("error", report);
}

await { produce, work }[process.argv[2]]();
