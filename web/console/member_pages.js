// Pages through the members of a large collection. It only reads.
import * as api from './api.js';
import { button, choice, el } from './elements.js';
import { number } from './format.js';
import { membersBody, membersTable } from './members.js';
import { t } from './words.js';

/** @typedef {{after: string, passed: number}} Place A cursor, and how many members came before it. */
/** @typedef {{members: import('./collection.js').Member[], count: number, next: string | null}} Page */

/** @type {Place} */
const BEGINNING = { after: '', passed: 0 };

/**
 * @param {string} key
 * @param {import('./collection.js').Shape} shape
 * @param {{onpage: (moved: boolean) => void, onfailure: (failure: unknown) => void}} listener
 */
export function memberPages(key, shape, { onpage, onfailure }) {
  let way = { places: [BEGINNING], reverse: false }; // to the page that is shown
  let wanted = way;
  /** @type {Page | null} */
  let page = null;

  /** An answer counts only if no other page was asked for meanwhile. */
  async function go(/** @type {typeof way} */ to) {
    wanted = to;
    try {
      const found = await api.members(key, to.places.at(-1)?.after, to.reverse);
      if (wanted !== to) return;
      const moved = way !== to;
      [way, page] = [to, found];
      onpage(moved);
    } catch (failure) {
      if (wanted === to) onfailure(failure);
    }
  }

  function draw() {
    if (!page) return [membersBody(null)];
    const { members, count, next } = page;
    const { places, reverse } = way;
    const { passed } = places.at(-1) ?? BEGINNING;
    const range = { from: number(passed + 1), to: number(passed + members.length), count: number(count) };
    const later = { after: next ?? '', passed: passed + members.length };
    const ends = [['first', t('From the start')], ['last', t('From the end')]];
    const turn = (/** @type {string} */ end) => go({ places: [BEGINNING], reverse: end === 'last' });
    return [
      el('div.pager',
        el('span.range', members.length ? t('{from} to {to} of {count}', range) : t('No more members')),
        ['list', 'zset', 'stream'].includes(shape) && choice(t('Order'), ends, reverse ? 'last' : 'first', turn),
        button('', t('Previous'), () => go({ places: places.slice(0, -1), reverse }), { disabled: places.length === 1 }),
        button('', t('Next'), () => go({ places: [...places, later], reverse }), { disabled: next === null })),
      membersBody(membersTable(members, shape, (place) => (reverse ? count - 1 - passed - place : passed + place))),
    ];
  }

  return { shape, draw, refresh: () => go(wanted) };
}
