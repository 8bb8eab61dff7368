// Changes a hash in a table. Saving changes only the fields that were edited, and the key keeps its expiry.
import * as api from './api.js';
import { idOf, merge, pairsOf, plainText, shapeOf } from './collection.js';
import { conflictView, whatHappened } from './conflict.js';
import { expiryAgain } from './edit.js';
import { button, el, keyTitle, note, say } from './elements.js';
import { fieldHeads, memberText, membersBody } from './members.js';
import { session } from './session.js';
import { t } from './words.js';

/** @typedef {import('./collection.js').Member} Member */
/** @typedef {{key: string, type: string, version: string, written: number, expires: number | null}} Stored */
/** @typedef {{node: HTMLElement, field: () => Member}} Row */

const LINES_MAX = 8; // of a text field, before it scrolls
const LINE_CHARACTERS = 32; // about
const encoder = new TextEncoder();

/** A text field; for bytes that it would damage, only their look. */
function cell(/** @type {Uint8Array} */ bytes, /** @type {string} */ label) {
  const text = plainText(bytes);
  if (text === null) return { node: memberText(bytes), bytes: () => bytes };
  const rows = Math.min(LINES_MAX, Math.max(text.split('\n').length, Math.ceil(text.length / LINE_CHARACTERS)));
  const node = el('textarea.code', { rows, spellcheck: 'false', autocapitalize: 'off', 'aria-label': label });
  node.value = text;
  return { node, bytes: () => (node.value === text ? bytes : encoder.encode(node.value)) };
}

/** Why these fields are no hash; '' if they are one. */
function faultOf(/** @type {Member[]} */ fields) {
  if (fields.length === 0) return t('A hash needs at least one field. To remove all, delete the key.');
  const names = new Set();
  const twice = fields.find(({ name }) => names.size === names.add(idOf(name)).size);
  return twice ? t('The field {name} appears twice.', { name: plainText(twice.name) }) : '';
}

function conflictTable(/** @type {ReturnType<typeof merge>['conflicts']} */ conflicts) {
  const side = (/** @type {Uint8Array | undefined} */ bytes) =>
    el('td', bytes ? memberText(bytes) : el('span.quiet', t('removed')));
  const heads = [t('Field'), t('Stored now'), t('Yours')].map((text) => el('th', { scope: 'col' }, text));
  const rows = conflicts.map(({ name, theirs, mine }) =>
    el('tr', el('th', { scope: 'row' }, memberText(name)), side(theirs), side(mine)));
  return membersBody(el('table.members', el('thead', el('tr', heads)), el('tbody', rows)));
}

/**
 * @param {ReturnType<typeof import('./pane.js').valuePane>} pane
 * @param {Stored} value
 * @param {Member[]} first Its fields.
 */
export function editHashView(pane, value, first) {
  const { key } = value;
  let known = value; // the newest that was seen of the key
  let base = first; // the stored fields that the table is based on
  let exists = true;
  /** @type {Row[]} */
  let rows = [];
  let typed = false;
  let saving = false;

  const body = el('tbody', { oninput: edited });
  const verdict = el('p.verdict', { role: 'status', 'data-state': 'bad' });
  const save = button('.main', t('Save'), store, { 'aria-keyshortcuts': 'Control+S' });
  const adder = button('', t('Add a field'), addField);
  const fields = () => rows.map((row) => row.field());
  const connection = () => { save.disabled = verdict.textContent !== '' || saving || !session.connected; };
  const nodes = [
    pane.head(keyTitle(key), button('', t('Cancel'), () => pane.open(key)), save),
    el('div.body', el('table.members.edited',
      el('thead', el('tr', fieldHeads(), el('th', { scope: 'col' }, el('span.unseen', t('Remove'))))), body),
    el('p.adds', adder)),
    verdict,
  ];

  function edited() {
    typed = true;
    verdict.textContent = faultOf(fields());
    connection();
  }

  function addRow(/** @type {Member} */ field) {
    const called = { name: plainText(field.name) ?? '…' };
    const [name, content] = [cell(field.name, t('Field')), cell(field.value, t('Value of {name}', called).trim())];
    const remove = button('.plain', t('Remove'), () => {
      rows = rows.filter((other) => other !== row);
      row.node.remove();
      adder.focus({ preventScroll: true });
      edited();
    }, { 'aria-label': t('Remove {name}', called).trim() });
    /** @type {Row} */
    const row = {
      node: el('tr', el('td', name.node), el('td', content.node), el('td', remove)),
      field: () => ({ name: name.bytes(), value: content.bytes() }),
    };
    rows.push(row);
    body.append(row.node);
    return name.node;
  }

  function addField() {
    addRow({ name: new Uint8Array(), value: new Uint8Array() }).focus();
    edited();
  }

  function fill(/** @type {Member[]} */ all) {
    rows = [];
    body.replaceChildren();
    all.forEach(addRow);
  }

  async function store() {
    saving = true;
    connection();
    try {
      await api.untilUndisturbed(tryToStore);
    } catch (failure) {
      pane.trouble(failure);
    }
    saving = false;
    connection();
  }

  /** Applies the edited fields to what is stored now. False if the key changes in between. */
  async function tryToStore() {
    const theirs = await api.read(known, true);
    const stored = theirs && shapeOf(theirs.type) === 'hash' ? theirs.members : null;
    if (theirs && !stored) {
      const why = t('It is no longer a hash, or too large to edit here. Your fields are not saved.');
      pane.remark(note('warn', 'alert', t('This key has changed'), why));
      return true;
    }
    known = theirs ?? known;
    if (!stored && exists) {
      const gone = el('div.body', el('p.cut', t('Saving creates it again.')));
      choose(whatHappened(null, known.expires), gone, () => { exists = false; });
      return true;
    }
    const merged = stored ? merge(exists ? base : [], fields(), stored) : { fields: fields(), conflicts: [] };
    if (merged.conflicts.length > 0) {
      choose(whatHappened(theirs), conflictTable(merged.conflicts), () => {
        [base, exists] = [stored, true];
        fill(merged.fields);
      });
      return true;
    }
    const over = theirs ? { version: theirs.version } : { version: null, expires: expiryAgain(known) };
    if (!await api.replaceHash(key, pairsOf(merged.fields), over)) return false;
    say(t('Saved'));
    await pane.open(key);
    return true;
  }

  /** `accept` takes note of what the user has now seen. */
  function choose(/** @type {string} */ title, /** @type {HTMLElement} */ content, /** @type {() => void} */ accept) {
    const keepEditing = () => {
      accept();
      pane.put(view);
    };
    conflictView(pane, { key, title, nodes: [content], keepEditing, save: store });
  }

  function onkey(/** @type {KeyboardEvent} */ event) {
    if (!(event.ctrlKey || event.metaKey) || event.key !== 's') return;
    event.preventDefault();
    if (!save.disabled) store();
  }

  const view = { nodes, connection, onkey, dirty: () => typed };
  fill(first);
  pane.put(view);
  connection();
  body.querySelector('textarea')?.focus({ preventScroll: true });
}
