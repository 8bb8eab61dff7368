// The keys of a prefix that were loaded so far, kept up to date by a watch. No page in here.
import { shapeOf } from './collection.js';

export const SORTED_MAX = 1000; // more keys are in the order of the store only

/** As the store: by bytes of UTF-8, so by code points. JavaScript's own order differs beyond U+FFFF. */
export function compareKeys(a, b) {
  const end = Math.min(a.length, b.length);
  let i = 0;
  while (i < end && a.charCodeAt(i) === b.charCodeAt(i)) i += 1;
  return i === end ? a.length - b.length : a.codePointAt(i) - b.codePointAt(i);
}

/** Whether a change is news to one who knows this entry. An expiry has the version of the value that has expired. */
export const isAfter = (change, entry) => (change.expired ? change.version >= entry.version : change.version > entry.version);

// A number that is a word of its own. The digits inside a hash or a UUID mostly are not.
const NUMBER = /(?<![\p{L}\d])\d+(?![\p{L}\d])/gu;
const paddedKeys = new WeakMap();

/** Returns a text that puts job:9 before job:10. */
export const padded = (key) => key.replace(NUMBER, (digits) => digits.padStart(20, '0'));

function paddedKey(entry) {
  if (!paddedKeys.has(entry)) paddedKeys.set(entry, padded(entry.key));
  return paddedKeys.get(entry);
}

const ORDERS = {
  key: (a, b) => compareKeys(paddedKey(a), paddedKey(b)),
  type: (a, b) => compareKeys(shapeOf(a.type) ?? '', shapeOf(b.type) ?? ''),
  size: (a, b) => (a.count ?? -1) - (b.count ?? -1) || a.size - b.size, // collections come after strings
  age: (a, b) => b.written - a.written,
  expires: (a, b) => (a.expires ?? Infinity) - (b.expires ?? Infinity) || 0,
};

export class Listing {
  constructor(prefix, { entries, next, examined = 0 }, filter = null) {
    this.prefix = prefix;
    this.filter = filter; // {match, type}, if the keys come from a search
    this.examined = examined; // keys that the search has looked at
    this.entries = entries; // in the order of the store
    this.next = next; // the cursor of the next page; null after the last one
    this.sort = { by: 'key', down: false };
    this.sorted = null; // the entries in another order
    this.arrange();
  }

  get rows() { return this.sorted ?? this.entries; }
  get complete() { return this.next === null; }
  get sortable() { return this.complete && this.entries.length <= SORTED_MAX; }
  /** Whether a change leaves the other rows in their order. */
  get isSteady() { return !this.sortable || (this.sort.by === 'key' && !this.sort.down); }

  add({ entries, next, examined = 0 }) {
    this.examined += examined;
    this.entries.push(...entries);
    this.next = next;
    this.arrange();
  }

  /** The index of the first key that is not before this one. */
  from(key) {
    let [low, high] = [0, this.entries.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareKeys(this.entries[middle].key, key) < 0) low = middle + 1; else high = middle;
    }
    return low;
  }

  find(key) {
    const found = this.entries[this.from(key)];
    return found?.key === key ? found : null;
  }

  /** Applies a change of the store, unless it is older than what is known. Returns where rows came or went. */
  apply(change) {
    const at = this.from(change.key);
    const known = this.entries[at]?.key === change.key ? this.entries[at] : null;
    if (known && !isAfter(change, known)) return null;
    if (known) this.entries.splice(at, 1, ...(change.deleted ? [] : [change]));
    else if (!change.deleted && (this.complete || at < this.entries.length)) this.entries.splice(at, 0, change);
    else return null;
    return { at, grown: (change.deleted ? 0 : 1) - (known ? 1 : 0) };
  }

  /** Also while the watch is interrupted, or rests for other windows. */
  dropExpired(now) {
    const left = this.entries.filter((one) => !one.expires || one.expires > now);
    const dropped = left.length < this.entries.length;
    this.entries = left;
    return dropped;
  }

  sortBy(by, down) {
    this.sort = { by, down };
    this.arrange();
  }

  /** Puts the rows in order again after changes. */
  arrange() {
    const { by, down } = this.sort;
    if (!this.sortable) {
      this.sorted = null;
      return;
    }
    const direction = down ? -1 : 1;
    const sorted = this.entries.toSorted((a, b) => ORDERS[by](a, b) * direction);
    this.sorted = this.isSteady && sorted.every((entry, i) => entry === this.entries[i]) ? null : sorted;
  }

  /** Shows changed entries in the places they have: nothing moves below a pointer. */
  refresh() {
    this.sorted = this.sorted?.map((one) => this.find(one.key) ?? one) ?? null;
  }
}
