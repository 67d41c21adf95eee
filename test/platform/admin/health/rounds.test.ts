/**
 * Figures and scores from rounds of readings.
 */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { BACKUPS, type Backup } from '../../../../src/platform/admin/backups/records';
import { CLUSTERS, type ClusterRecord } from '../../../../src/platform/admin/clusters/records';
import { percentilesOf } from '../../../../src/platform/admin/history/percentiles';
import type { Plan } from '../../../../src/platform/admin/plans/plan';
import { PLANS, TASKS } from '../../../../src/platform/admin/tasks/engine';
import type { Task } from '../../../../src/platform/admin/tasks/machine';
import { Histogram } from '../../../../src/parts/metrics';
import { Fleet, nodeRows, type Row } from './fleet';

let fleet: Fleet;
let shop: ClusterRecord;

beforeEach(async () => {
  fleet = new Fleet();
  shop = fleet.create('shop');
  await fleet.rounds(2);
});
afterEach(() => fleet.close());

const titles = (): string[] => fleet.of('shop').lost.map(({ title }) => title);

function runTask(plan: Partial<Plan>, state: Task['state'] = 'running'): void {
  const steps = plan.steps?.map(() => ({ state: 'running', endedAtMs: 0 })) ?? [];
  fleet.store.commit(
    PLANS.put('t', { kind: 'change', added: [], leaving: [], steps: [], ...plan } as Plan),
    TASKS.put('t', { id: 't', cluster: 'shop', state, steps, endedAtMs: 0 } as unknown as Task),
  );
}

describe('figures', () => {
  test('count each request and key once', () => {
    const { groups, nodes, now } = fleet.of('shop');
    expect(now).toMatchObject({
      requests: 1000,
      errors: 2,
      keys: 2000,
      usedBytes: 2e7,
      limitBytes: 2e8,
      connections: 40,
    });
    expect(now).toMatchObject({ hitShare: 0.9, cpuShare: 0.25, gcShare: 0.001, lagBytes: 70, tp100Ms: 8, score: 100 });
    expect(groups.map((group) => [group.now.requests, group.now.keys])).toEqual([
      [200, 1000],
      [800, 1000],
    ]);
    expect(nodes.slice(0, 2).map((node) => node.now.lagBytes)).toEqual([undefined, 70]);
    expect(fleet.get('GET /health').hosts[0].now).toEqual({
      cpuShare: 0.25,
      diskShare: 0.5,
      usedBytes: 1e9,
      limitBytes: 4e9,
      score: 100,
    });
  });

  test('a restart, a reset and a late scrape make no spike', async () => {
    for (const seconds of [3, 13, 28, 33]) {
      fleet.edits.set('shop-proxy-1', () => nodeRows(shop.nodes[4], shop.nodes, seconds));
      await fleet.rounds();
    }
    fleet.set('shop-proxy-2', 'slotcache_proxy_commands_total', 0);
    fleet.edits.set('shop-proxy-1', () => nodeRows(shop.nodes[4], shop.nodes, 43));
    await fleet.rounds();
    expect(fleet.line('requests').slice(-7)).toEqual([null, 1000, 500, 1000, 1000, 1000, 500]);
  });

  test('the keys of a group count once with two masters, and with none', async () => {
    fleet.edits.set('shop-server-2', (rows) => [['redis_instance_info', 1, { role: 'master' }], ...rows]);
    fleet.stop('shop-server-3');
    await fleet.rounds();
    expect(fleet.of('shop').now).toMatchObject({ keys: 2000, requests: 1000 });
  });

  test('a cluster has an estimate of its hit ratio if all its busy masters have one', async () => {
    const estimate = (factor: string, ratio: number): Row => [
      'slotcache_server_estimated_hit_ratio',
      ratio,
      { factor },
    ];
    fleet.edits.set('shop-server-1', (rows) => [...rows, estimate('0.5', 0.5), estimate('2', 1)]);
    fleet.edits.set('shop-server-3', (rows) => [...rows, estimate('0.5', 0.7)]);
    await fleet.rounds();
    expect(fleet.of('shop').now.hitShareAtHalf).toBeCloseTo(0.6);
    expect(fleet.of('shop').now.hitShareAt2x).toBeUndefined();
  });

  test('workers add up, except for their CPU', async () => {
    const ofWorker = (rows: Row[], worker: string): Row[] =>
      rows.slice(3).map(([name, value, labels]) => [name, value, { ...labels, worker }]);
    fleet.edits.set('shop-proxy-1', (rows) => [...rows.slice(0, 3), ...ofWorker(rows, '1'), ...ofWorker(rows, '2')]);
    await fleet.rounds(2);
    expect(fleet.of('shop').nodes[4].now).toMatchObject({
      requests: 1000,
      connections: 40,
      cpuShare: 0.25,
      tp100Ms: 8,
    });
  });

  test('an interval without requests has no latency', async () => {
    for (const id of ['shop-proxy-1', 'shop-proxy-2'])
      fleet.edits.set(id, (rows) =>
        rows.map(([name, value, labels]) => [name, name.includes('proxy_commands') ? 7 : value, labels]),
      );
    await fleet.rounds(2);
    expect([fleet.line('requests').at(-1), fleet.line('tp99Ms').at(-1)]).toEqual([0, null]);
  });

  test('the first entry after a reset of the slow log counts as one', async () => {
    for (const [id, length] of [
      [500, 1],
      [503, 4],
    ]) {
      const log: Row[] = [
        ['redis_slowlog_last_id', id],
        ['redis_slowlog_length', length],
      ];
      fleet.edits.set('shop-server-1', (rows) => [...rows.filter(([name]) => !name.includes('slowlog')), ...log]);
      await fleet.rounds();
    }
    expect(fleet.line('slowCommands').slice(-3)).toEqual([0, 6, 18]);
  });

  test('percentiles of several proxies are those of all their commands', () => {
    const histograms = [new Histogram(), new Histogram()];
    for (let microseconds = 1; microseconds <= 10_000; microseconds++)
      histograms[Number(microseconds > 1000)].counts[Histogram.bucketOf(microseconds)]++;
    const figures = percentilesOf(
      histograms.map((each) => new Map(Array.from(each.exported(), ([bound, count]) => [bound / 1e6, count]))),
    );
    expect(figures.tp50Ms).toBeCloseTo(5, 1);
    for (const ms of [figures.tp99Ms!, figures.tp9999Ms!, figures.tp100Ms!])
      expect(Math.abs(ms / 10 - 1)).toBeLessThan(0.19);
    expect(figures.tp100Ms).toBeGreaterThanOrEqual(10);
  });
});

