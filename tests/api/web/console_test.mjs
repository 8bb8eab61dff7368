// The console's modules that need no page: words, JSON, the order of keys, changes of a list, the last hour.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';

const folder = new URL('../../../web/console/', import.meta.url);
globalThis.localStorage = { getItem: () => 'en' };
const load = (name) => import(new URL(name, folder));

// Every text has its Portuguese, and no Portuguese is left over.
{
  const sources = readdirSync(folder).filter((name) => name.endsWith('.js') && name !== 'words.js');
  const code = sources.map((name) => readFileSync(new URL(name, folder), 'utf8')).join('\n');
  const { PORTUGUESE } = await load('words.js');
  const said = [...code.matchAll(/\b(?:t|rich)\('((?:[^'\\]|\\.)*)'/g)].map(([, text]) => text);
  assert.ok(said.length > 100);
  assert.deepEqual([...new Set(said)].filter((text) => !(text in PORTUGUESE)), [], 'not translated');
  const quoted = new Set([...code.matchAll(/'((?:[^'\\\n]|\\.)*)'/g)].map(([, text]) => text));
  const names = new Set([...code.matchAll(/\b([a-z]+):/g)].map(([, name]) => name));
  assert.deepEqual(Object.keys(PORTUGUESE).filter((text) => !quoted.has(text) && !names.has(text)), [], 'not used');
}

// JSON keeps every digit, and the first fault has its line.
{
  const { compactJson, formatJson, jsonFault } = await load('json.js');
  const text = '{"price":8.90,"id":1234567890123456789,"lines":[{"a":[1,2]},{}],"s":"a\\"b{"}';
  assert.equal(formatJson(text, 20, true),
    '{\n  "price": 8.90,\n  "id": 1234567890123456789,\n  "lines": [\n    {\n      "a": [1, 2]\n    },\n    {}\n  ],\n  "s": "a\\"b{"\n}');
  assert.equal(compactJson(formatJson(text, 20)), text);
  const samples = [text, '', '1', '01', '-', '1.', '1e5', 'tru', '"\\x"', '"\\u00e9"', '"a\tb"', '[', '[}', '[1 2]', '[1,]', '{"a":1,}',
    '{"a"}', '{a:1}', '{}x', '{"a":1}}', ' [ ] '];
  for (const sample of samples) {
    let valid = true;
    try { JSON.parse(sample); } catch { valid = false; }
    assert.equal(jsonFault(sample) === null, valid, sample);
  }
  assert.deepEqual(jsonFault('{"a":\n 1\n "b":2}'), { line: 2, reason: 'a comma is missing' });
  assert.ok(jsonFault('['.repeat(60_000)), 'nesting costs no stack');
}

// Keys stand in the order of their bytes.
{
  const { compareKeys } = await load('listing.js');
  const keys = ['a', 'a/', 'a/b', 'b', 'é', '\uffee', '😀', '😀a', '😁', ''];
  const bytes = (text) => Buffer.from(text);
  assert.deepEqual(keys.toSorted(compareKeys), keys.toSorted((a, b) => Buffer.compare(bytes(a), bytes(b))));
}

// A list applies changes in any order, and only those that belong to what is loaded.
{
  const { Listing } = await load('listing.js');
  const entry = (key, version, size = 1) => ({ key, version, size, written: 0, expires: null });
  const listing = new Listing('', { entries: [entry('b', '2'), entry('d', '2')], next: 'cursor' });
  const keys = () => listing.rows.map((one) => one.key).join('');
  listing.apply(entry('e', '3'));
  assert.equal(keys(), 'bd', 'e is on a later page');
  assert.deepEqual(listing.apply(entry('a', '3')), { at: 0, grown: 1 });
  assert.equal(listing.apply(entry('b', '1', 9)), null, 'older than what is known');
  listing.apply({ ...entry('d', '4'), deleted: true });
  listing.add({ entries: [entry('e', '3')], next: null });
  listing.apply(entry('f', '5', 7));
  assert.equal(keys(), 'abef');
  listing.sortBy('size', true);
  assert.equal(keys(), 'fabe');
  assert.equal(listing.dropExpired(1), false);
  assert.equal(listing.apply({ ...entry('f', '4'), deleted: true, expired: true }), null, 'of an older value');
  assert.deepEqual(listing.apply({ ...entry('f', '5'), deleted: true, expired: true }), { at: 3, grown: -1 });
}

// A list that is short enough to be sorted shows numbers in their order.
{
  const { Listing } = await load('listing.js');
  const entries = (...keys) => keys.map((key) => ({ key, version: '1' }));
  const listing = new Listing('', { entries: entries('job:1', 'job:10', 'job:10:log', 'job:9'), next: 'cursor' });
  const keys = () => listing.rows.map((one) => one.key).join(' ');
  assert.equal(keys(), 'job:1 job:10 job:10:log job:9');
  listing.add({ entries: entries('x:10ab', 'x:9f00'), next: null });
  assert.equal(keys(), 'job:1 job:9 job:10 job:10:log x:10ab x:9f00');
  assert.equal(listing.find('job:9').key, 'job:9');
}

// The trend of a queue is that of the last seconds: 100 jobs a second came for 20 s, and then 50 a second went.
{
  globalThis.window = new EventTarget();
  globalThis.BroadcastChannel = EventTarget;
  const { trendOf } = await load('queue_survey.js');
  const points = Array.from({ length: 16 }, (_, i) => [2000 * i, i <= 10 ? 200 * i : 2000 - 100 * (i - 10)]);
  assert.equal(trendOf({ points }), -3000);
  assert.equal(trendOf({ points: points.slice(0, 2) }), 6000);
}

// The last hour: points that overlap, and gaps.
{
  const { History, POINTS, STEP } = await load('history.js');
  const history = new History();
  const time = Date.parse('2026-12-17T11:00:00Z');
  history.add({ from: new Date(time).toISOString(), step_seconds: 10, reads: [1, 2, 3], events: [] });
  history.add({ from: new Date(time + 2 * STEP).toISOString(), step_seconds: 10, reads: [4, 5], events: [] });
  history.add({ from: new Date(time + 5 * STEP).toISOString(), step_seconds: 10, reads: [6], events: [] });
  assert.deepEqual(history.columns.reads.slice(-6), [1, 2, 4, 5, null, 6]);
  assert.equal(history.columns.reads.length, POINTS);
  assert.equal(history.timeOf(history.indexOf(time)), time);
}
console.log('ok');
