// The producer or the worker of ledger.py.
import { randomBytes } from "node:crypto";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";

import { FlowProducer, Queue, Worker } from "bullmq";

import { name, producerAddress, workerAddress } from "./connect.mjs";

const report = (error) => console.error(error.message);

async function add(queue, flows, line) {
  const [number, plan] = line.split(" ");
  const padding = `bullmq-job-${number}-${randomBytes(Number(process.env.PADDING_BYTES ?? 0) / 2).toString("hex")}`;
  const opts = { removeOnComplete: true, attempts: 2, backoff: 1000, delay: plan === "schedule" ? 3000 : 0 };
  const job = { name: "note", queueName: name, data: { number, plan, padding }, opts };
  for (;;) {
    try {
      if (plan === "chain") await flows.add({ ...job, children: [{ ...job, name: "prepare" }] });
      else await queue.add(job.name, job.data, opts);
      return appendFileSync(process.env.ADDED_FILE, `${number}\n`);
    } catch (error) {
      report(error);
      await pause(200);
    }
  }
}

function produce() {
  const queue = new Queue(name, { connection: producerAddress }).on("error", report);
  const flows = new FlowProducer({ connection: producerAddress }).on("error", report);
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  const addAll = async () => {
    for (let line; !(line = await lines.next()).done; ) await add(queue, flows, line.value);
  };
  return Promise.all(Array.from({ length: 10 }, addAll));
}

async function note(job) {
  if (job.data.plan === "retry" && job.attemptsMade === 0) throw new Error("on purpose");
  await pause(job.data.plan === "slow" ? 3000 : 10);
  if (job.name === "note") appendFileSync(process.env.DONE_FILE, `${job.data.number}\n`);
}

// A job whose delivery was lost returns as a stalled one. These times are 30 s by default.
function work() {
  const recovery = { lockDuration: 4000, stalledInterval: 1000, maxStalledCount: 100 };
  new Worker(name, note, { connection: workerAddress, concurrency: 20, ...recovery }).on("error", report);
}

await { produce, work }[process.argv[2]]();
