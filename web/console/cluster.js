// The page Cluster, or Server: what is wrong, a picture of the tiers, the last hour, and every process.
import { located, now } from './api.js';
import { chartRow } from './chart.js';
import { code, el, mark, measure, patch } from './elements.js';
import { SECOND, flat, number, sizeOf, spanOf, tookOf } from './format.js';
import { isOneServer, overview } from './overview.js';
import { problemTexts } from './problems.js';
import { session } from './session.js';
import { t } from './words.js';

const TIERS = {
  proxy: 'Proxy', api: 'API', cache: 'Cache', queue: 'Queue', workers: 'Workers', store: 'Store', disk: 'Disk',
};
const ROLES = ['primary', 'replica'];

const count = (value) => [number(value), ''];
const perSecond = (value) => [number(value, value > 0 && value < 9.95 ? 1 : 0), '/s'];
const percent = (ratio) => [number(ratio * 100), '%'];
const upFor = (seconds) => spanOf(seconds * SECOND);
// Without an answer of the server, nothing is known to be healthy.
const looks = (state) => (session.connected && state === 'healthy' ? 'good' : 'lost');
const figure = (value, unit) => (value == null ? el('span.none', '–') : measure(unit(value)));

export function clusterPage(main) {
  const { history } = overview;
  const one = isOneServer();
  const parts = [drawTop, drawTiers, drawProcesses, drawRequests, drawCommands];
  const charts = chartRow(history, chartsOf(one));
  const nodes = parts.map((draw) => draw(overview.cluster, one));
  main.append(...nodes.slice(0, 2), charts.node, ...nodes.slice(2));

  return {
    tick() {
      const { cluster } = overview;
      const drawn = [...main.children].filter((node) => node !== charts.node);
      drawn.forEach((node, i) => patch(node, parts[i](cluster, one)));
      charts.draw();
    },
  };
}

// ---- What is true now

function drawTop({ problems, totals, tiers, version }, one) {
  const all = tiers.flatMap((tier) => tier.processes);
  const { free_bytes: free } = tiers.find(({ tier }) => tier === 'store') ?? {};
  const well = {
    title: t(one ? 'The server is healthy' : 'Everything is healthy'),
    text: one ? t('Version {version}, up for {time}.', { version, time: flat(upFor(all[0].uptime_seconds ?? 0)) })
      : t('{n} processes respond.', { n: all.length }),
  };
  const lost = { title: t('The server does not respond'), text: t('These are the last known figures.') };
  const [worst, ...others] = !session.connected ? [lost] : problems.length ? problems.map(problemTexts) : [well];
  const total = (name, value, unit) => el('div', el('dt', t(name)), el('dd', figure(value, unit)));
  const state = !session.connected ? 'bad' : problems.length ? 'warn' : 'good';
  const guide = ({ link }) => link && [' ', el('a', { href: located(link) }, t('What to do'))];
  return el('header.state', { 'data-state': state }, mark(state),
    el('div', el('h1', worst.title), el('p', worst.text, guide(worst)), worst.detail && el('p', code(worst.detail)),
      others.length > 0 && el('ul.others', others.map((each) =>
        el('li', el('strong', each.title), ' ', each.text, guide(each), each.detail && [' ', code(each.detail)])))),
    el('dl.totals',
      total('Requests', totals.requests_per_second, perSecond),
      total('p99', totals.p99_seconds, tookOf),
      total('Errors', totals.errors_per_second, perSecond),
      one ? total('Free disk', free, sizeOf) : total('Connections', totals.connections, count)));
}

// ---- The tiers, and what flows between them

