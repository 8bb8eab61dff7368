// How a collection looks: a hash as a table, a set as a list.
import { escaped, plainText } from './collection.js';
import { el } from './elements.js';
import { flat, number, sizeOf } from './format.js';
import { t } from './words.js';

/** @typedef {import('./collection.js').Member} Member */

export const MEMBERS_MAX = 1000; // that are shown
const TEXT_MAX = 4000; // characters of one that are shown
const BINARY_MAX = 200; // bytes

/** Text as it is; other bytes with escapes, and marked. */
export function memberText(/** @type {Uint8Array} */ bytes) {
  const text = plainText(bytes);
  const size = flat(sizeOf(bytes.length));
  if (text === '') return el('span.quiet', t('empty'));
  if (text !== null) return el('span', text.slice(0, TEXT_MAX), text.length > TEXT_MAX && el('small', `… ${size}`));
  return el('span.binary', escaped(bytes.subarray(0, BINARY_MAX)), bytes.length > BINARY_MAX && '…',
    el('small', t('binary, {size}', { size })));
}

export const fieldHeads = () => [t('Field'), t('Value')].map((name) => el('th', { scope: 'col' }, name));

/**
 * @param {Member[]} members
 * @param {import('./collection.js').Shape} shape
 */
export function membersBody(members, shape) {
  const shown = members.slice(0, MEMBERS_MAX);
  const counts = { part: number(shown.length), size: number(members.length) };
  const content = shape === 'set' ? el('ul.members', shown.map(({ name }) => el('li', memberText(name))))
    : el('table.members', el('thead', el('tr', fieldHeads())), el('tbody', shown.map(({ name, value }) =>
      el('tr', el('th', { scope: 'row' }, memberText(name)), el('td', memberText(value))))));
  return el('div.body', { tabindex: 0, role: 'group', 'aria-label': t('Value') },
    shown.length < members.length && el('p.cut', t('First {part} of {size}.', counts)), content);
}
