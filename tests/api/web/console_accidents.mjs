// One scenario in which the console meets other writers, a hung server, odd keys or a proxy. Its name is the first
// argument after the address and the folder for pictures. Each has an empty server of its own.
import assert from 'node:assert/strict';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { assertAccessible, assertFits, base, picture, until, visit } from './browser.mjs';
import { cluster } from './cluster_answers.mjs';

const [name, ...given] = process.argv.slice(4);
const [SECOND, HOUR] = [1000, 3_600_000];

/** What a second client does. In a batch, so that no proxy changes the key. */
async function operate(operation, apiKey) {
  const headers = { 'Content-Type': 'application/json', ...(apiKey && { Authorization: `Bearer ${apiKey}` }) };
  const body = JSON.stringify({ operations: [operation] });
  const answer = await fetch(`${base}/batch`, { method: 'POST', headers, body });
  const { results: [result] } = await answer.json();
  assert.ok(result.status < 300 || result.status === 404, JSON.stringify(result));
  return result;
}

const put = (key, value, more = {}) => operate({ op: 'put', key, value, ...more });
const get = (key, apiKey) => operate({ op: 'get', key }, apiKey);
const stored = (key, value, apiKey) => until(async () => assert.deepEqual((await get(key, apiKey)).value, value));
const expiry = async (key) => Date.parse((await get(key)).expires_at);

function assertNear(time, wanted) {
  assert.ok(Math.abs(time - wanted) < 60 * SECOND, `expires ${time - wanted} ms later than it should`);
}

const button = (page, text) => page.getByRole('button', { name: text, exact: true });
const field = (page) => page.getByRole('textbox', { name: 'Value' });
const row = (page, text) => page.locator('.grid .row', { hasText: text });
const folder = (page, text) => page.getByRole('treeitem', { name: text, exact: true });
const at = (key) => `/#/keys?key=${encodeURIComponent(key)}`;

/** For scenarios in which requests fail, which the browser logs. Errors of scripts still count. */
const withRefusals = (path, scenario) => visit(path, {}, async (page, seen) => {
  await scenario(page);
  seen.errors = seen.errors.filter((error) => !error.startsWith('Failed to load resource'));
});

async function edit(page, text) {
  await button(page, 'Edit').click();
  await field(page).fill(text);
}

async function signIn(page, apiKey) {
  await page.getByLabel('API key').fill(apiKey);
  await button(page, 'Sign in').click();
}

async function confirmDeleteAll(page, prefix, meanwhile) {
  await button(page, 'Delete all…').click();
  await page.getByRole('textbox', { name: `Type ${prefix} to confirm` }).fill(prefix);
  await meanwhile();
  await page.getByRole('button', { name: /^Delete \d+ keys?$/ }).click();
}

/** Edits a key while another client gives it another expiry, and saves over that. */
async function saveOver(before, after, choose = async () => {}) {
  await put('k', 'first', before);
  let theirs;
  await withRefusals(at('k'), async (page) => {
    await edit(page, 'mine');
    await choose(page);
    await put('k', 'theirs', after);
    theirs = await expiry('k');
    await button(page, 'Save').click();
    await button(page, 'Save mine').waitFor();
    await picture(page, 'console-conflict-expiry');
    await button(page, 'Save mine').click();
    await stored('k', 'mine');
  });
  return [await expiry('k'), theirs];
}

