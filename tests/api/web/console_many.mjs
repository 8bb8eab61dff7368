// The page Keys with many keys: it reads and draws only a small part of them. It prints how long that takes.
import assert from 'node:assert/strict';
import { base, visit } from './browser.mjs';

const count = Number(process.argv[4]);
const BATCH = 1000;
const keyOf = (i) => `many/${String(i).padStart(9, '0')}`;

for (let first = 0; first < count; first += BATCH) {
  const operations = Array.from({ length: BATCH }, (_, i) => ({ op: 'put', key: keyOf(first + i), value: first + i }));
  const headers = { 'Content-Type': 'application/json' };
  const answer = await fetch(`${base}/batch`, { method: 'POST', headers, body: JSON.stringify({ operations }) });
  assert.ok(answer.ok);
}

/** In the page: the time from typing a prefix until its first key is there. */
async function search([prefix, key]) {
  const input = document.querySelector('input[name=prefix]');
  const begun = performance.now();
  input.value = prefix;
  input.dispatchEvent(new Event('input'));
  while (document.querySelector('.row .c-key')?.title !== key) await new Promise(requestAnimationFrame);
  return performance.now() - begun;
}

await visit('/', {}, async (page) => {
  const lists = [];
  page.on('request', (request) => {
    const { pathname, searchParams } = new URL(request.url());
    if (pathname === '/store' && !searchParams.has('count')) lists.push(searchParams);
  });
  const loads = [];
  for (let i = 0; i < 5; i += 1) {
    await page.goto(`${base}/?${i}`);
    const appeared = () => document.querySelector('.grid .row') && performance.now();
    loads.push(await (await page.waitForFunction(appeared, null, { polling: 'raf' })).jsonValue());
  }
  const searches = [];
  for (const prefix of ['many/0000005', 'many/00000123', 'many/000001999']) {
    searches.push(await page.evaluate(search, [prefix, prefix.padEnd(14, '0')]));
  }
  const text = (times) => times.map((time) => time.toFixed(0)).join(', ');
  console.log(`${count} keys: a prefix after ${text(searches)} ms, the whole page after ${text(loads)} ms`);
  assert.ok(lists.length > 0);
  assert.deepEqual(lists.filter((query) => query.has('after')).map(String), [], 'it reads more than first pages');
  assert.ok(await page.locator('.grid .row').count() < 200, 'it draws rows that nobody sees');
});
console.log('ok', base);
