// The page Keys: folders, the list of one prefix, and one value.
import { ask, button, el } from './elements.js';
import { folderOf, parentOf } from './folders.js';
import { keyList } from './list.js';
import { valuePane } from './pane.js';
import { address, allowed, readable } from './session.js';
import { folderTree } from './tree.js';
import { t } from './words.js';

/** `interrupted`: the `page` that one had to leave to sign in again. Its place and its unsaved text come back. */
export function keysPage(main, where, interrupted = null) {
  const roots = readable();
  const start = roots[0] ?? allowed('write')[0] ?? '';
  const page = interrupted ?? { place: { prefix: where.prefix ?? start, key: where.key, match: where.match, type: where.type } };
  const { place } = page;

  /** Moves to a prefix, a key, or both. `step`: the browser's Back leads here again. */
  async function go(next, { step = false } = {}) {
    const { prefix, key, match, type } = { ...place, ...('prefix' in next && { match: null }), ...next };
    const moved = prefix !== place.prefix || match !== place.match || type !== place.type;
    const changed = key !== place.key || page.value.busy();
    // Whoever looks for another prefix keeps the text that they are typing.
    const keeps = moved && key === null && page.value.dirty();
    if (changed && !keeps && page.value.dirty() && !await mayDiscard()) {
      window.history.replaceState(null, '', address('keys', place.prefix, place.key, place));
      page.list.mark();
      return;
    }
    Object.assign(place, { prefix, match, type, key: keeps ? place.key : key });
    window.history[step ? 'pushState' : 'replaceState'](null, '', address('keys', prefix, place.key, place));
    if (moved) {
      page.list.open();
      page.tree.show();
    }
    if (changed && !keeps) page.value.show(key);
    page.list.mark();
    arrange();
  }

  /** On a phone, the list and the value are two screens. */
  function arrange() {
    root.dataset.open = place.key || page.value.busy() ? 'value' : 'list';
  }

  function focusValue() {
    page.value.node.querySelector('h2')?.focus();
  }

  /** Shows a key that is new, or that somebody just asked for. */
  async function created(key) {
    const folder = folderOf(key);
    page.value.forget();
    await go({ prefix: key.startsWith(place.prefix) ? place.prefix : folder, key, type: null }, { step: true });
    page.tree.added(key);
  }

  function deleted(prefix) {
    const parent = parentOf(prefix);
    page.tree.forget(parent);
    go({ prefix: parent.startsWith(start) ? parent : start, key: null });
  }

  Object.assign(page, { go, focusValue, arrange, created, deleted });
  page.tree = folderTree(page, roots);
  page.list = keyList(page);
  page.value ??= valuePane(page);
  const root = el('div.keys', page.tree.node, page.list.node, page.value.node);
  main.append(el('h1.unseen', t('Keys')), root);
  page.tree.show();
  page.list.open();
  if (interrupted) {
    window.history.replaceState(null, '', address('keys', place.prefix, place.key, place));
    page.value.resume();
  } else page.value.show(place.key);
  arrange();

  root.onpointerdown = (event) => {
    if (!event.target.closest('.tree, .folders')) page.tree.node.classList.remove('shown');
  };
  const shortcuts = (event) => {
    if (event.key === 'Escape') page.tree.node.classList.remove('shown');
    const typing = event.target.closest('input, textarea, select, dialog, .account');
    if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
    const action = {
      '/': page.list.search, n: page.value.create, e: page.value.edit, Delete: page.value.remove,
    }[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  };
  document.addEventListener('keydown', shortcuts);

  return {
    page,
    update: (to) => go({ prefix: to.prefix ?? start, key: to.key, match: to.match, type: to.type }),
    mayLeave: async () => !page.value.dirty() || mayDiscard(),
    dirty: () => page.value.dirty(),
    connection() { page.list.connection(); page.value.connection(); },
    tick() { page.list.tick(); page.value.tick(); page.tree.tick(); },
    leave() {
      page.list.leave();
      document.removeEventListener('keydown', shortcuts);
    },
  };
}

async function mayDiscard() {
  let discard = false;
  await ask(t('Discard your changes?'), (close) => el('form', { method: 'dialog', onsubmit: () => { discard = true; } },
    el('h2', t('Discard your changes?')),
    el('p.quiet', t('The text that you typed is not saved.')),
    el('p.buttons', button('', t('Keep editing'), close, { autofocus: true }),
      el('button.danger', { type: 'submit' }, t('Discard')))));
  return discard;
}
