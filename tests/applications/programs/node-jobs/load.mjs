// For bench/job_queues.py: `add COUNT` or `finish COUNT`, 50 jobs at once, or `fill COUNT` in bulk. Prints its seconds.
// `serve` prints a port and takes such orders there, so that Node.js compiles its code only once.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { createServer } from "node:net";

import { Queue, Worker } from "bullmq";
import Redis from "ioredis";

import { fail, name, producerAddress, workerAddress } from "./connect.mjs";

const AT_ONCE = 50;
const BULK = 1000;
const count = Number(process.argv[3]);
const COPY_JOB = `
local fields, ids, data_at = redis.call('hgetall', KEYS[1]), {}
for i = 1, #fields, 2 do if fields[i] == 'data' then data_at = i + 1 end end
local before = redis.call('incrby', KEYS[2], #ARGV - 1) - (#ARGV - 1)
for i = 1, #ARGV - 1 do
  ids[i], fields[data_at] = before + i, ARGV[i + 1]
  redis.call('hset', ARGV[1] .. ids[i], unpack(fields))
end
return redis.call('lpush', KEYS[3], unpack(ids))`;

// The jobs differ, because compression would make equal ones vanish from the disk.
let random = "";
function data() {
  random = random.slice(200) || randomBytes(150 * BULK).toString("base64");
  return random.slice(0, 200);
}

async function add(order) {
  const queue = new Queue(order.name, { connection: { ...producerAddress, ...order.address } }).on("error", fail);
  await queue.waitUntilReady();
  let left = order.count;
  const addAll = async () => {
    while (left-- > 0) await queue.add("job", data(), { removeOnComplete: true });
  };
  const begun = performance.now();
  await Promise.all(Array.from({ length: AT_ONCE }, addAll));
  const took = performance.now() - begun;
  await queue.close();
  return took;
}

// BullMQ adds the first job. The others are copies of its hash with other data, which is several times faster.
async function fill() {
  const queue = new Queue(name, { connection: producerAddress }).on("error", fail);
  const redis = new Redis(producerAddress).on("error", fail);
  const begun = performance.now();
  const first = await queue.add("job", data(), { removeOnComplete: true });
  let left = count - 1;
  const copyAll = async () => {
    while (left > 0) {
      const texts = Array.from({ length: Math.min(left, BULK) }, () => JSON.stringify(data()));
      left -= texts.length;
      await redis.eval(COPY_JOB, 3, ...[first.id, "id", "wait"].map((key) => queue.toKey(key)), queue.toKey(""), ...texts);
    }
  };
  await Promise.all([copyAll(), copyAll()]);
  assert.equal(await queue.getWaitingCount(), count);
  return performance.now() - begun;
}

// It does not time the jobs that it has taken beyond the count. Only a backlog has such jobs.
async function finish(order) {
  const options = { connection: { ...workerAddress, ...order.address }, concurrency: AT_ONCE, autorun: false };
  const worker = new Worker(order.name, async () => {}, options).on("error", fail);
  await worker.waitUntilReady();
  let left = order.count;
  const begun = performance.now();
  await new Promise((resolve) => worker.on("completed", () => --left === 0 && resolve()).run());
  const took = performance.now() - begun;
  await worker.close();
  return took;
}

function serve() {
  const server = createServer((socket) =>
    socket.once("data", async (line) => {
      const order = JSON.parse(line);
      socket.end(`${(await { add, finish }[order.verb](order)) / 1000}\n`);
    }),
  );
  server.listen(0, "127.0.0.1", () => console.log(JSON.stringify({ port: server.address().port })));
  return new Promise(() => {});
}

// It prints the commands that add, take and finish the job with the id COUNT, with their arguments in base64.
async function record() {
  await new Redis(producerAddress).set(`bull:${name}:id`, count - 1);
  const scripts = [];
  const send = Redis.prototype.sendCommand;
  Redis.prototype.sendCommand = function (command, ...rest) {
    if (command.name.startsWith("eval")) scripts.push(command);
    return send.call(this, command, ...rest);
  };
  const worker = new Worker(name, null, { connection: workerAddress });
  await new Queue(name, { connection: producerAddress }).add("job", data(), { removeOnComplete: true });
  await (await worker.getNextJob("token")).moveToCompleted(undefined, "token", true);
  const encoded = scripts.map(({ args }) => args.map((argument) => Buffer.from(argument).toString("base64")));
  console.log(`recorded ${JSON.stringify({ scripts: encoded })}`);
  return 0;
}

const milliseconds = await { add, fill, finish, record, serve }[process.argv[2]]({ name, count });
process.stdout.write(`${JSON.stringify({ seconds: milliseconds / 1000 })}\n`, () => process.exit());
