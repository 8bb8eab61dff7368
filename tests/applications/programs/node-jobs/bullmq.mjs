// Runs the check of BullMQ that the argument names.
import assert from "node:assert/strict";
import { once } from "node:events";

import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";

import { fail, name, pass, producerAddress, until, workerAddress } from "./connect.mjs";

const LARGE = 10_000;
const producing = { connection: producerAddress };
const queue = new Queue(name, producing).on("error", fail);

function work(processor, options = {}, queueName = name) {
  return new Worker(queueName, processor, { connection: workerAddress, ...options }).on("error", fail);
}

// It reads the stream from its beginning, so that no event can come too early.
function listen() {
  return new QueueEvents(name, { ...producing, lastEventId: "0" }).on("error", fail);
}

async function delays() {
  const done = [];
  await work(async (job) => done.push([job.name, Date.now() - job.timestamp >= job.opts.delay])).waitUntilReady();
  const tomorrow = await queue.add("tomorrow", {}, { delay: 86_400_000 });
  await queue.add("soon", {}, { delay: 300 });
  await until(() => done.length === 1);
  assert.equal(await tomorrow.getState(), "delayed");
  await tomorrow.promote();
  await until(() => done.length === 2);
  assert.deepEqual(done, [["soon", true], ["tomorrow", false]]);
}

async function priorities() {
  const given = Array.from({ length: 200 }, (_, i) => 1 + ((i * 77) % 200));
  await queue.addBulk(given.map((priority) => ({ name: "job", data: priority, opts: { priority } })));
  assert.equal(await queue.getPrioritizedCount(), given.length);
  const done = [];
  work(async (job) => done.push(job.data));
  await until(() => done.length === given.length);
  assert.deepEqual(done, given.toSorted((a, b) => a - b));
}

async function retries() {
  const events = listen();
  work(async (job) => {
    if (job.attemptsMade < job.data) throw new Error("on purpose");
    return job.attemptsMade;
  });
  const options = { attempts: 3, backoff: { type: "fixed", delay: 50 } };
  assert.equal(await (await queue.add("flaky", 2, options)).waitUntilFinished(events), 2);
  await assert.rejects((await queue.add("broken", 3, options)).waitUntilFinished(events), /on purpose/);
  assert.deepEqual(await queue.getJobCounts("completed", "failed"), { completed: 1, failed: 1 });
}

// The children are in another queue than their parent.
async function flows() {
  const events = listen();
  const parts = `${name}-parts`;
  work(async (job) => job.data ** 2, {}, parts);
  work(async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b));
  const children = [1, 2, 3, 4].map((data) => ({ name: "square", queueName: parts, data }));
  const { job } = await new FlowProducer(producing).add({ name: "sum", queueName: name, children });
  assert.equal(await job.waitUntilFinished(events), 30);
}

async function events() {
  const seen = [];
  const listener = listen();
  for (const event of ["waiting", "active", "progress", "completed", "paused", "resumed"]) {
    listener.on(event, () => seen.push(event));
  }
  await queue.pause();
  const worker = work(async (job) => {
    await job.updateProgress(50);
    await job.log("Olá");
  });
  await worker.waitUntilReady();
  const job = await queue.add("job", {});
  await queue.resume();
  await until(() => seen.includes("completed"));
  assert.deepEqual(seen, ["paused", "waiting", "resumed", "active", "progress", "completed"]);
  assert.deepEqual((await queue.getJobLogs(job.id)).logs, ["Olá"]);
  await worker.close();
  await listener.close();
}

async function repeats() {
  let runs = 0;
  work(async () => ++runs);
  await queue.upsertJobScheduler("often", { every: 200 });
  await queue.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" });
  await until(() => runs >= 3);
  assert.deepEqual((await queue.getJobSchedulers()).map(({ key }) => key).sort(), ["often", "yearly"]);
  assert.ok(await queue.removeJobScheduler("yearly"));
  assert.equal(await queue.getJobSchedulersCount(), 1);
}

// The first worker takes the job and never renews its lock, like one that has died.
async function stalled() {
  const job = await queue.add("job", {});
  assert.equal((await work(null, { lockDuration: 300 }).getNextJob("token")).id, job.id);
  const second = work(async () => "second", { stalledInterval: 200 });
  const [[stalledId], [, result]] = await Promise.all([once(second, "stalled"), once(second, "completed")]);
  assert.deepEqual([stalledId, result], [job.id, "second"]);
}

async function fill() {
  for (let first = 0; first < LARGE; first += 500) {
    await queue.addBulk(Array.from({ length: 500 }, (_, i) => ({ name: "job", data: first + i })));
  }
  assert.equal(await queue.getWaitingCount(), LARGE);
}

async function assertEmpty() {
  assert.equal(await queue.getWaitingCount(), 0);
  assert.deepEqual([await queue.getJob("1"), await queue.getJob(`${LARGE}`)], [undefined, undefined]);
}

async function clean() {
  await fill();
  assert.equal((await queue.clean(0, 0, "wait")).length, LARGE);
  await assertEmpty();
}

async function drain() {
  await fill();
  await queue.drain();
  await assertEmpty();
  await queue.obliterate();
}

await { delays, priorities, retries, flows, events, repeats, stalled, clean, drain }[process.argv[2]]();
pass();
