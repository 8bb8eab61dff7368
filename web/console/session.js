// What the user of this tab may do, and whether the server responds. main.js keeps it up to date.
import { Refused } from './api.js';
import { t } from './words.js';

export const session = { access: null, connected: true, lostAt: 0 };

/** One scope must cover the whole prefix, as on the server. */
export const can = (permission, prefix = '') => session.access.scopes
  .some((scope) => scope.permissions.includes(permission) && prefix.startsWith(scope.prefix));

/** What this listener answers: 'store', 'metrics'. */
export const serves = (what) => session.access.serves.includes(what);

/** The server refused something that the API key seemed to allow. */
export function lose(permission) {
  for (const scope of session.access.scopes) scope.permissions = scope.permissions.filter((one) => one !== permission);
}

/** The prefixes below which this tab has a permission. */
export function allowed(permission) {
  const all = session.access.scopes.filter((one) => one.permissions.includes(permission)).map((one) => one.prefix);
  return all.filter((prefix, i) => !all.some((other, j) => prefix.startsWith(other) && (prefix !== other || j < i)));
}

export const readable = () => allowed('read');

export const readableText = () => readable().map((prefix) => prefix || t('all keys')).join(', ') || t('nothing');

/** Where one is, in a form that can be sent to a colleague: #/keys?in=orders/&key=orders/7 */
export function address(page, prefix, key, { match = null, type = null } = {}) {
  const part = (name, text) => text && `${name}=${encodeURIComponent(text).replaceAll('%2F', '/')}`;
  const query = [part('in', prefix), part('match', match), part('type', type), part('key', key)].filter(Boolean).join('&');
  return `#/${page}${query ? `?${query}` : ''}`;
}

/** People type addresses, too: a '%' that begins no escape stands for itself. */
const decoded = (text) => text.replace(/(%[0-9a-f]{2})+/gi, (escapes) => {
  try {
    return decodeURIComponent(escapes);
  } catch {
    return escapes;
  }
});

/** The text before and after the first separator. */
function halves(text, separator) {
  const [first, ...rest] = text.split(separator);
  return [first, rest.join(separator)];
}

export function whereabouts() {
  const [path, query] = halves(location.hash.slice(1), '?');
  const values = Object.fromEntries(query.split('&').map((pair) => halves(pair, '=').map(decoded)));
  const filter = { match: values.match || null, type: values.type || null };
  return { page: path.split('/')[1], prefix: values.in ?? null, key: values.key || null, ...filter };
}

/** Why a request failed: {title, detail}, in the server's words if it answered. */
export const reasonOf = (failure) => (failure instanceof Refused ? failure : {
  title: t('The server does not respond'),
  detail: t('Try again later. A repeated write is applied only once.'),
});
