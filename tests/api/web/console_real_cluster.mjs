// The page Cluster of a real cluster shows this heading.
import { assertAccessible, visit } from './browser.mjs';

const name = process.argv[4];

await visit('/#/cluster', { viewport: { width: 1440, height: 900 } }, async (page) => {
  await page.getByRole('heading', { level: 1, name }).waitFor();
  await page.locator('.processes tbody tr', { hasText: 'worker-1' }).waitFor();
  await assertAccessible(page, name);
});
