// Counters, many keys, transactions, expiries and locks. Needs a running server or cluster at ARMAZEM_URL.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { test } from 'node:test';
import { Conflict, LockLost, OutOfRange, Store, Transaction } from 'armazem';
import { proxy } from './servers.mjs';

const url = process.env.ARMAZEM_URL;
const timeout = 60_000;  // for busy machines
const ttl = 6;
const store = new Store({ url, timeout });
const newKey = () => `test/${randomUUID()}`;
const upTo = (count) => Array.from({ length: count }, (_, place) => place + 1);
const isIn = (time, seconds) => Math.abs(time - Date.now() - 1_000 * seconds) < 60_000;

async function take(iterator, count) {
  const taken = [];
  for (let next; taken.length < count && !(next = await iterator.next()).done;) taken.push(next.value);
  return taken;
}

async function opened(t, key, options) {
  const end = new AbortController();
  t.after(() => end.abort());
  const changes = store.watch(key, { ...options, signal: end.signal });
  await take(changes, 1);
  return changes;
}

test('a busy counter loses nothing', async () => {
  const key = newKey();
  const sums = await Promise.all(upTo(200).map(() => store.add(key)));
  assert.deepEqual(sums.sort((a, b) => a - b), upTo(200));
});

test('limits and expiry of a counter', async () => {
  const key = newKey();
  assert.equal(await store.add(key, 2, { ttl: 600, max: 3 }), 2);
  const { expiresAt } = await store.get(key);
  assert.ok(isIn(expiresAt, 600));
  assert.equal(await store.add(key, 1, { ttl: 7200, max: 3 }), 3);
  await assert.rejects(store.add(key, 1, { max: 3 }), { name: 'OutOfRange', value: 3, expiresAt });
  await assert.rejects(store.add(key, -4, { min: 0 }), OutOfRange);
  for (const ifVersion of ['', null]) await assert.rejects(store.add(key, 1, { ifVersion }), Conflict);
  await assert.rejects(store.add(key, Number.MAX_SAFE_INTEGER), RangeError);
});

test('touch, and keeping the expiry', async () => {
  const key = newKey();
  assert.equal(await store.touch(key, 60), null);
  await store.put(key, 'a');
  const version = await store.touch(key, 3600);
  const touched = await store.get(key);
  assert.ok(touched.version === version && isIn(touched.expiresAt, 3600));
  await store.put(key, 'b', { keepTtl: true, ttl: 5 });
  await store.update(key, (old) => `${old}c`, { keepTtl: true });
  const { value, expiresAt } = await store.get(key);
  assert.deepEqual([value, expiresAt], ['bc', touched.expiresAt]);
  await store.update(key, (old) => old);
  assert.deepEqual((await store.get(key)).expiresAt, touched.expiresAt);
  await store.update(key, (old) => old, { keepTtl: false });
  assert.equal((await store.get(key)).expiresAt, null);
  await store.update(key, (old) => old, { ttl: 600 });
  assert.ok(isIn((await store.get(key)).expiresAt, 600));
  await store.touch(key, null);
  assert.equal((await store.get(key)).expiresAt, null);
});

test('more keys and bytes than fit into a request', async () => {
  const prefix = newKey();
  const kinds = ['', 'Olá', '1', 0, false, { a: [null] }, new Uint8Array([65]), new Uint8Array([255])];
  const valueOf = (n) => (n <= 20 ? new Uint8Array(1 << 20).fill(128 + n) : kinds[n % kinds.length]);
  const values = new Map(upTo(1100).map((n) => [`${prefix}/${1000 + n}`, valueOf(n)]));
  const versions = await store.putMany(values, { ttl: 600 });
  const found = await store.getMany([prefix, ...values.keys()]);
  assert.deepEqual([...found].map(([key, { value, version }]) => [key, value, version]),
    [...values].map(([key, value]) => [key, value, versions.get(key)]));
  assert.deepEqual(await take(store.entries(prefix), Infinity), [...found]);
  assert.equal(await store.deleteMany([prefix, ...values.keys()]), 1100);
  assert.deepEqual([await store.getMany([]), await store.putMany({})], [new Map(), new Map()]);
});

test('a transaction applies all or nothing', async () => {
  const [a, b, c] = upTo(3).map(newKey);
  const ifVersion = await store.put(a, 10);
  const results = await store.transact(new Transaction().check(a, { ifVersion }).add(a, 5).put(b, 'x').get(b).get(c)
    .touch(a, 600).delete(c).check(b, { ifPresent: true }));
  const [first, second] = [await store.get(a), await store.get(b)];
  assert.deepEqual(results, [null, 15, second.version, second, null, first.version, false, null]);
  const begun = () => new Transaction().put(c, 1);
  await assert.rejects(store.transact(begun().add(a, -16, { min: 0 })), { name: 'OutOfRange', index: 1 });
  await assert.rejects(store.transact(begun().check(a, { ifAbsent: true })), { name: 'Conflict', index: 1 });
  assert.equal(await store.get(c), null);
});

