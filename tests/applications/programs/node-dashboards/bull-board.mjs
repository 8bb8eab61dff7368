// Bull Board as its README sets it up, beside a queue with jobs in five states and a worker that is busy.
// It listens on the port in its argument when all that is in place. tests/applications/endpoint.py has the environment.
import { once } from "node:events";

import { createBullBoard } from "@bull-board/api";
import { BullMQAdapter } from "@bull-board/api/bullMQAdapter";
import { ExpressAdapter } from "@bull-board/express";
import { Queue, Worker } from "bullmq";
import express from "express";

const { REDIS_HOST: host, REDIS_PORT, REDIS_PASSWORD } = process.env;
const connection = { host, port: Number(REDIS_PORT), password: REDIS_PASSWORD || undefined };
const queue = new Queue("mail", { connection });

function add(name, count, opts = {}) {
  return queue.addBulk(Array.from({ length: count }, (_, number) => ({ name, data: { number }, opts })));
}

async function work(job) {
  if (job.name === "fails") throw new Error("on purpose");
  if (job.name !== "never ends") return;
  worker.emit("busy");
  await new Promise(() => undefined);
}

await add("succeeds", 3);
await add("fails", 2);
await add("never ends", 1);
await add("waits", 300);
await add("is delayed", 4, { delay: 86_400_000 });
const worker = new Worker("mail", work, { connection, name: "postman" });
await once(worker, "busy");

const serverAdapter = new ExpressAdapter();
createBullBoard({ queues: [new BullMQAdapter(queue)], serverAdapter });
express().use(serverAdapter.getRouter()).listen(Number(process.argv[2]), "127.0.0.1");
