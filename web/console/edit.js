// Changes a text value, and compares it with what others stored meanwhile.
import * as api from './api.js';
import { shapeOf } from './collection.js';
import { conflictView, whatHappened } from './conflict.js';
import { button, el, keyTitle, mark, note, present, say } from './elements.js';
import { DAY, HOUR, flat, spanOf } from './format.js';
import { jsonFault } from './json.js';
import { hexLines, inUtf8, isJson, legible, paint, shortType, storable, textOf } from './look.js';
import { extentOf, membersTable } from './members.js';
import { session } from './session.js';
import { t } from './words.js';

export const LIVES = [['1 hour', HOUR], ['1 day', DAY], ['7 days', 7 * DAY], ['30 days', 30 * DAY]];
const encoder = new TextEncoder();
const COMPARED_MAX = 16_000_000; // pairs of lines; each takes two bytes

export const expiryText = (expires) =>
  (expires ? t('in {time}', { time: flat(spanOf(expires - api.now())) }) : t('never'));

/** When a key that is created again expires: as it would have. If that time has passed, it lives as long as before. */
export const expiryAgain = ({ written, expires }) =>
  (expires && expires <= api.now() ? api.now() + Math.max(0, expires - written) : expires);

/**
 * A choice of when a key expires: {node, expires(), chosen(), keep(kept)}. Until one has chosen something else, the key
 * keeps its expiry. `kept()` says which that is now.
 */
export function lifeChoice(first = null) {
  const node = el('select', { 'aria-label': t('Expires') });
  let kept;
  const chosen = () => node.selectedIndex > 0;

  function keep(next) {
    const wanted = chosen() ? node.value : null;
    kept = next;
    node.replaceChildren(...present([
      kept() && el('option', { value: 'keep' }, t('Keep ({time})', { time: flat(spanOf(kept() - api.now())) })),
      el('option', { value: '' }, t('never')),
      LIVES.map(([name, span]) => el('option', { value: span }, t('in {time}', { time: t(name) })))]));
    if (wanted !== null) node.value = wanted;
  }

  keep(() => first);
  const expires = () => (node.value === 'keep' ? kept() : node.value ? api.now() + Number(node.value) : null);
  return { node, expires, chosen, keep };
}

/** A text field with line numbers, and below it whether the text is JSON. */
export function editor(text, type, oncheck) {
  const numbers = el('div.numbers');
  const wrong = el('div.wrong');
  const plain = { spellcheck: 'false', autocapitalize: 'off', wrap: 'off' };
  const field = el('textarea.code', { ...plain, 'aria-label': t('Value') });
  const verdict = el('p.verdict', { role: 'status' });
  const wayOut = el('p.way-out', t('Tab indents. To leave the editor, press Escape and then Tab.'));
  const gutter = el('div.gutter', { 'aria-hidden': 'true' }, wrong, numbers);
  const made = { node: el('div.editor', el('div.field', gutter, field), verdict, wayOut), field, type, check };
  let numbered = 0;
  let escaped = false; // The last key was Escape.
  field.value = text;

  function check() {
    const count = field.value.split('\n').length;
    const fault = isJson(made.type) ? jsonFault(field.value) : null;
    if (count !== numbered) numbers.textContent = Array.from({ length: count }, (_, i) => i + 1).join('\n');
    numbered = count;
    wrong.hidden = !fault;
    wrong.style.setProperty('--line', fault?.line);
    verdict.dataset.state = fault ? 'bad' : 'good';
    const said = fault ? t('Line {line}: {reason}', { line: fault.line, reason: t(fault.reason) }) : t('Valid JSON');
    if (!isJson(made.type)) verdict.replaceChildren();
    else if (verdict.textContent !== said) verdict.replaceChildren(mark(fault ? 'bad' : 'good'), said);
    oncheck(!fault);
  }

  field.oninput = check;
  field.onscroll = () => { gutter.scrollTop = field.scrollTop; };
  field.onkeydown = (event) => {
    const leaves = escaped || event.shiftKey || !field.value;
    escaped = event.key === 'Escape';
    if (event.key !== 'Tab' || leaves) return;
    event.preventDefault();
    field.setRangeText('  ', field.selectionStart, field.selectionEnd, 'end');
    check();
  };
  return made;
}

