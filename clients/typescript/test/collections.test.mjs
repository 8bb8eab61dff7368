// Hashes, sets, lists and sorted sets. Needs a running server or cluster at ARMAZEM_URL.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { HashValue, ListValue, SetValue, SortedSetValue, Store, Transaction } from 'armazem';

const url = process.env.ARMAZEM_URL;
const store = new Store({ url, timeout: 60_000 });
const newKey = () => `test/${randomUUID()}`;
const valueOf = async (/** @type {string} */ key) => (await store.get(key))?.value;
const binary = Uint8Array.of(255);
const inBase64 = { base64: '/w==' };

/** @template T */
async function all(/** @type {AsyncIterable<T>} */ iterator) {
  const taken = [];
  for await (const one of iterator) taken.push(one);
  return taken;
}

/** @type {[string, Iterable<unknown> | HashValue, unknown][]} */
const samples = [
  ['hash', new HashValue([['__proto__', binary], ['name', 'é'.repeat(100)], ['\udcff', '']]),
    [['__proto__', inBase64], ['name', 'é'.repeat(100)], [inBase64, '']]],
  ['set', new SetValue(['', 'b', binary]), ['', 'b', inBase64]],
  ['list', ListValue.of('b', binary, 'b'), ['b', inBase64, 'b']],
  ['zset', new SortedSetValue([[binary, -Infinity], ['a', -0.1], ['b', -0.1], ['y', Infinity], ['z', Infinity]]),
    [[inBase64, '-inf'], ['a', -0.1], ['b', -0.1], ['y', 'inf'], ['z', 'inf']]],
];

for (const [type, value, json] of samples) {
  test(`every call has a ${type} as a native value`, async () => {
    const key = newKey();
    await store.put(key, value);
    const shown = await (await fetch(`${url}/store/${key}`, { headers: { 'Cache-Control': 'no-cache' } })).json();
    assert.deepEqual([shown.type, shown.value], [type, json]);
    assert.deepEqual(await valueOf(key), value);
    assert.deepEqual((await store.getMany([key])).get(key)?.value, value);
    assert.deepEqual((await all(store.entries(key)))[0]?.[1].value, value);
    const [, read] = await store.transact(new Transaction().put(key, await valueOf(key)).get(key));
    assert.deepEqual(/** @type {{value: unknown}} */ (read).value, value);
    assert.deepEqual(await all(store.members(key)), value instanceof HashValue ? Object.entries(value) : [...value]);
  });
}

test('update() keeps the type of plain values', async () => {
  /** @type {[unknown, (old: any) => unknown, unknown][]} */
  const cases = [
    [new HashValue({ name: 'Ana' }), (old) => ({ ...old, visits: 1 }), new HashValue({ name: 'Ana', visits: '1' })],
    [new SetValue(['b']), (old) => [...old, 'a', 'b'], new SetValue(['a', 'b'])],
    [ListValue.of('a', 'b'), (old) => old.slice(1), ListValue.of('b')],
    [new SortedSetValue([['a', 1]]), (old) => new Map([...old, ['b', -0]]), new SortedSetValue([['b', 0], ['a', 1]])],
    [ListValue.of('a'), () => Uint8Array.of(1, 98), ListValue.of('b')],
    [ListValue.of('a'), () => 'text', 'text'],
    [ListValue.of('a'), () => [], undefined],
  ];
  for (const [first, change, expected] of cases) {
    const key = newKey();
    await store.put(key, first);
    await store.update(key, change);
    assert.deepEqual(await valueOf(key), expected);
  }
});

test('wrong members are refused, and damaged bytes stay bytes', async () => {
  const key = newKey();
  const wrong = [new HashValue(), ListValue.of(null), new SetValue([NaN]), ListValue.of('\ud83d'), new SortedSetValue([['a', NaN]])];
  for (const value of wrong) await assert.rejects(store.put(key, value), TypeError);
  assert.deepEqual(await all(store.members(key)), []);
  const body = Uint8Array.of(1, 98, 1, 97);
  await fetch(`${url}/store/${key}`, { method: 'PUT', headers: { 'Content-Type': 'application/vnd.armazem.set', 'If-None-Match': '*' }, body });
  assert.deepEqual((await store.getMany([key])).get(key)?.value, body);
});

test('members() pages through a large list from both ends', async () => {
  const key = newKey();
  const elements = Array.from({ length: 12_000 }, (_, place) => String(place).padEnd(100));
  const body = elements.map((element) => `d${element}`).join('');  // "d" is the length 100.
  const headers = { 'Content-Type': 'application/vnd.armazem.list' };
  const uploaded = await fetch(`${url}/store/${key}?upload=a&part=0&last`, { method: 'PUT', headers, body });
  await store.touch(key, null, { ifVersion: (await uploaded.json()).version });
  assert.deepEqual((await all(store.entries(key))).map(([name, entry]) => [name, entry.value]), [[key, undefined]]);
  assert.deepEqual(await all(store.members(key)), elements);
  assert.deepEqual(await all(store.members(key, { reverse: true })), elements.reverse());
});

test('get() refuses a list above the limit of values', async () => {
  const key = newKey();
  const limit = (await (await fetch(`${url}/access`)).json()).value_max_bytes;
  const element = Buffer.concat([Uint8Array.of(0x80, 0x80, 0x40), Buffer.alloc(1 << 20)]);  // The length is 1 MiB.
  const body = Buffer.concat(Array(limit >> 20).fill(element));
  const headers = { 'Content-Type': 'application/vnd.armazem.list' };
  const uploaded = await fetch(`${url}/store/${key}?upload=a&part=0&last`, { method: 'PUT', headers, body });
  await store.touch(key, null, { ifVersion: (await uploaded.json()).version });
  await assert.rejects(store.get(key), { type: 'urn:armazem:problem:collection-too-large' });
  await store.delete(key);
});

test('members() notices a change between two pages', async () => {
  const key = newKey();
  for (const change of [() => store.touch(key, 100), () => store.delete(key)]) {
    await store.put(key, ListValue.from(Array(1500).fill('job')));
    assert.equal((await all(store.members(key, { unchanged: true }))).length, 1500);
    const members = store.members(key, { unchanged: true });
    await members.next();
    await change();
    await assert.rejects(all(members), { name: 'Conflict' });
  }
});

test('a stream is bytes, and its members are its entries', async () => {
  const key = newKey();
  const value = [{ id: '1-0', fields: [['n', 'a'], ['n', inBase64]] }, { id: '2-0', fields: { n: 'b' } },
    { kind: 'group', group: 'g', last_id: '0-0' }];
  await fetch(`${url}/store`, { method: 'PUT', headers: { 'If-None-Match': '*' }, body: JSON.stringify({ key, type: 'stream', value }) });
  const entries = [['1-0', [['n', 'a'], ['n', binary]]], ['2-0', [['n', 'b']]]];
  assert.deepEqual(await all(store.members(key)), entries);
  assert.ok(await valueOf(key) instanceof Uint8Array);
  assert.deepEqual((await store.getMany([key])).get(key)?.value, await valueOf(key));
  await store.update(key, (old) => old);
  assert.deepEqual(await all(store.members(key, { reverse: true })), entries.reverse());
});
