// Makes elements: el('p.quiet', { title: 'x', onclick: f }, 'text', child…).
import { parentOf } from './folders.js';
import { t } from './words.js';

/** The second argument may be the first child. Functions become properties; null and false are left out everywhere. */
export const el = (tag, ...rest) => fill(document.createElement(tag.split('.')[0]), tag, rest);
export const svg = (tag, ...rest) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag.split('.')[0]), tag, rest);

function fill(made, tag, rest) {
  const classes = tag.split('.').slice(1).join(' ');
  if (classes) made.setAttribute('class', classes);
  const [props, ...children] = rest[0]?.constructor === Object ? rest : [{}, ...rest];
  for (const [name, value] of Object.entries(props)) {
    if (typeof value === 'function') made[name] = value;
    else if (value !== false && value != null) made.setAttribute(name, value === true ? '' : value);
  }
  made.append(...present(children));
  return made;
}

export const present = (children) => children.flat(Infinity).filter((child) => child != null && child !== false);

export const byId = (id) => document.getElementById(id);
export const code = (text) => el('code', text);
export const button = (classes, text, onclick, props = {}) =>
  el(`button${classes}`, { type: 'button', onclick, ...props }, text);

const ICONS = {
  folder: 'M2 4.5h4l1.5 1.5H14v6.5H2z',
  chevron: 'M6 4l4 4-4 4',
  down: 'M4 6l4 4 4-4',
  back: 'M10 3.5L5.5 8l4.5 4.5',
  copy: 'M5.5 5.5V3h7.5v7.5h-2.5M3 5.5h7.5V13H3z',
  plus: 'M8 3v10M3 8h10',
  upload: 'M8 10.5V3M5 5.5L8 2.5l3 3M3 10.5V13h10v-2.5',
  ascending: 'M8 12.5v-9M4.8 6.7L8 3.5l3.2 3.2',
  descending: 'M8 3.5v9M4.8 9.3L8 12.5l3.2-3.2',
  key: 'M6.5 9.5a3 3 0 1 1 .9-.9L13 14M11 12l1.5-1.5',
};

export function icon(name) {
  const size = { viewBox: '0 0 16 16', width: 16, height: 16 };
  return svg('svg.icon', { ...size, 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] }));
}

/** A state by shape and colour: good is a dot, warn a triangle, bad a cross, and lost an empty ring. */
export function mark(state) {
  const shapes = {
    good: ['circle', { cx: 6, cy: 6, r: 3.5 }],
    warn: ['path', { d: 'M6 1.5L11.3 10.5H.7z' }],
    bad: ['path', { d: 'M3 3l6 6M9 3l-6 6' }],
    lost: ['circle', { cx: 6, cy: 6, r: 3 }],
  };
  const size = { viewBox: '0 0 12 12', width: 12, height: 12, 'aria-hidden': 'true' };
  return svg(`svg.mark.${state}`, size, svg(...shapes[state]));
}

/** Number and unit are two elements, so that a column can align both. */
export const measure = ([value, unit]) => [el('b', value), el('i', unit)];

// Blanks at the end of a name or beside another one, and characters without a shape. Joiners and tags belong to emoji.
// The Redis protocol writes the byte b of a binary name as U+10FE00 + b, and U+10FF00 before a database.
const UNSEEN = /((?<=^|[ /]) | (?=[ /]|$)|[^\S ]|\p{Cc}|(?![\u200c\u200d\u{e0020}-\u{e007f}])\p{Cf}|[\u{10fe00}-\u{10ff00}])/u;

function signOf(one) {
  const point = one.codePointAt(0);
  if (point >= 0x10fe00) return point === 0x10ff00 ? '#' : `\\x${point.toString(16).slice(-2)}`;
  return one === ' ' ? '␣' : `U+${point.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** A font would draw a box for a character of private use. */
const signed = (one) => (/\p{Co}/u.test(one) ? el('span', { hidden: true }, one) : one);

/** A name with a sign for each character that one would not see, so that different names look different. */
export const withSigns = (name) => name.split(UNSEEN)
  .map((part, i) => (i % 2 ? el('span.sign', { 'data-sign': signOf(part) }, signed(part)) : part));

/** A key without its first `from` characters: folders quiet, the last part strong, the first `typed` ones marked. */
export function keyText(key, from = 0, typed = 0) {
  const cut = Math.max(parentOf(key).length, from);
  const part = (text) => {
    const hit = Math.min(typed, text.length);
    return hit > 0 ? [el('mark', withSigns(text.slice(0, hit))), withSigns(text.slice(hit))] : withSigns(text);
  };
  if (cut === from) return el('span.leaf', part(key.slice(from) || key));
  return [el('span.path', part(key.slice(from, cut))), el('span.leaf', withSigns(key.slice(cut)))];
}

/** A key as the heading of a view. A long one scrolls, so the keyboard must reach it. */
export const keyTitle = (key) => el('h2.code', { tabindex: key.length > 60 ? 0 : -1, title: key }, keyText(key));

/** Something happened to what one looks at; `state` as for mark(). */
export const note = (state, role, title, text, ...more) =>
  el('div.note', { role, 'data-state': state }, mark(state), el('div', el('strong', title), el('p', text)), more);

/** For screen readers. */
export function say(text) {
  byId('say').textContent = '';
  requestAnimationFrame(() => { byId('say').textContent = text; });
}

export function copyButton(text, label) {
  const made = button('.bare.copy', icon('copy'), async () => {
    await copy(text);
    made.dataset.done = t('Copied');
    say(t('Copied'));
    setTimeout(() => delete made.dataset.done, 1200);
  }, { 'aria-label': label, title: label });
  return made;
}

/** Pages from http:// have no clipboard API, except on localhost. */
async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const field = el('textarea.unseen', text);
  document.body.append(field);
  field.select();
  document.execCommand('copy');
  return field.remove();
}

/** Opens a dialog with what `build(close)` makes; resolves when it closes. */
export function ask(label, build) {
  const dialog = byId('ask');
  dialog.setAttribute('aria-label', label);
  dialog.replaceChildren(build(() => dialog.close()));
  dialog.showModal();
  return new Promise((done) => { dialog.onclose = done; });
}

/** Buttons of which one is pressed: [[value, text]…]. */
export function choice(label, options, chosen, onchoose) {
  const group = el('div.choice', { role: 'group', 'aria-label': label });
  group.append(...options.map(([value, text]) => button('', text, (event) => {
    for (const one of group.children) one.setAttribute('aria-pressed', String(one === event.currentTarget));
    onchoose(value);
  }, { 'aria-pressed': String(value === chosen) })));
  return group;
}

/** Makes `old` look like `fresh` and touches only what differs, so that focus, selection and scrolling stay. */
export function patch(old, fresh) {
  if (old.nodeName !== fresh.nodeName) {
    old.replaceWith(fresh);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  // The policy of the page forbids style attributes, but not styles that a script sets.
  if (old.style.cssText !== fresh.style.cssText) old.style.cssText = fresh.style.cssText;
  const names = (node) => node.getAttributeNames().filter((name) => name !== 'style');
  for (const name of names(old)) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const name of names(fresh)) {
    if (old.getAttribute(name) !== fresh.getAttribute(name)) old.setAttribute(name, fresh.getAttribute(name));
  }
  old.onclick = fresh.onclick;
  const [have, want] = [[...old.childNodes], [...fresh.childNodes]];
  want.forEach((child, i) => (have[i] ? patch(have[i], child) : old.append(child)));
  for (const extra of have.slice(want.length)) extra.remove();
}
