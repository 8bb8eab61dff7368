// Starts a server, lets receipts.mjs work on it, and kills the server again and again. Then it counts the receipts.
import { acknowledged, awaitReceipts, customers, killServer, orders, sent, startServer } from "./shop.mjs";

const KILLS = 3;

startServer();
for (let kill = 1; kill <= KILLS; kill++) {
  await awaitReceipts((orders * kill) / (KILLS + 2));
  await killServer();
  console.log(`kill -9 after ${acknowledged.size} orders and ${sent.size} receipts`);
  startServer();
}
await customers;
await awaitReceipts(orders);

const repeated = [...sent.values()].filter((times) => times > 1).length;
console.log(`${orders} orders, ${sent.size} receipts: ${orders - sent.size} lost, ${repeated} sent more than once`);
process.exit(sent.size === orders ? 0 : 1);
