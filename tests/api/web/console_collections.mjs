// Lists, sorted sets, streams and large collections in the console. test_console_collections.py has stored them.
import assert from 'node:assert/strict';
import { assertAccessible, assertFits, base, picture, until, visit } from './browser.mjs';

/** @typedef {import('playwright-core').Page} Page */

const button = (/** @type {Page} */ page, /** @type {string} */ name) => page.getByRole('button', { name, exact: true });
const open = (/** @type {Page} */ page, /** @type {string} */ key) => page.locator(`.grid .c-key[title="${key}"]`).click();

/** @type {(page: Page, selector: string, texts: string[]) => Promise<void>} */
const shows = (page, selector, texts) =>
  until(async () => assert.deepEqual(await page.locator(selector).allInnerTexts(), texts));

/** @type {(page: Page, range: string, first: string[]) => Promise<void>} */
async function showsPage(page, range, first) {
  await shows(page, '.pager .range', [range]);
  await shows(page, '.members tbody tr:first-child > *', first);
}

await visit('/#/keys', {}, async (/** @type {Page} */ page) => {
  await open(page, 'small-list');
  await shows(page, '.members tbody tr > *', ['0', '<b>b</b>', '1', '\\xffbinary, 1 B']);
  await open(page, 'small-zset');
  await shows(page, '.members tbody tr > *', ['-inf', 'low', '1.5', 'middle']);
  assert.equal(await button(page, 'Edit').count(), 0);

  await open(page, 'job');
  await shows(page, '.members tbody td', ['{"to": "<b>a</b>", "price": 8.90}', '[x', String.raw`["Error\n at C:\\new"]`]);
  assert.equal(await page.locator('.members .line-end').count(), 1);

  await open(page, 'small-stream');
  await shows(page, '.members tbody tr > *', ['1-0', '<i>n</i> <b>b</b>\nraw \\xffbinary, 1 B']);
  await assertAccessible(page, 'a stream');
  await picture(page, 'console-stream');
  assert.equal(await button(page, 'Edit').count(), 0);
  await open(page, 'wide-stream');
  await shows(page, '.members tbody small', ['… 51 fields']);
  await open(page, 'empty-stream');
  await shows(page, '.members tr > *', ['Entry', 'Fields']);
  await open(page, 'events');
  await showsPage(page, '1 to 100 of 1,001', ['1-0', 'n 1']);
  await button(page, 'From the end').click();
  await showsPage(page, '1 to 100 of 1,001', ['1001-0', 'n 1001']);

  await open(page, 'queue');
  await shows(page, '.row[aria-selected=true] .c-size > *', ['1,250', '']);
  await showsPage(page, '1 to 100 of 1,250', ['0', '001249']);
  assert.ok(await button(page, 'Previous').isDisabled());
  await button(page, 'Next').click();
  await showsPage(page, '101 to 200 of 1,250', ['100', '001149']);
  await button(page, 'Previous').click();
  await showsPage(page, '1 to 100 of 1,250', ['0', '001249']);
  await button(page, 'From the end').click();
  await showsPage(page, '1 to 100 of 1,250', ['1,249', '000000']);
  await assertAccessible(page, 'pages of a list');
  await picture(page, 'console-pages');

  // The page follows a change, and a collection that has become small is shown whole.
  const replace = (/** @type {string[]} */ value) =>
    fetch(`${base}/store`, { method: 'PUT', body: JSON.stringify({ key: 'queue', type: 'list', value }) });
  await replace(Array.from({ length: 1001 }, (_, place) => `job ${place}`));
  await showsPage(page, '1 to 100 of 1,001', ['1,000', 'job 1000']);
  await replace(['only']);
  await shows(page, '.members tbody td', ['only']);
  assert.equal(await page.locator('.pager').count(), 0);

  await open(page, 'large-hash');
  const names = new Set();
  for (let passed = 0; passed < 1100; passed += 100) {
    if (passed > 0) await button(page, 'Next').click();
    await shows(page, '.pager .range', [`${(passed + 1).toLocaleString('en')} to ${(passed + 100).toLocaleString('en')} of 1,100`]);
    for (const name of await page.locator('.members tbody th').allInnerTexts()) names.add(name);
  }
  assert.equal(names.size, 1100);
  assert.ok(await button(page, 'Next').isDisabled());
  assert.equal(await button(page, 'Edit').count(), 0);
  await button(page, 'Download').click();
  await page.getByText('Too large to download here').waitFor();

  // A paged hash with few fields is edited like a flat one.
  await open(page, 'paged-hash');
  await button(page, 'Edit').click();
  await page.getByRole('textbox', { name: 'Value of 000007', exact: true }).fill('changed');
  await button(page, 'Save').click();
  await page.getByRole('cell', { name: 'changed', exact: true }).waitFor();
  await button(page, 'Edit').waitFor();

  await open(page, 'a//ranks');
  await showsPage(page, '1 to 100 of 1,001', ['-10', '001000']);
  await page.setViewportSize({ width: 390, height: 800 });
  await assertFits(page, 'pages of a sorted set');
  await picture(page, 'console-pages-phone');
});
