/**
 * The life of a cluster, with `kill -9` at every step of every kind of task: of the admin before and after each of its
 * commits, and of all agents within each step. An application writes all the time. It must get no error and lose no key,
 * no process may start more often than planned, and nothing may be left over.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Plan } from '../../src/admin';
import { Application, expectKeys, expectNothingLeftOver, installRelease } from './application';
import { Testbed } from './testbed';

/** The kills of the admin take most of the time, so only `npm run test:crashes` has them. */
const VICTIMS = process.env['MODE'] === 'crashes' ? ['admin', 'agents'] : ['agents'];

describe.each(VICTIMS)('with kill -9 of the %s', (victim) => {
  let testbed: Testbed;
  let application: Application | null = null;
  let url = '';
  let crashes = 0;
  let isOver = false;
  /** How often each node should have started. */
  const starts = new Map<string, number>();

  beforeAll(async () => {
    testbed = await Testbed.start({ hostsPerZone: 3 });
    await installRelease(testbed, 'next');
    if (victim !== 'admin') return;
    await testbed.kill('admin');
    const env = {
      CRASH_LOG: join(testbed.directory, 'crashes'),
      NODE_OPTIONS: `--import ${resolve('test/platform/crash-at-commits.mjs')}`,
    };
    writeFileSync(env.CRASH_LOG, '');
    const launch = (): void =>
      void testbed.launch('admin', undefined, env).once('exit', () => isOver || (crashes++, launch()));
    launch();
  });

  afterAll(async () => {
    isOver = true;
    await application?.stop();
    await testbed.stop();
  });

  async function killAgents(): Promise<void> {
    await setTimeout(crashes++ % 3 === 0 ? 0 : 150 * (crashes % 3));
    const hosts = [...testbed.children.keys()].filter((name) => name !== 'admin');
    await Promise.all(hosts.map((host) => testbed.kill(host)));
    for (const host of hosts) testbed.launch(host);
  }

  /** @param cancelAt the kind of step at which the task is cancelled */
  async function run(line: string, cancelAt = ''): Promise<Plan> {
    const plan = JSON.parse(await testbed.cachectl(`${line} --dry-run --json`)) as Plan;
    const crashesBefore = crashes;
    let task = await testbed.call('POST /tasks', { plan: plan.id });
    for (
      let seen = '';
      /^(running|rolling-back)$/.test(task.state);
      task = await testbed.call('GET /tasks/{id}', { id: plan.id })
    ) {
      const step = task.steps.findIndex(({ state }) => state === 'running' || state === 'undoing');
      if (task.state === 'running' && plan.steps[step]?.does === cancelAt && task.progress.includes('%'))
        await testbed.attempt(`tasks cancel ${plan.id} --no-wait`);
      else if (victim === 'agents' && seen !== `${task.state} ${step}`) await killAgents();
      seen = `${task.state} ${step}`;
      await setTimeout(20);
    }
    expect([task.state, task.errors.length]).toEqual(cancelAt === '' ? ['succeeded', 0] : ['rolled-back', 1]);
    expect(crashes - crashesBefore).toBeGreaterThanOrEqual(victim === 'admin' ? 3 * plan.steps.length - 3 : 1);
    for (const { node } of plan.added) starts.set(node.id, 1);
    for (const step of plan.steps) if (step.does === 'restart') starts.set(step.node, starts.get(step.node)! + 1);
    await check();
    return plan;
  }

  async function check(): Promise<void> {
    await expectNothingLeftOver(testbed);
    if (application === null) return;
    expect(application.errors).toEqual([]);
    await expectKeys(url, application.written);
    for (const { host, id } of (await testbed.cluster('shop')).nodes.filter(({ kind }) => kind !== 'balancer')) {
      const log = readFileSync(join(testbed.directory, host, 'nodes', id, 'node.log'), 'utf8');
      expect([id, log.match(/ is starting, /g)?.length]).toEqual([id, starts.get(id)]);
    }
  }

  async function control<Answer>(line: string): Promise<Answer> {
    return JSON.parse(await testbed.cachectl(`--cluster shop --json ${line}`)) as Answer;
  }

  const slotCounts = async (): Promise<number[]> =>
    (await control<{ slots: number }[]>('groups')).map(({ slots }) => slots);

  test('create', async () => {
    await run('clusters create shop --groups 1 --maxmemory 64mb');
    url = await testbed.cachectl('clusters url shop');
    application = new Application(url);
    expect(await slotCounts()).toEqual([1024]);
  });

  test('add a group, and cancel that while slots move', async () => {
    await run('clusters set shop --groups 2 --maxmemory 80mb', 'move-slots');
    expect(await slotCounts()).toEqual([1024]);
    expect((await testbed.cluster('shop')).spec).toMatchObject({ groups: 1, maxmemory: 64 * 2 ** 20 });
  });

  test('add memory and a group', async () => {
    const earlier = (await control<unknown[]>('moves reports 1000')).length;
    await run('clusters set shop --groups 2 --maxmemory 96mb');
    expect(await slotCounts()).toEqual([512, 512]);
    expect((await control<unknown[]>('moves reports 1000')).length - earlier).toBe(512 / 64);
  });

  test('back up', () => run('backups create shop'));

  test('remove a group and memory', async () => {
    await run('clusters set shop --groups 1 --maxmemory 64mb');
    expect(await slotCounts()).toEqual([1024]);
  });

  test('move a master, a config server and a proxy', async () => {
    const { nodes } = await testbed.cluster('shop');
    for (const { id } of ['master', 'leader'].map((role) => nodes.find((node) => node.role === role)!))
      await run(`clusters move shop ${id}`);
    await run('clusters move shop shop-proxy-1');
    expect(await control<{ kind: string }[]>('failover reports')).toMatchObject([{ kind: 'planned' }]);
  });

  test('upgrade', async () => {
    await run('clusters set shop --release next');
    expect(await control<{ kind: string }[]>('failover reports')).toMatchObject([
      { kind: 'planned' },
      { kind: 'planned' },
    ]);
  });

  test('delete, and restore the last backup', async () => {
    await application!.stop();
    const { written } = application!;
    application = null;
    const { id } = await run('clusters delete shop');
    await run(`backups restore ${id} copy --groups 2 --replicas 0 --configs 1 --proxies 1 --balancers 0`);
    await expectKeys(await testbed.cachectl('clusters url copy'), written);
    expect(written).toBeGreaterThan(100);
    console.log(`${crashes} crashes of the ${victim}; ${written} keys`);
  });
});
