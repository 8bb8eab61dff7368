// Needs a running server or cluster at ARMAZEM_URL. tests/api/clients/test_typescript_client.py starts one.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { Conflict, Forbidden, KeyRequired, Refused, Store, TooOld, Unreachable } from 'armazem';
import { answering, proxy, silent } from './servers.mjs';

const { ARMAZEM_URL: url, ARMAZEM_GUARDED_URL: guarded, ARMAZEM_READ_KEY: readKey } = process.env;
const timeout = 60_000;  // for busy machines
const store = new Store({ url, timeout });
const newPrefix = () => `test/${randomUUID()}/`;

async function collect(changes, isLast) {
  const seen = [];
  for await (const change of changes) {
    seen.push(change);
    if (isLast(change)) return seen;
  }
}

test('values come back as they were stored', async () => {
  const prefix = newPrefix();
  const bytes = [new Uint8Array(), new Uint8Array([65, 66]), new Uint8Array([65, 255])];
  for (const value of ['', 'Olá', '{"text":1}', '\ufeffmark', { a: [1, null, 'x'] }, false, 10.5, ...bytes]) {
    const version = await store.put(`${prefix}value`, value);
    const entry = await store.get(`${prefix}value`);
    assert.deepEqual(entry.value, value);
    assert.equal(entry.version, version);
    assert.equal(entry.expiresAt, null);
  }
  const file = new Uint8Array([0, 1, 2, 3]).subarray(1);
  for (const value of [file.slice().buffer, new DataView(file.buffer, 1)]) {
    await store.put(`${prefix}value`, value);
    assert.deepEqual((await store.get(`${prefix}value`)).value, file);
  }
  const nothing = [undefined, null, () => 1, NaN, Infinity, new Map([[1, 2]]), new Set([1]), new Blob(['x'])];
  for (const value of nothing) await assert.rejects(store.put(`${prefix}value`, value), TypeError);
});

test('any key works', async () => {
  const prefix = newPrefix();
  const keys = ['a b', 'a/../b', './', 'a?b&c#d', '100%', '+', 'ação', '🗝', '//'].map((key) => prefix + key);
  for (const key of keys) await store.put(key, key);
  for (const key of keys) assert.equal((await store.get(key)).value, key);
  const listed = [];
  for await (const key of store.keys(prefix)) listed.push(key);
  assert.deepEqual(listed.sort(), keys.sort());
  await assert.rejects(store.get('..'), TypeError);
  await assert.rejects(store.put('', { key: 'other', value: 1 }), /the key is empty/);
});

test('absent keys, delete, and time to live', async () => {
  const key = newPrefix();
  assert.equal(await store.get(key), null);
  assert.equal(await store.delete(key), false);
  await store.put(key, 'x', { ttl: 1_000 });
  const seconds = ((await store.get(key)).expiresAt - Date.now()) / 1_000;
  assert.ok(seconds > 800 && seconds < 1_200, `${seconds}`);
  assert.equal(await store.delete(key), true);
  assert.equal(await store.get(key), null);
});

test('keys() reads all pages', async () => {
  const prefix = newPrefix();
  const expected = Array.from({ length: 1_001 }, (_, number) => `${prefix}${String(number).padStart(4, '0')}`);
  for (const part of [expected.slice(0, 600), expected.slice(600)]) {
    const operations = part.map((key) => ({ op: 'put', key, value: '' }));
    const headers = { 'Content-Type': 'application/json', Prefer: 'wait=30' };
    const { status } = await fetch(`${url}/batch`, { method: 'POST', headers, body: JSON.stringify({ operations }) });
    assert.equal(status, 200);
  }
  const listed = [];
  for await (const key of store.keys(prefix)) listed.push(key);
  assert.deepEqual(listed, expected);
});

test('conditions', async () => {
  const key = newPrefix();
  const version = await store.put(key, 1, { ifAbsent: true });
  await assert.rejects(store.put(key, 2, { ifAbsent: true }), Conflict);
  const next = await store.put(key, 2, { ifVersion: version });
  await assert.rejects(store.put(key, 3, { ifVersion: version }), Conflict);
  await assert.rejects(store.delete(key, { ifVersion: version }), Conflict);
  assert.equal(await store.delete(key, { ifVersion: next }), true);
});

