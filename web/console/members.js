// How a collection looks: a set as a list, the other types as a table.
import { escaped, plainText, shapeOf } from './collection.js';
import { el } from './elements.js';
import { clock, day, flat, number, sizeOf, timeIn } from './format.js';
import { formatJson, jsonFault } from './json.js';
import { paint } from './look.js';
import { t } from './words.js';

/** @typedef {import('./collection.js').Member} Member */

const TEXT_MAX = 4000; // characters of one that are shown
const BINARY_MAX = 200; // bytes
const ENTRY_FIELDS_MAX = 50;
const FORMATTED_MAX = 16_000; // Longer JSON in a field is shown as text.
const FORMATTED_ROOM = 40; // An object of fewer characters stays on one line.

/** The size of a value as a measure. That of a large collection is not known, so its members are counted. */
export const extentOf = (/** @type {{size: number, count: number | null, type: string}} */ { size, count, type }) =>
  (size === 0 && count ? [number(count), shapeOf(type)] : sizeOf(size));

/** Text as it is; other bytes with escapes, and marked. */
export function memberText(/** @type {Uint8Array} */ bytes) {
  const text = plainText(bytes);
  const size = flat(sizeOf(bytes.length));
  if (text === '') return el('span.quiet', t('empty'));
  if (text !== null) return el('span', text.slice(0, TEXT_MAX), text.length > TEXT_MAX && el('small', `… ${size}`));
  return el('span.binary', escaped(bytes.subarray(0, BINARY_MAX)), bytes.length > BINARY_MAX && '…',
    el('small', t('binary, {size}', { size })));
}

/** The line breaks after each \n are only drawn, so a stack trace is legible and a copy is still JSON. */
function fieldText(/** @type {Uint8Array} */ bytes) {
  const text = bytes.length <= FORMATTED_MAX ? plainText(bytes) : null;
  if (text === null || !/^[{[]/.test(text) || jsonFault(text)) return memberText(bytes);
  const made = el('span.json', paint(formatJson(text, FORMATTED_ROOM)));
  for (const string of made.querySelectorAll('.string')) {
    const parts = String(string.textContent).split(/(\\.)/);
    string.replaceChildren(...parts.map((part) => (part === '\\n' ? el('span.line-end', part) : part)));
  }
  return made;
}

const heads = (/** @type {string[]} */ ...names) => names.map((name) => el('th', { scope: 'col' }, name));
export const fieldHeads = () => heads(t('Field'), t('Value'));

/** A score or an id, with the time that it may stand for. */
const dated = (/** @type {string} */ text, /** @type {number | null} */ time) =>
  [text, time !== null && el('time', { datetime: new Date(time).toISOString() }, `${day(time)}, ${clock(time)}`)];

/** The id of an entry begins with its milliseconds, unless a client has chosen it. */
function datedId(/** @type {string} */ id) {
  const time = Number.parseInt(id, 10);
  return dated(id, time >= Date.UTC(2010, 0) && time < Date.UTC(2040, 0) ? time : null);
}

function entryRow(/** @type {Member} */ { name: id, fields = [] }) {
  const shown = fields.slice(0, ENTRY_FIELDS_MAX);
  const lines = shown.map(({ name, value }) => el('div', el('b', memberText(name)), ' ', memberText(value)));
  const rest = fields.length > shown.length && el('small', t('… {n} fields', { n: number(fields.length) }));
  return el('tr', el('th', { scope: 'row' }, datedId(plainText(id) ?? '')), el('td', lines, rest));
}

/**
 * @param {Member[]} members
 * @param {import('./collection.js').Shape} shape
 * @param {(place: number) => number} indexOf The index in the whole list.
 */
export function membersTable(members, shape, indexOf = (place) => place) {
  if (shape === 'set') return el('ul.members', members.map(({ name }) => el('li', memberText(name))));
  const table = (/** @type {unknown} */ titles, /** @type {unknown} */ rows) =>
    el(`table.members.of-${shape}`, el('thead', el('tr', titles)), el('tbody', rows));
  if (shape === 'stream') return table(heads(t('Entry'), t('Fields')), members.map(entryRow));
  const row = (/** @type {unknown} */ head, /** @type {Uint8Array} */ content) =>
    el('tr', el('th', { scope: 'row' }, head), el('td', fieldText(content)));
  const rows = members.map(({ name, value, score }, place) =>
    (shape === 'hash' ? row(memberText(name), value)
      : row(score ? dated(score, timeIn(Number(score))) : number(indexOf(place)), name)));
  const titles = { hash: fieldHeads(), list: heads(t('Index'), t('Value')), zset: heads(t('Score'), t('Member')) };
  return table(titles[shape], rows);
}

export const membersBody = (/** @type {unknown} */ content) =>
  el('div.body', { tabindex: 0, role: 'group', 'aria-label': t('Value') }, content);
