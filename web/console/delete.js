// Dialogs that change a key without its value: delete it, change when it expires.
import * as api from './api.js';
import { ask, button, el, keyText, note, say } from './elements.js';
import { LIVES, expiryText } from './edit.js';
import { flat, spanOf } from './format.js';
import { extentOf } from './members.js';
import { t } from './words.js';

/** Deletes the version that one has seen. For any other, it asks again. */
export function deleteKey(pane, value) {
  const { key, written } = value;
  const ago = t('{time} ago', { time: flat(spanOf(api.now() - written)) });
  const deleted = async () => {
    await pane.page.go({ key: null });
    say(t('Deleted'));
  };
  const anyway = () => api.remove(key).then(deleted).catch(pane.trouble);
  const askAgain = () => {
    pane.open(key);
    return ask(t('This key has changed'), (close) => el('form', { method: 'dialog', onsubmit: anyway },
      el('h2', t('This key has changed')),
      el('p.code.name', keyText(key)),
      el('p.quiet', t('Someone else wrote it after you were asked. It was not deleted.')),
      el('p.buttons', button('', t('Show the new value'), close, { autofocus: true }),
        el('button.danger', t('Delete anyway')))));
  };
  const go = () => api.removeEach([value])
    .then(({ changed }) => (changed ? askAgain() : deleted())).catch(pane.trouble);
  return ask(t('Delete this key?'), (close) => el('form', { method: 'dialog', onsubmit: go },
    el('h2', t('Delete this key?')),
    el('p.code.name', keyText(key)),
    el('p.quiet', [flat(extentOf(value)), ago, t('This cannot be undone.')].join(' · ')),
    el('p.buttons', button('', t('Cancel'), close), el('button.danger', { autofocus: true }, t('Delete key')))));
}

export function changeExpiry(pane, value) {
  /** Others may write the value meanwhile, but not another expiry. */
  async function tryToSet(expires) {
    const stored = await api.find(value.key);
    const isAsSeen = stored?.expires === value.expires;
    if (isAsSeen && !await api.touch(stored, expires)) return false;
    await pane.open(value.key);
    if (stored && !isAsSeen) {
      pane.remark(note('warn', 'alert', t('Someone else changed when this key expires'),
        t('It now expires {when}. Your choice is not saved.', { when: expiryText(stored.expires) })));
    }
    return true;
  }

  const set = (expires) => api.untilUndisturbed(() => tryToSet(expires)).catch(pane.trouble);
  const option = (text, span) => el('button', { onclick: () => set(span && api.now() + span) }, text);
  return ask(t('When should this key expire?'), (close) => el('form', { method: 'dialog' },
    el('h2', t('When should this key expire?')),
    el('p.quiet', t('The value stays as it is.')),
    el('div.options', option(t('Never'), null),
      LIVES.map(([name, span]) => option(t('in {time}', { time: t(name) }), span))),
    el('p.buttons', button('', t('Cancel'), close))));
}
