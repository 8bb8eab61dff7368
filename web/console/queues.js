// The page Queues: lists, sorted sets and streams by folder. It only reads.
import { button, el, keyText, patch, svg } from './elements.js';
import { folderOf } from './folders.js';
import { number } from './format.js';
import { QUEUES_MAX, QueueSurvey, byFolder, trendOf } from './queue_survey.js';
import { address, readable, reasonOf } from './session.js';
import { streamGroups } from './stream_groups.js';
import { t } from './words.js';

/** @typedef {import('./queue_survey.js').Queue} Queue */

const TYPING_MS = 250;
const SPARK = { width: 96, height: 20 };

function sparkline(/** @type {Queue} */ { points }) {
  const [from = 0, to = 0] = [points[0]?.[0], points.at(-1)?.[0]];
  const counts = points.map(([, count]) => count);
  const [low, high] = [Math.min(...counts), Math.max(...counts)];
  const heightOf = (/** @type {number} */ count) => (high > low ? (high - count) / (high - low) : 0.5);
  const line = points.map(([time, count]) =>
    `${((time - from) / (to - from || 1)) * SPARK.width},${2 + heightOf(count) * (SPARK.height - 4)}`);
  return svg('svg', { ...SPARK, 'aria-hidden': 'true' }, svg('path.line.writes', { d: `M${line.join('L')}` }));
}

function trendText(/** @type {Queue} */ queue) {
  const trend = trendOf(queue);
  if (trend === null) return '';
  const size = Math.abs(trend);
  return size === 0 ? t('steady') : `${trend > 0 ? '+' : '−'}${number(size, size < 10 ? 1 : 0)}/min`;
}

/** @type {(main: HTMLElement, where: {prefix: string | null}) => object} */
export function queuesPage(main, where) {
  let survey = new QueueSurvey(where.prefix ?? readable()[0] ?? '');
  /** @type {ReturnType<typeof streamGroups> | null} */
  let opened = null;
  /** @type {unknown} */
  let failure = null;
  let [isBusy, isDue, hasLeft, typing] = [false, false, false, 0];

  const about = el('p');
  const prefix = el('input.code', {
    type: 'text', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off', value: survey.prefix,
    placeholder: t('Prefix'), 'aria-label': t('Prefix'),
  });
  const content = el('div.queues');
  main.append(el('header.state', el('div', el('h1', t('Queues')), about), el('div.filters', prefix)), content);
  prefix.oninput = () => {
    clearTimeout(typing);
    typing = window.setTimeout(() => {
      const beginning = prefix.value.replace(/\*$/, ''); // The page Keys takes bull:* too.
      window.history.replaceState(null, '', address('queues', beginning));
      [survey, opened] = [new QueueSurvey(beginning), null];
      renew();
    }, TYPING_MS);
  };

  /** One request at a time. The figures are renewed between the steps of a search. */
  async function renew() {
    isDue = true;
    if (isBusy) return;
    isBusy = true;
    try {
      while (!hasLeft && !document.hidden && (isDue || survey.wantsSearch)) {
        if (isDue) await renewFigures(); else await survey.searchStep();
        failure = null;
        draw();
      }
    } catch (refused) {
      failure = refused;
      draw();
    }
    isBusy = false;
  }

  async function renewFigures() {
    isDue = false;
    await survey.renew();
    await opened?.renew().catch((refused) => {
      if (![404, 409].includes(refused.status)) throw refused;
      opened = null; // The stream is gone.
    });
  }

  function toggle(/** @type {string} */ key) {
    opened = opened?.key === key ? null : streamGroups(key, renew);
    draw();
    renew();
  }

  function drawQueue(/** @type {Queue} */ queue) {
    const { key, type, count, clients } = queue;
    const isOpen = opened?.key === key;
    return [el('tr.queue',
      el('th', { scope: 'row' }, el('a.c-key', { href: address('keys', folderOf(key), key), title: key }, keyText(key))),
      el('td.type', type || t('empty'), type === 'stream'
        && button('.link', t('Groups'), () => toggle(key), { 'aria-expanded': String(isOpen) })),
      el('td.length', number(count)),
      el('td.trend', el('div', sparkline(queue), el('span', trendText(queue)))),
      el('td.clients', { 'data-n': clients, 'data-label': t('Waiting clients') }, number(clients))),
    isOpen && el('tr.groups', el('td', { colspan: 5 }, opened?.draw()))];
  }

  function draw() {
    const { queues, isComplete, isPaused, examined } = survey;
    const further = () => { survey.searchFurther(); renew(); };
    const progress = t('Keys examined so far: {n}.', { n: number(examined) });
    patch(about, el('p', t('By folder, lists first. The line covers up to five minutes, and the trend ten seconds.'), ' ',
      queues.length >= QUEUES_MAX && t('Only the {n} longest are shown.', { n: number(QUEUES_MAX) }), ' ',
      !isComplete && progress, ' ',
      isPaused && [t('A prefix shortens the search.'), ' ', button('.link', t('Search further'), further)]));
    const heads = Object.entries({
      name: t('Key'), type: t('Type'), length: t('Length'), trend: t('Trend'), clients: t('Waiting clients'),
    }).map(([name, text]) => el(`th.${name}`, { scope: 'col' }, text));
    const folders = byFolder(queues).map((folder) => el('tbody', folder.map(drawQueue)));
    const reason = failure ? reasonOf(failure) : null;
    patch(content, el('div.queues',
      el('p.problem', { role: 'alert' }, reason && `${reason.title}: ${reason.detail}`),
      queues.length > 0 ? el('table', el('thead', el('tr', heads)), folders)
        : isComplete && el('div.empty', el('h2', t('No queues')),
          el('p', t('Lists, sorted sets and streams appear here, and keys at which clients wait.')))));
  }

  draw();
  renew();
  return { tick: renew, leave() { hasLeft = true; clearTimeout(typing); } };
}
