// The changes of a watch, across any number of connections.

import type { Fields } from './arguments.js';
import { TooOld } from './errors.js';
import { events } from './events.js';
import { sleep } from './http.js';
import { type Listed, timeOf } from './operations.js';
import { headerOf, type Session } from './session.js';
import type { Change, ChangeOrExpiry } from './types.js';
import { embedded } from './values.js';

/** `filter`: "prefix=…" or "key=…", encoded. */
export async function* changes(
  session: Session, filter: string, expiries: boolean, signal?: AbortSignal,
): AsyncGenerator<Change | ChangeOrExpiry> {
  const path = `/watch?${filter}${expiries ? '&expiries' : ''}`;
  let lastId: string | undefined;
  while (!signal?.aborted) {
    const [headers, deadline]: [Fields, number?] = lastId ? [{ 'Last-Event-ID': lastId }, Infinity] : [{}];
    try {
      const answer = await session.http.request({ path, headers, signal, isStream: true }, deadline);
      if (!headerOf(answer.response, 'Content-Type').startsWith('text/event-stream')) {
        throw new TooOld(`${answer.response.url} does not answer like Armazém: these are not events.`);
      }
      for await (const { id, event, data } of events(answer)) {
        // Not earlier: without an id, a broken connection would lose what happens while the caller reads the keys.
        const isNew = !lastId;
        lastId = id ?? lastId;
        if (isNew) yield { type: 'reset' };
        if (event) yield changeOf(session, event, data!, expiries);
      }
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
    await sleep(Math.random() * 1_000, signal);  // all clients of a stopped server would come back at once
  }
}

function changeOf(session: Session, type: string, data: string, expiries: boolean): Change | ChangeOrExpiry {
  if (type === 'reset') return { type };
  const entry: Listed = JSON.parse(data);
  const { key, version } = entry;
  const expiresAt = timeOf(entry.expires_at);
  session.remember(key, version);
  if (type === 'delete') return { type, key, version };
  if (type === 'expire') return { type, key, version, expiresAt: expiresAt! };
  return { type: 'put', key, version, value: embedded(entry, session.collectionsAsBytes), ...(expiries && { expiresAt }) };
}
