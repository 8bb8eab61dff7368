// Deletes the data directory under load, and lets a new server continue from the archive. Then it counts the loss.
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Queue } from "bullmq";
import {
  acknowledged, awaitReceipts, customers, data, folder, killServer, orders, receipts, sent, startServer,
} from "./shop.mjs";

const DRAIN_MS_MAX = 120_000;
const archive = join(folder, "archive");
const flags = ["--archive", archive, "--restore-if-empty"];
mkdirSync(archive);
startServer(...flags);

// The progress of this job shows up to which moment the new server has the writes.
const clock = new Queue("clock", receipts.opts).on("error", () => {});
const mark = await clock.add("mark", {}, { jobId: "mark" });
let isHalfDone = false;
void awaitReceipts(orders / 2).then(() => (isHalfDone = true));
const begunAt = Date.now();
while (!isHalfDone) await Promise.all([mark.updateProgress(Date.now()), pause(10)]);

const lostAt = Date.now();
await killServer();
rmSync(data, { recursive: true });
console.log(`the disk is lost after ${acknowledged.size} orders and ${sent.size} receipts`);
startServer(...flags);
const restoredAt = Number((await clock.getJob("mark"))?.progress || begunAt);
const forgotten = [...acknowledged.values()].filter((time) => restoredAt < time && time <= lostAt).length;
console.log(`the new server lacks the last ${((lostAt - restoredAt) / 1000).toFixed(1)} s, with ${forgotten} orders`);

await customers;
const end = Date.now() + DRAIN_MS_MAX;
while (Date.now() < end && (await receipts.getJobCountByTypes("waiting", "active")) > 0) await pause(100);
const lost = [...acknowledged].filter(([order]) => !sent.has(order));
const repeated = [...sent.values()].filter((times) => times > 1).length;
console.log(`${orders} orders, ${sent.size} receipts: ${lost.length} lost, ${repeated} sent more than once`);
process.exit(lost.every(([, time]) => time >= restoredAt) && Date.now() < end ? 0 : 1);