describe('scores', () => {
  test('are unknown until there are rates', async () => {
    fleet.create('new');
    expect(fleet.health.ofCluster('new')).toBeUndefined();
    await fleet.rounds();
    expect(fleet.of('new')).toMatchObject({ score: null, band: 'unknown' });
    await fleet.rounds();
    expect(fleet.of('new')).toMatchObject({ score: 100, band: 'healthy', lost: [] });
    expect([...fleet.health.samples()]).toContainEqual(['slotcache_admin_health_score', 100, { cluster: 'new' }]);
  });

  test('use the means of five minutes', async () => {
    await fleet.rounds(30);
    fleet.set('shop-server-1', 'redis_memory_used_dataset_bytes', 0.96e8);
    await fleet.rounds(3);
    expect(fleet.of('shop').score).toBe(100);
    fleet.find('shop-server-1', 'memory-low');
    await fleet.rounds(27);
    expect(fleet.of('shop')).toMatchObject({ score: 75, band: 'watch' });
    expect(titles()).toEqual(['Memory almost full', 'Memory']);
  });

  const unjudged = (node: string, name: string) => () => {
    fleet.findings = null;
    fleet.set(node, name, 0);
  };

  test('have no second opinion beside the findings', async () => {
    fleet.set('shop-server-2', 'redis_master_link_up', 0);
    fleet.set('shop-config-1', 'slotcache_config_group_masters', 0);
    await fleet.rounds();
    expect(fleet.of('shop').score).toBe(100);
  });

  test.each([
    ['a replica is down', () => fleet.stop('shop-server-2'), 38, 'Node down'],
    ['a master is down', () => fleet.find('shop-server-1', 'down', 'critical'), 20, 'No master'],
    ['only the config servers miss a replica', () => fleet.find('shop-server-2', 'down'), 38, 'Node down'],
    [
      'a kind has no alert of its own',
      () => fleet.find('shop-proxy-1', 'unreachable', 'critical'),
      59,
      'Critical problem',
    ],
    ['an older version has no master', unjudged('shop-config-1', 'slotcache_config_group_masters'), 20, 'No master'],
    [
      'an older version has a full disk',
      unjudged('shop-server-2', 'redis_aof_last_write_status'),
      78,
      'Persistence failing',
    ],
    ['a link is down', () => fleet.find('shop-server-2', 'no-link'), 66, 'Replica link down'],
    ['no replica could take over', () => fleet.find('shop-server-1', 'no-failover'), 60, 'No replica in sync'],
    ['a disk is full', () => fleet.find('shop-server-2', 'disk-error'), 78, 'Persistence failing'],
    ['slots have no group', () => fleet.set('shop-config-1', 'slotcache_config_slots', 3), 20, 'Slots without a group'],
    ['there is no leader', () => fleet.stop('shop-config-1'), 10, 'No config leader'],
    [
      'no config server may fail',
      () => fleet.set('shop-config-1', 'slotcache_config_failure_tolerance', 0),
      70,
      'No spare config server',
    ],
    [
      'no proxy is in service',
      () => fleet.set('shop-balancer-1', 'haproxy_backend_active_servers', 0),
      20,
      'No way in for clients',
    ],
    ['the load balancer is down', () => fleet.stop('shop-balancer-1'), 20, 'No way in for clients'],
    [
      'one proxy is in service',
      () => fleet.set('shop-balancer-1', 'haproxy_backend_active_servers', 1),
      60,
      'Fewer than two proxies in service',
    ],
    [
      'an alert fires',
      () => fleet.alerts.push({ state: 'firing', summary: '', labels: { cluster: 'shop', severity: 'critical' } }),
      59,
      'Critical alert',
    ],
  ])('fall in the next round if %s, and recover as fast', async (_, fault, score, title) => {
    fault();
    await fleet.rounds();
    expect(titles()).toContain(title);
    // The score is rounded.
    expect(Math.abs(fleet.of('shop').lost.reduce((sum, { points }) => sum + points, score) - 100)).toBeLessThanOrEqual(
      0.5,
    );
    fleet.edits.clear();
    fleet.alerts = [];
    fleet.findings = [];
    await fleet.rounds();
    expect(fleet.line('score').slice(-3)).toEqual([100, score, 100]);
  });

  test('a node whose agent does not answer is not down while the config servers reach it', async () => {
    fleet.edits.set('shop-server-1', () => [['up', 0]]);
    await fleet.rounds();
    expect(fleet.of('shop')).toMatchObject({ score: 100 });
    expect(fleet.of('shop').nodes[0].band).toBe('unknown');
  });

  test('a restart counts for a day', async () => {
    fleet.set('shop-server-1', 'slotcache_node_restarts_total', 1);
    await fleet.rounds(2);
    expect(titles()).toEqual(['Restarts and failovers']);
    fleet.pass(86_400_000);
    await fleet.rounds();
    expect(titles()).toEqual([]);
  });

  test('a cluster that is being created is unknown, and not risky', async () => {
    runTask({ kind: 'create' });
    for (const { id } of shop.nodes) fleet.stop(id);
    await fleet.rounds(3);
    expect(fleet.of('shop')).toMatchObject({ band: 'unknown', riskySinceMs: 0, lost: [] });
  });

  test('nodes that a task removes or restarts do not count as down, until the task has failed', async () => {
    fleet.stop('shop-server-3');
    fleet.stop('shop-server-4');
    runTask({ leaving: ['shop-server-3', 'shop-server-4'] });
    await fleet.rounds();
    fleet.edits.delete('shop-server-3');
    fleet.find('shop-server-3', 'no-failover');
    runTask({ steps: [{ does: 'restart', text: '', node: 'shop-server-4' }] });
    await fleet.rounds(2);
    expect(fleet.of('shop').riskySinceMs).toBe(0);
    runTask({ steps: [{ does: 'restart', text: '', node: 'shop-server-4' }] }, 'failed');
    await fleet.rounds();
    expect(fleet.line('score').slice(-4)).toEqual([100, 60, 60, 38]);
  });
});

