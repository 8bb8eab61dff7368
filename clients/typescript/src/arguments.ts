// Turns what callers pass into what is sent, and refuses mistakes before anything is sent. JavaScript has no compiler
// that would notice them, so nothing here trusts the declared types.

export type Fields = Record<string, string>;

/** Names that other stores and languages have, in lower case and without `_` or `-`, and what they are called here. */
const synonyms: [RegExp, string][] = [
  [/keep/, 'keepTtl'],
  [/ttl|expir|^[ep]x$|maxage/, 'ttl'],
  [/absent|^nx$|nonematch|notexist|createonly/, 'ifAbsent'],
  [/version|match|etag|^cas$/, 'ifVersion'],
  [/url|^host|^port$|endpoint|address/, 'url'],
  [/key$|token|password|^auth/, 'apiKey'],
  [/timeout/, 'timeout'],
];

function meantBy(name: string, known: string[]): string | undefined {
  const plain = name.toLowerCase().replace(/[_-]/g, '');
  return synonyms.find(([pattern, ours]) => known.includes(ours) && pattern.test(plain))?.[1];
}

/** 'Undefined', 'String', 'Object', 'Promise', …: says what something is without showing it. */
export const kindOf = (given: unknown): string => Object.prototype.toString.call(given).slice(8, -1);

/** Half of a character such as an emoji. UTF-8 has no form of it. */
export const hasLoneSurrogate = (text: string): boolean => /\p{Surrogate}/u.test(text);

const warned = new Set<string>();

function warnOnce(message: string): void {
  if (!warned.has(message)) console.warn(`armazem: ${message}`);
  warned.add(message);
}

function unknownOptions(call: string, options: unknown, known: string[]): string[] {
  if (kindOf(options) !== 'Object') {
    throw new TypeError(`${call} takes its options as { ${known.join(', ')} }, not as ${kindOf(options)}.`);
  }
  return Object.entries(options as object)
    .filter(([name, value]) => value !== undefined && !known.includes(name))
    .map(([name]) => name);
}

function noSuchOption(call: string, name: string, known: string[]): string {
  const meant = meantBy(name, known);
  return `${call} has no option "${name}". ${meant ? `Did you mean "${meant}"?` : `It has: ${known.join(', ') || 'none'}.`}`;
}

export function checkOptions(call: string, options: unknown, known: string[]): void {
  const [name] = unknownOptions(call, options, known);
  if (name !== undefined) throw new TypeError(noSuchOption(call, name, known));
}

/** Programs pass their whole configuration. With an address in it, settings of other subjects get only a warning. */
export function checkStoreOptions(options: unknown): void {
  const [call, known] = ['new Store()', ['url', 'apiKey', 'timeout']];
  for (const name of unknownOptions(call, options, known)) {
    const given = options as Record<string, unknown>;
    const message = noSuchOption(call, name, known);
    const changesResults = /collection|bytes/i.test(name);
    if (changesResults || given[meantBy(name, known) ?? 'url'] === undefined) throw new TypeError(message);
    warnOnce(message);
  }
}

/** A key or a prefix. Numbers, and objects with a text of their own such as ids, stand for that text. */
export function textOf(name: string, given: unknown): string {
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given);
  const hasText = typeof given === 'string' || typeof given === 'bigint' || Number.isFinite(given)
    || (isObject && 'toString' in given && !String(given).startsWith('[object '));
  if (!hasText) throw new TypeError(`The ${name} must be a string, not ${kindOf(given)}.`);
  const text = String(given);
  if (hasLoneSurrogate(text)) throw new TypeError(`The ${name} has half of a character (a lone surrogate).`);
  return text;
}

export function keysOf(given: unknown): string[] {
  if (!isIterable(given)) throw new TypeError(`The keys must be an array or another iterable, not ${kindOf(given)}.`);
  return Array.from(given, (key) => textOf('key', key));
}

/** Keys with their values. */
export function pairsOf(given: unknown): [string, unknown][] {
  const pairs = isIterable(given) ? [...given] : kindOf(given) === 'Object' && Object.entries(given as object);
  if (!pairs || !pairs.every((pair) => Array.isArray(pair) && pair.length === 2)) {
    throw new TypeError('The values must be an object, a Map, or an iterable of [key, value].');
  }
  return pairs as [string, unknown][];
}