test('mistakes send nothing', async () => {
  const key = newKey();
  for (const call of [
    () => store.add(key, 1.5), () => store.add(key, { ttl: 1 }), () => store.add(key, 1, { EX: 1 }),
    () => store.touch(key), () => store.getMany(key), () => store.deleteMany(key), () => store.putMany([key]),
    () => store.putMany({ [key]: 1, other: undefined }), () => store.put(key, 1, { keepTtl: 'false' }),
    () => store.transact([]), async () => new Transaction().check(key, { ifVersion: undefined }),
    () => store.lock(key, { ttl: 0 }), () => store.lock(key, { wait: -1 }), () => store.lock(key, { timeout: 1 }),
  ]) await assert.rejects(call, TypeError, String(call));
  assert.equal(await store.get(key), null);
});

test('a lost answer counts once', async (t) => {
  const [key, between] = [newKey(), await proxy(t, url)];
  const distant = new Store({ url: between.url, timeout });
  between.cutNextAnswer();
  assert.equal(await distant.add(key), 1);
  between.cutNextAnswer();
  assert.deepEqual(await distant.transact(new Transaction().add(key).add(key)), [2, 3]);
});

test('every watch has expiries', async (t) => {
  const key = newKey();
  const changes = await opened(t, key);
  const version = await store.put(key, 'x', { ttl: 1 });
  const [{ expiresAt }, expired] = await take(changes, 2);
  assert.deepEqual(expired, { type: 'expire', key, version, expiresAt });
  await assert.rejects(store.watch(key, { expiries: false }).next(), TypeError);
});

test('a watch reads the values that events lack', async (t) => {
  const key = newKey();
  const [changes, keys] = [await opened(t, key), await opened(t, key, { keysOnly: true })];
  const large = (letter) => letter.repeat(5_000);
  const first = await store.put(key, large('a'));
  assert.deepEqual(await take(changes, 1), [{ type: 'put', key, version: first, value: large('a'), expiresAt: null }]);
  assert.equal((await take(keys, 1))[0].value, undefined);
  // The watch falls behind: a value that is gone is left out, and no state comes twice or after a later one.
  await store.put(`${key}/gone`, large('a'));
  await store.delete(`${key}/gone`);
  for (const value of [large('b'), 'small', large('c')]) await store.put(key, value);
  await store.put(`${key}/end`, 1);
  assert.deepEqual((await take(changes, 3)).map(({ type, value }) => [type, value]),
    [['delete', undefined], ['put', large('c')], ['put', 1]]);
});

test('waiters take turns after a dead holder', async () => {
  const key = newKey();
  await store.put(key, 'a holder that has died', { ttl: 1 });
  await Promise.all(upTo(10).map(async () => {
    const lock = await store.lock(key, { wait: 25_000 });
    const sum = ((await store.get(`${key}/count`))?.value ?? 0) + 1;
    await store.put(`${key}/count`, sum);
    await lock.release();
    assert.equal(lock.token, sum);
  }));
});

test('a lock outlives its time to live', async (t) => {
  const key = newKey();
  const changes = await opened(t, key);
  const lock = await store.lock(key, { ttl });
  t.after(() => lock.release());
  assert.ok((await take(changes, 6)).every(({ type }) => type === 'put'));  // the key, its token, and four renewals
  for (const wait of [0, 200]) await assert.rejects(store.lock(key, { wait }), Conflict);
  await assert.rejects(store.lock(key, { signal: AbortSignal.timeout(200) }), { name: 'TimeoutError' });
  assert.ok(lock.held);
  await lock.release();
  assert.deepEqual([lock.held, lock.lost.aborted, await store.get(key)], [false, false, null]);
});

test('release after a renewal whose answer never came', async () => {
  const key = newKey();
  const lock = await store.lock(key);
  await store.touch(key, 30);
  await lock.release();
  assert.equal(await store.get(key), null);
});

test('the holder is told of a loss', async (t) => {
  const [key, between] = [newKey(), await proxy(t, url)];
  const locks = [await store.lock(key, { ttl }), await new Store({ url: between.url }).lock(newKey(), { ttl })];
  const told = locks.map(({ lost }) => once(lost, 'abort'));
  between.close();
  await store.put(key, 'next');
  await Promise.all(told);
  for (const lock of locks) await assert.rejects(lock.release(), LockLost);
  assert.equal((await store.get(key)).value, 'next');
});
