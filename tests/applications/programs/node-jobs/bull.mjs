// Checks Bull, the predecessor of BullMQ.
import assert from "node:assert/strict";

import Queue from "bull";

import { fail, name, pass, producerAddress, until, workerAddress } from "./connect.mjs";

const [queue, worker] = [producerAddress, workerAddress].map((redis) => new Queue(name, { redis }).on("error", fail));
const completed = [];
queue.on("global:completed", (id, result) => completed.push(JSON.parse(result)));

await queue.addBulk([3, 1, 2].map((priority) => ({ data: { value: priority }, opts: { priority } })));
worker.process(async (job) => {
  if (job.attemptsMade < job.data.failures) throw new Error("on purpose");
  return job.data.value;
});
await until(() => completed.length === 3);
assert.deepEqual(completed, [1, 2, 3]);

assert.equal(await (await queue.add({ value: "Olá" })).finished(), "Olá");
assert.equal(await (await queue.add({ value: "late" }, { delay: 200 })).finished(), "late");
assert.equal(await (await queue.add({ value: "again", failures: 1 }, { attempts: 2 })).finished(), "again");
await assert.rejects((await queue.add({ failures: 1 })).finished(), /on purpose/);

await queue.add({ value: "repeated" }, { repeat: { every: 200, limit: 2 } });
await until(() => completed.filter((value) => value === "repeated").length === 2);
assert.deepEqual([await queue.getCompletedCount(), await queue.getFailedCount()], [8, 1]);
await worker.close();
await queue.obliterate();
assert.equal(await queue.getCompletedCount(), 0);
pass();
