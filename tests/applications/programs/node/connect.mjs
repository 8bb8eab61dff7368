// tests/applications/endpoint.py describes the environment.
import Redis from "ioredis";
import { createClient } from "redis";

const { REDIS_HOST: host, REDIS_PORT, REDIS_PASSWORD, KEY_PREFIX } = process.env;
const port = Number(REDIS_PORT);
const password = REDIS_PASSWORD || undefined;

export const prefix = KEY_PREFIX;
export const ioredis = () => new Redis({ host, port, password });
export const nodeRedis = () => createClient({ socket: { host, port }, password }).connect();
