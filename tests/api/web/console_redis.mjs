// The console of a server that is used through the Redis protocol: folders, databases, hashes, sets, commands.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { assertAccessible, assertFits, base, picture, until, visit } from './browser.mjs';

/** @typedef {import('playwright-core').Page} Page */

const port = process.argv[4];
const MARKUP = '<img src=x onerror=alert(1)>';

/** What redis-cli prints for these arguments, which may have its escapes in double quotes. */
async function redis(/** @type {string[]} */ ...words) {
  const flags = ['-h', new URL(base).hostname, '-p', port, '--no-raw', '--quoted-input'];
  return (await promisify(execFile)('redis-cli', [...flags, ...words])).stdout.trim();
}

const button = (/** @type {Page} */ page, /** @type {string} */ name) => page.getByRole('button', { name, exact: true });
const field = (/** @type {Page} */ page, /** @type {string} */ name) =>
  page.getByRole('textbox', { name: `Value of ${name}`.trim(), exact: true });
const folder = (/** @type {Page} */ page, /** @type {string} */ name) => page.getByRole('treeitem', { name, exact: true });

/** @type {(page: Page, selector: string, texts: string[]) => Promise<void>} */
const shows = (page, selector, texts) =>
  until(async () => assert.deepEqual(await page.locator(selector).allInnerTexts(), texts));

await redis('HSET', 'session:web:42', 'user', 'Rui', 'note', `"${MARKUP}"`, 'cart', String.raw`"\xac\xed\x00\x05t"`,
  String.raw`"\xff"`, 'x', 'lines', String.raw`"a\r\nb"`, 'old', '1');
await redis('PEXPIRE', 'session:web:42', '3600123');
await redis('SADD', 'session:tags', 'b', `"${MARKUP}"`, String.raw`"\x00"`);
await redis('SET', 'files/a:b', '1');
await redis('-n', '2', 'SET', String.raw`"cache:\xac\xedpage"`, 'of-two');
await redis('-n', '10', 'SET', 'k', '1');

// Folders end with ':' or '/', and databases are folders.
await visit('/', {}, async (/** @type {Page} */ page) => {
  await shows(page, '.tree .name', ['All keys', 'files/', 'session:', 'Database 2', 'Database 10']);
  await folder(page, 'session:').click();
  await shows(page, '.grid .c-key .leaf', ['tags', '42']);
  await folder(page, 'web:').waitFor();
  await page.locator('.grid .row').first().click();
  await shows(page, 'ul.members li', ['\\x00binary, 1 B', MARKUP, 'b']);
  assert.equal(await button(page, 'Edit').count(), 0);
  await assertAccessible(page, 'a set');

  await folder(page, 'Database 2').click();
  await folder(page, 'cache:').click();
  await shows(page, '.grid .c-key', ['page']);
  await page.locator('.grid .row').click();
  await shows(page, '.value .lines', ['of-two']);
  const signs = await page.locator('.grid .sign').evaluateAll((all) => all.map((one) => one.dataset.sign));
  assert.deepEqual(signs, ['\\xac', '\\xed']);
  await picture(page, 'console-database');

  await folder(page, 'Database 10').click();
  await shows(page, '.grid .c-key', ['k']);
  await button(page, 'Delete all…').click();
  await page.getByRole('dialog').getByRole('textbox').fill('db10/');
  await button(page, 'Delete 1 key').click();
  await until(async () => assert.equal(await redis('-n', '10', 'DBSIZE'), '(integer) 0'));
});

