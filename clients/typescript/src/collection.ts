// The stored bytes of collections (docs/internals/formats.md), and their pages.

import { hasLoneSurrogate, kindOf } from './arguments.js';
import { HashValue, ListValue, type Member, SetValue, SortedSetValue } from './collection_values.js';

const [hash, set, list, sortedSet] = ['hash', 'set', 'list', 'zset'].map((name) => `application/vnd.armazem.${name}`);
/** By content type: its class, and the plain values that keep this type in update(). */
const types = new Map<string | undefined, [new () => object, string[]]>([
  [hash, [HashValue, ['Object', 'Map']]],
  [set, [SetValue, ['Set', 'Array']]],
  [list, [ListValue, ['Array']]],
  [sortedSet, [SortedSetValue, ['Map', 'Object']]],
]);
const score_bytes = 8;
const length_bytes_max = 5;
const escaped_bytes = 0xdc00;
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const isCollectionType = (type: string): boolean => types.has(type);

/** The content type that `value` gets as a collection. Undefined if it is not one. */
export function collectionTypeOf(value: unknown, oldType?: string): string | undefined {
  const own = [...types].find(([, [kind]]) => value instanceof kind)?.[0];
  return own ?? (types.get(oldType)?.[1].includes(kindOf(value)) ? oldType : undefined);
}

export function encodeCollection(type: string, value: unknown): Uint8Array {
  if (type === list) return joined(Array.from(value as unknown[], bytesOfMember).flatMap(withLength));
  if (type === set) {
    const members = Array.from(value as Iterable<unknown>, (member): Named => [bytesOfMember(member), null]);
    return joined(byName(members).flatMap(([name]) => withLength(name)));
  }
  const bytesOf = type === hash ? bytesOfName : bytesOfMember;
  const named = byName(pairsIn(value).map(([name, content]) => [bytesOf(name), content]));
  if (type === hash) {
    return joined(named.flatMap(([name, content]) => [name, bytesOfMember(content)].flatMap(withLength)));
  }
  const ranked = named.map(([name, score]) => ({ name, score: scoreOf(score) })).sort((a, b) => a.score - b.score || 0);
  return joined(ranked.flatMap(({ name, score }) => [...withLength(name), bytesOfScore(score)]));
}

/** Throws if the bytes are not a collection of that type. */
export function decodeCollection(type: string, body: Uint8Array): unknown {
  const reader = new Reader(body);
  const all = <T>(next: () => T): T[] => {
    const found = [next()];
    while (!reader.isDone) found.push(next());
    return found;
  };
  const member = (): Member => memberOf(reader.text());
  let value: unknown;
  if (type === hash) value = new HashValue(all(() => [nameOf(member()), member()] as const));
  else if (type === sortedSet) value = new SortedSetValue(all(() => [member(), reader.score()] as const));
  else value = type === set ? new SetValue(all(member)) : ListValue.from(all(member));
  // The server has the same rules of order.
  if (compare(encodeCollection(type, value), body) !== 0) throw new RangeError('not a collection');
  return value;
}

type JsonText = string | { base64: string };
interface JsonEntry {
  id: string;
  fields: JsonText[][];
}
export interface MembersPage {
  type: string;
  members: unknown[];
  next?: string;
}

/** The members in an answer to `?members_after=`. */
export function membersIn({ type, members }: MembersPage): unknown[] {
  const textIn = (text: JsonText): Member => (typeof text === 'string' ? text : fromBase64(text.base64));
  const scoreIn = (score: number | string): number => Number(String(score).replace('inf', 'Infinity'));
  if (type === 'set' || type === 'list') return (members as JsonText[]).map(textIn);
  if (type === 'stream') return (members as JsonEntry[]).map(({ id, fields }) => [id, fields.map((pair) => pair.map(textIn))]);
  if (type === 'zset') return (members as [JsonText, number][]).map(([name, score]) => [textIn(name), scoreIn(score)]);
  return (members as [JsonText, JsonText][]).map(([name, value]) => [nameOf(textIn(name)), textIn(value)]);
}

