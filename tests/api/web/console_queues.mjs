// The page Queues, and the filter of the page Keys. test_console_queues.py has stored 100,000 jobs.
import assert from 'node:assert/strict';
import { assertAccessible, assertFits, picture, until, visit } from './browser.mjs';

await visit('/#/queues', { viewport: { width: 1440, height: 900 } }, async (page) => {
  const shows = (selector, texts) => until(async () => assert.deepEqual(await page.locator(selector).allInnerTexts(), texts));
  async function pictures(name) {
    await picture(page, `console-${name}`);
    await page.setViewportSize({ width: 390, height: 800 });
    await assertFits(page, name);
    await picture(page, `console-${name}-phone`);
    await page.setViewportSize({ width: 1440, height: 900 });
  }

  await shows('tr.queue .length', ['100,000', '0', '1', '30']);
  await shows('tr.queue:first-child .length', ['100,000', '1']);
  await shows('tr.queue .clients', ['0', '1', '0', '0']);
  await page.getByRole('button', { name: 'Groups' }).click();
  await page.getByRole('button', { name: '<i>mail</i>' }).waitFor();
  await page.getByRole('button', { name: 'Next' }).click();
  await shows('.groups table:last-child td:nth-child(2)', ['<b>worker</b>', '<b>worker</b>']);
  await shows('tr.queue .trend', ['steady', 'steady', 'steady', 'steady']);
  await assertAccessible(page, 'queues');
  await pictures('queues');

  await page.getByRole('textbox', { name: 'Prefix' }).fill('sch*');
  await shows('tr.queue .length', ['1']);
  await page.locator('tr.queue a[title=schedule]').click();
  await page.locator('.members time[datetime="2027-01-15T08:00:00.500Z"]').waitFor();
  await page.getByRole('textbox', { name: 'Keys that begin with' }).fill('*e*');
  await page.waitForURL(/match=/);
  await shows('.grid .c-type', ['stream', 'list', 'zset']);
  await shows('.grid .c-size b', ['30', '100,000', '1']);
  await pictures('filter');
  await page.getByRole('combobox', { name: 'Filter by type' }).selectOption('list');
  await shows('.grid .c-type', ['list']);
  await page.locator('.grid .c-type').click();
  await page.locator('.members.of-list .json').first().waitFor();
});
