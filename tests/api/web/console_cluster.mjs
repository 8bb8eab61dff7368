// The pages Server, Cluster and Slow requests. Figures of a cluster come from cluster_answers.mjs.
import assert from 'node:assert/strict';
import { assertAccessible, assertFits, base, picture, until, visit } from './browser.mjs';
import { cluster, history, slow } from './cluster_answers.mjs';
import { standIn } from './stand_in.mjs';

const WIDE = { viewport: { width: 1440, height: 900 } };
const PHONE = { width: 390, height: 844 };
const heading = (page, name) => page.getByRole('heading', { level: 1, name });
const link = (page, name) => page.locator('#pages').getByRole('link', { name, exact: true });

async function assertNoSignOfHealth(page) {
  await heading(page, 'The server does not respond').waitFor();
  assert.equal(await page.locator('.mark.good').count(), 0);
  assert.doesNotMatch(await page.locator('main').innerText(), /accepts writes|healthy|responds/);
}

const inBothSchemes = (scenario) => Promise.all(['light', 'dark'].map(scenario));

// One server, with its own figures, and a server that does not respond.
await inBothSchemes(async (colorScheme) => {
  await visit('/', { ...WIDE, colorScheme }, async (page, seen) => {
    await link(page, 'Server').click();
    await heading(page, 'The server is healthy').waitFor();
    await fetch(`${base}/store/console/cluster`, { method: 'PUT', headers: { 'Content-Type': 'text/plain' }, body: 'x' });
    await page.locator('.routes tr', { hasText: 'PUT' }).first().waitFor();
    await page.locator('.at-disk', { hasText: 'free' }).waitFor();
    await page.locator('.plot path.line').first().waitFor({ state: 'attached' });
    await assertAccessible(page, `Server, ${colorScheme}`);
    await picture(page, `console-server-${colorScheme}`);
    await page.setViewportSize(PHONE);
    await assertFits(page, 'Server on a phone');

    await page.context().setOffline(true);
    await page.getByText('The server has not responded since').waitFor();
    await page.setViewportSize(WIDE.viewport);
    await assertNoSignOfHealth(page);
    await picture(page, `console-server-${colorScheme}-lost`);
    await page.context().setOffline(false);
    await until(async () => assert.ok(await page.locator('#trouble').isHidden()));
    await page.locator('#health', { hasText: 'All healthy' }).waitFor();
    seen.errors.length = 0; // the browser logs each failed request
  });
});

const CLUSTER = { '/cluster': () => ({ json: cluster() }), '/cluster/history': () => ({ json: history() }), '/slow': () => ({ json: slow() }) };

await inBothSchemes(async (colorScheme) => {
  await visit('/#/cluster', { ...WIDE, colorScheme }, async (page) => {
    await standIn(page, CLUSTER);
    await page.reload();
    await heading(page, 'worker-2 has not responded since').waitFor();
    await page.getByText('Applying one takes 30 ms instead of 7.0 ms.').waitFor();
    assert.equal(await page.getByRole('link', { name: 'What to do' }).getAttribute('href'), '/ui/guide/operations.html#armazemworkerdown');
    assert.match(await page.locator('.processes tbody tr').first().innerText(), /worker-2\s+no response for \d min/);
    await assertAccessible(page, `Cluster, ${colorScheme}`);
    await picture(page, `console-cluster-${colorScheme}`);

    // One cursor moves in all charts.
    await page.getByRole('slider', { name: 'Requests' }).press('ArrowLeft');
    assert.equal(await page.locator('line.cursor').count(), 4);

    await link(page, 'Slow requests').click();
    await heading(page, '25 requests took longer than 100 ms').waitFor();
    const lines = page.locator('.table tbody tr');
    assert.equal(await lines.count(), 6, 'one line for each cause');
    await lines.first().getByRole('button').press('Enter');
    assert.equal(await lines.count(), 6 + 19);
    await lines.nth(1).click();
    await page.getByText('Waited for a worker').waitFor();
    await assertAccessible(page, `Slow requests, ${colorScheme}`);
    await picture(page, `console-slow-${colorScheme}`);
    await page.getByRole('button', { name: 'Reads' }).click();
    assert.equal(await lines.count(), 3);

    await page.setViewportSize(PHONE);
    await assertFits(page, 'Slow requests on a phone');
    await page.locator('#pages').getByRole('link', { name: 'Cluster' }).click();
    await heading(page, 'worker-2 has not').waitFor();
    await assertFits(page, 'Cluster on a phone');
    await picture(page, `console-cluster-phone-${colorScheme}`);
  });
});

// A cluster that stops answering.
await visit('/#/cluster', WIDE, async (page, seen) => {
  await standIn(page, { ...CLUSTER, '/cluster': () => ({ json: cluster({ lost: false }) }) });
  await page.reload();
  await heading(page, 'Everything is healthy').waitFor();
  await page.route((url) => url.pathname === '/cluster', (route) => route.abort());
  await assertNoSignOfHealth(page);
  await page.close();
  seen.errors.length = 0;
});

// A tier that failed.
await visit('/#/cluster', WIDE, async (page) => {
  const problems = [{ problem: 'tier-unavailable', tier: 'cache', detail: 'no node answers' }];
  await standIn(page, { ...CLUSTER, '/cluster': () => ({ json: { ...cluster({ lost: false }), problems } }) });
  await page.reload();
  await heading(page, 'The cache is off').waitFor();
  await page.getByText('no node answers').waitFor();
  await page.locator('#health', { hasText: '1 unavailable' }).waitFor();
});

// Every process responds, and the next failure would not be survived.
await visit('/#/cluster', WIDE, async (page) => {
  const problems = [
    { problem: 'degraded', tier: 'store', check: 'patroni', detail: 'Patroni is <b>paused</b>', remedy: 'Resume it' },
    { problem: 'redundancy-unknown', tier: 'queue', check: 'quorum', detail: 'no answer', remedy: 'Start it' },
  ];
  await standIn(page, { ...CLUSTER, '/cluster': () => ({ json: { ...cluster({ lost: false }), problems } }) });
  await page.reload();
  await heading(page, 'The store is degraded').waitFor();
  await page.getByText('Patroni is <b>paused</b>. Resume it.').waitFor();
  await page.locator('.others', { hasText: /queue is unknown.*no answer\. Start it\./ }).waitFor();
  await page.locator('#health', { hasText: 'Degraded' }).waitFor();
});

// All is well again while one looks, in Portuguese.
await visit('/#/cluster', { ...WIDE, locale: 'pt-PT' }, async (page) => {
  let lost = true;
  await standIn(page, { ...CLUSTER, '/cluster': () => ({ json: cluster({ lost }) }) });
  await page.reload();
  await heading(page, 'worker-2 não responde desde as').waitFor();
  for (const width of [360, 820, 1100, 2200]) {
    await page.setViewportSize({ width, height: 900 });
    await assertFits(page, `Cluster at ${width} px`);
  }
  lost = false;
  await heading(page, 'Tudo operacional').waitFor();
});
console.log('ok', base);
