// Single large calls of BullMQ and Bull. The arguments are the name of a check and its sizes.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";

import Bull from "bull";
import { FlowProducer, Queue } from "bullmq";

import { assertCounts, fill, flow, succeed, timed, workBullmq } from "./backlog.mjs";
import { fail, name, pass, producerAddress as connection, workerAddress } from "./connect.mjs";

const openQueue = () => new Queue(name, { connection }).on("error", fail);

const checks = {
  async removeOnComplete(jobs) {
    const queue = openQueue();
    await fill(queue, jobs);
    await workBullmq(queue, succeed);
    await assertCounts(queue, { completed: jobs });
    const { id } = await queue.add("mail", {});
    await timed("removeOnComplete", () => workBullmq(queue, succeed, { removeOnComplete: { count: 1000 } }));
    assert.equal(await queue.getJobState(id), "completed", (await queue.getJob(id)).failedReason ?? "not completed");
    await assertCounts(queue, { completed: 1000 });
    assert.equal(await queue.getJob("1"), undefined);
  },

  async drain(jobs) {
    const queue = openQueue();
    await fill(queue, jobs);
    await assertCounts(queue, { waiting: jobs });
    await timed("drain", () => queue.drain());
    await assertCounts(queue, {});
    for (const id of [1, jobs]) assert.equal(await queue.getJob(String(id)), undefined);
  },

  async flows(connections, children) {
    const producers = Array.from({ length: connections }, () => new FlowProducer({ connection }).on("error", fail));
    await Promise.all(producers.map((producer) => producer.waitUntilReady()));
    await timed("FlowProducer.add", () => Promise.all(producers.map((producer) => producer.add(flow(name, children)))));
    await assertCounts(openQueue(), { waiting: connections * children, "waiting-children": connections });
  },

  async result(bytes) {
    const queue = openQueue();
    const result = randomBytes(bytes);
    const { id } = await queue.add("render", {});
    await workBullmq(queue, async () => result);
    const job = await queue.getJob(id);
    assert.equal(await job.getState(), "completed", job.failedReason ?? "not completed");
    assert.ok(result.equals(Buffer.from(job.returnvalue)));
  },

  async progress(bytes) {
    const [queue, worker] = [connection, workerAddress].map((redis) => new Bull(name, { redis }).on("error", fail));
    const response = randomBytes(bytes / 2).toString("hex");
    const subscribed = once(queue, "registered:global:progress");
    const relayed = once(queue, "global:progress");
    await subscribed;
    worker.process((job) => job.progress({ response }));
    const job = await queue.add({});
    await job.finished();
    const [, delivered] = await relayed;
    assert.ok(delivered.response === response);
    assert.ok((await queue.getJob(job.id)).progress().response === response);
  },
};

await checks[process.argv[2]](...process.argv.slice(3).map(Number));
pass();