function drawTiers({ tiers, flows }, one) {
  const find = (name) => tiers.find(({ tier }) => tier === name);
  // A tier that this cluster does not have is a piece of road.
  const tier = (name) => (find(name) ? drawTier(find(name)) : el(`div.edge.through.at-${name}`, el('span.line')));
  const flow = (place, name, text) => drawFlow(place, text, flows.find((each) => each.flow === name));
  if (one) {
    const { place, used_bytes, free_bytes, ...store } = find('store');
    const { memory_bytes } = find('api').processes[0];
    return drawPicture('single', [
      drawTier({ ...find('api'), name: 'Server', software: 'armazem serve', memory_bytes }),
      flow('reads', 'reads', 'Reads'), flow('writes', 'writes', 'Writes'), drawTier(store),
      flow('to-disk', 'syncs', 'Syncs'),
      drawTier({ tier: 'disk', state: 'healthy', processes: [], place, used_bytes, free_bytes }),
    ]);
  }
  return drawPicture(find('proxy') ? 'cluster' : 'open', [
    find('proxy') && [tier('proxy'), flow('in', 'requests', 'All requests')], tier('api'),
    flow('to-cache', 'reads', 'Reads'), tier('cache'), flow('to-store', 'misses', 'Not in the cache'),
    flow('to-queue', 'writes', 'Writes'), tier('queue'),
    flow('to-workers', 'deliveries', 'Deliveries'), tier('workers'),
    flow('commit', 'transactions', 'Transactions'), tier('store'),
  ]);
}

const drawPicture = (shape, nodes) =>
  el('section.tiers', { 'aria-label': t('The tiers'), 'data-shape': shape }, nodes);

function drawTier({ tier, name = TIERS[tier], software, processes, state, place, ...more }) {
  const up = processes.filter((each) => each.state === 'healthy').length;
  const unwell = up < processes.length || (state ?? 'healthy') !== 'healthy';
  const count = session.connected && processes.length > 1 && t('{up} of {all}', { up, all: processes.length });
  const well = tier === 'store' ? 'accepts writes' : 'responds';
  const alone = () => drawRow([state], place ?? t(looks(state) === 'good' ? well : 'no response'));
  const connections = processes.reduce((sum, each) => sum + (each.connections ?? 0), 0) || null;
  const facts = factsOf({ connections, ...more });
  return el(`article.tier.at-${tier}`, { 'data-state': unwell ? 'warn' : 'good' },
    el('h2', t(name), software && el('small', software), el('span.up', unwell && mark('warn'), count)),
    el('ul', processes.length ? rowsOf(processes) : alone()),
    facts.length > 0 && el('p.facts', facts.map(([value, text], i) => [i > 0 && ' · ', el('b', value), ` ${text}`])));
}

/** A primary and its replicas share a line. */
const rowsOf = (processes) => processes.filter(({ role, of }) => role !== 'replica' || !of).map((each) => {
  const replicas = processes.filter(({ of }) => of === each.name);
  const names = [each.name, ...replicas.map(({ name }) => name.replace(/^.*-/, ''))];
  const lost = { unavailable: 'no response', 'not-ready': 'not ready' }[each.state];
  const rate = each.requests_per_second;
  const right = lost ? t(lost) : rate != null ? perSecond(rate).join('') : each.role && t(each.role);
  return drawRow([each, ...replicas].map(({ state }) => state), names.join(', '), right);
});

const drawRow = (states, name, right = '') =>
  el('li', { 'data-state': looks(states[0]) },
    states.map((state) => mark(looks(state))),
    el('span.name', { title: name }, name), el('span.figure', right));

const factsOf = ({
  connections, memory_bytes, hit_ratio, messages, records, used_bytes, free_bytes, archive_lag_seconds: lag,
}) => [
  connections != null && [number(connections), t('connections')],
  memory_bytes != null && [flat(sizeOf(memory_bytes)), t('memory')],
  hit_ratio != null && [flat(percent(hit_ratio)), t('hits')],
  messages != null && [number(messages), t('messages')],
  records != null && [`≈\u00a0${number(records)}`, t('records, deleted ones included')],
  used_bytes != null && [flat(sizeOf(used_bytes)), t('used')],
  free_bytes != null && [flat(sizeOf(free_bytes)), t('free')],
  lag != null && [flat(tookOf(lag)), t('lag of the archive')],
].filter(Boolean);

