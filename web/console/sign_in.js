// Asks for an API key, which stays in this tab.
import * as api from './api.js';
import { button, el } from './elements.js';
import { reasonOf } from './session.js';
import { LANGUAGES, language, rich, t } from './words.js';

const EXAMPLE = `armazem keys create --keys keys.jsonl \\
  --allow read,write --prefix orders/ \\
  --note 'order service'`;

/** Calls `enter(access)` when the server accepts a key. `unsaved`: a text waits for that. */
export function signInPage(main, { enter, changeLanguage, unsaved }) {
  const { host } = location;
  const field = el('input.code', {
    type: 'password', id: 'api-key', autocomplete: 'current-password', spellcheck: 'false', autocapitalize: 'off',
    'aria-describedby': 'key-problem key-hint',
  });
  const problem = el('p.problem', { id: 'key-problem', role: 'alert' });
  const eye = button('.plain', t('Show'), () => {
    field.type = field.type === 'password' ? 'text' : 'password';
    eye.textContent = t(field.type === 'password' ? 'Show' : 'Hide');
  });
  const submit = el('button.main', t('Sign in'));

  function refuse(text) {
    problem.textContent = text;
    field.setAttribute('aria-invalid', 'true');
    field.focus();
  }

  async function signIn(event) {
    event.preventDefault();
    const key = field.value.trim();
    if (!key) { refuse(t('Enter an API key or the password.')); return; }
    submit.disabled = true;
    try {
      enter(await api.signIn(key));
    } catch (failure) {
      const wrong = 'The server does not accept this key. It is wrong, revoked or expired.';
      refuse(failure.status === 401 ? t(wrong) : reasonOf(failure).title);
    }
    submit.disabled = false;
  }

  main.append(
    el('form', { onsubmit: signIn },
      document.querySelector('.brand').cloneNode(true),
      el('h1', t('Sign in')),
      el('p.quiet', rich('{host} requires an API key.', { host: el('strong', host) })),
      unsaved && el('p', { role: 'status' }, t('Your text is not lost. Sign in again to save it.')),
      el('label', { for: 'api-key' }, t('API key')),
      el('input', { type: 'text', autocomplete: 'username', value: host, hidden: true }), // for password managers
      el('div.secret', field, eye), problem, submit,
      el('p.quiet', { id: 'key-hint' }, t('The key is stored only in this tab, until you close it.')),
      el('details', el('summary', t('How to get a key')), el('p', t('On the server, run:')),
        el('pre.code', { tabindex: 0 }, EXAMPLE))),
    el('p.languages', LANGUAGES.map(([id, name]) =>
      button('.plain', name, () => changeLanguage(id), { lang: id, 'aria-pressed': String(id === language()) }))));
  field.focus();
  return { dirty: () => unsaved };
}
