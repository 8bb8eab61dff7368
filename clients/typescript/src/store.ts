import {
  checkOptions, checkStoreOptions, conditionFields, expiryFields, type Fields, flagOf, keysOf, pairsOf, textOf,
  timeoutOf, versionIn,
} from './arguments.js';
import { collectionTypeOf, membersIn, type MembersPage } from './collection.js';
import type { Member } from './collection_values.js';
import { Conflict } from './errors.js';
import { parseJson } from './exact_json.js';
import { Http, queued, sleep } from './http.js';
import { Lease } from './lease.js';
import {
  addOperation, entryOf, inParts, type Listed, operation, operationsOf, putOperation, putOptions, touchOperation,
} from './operations.js';
import { headerOf, Session, strong } from './session.js';
import type { Transaction } from './transaction.js';
import type {
  AddOptions, Change, Entry, Lock, LockOptions, PutOptions, Receipt, StoreOptions, WatchOptions,
} from './types.js';
import { encode, type Encoded, encodeLike } from './values.js';
import { changes } from './watch.js';

export * from './collection_values.js';
export * from './errors.js';
export * from './transaction.js';
export * from './types.js';

// A cluster lets a write wait about 10 s for a failover. This leaves time to repeat it.
const timeout_ms = 30_000;

/**
 * A client of one server or of a cluster. It never reads a value that is older than one that it has written or read
 * before.
 */
export class Store {
  readonly #session: Session;

  constructor(options: StoreOptions = {}) {
    checkStoreOptions(options);
    const { url = 'http://127.0.0.1:8000', apiKey, timeout = timeout_ms } = options;
    this.#session = new Session(new Http(url, apiKey, timeoutOf(timeout)));
  }