/** How much flows from one tier to the next, and how long it takes on average. Amber: longer than usual. */
function drawFlow(place, name, flow) {
  if (!flow) return el(`div.edge.through.${place}`, el('span.line'));
  const { per_second: much, seconds, usual_seconds: usual } = flow;
  return el(`div.edge.${place}`, { 'data-state': usual ? 'warn' : 'good' }, el('span.line'),
    el('span.much', el('span.what', t(name)), ' ', el('b', much == null ? '–' : perSecond(much).join(''))),
    el('span.took', seconds ? flat(tookOf(seconds)) : ''));
}

// ---- The last hour

const chartsOf = (one) => [
  {
    name: 'Requests', unit: perSecond,
    lines: [['reads', 'reads_per_second', 'reads'], ['writes', 'writes_per_second', 'writes']],
  },
  timeChart('Response time', '', 'reads'),
  ...(one ? [timeChart('Sync to disk', 'sync_', 'writes')] : [
    { name: 'Queue depth', unit: count, area: true, lines: [['', 'queue_messages', 'writes']] },
    timeChart('Apply delay', 'apply_', 'writes'),
  ]),
];

const timeChart = (name, columns, colour) => ({
  name, unit: tookOf, area: true,
  lines: [['p99', `${columns}p99_seconds`, colour], ['p50', `${columns}p50_seconds`, colour]],
});

// ---- Tables

function drawTable(place, names, rows) {
  return el(`section.${place}`, { 'aria-label': t(names[0]), tabindex: 0 }, el('table',
    el('thead', el('tr', names.map((name) => el('th', { scope: 'col' }, t(name))))), el('tbody', rows)));
}

function drawProcesses({ tiers }, one) {
  if (one) return el('section.processes', { hidden: true });
  const all = tiers.flatMap((tier) => tier.processes.map((each) => ({ ...each, software: tier.software })));
  const lostFirst = all.toSorted((a, b) => (b.state === 'unavailable') - (a.state === 'unavailable'));
  return drawTable('processes', ['Process', 'State', 'Rate', 'p99', 'CPU', 'Memory', 'Up for', 'Address'],
    lostFirst.map((each) => el('tr', { 'data-state': looks(each.state) },
      el('th', { scope: 'row' }, each.name, el('small', each.software ?? '')),
      el('td', mark(looks(each.state)), stateOf(each)),
      el('td', figure(each.requests_per_second, perSecond)), el('td', figure(each.p99_seconds, tookOf)),
      el('td', figure(each.cpu_ratio, percent)), el('td', figure(each.memory_bytes, sizeOf)),
      el('td', figure(each.uptime_seconds, upFor)), el('td.code', each.address))));
}

function stateOf({ state, role, since }) {
  if (!session.connected) return t('unknown');
  if (state === 'not-ready') return t('not ready');
  if (state === 'healthy') return t(ROLES.includes(role) ? role : 'healthy');
  return since ? t('no response for {time}', { time: flat(spanOf(now() - Date.parse(since))) }) : t('no response');
}

const drawRequests = ({ requests, commands }) => (commands && !requests.length
  ? el('section.routes', { hidden: true }) : drawRoutes(requests));

const drawRoutes = (requests) => drawTable('routes', ['Request', 'Rate', 'p50', 'p99', 'Errors'],
  requests.map((each) => el('tr',
    el('th', { scope: 'row' }, el('b.method', each.method), el('span.quiet', each.route)),
    el('td', figure(each.per_second, perSecond)), el('td', figure(each.p50_seconds, tookOf)),
    el('td', figure(each.p99_seconds, tookOf)), el('td', figure(each.errors_per_second, perSecond)))));

/** Those of the Redis protocol, the busiest first. */
function drawCommands({ commands }) {
  if (!commands) return el('section.routes', { hidden: true });
  return drawTable('routes.commands', ['Redis command', 'Rate', 'p50', 'p99', 'Errors'],
    commands.toSorted((a, b) => (b.per_second ?? 0) - (a.per_second ?? 0)).map((each) => el('tr',
      el('th', { scope: 'row' }, el('b.method', each.command.toUpperCase())),
      el('td', figure(each.per_second, perSecond)), el('td', figure(each.p50_seconds, tookOf)),
      el('td', figure(each.p99_seconds, tookOf)), el('td', figure(each.errors_per_second, perSecond)))));
}
