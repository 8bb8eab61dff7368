// Two Socket.IO servers reach each other's clients through the adapter that the argument names.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";

import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io as connect } from "socket.io-client";

import { fail, name, pass, producerAddress, until, workerAddress } from "./connect.mjs";

const adapters = {
  pubsub: async (redis) => createAdapter(await redis(), await redis(), { key: name }),
  sharded: async (redis) => createShardedAdapter(await redis(), await redis(), { channelPrefix: name }),
  streams: async (redis) => createStreamsAdapter(await redis(), { streamName: name, channelPrefix: name }),
};

async function serverWithClient({ host, port, password }, room) {
  const redis = () => createClient({ socket: { host, port }, password }).on("error", fail).connect();
  const http = createServer().listen(0, "127.0.0.1");
  await once(http, "listening");
  const server = new Server(http, { adapter: await adapters[process.argv[2]](redis) });
  server.on("connection", (socket) => socket.join(room));
  const client = connect(`http://127.0.0.1:${http.address().port}`, { transports: ["websocket"] });
  const received = [];
  client.on("news", (news) => received.push(news)).on("room?", (answer) => answer(room));
  await once(client, "connect");
  return { server, received };
}

const [lisbon, porto] = [await serverWithClient(producerAddress, "lisbon"), await serverWithClient(workerAddress, "porto")];
// The adapters do not say when they have subscribed. They count each other with PUBSUB.
await until(async () => (await lisbon.server.of("/").adapter.serverCount()) === 2);
await until(async () => (await porto.server.of("/").adapter.serverCount()) === 2);
assert.equal((await lisbon.server.fetchSockets()).length, 2);
assert.deepEqual((await porto.server.timeout(60_000).emitWithAck("room?")).sort(), ["lisbon", "porto"]);

const bytes = Buffer.from([0, 255, 13, 10]);
lisbon.server.except("lisbon").emit("news", bytes);
lisbon.server.emit("news", "Olá");
await until(() => porto.received.length === 2 && lisbon.received.length === 1);
assert.deepEqual([lisbon.received, porto.received], [["Olá"], [bytes, "Olá"]]);
pass();
