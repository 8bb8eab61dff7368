// One value: its facts and its content, kept up to date while others write.
import * as api from './api.js';
import { shapeOf } from './collection.js';
import { changeExpiry, deleteKey } from './delete.js';
import { editView, expiryAgain, expiryText } from './edit.js';
import { editHashView } from './edit_hash.js';
import { button, choice, code, copyButton, el, keyTitle, note, present } from './elements.js';
import { SECOND, clock, day, flat, number, sizeOf, spanOf } from './format.js';
import { isAfter } from './listing.js';
import { HEX_MAX, codeLines, hexLines, isJson, legible, picture, shortType, textOf } from './look.js';
import { memberPages } from './member_pages.js';
import { membersBody, membersTable } from './members.js';
import { can, session } from './session.js';
import { rich, t } from './words.js';

const NEW_MS = 20 * SECOND; // how long 'written 3 s ago' stands out after a change

/** {text, members}: null what the value is not. The lengths in a collection may look like text. */
function contentOf(value) {
  return { text: shapeOf(value.type) ? null : textOf(value), members: value.members ?? null };
}

export function valueView(pane, first) {
  let value = first;
  let { text, members } = contentOf(value);
  let pages = null; // of a collection that is too large to be shown at once
  let newest = null; // the change that is being read, or is read next
  let chosen = null; // which look
  let seen = null; // the text as it was shown, to light the lines that change
  let changedAt = 0;
  let gone = null; // {at, expired} once the key is
  const view = { changed, tick, connection: draw, edit, remove, onkey };

  function looks() {
    const { type, whole } = value;
    if (members || pages) return present([shapeOf(type) === 'set' ? 'List' : 'Table', members && 'Hex']);
    const image = whole && type.startsWith('image/');
    return present([image && 'Image', text !== null && isJson(type) && 'JSON', text !== null && 'Text', 'Hex']);
  }

  const restorable = () => value.whole && can('write', value.key);

  /** A text field would change other line ends. */
  const hasPlainLines = () => !/\r(?!\n)/.test(text) && (!text.includes('\r\n') || !/(?<!\r)\n/.test(text));
  const isHash = () => Boolean(members || pages) && shapeOf(value.type) === 'hash';
  const editable = () => !gone && can('write', value.key) && value.whole
    && (isHash() ? members !== null : text !== null && hasPlainLines());

  /** A large collection stays on its page when it changes. */
  function followMembers() {
    const shape = value.count && !members ? shapeOf(value.type) : null;
    if (pages?.shape !== shape) pages = shape && memberPages(value.key, shape, { onpage, onfailure });
    return pages?.refresh();
  }

  function onpage(moved) {
    if (!pane.shows(view)) return;
    draw();
    if (moved) pane.node.querySelector('.body').scrollTop = 0;
  }

  function onfailure(failure) {
    if (pane.shows(view) && failure.status !== 404) pane.trouble(failure); // the watch reports a delete
  }

  // ---- Drawing

  function draw() {
    if (!looks().includes(chosen)) [chosen] = looks();
    view.nodes = [drawHead(), gone && drawGone(), drawFacts(), drawLack(), drawBody()];
    pane.put(view);
    tick();
  }

  function drawHead() {
    const { key } = value;
    const disabled = !session.connected;
    return pane.head([keyTitle(key), copyButton(key, t('Copy the key'))],
      editable() && button('', t('Edit'), edit, { disabled, 'aria-keyshortcuts': 'e' }),
      button('.plain', t('Download'), download),
      !gone && can('delete', key)
        && button('.plain.danger', t('Delete'), remove, { disabled, 'aria-keyshortcuts': 'Delete' }));
  }

  function drawGone() {
    const title = gone.expired ? 'This key expired at {time}' : 'This key was deleted at {time}';
    const below = restorable() ? 'The last value is shown below. Restoring creates the key again.'
      : 'The last value is shown below.';
    const life = restorable() && value.expires && t('It will expire {when}.', { when: expiryText(expiryAgain(value)) });
    return note('warn', 'status', t(title, { time: clock(gone.at) }), present([t(below), life]).join(' '),
      restorable() && button('', t('Restore'), restore));
  }

  function drawFacts() {
    const { size, type, written, expires, version, key } = value;
    const fact = (name, ...content) => el('div', el('dt', t(name)), el('dd', content));
    const change = !gone && can('write', key)
      && button('.link', t('Change'), () => changeExpiry(pane, value), { disabled: !session.connected });
    const shortVersion = el('span.code', { title: version }, `${version.slice(0, 8)}…${version.slice(-4)}`);
    return el('div.facts', el('dl',
      (size > 0 || !value.count) && fact('Size', flat(sizeOf(size))),
      fact('Type', el('span', { title: type }, shapeOf(type) ?? shortType(type))),
      value.count > 0 && fact(isHash() ? 'Fields' : shapeOf(type) === 'stream' ? 'Entries' : 'Members', number(value.count)),
      fact('Written', el('span.ago', { title: `${day(written)}, ${clock(written)}` })),
      fact('Expires', el('span.left', { title: expires ? `${day(expires)}, ${clock(expires)}` : '' }), change),
      fact('Version', shortVersion, copyButton(version, t('Copy the version')))),
    looks().length > 1 && choice(t('View'), looks().map((name) => [name, t(name)]), chosen, (name) => {
      chosen = name;
      seen = null;
      pane.node.querySelector('.body').replaceWith(drawBody());
    }));
  }

  function drawLack() {
    const { key } = value;
    if (gone || editable()) return null;
    if (can('write', key)) {
      if (isHash()) return el('p.lacks', t('Too large to edit here. Use a Redis client.'));
      const why = value.whole ? 'Editing here would change its line ends. Download it, and upload it again.'
        : 'Too large to edit here. Download it, and upload it again.';
      return text !== null && el('p.lacks', t(why));
    }
    const lacking = { permission: code('write'), prefix: code(key.slice(0, key.lastIndexOf('/') + 1) || key) };
    return el('p.lacks', rich('Read only: this API key lacks the permission {permission} on {prefix}', lacking));
  }

  function drawBody() {
    const { type, bytes, size, whole } = value;
    if (pages) return pages.draw();
    if (size === 0) return el('div.body', el('p.cut', t('The value is empty.')));
    if (chosen === 'Image') return el('div.body.picture', picture(value));
    if (chosen === 'Hex') return el('div.body', size > HEX_MAX && drawCut(HEX_MAX), hexLines(bytes));
    if (members) return membersBody(membersTable(members, shapeOf(type)));
    const shown = chosen === 'JSON' && whole ? legible(text, type, pane.node) : text;
    const lines = codeLines(shown, { colour: isJson(type), before: seen });
    seen = shown;
    return el('div.body', !whole && drawCut(bytes.length), lines);
  }

  function drawCut(part) {
    const sizes = { part: flat(sizeOf(part)), size: flat(sizeOf(value.size)) };
    return el('p.cut', t('First {part} of {size}.', sizes), ' ', button('.link', t('Download all'), download));
  }

  function tick() {
    const now = api.now();
    if (value.expires && value.expires < now && !gone) {
      gone = { at: value.expires, expired: true };
      draw();
      return;
    }
    const [ago, left] = ['.ago', '.left'].map((name) => pane.node.querySelector(name));
    ago.textContent = t('{time} ago', { time: flat(spanOf(now - value.written)) });
    ago.classList.toggle('new', now - changedAt < NEW_MS);
    left.textContent = expiryText(value.expires);
  }

  // ---- Changes by others

  /** A busy queue changes faster than it can be read, so only the newest change waits for its turn. */
  async function changed(change) {
    const isReading = newest !== null;
    newest = change;
    if (isReading) return;
    try {
      for (let taken = null; taken !== newest;) await take(taken = newest);
    } finally {
      newest = null;
    }
  }

  async function take(change) {
    if (!isAfter(change, value)) return;
    const next = change.deleted ? null : await api.read(change).catch(() => null);
    if (next && next.version <= value.version) return;
    if (next) {
      [value, gone, changedAt] = [next, null, api.now()];
      ({ text, members } = contentOf(next));
      await followMembers();
    } else if (change.deleted) {
      gone = { at: change.expired ? change.expires : change.written, expired: change.expired };
    }
    if (pane.shows(view)) draw();
  }

  // ---- Actions

  async function restore() {
    try {
      await api.write(value.key, value.bytes, { type: value.type, expires: expiryAgain(value), version: null });
      await pane.open(value.key);
    } catch (failure) {
      pane.trouble(failure);
    }
  }

  async function download() {
    const whole = value.whole ? value : await api.read(value, true).catch(() => null);
    if (!whole) return;
    if (!whole.whole) {
      pane.remark(note('warn', 'alert', t('Too large to download here'), t('Use armazem export.')));
      return;
    }
    const name = value.key.split('/').pop() || 'value';
    const isCollection = whole.json !== undefined;
    const content = isCollection ? `${JSON.stringify(whole.json, null, 2)}\n` : whole.bytes;
    const href = URL.createObjectURL(new Blob([content], { type: isCollection ? 'application/json' : whole.type }));
    el('a', { download: isCollection ? `${name}.json` : name, href }).click();
    setTimeout(() => URL.revokeObjectURL(href), SECOND);
  }

  function edit() {
    if (!editable() || !session.connected) return;
    if (isHash()) editHashView(pane, value, members); else editView(pane, value, text);
  }

  function remove() {
    if (!gone && can('delete', value.key) && session.connected) deleteKey(pane, value);
  }

  function onkey(event) {
    if (event.key === 'Escape') pane.page.go({ key: null });
  }

  followMembers();
  draw();
  return view;
}
