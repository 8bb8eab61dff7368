// New keys: typed, or from files.
import * as api from './api.js';
import { editor, lifeChoice } from './edit.js';
import { button, choice, code, el, icon, keyText, keyTitle, mark, measure, say } from './elements.js';
import { flat, sizeOf } from './format.js';
import { can, reasonOf, session } from './session.js';
import { rich, t } from './words.js';

const TYPES = [['application/json', 'JSON'], ['text/plain; charset=utf-8', 'Text']];
const START = '{\n  \n}';

const KEY_BYTES_MAX = 1024;

/** An API key that may only write learns from the write whether the key exists. */
async function found(key) {
  if (new TextEncoder().encode(key).length <= KEY_BYTES_MAX) return can('read', key) ? api.find(key) : null;
  throw new api.Refused(400, { title: t('The key is too long'), detail: t('A key has at most 1,024 bytes.') });
}

export function createView(pane) {
  const { prefix } = pane.page.place;
  const life = lifeChoice();
  const id = api.newId();
  let valid = true;

  const plain = { type: 'text', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off' };
  const name = el('input.code', { ...plain, value: prefix, 'aria-label': t('Key') });
  const problem = el('p.problem', { role: 'alert' });
  const make = button('.main', t('Create'), store);
  const connection = () => { make.disabled = !valid || !session.connected; };
  const edit = editor(START, TYPES[0][0], (isValid) => { valid = isValid; connection(); });
  const kinds = choice(t('Type'), TYPES.map(([type, text]) => [type, t(text)]), edit.type, (type) => {
    edit.type = type;
    if (edit.field.value === START) edit.field.value = '';
    edit.check();
  });

  async function store() {
    const key = name.value;
    problem.textContent = '';
    try {
      if (!key) refuse(t('Enter a key'));
      else if (await found(key)) exists(key);
      else {
        const bytes = new TextEncoder().encode(edit.field.value);
        await api.write(key, bytes, { type: edit.type, expires: life.expires(), version: null, id });
        if (can('read', key)) pane.page.created(key); else pane.put(storedView(key));
      }
    } catch (failure) {
      if (failure.status === 412) exists(key); else refuse(reasonOf(failure).detail);
    }
  }

  function refuse(...why) {
    problem.replaceChildren(...why);
    name.focus();
  }

  const exists = (key) => refuse(t('This key already exists'), ' ',
    can('read', key) ? button('.link', t('Open it'), () => pane.page.created(key)) : '');

  const storedView = (key) => ({
    busy: true,
    nodes: [pane.head(keyTitle(key)),
      el('div.empty', { role: 'status' }, el('h2', t('Saved')), el('p', t('This API key may not read it.')))],
  });

  pane.put({
    busy: true,
    connection,
    dirty: () => ![START, ''].includes(edit.field.value),
    onkey(event) {
      if (!(event.ctrlKey || event.metaKey) || event.key !== 's') return;
      event.preventDefault();
      if (!make.disabled) store();
    },
    nodes: [
      pane.head(el('h2', t('New key')), button('', t('Cancel'), () => pane.show(null)), make),
      el('div.form', el('label.long', el('span', t('Key')), name), problem,
        el('div.pair', el('div', el('span', t('Type')), kinds),
          el('label', el('span', t('Expires')), life.node))),
      edit.node,
    ],
  });
  edit.check();
  name.focus();
  name.setSelectionRange(prefix.length, prefix.length);
}

export function uploadView(pane) {
  const { prefix } = pane.page.place;
  const { valueMax } = session.access;
  const rows = el('ul.files');
  const picker = el('input', { type: 'file', multiple: true, hidden: true });
  const choose = button('.link', t('choose files'), () => picker.click());
  const hint = valueMax ? 'A key is the prefix and the file name. Up to {size} each (--value-max).'
    : 'A key is the prefix and the file name.';
  const most = { size: flat(sizeOf(valueMax)) };
  const zone = el('div.drop', icon('upload'), el('p', t('Drop files here, or'), ' ', choose),
    el('p.quiet', t(hint, most)), picker);

  async function take(files) {
    const all = [...files].map((file) => [file, addRow(file)]);
    for (const [file, state] of all) await store(file, state);
  }

  function addRow(file) {
    const state = el('span.state', { role: 'status' });
    rows.append(el('li', el('span.code', keyText(prefix + file.name)),
      el('span.size', measure(sizeOf(file.size))), state));
    return state;
  }

  /** `old`: the entry to replace, as it was when one was asked. Its expiry stays. */
  async function store(file, state, old = null) {
    const key = prefix + file.name;
    const finish = (how, text) => {
      state.dataset.state = how;
      state.replaceChildren(mark(how), text);
    };
    const exists = (entry) => state.replaceChildren(t(old ? 'has changed meanwhile' : 'exists already'), ' ',
      button('.link', t('Replace'), () => store(file, state, entry)));
    if (valueMax && file.size > valueMax) {
      finish('bad', t('too large: the limit is {size}', most));
      return;
    }
    state.replaceChildren(el('progress', { 'aria-label': key }));
    try {
      const entry = await found(key);
      if (entry && entry.version !== old?.version) { exists(entry); return; }
      const bytes = new Uint8Array(await file.arrayBuffer());
      const type = file.type || 'application/octet-stream';
      const version = entry?.version ?? (old && !can('read', key) ? undefined : null);
      await api.write(key, bytes, { type, expires: entry?.expires, version });
      finish('good', t('stored'));
      say(`${key}: ${t('stored')}`);
    } catch (failure) {
      if (failure.status === 412) exists({}); else finish('bad', reasonOf(failure).title);
    }
  }

  zone.ondragover = (event) => {
    event.preventDefault();
    zone.classList.add('over');
  };
  zone.ondragleave = () => zone.classList.remove('over');
  zone.ondrop = (event) => {
    event.preventDefault();
    zone.classList.remove('over');
    take(event.dataTransfer.files);
  };
  picker.onchange = () => take(picker.files);

  const title = rich('Upload to {prefix}', { prefix: prefix ? code(prefix) : t('all keys') });
  const close = button('', t('Close'), () => pane.show(null));
  pane.put({ busy: true, nodes: [pane.head(el('h2', title), close), zone, rows] });
  choose.focus();
}
