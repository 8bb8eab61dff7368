// contenders.mjs CLIENTS LIMIT: clients compete for locks and for a rate limit until standard input closes.
//
// It prints `locked NAME` after it got a lock, `unlocking NAME` before it gives it back, and `admitted NAME`.
// There is one thread, so the lines are in the order of the events. Nothing expires during a run, so the verdict does
// not depend on a clock. Instead there is a new name every 50 ms, and the old ones are tried again and again.
import { setTimeout as pause } from "node:timers/promises";

import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import Redlock from "redlock";

import { ioredis, prefix } from "./connect.mjs";

const [clients, points] = process.argv.slice(2).map(Number);
const daySeconds = 86400;
const begun = performance.now();

/** Mostly one of the newest names, so that clients meet there. */
function someName() {
  const names = (performance.now() - begun) / 50;
  return Math.floor(names * (1 - Math.random() ** 4));
}

async function tryLock(redlock, name) {
  try {
    const lock = await redlock.lock(`${prefix}lock:${name}`, daySeconds * 1000);
    console.log("locked %d", name);
    if (Math.random() < 0.2) return; // kept to the end
    await pause(Math.random() * 20);
    console.log("unlocking %d", name);
    await lock.unlock();
  } catch (error) {
    if (!(error instanceof Redlock.LockError)) throw error;
  }
}

async function tryLimit(limiter, name) {
  try {
    await limiter.consume(name);
    console.log("admitted %d", name);
  } catch (error) {
    if (!(error instanceof RateLimiterRes) && error.name !== "MaxRetriesPerRequestError") throw error;
  }
}

async function contend() {
  const storeClient = ioredis().on("error", (error) => console.error(error.message)); // it connects again
  const redlock = new Redlock([storeClient], { retryCount: 0 });
  const limiter = new RateLimiterRedis({ storeClient, keyPrefix: `${prefix}limit`, points, duration: daySeconds });
  for (;;) {
    await tryLock(redlock, someName());
    await tryLimit(limiter, someName());
  }
}

process.stdin.on("end", () => process.exit()).resume();
await Promise.all(Array.from({ length: clients }, contend));
