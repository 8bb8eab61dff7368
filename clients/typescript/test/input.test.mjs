// What people really pass, values of other programs, and proxies. Needs a server, as store.test.mjs does.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { Conflict, Store } from 'armazem';

const { ARMAZEM_URL: url, ARMAZEM_GUARDED_URL: guarded, ARMAZEM_READ_KEY: readKey } = process.env;
const { ARMAZEM_NGINX_URL: nginx } = process.env;
const timeout = 60_000;  // for busy machines
const store = new Store({ url, timeout });
const newKey = () => `test/${randomUUID()}`;
const refusal = (message) => ({ name: 'TypeError', message });

async function putRaw(key, type, body) {
  const answer = await fetch(`${url}/store/${key}`, { method: 'PUT', headers: { 'Content-Type': type }, body });
  assert.ok(answer.ok, await answer.text());
}

test('mistakes in the options of a store', async (t) => {
  for (const options of [url, new URL(url), null]) assert.throws(() => new Store(options), refusal(/\{ url, apiKey/));
  assert.throws(() => new Store({ baseUrl: url }), refusal(/Did you mean "url"/));
  assert.throws(() => new Store({ url, collectionsAsBytes: true }), refusal(/no option/));
  assert.throws(() => new Store({ server: url }), refusal(/no option "server"/));
  assert.throws(() => new Store({ url, api_key: 'a.b' }), refusal(/Did you mean "apiKey"/));
  for (const wrong of ['', 'localhost:8000', `${url}?a`]) assert.throws(() => new Store({ url: wrong }), refusal(/url/));
  for (const wrong of [0, NaN, null, '']) assert.throws(() => new Store({ timeout: wrong }), refusal(/timeout/));
  const warn = t.mock.method(console, 'warn', () => {});
  assert.equal(await new Store({ url: new URL(url), timeout: Infinity, logLevel: 'info' }).get(newKey()), null);
  assert.match(warn.mock.calls[0].arguments[0], /logLevel/);
});

test('mistakes in the options of a write change nothing', async () => {
  const key = newKey();
  await store.put(key, 'old');
  const mistakes = [
    [{ expirationTtl: 60 }, /"ttl"/], [{ EX: 60 }, /"ttl"/], [{ if_absent: true }, /"ifAbsent"/],
    [{ NX: true }, /"ifAbsent"/], [{ ifMatch: '' }, /"ifVersion"/], [{ colour: 1 }, /It has: ttl/], [60, /Number/],
    [{ ttl: '' }, /ttl/], [{ ttl: null }, /ttl/], [{ ttl: NaN }, /ttl/], [{ ttl: new Date() }, /ttl/],
    [{ ifAbsent: '' }, /ifAbsent/], [{ ifVersion: await store.get(key) }, /ifVersion/],
  ];
  for (const [options, message] of mistakes) await assert.rejects(store.put(key, 'new', options), refusal(message));
  await assert.rejects(store.delete(key, { ifMatch: 'v' }), refusal(/"ifVersion"/));
  await assert.rejects(store.delete(key, 'v'), refusal(/String/));
  await assert.rejects(store.update(key, () => 'new', { ifVersion: 'v' }), refusal(/no option/));
  await assert.rejects(store.watch(key, new AbortController()).next(), refusal(/AbortController/));
  assert.equal((await store.get(key)).value, 'old');
});

test('an empty version never holds, and undefined is an error', async () => {
  const key = newKey();
  await store.put(key, 'theirs', { ifVersion: undefined, ifAbsent: true });
  for (const ifVersion of ['', null]) {
    await assert.rejects(store.put(key, 'mine', { ifVersion }), Conflict);
    await assert.rejects(store.delete(key, { ifVersion }), Conflict);
  }
  await assert.rejects(store.delete(key, { ifVersion: undefined }), refusal(/leave ifVersion out/));
  assert.equal((await store.get(key)).value, 'theirs');
});

test('forms of a time to live', async () => {
  const key = newKey();
  for (const ttl of [1_799.2, '1800', 1_800n]) {
    await store.put(key, 1, { ttl });
    assert.ok(Math.abs((await store.get(key)).expiresAt - Date.now() - 1_800_000) < 120_000);
  }
});

test('what is no key', async () => {
  for (const wrong of [undefined, null, NaN, {}, ['a'], Promise.resolve('a'), 'cut \ud83d']) {
    const calls = [store.get(wrong), store.put(wrong, 1), store.delete(wrong), store.update(wrong, () => 1)];
    await Promise.all(calls.map((call) => assert.rejects(call, refusal(/The key/))));
  }
  await assert.rejects(store.keys({ prefix: 'a' }).next(), refusal(/The prefix/));
  await assert.rejects(store.watch(null).next(), refusal(/The prefix/));
  const [number, text] = [Date.now(), newKey()];
  for (const key of [number, { toString: () => text }]) {
    await store.put(key, 1);
    assert.equal(await store.delete(String(key)), true);
  }
});

test('what JSON would lose is refused at any depth', async () => {
  const key = newKey();
  const lost = [new Set([1]), new Map(), Promise.resolve(1), NaN, -Infinity, new Date(NaN), /a/, new Error('a')];
  for (const value of lost) await assert.rejects(store.put(key, value), TypeError);
  for (const value of [...lost, new Uint8Array(1), new ArrayBuffer(1), new Blob(['a'])]) {
    await assert.rejects(store.put(key, [{ deep: value }]), refusal(/in "deep"/));
  }
  await assert.rejects(store.put(key, 'cut \ud83d'), refusal(/half of a character/));
  assert.equal(await store.get(key), null);
  await store.put(key, { at: new Date(0), absent: undefined, none: null, made: new (class { a = '🗝'; })(), empty: {} });
  const stored = { at: '1970-01-01T00:00:00.000Z', none: null, made: { a: '🗝' }, empty: {} };
  assert.deepEqual((await store.get(key)).value, stored);
});

test('a declared charset', async () => {
  const key = newKey();
  const changes = store.watch(key);
  await changes.next();
  const samples = [
    ['text/plain;charset=ISO-8859-1', Buffer.from('Olá', 'latin1'), 'Olá'],
    ['text/plain; charset=ISO-8859-1', Buffer.from('Olá'), 'OlÃ¡'],
    ['text/csv; header=present; Charset="windows-1252"', Buffer.from([0x35, 0x80]), '5€'],
    ['text/plain; charset=utf-16le', Buffer.from('Ola', 'utf16le'), 'Ola'],
    ['text/plain; charset=UTF-16', Buffer.from('\ufeffOlá', 'utf16le').swap16(), 'Olá'],
    ['application/json; charset=iso-8859-1', Buffer.from('["á"]', 'latin1'), ['á']],
    ['text/plain; charset=unknown', Buffer.from('Olá'), 'Olá'],
    ['text/plain; charset=utf-16le', Buffer.from([255]), new Uint8Array([255])],
  ];
  try {
    for (const [type, body, value] of samples) {
      await putRaw(key, type, body);
      assert.deepEqual((await changes.next()).value.value, value, type);
      assert.deepEqual((await store.get(key)).value, value, type);
    }
  } finally {
    await changes.return();
  }
});

test('JSON with a byte order mark', async () => {
  const key = newKey();
  await putRaw(key, 'application/json', '\ufeff{"a":1}');
  assert.deepEqual((await store.get(key)).value, { a: 1 });
});

test('update() keeps the type of the same kind', async () => {
  const samples = [
    ['text/html', '<p>', '<p>é', 'text/html'],
    ['text/html; charset=iso-8859-1', Buffer.from([0xe9]), 'é€', 'text/html; charset=utf-8'],
    ['application/ld+json', '{}', { a: 1 }, 'application/ld+json'],
    ['application/json', '"a"', 'b', 'application/json'],
    ['image/png', 'PNG', new Uint8Array([137]), 'image/png'],
    ['text/html', '1', 2, 'application/json'],
    ['image/png', 'PNG', 'text', 'text/plain; charset=utf-8'],
  ];
  for (const [oldType, body, value, newType] of samples) {
    const key = newKey();
    await putRaw(key, oldType, body);
    await store.update(key, () => value);
    const entry = await store.get(key);
    assert.deepEqual([entry.value, entry.contentType], [value, newType]);
  }
});

test('numbers keep their value', async (t) => {
  const key = newKey();
  const stored = (n) => `{"balance":1.123456789012345678,"id":1234567890123456789,"huge":1e400,"tenth":0.1,"n":${n}}`;
  const exact = {
    balance: JSON.rawJSON('1.123456789012345678'), id: 1234567890123456789n, huge: JSON.rawJSON('1e400'), tenth: 0.1, n: 0,
  };
  const changes = store.watch(key);
  t.after(() => changes.return());
  await changes.next();
  await putRaw(key, 'application/json', stored(0));
  const found = [(await changes.next()).value, await store.get(key), (await store.getMany([key])).get(key)];
  for (const { value } of [...found, (await store.entries(key).next()).value[1]]) assert.deepEqual(value, exact);
  const raw = async () => (await fetch(`${url}/store/${key}?raw`)).text();
  await store.update(key, (old) => ({ ...old, n: 1 }));
  assert.equal(await raw(), stored(1));
  await store.put(key, exact);
  assert.equal(await raw(), stored(0));
});

test('no error shows a secret', async () => {
  const secret = randomUUID();
  const mistakes = [
    { url, apiKey: `id.${secret}\nsecond line` }, { url, apiKey: `“id.${secret}”` }, { url, apiKey: [secret] },
    { url: `id.${secret}` }, { url: url.replace('//', `//id:${secret}@`) }, `id.${secret}`,
  ];
  for (const options of mistakes) {
    assert.throws(() => new Store(options), (error) => error instanceof TypeError && !inspect(error).includes(secret));
  }
});

const withoutKeys = !guarded && 'ARMAZEM_GUARDED_URL names no server with API keys';
test('an API key as files hold it', { skip: withoutKeys }, async () => {
  for (const apiKey of [`${readKey}\n`, `\ufeff${readKey} \r\n`, Buffer.from(`${readKey}\n`)]) {
    assert.equal(await new Store({ url: guarded, apiKey }).get('a'), null);
  }
});

test('behind NGINX, below a path and compressed', { skip: !nginx && 'ARMAZEM_NGINX_URL names no proxy' }, async () => {
  const [prefix, client] = [newKey(), new Store({ url: nginx, timeout })];
  const key = `${prefix}/a b+é?%`;
  const changes = client.watch(prefix);
  await changes.next();
  try {
    const version = await store.put(key, { n: 1 });
    assert.equal((await changes.next()).value.version, version);
    const { headers } = await fetch(`${nginx}/store/${encodeURIComponent(key)}?raw`);
    assert.equal(headers.get('ETag'), `W/"${version}"`);
    assert.deepEqual([(await client.get(key)).version, (await client.get(key)).version], [version, version]);
    assert.deepEqual(await client.update(key, ({ n }) => ({ n: n + 1 })), { n: 2 });
    assert.equal((await client.keys(`${prefix}/a b`).next()).value, key);
    assert.equal(await client.delete(key, { ifVersion: (await client.get(key)).version }), true);
  } finally {
    await changes.return();
  }
});
