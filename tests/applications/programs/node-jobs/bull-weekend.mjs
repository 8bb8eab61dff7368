// Bull's calls for many jobs. The argument is the number of jobs.
import assert from "node:assert/strict";

import Queue from "bull";

import { assertCounts, CONCURRENCY, DAY, fill, refuse, succeed, timed, untilWorked } from "./backlog.mjs";
import { fail, name, pass, producerAddress, workerAddress } from "./connect.mjs";

const jobs = Number(process.argv[2]);
const tenth = jobs / 10;
const queue = new Queue(name, { redis: producerAddress }).on("error", fail);

async function step(call, action, counts) {
  await timed(call, action);
  await assertCounts(queue, counts);
}

async function work(processor) {
  const worker = new Queue(name, { redis: workerAddress }).on("error", fail);
  worker.process("mail", CONCURRENCY, processor);
  await untilWorked(queue);
  await worker.close();
}

async function inspect() {
  await step("addBulk", () => fill(queue, jobs), { waiting: jobs });
  assert.equal((await timed("getWaiting", () => queue.getWaiting())).length, jobs);
  const oldest = await queue.getJob(1);
  assert.equal(await timed("getState", () => oldest.getState()), "waiting");
  await step("pause", () => queue.pause(), { paused: jobs });
  await step("resume", () => queue.resume(), { waiting: jobs });
}

async function workAndRetry() {
  await step("process, failing", () => work(refuse), { failed: jobs });
  await step("clean, failed", () => queue.clean(0, "failed", tenth), { failed: 9 * tenth });
  await step("retryJobs", () => queue.retryJobs(), { waiting: 9 * tenth });
  await step("process", () => work(succeed), { completed: 9 * tenth });
  await queue.add("mail", {}, { removeOnComplete: 4 * tenth });
  await step("removeOnComplete", () => work(succeed), { completed: 4 * tenth });
  await step("clean, completed", () => queue.clean(0), {});
}

async function empty() {
  await step("addBulk, again", () => fill(queue, jobs), { waiting: jobs });
  await queue.add("mail", {}, { jobId: "unwanted" });
  await step("removeJobs", () => queue.removeJobs("unwanted*"), { waiting: jobs });
  await step("clean, waiting", () => queue.clean(0, "wait", tenth), { waiting: 9 * tenth });
  await step("empty", () => queue.empty(), {});
}

async function obliterate() {
  await step("addBulk, delayed", () => fill(queue, jobs, { delay: DAY }), { delayed: jobs });
  const first = await timed("getDelayed", () => queue.getDelayed(0, tenth - 1));
  await step("promote", () => Promise.all(first.map((job) => job.promote())), { delayed: 9 * tenth, waiting: tenth });
  await step("obliterate", () => queue.obliterate(), {});
}

await inspect();
await workAndRetry();
await empty();
await obliterate();
pass();
