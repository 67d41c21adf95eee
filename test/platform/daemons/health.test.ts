/**
 * History and health on a running platform.
 */
import { Redis } from 'ioredis';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { ClusterHealthDetail, InputOf } from '../../../src/platform/admin';
import { build } from '../../harness/daemon';
import { until } from '../../harness/until';
import { Testbed } from './testbed';

const KEYS = 2000;
const VALUE_BYTES = 1000;

let testbed: Testbed;

const health = (): Promise<ClusterHealthDetail> => testbed.call('GET /clusters/{cluster}/health', { cluster: 'shop' });
const series = (query: InputOf<'GET /clusters/{cluster}/series'>) =>
  testbed.call('GET /clusters/{cluster}/series', { cluster: 'shop', ...query });

function healthWhen(what: string, holds: (detail: ClusterHealthDetail) => boolean): Promise<ClusterHealthDetail> {
  return until(what, async () => {
    const detail = await health();
    return holds(detail) && detail;
  });
}

beforeAll(async () => {
  build();
  testbed = await Testbed.start({ adminArgs: ['--scrape-interval-ms', '1000'] });
  await testbed.cachectl('clusters create shop --maxmemory 64mb --workers 2 --yes');
});
afterAll(() => testbed?.stop());

test('a new idle cluster is healthy, and was never critical', async () => {
  const { exam, now, riskySinceMs } = await healthWhen('healthy', ({ band }) => band === 'healthy');
  expect([riskySinceMs, now.limitBytes]).toEqual([0, 128 * 2 ** 20]);
  expect(exam.filter(({ isPassed }) => !isPassed).map(({ detail }) => detail)).toEqual([
    expect.stringContaining('clusters backups create'),
  ]);
  const [{ values }] = (await series({ metrics: 'score', rangeMs: 240000 })).lines;
  expect(values.filter((score) => score !== null && score < 60)).toEqual([]);
  const { hosts } = await testbed.call('GET /health');
  expect(hosts.map(({ score }) => typeof score)).toEqual(Array.from({ length: 6 }, () => 'number'));
  expect(await testbed.cachectl('clusters health')).toMatch(/shop +\d+ +healthy/);
  expect(await testbed.call('GET /metrics')).toContain('slotcache_admin_health_score{cluster="shop"}');
});

test('a known load gives its requests, keys and memory', async () => {
  await healthWhen('idle', ({ now }) => now.requests === 0 && now.tp99Ms === undefined);
  const url = (await testbed.cachectl('clusters url shop')).trim();
  const clients = Array.from({ length: 8 }, () => new Redis(url));
  onTestFinished(() => clients.forEach((client) => client.disconnect()));
  const fromMs = Date.now() - 1000;
  for (let key = 0; key < KEYS; key += clients.length) {
    await Promise.all(clients.map((client, i) => client.set(`key:${key + i}`, 'x'.repeat(VALUE_BYTES))));
    await setTimeout(20);
  }
  const { groups, now } = await healthWhen('all keys', (each) => each.now.keys === KEYS && each.now.requests === 0);
  // On a busy machine, a scrape may meet a connection of the probe.
  await healthWhen('the connections', (each) => each.now.connections === clients.length);
  expect(groups[0].now.keys! + groups[1].now.keys!).toBe(KEYS);
  expect(now.usedBytes! / (KEYS * VALUE_BYTES)).toSatisfy((ratio: number) => ratio > 1 && ratio < 2);

  const { lines, stepMs } = await series({ metrics: 'requests,tp50Ms,tp100Ms', rangeMs: Date.now() - fromMs });
  const [requests, medians, longest] = lines.map(({ values }) => values.map((value) => value ?? 0));
  const total = (requests.reduce((sum, rate) => sum + rate) * stepMs) / 1000;
  // Rounds and steps do not begin at the same moments.
  expect(total / KEYS).toSatisfy((ratio: number) => ratio > 0.7 && ratio < 1.4);
  expect(Math.max(...medians)).toBeGreaterThan(0);
  expect(medians.filter((ms, i) => ms > longest[i])).toEqual([]);
  expect(await testbed.cachectl('clusters series shop keys --last 5s')).toContain('2,000');
});

test('a frozen replica lowers the score until it goes on', async () => {
  const { id, pid } = (await testbed.cluster('shop')).nodes.find(({ role }) => role === 'replica')!;
  process.kill(pid, 'SIGSTOP');
  try {
    const { band, lost, now } = await healthWhen('risky', ({ riskySinceMs }) => riskySinceMs > 0);
    expect([band, lost[0].title, now.keys]).toEqual(['critical', 'Node down', KEYS]);
    expect(lost.map(({ title }) => title)).toContain('No replica in sync');
    expect(await testbed.cachectl('clusters health shop')).toMatch(
      new RegExp(`Node down: ${id} on \\w+ does not answer`),
    );
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  // On a busy machine, the latency of the earlier load still costs points.
  const isWhole = ({ band, lost }: ClusterHealthDetail): boolean =>
    band !== 'critical' && !lost.some(({ title }) => /down|replica|Redundancy/.test(title));
  await healthWhen('whole again', isWhole);
});

test('the history survives a restart of the admin', async () => {
  const query = { metrics: 'keys,score', rangeMs: 120000, toMs: Date.now() - 5000 } as const;
  const before = await series(query);
  expect(before.lines[0].values).toContain(KEYS);
  const admin = testbed.children.get('admin')!;
  admin.kill('SIGTERM');
  await once(admin, 'exit');
  testbed.launch('admin');
  await until('the admin', () => health().catch(() => null));
  await healthWhen('a score', ({ score }) => score !== null);
  expect(await series(query)).toEqual(before);
});
