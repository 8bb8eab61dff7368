// BullMQ's calls for many jobs. The argument is the number of jobs.
import assert from "node:assert/strict";

import { FlowProducer, Queue } from "bullmq";

import { assertCounts, DAY, fill, flow, refuse, succeed, timed, workBullmq } from "./backlog.mjs";
import { fail, name, pass, producerAddress as connection } from "./connect.mjs";

const jobs = Number(process.argv[2]);
const tenth = jobs / 10;
const queue = new Queue(name, { connection }).on("error", fail);

async function step(call, action, counts) {
  const result = await timed(call, action);
  await assertCounts(queue, counts);
  return result;
}

async function promoteAndInspect() {
  await step("addBulk, delayed", () => fill(queue, jobs, { delay: DAY }), { delayed: jobs });
  assert.equal((await timed("getRanges", () => queue.getRanges(["delayed"], 0, -1))).length, jobs);
  // On waiting jobs, this call would search the list once for each job, which takes quadratic time on Valkey, too.
  assert.equal(await step("removeOrphanedJobs", () => queue.removeOrphanedJobs(), { delayed: jobs }), 0);
  await step("promoteJobs", () => queue.promoteJobs(), { waiting: jobs });
  assert.equal((await timed("getWaiting", () => queue.getWaiting())).length, jobs);
  assert.equal(await timed("getJobState", () => queue.getJobState("1")), "waiting");
  await step("pause, resume", () => queue.pause().then(() => queue.resume()), { waiting: jobs });
}

async function workAndRetry() {
  await step("Worker, failing", () => workBullmq(queue, refuse), { failed: jobs });
  await step("clean, failed", () => queue.clean(0, tenth, "failed"), { failed: 9 * tenth });
  await step("retryJobs", () => queue.retryJobs(), { waiting: 9 * tenth });
  await step("Worker", () => workBullmq(queue, succeed), { completed: 9 * tenth });
  await step("clean, completed", () => queue.clean(0, tenth), { completed: 8 * tenth });
  await queue.add("mail", {});
  const options = { removeOnComplete: { count: tenth } };
  await step("removeOnComplete", () => workBullmq(queue, succeed, options), { completed: tenth });
  await step("retryJobs, completed", () => queue.retryJobs({ state: "completed" }), { waiting: tenth });
}

async function drain() {
  await step("addBulk", () => fill(queue, jobs), { waiting: jobs + tenth });
  await step("clean, waiting", () => queue.clean(0, tenth, "wait"), { waiting: jobs });
  const last = await queue.add("mail", {});
  await step("remove", () => last.remove(), { waiting: jobs });
  await step("drain", () => queue.drain(), {});
}

async function flows() {
  const producer = new FlowProducer({ connection }).on("error", fail);
  const add = () => producer.add(flow(name, tenth));
  const { job: parent } = await step("FlowProducer.add", add, { waiting: tenth, "waiting-children": 1 });
  assert.equal((await timed("getDependencies", () => parent.getDependencies())).unprocessed.length, tenth);
  await step("Worker, flow", () => workBullmq(queue, succeed), { completed: tenth + 1 });
  assert.equal(Object.keys(await timed("getChildrenValues", () => parent.getChildrenValues())).length, tenth);
  await step("remove, with children", () => parent.remove(), {});
}

async function obliterate() {
  await step("addBulk, prioritized", () => fill(queue, jobs, { priority: 5 }), { prioritized: jobs });
  assert.deepEqual(await timed("getCountsPerPriority", () => queue.getCountsPerPriority([5])), { 5: jobs });
  assert.ok((await timed("trimEvents", () => queue.trimEvents(10))) > 0);
  await step("obliterate", () => queue.obliterate(), {});
}

await promoteAndInspect();
await workAndRetry();
await drain();
await flows();
await obliterate();
pass();
