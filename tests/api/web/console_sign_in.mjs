// Signing in with three API keys: one for everything, one for two folders, one for metrics only; and with wrong ones.
import assert from 'node:assert/strict';
import { assertAccessible, assertFits, base, picture, until, visit } from './browser.mjs';
import { standIn } from './stand_in.mjs';

const [everything, folders, monitoring] = process.argv.slice(4);

const SCOPES = {
  [everything]: [{ prefix: '', permissions: ['read', 'write', 'delete', 'metrics'] }],
  [folders]: [{ prefix: 'reports/', permissions: ['read'] }, { prefix: 'catalogue/', permissions: ['read', 'write'] }],
  [monitoring]: [{ prefix: '', permissions: ['metrics'] }],
};

function access(request) {
  const text = request.headers().authorization?.slice('Bearer '.length);
  const known = { keys_required: true, serves: ['store', 'metrics'], value_max_bytes: 1048576 };
  if (!text) return { json: { ...known, scopes: [] } };
  if (!SCOPES[text]) return { status: 401, json: { title: 'The request is not authenticated', status: 401 } };
  const id = text.split('.')[0];
  return { json: { ...known, key: { id, note: `note of ${id}`, expires_at: '2031-01-01T00:00:00.000Z' }, scopes: SCOPES[text] } };
}

const headers = { Authorization: `Bearer ${everything}`, 'Content-Type': 'text/plain' };
for (const key of ['reports/november', 'catalogue/pears', 'orders/1']) {
  assert.ok((await fetch(`${base}/store/${key}`, { method: 'PUT', headers, body: key })).ok);
}

const button = (page, name) => page.getByRole('button', { name, exact: true });
const row = (page, name) => page.locator('.grid .row', { hasText: name });

async function signIn(page, key) {
  await page.getByLabel('API key').fill(key);
  await button(page, 'Sign in').click();
}

async function signOut(page) {
  await page.locator('#who').click();
  await button(page, 'Sign out').click();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
}

await visit('/', {}, async (page, seen) => {
  await standIn(page, { '/access': access });
  await page.reload();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  seen.errors.length = 0; // of the first load, without /access
  await assertAccessible(page, 'signing in');
  await picture(page, 'console-sign-in');
  await signIn(page, ' ');
  await page.getByText('Enter an API key or the password.').waitFor();
  assert.deepEqual(seen.errors, []);
  await signIn(page, `${everything}0`);
  await page.getByText('The server does not accept this key.').waitFor();
  assert.equal(seen.errors.splice(0).length, 1, 'the browser logs the 401');

  await signIn(page, everything);
  await row(page, 'november').waitFor();
  await row(page, 'orders/1').waitFor();
  await page.reload(); // the key stays in this tab
  await row(page, 'orders/1').waitFor();
  await signOut(page);

  await signIn(page, folders);
  await row(page, 'november').click();
  await page.getByText('Read only: this API key lacks the permission write on reports/').waitFor();
  assert.equal(await button(page, 'Edit').count(), 0);
  assert.deepEqual(await page.getByRole('treeitem').allInnerTexts(), ['reports/', 'catalogue/']);
  await page.getByRole('treeitem', { name: 'catalogue/' }).click();
  await row(page, 'pears').click();
  await button(page, 'Edit').waitFor();
  assert.equal(await button(page, 'Delete').count(), 0);
  await page.getByRole('textbox', { name: 'Keys that begin with' }).fill('orders/');
  await page.getByText('This API key may read reports/, catalogue/.').waitFor();
  await page.locator('#who').click();
  await assertAccessible(page, 'what a key may do');
  await picture(page, 'console-few-rights');
  await page.keyboard.press('Escape');
  await signOut(page);

  await signIn(page, monitoring);
  await page.getByText('This API key may read nothing.').waitFor();
  await signOut(page);
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);

  // In Portuguese, on a phone.
  await button(page, 'Português').click();
  await page.getByRole('heading', { name: 'Iniciar sessão' }).waitFor();
  await page.setViewportSize({ width: 360, height: 780 });
  await assertFits(page, 'signing in on a phone');
  await picture(page, 'console-sign-in-phone-pt');
  await until(async () => assert.equal(await page.evaluate(() => document.documentElement.lang), 'pt-PT'));
});
console.log('ok', base);
