import { addressOf, authorizationFields } from './arguments.js';
import {
  ArmazemError, Conflict, Forbidden, KeyRequired, OutOfRange, type Problem, Refused, TooOld, Unreachable,
} from './errors.js';

export interface Request {
  method?: string;
  path: string;
  headers?: Record<string, string>;
  body?: Uint8Array;
  signal?: AbortSignal;
  /** The answer has no end. The caller reads it from `response`, and ends it with `abort`. */
  isStream?: boolean;
  /** Milliseconds for each attempt, in place of the store's. */
  timeout?: number;
  /** Throws an error that it finds inside a success. It is treated like any other. */
  check?: (answer: Answer) => void;
}

export interface Answer {
  response: Response;
  body: Uint8Array;
  abort: AbortController;
}

const pause_ms_min = 50;
const pause_ms_max = 2_000;
export const queued = { Prefer: 'respond-async' };
export const urn = 'urn:armazem:problem:';
const errors = new Map([[401, KeyRequired], [403, Forbidden], [404, TooOld], [405, TooOld], [412, Conflict]]);
// Includes answers after which the outcome of a write is unknown: its Idempotency-Key makes the repetition safe.
const temporary = [408, 429, 502, 503, 504];

/** Sends requests, and repeats them while that can help. */
export class Http {
  readonly #url: string;
  readonly #headers: Record<string, string>;

  constructor(url: string | URL, apiKey: string | undefined, readonly timeout: number) {
    this.#url = addressOf(url);
    this.#headers = authorizationFields(apiKey);
  }

  /** Returns successes, and 404 if the key does not exist. */
  async request(whole: Request, deadline = Date.now() + this.timeout): Promise<Answer> {
    const { timeout = this.timeout, check, ...request } = whole;
    for (let pause = pause_ms_min; ; pause = Math.min(2 * pause, pause_ms_max)) {
      try {
        const answer = await this.#attempt(request, Math.min(timeout, deadline - Date.now()));
        check?.(answer);
        return answer;
      } catch (error) {
        const { retryAfter } = error as ArmazemError;
        if (retryAfter === undefined || request.signal?.aborted) throw error;
        const wait = 1_000 * retryAfter + Math.random() * pause;
        if (Date.now() + wait + pause >= deadline) throw error;  // says more than a timeout after a few milliseconds
        await sleep(wait, request.signal);
      }
    }
  }

  async #attempt({ path, signal, isStream, ...options }: Request, timeout: number): Promise<Answer> {
    const abort = new AbortController();
    if (signal?.aborted) abort.abort();
    signal?.addEventListener('abort', () => abort.abort(), { signal: abort.signal });
    const timer = setTimeout(() => abort.abort(new Error(`timeout after ${timeout} ms`)), timeout);
    try {
      const headers = { ...this.#headers, ...options.headers };
      const how = { ...options, headers, signal: abort.signal, redirect: 'manual' } as RequestInit;
      const response = await fetch(this.#url + path, how);
      const body = isStream && response.ok ? new Uint8Array() : new Uint8Array(await response.arrayBuffer());
      this.#judge(path, response, body);
      if (response.status === 202 && headers.Prefer !== queued.Prefer) throw notApplied();
      if (signal && !isStream) abort.abort();  // removes the listener
      return { response, body, abort };
    } catch (error) {
      abort.abort();
      if (error instanceof ArmazemError) throw error;
      const { message, cause } = error as { message: string; cause?: { message?: string; code?: string } };
      const reason = cause?.message || cause?.code || message;
      throw new Unreachable(`No answer from ${this.#url}: ${reason}`, undefined, 0, { cause: error });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Every answer passes here. A redirect is an error, because it often leads to a page for signing in. */
  #judge(path: string, { ok, status, headers }: Response, body: Uint8Array) {
    if (ok && isFromArmazem(path, headers, body)) return;
    const problem = ok ? undefined : problemIn(body);
    if (problem?.type === `${urn}not-found`) return;
    if (problem) throw errorOf(status, problem, headers);
    const retryAfter = retryAfterOf(status, headers);
    const Type = errors.get(status) ?? (retryAfter === undefined ? TooOld : Refused);
    throw new Type(`${this.#url} does not answer like Armazém: status ${status}`, undefined, retryAfter);
  }
}

/** Any web server can answer 200, for example with a maintenance page. */
function isFromArmazem(path: string, headers: Headers, body: Uint8Array): boolean {
  if (path.startsWith('/watch')) return /^text\/event-stream\b/.test(headers.get('Content-Type') ?? '');
  if (path === '/batch') return new TextDecoder().decode(body.subarray(0, 16)).startsWith('{"results":');
  return headers.has('Armazem-Version') || headers.has('Armazem-Source');
}

/** The error for a 202 that was not asked for. A repetition of the write gets its outcome. */
export const notApplied = (): ArmazemError => new Unreachable('The write is queued, but not applied yet.', undefined, 0);

export function errorOf(status: number, problem: Problem, headers: Headers): ArmazemError {
  const { type, title, detail } = problem;
  const Type = type === `${urn}out-of-range` ? OutOfRange : errors.get(status) ?? Refused;
  return new Type(`${title}: ${detail}`, problem, retryAfterOf(status, headers));
}

function retryAfterOf(status: number, headers: Headers): number | undefined {
  return temporary.includes(status) ? Number(headers.get('Retry-After')) || 0 : undefined;
}

/** Undefined if the answer comes from something else, such as a proxy. */
function problemIn(body: Uint8Array): Problem | undefined {
  try {
    const problem = JSON.parse(new TextDecoder().decode(body));
    return problem.type.startsWith(urn) ? problem : undefined;
  } catch {
    return undefined;
  }
}

/** Ends early when `signal` aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : ms);
    signal?.addEventListener('abort', finish);
  });
}