// A hash is edited while a Redis client writes it.
await visit('/#/keys?in=session:&key=session:web:42', {}, async (/** @type {Page} */ page) => {
  const get = (/** @type {string} */ name) => redis('HGET', 'session:web:42', name);
  const expiry = await redis('PEXPIRETIME', 'session:web:42');
  await shows(page, 'table.members td', ['\\xac\\xed\\x00\\x05tbinary, 5 B', 'a\\x0d\\x0abbinary, 4 B', MARKUP, '1', 'Rui', 'x']);
  await assertAccessible(page, 'a hash');
  await picture(page, 'console-hash');

  await button(page, 'Edit').click();
  await field(page, 'user').fill('Inês');
  await button(page, 'Remove old').click();
  await button(page, 'Add a field').click();
  await page.keyboard.type('user');
  await page.getByText('The field user appears twice.').waitFor();
  assert.ok(await button(page, 'Save').isDisabled());
  await page.keyboard.type('s');
  await field(page, '').fill('é'.repeat(100));
  await redis('HSET', 'session:web:42', 'theirs', 'kept', 'note', 'new', 'user', 'Ana', 'old', '250');
  await assertAccessible(page, 'the editor of a hash');
  await picture(page, 'console-hash-edit');
  await button(page, 'Save').dblclick();
  await button(page, 'Save mine').waitFor();
  await shows(page, 'table.members tbody tr > *', ['old', '250', 'removed', 'user', 'Ana', 'Inês']);
  await assertAccessible(page, 'a conflict in a hash');
  await picture(page, 'console-hash-conflict');
  assert.equal(await get('user'), '"Ana"');
  await redis('HSET', 'session:web:42', 'user', 'Eva');
  await button(page, 'Save mine').click();
  await shows(page, 'table.members tbody tr > *', ['user', 'Eva', 'Inês']);
  await button(page, 'Save mine').click();
  await button(page, 'Edit').waitFor();

  const names = ['user', 'users', 'old', 'theirs', 'note', 'cart', 'lines', String.raw`"\xff"`];
  assert.deepEqual(await Promise.all(names.map(get)), [String.raw`"In\xc3\xaas"`, `"${String.raw`\xc3\xa9`.repeat(100)}"`,
    '(nil)', '"kept"', '"new"', String.raw`"\xac\xed\x00\x05t"`, String.raw`"a\r\nb"`, '"x"']);
  assert.equal(await redis('PEXPIRETIME', 'session:web:42'), expiry);

  await button(page, 'Edit').click();
  await page.setViewportSize({ width: 390, height: 800 });
  await assertFits(page, 'the editor of a hash');
  await redis('DEL', 'session:web:42');
  await button(page, 'Save').click();
  await page.getByText('Saving creates it again.').waitFor();
  await button(page, 'Save mine').click();
  await button(page, 'Edit').waitFor();
  assert.equal(await redis('PEXPIRETIME', 'session:web:42'), expiry);
});

// A field and the expiry of a busy hash are changed, and no increment is lost.
await redis('HSET', 'busy', 'hits', '0', 'name', 'old');
await visit('/#/keys?key=busy', {}, async (/** @type {Page} */ page) => {
  let [hits, counts] = [0, true];
  const counting = (async () => {
    for (; counts; hits += 1) await redis('-r', '2', '-i', '0.1', 'HINCRBY', 'busy', 'hits', '1');
  })();
  try {
    await button(page, 'Edit').dispatchEvent('click');
    await field(page, 'name').fill('new');
    const seen = hits;
    await until(() => assert.ok(hits > seen));
    await button(page, 'Save').click();
    await button(page, 'Change').dispatchEvent('click');
    const asked = hits;
    await until(() => assert.ok(hits > asked));
    await button(page, 'in 1 day').click();
    await until(async () => assert.notEqual(await redis('TTL', 'busy'), '(integer) -1'));
  } finally {
    counts = false;
    await counting;
  }
  assert.deepEqual([await redis('HGET', 'busy', 'name'), await redis('HGET', 'busy', 'hits')], ['"new"', `"${2 * hits}"`]);
});

// Folders among more keys than a page has, by either separator.
const many = Array.from({ length: 1100 }, (_, i) => [`many/${i}`, '1']).flat();
await redis('MSET', ...many, 'many/x:1/2', '1', 'many/y/1:2', '1');
await visit('/#/keys?in=many/', {}, async (/** @type {Page} */ page) => {
  await shows(page, '.tree [aria-level="3"] .name', ['x:', 'y/']);
});

// Slow commands are listed, and all have rates and latencies.
await visit('/#/slow', {}, async (/** @type {Page} */ page) => {
  const slow = page.locator('.table tbody tr', { hasText: 'MSET' });
  await slow.getByText('many/').waitFor();
  await picture(page, 'console-slow-commands');
  await button(page, 'Reads').click();
  await slow.waitFor({ state: 'detached' });
  await button(page, 'Writes').click();
  await slow.waitFor();

  await page.getByRole('link', { name: 'Server', exact: true }).click();
  await until(async () => {
    await redis('-r', '20', 'INCR', 'limit:rui');
    const row = await page.locator('.commands tr', { hasText: /^INCR/ }).allInnerTexts();
    assert.match(row.join(), /^INCR\s+[1-9][\d.,]*\s*\/s\s+[\d.]+\s*[µm]?s\s+[\d.]+\s*[µm]?s\s+0\s*\/s$/);
  });
  await assertAccessible(page, 'commands');
  await page.locator('.commands').scrollIntoViewIfNeeded();
  await picture(page, 'console-commands');
});
