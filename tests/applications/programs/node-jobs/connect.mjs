// tests/applications/endpoint.py describes the environment.
import { setTimeout as pause } from "node:timers/promises";

const { REDIS_HOST: host, REDIS_PORT, REDIS_WORKER_PORT, REDIS_PASSWORD, KEY_PREFIX } = process.env;
const password = REDIS_PASSWORD || undefined;

export const name = KEY_PREFIX.replace(/:$/, "");
export const producerAddress = { host, port: Number(REDIS_PORT), password };
export const workerAddress = { host, port: Number(REDIS_WORKER_PORT), password };

export async function until(condition) {
  const deadline = Date.now() + 120_000;
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`timeout: ${condition}`);
    await pause(20);
  }
}

export function pass() {
  process.stdout.write(`passed ${process.argv[2]}\n`, () => process.exit());
}

export function fail(error) {
  console.error(error);
  process.exit(1);
}