test('the exam notices an old backup and different versions', async () => {
  const results = (): [boolean, string][] =>
    fleet
      .of('shop')
      .exam.filter(({ title }) => /backup|version|drill/.test(title))
      .map(({ detail, isPassed }) => [isPassed, detail]);
  fleet.store.commit(BACKUPS.put('b', { spec: shop.spec, createdAtMs: fleet.wallMs, files: [] } as unknown as Backup));
  expect(results()).toEqual([
    [true, 'the last was 0 ms ago'],
    [true, '1.0.0'],
  ]);
  fleet.pass(30 * 3_600_000);
  fleet.edits.set('shop-proxy-1', (rows) => rows.filter(([name]) => name !== 'slotcache_build_info'));
  fleet.store.commit(CLUSTERS.put('shop', { ...shop, spec: { ...shop.spec, drills: true } }));
  await fleet.rounds();
  expect(results()).toEqual([
    [false, expect.stringContaining('30 h ago')],
    [false, expect.stringContaining('8 with 1.0.0, 1 with an unknown version')],
    [false, expect.stringContaining('drills run')],
  ]);
});

test('the sum over clusters has the worst score, and an account sees only its business', async () => {
  fleet.create('bank', 'money');
  fleet.stop('bank-server-2');
  await fleet.rounds(2);
  const last = (business: string): unknown[] =>
    fleet
      .get('GET /series', { metrics: 'keys,score,tp100Ms', rangeMs: '60000' }, business)
      .lines.map(({ values }) => values.at(-1));
  expect([last(''), last('shared'), last('other')]).toEqual([
    [4000, 38, 8],
    [2000, 100, 8],
    [undefined, undefined, undefined],
  ]);
  expect(fleet.get('GET /health').clusters.map(({ name }) => name)).toEqual(['bank', 'shop']);
  expect(fleet.get('GET /health', {}, 'money')).toMatchObject({ clusters: [{ name: 'bank' }], hosts: [] });
  expect(() => fleet.get('GET /hosts/{host}/series', { metrics: 'score' }, 'money')).toThrow('there is no host');
});

