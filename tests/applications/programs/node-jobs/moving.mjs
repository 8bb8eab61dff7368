// The application of test_moving_a_queue.py: `begin` on the old server, `count` on both, and `finish` on the new one.
import { appendFileSync } from "node:fs";

import { FlowProducer, Queue, Worker } from "bullmq";

import { fail, name, producerAddress as connection, until } from "./connect.mjs";

const AT_ONCE = 10;
// The locks of active jobs expire soon, and workers look for such jobs often.
const options = { connection, concurrency: AT_ONCE, lockDuration: 4000, stalledInterval: 1000, maxStalledCount: 100 };
const queue = new Queue(name, { connection }).on("error", fail);

const note = (job) => appendFileSync(process.env.DONE_FILE, `${job.data.number}\n`);
const range = (from, to) => Array.from({ length: to - from }, (_, at) => from + at);
const job = (number, opts) => ({ name: "note", data: { number }, opts });
const add = (from, to, opts) => queue.addBulk(range(from, to).map((number) => job(number, opts)));

// Jobs 0 to 4 fail, and those up to 199 complete. The worker then stays in the middle of the next ten.
async function begin() {
  let stuck = 0;
  const work = async (taken) => {
    if (taken.data.number < 5) throw new Error("the first attempt fails");
    if (taken.data.number < 200) return note(taken);
    stuck += 1;
    await new Promise(() => {});
  };
  await add(0, 800);
  new Worker(name, work, options).on("error", fail);
  await until(() => stuck === AT_ONCE);
  await add(800, 900, { priority: 3 });
  await add(900, 990, { delay: 2000 });
  const children = range(990, 999).map((number) => ({ ...job(number), queueName: name }));
  await new FlowProducer({ connection }).add({ ...job(999), queueName: name, children });
  console.log("begun");
}

async function count() {
  const counts = await queue.getJobCounts();
  process.stdout.write(`${JSON.stringify(counts)}\n`, () => process.exit());
}

async function finish() {
  await queue.retryJobs();
  const worker = new Worker(name, async (taken) => note(taken), { ...options, lockDuration: 60_000 }).on("error", fail);
  await until(async () => (await queue.getCompletedCount()) === 1000);
  await worker.close();
  await count();
}

await { begin, count, finish }[process.argv[2]]();
