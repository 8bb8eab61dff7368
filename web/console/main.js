// The frame of the console: pages, the API key, and whether the server responds.
import { accountPanel } from './account.js';
import * as api from './api.js';
import { clusterPage } from './cluster.js';
import { byId, button, code, el, mark } from './elements.js';
import { MINUTE, SECOND, clock } from './format.js';
import { keysPage } from './keys.js';
import { isOneServer, overview, renewOverview } from './overview.js';
import { queuesPage } from './queues.js';
import { can, lose, readableText, reasonOf, serves, session, whereabouts } from './session.js';
import { signInPage } from './sign_in.js';
import { slowPage } from './slow.js';
import { language, rich, speak, t } from './words.js';

const BEAT = 2 * SECOND;
const PAGES = { keys: keysPage, queues: queuesPage, cluster: clusterPage, slow: slowPage };
let current = {}; // the page shown: {update, dirty, mayLeave, connection, tick, leave}, each optional
let page = '';
let health = { checks: [] };
let misses = 0;
let asking = false; // the server has not answered the last beat yet
let interrupted = null; // the page Keys with a text that was not saved when the API key stopped working

const showsValues = (id) => id === 'keys' || id === 'queues';
const account = accountPanel({ changeLanguage, signOut: leave });
const signedOut = () => session.access.keysRequired && !session.access.key;
const seesOverview = () => serves('metrics') && can('metrics');

// ---- Pages

const pageNames = () =>
  ({ keys: t('Keys'), queues: t('Queues'), cluster: t(isOneServer() ? 'Server' : 'Cluster'), slow: t('Slow requests') });

function drawFrame() {
  document.documentElement.lang = language() === 'pt' ? 'pt-PT' : 'en';
  document.querySelector('.skip').textContent = t('Skip to the content');
  document.querySelector('.bar').hidden = signedOut();
  const names = pageNames();
  const short = { ...names, slow: t('Slow') }; // on a phone
  byId('pages').setAttribute('aria-label', t('Pages'));
  byId('pages').replaceChildren(...Object.keys(names).map((id) =>
    el('a', { href: `#/${id}`, 'aria-current': id === page && 'page' },
      el('span.wide', names[id]), el('span.narrow', short[id]))));
  document.title = `${signedOut() ? t('Sign in') : names[page]} · Armazém`;
  account.draw();
  drawHealth();
}

/** Draws the page of the address from the beginning. */
function open() {
  const where = whereabouts();
  page = Object.hasOwn(PAGES, where.page) ? where.page : serves('store') ? 'keys' : 'cluster';
  current.leave?.();
  current = {};
  account.close();
  drawFrame();
  const main = byId('main');
  main.className = signedOut() ? 'page-sign-in' : `page-${page}`;
  main.replaceChildren();
  const refusal = refusalOf(page);
  if (signedOut()) current = signInPage(main, { enter, changeLanguage, unsaved: interrupted !== null });
  else if (refusal) main.append(el('div.empty', refusal));
  else if (!showsValues(page) && !overview.cluster) renewOverview().then(open, showFailure);
  else current = PAGES[page](main, where, interrupted);
  if (current.page) interrupted = null;
}

/** Why this page has nothing to show: another listener answers, or the API key lacks a permission. */
function refusalOf(id) {
  const { otherPort, key } = session.access;
  if (!serves(showsValues(id) ? 'store' : 'metrics')) {
    const href = otherPort && `${location.protocol}//${location.hostname}:${otherPort}/#/${id}`;
    return [el('h1', t('This page is on another port of this server')), href && el('p', el('a', { href }, href))];
  }
  if (showsValues(id) || can('metrics')) return null;
  const title = el('h1', rich('This page needs the permission {permission}', { permission: code('metrics') }));
  if (!key) return title; // a proxy refuses it
  const about = { note: el('strong', key.note || key.id), scopes: readableText(), permission: code('metrics') };
  return [
    title,
    el('p', rich('The API key {note} may read {scopes}. Ask for one with {permission}, or use another key.', about)),
    el('p.buttons', button('', t('Use another key'), signOut)),
  ];
}

