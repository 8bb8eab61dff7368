// Patterns as in the command KEYS. They match bytes, as in src/algorithms/pattern.cc. No page in here.

const bytesOf = (/** @type {string} */ text) => String.fromCharCode(...new TextEncoder().encode(text));
const PART = /\[\^?(?:\\[^]|[^\]]-[^]|[^\]])*\]?|\\[^]|[^]/g;

/** Returns the beginning of every key that matches. */
export const literalBeginning = (/** @type {string} */ pattern) =>
  (/^(?:\\[^]|[^*?[])*/.exec(pattern)?.[0] ?? '').replace(/\\([^])/g, '$1');

/** @type {(part: string, byte: string) => boolean} */
function takes(part, byte) {
  if (!part.startsWith('[')) return part === '?' || part.at(-1) === byte;
  const negated = part.startsWith('[^');
  const items = [...part.slice(negated ? 2 : 1).matchAll(/\\([^])|([^\]])(?:-([^]))?/g)];
  return negated !== items.some(([, escaped, first = escaped ?? '', last = first]) =>
    (first <= byte && byte <= last) || (last <= byte && byte <= first));
}

/** @type {(pattern: string, key: string) => boolean} */
export function matches(pattern, key) {
  const parts = bytesOf(pattern).match(PART) ?? [];
  const text = bytesOf(key);
  let [p, t, afterStar, resumed] = [0, 0, -1, 0];
  while (t < text.length) {
    const part = parts[p];
    if (part === '*') [p, afterStar, resumed] = [p + 1, p + 1, t];
    else if (part !== undefined && takes(part, text.charAt(t))) [p, t] = [p + 1, t + 1];
    else if (afterStar >= 0) [p, t, resumed] = [afterStar, resumed + 1, resumed + 1];
    else return false;
  }
  return parts.slice(p).every((part) => part === '*');
}
