// The dialog 'Delete all': counts, asks, and deletes in steps that can be stopped and continued.
// Keys that were written after the count stay, unless one asks for them, too.
import * as api from './api.js';
import { ask, button, code, el, say } from './elements.js';
import { flat, number, sizeOf } from './format.js';
import { reasonOf } from './session.js';
import { rich, t } from './words.js';

/**
 * @param {{deleted(prefix: string): void}} page
 * @param {string} prefix
 */
export async function deletePrefix(page, prefix) {
  const typeable = prefix.replace(/\p{Co}/gu, '') || prefix; // no keyboard has the marks of databases and binary names
  const text = el('p', { role: 'status' });
  const input = el('input.code', { type: 'text', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
  const confirm = el('label.confirm', { hidden: true },
    el('span', rich('Type {prefix} to confirm', { prefix: code(typeable) })), input);
  const bar = el('progress', { hidden: true, value: 0, 'aria-label': t('Deleted') });
  const go = el('button.danger', { disabled: true }, t('Delete'));
  const cancel = button('', t('Cancel'), () => close());
  let close = () => {};
  let all = 0;
  let newest = ''; // the highest version that was counted
  let done = 0;
  let kept = 0; // keys that are newer
  /** @type {any} The server's cursor: where the next step goes on. */
  let next = null;
  let step = deleteCounted;
  let running = true;

  async function count() {
    let [after, size] = [null, 0];
    do {
      const found = await api.list(prefix, after);
      if (!running) return;
      for (const entry of found.entries) {
        size += entry.size;
        if (entry.version > newest) newest = entry.version;
      }
      all += found.entries.length;
      after = found.next;
      text.textContent = t('Counting… {n} keys so far', { n: number(all) });
    } while (after);
    text.textContent = t('{n} keys, {size}. This cannot be undone.', { n: number(all), size: flat(sizeOf(size)) });
    go.textContent = t(all === 1 ? 'Delete {n} key' : 'Delete {n} keys', { n: number(all) });
    bar.max = all;
    confirm.hidden = false;
    input.focus();
  }

  async function deleteCounted() {
    const found = await api.list(prefix, next);
    const counted = found.entries.filter((/** @type {{version: string}} */ entry) => entry.version <= newest);
    const { deleted, changed } = await api.removeEach(counted);
    done += deleted;
    kept += found.entries.length - counted.length + changed;
    next = found.next;
  }

  async function deleteAny() {
    const result = await api.removeAll(prefix, next);
    done += result.deleted;
    next = result.next;
  }

  async function run() {
    running = true;
    [confirm.hidden, bar.hidden, go.hidden] = [true, false, true];
    cancel.textContent = t('Stop');
    cancel.onclick = () => { running = false; };
    do {
      await step();
      bar.value = done;
      text.textContent = t('Deleted {done} of {n}', { done: number(done), n: number(Math.max(all, done)) });
    } while (next && running);
    if (next) stopped(t('Stopped. {n} keys are left.', { n: number(Math.max(0, all - done)) }));
    else if (kept) offerNewer();
    else {
      close();
      say(t('{n} keys deleted', { n: number(done) }));
    }
  }

  function offerNewer() {
    const figures = { done: number(done), n: number(kept) };
    stopped(t('Deleted: {done}. Kept, because they were written after the count: {n}.', figures));
    go.textContent = t('Delete these, too');
    [step, all, kept] = [deleteAny, done + kept, 0];
    cancel.focus();
  }

  /** @param {string} why */
  function stopped(why) {
    text.textContent = why;
    go.hidden = false;
    go.textContent = t('Continue');
    cancel.textContent = t('Close');
    cancel.onclick = () => close();
  }

  /** @param {unknown} failure */
  const why = (failure) => reasonOf(failure).detail || reasonOf(failure).title;

  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    run().catch((failure) => stopped(why(failure)));
  }

  input.oninput = () => { go.disabled = input.value !== typeable; };
  count().catch((failure) => { text.textContent = why(failure); });
  await ask(t('Delete every key that begins with {prefix}?', { prefix }), (/** @type {() => void} */ closeDialog) => {
    close = closeDialog;
    const title = el('h2', rich('Delete every key that begins with {prefix}?', { prefix: code(prefix) }));
    return el('form', { onsubmit }, title, text, confirm, bar, el('p.buttons', cancel, go));
  });
  running = false;
  if (done) page.deleted(prefix);
}
