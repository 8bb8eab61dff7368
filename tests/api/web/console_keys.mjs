// The page Keys: browse, search, sort, edit while others write, watch changes, create, upload, delete one key and many.
import assert from 'node:assert/strict';
import { assertAccessible, assertFits, base, picture, until, visit } from './browser.mjs';

const JSON_TYPE = 'application/json';
const MANY = 2500; // keys below console/many/: more than two pages

/** What a second client does. */
async function store(key, value, type = JSON_TYPE) {
  const answer = await fetch(`${base}/store/${key}`, { method: 'PUT', headers: { 'Content-Type': type }, body: value });
  assert.ok(answer.ok, `PUT ${key}: ${answer.status}`);
}

const stored = async (key) => (await fetch(`${base}/store/${key}?raw`)).text();
const exists = async (key) => (await fetch(`${base}/store/${key}`, { method: 'HEAD' })).ok;

async function batch(operations) {
  const body = JSON.stringify({ operations });
  const answer = await fetch(`${base}/batch`, { method: 'POST', headers: { 'Content-Type': JSON_TYPE }, body });
  assert.ok(answer.ok);
}

async function storeMany(prefix, count) {
  for (let first = 0; first < count; first += 500) {
    const key = (i) => prefix + String(first + i).padStart(7, '0');
    await batch(Array.from({ length: 500 }, (_, i) => ({ op: 'put', key: key(i), value: first + i })));
  }
}

/** What an earlier run left on a server that is not ours. */
async function clear(prefix) {
  for (;;) {
    const { entries } = await (await fetch(`${base}/store?prefix=${prefix}&limit=1000&keys_only`)).json();
    if (!entries.length) return;
    await batch(entries.map(({ key }) => ({ op: 'delete', key })));
  }
}

await clear('console/');
await storeMany('console/many/', MANY);
await store('console/flags/checkout', '{"on":true,"share":8.90,"towns":["Lisboa"]}');
await store('console/flags/lockers', '{"on":false}');
await store('console/notes/olá & <b>.txt', 'primeira linha\nsegunda linha\n', 'text/plain; charset=utf-8');
await store('console/notes/large', 'x'.repeat(99) + '\n'.repeat(1) + 'y\n'.repeat(60_000), 'text/plain');
await store('console/bits', Uint8Array.of(0, 255, 128, 7), 'application/octet-stream');

const rows = (page) => page.locator('.grid .row');
const row = (page, name) => rows(page).filter({ has: page.locator('.leaf', { hasText: new RegExp(`^${name}$`) }) });
const search = (page, prefix) => page.getByRole('textbox', { name: 'Keys that begin with' }).fill(prefix);
const button = (page, name) => page.getByRole('button', { name, exact: true });
const value = (page) => page.locator('.value');

for (const colorScheme of ['light', 'dark']) {
  await visit('/', { colorScheme, viewport: { width: 1440, height: 900 } }, async (page) => {
    await page.getByRole('treeitem', { name: 'console/' }).click();
    await rows(page).first().waitFor();
    await search(page, 'console/flags/');
    await page.locator('.count', { hasText: /^2 keys$/ }).waitFor(); // the list before had this key, too
    await row(page, 'checkout').click();
    await value(page).getByText('8.90').waitFor(); // the number as it was stored
    await assertAccessible(page, `a value, ${colorScheme}`);
    await picture(page, `console-keys-${colorScheme}`);

    await page.setViewportSize({ width: 390, height: 844 });
    await assertFits(page, 'a value on a phone');
    await picture(page, `console-value-phone-${colorScheme}`);
    await button(page, 'Back to the list').click();
    await row(page, 'checkout').waitFor();
    await assertFits(page, 'the list on a phone');
    await picture(page, `console-keys-phone-${colorScheme}`);
  });
}

