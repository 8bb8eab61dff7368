import { checkOptions, conditionMembers, flagOf } from './arguments.js';
import {
  addOperation, type Operation, operation, putOperation, putOptions, touchOperation, transactions,
} from './operations.js';
import type { AddOptions, PutOptions } from './types.js';
import { encode } from './values.js';

/**
 * Operations for `transact()`, which applies all of them, in order, or none. Each method adds one and returns the
 * transaction. Arguments and results are those of the store's method with the same name.
 */
export class Transaction {
  readonly #operations: Operation[] = [];

  constructor() {
    transactions.set(this, this.#operations);
  }

  get(key: string): this {
    return this.#with(operation('get', key));
  }

  put(key: string, value: unknown, options: PutOptions = {}): this {
    checkOptions('put()', options, putOptions);
    return this.#with(putOperation(key, encode(value), options));
  }

  delete(key: string, options: { ifVersion?: string } = {}): this {
    checkOptions('delete()', options, ['ifVersion']);
    return this.#with(operation('delete', key, conditionMembers(options)));
  }

  add(key: string, amount = 1, options: AddOptions = {}): this {
    return this.#with(addOperation(key, amount, options));
  }

  /** The transaction fails if the key does not exist. */
  touch(key: string, ttl: number | null, options: { ifVersion?: string } = {}): this {
    return this.#with(touchOperation(key, ttl, options));
  }

  /** Only a condition. Its result is null. */
  check(key: string, options: { ifVersion?: string; ifAbsent?: boolean; ifPresent?: boolean }): this {
    checkOptions('check()', options, ['ifVersion', 'ifAbsent', 'ifPresent']);
    const ifPresent = flagOf('ifPresent', options.ifPresent);
    if ([options.ifVersion !== undefined, options.ifAbsent, ifPresent].filter(Boolean).length !== 1) {
      throw new TypeError('check() needs exactly one of ifVersion, ifAbsent and ifPresent.');
    }
    return this.#with(operation('check', key, ifPresent ? { if_match: '*' } : conditionMembers(options)));
  }

  #with(added: Operation): this {
    this.#operations.push(added);
    return this;
  }
}