test('16 clients update one key without losing a change', async () => {
  const key = newPrefix();
  await Promise.all(Array.from({ length: 16 }, async () => {
    const client = new Store({ url, timeout });
    for (let round = 0; round < 5; round++) await client.update(key, (count) => (count ?? 0) + 1);
  }));
  assert.equal((await store.get(key)).value, 80);
});

test('a write whose answer is lost is applied once', async (t) => {
  const prefix = newPrefix();
  const between = await proxy(t, url);
  const client = new Store({ url: between.url, timeout });
  const changes = store.watch(prefix);
  await changes.next();
  between.cutNextAnswer();
  const created = await client.put(`${prefix}a`, 1, { ifAbsent: true });  // a second write would be a Conflict
  between.cutNextAnswer();
  const replaced = await client.put(`${prefix}a`, 2);
  between.cutNextAnswer();
  assert.equal(await client.delete(`${prefix}a`), true);
  await store.put(`${prefix}end`, 0);
  const seen = await collect(changes, ({ key }) => key.endsWith('end'));
  assert.deepEqual(seen.map(({ type }) => type), ['put', 'put', 'delete', 'put']);
  assert.deepEqual(seen.slice(0, 2).map(({ version }) => version), [created, replaced]);
});

test('a watch continues after a broken connection', async (t) => {
  const prefix = newPrefix();
  const between = await proxy(t, url);
  const changes = new Store({ url: between.url, timeout }).watch(prefix);
  assert.deepEqual((await changes.next()).value, { type: 'reset' });
  between.cut();
  await store.put(`${prefix}0`, 'text');
  assert.equal((await changes.next()).value.value, 'text');
  between.cut();
  await store.put(`${prefix}1`, new Uint8Array([65]));
  await store.put(`${prefix}2`, 'x'.repeat(5_000));
  await store.delete(`${prefix}0`);
  const seen = await collect(changes, ({ type }) => type === 'delete');
  assert.deepEqual(seen.map(({ key }) => key.at(-1)), ['1', '2', '0']);
  assert.deepEqual(seen.map(({ value }) => value), [new Uint8Array([65]), 'x'.repeat(5_000), undefined]);
});

test('a signal ends a watch, also while it tries to continue', async (t) => {
  const between = await proxy(t, url);
  for (const breaks of [() => {}, between.close]) {
    const end = new AbortController();
    const changes = new Store({ url: between.url, timeout }).watch(newPrefix(), { signal: end.signal });
    await changes.next();
    breaks();
    const next = changes.next();
    setTimeout(() => end.abort(), 100);
    assert.equal((await next).done, true);
  }
});

test('no server, or one that never answers: Unreachable', async (t) => {
  const quiet = await silent(t);
  const client = new Store({ url: quiet.url, timeout: 200 });
  await assert.rejects(client.get('a'), Unreachable);
  await assert.rejects(client.watch().next(), Unreachable);
  quiet.close();
  const patient = new Store({ url: quiet.url, timeout: 2_000 });
  await assert.rejects(patient.put('a', 1), { name: 'Unreachable', message: /ECONNREFUSED/ });
});

test('a busy server is asked again after Retry-After, with the same Idempotency-Key', async (t) => {
  const requests = [];
  const { url } = await answering(t, (request, response) => {
    requests.push({ at: Date.now(), id: request.headers['idempotency-key'] });
    const problem = { type: 'urn:armazem:problem:overloaded', title: 'Busy', detail: 'wait' };
    if (requests.length === 1) response.writeHead(503, { 'Retry-After': '1' }).end(JSON.stringify(problem));
    else response.writeHead(201, { 'Armazem-Version': 'v' }).end();
  });
  assert.equal(await new Store({ url, timeout }).put('a', 1), 'v');
  assert.equal(requests.length, 2);
  assert.equal(requests[0].id, requests[1].id);
  assert.ok(requests[1].at - requests[0].at >= 990);
  requests.length = 0;
  await assert.rejects(new Store({ url, timeout: 500 }).put('a', 1), { name: 'Refused', title: 'Busy', retryAfter: 1 });
});

test('a write that is only queued is no success', async (t) => {
  const asked = [];
  const { url } = await answering(t, ({ method, headers }, response) => {
    asked.push(headers.prefer);
    if (method === 'POST') response.end('{"results":[{"status":202,"key":"a","version":"v"}]}');
    else response.writeHead(202, { 'Armazem-Version': 'v' }).end();
  });
  const client = new Store({ url, timeout: 500 });
  for (const call of [() => client.put('a', 1), () => client.delete('a'), () => client.putMany({ a: 1 })]) {
    await assert.rejects(call, Unreachable);
  }
  assert.deepEqual(new Set(asked), new Set([undefined]));
});