// Browse: folders, pages, the order, the keyboard.
await visit('/#/keys?in=console/many/', {}, async (page) => {
  await page.getByText('first 1,000 keys').waitFor();
  await button(page, 'Count all').click();
  await page.getByText('2,500 keys').waitFor();
  await page.locator('.grid').focus();
  for (const last of ['0000999', '0001999', '0002499']) {
    await until(async () => {
      await page.keyboard.press('End');
      assert.equal(await page.locator('.row[aria-selected=true] .leaf').innerText(), last);
    });
  }
  await value(page).getByText('2499', { exact: true }).waitFor();

  await search(page, 'console/flags/');
  await row(page, 'lockers').waitFor();
  await page.getByRole('columnheader', { name: 'Length' }).getByRole('button').click();
  await until(async () => assert.deepEqual(await rows(page).locator('.leaf').allInnerTexts(), ['lockers', 'checkout']));
  await page.locator('.grid').press('ArrowDown');
  await until(async () => assert.match(page.url(), /key=console\/flags\/lockers$/));
  await search(page, 'console/nothing');
  await page.getByText('No key begins with').waitFor();
  await assertAccessible(page, 'no keys');
});

// What values look like.
await visit('/#/keys?in=console/', {}, async (page) => {
  await page.goto(`${base}/#/keys?in=console/notes/&key=${encodeURIComponent('console/notes/olá & <b>.txt')}`);
  await value(page).getByText('segunda linha').waitFor();
  await page.goto(`${base}/#/keys?in=console/notes/&key=console/notes/large`);
  await value(page).getByText('First 64 KiB of').waitFor();
  assert.equal(await button(page, 'Edit').count(), 0);
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()]);
  assert.match(download.suggestedFilename(), /^large/);
  await page.goto(`${base}/#/keys?in=console/&key=console/bits`);
  await value(page).getByText('00 ff 80 07').waitFor();
  await page.goto(`${base}/#/keys?in=console/&key=console/absent`);
  await value(page).getByText('There is no key').waitFor();
});

// Edit while a second client writes.
const CHECKOUT = '/#/keys?in=console/flags/&key=console/flags/checkout';
await visit(CHECKOUT, { viewport: { width: 1440, height: 900 } }, async (page) => {
  const text = page.getByRole('textbox', { name: 'Value' });
  await button(page, 'Edit').click();
  await text.fill('{\n  "on": true,\n}');
  await page.getByText('Line 3: a name in double quotes is missing').waitFor();
  assert.ok(await button(page, 'Save').isDisabled());
  await text.fill('{\n  "on": true,\n  "share": 9.10\n}');
  await button(page, 'Save').click();
  await value(page).getByText('9.10').waitFor();
  assert.equal(await stored('console/flags/checkout'), '{"on":true,"share":9.10}', 'one line stays one line');

  await button(page, 'Edit').click();
  await text.fill('{\n  "on": true,\n  "share": 9.20\n}');
  await store('console/flags/checkout', '{"on":true,"share":1}');
  await page.getByText('You can keep typing.').waitFor();
  await button(page, 'Save').click();
  await page.getByText('Your change is not saved.').waitFor();
  assert.match(await page.locator('.compare .theirs').innerText(), /"share": 1/);
  assert.match(await page.locator('.compare .mine').innerText(), /"share": 9.20/);
  await assertAccessible(page, 'a conflict');
  await picture(page, 'console-conflict');
  assert.equal(await stored('console/flags/checkout'), '{"on":true,"share":1}');
  await button(page, 'Save mine').click();
  await until(async () => assert.equal(await stored('console/flags/checkout'), '{"on":true,"share":9.20}'));

  // Another key is asked for while the text is not saved.
  await button(page, 'Edit').click();
  await text.fill('{}');
  await row(page, 'lockers').click();
  await button(page, 'Keep editing').click();
  assert.equal(await text.inputValue(), '{}');
  await row(page, 'lockers').click();
  await button(page, 'Discard').click();
  await value(page).getByText('false').waitFor();
});

// Watch: rows and lines change while one looks.
await visit('/#/keys?in=console/live/', {}, async (page) => {
  await page.getByText('No key begins with').waitFor();
  await store('console/live/a', '{"step":1}');
  await row(page, 'a').click();
  await value(page).getByText('1', { exact: true }).first().waitFor();
  await store('console/live/a', '{"step":22222}');
  await value(page).getByText('22222').waitFor();
  await store('console/live/b', '1');
  await row(page, 'b').waitFor();
  await fetch(`${base}/store/console/live/a`, { method: 'DELETE' });
  await page.getByText('This key was deleted at').waitFor();
  await until(async () => assert.equal(await row(page, 'a').count(), 0));
  await button(page, 'Restore').click();
  await row(page, 'a').waitFor();
  assert.equal(await stored('console/live/a'), '{"step":22222}');
});