function isIterable(given: unknown): given is Iterable<unknown> {
  return typeof given === 'object' && given !== null && Symbol.iterator in given;
}

export function flagOf(name: string, given: unknown): boolean {
  if (typeof given === 'string') throw new TypeError(`${name} must be true or false, not a string.`);
  return Boolean(given);
}

/** Without a slash at its end. No message shows the address: it may hold a password, or be the API key. */
export function addressOf(given: unknown): string {
  let url: URL | undefined;
  try {
    url = new URL(given as string);
  } catch { /* refused below */ }
  if (!url || !/^https?:$/.test(url.protocol) || url.search || url.hash) {
    throw new TypeError('url is not an address like http://127.0.0.1:8000.');
  }
  if (url.username || url.password) throw new TypeError('url must not have a user or a password. Use apiKey.');
  const address = url.origin + url.pathname.replace(/\/+$/, '');
  if (address.endsWith('/store')) throw new TypeError(`${address}: leave out /store, which every request adds.`);
  return address;
}

export function timeoutOf(given: unknown): number {
  const ms = typeof given === 'string' ? Number(given) : given;
  if (typeof ms !== 'number' || !(ms > 0)) throw new TypeError('timeout must be a number of milliseconds above 0.');
  return Math.min(ms, 2 ** 31 - 1);  // a longer timer would fire at once
}

/** Drops what a file adds to a key. No message may contain the key, because messages end up in logs. */
export function authorizationFields(apiKey: unknown): Fields {
  if (!apiKey) return {};
  const text = apiKey instanceof Uint8Array ? new TextDecoder().decode(apiKey) : apiKey;
  if (typeof text !== 'string') throw new TypeError(`apiKey must be a string, not ${kindOf(apiKey)}.`);
  const key = text.trim();  // also a byte order mark
  if (/[^ -~]/.test(key)) {
    throw new TypeError('apiKey has several lines, or characters that no API key has. Its form is id.secret.');
  }
  return key ? { Authorization: `Bearer ${key}` } : {};
}

/** Rounds up to whole seconds, so that no key expires early. The server checks the range. */
export function expiryFields(ttl: unknown): Fields {
  if (ttl === undefined) return {};
  const isText = typeof ttl === 'string' && ttl.trim() !== '';  // from an environment variable, for example
  const seconds = isText || typeof ttl === 'bigint' ? Number(ttl) : ttl;
  if (typeof seconds !== 'number' || !Number.isFinite(seconds)) {
    throw new TypeError('ttl must be a number of seconds. To keep the key for ever, leave it out.');
  }
  return { 'Armazem-TTL': String(Math.ceil(seconds)) };
}

/** An empty version and null are conditions, too: they never hold. */
export function conditionFields(options: { ifVersion?: unknown; ifAbsent?: unknown }): Fields {
  const { ifVersion, ifAbsent } = options;
  const fields: Fields = flagOf('ifAbsent', ifAbsent) ? { 'If-None-Match': '*' } : {};
  if (ifAbsent && (ifVersion === undefined || ifVersion === null)) return fields;
  if (ifVersion === undefined) {
    if (!('ifVersion' in options)) return fields;
    throw new TypeError('ifVersion is undefined. To change the key whatever its version is, leave ifVersion out.');
  }
  const version = typeof ifVersion === 'string' ? versionIn(ifVersion) : ifVersion ?? '';
  if (typeof version !== 'string' || /[^ -~]/.test(version)) {
    throw new TypeError(`ifVersion must be a version such as Entry.version. This ${kindOf(ifVersion)} is none.`);
  }
  return { ...fields, 'If-Match': `"${version}"` };
}

const versionForm = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/;
const noVersion = '00000000-0000-7000-8000-000000000000';  // well-formed, but no key has it

/** The same for an operation of a batch. */
export function conditionMembers(options: { ifVersion?: unknown; ifAbsent?: unknown }): Fields {
  const { 'If-Match': tag, 'If-None-Match': star } = conditionFields(options);
  return { ...(star && { if_none_match: star }), ...(tag && { if_match: versionForm.exec(tag)?.[0] ?? noVersion }) };
}

/** A server or proxy that compresses an answer changes its ETag: to W/"…", or to "…-gzip". */
export function versionIn(tag: string): string {
  return versionForm.exec(tag)?.[0] ?? tag.replace(/^(W\/)?"|"$/g, '');
}
