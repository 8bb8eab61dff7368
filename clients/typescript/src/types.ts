// What the calls of a store take and return.

export interface StoreOptions {
  /** Of a server, or of the proxy in front of a cluster. */
  url?: string | URL;
  apiKey?: string;
  /** How many milliseconds an operation may take, including its repetitions. Default: 30,000. */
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
  /** A key that exists keeps its expiry. `ttl` is then only for a new key. */
  keepTtl?: boolean;
  /** Write only if the key has this version. */
  ifVersion?: string;
  /** Write only if the key does not exist. */
  ifAbsent?: boolean;
}

/** The result of a write that may be queued. */
export interface Receipt {
  key: string;
  version: string;
  /** If false, it is only durable in a cluster's queue, and `GET /operations/{version}?key={key}` tells its outcome. */
  applied: boolean;
}

export type Change<T = unknown> =
  /** `value` is undefined only with `keysOnly`, and for a collection above `--value-max`. */
  | { type: 'put'; key: string; version: string; value: T | undefined; expiresAt: Date | null }
  | { type: 'delete'; key: string; version: string }
  /** It has the version of the value that has expired. */
  | { type: 'expire'; key: string; version: string; expiresAt: Date }
  /** The watch has begun, or has lost changes. Read the keys; all later changes follow. */
  | { type: 'reset' };

export interface WatchOptions {
  /** Ends the watch. */
  signal?: AbortSignal;
  /** Changes have no values, so none is read. */
  keysOnly?: boolean;
  /** Every watch has expiries. */
  expiries?: true;
}

export interface AddOptions {
  /** Add only if the sum is at least this. */
  min?: number;
  /** Add only if the sum is at most this. */
  max?: number;
  /** Seconds after which the key expires, if this call creates it. */
  ttl?: number;
  ifVersion?: string;
}

export interface LockOptions {
  /** For how many seconds the lock outlives a holder that has died. Default: 30. */
  ttl?: number;
  /** How many milliseconds to wait for it. Default: for ever. */
  wait?: number;
  /** Ends the waiting. */
  signal?: AbortSignal;
}

/** It renews itself, and keeps Node.js running, until it is released or lost. */
export interface Lock {
  /** Higher for each new holder of this lock. */
  readonly token: number;
  readonly held: boolean;
  /** Aborts with LockLost when the lock can no longer be trusted: before it expires, unless its key was deleted. */
  readonly lost: AbortSignal;
  /** Throws LockLost if the lock was lost meanwhile. If the server is unavailable, the lock expires by itself. */
  release(): Promise<void>;
}
