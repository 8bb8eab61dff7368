/** An error as the server describes it (RFC 9457). */
export interface Problem {
  type: string;
  title: string;
  detail: string;
  [member: string]: unknown;
}

/** Every error that comes from the server or the network is an ArmazemError. */
export class ArmazemError extends Error {
  override name = 'ArmazemError';

  constructor(
    message: string,
    /** The server's explanation with all its members. Undefined if the server gave none. */
    readonly problem?: Problem,
    /** Seconds after which the same request can succeed. Undefined if it will fail again. */
    readonly retryAfter?: number,
    options?: { cause: unknown },
  ) {
    super(message, options);
  }

  /** Identifies the problem and never changes, for example `urn:armazem:problem:value-too-large`. */
  get type(): string { return this.problem?.type ?? 'about:blank'; }
  get title(): string { return this.problem?.title ?? ''; }
  get detail(): string { return this.problem?.detail ?? ''; }

  /** Of the operation that made a transaction fail, from 0. */
  get index(): number | undefined {
    const found = /^operations\[(\d+)\]/.exec(String(this.problem?.field));
    return found ? Number(found[1]) : undefined;
  }
}

/** No server answered in time. A write may or may not have happened. */
export class Unreachable extends ArmazemError {
  override name = 'Unreachable';
}

/** The server lacks something that this package needs: it is too old, or it is not Armazém. */
export class TooOld extends ArmazemError {
  override name = 'TooOld';
}

/** The server requires an API key, and the request had none or a wrong one. */
export class KeyRequired extends ArmazemError {
  override name = 'KeyRequired';
}

/** The API key does not allow this. The message names the missing right. */
export class Forbidden extends ArmazemError {
  override name = 'Forbidden';
}

/** The condition of a write does not hold, because another client was faster. Nothing was changed. */
export class Conflict extends ArmazemError {
  override name = 'Conflict';
}

/** Any other problem. Decide by `type`. */
export class Refused extends ArmazemError {
  override name = 'Refused';
}

/** The sum would be less than `min` or more than `max`. Nothing was changed. */
export class OutOfRange extends Refused {
  override name = 'OutOfRange';
  /** Of the counter as it is. Undefined in a transaction. */
  value?: number;
  expiresAt?: Date | null;
}

/** The lock was lost before its release, so somebody else may have held it meanwhile. */
export class LockLost extends ArmazemError {
  override name = 'LockLost';
}
