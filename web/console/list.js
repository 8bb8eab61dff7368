// The keys that begin with a prefix. Only the rows in view are elements.
import * as api from './api.js';
import { SEARCHED_MAX, SHAPES, shapeOf } from './collection.js';
import { deletePrefix } from './delete_all.js';
import { button, code, el, icon, keyText, mark, measure, patch } from './elements.js';
import { folderOf } from './folders.js';
import { number, sizeOf, spanOf } from './format.js';
import { Listing } from './listing.js';
import { literalBeginning, matches } from './pattern.js';
import { can, readable, readableText, reasonOf, session } from './session.js';
import { rich, t } from './words.js';

const COLUMNS = [['key', 'Key'], ['type', 'Type'], ['size', 'Length'], ['age', 'Age'], ['expires', 'Expires']];
const TYPING_MS = 60; // from the last keystroke to the request
const GATHER_MS = 100; // changes are drawn together
const RETRY_MS = 2000; // after a page that did not come
const FRESH_MS = 2400; // as long as the animation in console.css
const AHEAD = 50; // rows before the end, when the next page is asked for
const MARGIN = 6; // rows drawn above and below those in view

const typeOf = (entry) => shapeOf(entry.type) ?? 'string';
const passes = (filter, entry) => !filter
  || ((!filter.type || filter.type === typeOf(entry)) && (!filter.match || matches(filter.match, entry.key)));
const listPage = (prefix, filter, after = null) => (filter ? api.search(prefix, filter, after) : api.list(prefix, after));

/** Members of a collection, bytes of a string. */
function lengthOf(entry) {
  if (!shapeOf(entry.type)) return sizeOf(entry.size);
  return [entry.count === null ? '' : number(entry.count), ''];
}

