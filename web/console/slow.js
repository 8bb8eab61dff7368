// The page Slow requests: causes, not log lines.
import * as api from './api.js';
import { drawDots } from './dots.js';
import { choice, copyButton, el, icon, measure, patch, withSigns } from './elements.js';
import { MINUTE, SECOND, clock, flat, number, tookOf } from './format.js';
import { overview } from './overview.js';
import { address } from './session.js';
import { t } from './words.js';

const RENEW_MS = 10 * SECOND;
const PARTS = ['queue', 'store', 'cache', 'server', 'client'];
const STEPS = {
  cache: 'Looked up in the cache',
  queue: 'Waited for a worker',
  store: 'Read or written in the store',
  server: 'Read, checked, answered',
  client: 'Received from the client and sent to it',
};

export function slowPage(main) {
  const filter = { method: '', prefix: '' };
  let answer = null; // of /slow
  let all = []; // its requests, the slowest first
  let opened = null; // the ID of the request whose steps are shown
  let unfolded = null; // the ID of the slowest request of the group that is shown
  let asked = -Infinity;

  const title = el('h1');
  const about = el('p');
  const prefix = el('input.code', {
    type: 'text', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off',
    placeholder: t('Prefix'), 'aria-label': t('Prefix'),
  });
  const kinds = [['', t('All')], ['read', t('Reads')], ['write', t('Writes')]];
  const filters = el('div.filters', choice(t('Method'), kinds, '', (kind) => change({ method: kind })), prefix);
  const dots = el('div.dots');
  const table = el('div.table');
  main.append(el('header.state', el('div', title, about), filters), dots, table);
  prefix.oninput = () => change({ prefix: prefix.value });

  function change(wanted) {
    Object.assign(filter, wanted);
    draw();
  }

  async function renew() {
    if (performance.now() - asked < RENEW_MS) return;
    asked = performance.now();
    const fresh = await api.slow().catch(() => answer); // the frame says that the server does not respond
    if (!main.contains(table)) return;
    answer = fresh;
    all = (answer?.slow ?? []).map(requestOf).toSorted((a, b) => b.seconds - a.seconds);
    draw();
  }

  // ---- What belongs together

  const matching = (one) => (one.prefix ?? '').startsWith(filter.prefix)
    && (!filter.method || filter.method === kindOf(one));

  /** Requests of one kind that spent their time in the same place, within a minute of the slowest. */
  function groups() {
    const found = [];
    for (const one of all.filter(matching)) {
      const group = found.find(([first]) => first.method === one.method && first.route === one.route
        && first.part === one.part && Math.abs(first.time - one.time) < MINUTE);
      if (group) group.push(one); else found.push([one]);
    }
    return found;
  }

  function choose(group) {
    const { id } = group[0];
    if (group.length > 1) unfolded = unfolded === id ? null : id; else opened = opened === id ? null : id;
    draw();
  }

  /** From a dot: opens the request within its group. */
  function find(one) {
    const group = groups().find((each) => each.includes(one));
    if (!group) return;
    opened = one.id;
    if (group.length > 1) unfolded = group[0].id;
    draw();
    table.querySelector('[data-open=true]').scrollIntoView({ block: 'nearest' });
  }

  // ---- Drawing

  function draw() {
    const [head, below] = drawTitle();
    title.textContent = head;
    about.textContent = below;
    filters.hidden = !all.length;
    dots.hidden = !all.length;
    drawPicture();
    patch(table, el('div.table', all.length > 0 && drawTable()));
  }

  function drawTitle() {
    if (!answer) return ['', ''];
    const { limit_seconds: limit } = answer;
    if (!limit) return [t('Slow requests are not recorded'), t('Start the server with --slow-log 100ms.')];
    const head = all.length === 0 ? 'No request took longer than {limit}'
      : all.length === 1 ? '{n} request took longer than {limit}' : '{n} requests took longer than {limit}';
    const below = 'In the last hour. Slowest first. The limit is set with --slow-log.';
    return [t(head, { n: number(all.length), limit: flat(tookOf(limit)) }), t(below)];
  }

  function drawPicture() {
    const dotOf = (one) => ({ ...one, off: !matching(one), open: one.id === opened, choose: () => find(one) });
    const lost = overview.history.events.filter(({ event }) => event === 'unavailable');
    if (all.length) drawDots(dots, { requests: all.map(dotOf), limit: answer.limit_seconds, lost });
  }

  function drawTable() {
    const found = groups();
    if (!found.length) return el('div.empty', el('h2', t('No slow request matches this filter.')));
    const most = found[0][0].seconds;
    const legend = PARTS.filter((part) => found.some(([one]) => one.parts[part] > most / 100));
    const heads = ['Time', 'Count', 'Request', 'Prefix', 'Slowest', 'Waited for', 'Process'].map((name) =>
      el('th', { scope: 'col' }, t(name), name === 'Waited for'
        && el('span.legend', legend.map((part) => el(`span.${part}`, t(part))))));
    const alone = (one, member) => [drawLine([one], most, member), one.id === opened && drawDetail(one)];
    const rows = found.map((group) => (group.length === 1 ? alone(group[0], false)
      : [drawLine(group, most), group[0].id === unfolded && group.map((one) => alone(one, true))]));
    return el('table', el('thead', el('tr', heads)), el('tbody', rows));
  }

  /** One request, or a group by its slowest. `member`: of a group that is unfolded. */
  function drawLine(group, most, member = false) {
    const [one] = group;
    const many = (name) => [...new Set(group.map((each) => each[name]))];
    const [first = '', ...others] = many('prefix');
    const processes = many('process');
    const isOpen = one.id === (group.length > 1 ? unfolded : opened);
    const share = number((one.parts[one.part] / one.seconds) * 100);
    const props = { 'data-open': String(isOpen && group.length === 1), onclick: () => choose(group) };
    return el(member ? 'tr.member' : 'tr', props,
      el('td', el('button.bare', { type: 'button', 'aria-expanded': String(isOpen) },
        icon('chevron'), clock(Math.min(...many('time'))))),
      el('td.count', { 'data-n': group.length }, !member && number(group.length)),
      el('td', el('b.method', one.method), el('span.quiet', one.route)),
      el('td.code', withSigns(first), others.length > 0 && el('span.quiet', ` +${others.length}`)),
      el('td.took', measure(tookOf(one.seconds))),
      el('td.where', drawBar(one, most), el('span.most', `${t(one.part)} ${share} %`)),
      el('td', processes.length > 1 ? t('{n} processes', { n: processes.length }) : one.process));
  }

  draw();
  renew();
  new ResizeObserver(drawPicture).observe(dots);
  return { tick: renew };
}

