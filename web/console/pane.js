// The right side of Keys. It shows one view at a time: a value, an editor, a new key, an upload, or why there is none.
// A view is {nodes} and what it can do: changed, tick, connection, dirty, edit, remove. `busy`: it has no key yet.
import * as api from './api.js';
import { createView, uploadView } from './create.js';
import { button, code, el, icon, note, present } from './elements.js';
import { can, readable, reasonOf } from './session.js';
import { valueView } from './value.js';
import { rich, t } from './words.js';

const SETTLE_MS = 80; // while the arrow keys run down the list, nothing is asked for

export function valuePane(page) {
  const node = el('section.value', { 'aria-label': t('Value') });
  let view = {};
  let wanted = null;
  let timer = 0;

  /** A view that is drawn again keeps the place where one reads, the focus, and an alert. */
  function put(next) {
    const focusable = () => [...node.querySelectorAll('button, select, [tabindex]')];
    const top = node.querySelector('.body')?.scrollTop;
    const focused = focusable().indexOf(document.activeElement);
    const alert = node.querySelector('.note[role=alert]');
    node.replaceChildren(...present(next.nodes));
    if (next === view) {
      if (alert) node.querySelector('.top').after(alert);
      if (top) node.querySelector('.body').scrollTop = top;
      focusable()[focused]?.focus({ preventScroll: true });
    }
    view = next;
    page.arrange();
  }

  /** Reads a key and shows it. */
  async function open(key) {
    wanted = key;
    try {
      const entry = page.list.find(key) ?? await api.find(key);
      const value = entry && await api.read(entry);
      if (wanted !== key) return;
      if (value) valueView(pane, value); else put(absentView(key));
    } catch (failure) {
      const { title, detail } = reasonOf(failure);
      const why = el('div.empty', { role: 'alert' }, el('h2', title), el('p', detail));
      if (wanted === key) put({ nodes: [pane.head(''), why] });
    }
  }

  function show(key) {
    clearTimeout(timer);
    wanted = key;
    if (key) timer = setTimeout(() => open(key), SETTLE_MS); else put(hintsView());
  }

  /** Puts a note above the view, which stays. */
  function remark(made) {
    node.querySelector('.note')?.remove();
    node.querySelector('.top').after(made);
  }

  /** Something was not done, and why. */
  function trouble(failure) {
    const { title, detail } = reasonOf(failure);
    remark(note('bad', 'alert', title, detail));
  }

  const absentView = (key) => ({
    nodes: [pane.head(''), el('div.empty', el('h2', rich('There is no key {key}', { key: code(key) })),
      el('p', t('It was deleted, has expired, or never existed.')))],
    changed: (change) => { if (!change.deleted) open(key); },
  });

  function hintsView() {
    const { prefix } = page.place;
    const hint = (keys, text) => el('div', el('dt', keys.map((key) => el('kbd', key))), el('dd', t(text)));
    return { nodes: [el('div.empty', el('h2', t('Select a key to see its value')), el('dl.hints',
      hint(['↑', '↓'], 'previous or next key'), hint(['/'], 'search by prefix'),
      can('write', prefix) && [hint(['N'], 'new key'), hint(['E'], 'edit')],
      can('delete', prefix) && hint(['Del'], 'delete')))] };
  }

  /** A view without a key, in place of the value. */
  function begin(make) {
    if (!readable().some((root) => can('write', root)) && !can('write', page.place.prefix)) return;
    page.go({ key: null }).then(() => {
      if (page.place.key === null && !pane.dirty()) make(pane);
    });
  }

  function head(title, ...buttons) {
    const name = t('Back to the list');
    const back = button('.bare.back', icon('back'), () => page.go({ key: null }), { 'aria-label': name, title: name });
    return el('div.top', back, title, el('div.buttons', buttons));
  }

  const pane = {
    node, page, head, put, open, show, remark, trouble,
    shows: (one) => view === one,
    forget() { view = {}; }, // what was typed is stored, or not wanted
    resume() { // after signing in again
      node.querySelector('.note[data-state=bad]')?.remove();
      view.connection?.();
    },
    busy: () => Boolean(view.busy),
    dirty: () => Boolean(view.dirty?.()),
    edit: () => view.edit?.(),
    remove: () => view.remove?.(),
    create: () => begin(createView),
    upload: () => begin(uploadView),
    changed(change) { if (change.key === wanted) view.changed?.(change); },
    tick: () => view.tick?.(),
    connection: () => view.connection?.(),
  };
  node.addEventListener('keydown', (event) => view.onkey?.(event));
  return pane;
}
