import { type Fields, versionIn } from './arguments.js';
import { type ArmazemError, OutOfRange, TooOld } from './errors.js';
import { type Answer, errorOf, type Http, type Request, urn } from './http.js';
import { type Operation, outcomeOf, type Result, timeOf } from './operations.js';
import type { Entry } from './types.js';
import { decode } from './values.js';

// Enough for the keys that a program works with at the same time; a few MiB.
const versions_max = 10_000;
export const strong = { 'Cache-Control': 'no-cache' };

/** Requests that take account of what this client has seen: reads are not older, and writes are newer. */
export class Session {
  // The newest known version of each key, and whether its write may be in a queue. Last used last.
  readonly #known = new Map<string, { version: string; isQueued: boolean }>();

  constructor(readonly http: Http, readonly collectionsAsBytes: boolean) {}

  async read<T>(key: string, headers: Fields): Promise<{ entry: Entry<T>; body: Uint8Array } | null> {
    const answer = await this.get(key, 'raw', headers);
    if (!answer) return null;
    const { response, body } = answer;
    const version = versionIn(headerOf(response, 'ETag'));
    const contentType = headerOf(response, 'Content-Type');
    const expiresAt = timeOf(response.headers.get('Armazem-Expires'));
    const value = decode(contentType, body, this.collectionsAsBytes) as T;
    return { entry: { value, version, contentType, expiresAt }, body };
  }

  /** Returns null if the key does not exist. */
  async get(key: string, query: string, headers: Fields = {}): Promise<Answer | null> {
    const known = this.#versionOf(key);
    const answer = await this.#after(key, { path: `${pathOf(key)}?${query}`, headers });
    if (answer.response.status === 404) {
      if (known) this.remember(key, known);  // it has left the queue
      return null;
    }
    this.remember(key, versionIn(headerOf(answer.response, 'ETag')));
    return answer;
  }

  /** Returns when the write is applied, or at least durable in a queue (202). */
  async write(method: string, key: string, fields: Fields, body?: Uint8Array): Promise<Response> {
    const headers = { ...fields, 'Idempotency-Key': randomId() };
    const { response } = await this.#after(key, { method, path: pathOf(key), headers, body });
    this.remember(key, headerOf(response, 'Armazem-Version'), response.status === 202);
    return response;
  }

  /** One operation, or several that depend on nothing stored. They are not atomic. */
  async writeEach(operations: Operation[]): Promise<unknown[]> {
    const newest = operations.map(({ key }) => key).reduce((a, b) => (this.#versionOf(b) > this.#versionOf(a) ? b : a));
    let results: Result[] = [];
    const check = (answer: Answer): void => {
      results = this.#resultsIn(answer, operations);
      throwFailure(results.find(hasFailed), answer);
    };
    await this.#after(newest, { ...batch({ operations }), check });
    return results.map((result, place) => outcomeOf(operations[place]!, result, this.collectionsAsBytes));
  }

  /** As many as fit into one answer, and at least one. */
  async readSome(operations: Operation[]): Promise<[string, unknown][]> {
    await this.#waitForQueue(operations);
    let results: Result[] = [];
    const check = (answer: Answer): void => {
      results = this.#resultsIn(answer, operations);
      if (results.every(hasFailed)) throwFailure(results[0], answer);
    };
    await this.http.request({ ...batch({ operations }), check });
    return results.flatMap((result, place): [string, unknown][] => (
      hasFailed(result)
        ? []
        : [[operations[place]!.key, outcomeOf(operations[place]!, result, this.collectionsAsBytes)]]));
  }

  async transact(
    operations: Operation[], deadline?: number, how: Pick<Request, 'signal' | 'timeout'> = {},
  ): Promise<unknown[]> {
    await this.#waitForQueue(operations);
    const answer = await this.http.request({ ...batch({ atomic: true, operations }), ...how }, deadline);
    const results = this.#resultsIn(answer, operations);
    throwFailure(results.find(hasFailed), answer);
    return results.map((result, place) => outcomeOf(operations[place]!, result, this.collectionsAsBytes));
  }

  remember(key: string, version: string, isQueued = false): void {
    const known = this.#known.get(key);
    this.#known.delete(key);
    // Versions of one key are ordered as text.
    this.#known.set(key, known && known.version > version ? known : { version, isQueued });
    if (this.#known.size > versions_max) this.#known.delete(this.#known.keys().next().value!);
  }

  #versionOf(key: string): string {
    return this.#known.get(key)?.version ?? '';
  }

  /** Also takes note of their versions. */
  #resultsIn({ response, body }: Answer, operations: Operation[]): Result[] {
    let results: Result[] | undefined;
    try {
      ({ results } = JSON.parse(new TextDecoder().decode(body)));
    } catch { /* refused below */ }
    if (!Array.isArray(results) || results.length !== operations.length) {
      throw new TooOld(`${response.url} does not answer like Armazém: the results of the batch are missing.`);
    }
    for (const { key, version, status } of results) if (version) this.remember(key, version, status === 202);
    return results;
  }

  /** A request can name only one version to wait for, but the writes of several keys may be in a queue. */
  async #waitForQueue(operations: Operation[]): Promise<void> {
    for (const { key } of operations) if (this.#known.get(key)?.isQueued) await this.read(key, {});
  }

  /** Tells the server the newest known version of the key. */
  async #after(key: string, request: Request): Promise<Answer> {
    const known = this.#versionOf(key);
    if (!known) return this.http.request(request);
    try {
      return await this.http.request({ ...request, headers: { ...request.headers, 'Armazem-Min-Version': known } });
    } catch (error) {
      const { type } = error as ArmazemError;
      if (type === `${urn}not-yet-visible`) this.#known.delete(key);  // it never comes if a backup was restored
      if (type !== `${urn}version-too-far-ahead`) throw error;
      // The server's clock was set back.
      return this.http.request({ ...request, headers: { ...request.headers, ...strong } });
    }
  }
}

function batch(body: { atomic?: true; operations: Operation[] }): Request {
  const headers = { ...strong, 'Content-Type': 'application/json', 'Idempotency-Key': randomId() };
  return { method: 'POST', path: '/batch', headers, body: new TextEncoder().encode(JSON.stringify(body)) };
}

const hasFailed = ({ problem, status }: Result): boolean => problem !== undefined && status !== 404;

function throwFailure(result: Result | undefined, { response }: Answer): void {
  if (!result?.problem) return;
  const error = errorOf(result.status, result.problem, response.headers);
  if (error instanceof OutOfRange) [error.value, error.expiresAt] = [result.value as number, timeOf(result.expires_at)];
  throw error;
}

function pathOf(key: string): string {
  if (key === '.' || key === '..') throw new TypeError(`fetch cannot send the key "${key}".`);  // it shortens the path
  return `/store/${encodeURIComponent(key)}`;
}

/** A header that Armazém always sends. */
export function headerOf({ headers, url }: Response, name: string): string {
  const value = headers.get(name);
  if (value === null) throw new TooOld(`${url} does not answer like Armazém: ${name} is missing.`);
  return value;
}

/** Without `crypto.randomUUID`, which browsers only have on https pages and Node.js 18 does not have as a global. */
export const randomId = (): string => [0, 0, 0].map(() => Math.random().toString(36).slice(2)).join('');
