// The folders of the store, for prefixes that end with '/' or ':'.
import * as api from './api.js';
import { el, icon, patch, withSigns } from './elements.js';
import { databaseOf, foldersBelow, foldersOf } from './folders.js';
import { compareKeys, padded } from './listing.js';
import { t } from './words.js';

const PEEKED = 50; // folders of which it is found out whether they have folders
const RENEW_MS = 30_000; // the watch sees only the prefix of the list
const DOUBTED_MS = 3000; // after keys went, whose folder may be empty now

/** Databases come last. Numbers are in the order of their values. */
const inOrder = (folders) => folders.map((folder) => ({ folder, database: databaseOf(folder) ?? 0, text: padded(folder) }))
  .sort((a, b) => a.database - b.database || compareKeys(a.text, b.text)).map(({ folder }) => folder);

const nameOf = (folder, parent) =>
  (databaseOf(folder) ? t('Database {n}', { n: databaseOf(folder) }) : folder.slice(parent.length));

export function folderTree(page, roots) {
  const known = new Map(); // prefix → {folders, next} once it was opened
  const plain = new Set(); // folders that seem to have none: they are drawn without an arrow
  const open = new Set(roots.length === 1 ? roots : []);
  const list = el('ul', { role: 'tree', 'aria-label': t('Folders') });
  const node = el('nav.tree', { 'aria-label': t('Folders') }, list);
  let rows = [];
  let renewed = performance.now();
  let renewing = false;
  let doubted = false;
  let pressed = null; // the row where the pointer went down

  /** Asks for the folders of a prefix, or for more of them. */
  async function load(prefix) {
    const found = known.get(prefix) ?? { folders: [], next: null };
    known.set(prefix, found);
    try {
      const { folders, next } = await api.folders(prefix, found.next);
      found.folders = inOrder([...new Set([...found.folders, ...folders])]);
      found.whole = !found.next && !next; // the first page has all
      found.next = next;
    } catch {
      known.delete(prefix); // the list beside it tells why
    }
    draw();
    peek(found.folders.filter((folder) => !known.has(folder) && !plain.has(folder)).slice(0, PEEKED));
  }

  /** Asks again for the folders that are shown. Not where there are more than a page: that may be costly. */
  async function renew() {
    if (renewing) { doubted = true; return; }
    [renewing, doubted] = [true, false];
    for (const { prefix } of visible().filter((row) => row.open)) {
      const found = known.get(prefix);
      if (!found?.whole) continue;
      const { folders, next } = await api.folders(prefix).catch(() => found);
      if (next || JSON.stringify(inOrder(folders)) === JSON.stringify(found.folders)) continue;
      found.folders = inOrder(folders);
      draw();
      peek(folders.filter((folder) => !known.has(folder) && !plain.has(folder)).slice(0, PEEKED));
    }
    [renewing, renewed] = [false, performance.now()];
  }

  async function peek(folders) {
    for (const folder of folders) {
      if (!await api.hasFolders(folder).catch(() => true)) plain.add(folder);
    }
    draw();
  }

  function visible() {
    const found = [];
    const walk = (prefix, name, level) => {
      const { folders = [], next = null } = known.get(prefix) ?? {};
      const leaf = folders.length === 0 && !next && (known.has(prefix) || plain.has(prefix));
      found.push({ prefix, name, level, leaf, open: open.has(prefix) });
      if (!open.has(prefix)) return;
      for (const folder of folders) walk(folder, nameOf(folder, prefix), level + 1);
      if (next) found.push({ prefix, name: t('More…'), level: level + 1, leaf: true, more: true });
    };
    for (const root of roots) walk(root, nameOf(root, '') || t('All keys'), 1);
    return found;
  }

  function draw() {
    const { prefix } = page.place;
    rows = visible();
    const here = rows.findLast((row) => !row.more && prefix.startsWith(row.prefix));
    const focused = [...list.children].indexOf(document.activeElement);
    const fresh = list.cloneNode();
    fresh.append(...rows.map((row) => drawRow(row, row === here)));
    patch(list, fresh); // a new element would lose a click that has begun
    (list.querySelector('[aria-selected=true]') ?? list.firstChild)?.setAttribute('tabindex', 0);
    if (focused >= 0) (list.children[focused] ?? list.lastChild).focus();
  }

  function drawRow(row, selected) {
    const made = el('li', {
      role: 'treeitem', tabindex: -1, 'aria-level': row.level, 'aria-selected': String(selected),
      ...(!row.leaf && { 'aria-expanded': String(row.open) }),
    }, el('span.twist', !row.leaf && icon('chevron')), el('span.name', withSigns(row.name)));
    made.style.setProperty('--level', row.level);
    return made;
  }

  function unfold(prefix) {
    open.add(prefix);
    if (!known.has(prefix)) load(prefix);
  }

  function toggle(row) {
    if (row.leaf) return;
    if (row.open) open.delete(row.prefix); else unfold(row.prefix);
    if (!row.open) renew();
    draw();
  }

  function choose(row) {
    if (row.more) { load(row.prefix); return; }
    unfold(row.prefix);
    renew();
    node.classList.remove('shown');
    page.go({ prefix: row.prefix, key: null }, { step: true });
    draw();
  }

  // A folder that appears during a click moves the rows. Clicks of assistive software have no pointer, and no count.
  const rowAt = (event) => rows[[...list.children].indexOf(event.target.closest('li'))];
  node.onpointerdown = (event) => { pressed = rowAt(event); };
  node.onclick = (event) => {
    const row = rowAt(event) && ((event.detail > 0 && pressed) || rowAt(event));
    pressed = null;
    if (!row) return;
    if (event.target.closest('.twist')) toggle(row); else choose(row);
  };

  list.onkeydown = (event) => {
    const at = [...list.children].indexOf(event.target.closest('li'));
    const row = rows[at];
    const focus = (index) => list.children[Math.max(0, Math.min(rows.length - 1, index))].focus();
    const parent = rows.findLastIndex((one, i) => i < at && one.level < row.level);
    const actions = {
      ArrowDown: () => focus(at + 1),
      ArrowUp: () => focus(at - 1),
      Home: () => focus(0),
      End: () => focus(rows.length - 1),
      ArrowRight: () => (row.open ? focus(at + 1) : toggle(row)),
      ArrowLeft: () => (row.open && !row.leaf ? toggle(row) : focus(parent)),
      Enter: () => choose(row),
      ' ': () => choose(row),
    };
    if (!actions[event.key]) return;
    event.preventDefault();
    actions[event.key]();
  };

  return {
    node,
    /** Opens the folders that lead to the prefix. */
    show() {
      const { prefix } = page.place;
      const root = roots.find((one) => prefix.startsWith(one)) ?? roots[0];
      if (root === undefined) return;
      unfold(root);
      for (const folder of foldersOf(prefix)) if (folder.length > root.length) unfold(folder);
      draw();
    },
    /** A new key may be in a new folder. */
    added(key) {
      const folders = foldersOf(key);
      let grown = folders.slice(0, -1).filter((folder) => plain.delete(folder)).length > 0;
      for (const [prefix, found] of known) {
        const [folder] = foldersBelow(prefix, [key]);
        if (!folder || found.folders.includes(folder)) continue;
        found.folders = inOrder([...found.folders, folder]);
        grown = true;
      }
      if (grown) draw();
      if (grown && renewing) doubted = true; // the answer may be older than this key
    },
    doubt() { doubted = true; },
    tick() {
      for (const { prefix } of rows.filter((row) => row.open)) if (!known.has(prefix)) load(prefix); // It has failed.
      if (!renewing && performance.now() - renewed > (doubted ? DOUBTED_MS : RENEW_MS)) renew();
    },
    /** Asks again for the folders of a prefix, after its keys were deleted. */
    forget(prefix) {
      known.delete(prefix);
      if (open.has(prefix)) load(prefix);
    },
  };
}