export const fromBase64 = (text: string): Uint8Array => Uint8Array.from(atob(text), (byte) => byte.charCodeAt(0));

// ---- Members

type Named = [Uint8Array, unknown];

function pairsIn(value: unknown): (readonly [unknown, unknown])[] {
  const given = value as Iterable<readonly [unknown, unknown]>;
  return Symbol.iterator in given ? [...given] : Object.entries(given);
}

function memberOf(bytes: Uint8Array): Member {
  try {
    return decoder.decode(bytes);
  } catch {
    return bytes.slice();
  }
}

function nameOf(name: Member): string {
  if (typeof name === 'string') return name;
  return Array.from(name, (byte) => String.fromCharCode(byte < 128 ? byte : escaped_bytes + byte)).join('');
}

function bytesOfName(name: unknown): Uint8Array {
  if (typeof name !== 'string' || !/^[\p{ASCII}\udc80-\udcff]*$/u.test(name)) return bytesOfMember(name);
  return Uint8Array.from(name, (one) => one.charCodeAt(0) % 256);
}

function bytesOfMember(given: unknown): Uint8Array {
  if (given instanceof Uint8Array) return given;
  if (typeof given !== 'string' && typeof given !== 'bigint' && !Number.isFinite(given)) {
    const what = typeof given === 'number' ? given : kindOf(given);
    throw new TypeError(`A collection holds strings, Uint8Arrays and finite numbers, not ${what}.`);
  }
  if (hasLoneSurrogate(String(given))) throw new TypeError('A member has half of a character (a lone surrogate).');
  return encoder.encode(String(given));
}

function scoreOf(given: unknown): number {
  if (typeof given === 'number' && !Number.isNaN(given)) return given + 0;  // The sum turns -0 into 0.
  throw new TypeError(`A score must be a number, not ${typeof given === 'number' ? given : kindOf(given)}.`);
}

// ---- Bytes

function compare(a: Uint8Array, b: Uint8Array): number {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at < 0 || at >= b.length ? a.length - b.length : a[at]! - b[at]!;
}

/** In the order of the names. Of equal names, the last one counts. */
function byName(named: Named[]): Named[] {
  named.sort(([a], [b]) => compare(a, b));
  return named.filter(([name], i) => i + 1 === named.length || compare(name, named[i + 1]![0]) !== 0);
}

const varint = (length: number): number[] => (length < 128 ? [length] : [128 + (length % 128), ...varint(length >> 7)]);
const withLength = (text: Uint8Array): Uint8Array[] => [Uint8Array.from(varint(text.length)), text];

/** Positive numbers get their sign bit set, and negative ones have all bits inverted. */
function bytesOfScore(score: number): Uint8Array {
  const bytes = new Uint8Array(score_bytes);
  new DataView(bytes.buffer).setFloat64(0, score);
  return flipped(bytes, score < 0);
}

const flipped = (bytes: Uint8Array, isNegative: boolean): Uint8Array =>
  bytes.map((byte, place) => (isNegative ? ~byte : byte ^ (place === 0 ? 128 : 0)));

function joined(parts: Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

class Reader {
  #at = 0;

  constructor(readonly body: Uint8Array) {}

  get isDone(): boolean { return this.#at === this.body.length; }

  text(): Uint8Array {
    let length = 0;
    for (let place = 0; place < length_bytes_max; place += 1) {
      const byte = this.#take(1)[0]!;
      length += (byte % 128) * 128 ** place;
      if (byte < 128) return this.#take(length);
    }
    throw new RangeError('a length is too long');
  }

  score(): number {
    const bytes = Uint8Array.from(this.#take(score_bytes));
    return new DataView(flipped(bytes, bytes[0]! < 128).buffer).getFloat64(0);
  }

  #take(count: number): Uint8Array {
    this.#at += count;
    if (this.#at > this.body.length) throw new RangeError('the bytes end too early');
    return this.body.subarray(this.#at - count, this.#at);
  }
}
