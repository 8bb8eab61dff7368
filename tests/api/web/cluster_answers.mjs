// What a cluster answers, in the form of docs/use/api.md: all is well, or a worker was lost four minutes ago.

const now = Date.now();
const LOST_AT = new Date(now - 4 * 60_000 - 12_000).toISOString();
const POINTS = 361;

/** A number from 0 to 1 that is always the same for the same text. */
function chance(text) {
  let hash = 2166136261;
  for (const one of text) hash = Math.imul(hash ^ one.codePointAt(0), 16777619);
  return ((hash ^ (hash >>> 15)) >>> 0) / 2 ** 32;
}

const up = (name, address, figures = {}) => ({
  name, address, state: 'healthy', cpu_ratio: 0.1 + chance(name) / 3, memory_bytes: 61e6, uptime_seconds: 518400, ...figures,
});
const each = (names, make) => names.map((name, i) => make(name, i + 1));

export function cluster({ lost = true } = {}) {
  const workers = each(['worker-1', 'worker-2', 'worker-3'], (name, i) => (lost && i === 2
    ? { name, address: `10.0.4.5${i}:26051`, state: 'unavailable', since: LOST_AT }
    : up(name, `10.0.4.5${i}:26051`, { requests_per_second: 482 / (lost ? 2 : 3), p99_seconds: 0.0031 })));
  const cache = [1, 2, 3].flatMap((i) => [
    up(`redis-${i}`, `10.0.4.3${i}:6379`, { role: 'primary', requests_per_second: 571, p99_seconds: 0.0003 }),
    up(`redis-${i + 3}`, `10.0.4.3${i + 3}:6379`, { role: 'replica', of: `redis-${i}` }),
  ]);
  return {
    at: new Date().toISOString(),
    version: '0.2.0',
    problems: lost ? [{
      problem: 'process-unavailable', tier: 'workers', process: 'worker-2', since: LOST_AT, guide: '/ui/guide/operations.html#armazemworkerdown',
    }] : [],
    totals: { requests_per_second: 2195, errors_per_second: 0, p50_seconds: 0.00065, p99_seconds: 0.0071, connections: 412 },
    tiers: [
      { tier: 'proxy', software: 'NGINX', processes: [up('nginx', '10.0.4.10:8000', { requests_per_second: 2195, p99_seconds: 0.0072 })] },
      { tier: 'api', processes: each(['api-1', 'api-2', 'api-3'], (name, i) =>
        up(name, `10.0.4.2${i}:26011`, { requests_per_second: 732, p99_seconds: 0.0071, connections: 137 })) },
      { tier: 'cache', software: 'Redis Cluster', hit_ratio: 0.96, processes: cache },
      { tier: 'queue', software: 'RabbitMQ', messages: 40, processes: each(['rabbitmq-1', 'rabbitmq-2', 'rabbitmq-3'], (name, i) =>
        up(name, `10.0.4.4${i}:5672`, { requests_per_second: 161, p99_seconds: 0.0019 })) },
      { tier: 'workers', processes: workers },
      { tier: 'store', software: 'CockroachDB', used_bytes: 44e9, free_bytes: 1.2e12, processes: each(['cockroach-1', 'cockroach-2', 'cockroach-3'], (name, i) =>
        up(name, `10.0.4.6${i}:26257`, { requests_per_second: 37, p99_seconds: 0.0034, memory_bytes: 2.3e9 })) },
    ],
    flows: [
      { flow: 'requests', per_second: 2195, seconds: 0.0008 },
      { flow: 'reads', per_second: 1713, seconds: 0.0003 },
      { flow: 'misses', per_second: 69, seconds: 0.0011 },
      { flow: 'writes', per_second: 482, seconds: 0.0019 },
      { flow: 'deliveries', per_second: 482, seconds: lost ? 0.03 : 0.007, ...(lost && { usual_seconds: 0.007 }) },
      { flow: 'transactions', per_second: 41, seconds: 0.0034 },
    ],
    requests: [['GET', '/store/{key}', 1640], ['GET', '/store', 73], ['PUT', '/store/{key}', 398], ['POST', '/batch', 29], ['DELETE', '/store/{key}', 55]]
      .map(([method, route, per_second]) => ({ method, route, per_second, errors_per_second: 0, p50_seconds: 0.0004, p99_seconds: 0.0068 })),
  };
}

export function history({ lost = true } = {}) {
  const lostPoint = POINTS - 1 - Math.round((now - Date.parse(LOST_AT)) / 10_000);
  const wander = (name, level, peak = 0) => Array.from({ length: POINTS }, (_, i) => {
    const since = i - lostPoint;
    const burst = lost && since >= 0 ? peak * Math.exp(-since / 5) : 0;
    return level * (1 + (chance(`${name}${i}`) - 0.5) * 0.1 + Math.sin(i / 57) * 0.06) + burst;
  });
  return {
    from: new Date(now - (POINTS - 1) * 10_000).toISOString(),
    step_seconds: 10,
    reads_per_second: wander('reads', 1750),
    writes_per_second: wander('writes', 480),
    p50_seconds: wander('p50', 0.00065),
    p99_seconds: wander('p99', 0.0048, 0.04),
    queue_messages: wander('depth', 12, 400),
    apply_p50_seconds: wander('a50', 0.007, 0.16),
    apply_p99_seconds: wander('a99', 0.014, 1.7),
    events: lost ? [{ at: LOST_AT, process: 'worker-2', event: 'unavailable' }] : [],
  };
}

export function slow() {
  const add = (ago, method, route, prefix, parts, process) => {
    const seconds = Object.values(parts).reduce((sum, part) => sum + part, 0);
    const request_id = Math.floor(chance(`${ago}${prefix}${seconds}`) * 2 ** 32).toString(16).padStart(16, '5');
    const traceparent = `00-${request_id.repeat(2)}-${request_id}-01`;
    return { at: new Date(now - ago * 1000).toISOString(), method, route, prefix, status: 200, seconds, parts, process, request_id, traceparent };
  };
  const burst = Array.from({ length: 19 }, (_, i) => add(251 - i * 0.7, 'PUT', '/store/{key}', i % 3 ? 'orders/2026/12/17/' : 'stock/lisboa/',
    { queue: 1.9 * (1 - i / 21) * (0.7 + chance(`w${i}`) * 0.3), store: 0.005, server: 0.0004 }, `api-${1 + (i % 3)}`));
  return {
    limit_seconds: 0.1,
    requests: 8_310_000,
    slow: [
      ...burst,
      ...[3120, 2640, 540].map((ago, i) => add(ago, 'GET', '/store', 'sessions/', { store: 0.94 + i / 30, server: 0.021 }, 'api-2')),
      ...[2220, 2215].map((ago) => add(ago, 'PUT', '/store/{key}', 'stock/porto/', { queue: 0.002, store: 0.31 }, 'api-3')),
      add(1560, 'POST', '/batch', 'stock/lisboa/', { queue: 0.041, store: 0.096, server: 0.012 }, 'api-1'),
    ],
  };
}
