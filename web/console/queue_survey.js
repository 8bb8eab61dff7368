// Finds the longest lists, sorted sets and streams of a prefix, and follows their lengths. No page in here.
import * as api from './api.js';
import { SEARCHED_MAX } from './collection.js';
import { folderOf } from './folders.js';
import { MINUTE, SECOND } from './format.js';

/** @typedef {{key: string, type: string, count: number, clients: number, points: [number, number][]}} Queue */

export const QUEUES_MAX = 100;
const TYPES = ['list', 'zset', 'stream'];
const LINE_MS = 5 * MINUTE;
const TREND_MS = 10 * SECOND;
const REST_MS = 10 * SECOND; // This is the shortest pause between two searches.
const REST_FACTOR = 20; // A page that stays open searches for a twentieth of the time at most.

/** Returns the change of its length per minute in the last seconds, or null before the second reading. */
export function trendOf(/** @type {Queue} */ { points }) {
  const last = points.at(-1);
  const first = points.findLast(([time]) => last && last[0] - time >= TREND_MS) ?? points[0];
  if (!first || !last || last[0] - first[0] < SECOND) return null;
  return ((last[1] - first[1]) * MINUTE) / (last[0] - first[0]);
}

/** The keys of a folder stay together. Its lists come first, because jobs wait in them; else the order is kept. */
export function byFolder(/** @type {Queue[]} */ queues) {
  const rank = (/** @type {Queue} */ { type }) => TYPES.indexOf(type || 'list');
  const folders = new Set(queues.map(({ key }) => folderOf(key)));
  return [...folders].map((folder) => queues.filter(({ key }) => folderOf(key) === folder).sort((a, b) => rank(a) - rank(b)));
}

export class QueueSurvey {
  /** @param {string} prefix */
  constructor(prefix) {
    this.prefix = prefix;
    /** @type {Queue[]} The longest comes first. */
    this.queues = [];
    /** @type {string | null} */
    this.cursor = null;
    this.examined = 0;
    this.examinedMax = SEARCHED_MAX;
    this.isComplete = false; // One search has reached the end.
    this.searchAt = 0;
    this.searchedMs = 0;
  }

  get isPaused() { return !this.isComplete && this.examined >= this.examinedMax; }
  get wantsSearch() { return !this.isPaused && performance.now() >= this.searchAt; }

  searchFurther() { this.examinedMax = this.examined + SEARCHED_MAX; }

  async searchStep() {
    const begun = performance.now();
    const step = await api.search(this.prefix, { match: null, type: TYPES.join() }, this.cursor);
    await this.measure(step.entries.map((/** @type {{key: string}} */ { key }) => key));
    this.cursor = step.next;
    this.examined += step.examined;
    this.searchedMs += performance.now() - begun;
    if (step.next !== null) return;
    this.searchAt = performance.now() + Math.max(REST_MS, REST_FACTOR * this.searchedMs);
    [this.isComplete, this.searchedMs] = [true, 0];
  }

  /** An empty list has no key, so only its waiting clients show that it is a queue. */
  async renew() {
    /** @type {{key: string, clients: number}[]} */
    const waiting = await api.waiting(this.prefix);
    const clients = new Map(waiting.map((one) => [one.key, one.clients]));
    await this.measure([...new Set([...this.queues.map(({ key }) => key), ...clients.keys()])], clients);
  }

  /**
   * @param {string[]} keys
   * @param {Map<string, number>} [clients]
   */
  async measure(keys, clients) {
    const lengths = await api.lengths(keys);
    const now = performance.now();
    const known = new Map(this.queues.map((queue) => [queue.key, queue]));
    for (const { key, type, count = 0 } of lengths) {
      /** @type {Queue} */
      const queue = known.get(key) ?? { key, type: '', count, clients: 0, points: [] };
      queue.count = count;
      if (type !== 'none') queue.type = type;
      if (clients) queue.clients = clients.get(key) ?? 0;
      queue.points = [...queue.points.filter(([time]) => now - time < LINE_MS), [now, count]];
      const isGone = type === 'none' ? !queue.clients && queue.points.every(([, n]) => n === 0) : !TYPES.includes(type);
      if (isGone) known.delete(key); else known.set(key, queue);
    }
    const all = [...known.values()].sort((a, b) => b.count - a.count || (a.key < b.key ? -1 : 1));
    const awaited = all.slice(QUEUES_MAX).filter((queue) => queue.clients > 0);
    this.queues = [...all.slice(0, QUEUES_MAX), ...awaited.slice(0, QUEUES_MAX)];
  }
}
