// Uses what openapi-typescript makes of openapi.json: node generated_client.js URL
import createClient from 'openapi-fetch';
import type { components, paths } from './generated.js';

declare const process: { argv: string[] };
const store = createClient<paths>({ baseUrl: process.argv[2] });

const put = await store.PUT('/store', { body: { key: 'generated/typescript', value: 'Olá' } });
const get = await store.GET('/store/{key}', { params: { path: { key: 'generated/typescript' } } });
const absent = await store.GET('/store/{key}', { params: { path: { key: 'generated/none' } } });
console.log(put.data?.key, (get.data as components['schemas']['Stored']).value, absent.error?.type);
