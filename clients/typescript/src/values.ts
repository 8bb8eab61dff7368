// How values are stored: text as text/plain, bytes as application/octet-stream, everything else as JSON. Reads decide
// by the Content-Type, so a value comes back as it was stored.

import { hasLoneSurrogate, kindOf } from './arguments.js';
import { inUtf8, textIn } from './charsets.js';
import { collectionTypeOf, decodeCollection, encodeCollection, fromBase64, isCollectionType } from './collection.js';
import { parseJson, writable } from './exact_json.js';

export interface Encoded {
  type: string;
  body: Uint8Array;
}

export function encode(value: unknown): Encoded {
  const bytes = bytesOf(value);
  if (bytes) return { type: 'application/octet-stream', body: bytes };
  const type = collectionTypeOf(value);
  if (type) {
    const body = encodeCollection(type, value);
    if (body.length === 0) throw new TypeError('A collection needs at least one member. To remove a key, use delete().');
    return { type, body };
  }
  if (typeof value !== 'string') return { type: 'application/json', body: jsonOf(value) };
  if (hasLoneSurrogate(value)) throw new TypeError('The text has half of a character (a lone surrogate).');
  return { type: 'text/plain; charset=utf-8', body: new TextEncoder().encode(value) };
}

/** As encode(), but a value of the same kind as the old one keeps its Content-Type, such as text/html. */
export function encodeLike(value: unknown, old: Encoded): Encoded {
  const type = collectionTypeOf(value, old.type);
  if (type) return { type, body: encodeCollection(type, value) };
  const encoded = encode(value);
  const oldValue = decode(old.type, old.body);
  const [isBytes, wasBytes] = [bytesOf(value), bytesOf(oldValue) ?? isCollectionType(old.type)];
  if (isBytes || wasBytes) return isBytes && wasBytes ? { ...encoded, type: old.type } : encoded;
  if ((typeof value === 'string') !== (typeof oldValue === 'string')) return encoded;
  if (!isJson(old.type)) return { ...encoded, type: inUtf8(old.type) };
  const body = typeof value === 'string' ? jsonOf(value) : encoded.body;
  return { type: inUtf8(old.type), body };
}

function jsonOf(value: unknown): Uint8Array {
  // null and undefined are usually the result of a function without `return`. Functions have no JSON.
  const json = value === null ? undefined : JSON.stringify(value, refuseLost);
  if (json === undefined) throw new TypeError(`${kindOf(value)} is not a value. To remove a key, use delete().`);
  return new TextEncoder().encode(json);
}

/** A replacer for JSON.stringify(), which would write null or {} for what JSON has no form of. */
function refuseLost(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const lost = value === null && this[name] instanceof Date ? 'Invalid Date' : lostIn(value);
  if (!lost) return writable(value);
  const advice = lost === 'Promise' ? ' Is an await missing?' : '';
  throw new TypeError(`${lost}${name && ` in "${name}"`} cannot be stored as JSON.${advice}`);
}

function lostIn(value: unknown): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (typeof value !== 'object' || value === null) return undefined;
  const kind = kindOf(value);
  if (['Object', 'Array', 'String', 'Number', 'Boolean'].includes(kind)) return undefined;
  return ArrayBuffer.isView(value) || value instanceof Blob || Object.keys(value).length === 0 ? kind : undefined;
}

function bytesOf(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return value instanceof ArrayBuffer ? new Uint8Array(value) : undefined;
}

/** Bytes that are not what their type says stay bytes. */
export function decode(type: string, body: Uint8Array): unknown {
  try {
    if (isCollectionType(type)) return decodeCollection(type, body);
    if (isJson(type)) return parseJson(textIn(type, body).replace(/^\ufeff/, ''));
    if (isText(type)) return textIn(type, body);
  } catch { /* not a collection, not JSON, or not in its character set */ }
  return body;
}

export interface Embedded {
  content_type: string;
  size?: number;
  value?: unknown;
  value_base64?: string;
}

/** The value in an event or a result, where the server has already decoded JSON and text. Undefined if it is left out. */
export function embedded(entry: Embedded): unknown {
  const { content_type: type, size, value, value_base64: base64 } = entry;
  if (base64 !== undefined) return decode(type, fromBase64(base64));
  if (typeof value !== 'string') return value;
  const body = new TextEncoder().encode(value);
  // A JSON string is stored with its quotes. Text of just this size only claims to be JSON.
  return isJson(type) && body.length !== size ? value : decode(type, body);
}

export function base64Of(bytes: Uint8Array): string {
  const piece = 8192;  // a call takes only so many arguments
  let text = '';
  for (let at = 0; at < bytes.length; at += piece) text += String.fromCharCode(...bytes.subarray(at, at + piece));
  return btoa(text);
}

const isJson = (type: string) => /^application\/([^;]+\+)?json\b/i.test(type);
const isText = (type: string) => /^text\//i.test(type);
