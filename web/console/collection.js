// Hashes and sets as they are stored (src/core/collection.h). No page in here.

/** @typedef {{name: Uint8Array, value: Uint8Array}} Member The value is empty in a set. */
/** @typedef {'hash' | 'set'} Shape */

/** @type {Map<string, Shape>} */
const SHAPES = new Map([['application/vnd.armazem.hash', 'hash'], ['application/vnd.armazem.set', 'set']]);
const LENGTH_BYTES_MAX = 5;

export const shapeOf = (/** @type {string} */ type) => SHAPES.get(type) ?? null;

/** @type {(a: Uint8Array, b: Uint8Array) => number} */
function compareBytes(a, b) {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at < 0 || at >= b.length ? a.length - b.length : Number(a[at]) - Number(b[at]);
}

/**
 * Null: the bytes are no such collection.
 * @param {Uint8Array} bytes
 * @param {Shape} shape
 * @returns {Member[] | null}
 */
export function decode(bytes, shape) {
  let at = 0;
  const take = () => {
    let length = 0;
    for (let i = 0; i < LENGTH_BYTES_MAX && at < bytes.length; i += 1) {
      const byte = Number(bytes[at]);
      at += 1;
      length += (byte % 128) * 128 ** i;
      if (byte >= 128) continue;
      at += length;
      return at <= bytes.length ? bytes.subarray(at - length, at) : null;
    }
    return null;
  };
  /** @type {Member[]} */
  const members = [];
  do {
    const name = take();
    const value = shape === 'hash' ? take() : new Uint8Array();
    const last = members.at(-1);
    if (!name || !value || (last && compareBytes(last.name, name) >= 0)) return null;
    members.push({ name, value });
  } while (at < bytes.length);
  return members;
}

/** @type {(length: number) => number[]} */
const varint = (length) => (length < 128 ? [length] : [128 + (length % 128), ...varint(Math.floor(length / 128))]);

/** Of fields in any order, whose names differ. */
export function encodeHash(/** @type {Member[]} */ fields) {
  const parts = [...fields].sort((a, b) => compareBytes(a.name, b.name))
    .flatMap(({ name, value }) => [varint(name.length), name, varint(value.length), value]);
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** The same text for the same bytes, for a Map. */
export const idOf = (/** @type {Uint8Array} */ bytes) => bytes.join();

/**
 * Their fields, with what I have added, changed and removed since `base`.
 * @param {Member[]} base
 * @param {Member[]} mine
 * @param {Member[]} theirs
 */
export function merge(base, mine, theirs) {
  const byName = (/** @type {Member[]} */ fields) => new Map(fields.map((field) => [idOf(field.name), field]));
  const [before, after, merged] = [byName(base), byName(mine), byName(theirs)];
  for (const name of before.keys()) if (!after.has(name)) merged.delete(name);
  for (const [name, field] of after) {
    const old = before.get(name);
    if (!old || compareBytes(old.value, field.value) !== 0) merged.set(name, field);
  }
  return [...merged.values()];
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