// No change is lost while pages of the list are on their way.
await storeMany('console/busy/', 2500);
await visit('/#/keys?in=console/busy/', {}, async (page, seen) => {
  const name = (i) => `console/busy/${String((i * 7919) % 5000).padStart(7, '0')}`;
  const writing = (async () => {
    for (let i = 0; i < 1500; i += 10) {
      const change = (j) => ({ key: name(i + j), ...(j % 2 ? { op: 'delete' } : { op: 'put', value: i }) });
      await batch(Array.from({ length: 10 }, (_, j) => change(j)));
    }
  })();
  await rows(page).first().waitFor();
  for (let i = 0; i < 10; i += 1) await page.locator('.grid').press('End');
  await writing;
  const { entries: first, next } = await (await fetch(`${base}/store?prefix=console/busy/&limit=1000&keys_only`)).json();
  let [count, after] = [first.length, next];
  while (after) {
    const answer = await (await fetch(`${base}/store?prefix=console/busy/&limit=1000&keys_only&after=${after}`)).json();
    [count, after] = [count + answer.entries.length, answer.next];
  }
  await until(async () => {
    await page.locator('.grid').press('End');
    assert.equal(await page.locator('.count').innerText(), `${count.toLocaleString('en-GB')} keys`);
  });
  seen.errors.length = 0;  // the last key is opened each time, and the browser logs it if that was just deleted
});

// Create, upload, expire, delete.
await visit('/#/keys?in=console/new/', {}, async (page) => {
  await button(page, 'New key').click();
  await page.getByRole('textbox', { name: 'Key', exact: true }).fill('console/new/./dots');
  await page.getByRole('textbox', { name: 'Value' }).fill('{"dots": true}');
  await assertAccessible(page, 'a new key');
  await button(page, 'Create').click();
  await row(page, 'dots').waitFor();
  await value(page).getByText('true').waitFor();
  await button(page, 'New key').click();
  await page.getByRole('textbox', { name: 'Key', exact: true }).fill('console/new/./dots');
  await button(page, 'Create').click();
  await page.getByText('This key already exists').waitFor();
  await button(page, 'Open it').click();
  await value(page).getByText('true').waitFor();

  await button(page, 'Change').click();
  await button(page, 'in 1 hour').click();
  await value(page).getByText(/in (59|60) min|in 1 h/).waitFor();

  await button(page, 'Upload').click();
  const file = { name: 'a.csv', mimeType: 'text/csv', buffer: Buffer.from('a,b\n1,2\n') };
  await page.locator('input[type=file]').setInputFiles(file);
  await page.getByText('stored', { exact: true }).waitFor();
  await page.locator('input[type=file]').setInputFiles(file);
  await page.getByText('exists already').waitFor();
  assert.equal(await stored('console/new/a.csv'), 'a,b\n1,2\n');

  await row(page, 'a.csv').click();
  await value(page).getByText('1,2').waitFor();
  await page.locator('.grid').press('Delete');
  await assertAccessible(page, 'the question before a delete');
  await button(page, 'Delete key').click();
  await until(async () => assert.ok(!await exists('console/new/a.csv')));
  await page.getByText('Select a key').waitFor();

  // All keys of a prefix, after they were counted and the prefix was typed.
  await page.goto(`${base}/#/keys?in=console/many/`);
  await button(page, 'Delete all…').click();
  await page.getByText('2,500 keys,').waitFor();
  const go = button(page, 'Delete 2,500 keys');
  assert.ok(await go.isDisabled());
  await page.getByRole('textbox', { name: 'Type console/many/ to confirm' }).fill('console/many/');
  await picture(page, 'console-delete-all');
  await go.click();
  await until(async () => assert.equal(await page.locator('#ask').isVisible(), false));
  assert.ok(!await exists('console/many/0000000') && !await exists('console/many/0002499'));
  assert.ok(await exists('console/flags/lockers'));
});
console.log('ok', base);
