// A shop sends its receipts in the background, with BullMQ. It is written for Redis.
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: Number(process.env.REDIS_PORT ?? 6380) };

/** @type {Queue<{order: number}>} */
export const receipts = new Queue("receipts", { connection });

/**
 * When this returns, the shop may tell the customer that a receipt will come.
 * @param {number} order
 */
export async function promiseReceipt(order) {
  await receipts.add("send", { order }, { removeOnComplete: true });
}

/** @param {(order: number) => Promise<void>} send */
export function startWorker(send) {
  // With BullMQ's defaults, a job that a crash has interrupted would wait for up to a minute.
  const recovery = { lockDuration: 4000, stalledInterval: 1000, runRetryDelay: 500, maxStalledCount: 10 };
  return new Worker("receipts", (job) => send(job.data.order), { connection, concurrency: 20, ...recovery });
}
