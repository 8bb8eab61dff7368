// The consumer groups of one stream, and the pending entries of one of them.
import * as api from './api.js';
import { bytesOf, idOf } from './collection.js';
import { button, el } from './elements.js';
import { flat, number, spanOf } from './format.js';
import { memberText } from './members.js';
import { t } from './words.js';

/** @typedef {import('./collection.js').JsonText} JsonText */
/** @typedef {{group: JsonText, consumers: number, pending: number, lag: number | null}} Group */
/** @typedef {{id: string, consumer: JsonText, delivered_ms: number, deliveries: number}} Pending */

/** @type {(titles: string[], rows: unknown[][]) => unknown} */
const table = (titles, rows) => el('table', el('thead', el('tr', titles.map((name) => el('th', { scope: 'col' }, name)))),
  el('tbody', rows.map((cells) => el('tr', cells.map((cell) => el('td', cell))))));

/** @type {(key: string, onchange: () => void) => {key: string, renew: () => Promise<void>, draw: () => unknown}} */
export function streamGroups(key, onchange) {
  /** @type {{count: number, groups: Group[]} | null} */
  let found = null;
  /** @type {{count: number, pending: Pending[], next?: string} | null} */
  let page = null;
  let place = { group: '', after: '0-0' };
  const idOfGroup = (/** @type {Group} */ { group }) => idOf(bytesOf(group));

  async function renew() {
    const asked = place;
    /** @type {{count: number, groups: Group[]}} */
    const answer = await api.groups(key);
    const chosen = answer.groups.find((one) => idOfGroup(one) === asked.group) ?? answer.groups[0];
    const entries = chosen ? await api.pending(key, bytesOf(chosen.group), asked.after) : null;
    if (asked !== place) return;
    [found, page] = [answer, entries];
    if (chosen) place.group = idOfGroup(chosen);
  }

  function go(/** @type {string} */ group, after = '0-0') {
    place = { group, after };
    onchange();
  }

  const groupRow = (/** @type {Group} */ one) => [
    button('.plain', memberText(bytesOf(one.group)), () => go(idOfGroup(one)),
      { 'aria-pressed': String(idOfGroup(one) === place.group) }),
    number(one.consumers), number(one.pending), one.lag === null ? t('unknown') : number(one.lag)];
  const pendingRow = (/** @type {Pending} */ one) => [one.id, memberText(bytesOf(one.consumer)),
    t('{time} ago', { time: flat(spanOf(api.now() - one.delivered_ms)) }), number(one.deliveries)];

  function draw() {
    if (!found) return null;
    if (!page) return el('p.quiet', t('This stream has no consumer groups.'));
    const { count, pending, next } = page;
    const isFirst = place.after === '0-0';
    return [
      table([t('Group'), t('Consumers'), t('Pending'), t('Unread')], found.groups.map(groupRow)),
      found.count > found.groups.length && el('p.quiet', t('Groups: {n}', { n: number(found.count) })),
      el('div.pager', el('span.range', t('Delivered, but not acknowledged: {n}', { n: number(count) })),
        (next || !isFirst) ? [
          button('', t('From the start'), () => go(place.group), { disabled: isFirst }),
          button('', t('Next'), () => go(place.group, next), { disabled: !next })] : null),
      pending.length > 0 && table([t('Entry'), t('Consumer'), t('Delivered'), t('Deliveries')], pending.map(pendingRow)),
    ];
  }

  return { key, renew, draw };
}
