// The panel in the corner: whose API key this is, what it may do, and the language.
import { located } from './api.js';
import { byId, button, choice, code, el, icon } from './elements.js';
import { day } from './format.js';
import { can, session } from './session.js';
import { LANGUAGES, language, t } from './words.js';

export function accountPanel({ changeLanguage, signOut }) {
  const box = byId('account');
  const who = byId('who');

  function rights() {
    const { key, scopes } = session.access;
    const answer = (yes) => el('td', { 'data-yes': String(yes) }, t(yes ? 'yes' : 'no'));
    const permissions = ['read', 'write', 'delete'];
    const heads = ['Prefix', ...permissions].map((name) => el('th', { scope: 'col' }, t(name)));
    const row = (name, ...cells) => el('tr', el('th', { scope: 'row' }, name), cells);
    const rows = scopes.filter((scope) => permissions.some((one) => scope.permissions.includes(one)))
      .map((scope) => row(scope.prefix ? code(scope.prefix) : t('All keys'),
        permissions.map((one) => answer(scope.permissions.includes(one)))));
    return [
      el('h2', key.note || key.id),
      el('p.quiet', code(key.id), key.expires && ` · ${t('Expires on {date}', { date: day(key.expires) })}`),
      el('table.rights', el('caption', t('Permissions of this key')), el('thead', el('tr', heads)), el('tbody', rows,
        row(t('Cluster and slow requests'), answer(can('metrics')), el('td', { colspan: 2 })),
        row(t('Lua scripts'), answer(scopes.some((scope) => scope.permissions.includes('script'))),
          el('td', { colspan: 2 })))),
    ];
  }

  const noKey = () => [
    el('h2', t('This server requires no API key')),
    el('p.quiet', t('Everyone who can reach it can read and change all keys.')),
  ];

  function open() {
    const { key } = session.access;
    const speak = async (id) => {
      await changeLanguage(id);
      open();
      box.querySelector('.choice [aria-pressed=true]').focus();
    };
    box.setAttribute('aria-label', t('Account and language'));
    box.replaceChildren(
      ...(key ? rights() : noKey()),
      el('div.row', el('span', t('Language')), choice(t('Language'), LANGUAGES, language(), speak)),
      el('div.row.links', el('a', { href: located('/ui/guide/README.html') }, t('Guide')),
        el('a', { href: located('/swagger-ui/index.html') }, t('API description')),
        key ? button('.plain', t('Sign out'), signOut) : el('a', { href: located('/metrics') }, t('Metrics'))));
    box.hidden = false;
    who.setAttribute('aria-expanded', 'true');
  }

  function close() {
    box.hidden = true;
    who.setAttribute('aria-expanded', 'false');
  }

  who.onclick = () => {
    if (!box.hidden) return close();
    open();
    return box.querySelector('button').focus();
  };
  document.addEventListener('pointerdown', (event) => {
    if (!event.target.closest('#account, #who')) close();
  });
  document.addEventListener('keydown', (event) => {
    if (event.key !== 'Escape' || box.hidden) return;
    close();
    who.focus();
  });

  return {
    close,
    draw() {
      const { key } = session.access;
      who.title = t('Account and language'); // its name on a phone, where the text is hidden
      who.replaceChildren(icon('key'), el('span', key ? key.note || key.id : t('No API key needed')), icon('down'));
    },
  };
}
