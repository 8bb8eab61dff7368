// All requests of the console. docs/use/api.md describes them.
import { fromBase64, toBase64 } from './base64.js';
import { MEMBERS_MAX, membersOf, shapeOf } from './collection.js';
import { events } from './events.js';
import { SEPARATORS, foldersBelow } from './folders.js';
import { claim, mayHold, release } from './turns.js';
import { t } from './words.js';

const SHOWN_MAX = 64 * 1024; // bytes of a value that are shown; the rest is there to download
const PAGE = 1000; // keys of a request
const CLOCK_TOLERANCE_MS = 3000; // the header Date has whole seconds
const IMAGE_MAX = 4 * 1024 * 1024;
const JSON_MAX = 256 * 1024; // a part of JSON cannot be formatted
const MEMBERS_PAGE = 100;
const PENDING_PAGE = 20;
const STATUS_MS = 4000; // for an answer that needs no work; after this, it counts as missed
const ANSWER_MS = 30_000; // for any other
const BYTES_PER_MS_MIN = 10; // a large value gets more time
const ROOT = new URL('..', import.meta.url).pathname; // '/', or where a proxy has put the server
const STORAGE = `armazem-api-key${ROOT.slice(0, -1)}`; // of this tab, forgotten when it closes

/** A path of the server as the browser must ask for it. */
export const located = (path) => ROOT + path.replace(/^\//, '');

/** What the server refused: an application/problem+json, or what a proxy said instead. */
export class Refused extends Error {
  constructor(status, problem) {
    super(problem.detail ?? '');
    this.status = status;
    this.title = problem.title ?? `HTTP ${status}`;
    this.detail = this.message;
  }
}

export const forgetKey = () => sessionStorage.removeItem(STORAGE);

function authorization() {
  const key = sessionStorage.getItem(STORAGE);
  // A header takes one character for each byte, and a password may have any letters.
  return key ? { Authorization: `Bearer ${String.fromCharCode(...new TextEncoder().encode(key))}` } : {};
}

let skew = 0; // how far the server's clock is ahead of this one

/** The time on the server: ages and expiry are right even if the clock of this machine is wrong. */
export const now = () => Date.now() + skew;

function setClock(date) {
  const ahead = Date.parse(date) - Date.now();
  skew = Math.abs(ahead) > CLOCK_TOLERANCE_MS ? ahead : 0;
}

/** Options that end a request which takes too long. */
const promptly = () => ({ signal: AbortSignal.timeout(STATUS_MS) });
const inTimeFor = (bytes = 0) => ({ signal: AbortSignal.timeout(ANSWER_MS + Math.ceil(bytes / BYTES_PER_MS_MIN)) });

/** A proxy can answer 200 with a page of its own. A stored value can be any page, too, but it has a header of ours. */
const isFromServer = ({ headers, url }) => headers.has('Armazem-Source')
  || (!url.endsWith('?raw') && /^(application\/json|text\/event-stream)\b/.test(headers.get('Content-Type') ?? ''));

/** The console never asks for a 202, and it is no success. */
const notApplied = () => new TypeError('The write is queued, but not applied yet.');

async function ask(method, path, { headers = {}, ...options } = {}) {
  const all = { 'Cache-Control': 'no-cache', ...authorization(), ...headers };
  const request = { method, headers: all, cache: 'no-store', redirect: 'manual', ...inTimeFor(options.body?.length), ...options };
  const response = await fetch(located(path), request);
  setClock(response.headers.get('Date'));
  if (response.ok && !isFromServer(response)) throw new TypeError('The answer does not come from Armazém.');
  if (response.status === 202) throw notApplied();
  if (response.ok) return response;
  if (response.type === 'opaqueredirect') throw new TypeError('The answer is a redirect.');
  if (response.status === 401) document.dispatchEvent(new Event('unauthenticated'));
  throw new Refused(response.status, await response.json().catch(() => ({})));
}

const json = async (...request) => (await ask(...request)).json();

// ---- Who may do what

/** {keysRequired, key: {id, note, expires} or null, scopes: [{prefix, permissions}], serves, otherPort, valueMax}. */
export async function access() {
  const answer = await json('GET', '/access', promptly());
  const { key } = answer;
  return {
    keysRequired: answer.keys_required,
    key: key ? { id: key.id, note: key.note, expires: timeOf(key.expires_at) } : null,
    scopes: answer.scopes,
    serves: answer.serves,
    otherPort: answer.other_port ?? null,
    valueMax: answer.value_max_bytes ?? null,
  };
}

/** Keeps the API key for this tab if the server accepts it; returns what access() does. */
export async function signIn(key) {
  sessionStorage.setItem(STORAGE, key);
  try {
    return await access();
  } catch (refused) {
    forgetKey();
    throw refused;
  }
}

// ---- Lists

const timeOf = (text) => (text ? Date.parse(text) : null);

/** A version is a UUIDv7: its first 48 bits are the milliseconds of the write. */
const writtenOf = (version) => Number.parseInt(version.slice(0, 8) + version.slice(9, 13), 16);

const entryOf = (answer) => ({
  key: answer.key,
  version: answer.version,
  size: answer.size,
  count: answer.count ?? null,
  type: answer.content_type,
  written: timeOf(answer.written_at),
  expires: timeOf(answer.expires_at),
});

const query = (values) => Object.entries(values).filter(([, value]) => value !== null)
  .map(([name, value]) => (value === true ? name : `${name}=${encodeURIComponent(value)}`)).join('&');

/** One page of the keys that begin with a prefix: {entries, next}; `next` is null after the last one. */
export async function list(prefix, after = null, limit = PAGE) {
  const answer = await json('GET', `/store?${query({ prefix, after, limit, keys_only: true })}`);
  return { entries: answer.entries.map(entryOf), next: answer.next ?? null };
}

/** One step of a search by `match` and `type`, of which one may be null: {entries, next, examined}. */
export async function search(prefix, { match, type }, after) {
  const answer = await json('GET', `/store?${query({ prefix, match, type, after, limit: PAGE, keys_only: true })}`);
  return { entries: answer.entries.map(entryOf), next: answer.next ?? null, examined: answer.examined };
}

/** The entry of one key, or null. Unlike a GET of the value, this never fails for a key that does not exist. */
export async function find(key) {
  const { entries: [first] } = await list(key, null, 1);
  return first?.key === key ? first : null;
}

/** One page of a list that is grouped by one separator: {folders, next}. Its keys may be in folders of the other. */
async function grouped(prefix, options) {
  const { prefixes, entries = [], next = null } = await json('GET', `/store?${query({ prefix, limit: PAGE, ...options })}`);
  return { folders: foldersBelow(prefix, [...prefixes, ...entries.map(({ key }) => key)]), next };
}

/**
 * The folders directly below a prefix, in any order: {folders, next}. The server groups by one separator at a time.
 * Usually one of them makes all keys fit into a page; else `next` has a cursor for each.
 */
export async function folders(prefix, after = null) {
  for (const delimiter of after ? [] : SEPARATORS) {
    const page = await grouped(prefix, { delimiter, keys_only: true });
    if (!page.next) return page;
  }
  const [found, next] = [[], []];
  for (const [delimiter, cursor] of after ?? SEPARATORS.map((one) => [one, null])) {
    const page = await grouped(prefix, { delimiter, after: cursor, prefixes_only: true });
    found.push(...page.folders);
    if (page.next) next.push([delimiter, page.next]);
  }
  return { folders: [...new Set(found)], next: next.length ? next : null };
}

/** Whether there is a folder among the first keys of a prefix: cheap, even if it has a million. */
export async function hasFolders(prefix) {
  return (await grouped(prefix, { delimiter: '/', limit: 100, keys_only: true })).folders.length > 0;
}

/** One step of a count: {count, size, next}. */
export async function count(prefix, after = null) {
  const answer = await json('GET', `/store?${query({ prefix, after, count: true })}`);
  return { count: answer.count, size: answer.value_bytes, next: answer.next ?? null };
}

/** One step of deleting all keys that begin with a prefix: {deleted, next}. */
export async function removeAll(prefix, after = null) {
  const answer = await json('DELETE', `/store?${query({ prefix, after })}`);
  return { deleted: answer.deleted, next: answer.next ?? null };
}

// ---- Queues

const LENGTHS_MAX = 200; // keys of a request
const QUERY_MAX = 4000; // characters, before the last key

/** [{key, type, count}] for any number of keys. */
export async function lengths(keys) {
  const found = [];
  for (let i = 0; i < keys.length;) {
    let text = '';
    for (const end = Math.min(keys.length, i + LENGTHS_MAX); i < end && text.length < QUERY_MAX; i += 1) {
      text += `&${query({ key: keys[i] })}`;
    }
    found.push(...(await json('GET', `/queues/lengths?${text.slice(1)}`)).lengths);
  }
  return found;
}

export const waiting = async (prefix) => (await json('GET', `/queues/waiting?${query({ prefix })}`)).waiting;
export const groups = (key) => json('GET', `/queues/groups?${query({ key })}`);

/** One page of a group's pending entries: {count, pending, next}. The group's name is bytes. */
export function pending(key, group, after) {
  const name = Array.from(group, (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');
  return json('GET', `/queues/pending?${query({ key, after, limit: PENDING_PAGE })}&group=${name}`);
}

// ---- Values

const pathOf = (key) => `/store/${encodeURIComponent(key).replaceAll('%2F', '/')}`;

/**
 * Browsers remove '.' and '..' from a path, and proxies make '/' of '//'. So such keys are read from a list and written
 * in a batch.
 */
const fitsPath = (key) => !/\/\/|\/\.\.?(\/|$)/.test(`/${key}`);

export const isJson = (type) => /^application\/(.*\+)?json\b/.test(type);

function wholeMax(type) {
  return type.startsWith('image/') ? IMAGE_MAX : isJson(type) ? JSON_MAX : SHOWN_MAX;
}

/** The value of an entry, or its beginning: {…entry, bytes, whole}. Null if the key is gone. */
export async function read(entry, all = false) {
  if (shapeOf(entry.type)) return readCollection(entry, all);
  const part = !all && entry.size > wholeMax(entry.type);
  if (!fitsPath(entry.key)) return readFromList(entry, part);
  const headers = part ? { Range: `bytes=0-${SHOWN_MAX - 1}` } : {};
  try {
    const response = await ask('GET', `${pathOf(entry.key)}?raw`, { headers, ...inTimeFor(entry.size) });
    const type = response.headers.get('Content-Type') ?? '';
    if (shapeOf(type)) return readCollection({ ...entry, type }, all); // it has become one meanwhile
    const bytes = new Uint8Array(await response.arrayBuffer());
    const size = Number(response.headers.get('Content-Range')?.split('/')[1] ?? bytes.length);
    const version = versionOf(response.headers.get('ETag'));
    return {
      key: entry.key, version, size, bytes, whole: bytes.length === size, type,
      written: writtenOf(version),
      expires: timeOf(response.headers.get('Armazem-Expires')),
    };
  } catch (refused) {
    if (refused.status === 404) return null;
    if (refused.status === 416) return read({ ...entry, size: 0 }); // it is empty by now, and has no first part
    throw refused;
  }
}

/** The version in an ETag, which whoever compresses the answer extends, or makes weak. */
const versionOf = (etag) => etag?.match(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/)?.[0] ?? null;

async function readFromList({ key, size }, part) {
  const wanted = query({ prefix: key, limit: 1, values: 'base64' });
  const { entries: [first] } = await json('GET', `/store?${wanted}`, inTimeFor(size));
  if (first?.key !== key) return null;
  if (shapeOf(first.content_type)) return readCollection(entryOf(first), false);
  const bytes = fromBase64(first.value_base64).subarray(0, part ? SHOWN_MAX : undefined);
  return { ...entryOf(first), bytes, whole: bytes.length === first.size };
}

/** As read(), with `members` if they are few enough to be shown at once. The bytes of a large one are left out. */
async function readCollection({ key, count: known }, all) {
  const isLarge = !all && known > MEMBERS_MAX;
  const { entries: [first] } = await json('GET', `/store?${query({ prefix: key, limit: 1, keys_only: isLarge || null })}`);
  if (first?.key !== key) return null;
  const entry = entryOf(first);
  const shape = shapeOf(entry.type);
  if (!shape) return read(entry, all);
  if (isLarge && !(entry.count > MEMBERS_MAX)) return readCollection(entry, all);
  const whole = 'value_base64' in first;
  const members = 'value' in first && entry.count <= MEMBERS_MAX ? membersOf(first.value, shape) : null;
  return { ...entry, bytes: fromBase64(first.value_base64 ?? ''), whole, members, json: first.value };
}

/** One page of a collection: {members, count, next}. `after` is '' for the first. */
export async function members(key, after, reverse) {
  const path = fitsPath(key) ? pathOf(key) : `/store/${encodeURIComponent(key)}`;
  const answer = await json('GET', `${path}?${query({ members_after: after, limit: MEMBERS_PAGE, reverse: reverse || null })}`);
  return { members: membersOf(answer.members, answer.type), count: answer.count, next: answer.next ?? null };
}

/**
 * Stores bytes and returns the new version. `version`: only over this one; null: only if the key does not exist;
 * undefined: over any. A repetition with the same `id` is applied once.
 */
export async function write(key, bytes, { type, expires = null, version, id = newId() }) {
  const ttl = expires && Math.max(1, Math.ceil((expires - now()) / 1000));
  if (!fitsPath(key)) {
    const condition = version ? { if_match: version } : version === null ? { if_none_match: '*' } : {};
    const value = { value_base64: toBase64(bytes), content_type: type, ...(ttl && { ttl }), ...condition };
    return (await batch([{ op: 'put', key, ...value }], id))[0].version;
  }
  const condition = version ? { 'If-Match': `"${version}"` } : version === null ? { 'If-None-Match': '*' } : {};
  const headers = { 'Content-Type': type, 'Idempotency-Key': id, ...(ttl && { 'Armazem-TTL': ttl }), ...condition };
  return (await json('PUT', pathOf(key), { headers, body: bytes })).version;
}

/**
 * Stores a hash over this version, and the key keeps its expiry. `version` null: only if the key does not exist, and
 * then with `expires`. False if the condition does not hold.
 * @param {string} key
 * @param {unknown} value
 * @param {{version: string | null, expires?: number | null}} how
 */
export async function replaceHash(key, value, { version, expires = null }) {
  const how = version ? { if_match: version, keep_ttl: true }
    : { if_none_match: '*', ...(expires && { expires_at: new Date(expires).toISOString() }) };
  const [result] = await batch([{ op: 'put', key, type: 'hash', value, ...how }], newId(), 412);
  return !result.problem;
}

/** Deletes a key whatever its version is. */
export const remove = (key) => batch([{ op: 'delete', key }]);

/** Deletes the keys that still have the versions of these entries. Returns how many were {deleted, changed}. */
export async function removeEach(entries) {
  const operations = entries.map(({ key, version }) => ({ op: 'delete', key, if_match: version }));
  const results = operations.length ? await batch(operations, newId(), 412) : [];
  return {
    deleted: results.filter(({ problem }) => !problem).length,
    changed: results.filter(({ problem }) => problem?.current_etag).length,
  };
}

/** Changes when this version of a key expires, without its value. False if the key has another version. */
export async function touch(entry, expires) {
  const when = expires ? { expires_at: new Date(expires).toISOString() } : {};
  const [result] = await batch([{ op: 'touch', key: entry.key, if_match: entry.version, ...when }], newId(), 412);
  return !result.problem;
}

const ATTEMPTS_MAX = 50;

/** Repeats a read and its conditional write while `attempt` returns false, because another client wrote between them. */
export async function untilUndisturbed(attempt) {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts += 1) if (await attempt()) return;
  throw new Refused(412, { title: t('This key changes too often'), detail: t('Nothing was saved. Use a Redis client.') });
}

/** The results of some operations; throws the first problem that has another status than the expected one. */
async function batch(operations, id = newId(), expected = 404) {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': id };
  const { results } = await json('POST', '/batch', { headers, body: JSON.stringify({ operations }) });
  const failed = results.find((one) => one.problem && one.status !== expected);
  if (failed) throw new Refused(failed.status, failed.problem);
  if (results.some(({ status }) => status === 202)) throw notApplied();
  return results;
}

/** crypto.randomUUID() does not exist on pages from http://. */
export const newId = () => toBase64(crypto.getRandomValues(new Uint8Array(18)));

// ---- Changes

const RETRY_MS = 2000;
const TURN_MS = 500; // how long a window listens if it may not hold a connection
const SILENCE_MS = 60_000; // the server sends something every 15 s (--watch-heartbeat)
const pause = () => new Promise((done) => { setTimeout(done, RETRY_MS); });
const untilVisible = () => document.hidden
  && new Promise((done) => { document.addEventListener('visibilitychange', done, { once: true }); });

/**
 * Calls `onchange({deleted, expired, …entry})` for each change below a prefix, `onreset()` if changes were missed, and
 * `onstate(live)`. Pauses while the tab is hidden. Returns {opened, stop()}: list the keys after `opened`, so that no
 * change is missed between the two. By fetch, because EventSource cannot send an API key.
 */
export function watch(prefix, { onchange, onreset, onstate }) {
  let connection = new AbortController();
  let last = null; // the id of the last event: the server continues after it
  let stopped = false;
  let resting = false; // the connection was given up for other windows: nothing is wrong
  let timer = 0;

  function rest() {
    resting = true;
    connection.abort();
  }

  function after(time, action) {
    clearTimeout(timer);
    timer = setTimeout(action, time);
  }

  const abort = () => connection.abort();
  const hide = () => {
    if (!document.hidden) { claim(rest); return; }
    release();
    abort();
  };
  document.addEventListener('visibilitychange', hide);
  if (!document.hidden) claim(rest);

  async function follow(again, settle) {
    const headers = last ? { 'Last-Event-ID': last } : {};
    const path = `/watch?${query({ prefix, keys_only: true })}`;
    after(STATUS_MS, abort);
    const response = await ask('GET', path, { headers, signal: connection.signal });
    const holds = mayHold();
    if (holds) after(SILENCE_MS, abort); else after(TURN_MS, rest);
    onstate(true);
    if (again && !last) onreset();
    settle();
    for await (const { id, name, data } of events(response.body)) {
      if (stopped) return;
      if (holds) after(SILENCE_MS, abort);
      last = id ?? last;
      if (name === 'reset') onreset();
      else if (data) onchange({ deleted: name !== 'put', expired: name === 'expire', ...entryOf(JSON.parse(data)) });
    }
  }

  async function followAlways(settle) {
    for (let again = false; !stopped; again = true) {
      await follow(again, settle).catch(() => {});
      clearTimeout(timer);
      settle(); // without live updates there is still a list
      if (stopped) return;
      if (!document.hidden) {
        if (!resting) onstate(false);
        await pause();
      }
      await untilVisible();
      [connection, resting] = [new AbortController(), false];
    }
  }

  const stop = () => {
    if (!stopped) release();
    stopped = true;
    abort();
    document.removeEventListener('visibilitychange', hide);
  };
  return { opened: new Promise((settle) => { followAlways(settle); }), stop };
}

// ---- The server itself

/** {checks: [{name, status, detail}], version, uptime_seconds}; a server that is not ready answers too, with 503. */
export async function health() {
  const request = { cache: 'no-store', headers: authorization(), ...promptly() };
  const answer = await (await fetch(located('/health/ready?verbose'), request)).json();
  if (!answer.checks) throw new Refused(answer.status, answer); // from a proxy
  return answer;
}

/** {cluster, history}: what /cluster answers and, unless `since` is null, the points of the history after this time. */
export async function overview(since) {
  const from = since ? `?since=${new Date(since).toISOString()}` : '';
  const [cluster, history] = await Promise.all([
    json('GET', '/cluster', promptly()), since !== null && json('GET', `/cluster/history${from}`, promptly()),
  ]);
  return { cluster, history };
}

/** The slow requests of the last hour. */
export const slow = () => json('GET', '/slow');
