/**
 * The life of a cluster, with `kill -9` at every step of every kind of task: of the admin before and after each of its
 * commits, of all agents within each step, and of an admin that loses its state from the second step on and adopts the cluster.
 * An application writes all the time. It must get no error and lose no key, no process may start more often than planned,
 * and nothing may be left over.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Plan } from '../../../src/platform/admin';
import { adminClient } from '../../../src/programs/ctl/platform/admin-caller';
import { until } from '../../harness/until';
import { copyState, untilAllPoll } from './admin-loss';
import { Application, expectKeys, expectNothingLeftOver, installRelease } from './application';
import { importCase } from './import-case';
import { expectSecretRotated, loginAt } from './rotation-case';
import { Testbed } from './testbed';

describe.each(['admin', 'agents', 'state'])('with crashes of the %s', (victim) => {
  let isOver = false;
  let testbed: Testbed;
  let application: Application | null = null;
  let url = '';
  let crashes = 0;
  let forgetClusters: () => Promise<void>;
  /** How often each node should have started. */
  const starts = new Map<string, number>();

  beforeAll(async () => {
    testbed = await Testbed.start({ hostsPerZone: 3, adminArgs: ['--balancer-idle-seconds', '86400'] });
    await installRelease(testbed, 'next');
    forgetClusters = copyState(testbed);
    if (victim !== 'admin') return;
    await testbed.kill('admin');
    const env = {
      CRASH_LOG: join(testbed.directory, 'crashes'),
      NODE_OPTIONS: `--import ${resolve('test/platform/daemons/crash-at-commits.mjs')}`,
    };
    writeFileSync(env.CRASH_LOG, '');
    const launch = (): void =>
      void testbed.launch('admin', undefined, env).once('exit', () => !isOver && (crashes++, launch()));
    launch();
    await untilAllPoll(testbed);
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

  /** The admin starts with nothing but its hosts and accounts, and adopts what runs. It may crash meanwhile too. */
  async function loseState(): Promise<void> {
    crashes++;
    await forgetClusters();
    if (victim !== 'admin') testbed.launch('admin');
    let lastAttempt: unknown;
    await until('no orphan is left', async () => {
      await untilAllPoll(testbed);
      const orphans = await testbed.call('GET /orphans');
      for (const { name } of orphans) lastAttempt = await testbed.attempt(`clusters adopt ${name} --yes`);
      return orphans.length === 0;
    }).catch((error: Error) => expect.unreachable(`${error.message}: ${JSON.stringify(lastAttempt)}`));
    for (const { id, kind } of await testbed.call('GET /tasks'))
      if (kind === 'delete') await testbed.call('POST /tasks/{id}/retry', { id });
  }

  /** Repeats a command that is no task, because the admin may crash before it answers. */
  async function insist(line: string): Promise<void> {
    await until(line, async () => (await testbed.attempt(line)).exitCode === 0);
  }

  async function planOf(line: string): Promise<Plan> {
    return JSON.parse(await testbed.cachectl(`${line} --dry-run --json`)) as Plan;
  }

  async function follow(plan: Plan, cancelAt: string): Promise<void> {
    // An admin that dies at each commit may get through many steps before it lives long enough to answer.
    const call = adminClient({ url: new URL(testbed.url), token: testbed.token, ca: undefined, timeoutMs: 300_000 });
    let task = await call('POST /tasks', { plan: plan.id });
    for (let seen = ''; /^(running|rolling-back)$/.test(task.state);) {
      const step = task.steps.findIndex(({ state }) => state === 'running' || state === 'undoing');
      const isNew = seen !== `${task.state} ${step}`;
      seen = `${task.state} ${step}`;
      // A request that has had no effect yet can be lost with the state.
      const hasEffect = task.steps.some(({ state }) => state === (task.isBackwards ? 'undone' : 'done'));
      const isCancelled = task.state === 'running' && cancelAt !== '';
      if (isCancelled && plan.steps[step]?.does === cancelAt && task.progress.includes('%'))
        await testbed.attempt(`tasks cancel ${plan.id} --no-wait`);
      else if (victim === 'agents' && isNew) await killAgents();
      else if (victim === 'state' && isNew && hasEffect && !isCancelled) await loseState();
      await setTimeout(20);
      // So can the record of a task that has just ended. The checks that follow show what it has done.
      if (victim === 'state' && !(await testbed.call('GET /tasks')).some(({ id }) => id === plan.id)) return;
      task = await call('GET /tasks/{id}', { id: plan.id });
    }
    const errors = task.errors.filter((error) => !error.includes('lost during this deletion'));
    expect([task.state, ...errors]).toEqual(cancelAt === '' ? ['succeeded'] : ['rolled-back', 'cancelled by admin']);
  }

  /** @param cancelAt the kind of step at which the task is cancelled */
  async function run(line: string | Plan, cancelAt = ''): Promise<Plan> {
    const plan = typeof line === 'string' ? await planOf(line) : line;
    const crashesBefore = crashes;
    await follow(plan, cancelAt);
    if (victim === 'admin' || victim === 'agents')
      expect(crashes - crashesBefore).toBeGreaterThanOrEqual(victim === 'admin' ? 3 * plan.steps.length - 3 : 1);
    for (const { node } of plan.added) starts.set(node.id, 1);
    for (const step of plan.steps) if (step.does === 'restart') starts.set(step.node, starts.get(step.node)! + 1);
    await check();
    return plan;
  }

  async function check(): Promise<void> {
    // Hosts keep their copies for a moment after a deletion. If the state is lost then, the deletion is adopted and ends again.
    if (victim === 'state')
      await until('all tasks end', async () =>
        (await testbed.call('GET /clusters')).every(({ task }) => task === null),
      );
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

  test('back up', () => run('clusters backups create shop'));

  test('remove a group and memory, with an adoption while the slots wait', async () => {
    await insist('--cluster shop moves pause');
    const plan = await planOf('clusters set shop --groups 1 --maxmemory 64mb');
    await testbed.call('POST /tasks', { plan: plan.id });
    await until('slots wait', async () =>
      (await testbed.call('GET /tasks/{id}', { id: plan.id })).progress.includes('%'),
    );
    await loseState();
    await insist('--cluster shop moves resume');
    await follow(plan, '');
    await check();
    expect(await slotCounts()).toEqual([1024]);
  });

  test('rotate the secret', () => expectSecretRotated(testbed, 'shop', () => run('clusters rotate-secret shop')));

  test('rotate the password', async () => {
    const former = url;
    await run('clusters rotate-password shop');
    url = await testbed.cachectl('clusters url shop');
    expect([await loginAt(former), await loginAt(url)]).toEqual(['OK', 'OK']);
    await application!.stop();
    application = new Application(url, application!.written);
    if (victim === 'state') await loseState();
    await insist('clusters retire-password shop');
    await until('the former password ends', async () => (await loginAt(former)) === 'WRONGPASS');
  });

  test('move a master, a config server and a proxy', async () => {
    const { nodes } = await testbed.cluster('shop');
    for (const { id } of ['master', 'leader'].map((role) => nodes.find((node) => node.role === role)!))
      await run(`clusters move shop ${id}`);
    await run('clusters move shop shop-proxy-1');
    expect(await control<{ kind: string }[]>('failover reports')).toMatchObject([{ kind: 'planned' }]);
  });

  test('move a load balancer', () => run('clusters move shop shop-balancer-2'));

  test('import, and cancel a move out', () =>
    importCase(testbed, run, {
      pause: () => application!.stop().then(() => application!.written),
      resume: () => void (application = new Application(url, application!.written)),
    }));

  test('upgrade', async () => {
    await run('clusters set shop --release next');
    expect(await control<{ kind: string }[]>('failover reports')).toMatchObject([
      { kind: 'planned' },
      { kind: 'planned' },
    ]);
  });

  test('load the backup into the same cluster', async () => {
    const [{ id }] = await testbed.call('POST /backups/scan').then(() => testbed.call('GET /backups'));
    await run(`clusters restore shop ${id} --no-backup`);
  });

  test('delete, and restore the last backup', async () => {
    await application!.stop();
    const { written } = application!;
    application = null;
    const { id } = await run('clusters delete shop');
    await run(`clusters backups restore ${id} copy --groups 2 --replicas 0 --configs 1 --proxies 1 --balancers 0`);
    await expectKeys(await testbed.cachectl('clusters url copy'), written);
    expect(written).toBeGreaterThan(100);
    console.log(`${crashes} crashes of the ${victim}; ${written} keys`);
  });
});
