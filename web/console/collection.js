// Collections as the API shows them in JSON (docs/use/api.md). No page in here.
import { fromBase64, toBase64 } from './base64.js';

/**
 * The value is empty except in a hash. The name of an entry of a stream is its id.
 * @typedef {{name: Uint8Array, value: Uint8Array, score?: string, fields?: Member[]}} Member
 */
/** @typedef {'hash' | 'set' | 'list' | 'zset' | 'stream'} Shape */
/** @typedef {string | {base64: string}} JsonText */

/** @type {Shape[]} */
export const SHAPES = ['hash', 'set', 'list', 'zset', 'stream'];
const encoder = new TextEncoder();

export const MEMBERS_MAX = 1000; // A collection with more is shown in pages.
export const SEARCHED_MAX = 1_000_000; // A search pauses after it has examined this many keys.

export const shapeOf = (/** @type {string} */ type) =>
  SHAPES.find((shape) => type === `application/vnd.armazem.${shape}`) ?? null;

/** @type {(a: Uint8Array, b: Uint8Array) => number} */
function compareBytes(a, b) {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at < 0 || at >= b.length ? a.length - b.length : Number(a[at]) - Number(b[at]);
}

export const bytesOf = (/** @type {JsonText} */ text) => (typeof text === 'string' ? encoder.encode(text) : fromBase64(text.base64));
const fieldOf = (/** @type {[JsonText, JsonText]} */ [name, value]) => ({ name: bytesOf(name), value: bytesOf(value) });

/**
 * The members in the value of a collection, or in a page of it. Of a stream, only the entries count.
 * @param {any[] | Record<string, JsonText>} json
 * @param {Shape} shape
 * @returns {Member[]}
 */
export function membersOf(json, shape) {
  const none = new Uint8Array();
  const all = Array.isArray(json) ? json : Object.entries(json);
  if (shape === 'list') return all.map((text) => ({ name: bytesOf(text), value: none }));
  if (shape === 'zset') return all.map(([text, score]) => ({ name: bytesOf(text), value: none, score: String(score) }));
  if (shape === 'stream') {
    const entries = all.filter(({ kind }) => kind === 'entry');
    return entries.map(({ id, fields }) => ({ name: bytesOf(id), value: none, fields: fields.map(fieldOf) }));
  }
  const members = shape === 'set' ? all.map((text) => ({ name: bytesOf(text), value: none })) : all.map(fieldOf);
  return members.sort((a, b) => compareBytes(a.name, b.name));
}

/** The value of a hash in a write. */
export const pairsOf = (/** @type {Member[]} */ fields) =>
  fields.map(({ name, value }) => [name, value].map((bytes) => plainText(bytes) ?? { base64: toBase64(bytes) }));

/** The same text for the same bytes, for a Map. */
export const idOf = (/** @type {Uint8Array} */ bytes) => bytes.join();

/**
 * Returns their fields with what I have added, changed and removed since `base`, and the fields that both of us have
 * changed in different ways. A field that one of us has removed has no value there.
 * @param {Member[]} base
 * @param {Member[]} mine
 * @param {Member[]} theirs
 */
export function merge(base, mine, theirs) {
  const byName = (/** @type {Member[]} */ fields) => new Map(fields.map((field) => [idOf(field.name), field]));
  const [before, after, merged] = [byName(base), byName(mine), byName(theirs)];
  /** @type {(a?: Member, b?: Member) => boolean} */
  const same = (a, b) => (a && b ? compareBytes(a.value, b.value) === 0 : a === b);
  const conflicts = [];
  for (const [id, { name }] of new Map([...before, ...after])) {
    const [old, own, stored] = [before.get(id), after.get(id), merged.get(id)];
    if (same(old, own)) continue;
    if (!same(old, stored) && !same(own, stored)) conflicts.push({ name, theirs: stored?.value, mine: own?.value });
    if (own) merged.set(id, own); else merged.delete(id);
  }
  return { fields: [...merged.values()], conflicts };
}

/** The text that a text field would give back unchanged; null for other bytes. */
export function plainText(/** @type {Uint8Array} */ bytes) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    return /(?![\t\n])\p{Cc}/u.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** As redis-cli shows bytes. */
export const escaped = (/** @type {Uint8Array} */ bytes) => Array.from(bytes, (byte) =>
  (byte >= 32 && byte < 127 && byte !== 92 ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`)).join('');
