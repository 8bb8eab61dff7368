import {
  checkOptions, checkStoreOptions, conditionFields, expiryFields, type Fields, textOf, timeoutOf, versionIn,
} from './arguments.js';
import { ArmazemError, Conflict, TooOld } from './errors.js';
import { events } from './events.js';
import { type Answer, Http, sleep, urn } from './http.js';
import { decode, type Embedded, embedded, encode, type Encoded, encodeLike } from './values.js';

export * from './errors.js';

export interface StoreOptions {
  /** Of a server, or of the proxy in front of a cluster. */
  url?: string | URL;
  apiKey?: string;
  /** How many milliseconds an operation may take, including its repetitions. */
  timeout?: number;
}

export interface Entry<T = unknown> {
  value: T;
  version: string;
  contentType: string;
  expiresAt: Date | null;
}

export interface PutOptions {
  /** Seconds after which the key expires. Without it, the key stays for ever. */
  ttl?: number;
  /** Write only if the key has this version. */
  ifVersion?: string;
  /** Write only if the key does not exist. */
  ifAbsent?: boolean;
}

export type Change<T = unknown> =
  /** `value` is undefined if it has more than 4 KiB: read it with `get()`. */
  | { type: 'put'; key: string; version: string; value: T | undefined }
  | { type: 'delete'; key: string; version: string }
  /** The watch has begun, or has lost changes. Read the keys; all later changes follow. */
  | { type: 'reset' };

// Enough for the keys that a program works with at the same time; a few MiB.
const versions_max = 10_000;

/**
 * A client of one server or of a cluster. It never reads a value that is older than one that it has written or read
 * before.
 */
export class Store {
  readonly #http: Http;
  readonly #versions = new Map<string, string>();  // the newest known version of each key, last used last

  constructor(options: StoreOptions = {}) {
    checkStoreOptions(options);
    const { url = 'http://127.0.0.1:8000', apiKey, timeout = 10_000 } = options;
    this.#http = new Http(url, apiKey, timeoutOf(timeout));
  }