test.each([
  [10, 5000, []],
  [210, 0, ['Hit ratio']],
  [210, 5000, ['Cache too small', 'Hit ratio', 'Evictions']],
])('a full cache with 90 hits, %i misses and %i evictions a second loses %j', async (misses, evictions, lost) => {
  fleet.edits.set('shop-server-1', (rows) => {
    const own: Row[] = [
      ['redis_instance_info', 1, { role: 'master', maxmemory_policy: 'allkeys-lru' }],
      ['redis_memory_used_dataset_bytes', 1e8],
      ['redis_keyspace_misses_total', (misses * fleet.monotonicMs) / 1000],
      ['redis_evicted_keys_total', (evictions * fleet.monotonicMs) / 1000],
    ];
    return [...rows.filter(([name]) => !own.some(([each]) => each === name)), ...own];
  });
  await fleet.rounds(34);
  expect([titles(), fleet.of('shop').riskySinceMs]).toEqual([lost, 0]);
});

test('a paused failover costs points, and fails a check', async () => {
  fleet.edits.set('shop-config-1', (rows) => [...rows, ['slotcache_config_failover_paused', 1, { group: '2' }]]);
  await fleet.rounds();
  const detail = 'group 2 has automatic failover paused';
  expect(fleet.get('GET /health').clusters).toMatchObject([
    { score: 70, lost: [{ detail }], weaknesses: [expect.stringContaining('no backup'), detail] },
  ]);
  expect([...fleet.health.samples()]).toContainEqual([
    'slotcache_admin_backup_missing_seconds',
    30,
    { cluster: 'shop' },
  ]);
});

test('a loss has its own age, and the health says what mends itself', async () => {
  fleet.stop('shop-server-4');
  await fleet.rounds(3);
  fleet.edits.set('shop-server-4', (rows) => [...rows, ['redis_loading_dump_file', 1]]);
  fleet.stop('shop-server-2');
  fleet.platform.agents.stateOf = () => 'restarting';
  fleet.set('shop-config-1', 'slotcache_config_last_failover_timestamp_seconds', fleet.wallMs / 1000);
  await fleet.rounds(2);
  expect(fleet.of('shop').lost[0]).toMatchObject({ title: 'Node down', sinceMs: fleet.wallMs - 10_000 });
  expect(fleet.of('shop').recovery).toEqual([
    'a failover has succeeded: groups 1, 2 have a new master',
    'the agent of h1 is restarting shop-server-2',
    'shop-server-4 is loading its data',
  ]);
});

test.each([
  [4, 0, undefined],
  [1004, 200, 1],
])('of %i SETRANGE in a round, those of the probe are no requests', async (calls, requests, tp100Ms) => {
  fleet.store.commit(CLUSTERS.put('shop', { ...shop, spec: { ...shop.spec, groups: 2 } }));
  const countOf = (perRound: number): number => (perRound * fleet.monotonicMs) / 10_000;
  for (const id of ['shop-proxy-1', 'shop-proxy-2'])
    fleet.edits.set(id, (rows) => [
      ...rows.filter(([name]) => !name.includes('proxy_commands')),
      ['slotcache_proxy_commands_total', countOf(2), { cmd: 'hello', result: 'ok' }],
      ['slotcache_proxy_commands_total', countOf(calls), { cmd: 'setrange', result: 'ok' }],
      ['slotcache_proxy_commands_by_duration_total', countOf(calls), { seconds: '0.001' }],
    ]);
  await fleet.rounds(3);
  expect([fleet.of('shop').now.requests, fleet.of('shop').now.tp100Ms]).toEqual([requests, tp100Ms]);
});
