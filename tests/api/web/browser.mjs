// Debian's Chromium on a page of the server: `visit` opens it, runs a scenario, and fails when the page asked another host
// for anything or logged an error.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { chromium } from 'playwright-core';

export const [base, screenshots] = process.argv.slice(2);
export const WAIT_MS = 120000;  // on a busy machine, Swagger UI needs more than 15 s to appear

const ARGS = ['--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
  '--disable-component-update', '--disable-sync',
  // Not every browser asks its user before a page reaches this machine: what we test must hold without that.
  '--disable-features=LocalNetworkAccessChecks'];
// Even a request that escapes the check below cannot leave this machine.
const ONLY_THE_SERVER = `MAP * ~NOTFOUND, EXCLUDE ${new URL(base).hostname}`;

let browser;  // a promise, because pages may open at the same time

/** A page that shares nothing with earlier ones. `names`: Chromium's --host-resolver-rules, the same for all pages of a script. */
export async function withPage(names, options, use) {
  const executablePath = process.env.ARMAZEM_CHROMIUM ?? '/usr/bin/chromium-headless-shell';
  browser ??= chromium.launch({ executablePath, args: [...ARGS, `--host-resolver-rules=${names}`] });
  const context = await (await browser).newContext({ viewport: { width: 1280, height: 900 }, ...options });
  try {
    const page = await context.newPage();
    page.setDefaultTimeout(WAIT_MS);
    await use(page);
  } finally {
    await context.close();
  }
}

export async function visit(path, options, scenario) {
  await withPage(ONLY_THE_SERVER, options, async (page) => {
    const seen = watch(page);
    await page.goto(base + path);
    try {
      await scenario(page, seen);
    } catch (failure) {
      console.log('errors of the page:', seen.errors);
      throw failure;
    }
    const elsewhere = seen.requests.filter((url) => !url.startsWith(`${base}/`) && !/^(data|blob|about):/.test(url));
    assert.deepEqual(elsewhere, [], 'the page asked another host');
    assert.deepEqual(seen.errors, [], 'the page logged errors');
  });
}

function watch(page) {
  const seen = { requests: [], errors: [] };
  page.on('request', (request) => seen.requests.push(request.url()));
  page.on('pageerror', (error) => seen.errors.push(String(error)));
  page.on('console', (message) => {
    if (message.type() === 'error') seen.errors.push(`${message.text()} (${message.location().url})`);
  });
  return seen;
}

/** Of the whole page, or of what the window shows when scrolled to `top`. */
export async function picture(page, name, top) {
  if (top) await top.evaluate((element) => element.scrollIntoView());
  await page.screenshot({ path: join(screenshots, `${name}.png`), fullPage: top === undefined });
}

/** Fails when axe-core finds something wrong for people who use a keyboard, a screen reader or strong contrast. */
export async function assertAccessible(page, what) {
  await page.evaluate(await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  const { violations } = await page.evaluate('axe.run()');
  const found = violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html.slice(0, 200)}`));
  assert.deepEqual(found, [], `axe-core on ${what}`);
}

/** No page scrolls sideways. */
export async function assertFits(page, what) {
  const wide = await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
  assert.equal(wide, 0, `${what} scrolls sideways`);
}

/** Polls until the check no longer throws; the last failure when the time is over. */
export async function until(check) {
  const end = performance.now() + WAIT_MS;
  for (;;) {
    try {
      return await check();
    } catch (failure) {
      if (performance.now() > end) throw failure;
      await new Promise((resolve) => { setTimeout(resolve, 50); });
    }
  }
}