  /** Returns null if the key does not exist. */
  async get<T = unknown>(key: string): Promise<Entry<T> | null> {
    return (await this.#read<T>(textOf('key', key), {}))?.entry ?? null;
  }

  /**
   * Stores a Uint8Array as it is, a string as text, and anything else as JSON. Returns the new version. Throws Conflict
   * if `ifVersion` or `ifAbsent` does not hold.
   */
  async put(key: string, value: unknown, options: PutOptions = {}): Promise<string> {
    checkOptions('put()', options, ['ttl', 'ifVersion', 'ifAbsent']);
    return this.#put(textOf('key', key), encode(value), { ...expiryFields(options.ttl), ...conditionFields(options) });
  }

  /** Returns whether the key existed; also true if a cluster could only queue the delete. */
  async delete(key: string, options: { ifVersion?: string } = {}): Promise<boolean> {
    checkOptions('delete()', options, ['ifVersion']);
    const { status } = await this.#write('DELETE', textOf('key', key), conditionFields(options));
    return status !== 404;
  }

  /** All keys that begin with `prefix`, in byte order. */
  async* keys(prefix = ''): AsyncGenerator<string> {
    const path = `/store?keys_only&limit=1000&prefix=${encodeURIComponent(textOf('prefix', prefix))}`;
    let after = '';
    do {
      const { response, body } = await this.#http.request({ path: path + after });
      headerOf(response, 'Armazem-Source');
      const page = JSON.parse(new TextDecoder().decode(body));
      for (const { key } of page.entries) yield key;
      after = page.next && `&after=${page.next}`;
    } while (after);
  }

  /**
   * Replaces a value by what `change` returns for it (null if the key does not exist), and returns the new value. If
   * another client writes the key meanwhile, calls `change` again with the newer value, so no change is lost. Throws
   * Conflict if others are still faster after the store's timeout. The Content-Type stays if text remains text, JSON
   * remains JSON, or bytes remain bytes.
   */
  async update<T>(key: string, change: (old: T | null) => T | Promise<T>, options: { ttl?: number } = {}): Promise<T> {
    checkOptions('update()', options, ['ttl']);
    key = textOf('key', key);
    const expiry = expiryFields(options.ttl);
    const deadline = Date.now() + this.#http.timeout;
    for (let pause = 10; ; pause = Math.min(2 * pause, 1_000)) {
      const old = await this.#read<T>(key, { 'Cache-Control': 'no-cache' });
      const value = await change(old && old.entry.value);
      const encoded = old ? encodeLike(value, { type: old.entry.contentType, body: old.body }) : encode(value);
      const condition = conditionFields(old ? { ifVersion: old.entry.version } : { ifAbsent: true });
      try {
        await this.#put(key, encoded, { ...expiry, ...condition });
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
   * broken connection without losing a change, however long the server is unavailable.
   */
  async* watch<T = unknown>(prefix = '', options: { signal?: AbortSignal } = {}): AsyncGenerator<Change<T>> {
    checkOptions('watch()', options, ['signal']);
    const { signal } = options;
    const path = `/watch?prefix=${encodeURIComponent(textOf('prefix', prefix))}`;
    let lastId: string | undefined;
    while (!signal?.aborted) {
      const [headers, deadline]: [Fields, number?] = lastId ? [{ 'Last-Event-ID': lastId }, Infinity] : [{}];
      try {
        const answer = await this.#http.request({ path, headers, signal, isStream: true }, deadline);
        if (!headerOf(answer.response, 'Content-Type').startsWith('text/event-stream')) {
          throw new TooOld(`${answer.response.url} does not answer like Armazém: these are not events.`);
        }
        for await (const { id, event, data } of events(answer)) {
          // Not earlier: without an id, a broken connection would lose what happens while the caller reads the keys.
          const isNew = !lastId;
          lastId = id ?? lastId;
          if (isNew) yield { type: 'reset' };
          if (event) yield this.#changeOf(event, data!);
        }
      } catch (error) {
        if (!signal?.aborted) throw error;
      }
      await sleep(Math.random() * 1_000, signal);  // all clients of a stopped server would come back at once
    }
  }

  #changeOf<T>(type: string, data: string): Change<T> {
    if (type === 'reset') return { type };
    const entry: Embedded & { key: string; version: string } = JSON.parse(data);
    const { key, version } = entry;
    this.#remember(key, version);
    if (type === 'delete') return { type, key, version };
    return { type: 'put', key, version, value: embedded(entry) as T | undefined };
  }

  async #read<T>(key: string, fields: Fields): Promise<{ entry: Entry<T>; body: Uint8Array } | null> {
    const { response, body } = await this.#request('GET', key, fields);
    if (response.status === 404) return null;
    const version = versionIn(headerOf(response, 'ETag'));
    const contentType = headerOf(response, 'Content-Type');
    const expires = response.headers.get('Armazem-Expires');
    const expiresAt = expires ? new Date(expires) : null;
    this.#remember(key, version);
    return { entry: { value: decode(contentType, body) as T, version, contentType, expiresAt }, body };
  }

  async #put(key: string, { type, body }: Encoded, fields: Fields): Promise<string> {
    return headerOf(await this.#write('PUT', key, { ...fields, 'Content-Type': type }, body), 'Armazem-Version');
  }

  /** Returns when the write is applied, or at least durable in a queue (202). */
  async #write(method: string, key: string, fields: Fields, body?: Uint8Array): Promise<Response> {
    const { response } = await this.#request(method, key, { ...fields, 'Idempotency-Key': randomId() }, body);
    this.#remember(key, headerOf(response, 'Armazem-Version'));
    return response;
  }

  /** Tells the server the newest version that this client knows: reads are not older, and writes are newer. */
  async #request(method: string, key: string, fields: Fields, body?: Uint8Array): Promise<Answer> {
    const request = { method, path: pathOf(key) + (method === 'GET' ? '?raw' : ''), body };
    const known = this.#versions.get(key);
    if (!known) return this.#http.request({ ...request, headers: fields });
    try {
      return await this.#http.request({ ...request, headers: { ...fields, 'Armazem-Min-Version': known } });
    } catch (error) {
      const { type } = error as ArmazemError;
      if (type === `${urn}not-yet-visible`) this.#versions.delete(key);  // it never comes if a backup was restored
      if (type !== `${urn}version-too-far-ahead`) throw error;
      // The server's clock was set back.
      return this.#http.request({ ...request, headers: { ...fields, 'Cache-Control': 'no-cache' } });
    }
  }

  #remember(key: string, version: string) {
    const known = this.#versions.get(key) ?? '';
    this.#versions.delete(key);
    this.#versions.set(key, version > known ? version : known);  // versions of one key are ordered as text
    if (this.#versions.size > versions_max) this.#versions.delete(this.#versions.keys().next().value!);
  }
}

function pathOf(key: string): string {
  if (key === '.' || key === '..') throw new TypeError(`fetch cannot send the key "${key}".`);  // it shortens the path
  return `/store/${encodeURIComponent(key)}`;
}

/** A header that Armazém always sends. */
function headerOf({ headers, url }: Response, name: string): string {
  const value = headers.get(name);
  if (value === null) throw new TooOld(`${url} does not answer like Armazém: ${name} is missing.`);
  return value;
}

/** Without `crypto.randomUUID`, which browsers only have on https pages and Node.js 18 does not have as a global. */
const randomId = () => [0, 0, 0].map(() => Math.random().toString(36).slice(2)).join('');
