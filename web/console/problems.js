// What can be wrong with a cluster, in a sentence, and what it means for clients.
import { clock, flat, number, sizeOf, tookOf } from './format.js';
import { overview } from './overview.js';
import { t } from './words.js';

// Of a tier without any process that responds: the sentence, and what happens without it.
const WITHOUT_TIER = {
  cache: ['The cache is off', 'Reads go to the store and take longer.'],
  queue: ['The queue does not respond', 'Writes go directly to the store.'],
  workers: ['No worker responds', 'Writes go directly to the store. Queued writes wait, and none is lost.'],
  store: ['The store does not respond', 'Requests wait for it, and then fail.'],
};

// Of one process.
const WITHOUT_PROCESS = {
  proxy: 'The other proxies take its connections.',
  api: 'The proxy sends its requests to the others.',
  cache: 'If it is a primary, the cache is off until a replica takes over.',
  queue: 'The other nodes have its messages.',
  workers: 'The other workers apply its writes. No write is lost.',
  store: 'The other nodes have its data.',
};

// The tiers that keep acknowledged writes: one that has no spare node, and one that could not be asked.
const DEGRADED = { store: 'The store is degraded', queue: 'The queue is degraded' };
const UNCHECKED = { store: 'The redundancy of the store is unknown', queue: 'The redundancy of the queue is unknown' };

/** {title, text, detail, link} of an entry of `problems` in /cluster. `detail` is what the server said. */
export function problemTexts(problem) {
  const detail = problem.remedy ? `${problem.detail}. ${problem.remedy}.` : problem.detail;
  return { ...sentences(problem), detail, link: problem.guide };
}

function sentences({ problem, tier, process, since, messages, free_bytes, errors_per_second: errors }) {
  const sentence = (title, ...text) => ({ title, text: text.filter(Boolean).join(' ') });
  const free = () => t('{size} are free.', { size: flat(sizeOf(free_bytes)) });
  switch (problem) {
    case 'tier-unavailable':
      return sentence(t(WITHOUT_TIER[tier][0]), t(WITHOUT_TIER[tier][1]));
    case 'process-unavailable':
      return sentence(t('{name} has not responded since {time}', { name: process, time: clock(since, false) }),
        t(WITHOUT_PROCESS[tier]), tier === 'workers' && slower());
    case 'degraded':
      return sentence(t(DEGRADED[tier]), t('The loss of one more node would stop writes or lose data.'));
    case 'redundancy-unknown':
      return sentence(t(UNCHECKED[tier]), t('A check has had no answer for 30 seconds.'));
    case 'archive-behind':
      return sentence(t('The archive needs attention'), t('If the disk is lost, recent writes may be lost with it.'));
    case 'store-full':
      return sentence(t('The disk is full'), t('Writes are refused; reads work.'), free());
    case 'store-unhealthy':
      return sentence(t('The store does not accept writes'), t('Reads work.'));
    case 'disk-filling':
      return sentence(t('The disk will be full soon'), free());
    case 'errors':
      return sentence(t('{n} requests fail each second', { n: number(errors, 1) }), t('The log says why.'));
    case 'queue-backlog':
      return sentence(t('{n} messages wait in the queue', { n: number(messages) }),
        t('Clients write faster than the workers can apply.'));
    case 'dead-letters':
      return sentence(t('{n} messages could not be applied', { n: number(messages) }),
        t('They wait in the dead letters until an operator replays them.'));
    default:
      return sentence(problem); // from a newer server
  }
}

function slower() {
  const { seconds, usual_seconds: usual } = overview.cluster.flows.find(({ flow }) => flow === 'deliveries') ?? {};
  const took = (value) => flat(tookOf(value));
  return usual && t('Applying one takes {now} instead of {before}.', { now: took(seconds), before: took(usual) });
}