/** A request of /slow with its time, and the part that took longest. */
function requestOf(one) {
  const part = PARTS.reduce((best, each) => ((one.parts[each] ?? 0) > (one.parts[best] ?? 0) ? each : best));
  return { ...one, method: one.method.toUpperCase(), id: one.request_id, time: Date.parse(one.at), part };
}

/** 'read' or 'write'; neither for a command like PING. */
function kindOf({ method, route }) {
  if (route !== 'redis') return ['GET', 'HEAD'].includes(method) ? 'read' : 'write';
  return overview.cluster?.commands?.find(({ command }) => command === method.toLowerCase())?.kind;
}

/** Pieces as long as the time in each place; all bars share one scale. */
const drawBar = ({ parts }, most) => el('span.parts', { 'aria-hidden': 'true' },
  PARTS.filter((name) => parts[name] > most / 100).map((name) => piece(name, 0, parts[name] / most)));

function piece(name, from, share) {
  const made = el(`span.${name}`);
  made.style.marginLeft = `${from * 100}%`;
  made.style.width = `${share * 100}%`;
  return made;
}

/** The steps of a request, one after the other. */
function drawDetail({ parts, seconds, route, status, id, traceparent, prefix }) {
  let before = 0;
  const steps = Object.keys(STEPS).filter((name) => parts[name]).map((name) => {
    const bar = piece(name, before / seconds, Math.max(0.004, parts[name] / seconds));
    before += parts[name];
    const took = measure(tookOf(parts[name]));
    return el('li', el('span.name', t(STEPS[name])), el('span.track', bar), el('span.took', took));
  });
  const answer = route !== 'redis' ? String(status) : status >= 500 && t('The store does not respond');
  const fact = (name, value, ...more) => value && el('div', el('dt', t(name)), el('dd.code', value, more));
  return el('tr.detail', el('td', { colspan: 7 }, el('div',
    el('ol', steps),
    el('dl.facts', fact('Answer', answer), fact('Request ID', id, copyButton(id, t('Request ID'))),
      fact('Trace', traceparent, traceparent && copyButton(traceparent, t('Trace')))),
    el('p', prefix && el('a', { href: address('keys', prefix) }, t('Show these keys')),
      el('span.quiet', t('Names of keys are not recorded, only their prefix.'))))));
}