  /** Returns null if the key does not exist. A collection above `--value-max` throws Refused; use `members()`. */
  async get<T = unknown>(key: string): Promise<Entry<T> | null> {
    return (await this.#session.read<T>(textOf('key', key), {}))?.entry ?? null;
  }

  /**
   * Stores a Uint8Array as it is, a string as text, a HashValue, SetValue, ListValue or SortedSetValue as a collection,
   * and anything else as JSON. Returns the new version. Throws Conflict if `ifVersion` or `ifAbsent` does not hold.
   */
  async put(key: string, value: unknown, options: PutOptions = {}): Promise<string> {
    checkOptions('put()', options, putOptions);
    return this.#put(textOf('key', key), encode(value), options);
  }

  /** Returns whether the key existed. */
  async delete(key: string, options: { ifVersion?: string } = {}): Promise<boolean> {
    checkOptions('delete()', options, ['ifVersion']);
    const { status } = await this.#session.write('DELETE', textOf('key', key), conditionFields(options));
    return status !== 404;
  }

  /** As `put()`, but may return when a cluster has only queued the write. It takes no condition. */
  async putQueued(key: string, value: unknown, options: { ttl?: number } = {}): Promise<Receipt> {
    checkOptions('putQueued()', options, ['ttl']);
    const { type, body } = encode(value);
    return this.#queue('PUT', textOf('key', key), { ...expiryFields(options.ttl), 'Content-Type': type }, body);
  }

  /** As `delete()`, but may return when a cluster has only queued the write. It takes no condition. */
  async deleteQueued(key: string, options: Record<string, never> = {}): Promise<Receipt> {
    checkOptions('deleteQueued()', options, []);  // A condition must not be dropped silently.
    return this.#queue('DELETE', textOf('key', key), {});
  }

  /**
   * Adds to a whole number, and returns the sum. A key that does not exist counts as 0, and gets `ttl`. One that exists
   * keeps its expiry. Throws OutOfRange if the sum would be less than `min` or more than `max`.
   */
  async add(key: string, amount = 1, options: AddOptions = {}): Promise<number> {
    return (await this.#session.writeEach([addOperation(key, amount, options)]))[0] as number;
  }

  /** Lets the key expire after `ttl` seconds, or never. Returns the new version, or null if there is no such key. */
  async touch(key: string, ttl: number | null, options: { ifVersion?: string } = {}): Promise<string | null> {
    return (await this.#session.writeEach([touchOperation(key, ttl, options)]))[0] as string | null;
  }

  /** The newest entries of those keys that exist. To read them at one moment, use `transact()`. */
  async getMany<T = unknown>(keys: Iterable<string>): Promise<Map<string, Entry<T>>> {
    const wanted = [...new Set(keysOf(keys))];
    const found = new Map<string, unknown>();
    for (let unread of inParts(wanted.map((key) => operation('get', key)))) {
      while (unread.length) {
        for (const [key, entry] of await this.#session.readSome(unread)) found.set(key, entry);
        unread = unread.filter(({ key }) => !found.has(key));
      }
    }
    return new Map(wanted.filter((key) => found.get(key)).map((key) => [key, found.get(key) as Entry<T>]));
  }

  /** Returns the new version of each key. Not atomic: after an error, some may have been written. */
  async putMany(
    values: Record<string, unknown> | Iterable<readonly [string, unknown]>, options: { ttl?: number } = {},
  ): Promise<Map<string, string>> {
    checkOptions('putMany()', options, ['ttl']);
    const versions = new Map<string, string>();
    for (const part of inParts(pairsOf(values).map(([key, value]) => putOperation(key, encode(value), options)))) {
      const written = await this.#session.writeEach(part);
      part.forEach(({ key }, place) => versions.set(key, written[place] as string));
    }
    return versions;
  }

  /** Returns how many existed. Not atomic: after an error, some may have been deleted. */
  async deleteMany(keys: Iterable<string>): Promise<number> {
    let deleted = 0;
    for (const part of inParts(keysOf(keys).map((key) => operation('delete', key)))) {
      deleted += (await this.#session.writeEach(part)).filter(Boolean).length;
    }
    return deleted;
  }

  /** Applies all operations or none, and returns their results. If one fails, the error's `index` names it. */
  async transact<Results extends unknown[] = unknown[]>(transaction: Transaction): Promise<Results> {
    return await this.#session.transact(operationsOf(transaction)) as Results;
  }

  /** All keys that begin with `prefix`, in byte order. */
  async* keys(prefix = ''): AsyncGenerator<string> {
    for await (const { key } of this.#list(prefix, 'keys_only')) yield key;
  }

  /** As `keys()`, with the entry of each key. The value of a collection above `--value-max` is undefined. */
  async* entries<T = unknown>(prefix = ''): AsyncGenerator<[string, Entry<T>]> {
    for await (const listed of this.#list(prefix, 'values=base64')) {
      this.#session.remember(listed.key, listed.version);
      yield [listed.key, entryOf(listed) as Entry<T>];
    }
  }

  /**
   * The members of a collection of any size: pairs of name and value for a hash, of member and score for a sorted
   * set, and of id and fields for a stream. `reverse` begins at the end of a list, sorted set or stream. The pages are
   * not a snapshot: while a list, sorted set or stream changes, even members that stay can be skipped or repeated. With
   * `unchanged`, a change between two pages throws Conflict.
   */
  async* members<T = Member | [Member, Member | number] | [string, [Member, Member][]]>(
    key: string, options: { reverse?: boolean; unchanged?: boolean } = {},
  ): AsyncGenerator<T> {
    checkOptions('members()', options, ['reverse', 'unchanged']);
    key = textOf('key', key);
    const how = flagOf('reverse', options.reverse) ? 'limit=1000&reverse' : 'limit=1000';
    const unchanged = flagOf('unchanged', options.unchanged);
    let firstVersion: string | undefined;
    for (let after: string | undefined = ''; after !== undefined;) {
      const answer = await this.#session.get(key, `members_after=${after}&${how}`);
      const version = answer ? versionIn(headerOf(answer.response, 'ETag')) : undefined;
      firstVersion ??= version;
      if (unchanged && version !== firstVersion) {
        throw new Conflict(`The collection ${JSON.stringify(key)} has changed while its members were read.`);
      }
      if (!answer) return;
      const page: MembersPage = JSON.parse(new TextDecoder().decode(answer.body));
      yield* membersIn(page) as T[];
      after = page.next;
    }
  }

  /**
   * Replaces a value by what `change` returns for it (null if the key does not exist), and returns the new value. If
   * another client writes the key meanwhile, calls `change` again with the newer value, so no change is lost. Throws
   * Conflict if others are still faster after the store's timeout. The Content-Type stays if text remains text, JSON
   * remains JSON, or bytes remain bytes. A collection keeps its type if `change` returns a plain object, Map, Set or
   * array for it, and is deleted if that is empty.
   *
   * The key keeps its expiry, unless `ttl` is given or `keepTtl` is false. With `keepTtl: true`, `ttl` is only for a
   * new key.
   */
  async update<T>(
    key: string, change: (old: T | null) => T | Promise<T>, options: { ttl?: number; keepTtl?: boolean } = {},
  ): Promise<T> {
    checkOptions('update()', options, ['ttl', 'keepTtl']);
    key = textOf('key', key);
    const { ttl } = options;
    expiryFields(ttl);  // refuses a wrong one before `change` runs
    const deadline = Date.now() + this.#session.http.timeout;
    for (let pause = 10; ; pause = Math.min(2 * pause, 1_000)) {
      const old = await this.#session.read<T>(key, strong);
      const value = await change(old && old.entry.value);
      const encoded = old
        ? encodeLike(value, { type: old.entry.contentType, body: old.body })
        : encode(value);
      const condition = old ? { ifVersion: old.entry.version } : { ifAbsent: true };
      const keepTtl = options.keepTtl ?? (ttl === undefined && Boolean(old?.entry.expiresAt));
      try {
        if (encoded.body.length === 0 && collectionTypeOf(value, encoded.type)) await this.delete(key, condition);
        else await this.#put(key, encoded, { ttl, keepTtl, ...condition });
        return value;
      } catch (error) {
        const wait = Math.random() * pause;
        if (!(error instanceof Conflict) || Date.now() + wait >= deadline) throw error;
        await sleep(wait);
      }
    }
  }

  /**
   * The changes of all keys that begin with `prefix`, until `signal` aborts. Begins with a `reset`. Continues after a
   * broken connection without losing a change, however long the server is unavailable. A value that its event lacks is
   * read from the server.
   */
  async* watch<T = unknown>(prefix = '', options: WatchOptions = {}): AsyncGenerator<Change<T>> {
    checkOptions('watch()', options, ['signal', 'keysOnly', 'expiries']);
    if (!flagOf('expiries', options.expiries ?? true)) {
      throw new TypeError("Every watch has expiries. Leave the option out, and skip changes of the type 'expire'.");
    }
    const filter = `prefix=${encodeURIComponent(textOf('prefix', prefix))}`;
    const keysOnly = flagOf('keysOnly', options.keysOnly);
    yield* changes(this.#session, filter, keysOnly, options.signal) as AsyncGenerator<Change<T>>;
  }

  /** Waits for a lock and takes it. Throws Conflict if somebody else holds it for longer than `wait`. */
  async lock(key: string, options: LockOptions = {}): Promise<Lock> {
    checkOptions('lock()', options, ['ttl', 'wait', 'signal']);
    const lease = new Lease(this.#session, textOf('key', key), options.ttl);
    await lease.acquire(options.wait, options.signal);
    return lease;
  }

  async* #list(prefix: string, form: string): AsyncGenerator<Listed> {
    const path = `/store?${form}&limit=1000&prefix=${encodeURIComponent(textOf('prefix', prefix))}`;
    const headers = { Prefer: 'omit-large' };
    let after = '';
    do {
      const { body } = await this.#session.http.request({ path: path + after, headers });
      const page = parseJson<{ entries: Listed[]; next?: string }>(new TextDecoder().decode(body));
      yield* page.entries;
      after = page.next ? `&after=${page.next}` : '';
    } while (after);
  }

  async #queue(method: string, key: string, fields: Fields, body?: Uint8Array): Promise<Receipt> {
    const response = await this.#session.write(method, key, { ...fields, ...queued }, body);
    return { key, version: headerOf(response, 'Armazem-Version'), applied: response.status !== 202 };
  }

  async #put(key: string, value: Encoded, options: PutOptions): Promise<string> {
    if (flagOf('keepTtl', options.keepTtl)) {  // only a batch has it
      return (await this.#session.writeEach([putOperation(key, value, options)]))[0] as string;
    }
    const fields = { ...expiryFields(options.ttl), ...conditionFields(options), 'Content-Type': value.type };
    return headerOf(await this.#session.write('PUT', key, fields, value.body), 'Armazem-Version');
  }
}