test('a queued write says that it is not applied', async (t) => {
  const asked = [];
  const { url } = await answering(t, ({ method, headers }, response) => {
    asked.push([method, headers.prefer, headers['armazem-ttl']]);
    response.writeHead(202, { 'Armazem-Version': 'v' }).end();
  });
  const client = new Store({ url, timeout });
  const receipt = { key: 'a', version: 'v', applied: false };
  assert.deepEqual([await client.putQueued('a', 1, { ttl: 60 }), await client.deleteQueued('a')], [receipt, receipt]);
  await assert.rejects(client.putQueued('a', 1, { ifAbsent: true }), TypeError);
  await assert.rejects(client.deleteQueued('a', { ifVersion: 'v' }), TypeError);
  assert.deepEqual(asked, [['PUT', 'respond-async', '60'], ['DELETE', 'respond-async', undefined]]);
});

test('a client reads its own queued writes', async () => {
  const key = newPrefix();
  const { version } = await store.putQueued(key, { a: 1 });
  assert.deepEqual(await store.get(key), { value: { a: 1 }, version, contentType: 'application/json', expiresAt: null });
  await store.deleteQueued(key);
  assert.equal(await store.get(key), null);
});

test('a write that is applied at once says so', async (t) => {
  const { url } = await answering(t, (_, response) => response.writeHead(201, { 'Armazem-Version': 'v' }).end());
  assert.deepEqual(await new Store({ url, timeout }).putQueued('a', 1), { key: 'a', version: 'v', applied: true });
});

test('a server whose clock was set back is asked for the newest value instead', async (t) => {
  const { url } = await answering(t, ({ method, headers }, response) => {
    const isAhead = method === 'GET' && headers['armazem-min-version'];
    const problem = { type: 'urn:armazem:problem:version-too-far-ahead', title: 'Too far ahead', detail: '' };
    response.writeHead(isAhead ? 400 : 200, { 'Armazem-Version': 'v', ETag: '"v"', 'Content-Type': 'text/plain' });
    response.end(isAhead ? JSON.stringify(problem) : headers['cache-control']);
  });
  const client = new Store({ url, timeout });
  await client.put('a', 1);
  assert.equal((await client.get('a')).value, 'no-cache');
});

test('an address that ends in /store is refused', () => {
  assert.throws(() => new Store({ url: 'http://127.0.0.1:8000/store/' }), TypeError);
});

test('a server without this API: TooOld', async (t) => {
  await assert.rejects(new Store({ url: `${url}/no-such-api`, timeout }).get('a'), TooOld);
  const key = `${newPrefix()}a`;
  await store.put(key, 'behind the redirect');
  const headers = { 'Content-Type': 'text/html', ETag: '"5f-1"', Location: `${url}/store/${key}?raw` };
  for (const status of [200, 204, 302, 307]) {
    const page = await answering(t, (_, response) => response.writeHead(status, headers).end('Back soon'));
    const client = new Store({ url: page.url, timeout });
    for (const call of [
      () => client.get(key), () => client.put(key, 1), () => client.delete(key), () => client.add(key),
      () => client.keys().next(), () => client.members(key).next(), () => client.watch().next(),
    ]) await assert.rejects(call, TooOld, `${status} ${call}`);
  }
});

test('other problems: Refused', async () => {
  await assert.rejects(store.put(newPrefix(), 1, { ttl: 0 }), (error) => (
    error instanceof Refused && error.type === 'urn:armazem:problem:ttl-invalid' && error.detail.includes('315360000')
  ));
});

const withoutKeys = !guarded && 'ARMAZEM_GUARDED_URL names no server with API keys';
test('API keys: KeyRequired and Forbidden', { skip: withoutKeys }, async () => {
  await assert.rejects(new Store({ url: guarded, timeout }).get('a'), KeyRequired);
  await assert.rejects(new Store({ url: guarded, timeout, apiKey: 'wrong' }).get('a'), KeyRequired);
  const reader = new Store({ url: guarded, timeout, apiKey: readKey });
  assert.equal(await reader.get('a'), null);
  await assert.rejects(reader.put('a', 1), (error) => error instanceof Forbidden && error.message.includes("'write'"));
});