const scenarios = {
  async save_keeps_the_expiry_stored_now() {
    assertNear(...await saveOver({ ttl: 600 }, { ttl: 3600 }));
    assertNear(...await saveOver({}, { ttl: 3600 }));
    assert.deepEqual(await saveOver({ ttl: 600 }, {}), [NaN, NaN]);
    const choose = (page) => page.getByRole('combobox', { name: 'Expires' }).selectOption({ label: 'in 1 day' });
    const [chosen] = await saveOver({}, { ttl: 3600 }, choose);
    assertNear(chosen, Date.now() + 24 * HOUR);
  },

  async save_after_the_key_expired() {
    const writtenAgo = (age, left) => {
      const time = (Date.now() - age).toString(16).padStart(12, '0');
      const version = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-${time}`; // the end names the operation
      const expires = new Date(Date.now() + left).toISOString();
      return operate({ op: 'restore', key: 'old', value: 'first', version, expires_at: expires });
    };
    await writtenAgo(2 * HOUR, 5 * HOUR);
    await withRefusals('/', async (page) => {
      await row(page, 'old').click();
      await edit(page, 'mine');
      await writtenAgo(HOUR, 3 * SECOND);
      await page.getByText('You can keep typing.').waitFor();
      await stored('old', undefined);
      await button(page, 'Save').click();
      await page.getByText('This key expired at').waitFor();
      await button(page, 'Save mine').click();
      await stored('old', 'mine');
      assertNear(await expiry('old'), Date.now() + HOUR);
    });
  },

  async restore_keeps_the_expiry() {
    await put('k', 'session', { ttl: 600 });
    const before = await expiry('k');
    await visit(at('k'), {}, async (page) => {
      await button(page, 'Edit').waitFor();
      await row(page, 'k').waitFor();
      await operate({ op: 'delete', key: 'k' });
      await button(page, 'Restore').click();
      await stored('k', 'session');
      assertNear(await expiry('k'), before);
    });
  },

  async upload_replaces_what_it_asked_about() {
    await put('a.txt', 'first');
    await visit('/', {}, async (page) => {
      await button(page, 'Upload').click();
      const file = { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from('mine') };
      await page.locator('input[type=file]').setInputFiles(file);
      await button(page, 'Replace').waitFor();
      await put('a.txt', 'theirs', { ttl: 3600 });
      await button(page, 'Replace').click();
      await page.getByText(/^(has changed meanwhile|stored)/).waitFor();
      assert.equal((await get('a.txt')).value, 'theirs');
      await button(page, 'Replace').click();
      await stored('a.txt', 'mine');
      assertNear(await expiry('a.txt'), Date.now() + HOUR);
    });
  },

  async delete_spares_a_newer_value() {
    await put('k', 'seen');
    await visit(at('k'), {}, async (page) => {
      await button(page, 'Delete').click();
      await put('k', 'never seen');
      await button(page, 'Delete key').click();
      await page.getByRole('heading', { name: /This key has changed|Select a key/ }).waitFor();
      assert.equal((await get('k')).value, 'never seen');
      await assertAccessible(page, 'a key that changed before its delete');
      await button(page, 'Delete anyway').click();
      await stored('k', undefined);
    });
  },

  async delete_all_spares_newer_values() {
    for (const key of ['p/a', 'p/b', 'p/c']) await put(key, 'seen');
    await visit('/#/keys?in=p/', {}, async (page) => {
      await confirmDeleteAll(page, 'p/', () => Promise.all([put('p/b', 'new'), put('p/d', 'new')]));
      await stored('p/c', undefined);
      assert.deepEqual([(await get('p/b')).value, (await get('p/d')).value], ['new', 'new']);
      await page.getByText('Deleted: 2. Kept, because they were written after the count: 2.').waitFor();
      await picture(page, 'console-delete-all-kept');
      await button(page, 'Delete these, too').click();
      await stored('p/b', undefined);
      await stored('p/d', undefined);
    });
  },

  async delete_all_needs_a_count() {
    await put('p/a', 'seen');
    await withRefusals('/#/keys?in=p/', async (page) => {
      await row(page, 'a').waitFor();
      await page.route((url) => url.pathname === '/store', (route) => route.abort());
      await button(page, 'Delete all…').click();
      await page.locator('#ask').getByText('Try again later.').waitFor();
      assert.ok(await page.locator('#ask .danger').isDisabled());
    });
  },

  async delete_all_waits_for_the_new_prefix() {
    await put('old/first', 'stays');
    await put('new/second', 'goes');
    await visit('/#/keys?in=old/', {}, async (page) => {
      await row(page, 'first').waitFor();
      let answer;
      const late = new Promise((resolve) => { answer = resolve; });
      await page.route((url) => url.pathname === '/store', (route) => late.then(() => route.continue()));
      await page.goto(`${base}/#/keys?in=new/`);
      await until(async () => assert.equal(await page.getByLabel('Keys that begin with').inputValue(), 'new/'));
      assert.ok(await button(page, 'Delete all…').isDisabled(), 'it still belongs to old/');
      answer();
      await confirmDeleteAll(page, 'new/', async () => {});
      await stored('new/second', undefined);
      await stored('old/first', 'stays');
    });
  },

  async buttons_stay_while_keys_change() {
    await put('p/a', 'seen');
    await visit('/#/keys?in=p/', {}, async (page) => {
      await button(page, 'Delete all…').hover();
      await page.mouse.down();
      await put('p/b', 'written during the click');
      await page.locator('.count', { hasText: '2 keys' }).waitFor();
      await page.mouse.up();
      assert.ok(await page.locator('#ask').isVisible(), 'the click was lost');
      await button(page, 'Cancel').click();

      await folder(page, 'All keys').hover();
      await page.mouse.down();
      await put('p/new/c', 'written during the click');
      await folder(page, 'new/').waitFor();
      await page.mouse.up();
      assert.equal(await page.getByLabel('Keys that begin with').inputValue(), '', 'the click on the folder was lost');
    });
  },

  async a_click_opens_what_was_pressed() {
    await put('m/counter', 1);
    await visit('/#/keys', {}, async (page) => {
      await row(page, 'counter').hover();
      const size = await row(page, 'counter').locator('.c-size').textContent();
      await page.mouse.down();
      await put('m/counter', 'written during the click');
      await until(async () => assert.notEqual(await row(page, 'counter').locator('.c-size').textContent(), size));
      await page.mouse.up();
      await until(async () => assert.match(page.url(), /key=m(%2F|\/)counter/, 'the click on the key was lost'));

      await folder(page, 'm/').hover();
      await page.mouse.down();
      await put('a/first', 'written during the click');
      await folder(page, 'a/').waitFor();
      await page.mouse.up();
      await until(async () => assert.equal(await page.getByLabel('Keys that begin with').inputValue(), 'm/'));
    });
  },

  async a_hung_server(pid) {
    await withRefusals('/#/cluster', async (page) => {
      await page.getByRole('heading', { name: 'The server is healthy' }).waitFor();
      process.kill(Number(pid), 'SIGSTOP');
      try {
        await page.locator('#health', { hasText: 'Not connected' }).waitFor();
        await page.getByText('The server has not responded since').waitFor();
        assert.equal(await page.getByRole('heading', { level: 1 }).innerText(), 'The server does not respond');
        await picture(page, 'console-hung');
      } finally {
        process.kill(Number(pid), 'SIGCONT');
      }
      await page.getByRole('heading', { name: 'The server is healthy' }).waitFor();
      assert.match(await page.locator('.at-store .facts').innerText(), /≈\s\d+ records, deleted ones included/);
    });
  },

  async many_windows() {
    await put('first', 1);
    await visit('/', {}, async (page) => {
      const pages = [page];
      while (pages.length < 8) {
        await row(pages.at(-1), 'first').waitFor();
        pages.push(await page.context().newPage());
        await pages.at(-1).goto(base);
      }
      await put('second', 2);
      for (const each of pages) await row(each, 'second').waitFor();
    });
  },

  async folders_come_and_go() {
    for (const key of ['here/a', 'here/sub/a', 'gone/a']) await put(key, 1);
    await visit('/#/keys?in=here/', {}, async (page) => {
      await folder(page, 'sub/').waitFor();
      await row(page, 'sub/').waitFor();
      await operate({ op: 'delete', key: 'here/sub/a' });
      await folder(page, 'sub/').waitFor({ state: 'detached' });
      await put('new/a', 1);
      await operate({ op: 'delete', key: 'gone/a' });
      await folder(page, 'All keys').click();
      await folder(page, 'new/').waitFor();
      await folder(page, 'gone/').waitFor({ state: 'detached' });
    });
  },

  async typed_addresses() {
    await put('promo/50%', 'half');
    await put('promo/é%?a=b', 'odd');
    await visit('/#/keys?in=promo/50%', {}, async (page) => {
      await row(page, '50%').waitFor();
      await page.goto(`${base}/#/keys?in=promo/&key=promo/é%?a=b`);
      await page.locator('.value').getByText('odd').waitFor();
      await page.goto(`${base}/#/constructor`);
      await page.getByText('Select a key').waitFor();
    });
  },

  async large_values() {
    const list = (length) => Array.from({ length }, (_, id) => ({ id, name: 'a name of some length' }));
    await put('medium', list(2300));
    await put('large', list(20_000));
    await visit(at('medium'), {}, async (page) => {
      await page.locator('.lines').waitFor();
      assert.ok(await page.locator('.lines .block > div').count() > 2300);
      await edit(page, '[]');
      await button(page, 'Save').click();
      await stored('medium', []);
      await page.locator('.lines').waitFor();
      await row(page, 'large').click();
      await page.getByText('Too large to edit here.').waitFor();
      assert.ok(await page.locator('.body').evaluate((body) => body.scrollWidth <= body.clientWidth));
    });
  },

  async odd_keys() {
    const long = `long/${'k'.repeat(950)}`;
    for (const key of ['space', 'space ', 'space\u200b', 'a b', 'a  b', long]) await put(key, 'value');
    await visit(at(long), {}, async (page) => {
      await button(page, 'Edit').waitFor();
      await row(page, 'long/').waitFor();
      await picture(page, 'console-odd-keys');
      const widths = await page.locator('.grid .leaf').evaluateAll((all) => all.map((leaf) => leaf.offsetWidth));
      assert.equal(new Set(widths).size, 6, `some keys look the same: ${widths}`);
      assert.ok((await page.locator('.value .top').boundingBox()).height < 100);
      await assertAccessible(page, 'odd keys');
    });
  },

  async a_declared_charset() {
    const latin = { value_base64: Buffer.from('Olá', 'latin1').toString('base64') };
    await put('k', undefined, { ...latin, content_type: 'text/plain; charset=ISO-8859-1' });
    await visit(at('k'), {}, async (page) => {
      await page.locator('.lines').getByText('Olá').waitFor();
      await edit(page, 'Olá, 5 €');
      await button(page, 'Save').click();
      await stored('k', 'Olá, 5 €');
      assert.equal((await get('k')).content_type, 'text/plain; charset=utf-8');
    });
  },

  async signing_in_keeps_place_and_text(first, second, file, withoutFirst) {
    await operate({ op: 'put', key: 'flags/a', value: 'stored' }, second);
    await withRefusals('/#/keys?in=flags/&key=flags/a', async (page) => {
      await signIn(page, first);
      await row(page, 'a').waitFor();
      await until(async () => assert.match(page.url(), /in=flags\/&key=flags\/a$/));
      await edit(page, 'typed');
      await writeFile(`${file}.new`, withoutFirst, { mode: 0o600 });
      await rename(`${file}.new`, file); // the server must never read half of it
      await page.getByText('Your text is not lost.').waitFor();
      await signIn(page, second);
      assert.equal(await field(page).inputValue(), 'typed');
      await button(page, 'Save').click();
      await stored('flags/a', 'typed', second);
      await page.locator('.lines').getByText('typed').waitFor();
    });
  },

  async a_draft_needs_the_permission_to_read(first, second, file, withoutFirst) {
    await operate({ op: 'put', key: 'secret/pay', value: 'the salaries' }, first);
    await withRefusals(at('secret/pay'), async (page) => {
      await signIn(page, first);
      await edit(page, 'the salaries, edited');
      await writeFile(`${file}.new`, withoutFirst, { mode: 0o600 });
      await rename(`${file}.new`, file);
      await page.getByText('Your text is not lost.').waitFor();
      await signIn(page, second);
      await page.getByText('Select a key to see its value').waitFor();
      assert.equal(await page.locator('textarea').count(), 0);
    });
  },

  async another_expiry_is_not_overwritten() {
    await put('k', 'first');
    await visit(at('k'), {}, async (page) => {
      await button(page, 'Change').click();
      await put('k', 'theirs', { ttl: 600 });
      await button(page, 'in 1 day').click();
      await page.getByText('Your choice is not saved.').waitFor();
      await put('k', 'later', { keep_ttl: true });
      await page.locator('.lines').getByText('later').waitFor();
      assert.ok(await page.getByText('Your choice is not saved.').isVisible());
      assertNear(await expiry('k'), Date.now() + 600 * SECOND);
    });
  },

  async saving_without_typing_keeps_the_bytes() {
    const samples = [
      ['text/plain', Buffer.from('a\r\nb\r\n')],
      ['text/plain; charset=ISO-8859-1', Buffer.from('Olá', 'latin1')],
      ['text/plain; charset=UTF-16', Buffer.from('\ufeffOlá', 'utf16le')],
      ['application/json', Buffer.from('{"a": 1}\r\n')],
    ];
    for (const [type, bytes] of samples) {
      const { version } = await put('k', undefined, { value_base64: bytes.toString('base64'), content_type: type });
      await visit(at('k'), {}, async (page) => {
        await button(page, 'Edit').click();
        assert.ok(await page.evaluate(() => window.dispatchEvent(new Event('beforeunload', { cancelable: true }))));
        await button(page, 'Save').click();
        await until(async () => assert.notEqual((await get('k')).version, version));
      });
      const answer = await fetch(`${base}/store/k?raw`);
      assert.deepEqual([answer.headers.get('Content-Type'), Buffer.from(await answer.arrayBuffer())], [type, bytes]);
    }
    await put('k', '\na\r\nb');
    await visit(at('k'), {}, (page) => page.getByText('Editing here would change its line ends.').waitFor());
  },

  async a_conflict_shows_what_is_stored() {
    const others = [
      [{ value_base64: '/wAB' }, 'ff 00 01'],
      [{ type: 'hash', value: { name: 'Ana' } }, 'Stored now: hash'],
    ];
    for (const [theirs, shown] of others) {
      await put('k', 'first');
      await withRefusals(at('k'), async (page) => {
        await edit(page, 'mine');
        await put('k', undefined, theirs);
        await button(page, 'Save').click();
        await page.locator('.value .body').getByText(shown).waitFor();
        await page.locator('.compare .mine', { hasText: 'mine' }).waitFor();
        assert.equal(await page.locator('.compare .theirs').count(), 0);
      });
    }
  },

  async a_lost_answer_is_no_conflict() {
    await put('k', 'first');
    await withRefusals(at('k'), async (page) => {
      await edit(page, 'mine');
      const loseAnswer = (route) => route.fetch().then(() => route.abort());
      await page.route(`${base}/store/k`, loseAnswer, { times: 1 });
      await button(page, 'Save').click();
      await page.locator('.note[role=alert]').waitFor();
      await stored('k', 'mine');
      await field(page).fill('mine, and more');
      await button(page, 'Save').click();
      await stored('k', 'mine, and more');
    });
  },

  async a_page_of_a_proxy_is_no_value() {
    await put('k', 'first');
    await withRefusals('/', async (page) => {
      await page.route(`${base}/store/k?raw`, (route) => route.fulfill({ contentType: 'text/html', body: 'Back soon' }));
      await row(page, 'k').click();
      await page.locator('.value').getByText('The server does not respond').waitFor();
    });
  },

  async searching() {
    for (const key of ['a', 'shop/cart', 'n/1/k', 'n/10/k', 'n/100/k', 'n/42/k']) await put(key, `value of ${key}`);
    await visit('/', {}, async (page) => {
      const search = page.getByRole('textbox', { name: 'Keys that begin with' });
      await row(page, 'cart').waitFor();
      await search.evaluate((input) => {
        input.value = 'shop/cart';
        input.dispatchEvent(new Event('input'));
        input.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter' }));
      });
      await page.locator('.lines').waitFor();
      assert.equal(await page.locator('.lines').innerText(), 'value of shop/cart');
      await search.fill('cart');
      await button(page, 'Search for *cart*').click();
      await row(page, 'cart').waitFor();
      await folder(page, 'n/').click();
      const below = () => page.locator('.tree [aria-level="3"] .name').allInnerTexts();
      await until(async () => assert.deepEqual(await below(), ['1/', '10/', '42/', '100/']));
    });
  },

  async a_list_is_downloaded_as_json() {
    await put('jobs', ['first', 'é'], { type: 'list' });
    await visit(at('jobs'), {}, async (page) => {
      const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()]);
      assert.equal(download.suggestedFilename(), 'jobs.json');
      assert.deepEqual(JSON.parse(await readFile(await download.path(), 'utf8')), ['first', 'é']);
    });
  },

  async folders_come_after_an_outage() {
    await put('a/b/k', '1');
    await withRefusals('/', async (page) => {
      await folder(page, 'a/').waitFor();
      await page.context().setOffline(true);
      await folder(page, 'a/').click();
      await page.getByText('The server has not responded since').waitFor();
      await page.context().setOffline(false);
      await folder(page, 'b/').waitFor();
    });
  },

  async small_things() {
    await put('one/k', 'text');
    await put('ranks', { old: 1_500_000_000 }, { type: 'zset' });
    await visit(at('ranks'), {}, async (page) => {
      await page.locator('.members tbody th').waitFor();
      assert.equal(await page.locator('.members tbody th').innerText(), '1500000000');
      await page.goto(`${base}/#/keys?in=one/&key=one/k`);
      await button(page, 'Edit').click();
      await page.getByText('press Escape and then Tab').waitFor();
      await page.keyboard.press('Escape');
      await page.keyboard.press('Tab');
      assert.ok(await field(page).evaluate((node) => node.value === 'text' && node !== document.activeElement));
      await button(page, 'Delete all…').click();
      await page.getByText(/^1 key, /).waitFor();
    });
    await visit('/#/keys?in=one/', { locale: 'pt-PT', viewport: { width: 320, height: 700 } }, async (page) => {
      await row(page, 'k').waitFor();
      assert.ok(await page.locator('.list footer').evaluate((node) => node.scrollWidth <= node.clientWidth));
      await assertFits(page, 'the list at 320 px');
      await page.getByRole('link', { name: 'Tudo operacional' }).waitFor();
      await button(page, 'Nova chave').click();
      await page.getByRole('textbox', { name: 'Chave', exact: true }).fill('k'.repeat(1025));
      await button(page, 'Criar').click();
      await page.getByText('Uma chave tem no máximo 1024 bytes.').waitFor();
    });
  },

  async a_key_that_may_only_write(writer, reader) {
    await visit('/', {}, async (page) => {
      await signIn(page, writer);
      await page.locator('.list .empty h2').waitFor();
      assert.equal(await page.locator('.list .empty h2').innerText(), 'Write only');
      assert.equal(await page.getByText('Read only').count(), 0);
      await button(page, 'New key').click();
      await page.getByRole('textbox', { name: 'Key', exact: true }).fill('inbox/a');
      await field(page).fill('1');
      await button(page, 'Create').click();
      await page.getByText('This API key may not read it.').waitFor();
      await stored('inbox/a', 1, reader);
    });
  },

  async an_expiry_is_an_event() {
    await put('brief', 'x');
    await visit(at('brief'), {}, async (page) => {
      await row(page, 'brief').waitFor();
      await button(page, 'Edit').waitFor();
      // The page's own clock will never reach the expiry.
      await page.route('**/*', async (route) => {
        if (route.request().url().includes('/watch')) return route.continue();
        const response = await route.fetch();
        return route.fulfill({ response, headers: { ...response.headers(), date: new Date(Date.now() - HOUR).toUTCString() } });
      });
      await page.clock.setFixedTime(Date.now() - HOUR);
      await put('brief', 'y', { ttl: 3 });
      await page.getByText('This key expired at').waitFor();
      await row(page, 'brief').waitFor({ state: 'detached' });
      await page.unrouteAll({ behavior: 'ignoreErrors' });
    });
  },

  async behind_a_proxy() {
    for (const key of ['p/a/b', 'p/a//b', 'p/c d+é%']) await put(key, `value of ${key}`);
    const { headers } = await fetch(`${base}/store/p/a/b?raw`);
    assert.match(headers.get('ETag'), /^W\//);
    await visit('/', {}, async (page) => {
      await folder(page, 'p/').waitFor();
      for (const key of ['p/a//b', 'p/c d+é%']) {
        await page.goto(base + at(key));
        await page.locator('.lines').getByText(`value of ${key}`).waitFor();
        await edit(page, 'edited');
        await button(page, 'Save').click();
        await stored(key, 'edited');
        await button(page, 'Delete').click();
        await button(page, 'Delete key').click();
        await page.getByText('Select a key').waitFor();
        await stored(key, undefined);
      }
      assert.equal((await get('p/a/b')).value, 'value of p/a/b');
      await put('p/live', 1);
      await row(page, 'live').waitFor();
      await page.locator('#pages').getByRole('link', { name: 'Server' }).click();
      await page.getByRole('heading', { name: 'The server is healthy' }).waitFor();
      await page.locator('#who').click();
      await picture(page, 'console-account');
      for (const text of ['Guide', 'API description', 'Metrics']) {
        const address = await page.getByRole('link', { name: text }).evaluate((link) => link.href);
        assert.equal((await fetch(address)).status, 200, address);
      }
      await page.route((url) => url.pathname.endsWith('/cluster'), (route) => route.fulfill({ json: cluster() }));
      const advice = await page.getByRole('link', { name: 'What to do' }).evaluate((link) => link.href);
      assert.equal(advice, `${base}/ui/guide/operations.html#armazemworkerdown`);
      assert.equal((await fetch(advice)).status, 200);
    });
  },
};

await scenarios[name](...given);
console.log('ok', name);
