import { type Fields, versionIn } from './arguments.js';
import { type ArmazemError, OutOfRange, TooOld } from './errors.js';
import { parseJson } from './exact_json.js';
import { type Answer, errorOf, type Http, notApplied, type Request, urn } from './http.js';
import { type Operation, outcomeOf, type Result, timeOf } from './operations.js';
import type { Entry } from './types.js';
import { decode } from './values.js';

// Enough for the keys that a program works with at the same time; a few MiB.
const versions_max = 10_000;
export const strong = { 'Cache-Control': 'no-cache' };

/** How long a read is repeated. */
interface Waiting {
  signal?: AbortSignal;
  deadline?: number;
}

/** The requests of a store. A read is never older than what this client has seen of its key. */
export class Session {
  // The newest known version of each key, last used last. A watch or a list can show a write before that is
  // acknowledged, while a cluster's cache still has the old value.
  readonly #known = new Map<string, string>();

  constructor(readonly http: Http) {}

  async read<T>(key: string, headers: Fields, how?: Waiting): Promise<{ entry: Entry<T>; body: Uint8Array } | null> {
    const answer = await this.get(key, 'raw', headers, how);
    if (!answer) return null;
    const { response, body } = answer;
    const version = versionIn(headerOf(response, 'ETag'));
    const contentType = headerOf(response, 'Content-Type');
    const expiresAt = timeOf(response.headers.get('Armazem-Expires'));
    const value = decode(contentType, body) as T;
    return { entry: { value, version, contentType, expiresAt }, body };
  }

  /** Returns null if the key does not exist. */
  async get(key: string, query: string, headers: Fields = {}, how: Waiting = {}): Promise<Answer | null> {
    const answer = await this.#after(key, { path: `${pathOf(key)}?${query}`, headers, signal: how.signal }, how.deadline);
    if (answer.response.status === 404) return null;
    this.remember(key, versionIn(headerOf(answer.response, 'ETag')));
    return answer;
  }

  /** Returns when the write is applied, unless `fields` allow it to be queued. */
  async write(method: string, key: string, fields: Fields, body?: Uint8Array): Promise<Response> {
    const headers = { ...fields, 'Idempotency-Key': randomId() };
    const { response } = await this.http.request({ method, path: pathOf(key), headers, body });
    this.remember(key, headerOf(response, 'Armazem-Version'));
    return response;
  }

  /** One operation, or several that depend on nothing stored. They are not atomic. */
  async writeEach(operations: Operation[]): Promise<unknown[]> {
    let results: Result[] = [];
    const check = (answer: Answer): void => {
      results = this.#resultsIn(answer, operations);
      throwFailure(results.find(hasFailed), answer);
    };
    await this.http.request({ ...batch({ operations }), check });
    return results.map((result, place) => outcomeOf(operations[place]!, result));
  }

  /** As many as fit into one answer, and at least one. */
  async readSome(operations: Operation[]): Promise<[string, unknown][]> {
    let results: Result[] = [];
    const check = (answer: Answer): void => {
      results = this.#resultsIn(answer, operations);
      if (results.every(hasFailed)) throwFailure(results[0], answer);
    };
    await this.http.request({ ...batch({ operations }), check });
    return results.flatMap((result, place): [string, unknown][] => (
      hasFailed(result)
        ? []
        : [[operations[place]!.key, outcomeOf(operations[place]!, result)]]));
  }

  async transact(
    operations: Operation[], deadline?: number, how: Pick<Request, 'signal' | 'timeout'> = {},
  ): Promise<unknown[]> {
    const answer = await this.http.request({ ...batch({ atomic: true, operations }), ...how }, deadline);
    const results = this.#resultsIn(answer, operations);
    throwFailure(results.find(hasFailed), answer);
    return results.map((result, place) => outcomeOf(operations[place]!, result));
  }

  remember(key: string, version: string): void {
    const known = this.#known.get(key) ?? '';
    this.#known.delete(key);
    this.#known.set(key, known > version ? known : version);  // Versions of one key are ordered as text.
    if (this.#known.size > versions_max) this.#known.delete(this.#known.keys().next().value!);
  }

  /** Also takes note of their versions. */
  #resultsIn({ response, body }: Answer, operations: Operation[]): Result[] {
    let results: Result[] | undefined;
    try {
      ({ results } = parseJson<{ results?: Result[] }>(new TextDecoder().decode(body)));
    } catch { /* refused below */ }
    if (!Array.isArray(results) || results.length !== operations.length) {
      throw new TooOld(`${response.url} does not answer like Armazém: the results of the batch are missing.`);
    }
    if (results.some(({ status }) => status === 202)) throw notApplied();
    for (const { key, version } of results) if (version) this.remember(key, version);
    return results;
  }

  /** Tells the server the newest known version of the key. */
  async #after(key: string, request: Request, deadline?: number): Promise<Answer> {
    const known = this.#known.get(key);
    if (!known) return this.http.request(request, deadline);
    try {
      const headers = { ...request.headers, 'Armazem-Min-Version': known };
      return await this.http.request({ ...request, headers }, deadline);
    } catch (error) {
      const { type } = error as ArmazemError;
      if (type === `${urn}not-yet-visible`) this.#known.delete(key);  // it never comes if a backup was restored
      if (type !== `${urn}version-too-far-ahead`) throw error;
      // The server's clock was set back.
      return this.http.request({ ...request, headers: { ...request.headers, ...strong } }, deadline);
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
  if (key === '') {  // The server would take the path for /store.
    const problem = { type: `${urn}key-invalid`, title: 'The key is not acceptable', detail: 'the key is empty' };
    throw errorOf(400, { ...problem, status: 400, retryable: false }, new Headers());
  }
  if (key === '.' || key === '..') throw new TypeError(`fetch cannot send the key "${key}".`);  // it shortens the path
  return `/store/${encodeURIComponent(key)}`;
}

/** A header that this answer of Armazém always has. */
export function headerOf({ headers, url }: Response, name: string): string {
  const value = headers.get(name);
  if (value === null) throw new TooOld(`${url} does not answer like Armazém: ${name} is missing.`);
  return value;
}

/** Without `crypto.randomUUID`, which browsers only have on https pages. */
export const randomId = (): string => crypto.getRandomValues(new BigUint64Array(2)).join('-');