export function keyList(page) {
  let listing = new Listing('', { entries: [], next: null });
  let problem = null;
  let counted = null; // {count, done} once somebody asked for it
  let live = true;
  let opening = false; // the first page is on its way
  let loading = false; // another one is
  let opened = Promise.resolve(); // the first page has come
  let counting = false; // the lengths of collections are
  let searchedMax = SEARCHED_MAX;
  let watching = null;
  let hovering = false;
  const shown = new Map(); // key → its row
  const fresh = new Map(); // key → when it changed
  const changes = [];
  let rowIds = 0;

  // ---- Elements

  const input = el('input.code', {
    type: 'text', name: 'prefix', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off',
    placeholder: t('Prefix or *pattern*'), 'aria-label': t('Keys that begin with'), 'aria-keyshortcuts': '/',
  });
  const types = el('select', { 'aria-label': t('Filter by type') }, el('option', { value: '' }, t('All types')),
    ['string', ...SHAPES].map((name) => el('option', name)));
  types.onchange = () => page.go({ ...typed(), type: types.value || null, key: null }, { step: true });
  const head = el('div.head', { role: 'row' });
  const body = el('div.rows', { role: 'rowgroup' });
  const grid = el('div.grid', { role: 'grid', tabindex: 0, 'aria-label': t('Keys') },
    el('div.headgroup', { role: 'rowgroup' }, head), body);
  const empty = el('div.empty', { hidden: true });
  const foot = el('footer');
  const tools = el('div.tools');
  const folders = button('.bare.folders', icon('folder'), () => page.tree.node.classList.toggle('shown'),
    { 'aria-label': t('Folders'), title: t('Folders') });
  const node = el('section.list', { 'aria-label': t('Keys') },
    el('div.top', folders, el('div.find', input, el('kbd', { 'aria-hidden': 'true' }, '/')), types, tools),
    grid, empty, foot);
  const rowHeight = () => Number.parseFloat(getComputedStyle(node).getPropertyValue('--row'));

  // ---- Loading

  function open() {
    opened = loadFirst();
  }

  /** The old list stays until the new one is there, so nothing flickers. */
  async function loadFirst() {
    const { prefix, match, type } = page.place;
    const filter = match || type ? { match, type } : null;
    if (document.activeElement !== input) input.value = match ?? prefix;
    types.value = type ?? '';
    watching?.stop();
    applyChanges();
    opening = true;
    drawFoot();
    if (!can('read', prefix)) { replace(prefix, { entries: [], next: null }); return; }
    const mine = api.watch(prefix, {
      onchange: (change) => { if (watching === mine) gather(change); },
      onreset: () => { if (watching === mine) open(); },
      onstate: (state) => { if (watching === mine) { live = state; drawFoot(); } },
    });
    watching = mine;
    await mine.opened;
    if (watching !== mine) return;
    try {
      const first = await listPage(prefix, filter);
      if (watching === mine) replace(prefix, first, null, filter);
    } catch (failure) {
      if (watching === mine) replace(prefix, { entries: [], next: null }, failure);
    }
  }

  function replace(prefix, first, failure = null, filter = null) {
    const same = listing.prefix === prefix && !failure;
    const { by, down } = listing.sort;
    listing = new Listing(prefix, first, filter);
    searchedMax = SEARCHED_MAX;
    if (same) listing.sortBy(by, down); else grid.scrollTop = 0;
    problem = failure;
    counted = null;
    opening = false;
    drawAll();
    applyChanges();
  }

  async function loadMore() {
    if (loading || listing.complete || listing.examined >= searchedMax || !watching) return;
    loading = true;
    const mine = listing;
    const more = await listPage(mine.prefix, mine.filter, mine.next).catch(() => null);
    if (!more) await new Promise((done) => { setTimeout(done, RETRY_MS); });
    loading = false;
    if (more && mine === listing) listing.add(more);
    drawEmpty();
    drawRows();
    drawFoot();
    applyChanges();
  }

  /** A list has no count of a small collection, so it is asked for: for the rows in view, or for all to sort them. */
  async function loadLengths() {
    const sorts = listing.sortable && listing.sort.by === 'size';
    const entries = (sorts ? listing.entries : [...shown.values()].map((row) => row.entry))
      .filter((entry) => shapeOf(entry.type) && entry.count === null && !entry.counted);
    if (counting || !entries.length || !watching) return;
    counting = true;
    const found = await api.lengths(entries.map(({ key }) => key)).catch(() => null);
    found?.forEach(({ count = null }, i) => Object.assign(entries[i], { count, counted: true }));
    for (const row of shown.values()) row.querySelector('.c-size').replaceChildren(...measure(lengthOf(row.entry)));
    await new Promise((done) => { setTimeout(done, found ? GATHER_MS : RETRY_MS); });
    counting = false;
    if (sorts && !hovering) listing.arrange();
    drawRows();
  }

  // ---- Changes

  function gather(change) {
    if (changes.push(change) === 1) setTimeout(applyChanges, GATHER_MS);
  }

  /**
   * Waits for a page that is on its way: it may be older than the changes. Rows above the view come and go without
   * moving what one reads.
   */
  function applyChanges() {
    if (opening || loading || !changes.length) return;
    let above = 0;
    const first = Math.floor(grid.scrollTop / rowHeight());
    const top = first > 0 && listing.sorted?.[first];
    for (const change of changes.splice(0)) {
      page.value.changed(change);
      if (change.deleted) page.tree.doubt();
      const done = change.key.startsWith(listing.prefix)
        && listing.apply(passes(listing.filter, change) ? change : { ...change, deleted: true });
      if (!done) continue;
      if (!change.deleted) fresh.set(change.key, Date.now());
      if (done.grown > 0) page.tree.added(change.key);
      if (done.at < first) above += done.grown;
      if (counted?.done) counted.count += done.grown;
    }
    if (hovering && !listing.isSteady) listing.refresh(); else listing.arrange();
    if (listing.sorted) {
      const place = top && listing.isSteady ? listing.sorted.findIndex(({ key }) => key === top.key) : -1;
      above = place < 0 ? 0 : place - first;
    }
    if (above) grid.scrollTop += above * rowHeight();
    if (grid.hidden !== (listing.rows.length === 0)) drawEmpty();
    drawRows();
    drawFoot();
  }

  // ---- Drawing

  function drawAll() {
    drawTools();
    drawHead();
    shown.clear();
    body.replaceChildren();
    drawEmpty();
    drawRows();
    drawFoot();
  }

  function drawTools() {
    const disabled = !session.connected;
    tools.replaceChildren(...(can('write', page.place.prefix) ? [
      button('', [icon('plus'), el('span.wide', t('New key'))], () => page.value.create(),
        { disabled, 'aria-label': t('New key'), 'aria-keyshortcuts': 'n' }),
      button('.bare', icon('upload'), () => page.value.upload(),
        { disabled, 'aria-label': t('Upload'), title: t('Upload') }),
    ] : [el('span.quiet', can('read', page.place.prefix) && t('Read only'))]));
  }

  function drawHead() {
    const { by, down } = listing.sort;
    const title = (name) => (listing.sortable ? t('Sort by {column}', { column: t(name) })
      : t('To sort, choose a prefix with at most 1,000 keys'));
    head.replaceChildren(...COLUMNS.map(([id, name]) => {
      const chosen = by === id && listing.sortable;
      const sort = button('.bare', [t(name), chosen && icon(down ? 'descending' : 'ascending')], () => sortBy(id),
        { tabindex: -1, 'aria-disabled': String(!listing.sortable), title: title(name) });
      const order = chosen ? (down ? 'descending' : 'ascending') : 'none';
      return el('div', { role: 'columnheader', 'aria-sort': order }, sort);
    }));
  }

  function sortBy(id) {
    if (!listing.sortable) return;
    listing.sortBy(id, listing.sort.by === id && !listing.sort.down);
    grid.scrollTop = 0;
    drawAll();
  }

  function drawRows() {
    const { rows } = listing;
    const height = rowHeight();
    body.style.height = `${rows.length * height}px`;
    grid.setAttribute('aria-rowcount', listing.complete ? rows.length + 1 : -1);
    const first = Math.max(0, Math.floor(grid.scrollTop / height) - MARGIN);
    const end = Math.min(rows.length, Math.ceil((grid.scrollTop + grid.clientHeight) / height) + MARGIN);
    const keep = new Set();
    for (let i = first; i < end; i += 1) {
      const row = rowOf(rows[i]);
      row.style.transform = `translateY(${i * height}px)`;
      row.setAttribute('aria-rowindex', i + 2);
      keep.add(rows[i].key);
    }
    for (const [key, row] of shown) {
      if (keep.has(key)) continue;
      row.remove();
      shown.delete(key);
    }
    drawMark();
    loadLengths();
    if (end >= rows.length - AHEAD) loadMore();
  }

  /** A key keeps its row when it changes: a new one would lose a click that has begun. */
  function rowOf(entry) {
    const old = shown.get(entry.key);
    if (old?.entry.version === entry.version) return old;
    const row = drawRow(entry);
    if (!old) {
      body.append(row);
      shown.set(entry.key, row);
      return row;
    }
    old.classList.remove('fresh');
    old.getAnimations(); // applies the styles, so that the highlight begins again
    row.id = old.id;
    patch(old, row);
    old.entry = entry;
    return old;
  }

  function drawRow(entry) {
    const { prefix } = listing;
    const folder = folderOf(prefix).length;
    const row = el('div.row', { role: 'row', id: `row-${rowIds += 1}` },
      el('div.c-key', { role: 'gridcell', title: entry.key }, keyText(entry.key, folder, prefix.length - folder)),
      el('div.c-type', { role: 'gridcell' }, typeOf(entry)),
      el('div.c-size', { role: 'gridcell' }, measure(lengthOf(entry))),
      el('div.c-age', { role: 'gridcell' }, measure(spanOf(api.now() - entry.written))),
      el('div.c-expires', { role: 'gridcell' }, entry.expires ? measure(spanOf(entry.expires - api.now()))
        : [el('span.none', { 'aria-hidden': 'true' }, '–'), el('span.unseen', t('never'))]));
    row.entry = entry;
    row.onclick = () => {
      grid.focus({ preventScroll: true });
      page.go({ ...typed(), key: entry.key }, { step: true });
    };
    row.classList.toggle('fresh', Date.now() - (fresh.get(entry.key) ?? 0) < FRESH_MS);
    return row;
  }

  function drawMark() {
    for (const [key, row] of shown) row.setAttribute('aria-selected', String(key === page.place.key));
    const selected = shown.get(page.place.key);
    if (selected) grid.setAttribute('aria-activedescendant', selected.id);
    else grid.removeAttribute('aria-activedescendant');
  }

  function drawFoot() {
    const known = counted?.done || listing.complete;
    const n = counted?.count ?? listing.entries.length;
    const text = !known ? (counted ? 'counting: {n}' : 'first {n} keys') : n === 1 ? '{n} key' : '{n} keys';
    const { prefix, filter, examined } = listing;
    const searches = filter && !listing.complete;
    // It would also delete the keys that a filter hides.
    const deleteAll = prefix && !filter && listing.entries.length > 0 && can('delete', prefix)
      && button('.plain.quiet.last', t('Delete all…'), () => deletePrefix(page, prefix),
        { disabled: !session.connected || prefix !== page.place.prefix });
    const isLive = live && session.connected;
    // Each change draws this again. A new button would lose a click that has begun, and the focus.
    patch(foot, el('footer', { hidden: !can('read', prefix) },
      el('span.live', mark(isLive ? 'good' : 'bad'), t(isLive ? 'Live' : 'Live updates interrupted; retrying')),
      el('span.count', t(searches ? '{n} of {examined} keys so far' : text, { n: number(n), examined: number(examined) })),
      searches && examined >= searchedMax && button('.plain', t('Search further'), searchFurther),
      known || counted || filter ? '' : button('.plain', t('Count all'), countAll),
      deleteAll || ''));
  }

  function searchFurther() {
    searchedMax = listing.examined + SEARCHED_MAX;
    loadMore();
  }

  async function countAll() {
    const mine = listing;
    const total = { count: 0, done: false };
    counted = total;
    for (let next = null; !total.done && listing === mine;) {
      const step = await api.count(mine.prefix, next);
      total.count += step.count;
      total.done = step.next === null;
      next = step.next;
      if (counted === total) drawFoot();
    }
  }

  // ---- Nothing to show

  function drawEmpty() {
    const none = listing.rows.length === 0 && listing.complete;
    grid.hidden = none;
    empty.hidden = !none;
    if (none) empty.replaceChildren(...emptyText());
  }

  function emptyText() {
    const { prefix } = listing;
    const show = (classes, text, to) => button(classes, text, () => page.go({ prefix: to, key: null, type: null }, { step: true }));
    const create = (classes, text) => button(classes, text, () => page.value.create());
    if (!can('read', prefix) && can('write', prefix)) {
      return [el('h2', t('Write only')), el('p', t('This API key may store keys here, but not read them.'))];
    }
    if (!can('read', prefix)) {
      return [el('h2', rich('No access to {prefix}', { prefix: prefix ? code(prefix) : t('all keys') })),
        el('p', t('This API key may read {scopes}.', { scopes: readableText() })),
        el('p.buttons', readable().map((root) => show('', t('Show {prefix}', { prefix: root }), root)))];
    }
    if (problem) {
      const { title, detail } = reasonOf(problem);
      return [el('h2', title), el('p', detail), el('p.buttons', button('', t('Try again'), open))];
    }
    if (listing.filter) {
      return [el('h2', t('No key matches this filter')), el('p', t('A pattern must match the whole key, as in *emails*.')),
        el('p.buttons', show('.plain', t('Show all keys'), readable()[0]))];
    }
    if (!prefix) {
      return [el('h2', t('The store is empty')), el('p', t('Create the first key here, or from a terminal:')),
        el('pre.code', "armazem put hello 'Olá, mundo!'"),
        el('p.buttons', can('write') && create('.main', t('New key')))];
    }
    const anywhere = `*${prefix.replace(/[*?[\\]/g, '\\$&')}*`;
    const root = readable().find((one) => prefix.startsWith(one));
    const searchAnywhere = () => page.go({ prefix: root, match: anywhere, key: null }, { step: true });
    return [el('h2', rich('No key begins with {prefix}', { prefix: code(prefix) })),
      el('p', t('Keys are case-sensitive, and the prefix must match from the first character.')),
      el('p.buttons', button('', t('Search for {pattern}', { pattern: anywhere }), searchAnywhere),
        can('write', prefix) && create('', t('Create this key')),
        show('.plain', t('Show all keys'), readable()[0]))];
  }

  // ---- Keyboard and pointer

  function move(to) {
    const { rows } = listing;
    if (!rows.length) return;
    const i = Math.max(0, Math.min(rows.length - 1, to));
    const height = rowHeight();
    const room = grid.clientHeight - head.offsetHeight;
    grid.scrollTop = Math.min(i * height, Math.max(grid.scrollTop, (i + 1) * height - room));
    page.go({ key: rows[i].key });
    drawRows();
  }

  let typing = null;
  const search = () => {
    clearTimeout(typing);
    typing = setTimeout(() => page.go({ ...typed(), key: null }), TYPING_MS);
  };

  /** The prefix or the pattern, if somebody is still typing it. */
  function typed() {
    if (!typing) return {};
    clearTimeout(typing);
    typing = null;
    if (!input.value.includes('*')) return { prefix: input.value };
    const prefix = literalBeginning(input.value);
    const root = !can('read', prefix) && readable().find((one) => one.startsWith(prefix));
    return { prefix: root || prefix, match: input.value };
  }

  /** Opens the key that was typed, or else the first one. The list of the last search may still be shown. */
  async function enterList() {
    if (typing) await page.go({ ...typed(), key: null });
    for (let awaited = null; awaited !== opened;) await (awaited = opened);
    grid.focus();
    if (!page.place.key) move(listing.rows.findIndex(({ key }) => key === input.value));
  }

  input.oninput = search;
  input.onkeydown = (event) => {
    if (event.key === 'ArrowDown' || event.key === 'Enter') {
      event.preventDefault();
      enterList();
    }
    if (event.key === 'Escape') {
      input.value = '';
      search();
    }
  };
  grid.onscroll = () => requestAnimationFrame(drawRows);
  grid.onkeydown = (event) => {
    const at = listing.rows.findIndex((one) => one.key === page.place.key);
    const leap = Math.floor(grid.clientHeight / rowHeight()) - 2;
    const to = {
      ArrowDown: at + 1, ArrowUp: at - 1, PageDown: at + leap, PageUp: at - leap, Home: 0, End: listing.rows.length - 1,
    }[event.key];
    if (to !== undefined) {
      event.preventDefault();
      move(to);
    }
    if (event.key === 'Enter' && page.place.key) page.focusValue();
  };
  grid.onpointerenter = () => { hovering = true; };
  grid.onpointerleave = () => {
    hovering = false;
    if (!listing.sorted) return;
    listing.arrange();
    drawRows();
  };
  new ResizeObserver(drawRows).observe(grid);

  // ---- Every two seconds

  function tick() {
    const now = api.now();
    for (const [key, time] of fresh) if (Date.now() - time > FRESH_MS) fresh.delete(key);
    if (listing.dropExpired(now)) {
      page.tree.doubt();
      listing.arrange();
      drawEmpty();
      drawRows();
      drawFoot();
    }
    for (const row of shown.values()) {
      update(row.querySelector('.c-age'), now - row.entry.written);
      if (row.entry.expires) update(row.querySelector('.c-expires'), row.entry.expires - now);
    }
  }

  function update(cell, span) {
    const text = spanOf(span);
    if (cell.textContent !== text.join('')) cell.replaceChildren(...measure(text));
  }

  return {
    node, open, tick,
    mark: drawMark,
    find: (key) => listing.find(key),
    search() { input.focus(); input.select(); },
    connection() {
      drawTools();
      drawFoot();
      if (problem && session.connected) open();
    },
    leave() { watching?.stop(); watching = null; },
  };
}
