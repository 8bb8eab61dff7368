// The stage for both acts: a server on a temporary directory, customers who place orders, and a worker.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";

const CUSTOMERS = 10;
const SILENCE_MS = 60_000;

const { values: options } = parseArgs({
  options: { program: { type: "string", default: "./armazem" }, orders: { type: "string", default: "20000" } },
});
const program = String(options.program);
export const orders = Number(options.orders);
if (!Number.isInteger(orders) || orders < 1) quit("--orders needs a whole number above 0.");

/** @type {import("node:child_process").ChildProcess | undefined} */
let server;
export const folder = mkdtempSync(join(tmpdir(), "receipts-"));
export const data = join(folder, "data");
process.on("SIGINT", () => process.exit(130)).on("SIGTERM", () => process.exit(143));
process.on("exit", () => {
  server?.kill("SIGKILL");
  rmSync(folder, { recursive: true, maxRetries: 5 });
});

/**
 * @param {string} reason
 * @returns {never}
 */
function quit(reason) {
  console.error(reason);
  process.exit(1);
}

async function freePort() {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (probe.address());
  await once(probe.close(), "close");
  return String(port);
}

/** @param {string[]} flags */
export function startServer(...flags) {
  const settings = ["--data", data, "--port", "0", "--redis-port", port, "--log-level", "error"];
  server = spawn(program, ["serve", ...settings, ...flags], { stdio: ["ignore", "ignore", "inherit"] })
    .on("error", (error) => quit(`${error.message}. Build the server with ./start.sh, or name it with --program.`))
    .on("exit", (code) => code !== null && quit(`The server has ended with code ${code}.`));
}

export async function killServer() {
  if (server?.kill("SIGKILL")) await once(server, "exit");
}

/**
 * Gives up if no receipt is sent for a minute.
 * @param {number} count
 */
export async function awaitReceipts(count) {
  let [before, since] = [sent.size, Date.now()];
  while (sent.size < count && Date.now() - since < SILENCE_MS) {
    await pause(5);
    if (sent.size > before) [before, since] = [sent.size, Date.now()];
  }
}

async function customer() {
  while (placed < orders) {
    const order = ++placed;
    // An order that gets an error is not acknowledged, so the customer tries again.
    while (await promiseReceipt(order).then(() => false, () => true)) await pause(100);
    acknowledged.set(order, Date.now());
  }
}

const port = (process.env.REDIS_PORT = await freePort());
const { promiseReceipt, receipts, startWorker } = await import("./receipts.mjs");

/** @type {Map<number, number>} How often each order's receipt was sent. */
export const sent = new Map();
/** @type {Map<number, number>} When each order was acknowledged. */
export const acknowledged = new Map();
let placed = 0;
const worker = startWorker(async (order) => {
  await pause(5);
  sent.set(order, (sent.get(order) ?? 0) + 1);
});
// Both report each failed attempt to connect, and try again.
receipts.on("error", () => {});
worker.on("error", () => {});
export const customers = Promise.all(Array.from({ length: CUSTOMERS }, customer));

export { receipts };