function showFailure(failure) {
  const { title, detail } = reasonOf(failure);
  byId('main').replaceChildren(el('div.empty', { role: 'alert' }, el('h1', title), el('p', detail)));
}

const mayLeave = async () => !current.mayLeave || current.mayLeave();

async function follow() {
  const where = whereabouts();
  if (where.page === page && current.update) current.update(where);
  else if (await mayLeave()) open();
  else window.history.back();
}

async function changeLanguage(id) {
  if (!await mayLeave()) return;
  speak(id);
  open();
}

function enter(access) {
  session.access = access;
  if (interrupted) window.history.replaceState(null, '', '#/keys');
  // The editor holds a stored value, and this may be another person.
  if (interrupted && !can('read', interrupted.place.key ?? interrupted.place.prefix)) interrupted = null;
  open();
  beat();
}

/** The next person begins at the beginning. */
async function leave() {
  if (!await mayLeave()) return;
  window.history.replaceState(null, '', '#/keys');
  signOut();
}

/** The API key was revoked, or has expired. */
function interrupt() {
  if (signedOut()) return;
  if (current.dirty?.()) interrupted = current.page;
  byId('ask').close();
  signOut();
}

function signOut() {
  api.forgetKey();
  overview.cluster = null;
  session.access = { ...session.access, keysRequired: true, key: null, scopes: [] };
  open();
}

// ---- The server

function healthText() {
  if (!session.connected) return ['bad', t('Not connected')];
  const failed = () => health.checks.filter(({ status }) => status !== 'ok');
  const problems = seesOverview() ? overview.cluster?.problems ?? [] : failed();
  if (!problems.length) return ['good', t(seesOverview() ? 'All healthy' : 'Server ready')];
  if (problems.some(({ problem }) => problem === 'degraded')) return ['warn', t('Degraded')];
  const unavailable = problems.filter(({ problem = 'unavailable' }) => problem.endsWith('unavailable')).length;
  if (unavailable) return ['warn', t('{n} unavailable', { n: unavailable })];
  return ['warn', t(problems.length === 1 ? '{n} problem' : '{n} problems', { n: problems.length })];
}

function drawHealth() {
  const [state, text] = healthText();
  const { connected, lostAt } = session;
  byId('health').replaceChildren(mark(state), el('span', text));
  byId('health').ariaLabel = text; // A phone hides the text.
  const trouble = 'The server has not responded since {time}. You see the last known state. Retrying every 2 seconds.';
  byId('trouble').hidden = connected;
  byId('trouble').textContent = connected ? '' : t(trouble, { time: clock(lostAt) });
}

async function askServer() {
  try {
    if (seesOverview()) await renewOverview(); else health = await api.health();
  } catch (failure) {
    if (failure.status === 403) lose('metrics');
    if (!(failure.status < 502)) throw failure; // no answer, or a proxy's
  }
}

/** Every two seconds. Two missed answers mean 'not connected'. */
async function beat() {
  if (document.hidden || signedOut() || asking) return;
  const [shape, asked] = [isOneServer(), Date.now()];
  asking = true;
  misses = await askServer().then(() => 0, () => misses + 1);
  asking = false;
  if (misses === 1) session.lostAt = asked;
  const connected = misses < 2;
  const turned = connected !== session.connected;
  session.connected = connected;
  if (shape === isOneServer()) drawHealth(); else if (page === 'cluster') open(); else drawFrame();
  if (turned) current.connection?.();
  current.tick?.();
}

async function renewAccess() {
  if (document.hidden || signedOut()) return;
  session.access = await api.access().catch(() => session.access);
}

async function start() {
  try {
    session.access = await api.access();
  } catch (failure) {
    if (failure.status !== 401) {
      showFailure(failure);
      setTimeout(start, BEAT);
      return;
    }
    api.forgetKey();
    session.access = { keysRequired: true, key: null, scopes: [], serves: [] };
  }
  open();
  beat();
  window.onhashchange = follow;
  window.onbeforeunload = (event) => { if (current.dirty?.()) event.preventDefault(); };
  document.addEventListener('unauthenticated', interrupt);
  setInterval(beat, BEAT);
  setInterval(renewAccess, MINUTE);
}

start();
