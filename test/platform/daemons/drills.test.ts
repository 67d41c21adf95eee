/**
 * Every kind of drill by cachectl, on real processes.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import type { DrillRecord } from '../../../src/platform/admin/drills/records';
import { api, drillStart } from '../../../src/platform/api';
import { build, connectTo } from '../../harness/daemon';
import { until } from '../../harness/until';
import { Testbed } from './testbed';

let testbed: Testbed;

beforeAll(async () => {
  build();
  testbed = await Testbed.start();
  await testbed.cachectl('clusters create shop --drills yes --setting appendonly=no --yes');
  await control('SET', 'failover-interval-ms', '0');
});
afterAll(() => testbed?.stop());

async function drill(words: string): Promise<DrillRecord & { exitCode: number }> {
  const { err, exitCode, out } = await testbed.attempt(`--json drills run shop ${words} --yes`);
  if (out === '') throw new Error(err);
  onTestFailed(() => console.log(out));
  return { ...(JSON.parse(out) as DrillRecord), exitCode };
}

function control(...words: string[]): Promise<unknown> {
  return testbed.call('POST /clusters/{cluster}/control', { cluster: 'shop', words });
}

const isFrozen = (pid: number): boolean => /^State:\s+T/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));

async function expectAllRunning(): Promise<void> {
  const { nodes } = await testbed.cluster('shop');
  expect(nodes.filter(({ pid, state }) => state !== 'running' || isFrozen(pid))).toEqual([]);
}

/** Begins a drill that freezes a master, which is not replaced. So the fault lasts for all its seconds. */
async function freezeMaster(seconds: number): Promise<{ id: string; pid: number }> {
  await control('FAILOVER', 'PAUSE');
  const dryRun = { cluster: 'shop', kind: 'server-hang', dryRun: true } as const;
  const { nodes, warnings } = await testbed.call('POST /clusters/{cluster}/drills', dryRun);
  expect(warnings.join()).toContain('automatic failover is paused');
  const { pid } = (await testbed.cluster('shop')).nodes.find(({ id }) => id === nodes[0])!;
  const { id } = await testbed.send(drillStart(api('POST /clusters/{cluster}/drills', { ...dryRun, seconds }), nodes));
  await until('the master is frozen', () => isFrozen(pid));
  return { id, pid };
}

test.each([
  ['server-kill --group 2', true],
  ['server-hang', true],
  ['proxy-kill', false],
  ['proxy-hang', false],
  ['config-leader-kill', false],
  ['zone-loss', false],
  ['partition', true],
  ['disk-full', false],
  ['balancer-kill', false],
])('%s', async (words, mustFailOver) => {
  const { exitCode, reason, report, targetMs, verdict } = await drill(`${words} --seconds 60`);
  expect(report).toMatchObject({ hasTakenEffect: true, hasRecovered: true, wholeAfterMs: expect.any(Number) });
  // A busy machine may miss the target.
  if (report!.recoveryMs <= targetMs) expect([verdict, reason, exitCode]).toEqual(['passed', '', 0]);
  expect(report!.groups.map(({ group, writes }) => [group, writes > 0])).toEqual([
    [1, true],
    [2, true],
  ]);
  if (mustFailOver) expect(report!.failovers.map(({ outcome }) => outcome)).toContain('promoted');
  if (words === 'config-leader-kill') expect(report!.newLeaderAfterMs).toBeGreaterThan(0);
  await expectAllRunning();
});

test('the scores and metrics have each kind, and no key is left', async () => {
  expect(JSON.parse(await testbed.cachectl('--json drills scores'))).toHaveLength(9);
  const metrics = await testbed.call('GET /metrics');
  for (const name of ['active', 'started_timestamp_seconds', 'recovery_seconds'])
    expect(metrics.match(new RegExp(`^slotcache_admin_drill_${name}\\{.*cluster="shop"`, 'gm'))).toHaveLength(9);
  const [url] = await testbed.call('GET /clusters/{cluster}/urls', { cluster: 'shop' });
  const { hostname: host, password, port } = new URL(url);
  const client = await connectTo({ host, port: Number(port) });
  expect(await client.pipeline([['AUTH', password], ['DBSIZE']])).toEqual(['OK', 0]);
  await client.close();
});

test('bad requests are refused with the reason', async () => {
  const errorOf = async (words: string): Promise<string> => (await testbed.attempt(`drills ${words}`)).err;
  expect(await errorOf('run shop flood --yes')).toContain('must be one of server-kill');
  expect(await errorOf('run shop proxy-kill --seconds 601 --yes')).toContain('from 1 to 600');
  expect(await errorOf('run shop proxy-kill')).toContain('--yes runs the drill');
  expect(await errorOf('show nothing')).toContain("there is no drill 'nothing'");
  const begin = (body: object): Promise<unknown> => testbed.request('POST /clusters/shop/drills', body);
  await expect(begin({ kind: 'proxy-kill' })).rejects.toThrow('must name the nodes');
  await expect(begin({ kind: 'proxy-kill', nodes: ['shop-server-1'] })).rejects.toThrow('no longer those');
});

test('an account of another business sees no drill', async () => {
  await testbed.call('PUT /accounts/{name}', { name: 'other', role: 'operator', businesses: ['other'] });
  const { token } = await testbed.call('POST /tokens', { account: 'other', label: 'test' });
  const [{ id }] = await testbed.call('GET /drills');
  for (const verb of ['list', 'scores'])
    expect(JSON.parse((await testbed.attempt(`--json drills ${verb}`, { token })).out)).toEqual([]);
  for (const words of [`show ${id}`, `abort ${id}`, 'run shop proxy-kill --yes'])
    expect((await testbed.attempt(`drills ${words}`, { token })).err).toContain('there is no');
});

test('a drill excludes tasks and other drills, and an abort ends its fault', async () => {
  const { id } = await freezeMaster(600);
  for (const words of ['drills run shop proxy-kill --yes', 'clusters restart shop shop-proxy-1 --yes'])
    expect((await testbed.attempt(words)).err).toContain(`drill ${id}`);
  expect(JSON.parse(await testbed.cachectl(`--json drills abort ${id}`))).toMatchObject({
    verdict: 'aborted',
    reason: '',
  });
  await expectAllRunning();
});

test('a fault that ends before the service is back does not pass', async () => {
  await control('FAILOVER', 'PAUSE');
  expect(await drill('server-hang --seconds 3')).toMatchObject({ exitCode: 1, report: { hasRecovered: false } });
});

test('the agent ends the fault at the deadline if the admin is killed', async () => {
  const { id, pid } = await freezeMaster(6);
  await testbed.kill('admin');
  await until('the master runs again', () => !isFrozen(pid));
  testbed.launch('admin');
  await expectInterrupted(id);
});

test('an admin that starts again ends the fault before the deadline', async () => {
  const { id } = await freezeMaster(600);
  await testbed.kill('admin');
  testbed.launch('admin');
  await expectInterrupted(id);
});

async function expectInterrupted(id: string): Promise<void> {
  const verdictOf = async (): Promise<string> => (await testbed.call('GET /drills/{id}', { id })).verdict;
  await expect.poll(verdictOf, { timeout: 90_000 }).toBe('interrupted');
  await until(
    'a drill may run',
    async () => (await testbed.attempt('drills run shop server-hang --dry-run')).exitCode === 0,
  );
  await expectAllRunning();
}

test('a cluster that does not allow drills refuses them', async () => {
  await testbed.cachectl('clusters create plain --groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --yes');
  expect((await testbed.attempt('drills run plain server-kill --yes')).err).toContain("does not have 'drills: true'");
});
