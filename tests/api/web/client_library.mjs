// The TypeScript library in a browser, on a page of the server's own origin. The last argument is its built folder.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { base, visit } from './browser.mjs';

const library = process.argv[4];

await visit('/', {}, async (page) => {
  await page.route(`${base}/library/*.js`, async (route) => {
    const name = new URL(route.request().url()).pathname.split('/').pop();
    await route.fulfill({ contentType: 'text/javascript', body: await readFile(join(library, name)) });
  });
  const seen = await page.evaluate(async () => {
    const { Store } = await import('/library/store.js');
    const store = new Store({ url: location.origin });
    const changes = store.watch('browser/');
    await changes.next();
    await store.put('browser/a', new Uint8Array([65, 255]));
    await store.put('browser/b', 1);
    const count = await store.update('browser/b', (old) => old + 1);
    const { value } = await store.get('browser/a');
    return [[...value], count, (await changes.next()).value.key, (await changes.next()).value.value];
  });
  assert.deepEqual(seen, [[65, 255], 2, 'browser/a', 1]);
});
