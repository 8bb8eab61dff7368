// The operations of POST /batch, as JSON objects, and what their results mean.

import { checkOptions, conditionMembers, expiryFields, type Fields, flagOf, kindOf, textOf } from './arguments.js';
import { type Problem, Refused } from './errors.js';
import type { AddOptions, Entry, PutOptions } from './types.js';
import { base64Of, type Embedded, embedded, type Encoded } from './values.js';

export interface Operation {
  op: string;
  key: string;
  value_base64?: string;
  [member: string]: unknown;
}

/** An entry of a list, an event, or the result of a get. */
export interface Listed extends Embedded {
  key: string;
  version: string;
  expires_at?: string;
}

export interface Result extends Partial<Listed> {
  key: string;
  status: number;
  problem?: Problem;
}

const operations_max = 1_000;  // of one request
const body_bytes_max = 4 << 20;  // half of what every server takes
export const putOptions = ['ttl', 'keepTtl', 'ifVersion', 'ifAbsent'];

/** Those of each Transaction. Not a member, which users would see. */
export const transactions = new WeakMap<object, Operation[]>();

export function operationsOf(transaction: object): Operation[] {
  const operations = transactions.get(transaction);
  if (!operations) throw new TypeError(`transact() takes a Transaction, not ${kindOf(transaction)}.`);
  return [...operations];
}

export function operation(op: string, key: string, condition: Fields = {}, ttl?: number): Operation {
  const seconds = expiryFields(ttl)['Armazem-TTL'];
  return { op, key: textOf('key', key), ...condition, ttl: seconds && Number(seconds) };
}

export function putOperation(key: string, { type, body }: Encoded, options: PutOptions): Operation {
  return {
    ...operation('put', key, conditionMembers(options), options.ttl),
    keep_ttl: flagOf('keepTtl', options.keepTtl) || undefined,
    content_type: type,
    value_base64: base64Of(body),
  };
}

export function addOperation(key: string, amount: number, options: AddOptions): Operation {
  checkOptions('add()', options, ['min', 'max', 'ttl', 'ifVersion']);
  const numbers = { amount, min: options.min, max: options.max };
  for (const [name, given] of Object.entries(numbers)) {
    if (given !== undefined && !Number.isSafeInteger(given)) {
      throw new TypeError(`${name} must be a whole number between -2^53 and 2^53.`);
    }
  }
  return { ...operation('add', key, conditionMembers(options), options.ttl), ...numbers };
}

export function touchOperation(key: string, ttl: number | null, options: { ifVersion?: string }): Operation {
  checkOptions('touch()', options, ['ifVersion']);
  if (ttl === undefined) throw new TypeError('touch() needs a number of seconds, or null to keep the key for ever.');
  return operation('touch', key, conditionMembers(options), ttl ?? undefined);
}

/** Each fits into one request. */
export function inParts(operations: Operation[]): Operation[][] {
  const parts: Operation[][] = [];
  let size = Infinity;
  for (const one of operations) {
    const own = (one.value_base64?.length ?? 0) + 3 * one.key.length;
    if (size + own > body_bytes_max || parts.at(-1)!.length === operations_max) {
      parts.push([]);
      size = 0;
    }
    parts.at(-1)!.push(one);
    size += own;
  }
  return parts;
}

export const timeOf = (text?: string | null): Date | null => (text ? new Date(text) : null);

export function entryOf(listed: Listed): Entry {
  const { version, content_type: contentType } = listed;
  return { value: embedded(listed), version, contentType, expiresAt: timeOf(listed.expires_at) };
}

/** What the method of that name returns. `result` is a success, or says that the key does not exist. */
export function outcomeOf({ op }: Operation, result: Result): unknown {
  const exists = result.status !== 404;
  if (op === 'delete') return exists;
  if (op === 'check' || !exists) return null;
  if (op === 'get') return entryOf(result as Listed);
  if (op !== 'add') return result.version;
  if (result.value === undefined) {
    throw new Refused('The amount was added by an earlier attempt, and the server no longer knows that sum.');
  }
  if (!Number.isSafeInteger(result.value)) {
    throw new RangeError('The amount was added, but the sum is beyond 2^53, where JavaScript would round it.');
  }
  return result.value;
}
