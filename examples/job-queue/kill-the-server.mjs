// Starts a server, lets receipts.mjs work on it, and kills the server again and again. Then it counts the receipts.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";

const KILLS = 3;
const CUSTOMERS = 10;
const SILENCE_MS = 60_000;

const { values: options } = parseArgs({
  options: { program: { type: "string", default: "./armazem" }, orders: { type: "string", default: "20000" } },
});
const program = String(options.program);
const orders = Number(options.orders);
if (!Number.isInteger(orders) || orders < 1) quit("--orders needs a whole number above 0.");

/** @type {import("node:child_process").ChildProcess | undefined} */
let server;
const data = mkdtempSync(join(tmpdir(), "receipts-"));
process.on("SIGINT", () => process.exit(130)).on("SIGTERM", () => process.exit(143));
process.on("exit", () => {
  server?.kill("SIGKILL");
  rmSync(data, { recursive: true, maxRetries: 5 });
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

/** @param {string} port */
function startServer(port) {
  const settings = ["--data", data, "--port", "0", "--redis-port", port, "--log-level", "error"];
  return spawn(program, ["serve", ...settings], { stdio: ["ignore", "ignore", "inherit"] })
    .on("error", (error) => quit(`${error.message}. Build the server with ./start.sh, or name it with --program.`))
    .on("exit", (code) => code !== null && quit(`The server has ended with code ${code}.`));
}

/**
 * Gives up if no receipt is sent for a minute.
 * @param {number} count
 */
async function awaitReceipts(count) {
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
    acknowledged++;
  }
}

const port = (process.env.REDIS_PORT = await freePort());
server = startServer(port);
const { promiseReceipt, receipts, startWorker } = await import("./receipts.mjs");

/** @type {Map<number, number>} How often each order's receipt was sent. */
const sent = new Map();
let [placed, acknowledged] = [0, 0];
const worker = startWorker(async (order) => {
  await pause(5);
  sent.set(order, (sent.get(order) ?? 0) + 1);
});
// Both report each failed attempt to connect, and try again.
receipts.on("error", () => {});
worker.on("error", () => {});
const customers = Promise.all(Array.from({ length: CUSTOMERS }, customer));

for (let kill = 1; kill <= KILLS; kill++) {
  await awaitReceipts((orders * kill) / (KILLS + 2));
  server.kill("SIGKILL");
  await once(server, "exit");
  console.log(`kill -9 after ${acknowledged} orders and ${sent.size} receipts`);
  server = startServer(port);
}
await customers;
await awaitReceipts(orders);

const repeated = [...sent.values()].filter((times) => times > 1).length;
console.log(`${orders} orders, ${sent.size} receipts: ${orders - sent.size} lost, ${repeated} sent more than once`);
process.exit(sent.size === orders ? 0 : 1);
