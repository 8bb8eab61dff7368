// A lock in the store, with the same keys as in Python and `armazem lock` (docs/reference/libraries.md).

import { type ArmazemError, Conflict, LockLost } from './errors.js';
import { sleep } from './http.js';
import { operation, putOperation } from './operations.js';
import { randomId, type Session } from './session.js';
import type { Entry, Lock } from './types.js';
import { encode } from './values.js';
import { changes } from './watch.js';

const ttl_seconds_max = 86_400;
// A waiter also tries this often without an event, in case a proxy holds events back.
const round_ms = 30_000;
// Of the time to live. The rest allows for clocks that differ in speed.
const trusted_part = 0.9;
const gone = 'its key was deleted or changed.';

const isTemporary = (error: unknown): boolean => (error as ArmazemError).retryAfter !== undefined;

export class Lease implements Lock {
  token = 0;
  readonly #session: Session;
  readonly #key: string;
  readonly #ttlMs: number;
  readonly #holder = `javascript ${randomId()}`;  // the value of the key; no other holder has the same
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();  // lost or released
  #version = '';
  #renewed = -Infinity;  // when the last successful request was first sent: the server counts from a later time
  #isReleased = false;

  constructor(session: Session, key: string, ttl: unknown = 30) {
    if (typeof ttl !== 'number' || !(ttl > 0 && ttl <= ttl_seconds_max)) {
      throw new TypeError(`The ttl of a lock is 1 to ${ttl_seconds_max} seconds. It is renewed while it is held.`);
    }
    [this.#session, this.#key, this.#ttlMs] = [session, key, 1_000 * Math.ceil(ttl)];
  }

  get held(): boolean {
    return !this.#ended.signal.aborted && this.#msLeft() > 0;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  async acquire(wait: unknown = Infinity, signal?: AbortSignal): Promise<void> {
    if (typeof wait !== 'number' || !(wait >= 0)) {
      throw new TypeError('wait must be 0 milliseconds or more. To wait for ever, leave it out.');
    }
    const giveUp = performance.now() + wait;
    signal?.throwIfAborted();
    while (!await this.#tryToTake()) {
      const left = giveUp - performance.now();
      if (left <= 0) throw new Conflict(`Somebody else holds the lock "${this.#key}".`);
      if (await this.#takeAfterAChange(Math.min(left, round_ms), signal)) break;
      signal?.throwIfAborted();
    }
    void this.#keepRenewing();
  }

  async release(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    if (!this.held) this.#lose('it could not be renewed in time.');
    this.#ended.abort();
    try {
      if (!this.lost.aborted) await this.#delete(Date.now() + Math.min(this.#session.http.timeout, this.#msLeft()));
    } catch (error) {
      if (!isTemporary(error)) throw error;
    }
    this.lost.throwIfAborted();
  }

  #msLeft(): number {
    return this.#renewed + trusted_part * this.#ttlMs - performance.now();
  }

  #lose(why: string): void {
    this.#ended.abort();
    this.#lost.abort(new LockLost(`The lock "${this.#key}" is lost: ${why}`));
  }

  async #tryToTake(): Promise<boolean> {
    const take = putOperation(this.#key, encode(this.#holder), { ttl: this.#ttlMs / 1_000, ifAbsent: true });
    const sent = performance.now();
    try {
      const results = await this.#session.transact([take, operation('add', `${this.#key}.token`)]);
      [this.#version, this.token] = results as [string, number];
      this.#renewed = sent;
      // The answer may have taken so long that the lock has expired.
      if (performance.now() > sent + this.#ttlMs / 3) await this.#renew(this.#ttlMs / 2);
      return true;
    } catch (error) {
      if (error instanceof Conflict) return false;
      throw error;
    }
  }

  /** Tries whenever the lock may have become free, for at most `ms`. */
  async #takeAfterAChange(ms: number, signal?: AbortSignal): Promise<boolean> {
    const round = new AbortController();
    const timer = sleep(ms, round.signal).then(() => round.abort());
    signal?.addEventListener('abort', () => round.abort(), { signal: round.signal });
    if (signal?.aborted) round.abort();
    const watch = changes(this.#session, `key=${encodeURIComponent(this.#key)}`, true, round.signal);
    try {
      while (true) {
        const next = await watch.next().catch(async (error) => {
          if (!isTemporary(error)) throw error;
          await sleep(1_000, round.signal);
        });
        if (!next || next.done) return false;
        if (next.value.type !== 'put' && await this.#tryToTake()) return true;
      }
    } finally {
      round.abort();
      await Promise.all([timer, watch.return(undefined)]);
    }
  }

  async #keepRenewing(): Promise<void> {
    const { signal } = this.#ended;
    try {
      while (true) {
        await sleep(Math.max(0, this.#renewed + this.#ttlMs / 3 - performance.now()), signal);
        if (!this.held) throw new Error('The event loop was blocked.');
        await this.#renew(this.#msLeft());
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#lose(error instanceof Conflict ? gone : `it could not be renewed in time. ${(error as Error).message}`);
    }
  }

  async #renew(withinMs: number): Promise<void> {
    const sent = performance.now();
    const touch = operation('touch', this.#key, { if_match: this.#version }, this.#ttlMs / 1_000);
    // A silent connection must leave time for another.
    const how = { signal: this.#ended.signal, timeout: Math.max(1_000, this.#ttlMs / 4) };
    [this.#version] = await this.#session.transact([touch], Date.now() + withinMs, how) as [string];
    this.#renewed = sent;
  }

  async #delete(deadline: number): Promise<void> {
    while (true) {
      try {
        await this.#session.transact([operation('delete', this.#key, { if_match: this.#version })], deadline);
        return;
      } catch (error) {
        if (!(error instanceof Conflict)) throw error;
      }
      // A renewal that was cut off may have changed the version.
      const [entry] = await this.#session.transact([operation('get', this.#key)], deadline) as [Entry | null];
      if (entry?.value !== this.#holder) return this.#lose(gone);
      this.#version = entry.version;
    }
  }
}