export function editView(pane, value, original) {
  const life = lifeChoice(value.expires);
  let known = value; // the newest that was seen of the key
  let deleted = false; // a delete was seen after that
  let unanswered = null; // the text of a write that may have been applied
  const id = api.newId(); // a repetition after a lost answer is the same write
  let base = value.version; // what the text is based on; null: the key does not exist
  let valid = true;
  let saving = false;
  let outdated = false; // others wrote meanwhile

  const save = button('.main', t('Save'), store, { 'aria-keyshortcuts': 'Control+S' });
  const connection = () => { save.disabled = !valid || saving || !session.connected; };
  const oncheck = (isValid) => { valid = isValid; connection(); };
  const edit = editor(legible(original, value.type, pane.node, true), value.type, oncheck);
  const start = edit.field.value; // A text field has changed the line ends.
  const facts = el('div.facts.edit',
    el('div', el('span.term', t('Type')), el('span.row', shortType(value.type))),
    el('label', el('span.term', t('Expires')), life.node));
  const dirty = () => edit.field.value !== start || life.chosen();
  const view = { changed, connection, dirty, onkey };

  function draw(note = null) {
    const cancel = button('', t('Cancel'), () => pane.open(value.key));
    const title = keyTitle(value.key);
    view.nodes = [pane.head(title, cancel, save), note, facts, edit.node];
    pane.put(view);
    edit.check();
    edit.field.focus({ preventScroll: true });
  }

  /** Others wrote while one types: says so at once. */
  function changed(change) {
    if (change.expired) return; // nobody has written; saving finds out that the key is gone
    if (saving || change.version <= (base ?? '') || !pane.shows(view)) return;
    outdated = true;
    if (!change.deleted) known = change;
    ({ deleted } = change);
    if (unanswered !== null && !deleted) return; // It may be our own write. Saving finds out.
    const next = change.deleted ? 'Saving creates it again.' : 'You can keep typing. Saving will show both versions.';
    pane.remark(note('warn', 'status', whatHappened(change.deleted ? null : change), t(next)));
  }

  async function store() {
    saving = true;
    connection();
    const text = edit.field.value === start ? original : storable(edit.field.value, original, value.type);
    try {
      if (outdated || !await write(text)) await compareWithStored(text);
    } catch (failure) {
      pane.trouble(failure);
    }
    saving = false;
    connection();
  }

  /** False if the key has another version than the text is based on. */
  async function write(text) {
    const { key } = value;
    const [bytes, type] = text === original ? [value.bytes, value.type] : [encoder.encode(text), inUtf8(value.type)];
    try {
      await api.write(key, bytes, { type, expires: life.expires(), version: base, id });
    } catch (failure) {
      if (failure.status === 412) return false;
      unanswered = text;
      throw failure;
    }
    say(t('Saved'));
    await pane.open(key);
    return true;
  }

  async function compareWithStored(text) {
    const entry = await api.find(value.key);
    const theirs = entry && await api.read(entry);
    const theirText = theirs && !shapeOf(theirs.type) ? textOf(theirs) : null;
    if (theirText === text && theirs.whole && (unanswered !== null || !life.chosen())) { // our own write, or the same
      await pane.open(value.key);
      return;
    }
    if (theirs?.whole && theirText !== null && theirText === unanswered) { // our own write, and more was typed since
      [base, outdated, unanswered] = [theirs.version, false, null];
      if (!await write(text)) await compareWithStored(text);
      return;
    }
    known = theirs ?? known;
    life.keep(theirs ? () => theirs.expires : () => expiryAgain(known));
    const keepEditing = () => {
      base = theirs?.version ?? null;
      outdated = false;
      draw();
    };
    const title = whatHappened(theirs, deleted ? null : known.expires);
    const nodes = [expiries(theirs, life.expires()), comparison(pane, value.type, theirs, theirText, text)];
    conflictView(pane, { key: value.key, title, nodes, keepEditing, save: store });
  }

  function onkey(event) {
    if (!(event.ctrlKey || event.metaKey) || event.key !== 's') return;
    event.preventDefault();
    if (!save.disabled) store();
  }

  draw();
  edit.field.setSelectionRange(0, 0);
}

const expiries = (theirs, expires) => (theirs?.expires || expires) && el('div.facts', el('dl',
  theirs && el('div', el('dt', t('The stored value expires')), el('dd', expiryText(theirs.expires))),
  el('div', el('dt', t('Yours will expire')), el('dd', expiryText(expires)))));

/** Both texts, line by line. A stored value that is no text stands above one's own. */
function comparison(pane, type, theirs, theirText, mine) {
  const linesOf = (text) => (text ? legible(text, type, pane.node, true).split('\n') : []);
  const lines = compare(linesOf(theirText), linesOf(mine));
  const whose = { theirs: t('Stored now'), mine: t('Yours') };
  const row = ([from, line], i) =>
    el(`div.${from}`, el('span.whose', lines[i - 1]?.[0] !== from && whose[from]), paint(line));
  const shape = theirs && shapeOf(theirs.type);
  const about = theirs && { type: shape ?? shortType(theirs.type), size: flat(extentOf(theirs)) };
  return el('div.body',
    theirs && (!theirText || !theirs.whole) && el('p.cut', t('Stored now: {type}, {size}.', about), ' ',
      !theirs.whole && t('It is too large to be shown whole.')),
    theirs?.members ? membersTable(theirs.members, shape) : theirs && !shape && theirText === null && hexLines(theirs.bytes),
    el('div.compare', { tabindex: 0, role: 'group', 'aria-label': t('Value') }, lines.map(row)));
}

/** The lines of both texts in order, [from, line], where from is 'both', 'theirs' or 'mine'. */
export function compare(theirs, mine) {
  let start = 0;
  while (start < Math.min(theirs.length, mine.length) && theirs[start] === mine[start]) start += 1;
  let end = 0;
  while (end < Math.min(theirs.length, mine.length) - start && theirs.at(-1 - end) === mine.at(-1 - end)) end += 1;
  const both = (lines) => lines.map((line) => ['both', line]);
  const differing = (lines) => lines.slice(start, lines.length - end);
  const middle = compareAll(differing(theirs), differing(mine));
  return [...both(mine.slice(0, start)), ...middle, ...both(mine.slice(mine.length - end))];
}

/** By the longest common subsequence. */
function compareAll(a, b) {
  if (a.length * b.length > COMPARED_MAX) {
    return [...a.map((line) => ['theirs', line]), ...b.map((line) => ['mine', line])];
  }
  const best = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i -= 1) {
    for (let j = b.length - 1; j >= 0; j -= 1) {
      best[i][j] = a[i] === b[j] ? best[i + 1][j + 1] + 1 : Math.max(best[i + 1][j], best[i][j + 1]);
    }
  }
  const found = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (i < a.length && a[i] === b[j]) {
      found.push(['both', a[i]]);
      i += 1;
      j += 1;
    } else if (j === b.length || (i < a.length && best[i + 1][j] >= best[i][j + 1])) {
      found.push(['theirs', a[i]]);
      i += 1;
    } else {
      found.push(['mine', b[j]]);
      j += 1;
    }
  }
  return found;
}
