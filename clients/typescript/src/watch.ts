// The changes of a watch, across any number of connections.

import type { Fields } from './arguments.js';
import type { ArmazemError } from './errors.js';
import { events } from './events.js';
import { parseJson } from './exact_json.js';
import { sleep, urn } from './http.js';
import { type Listed, timeOf } from './operations.js';
import { type Session, strong } from './session.js';
import type { Change } from './types.js';
import { embedded } from './values.js';

/** `filter`: "prefix=…" or "key=…", encoded. */
export async function* changes(
  session: Session, filter: string, keysOnly: boolean, signal?: AbortSignal,
): AsyncGenerator<Change> {
  const path = `/watch?${filter}${keysOnly ? '&keys_only' : ''}`;
  const values = keysOnly ? undefined : new MissingValues(session, signal);
  let lastId: string | undefined;
  while (!signal?.aborted) {
    const [headers, deadline]: [Fields, number?] = lastId ? [{ 'Last-Event-ID': lastId }, Infinity] : [{}];
    try {
      const answer = await session.http.request({ path, headers, signal, isStream: true }, deadline);
      for await (const { id, event, data } of events(answer)) {
        // Not earlier: without an id, a broken connection would lose what happens while the caller reads the keys.
        const isNew = !lastId;
        lastId = id ?? lastId;
        if (isNew) yield { type: 'reset' };
        if (!event) continue;
        const told = changeOf(session, event, data!);
        const change = values ? await values.complete(told) : told;
        if (change) yield change;
      }
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
    await sleep(Math.random() * 1_000, signal);  // all clients of a stopped server would come back at once
  }
}

function changeOf(session: Session, type: string, data: string): Change {
  if (type === 'reset') return { type };
  const entry = parseJson<Listed>(data);
  const { key, version } = entry;
  const expiresAt = timeOf(entry.expires_at);
  session.remember(key, version);
  if (type === 'delete') return { type, key, version };
  if (type === 'expire') return { type, key, version, expiresAt: expiresAt! };
  return { type: 'put', key, version, value: embedded(entry), expiresAt };
}

/** Reads the values that events lack. By then, the key may have changed again. */
class MissingValues {
  readonly #readAhead = new Map<string, string>();  // the versions that a read has returned before their events came

  constructor(readonly session: Session, readonly signal?: AbortSignal) {}

  /** Undefined if the caller gets a later state of the key instead. */
  async complete(change: Change): Promise<Change | undefined> {
    if (change.type === 'reset') {
      this.#readAhead.clear();
      return change;
    }
    const { key, version } = change;
    const ahead = this.#readAhead.get(key) ?? '';
    if (version < ahead) return undefined;
    this.#readAhead.delete(key);
    if (change.type !== 'put') return change;
    if (version === ahead) return undefined;
    if (change.value !== undefined) return change;
    try {
      const found = await this.session.read(key, strong, { signal: this.signal, deadline: Infinity });
      if (!found) return undefined;  // Its `delete` or `expire` follows.
      const { entry } = found;
      if (entry.version > version) this.#readAhead.set(key, entry.version);
      return { type: 'put', key, version: entry.version, value: entry.value, expiresAt: entry.expiresAt };
    } catch (error) {
      if ((error as ArmazemError).type !== `${urn}collection-too-large`) throw error;
      return change;
    }
  }
}
