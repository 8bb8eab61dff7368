// Runs the check that the argument names.
import assert from "node:assert/strict";
import { once } from "node:events";

import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { WatchError } from "redis";
import Redlock from "redlock";

import { ioredis, nodeRedis, prefix } from "./connect.mjs";

const [text, count, hash, set] = ["text", "count", "hash", "set"].map((name) => prefix + name);
const many = Array.from({ length: 250 }, (_, i) => `${prefix}many:${i}`);
const addScript = `return redis.call('INCRBY', KEYS[1], ARGV[1]) -- ${prefix}`;

async function keysOf(pages) {
  const keys = new Set();
  for await (const page of pages) page.forEach((key) => keys.add(key));
  return keys;
}

async function checkIoredis() {
  const [client, other] = [ioredis(), ioredis()];
  const bytes = Buffer.from([0, 255, 13, 10]);
  await client.set(text, bytes, "EX", 3600);
  assert.deepEqual(await client.getBuffer(text), bytes);
  assert.ok((await client.ttl(text)) > 3000);
  assert.equal(await client.get(`${prefix}absent`), null);
  await assert.rejects(client.hget(text, "a"), /WRONGTYPE/);

  await client.hset(hash, { a: 1, b: "Olá" });
  assert.deepEqual(await client.hgetall(hash), { a: "1", b: "Olá" });
  await client.sadd(set, "a", "a");
  assert.deepEqual(await client.smembers(set), ["a"]);

  await client.pipeline(many.map((key) => ["set", key, "x"])).exec();
  assert.deepEqual(await keysOf(client.scanStream({ match: `${prefix}many:*`, count: 20 })), new Set(many));

  await client.watch(count);
  assert.deepEqual(await client.multi().incr(count).exec(), [[null, 1]]);
  await client.watch(count);
  await other.incrby(count, 10);
  assert.equal(await client.multi().incr(count).exec(), null);

  client.defineCommand("add", { numberOfKeys: 1, lua: addScript });
  assert.deepEqual([await client.add(count, 100), await client.add(count, 100)], [111, 211]);
  assert.equal(await client.quit(), "OK");
}

async function checkNodeRedis() {
  const [client, other] = [await nodeRedis(), await nodeRedis()];
  await client.set(text, "Olá", { expiration: { type: "EX", value: 3600 } });
  assert.deepEqual(await client.mGet([text, `${prefix}absent`]), ["Olá", null]);
  assert.ok((await client.ttl(text)) > 3000);
  await assert.rejects(client.hGet(text, "a"), /WRONGTYPE/);

  await client.hSet(hash, { a: 1, b: "Olá" });
  assert.deepEqual({ ...(await client.hGetAll(hash)) }, { a: "1", b: "Olá" });
  await client.sAdd(set, ["a", "a"]);
  assert.deepEqual(await client.sMembers(set), ["a"]);

  await Promise.all(many.map((key) => client.set(key, "x")));
  assert.deepEqual(await keysOf(client.scanIterator({ MATCH: `${prefix}many:*`, COUNT: 20 })), new Set(many));

  await client.watch(count);
  assert.deepEqual(await client.multi().incr(count).exec(), [1]);
  await client.watch(count);
  await other.incrBy(count, 10);
  await assert.rejects(client.multi().incr(count).exec(), WatchError);

  assert.equal(await client.evalSha(await other.scriptLoad(addScript), { keys: [count], arguments: ["100"] }), 111);
  await client.close();
}

async function checkConnectRedis() {
  const client = await nodeRedis();
  const store = new RedisStore({ client, prefix });
  const app = express();
  app.use(session({ store, secret: prefix, resave: false, saveUninitialized: false }));
  app.get("/visit", (request, response) => response.json((request.session.visits = (request.session.visits ?? 0) + 1)));
  app.get("/look", (request, response) => response.json(request.session.visits ?? 0));
  app.get("/leave", (request, response) => request.session.destroy((error) => response.json(error ?? "gone")));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");

  const visitor = () => {
    let cookie = "";
    return async (path) => {
      const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: { cookie } });
      cookie = response.headers.get("set-cookie")?.split(";")[0] ?? cookie;
      return response.json();
    };
  };
  const [ana, rui] = [visitor(), visitor()];
  assert.deepEqual([await ana("/visit"), await ana("/visit"), await rui("/visit"), await ana("/look")], [1, 2, 1, 2]);
  assert.deepEqual((await store.all()).map(({ visits }) => visits).sort(), [1, 2]);
  assert.ok((await client.ttl(prefix + (await store.ids())[0])) > 80000);
  assert.deepEqual([await ana("/leave"), await ana("/look"), await store.length()], ["gone", 0, 1]);
  await store.clear();
  assert.equal(await rui("/look"), 0);
}

async function checkRedlock() {
  const client = ioredis();
  const [first, second] = [client, ioredis()].map((one) => new Redlock([one], { retryCount: 0 }));
  const [a, b, c] = ["a", "b", "c"].map((name) => prefix + name);
  const lock = await first.lock([a, b], 600_000);
  await assert.rejects(second.lock([c, b], 600_000), Redlock.LockError);
  assert.equal(await client.exists(c), 0);
  await lock.extend(6_000_000);
  assert.ok((await client.pttl(b)) > 600_000);
  await lock.unlock();
  await second.lock([c, b], 600_000);
  await assert.rejects(lock.extend(600_000), Redlock.LockError);
}

async function checkRateLimiter() {
  const stores = { ioredis: { storeClient: ioredis() }, redis: { storeClient: await nodeRedis(), useRedisPackage: true } };
  for (const [user, store] of Object.entries(stores)) {
    const limiter = new RateLimiterRedis({ ...store, keyPrefix: prefix, points: 5, duration: 3600 });
    const results = await Promise.allSettled(Array.from({ length: 12 }, () => limiter.consume(user)));
    assert.equal(results.filter(({ status }) => status === "fulfilled").length, 5);
    const { consumedPoints, msBeforeNext } = await limiter.get(user);
    assert.equal(consumedPoints, 12);
    assert.ok(msBeforeNext > 3_000_000);
    assert.equal((await limiter.reward(user, 10)).remainingPoints, 3);
    await limiter.block(user, 3600);
    await assert.rejects(limiter.consume(user), (refusal) => refusal.remainingPoints === 0);
    assert.equal(await limiter.delete(user), true);
    assert.equal(await limiter.get(user), null);
  }
}

const checks = {
  ioredis: checkIoredis,
  "node-redis": checkNodeRedis,
  "connect-redis": checkConnectRedis,
  redlock: checkRedlock,
  "rate-limiter-flexible": checkRateLimiter,
};
await checks[process.argv[2]]();
process.stdout.write(`passed ${process.argv[2]}\n`, () => process.exit());
