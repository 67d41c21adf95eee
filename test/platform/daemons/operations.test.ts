/**
 * What an operator does when things go wrong: plans that no longer fit, nodes that do not start, bad releases, full and
 * lost hosts. With HAProxy as the load balancer, if it is installed.
 */
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { Plan } from '../../../src/platform/admin';
import { killNodes } from '../../../src/platform/agent';
import { realFiles } from '../../../src/base';
import { until } from '../../harness/until';
import { Application, expectKeys, expectNothingLeftOver, installRelease } from './application';
import { Testbed } from './testbed';

const balancer = existsSync('/usr/sbin/haproxy') ? 'haproxy' : 'builtin';
let testbed: Testbed;
let application: Application;
let url: string;

const planOf = async (line: string) => JSON.parse(await testbed.cachectl(`${line} --dry-run --json`)) as Plan;
const refusalOf = async (line: string) => {
  const { err, exitCode } = await testbed.attempt(line);
  expect(exitCode).toBe(1);
  return err;
};

beforeAll(async () => {
  testbed = await Testbed.start({ hostsPerZone: 3, hostMemory: '2gb', adminArgs: ['--replace-after-seconds', '0'] });
  const file = join(testbed.directory, 'shop.yaml');
  writeFileSync(file, `name: shop\ngroups: 1\nmaxmemory: 64mb\nbalancer: ${balancer}\nsettings:\n  timeout: 600\n`);
  await testbed.cachectl(`apply ${file} --yes`);
  expect(await testbed.cachectl(`apply ${file}`)).toBe('shop is so already\n');
  url = await testbed.cachectl('clusters url shop');
  application = new Application(url);
});

afterEach(async () => {
  await expectNothingLeftOver(testbed);
  await expectKeys(url, application.written);
  expect(application.errors.splice(0), await testbed.cachectl('--cluster shop events 30')).toEqual([]);
});

afterAll(async () => {
  await application?.stop();
  await testbed.stop();
});

test('a plan runs as it was shown, once, and not after another change', async () => {
  const [first, second] = [
    await planOf('clusters set shop --replicas 2'),
    await planOf('clusters set shop --proxies 3'),
  ];
  await testbed.cachectl(`tasks run ${first.id}`);
  expect(await testbed.cachectl(`tasks run ${first.id}`)).toContain('succeeded');
  expect((await testbed.cluster('shop')).nodes.at(-1)).toMatchObject(first.added[0].node);
  expect(await refusalOf(`tasks run ${second.id}`)).toContain('shop was changed meanwhile');
  await testbed.cachectl('clusters set shop --replicas 1 --yes');
});

test('a port that another program takes: the task is rolled back, and the next plan avoids it', async () => {
  const line = 'clusters create other --groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --maxmemory 16mb';
  const plan = await planOf(line);
  const { address, port } = plan.added.find(({ node }) => node.kind === 'server')!.node;
  const stranger = createServer((socket) => socket.destroy()).listen(port, address);
  await once(stranger, 'listening');
  expect(await refusalOf(`tasks run ${plan.id}`)).toMatch(new RegExp(`rolled-back\n.*port ${port} is in use`));
  await expectNothingLeftOver(testbed);
  expect((await planOf(line)).added.map(({ node }) => `${node.address}:${node.port}`)).not.toContain(
    `${address}:${port}`,
  );
  stranger.close();
});

test('plans that are made at once get different ports', async () => {
  const plans = await Promise.all(['p', 'q', 'r', 's', 't'].map((name) => planOf(`clusters create ${name}`)));
  const endpoints = plans.flatMap(({ added }) => added.map(({ node }) => `${node.address}:${node.port}`));
  expect(new Set(endpoints).size).toBe(55);
});

test.each(['configure', 'start', 'join', 'await', 'bind'])(
  'a cancel from the step %s on undoes everything',
  async (does) => {
    const before = (await testbed.cluster('shop')).spec;
    const plan = await planOf('clusters set shop --groups 2 --proxies 3 --maxmemory 80mb');
    const step = plan.steps.findIndex((each) => each.does === does);
    let task = await testbed.call('POST /tasks', { plan: plan.id });
    while (task.steps[step].state === 'pending') task = await testbed.call('GET /tasks/{id}', { id: plan.id });
    expect(await testbed.cachectl(`tasks cancel ${plan.id}`)).toContain('rolled-back');
    const { nodes, spec } = await testbed.cluster('shop');
    expect(spec).toEqual(before);
    for (const { host, id } of nodes.filter(({ kind }) => kind === 'server'))
      expect(configOf(host, id)).toMatch(/^maxmemory "?67108864/m);
  },
);

test('an upgrade to a release that does not start is rolled back', async () => {
  const broken = join(testbed.directory, 'broken');
  mkdirSync(join(broken, 'dist', 'bin'), { recursive: true });
  writeFileSync(join(broken, 'package.json'), JSON.stringify({ version: '9.0.0' }));
  for (const kind of ['config', 'server'])
    writeFileSync(join(broken, 'dist', 'bin', `cache-${kind}.js`), 'console.error("Error: broken"); process.exit(1);');
  expect(await refusalOf('clusters set shop --release broken --yes')).toContain('lacks release broken');
  await installRelease(testbed, 'broken', broken);
  expect(await refusalOf('clusters set shop --release broken --yes')).toMatch(
    /rolled-back\n.*restart shop-config-1.*broken/,
  );
  expect((await testbed.cluster('shop')).spec.release).toBe('');
});

test('memory: too little for the data, too much for any host, and too much for the present host', async () => {
  const filler = new Redis(url.trim());
  await filler.setrange('large', 20 * 2 ** 20, 'x');
  expect(await refusalOf('clusters set shop --maxmemory 16mb --yes')).toMatch(
    /more than 85 % of 16.00M\n +try: use maxmemory 2\dmb/,
  );
  await filler.del('large').finally(() => filler.disconnect());
  expect(await refusalOf('clusters set shop --maxmemory 2gb --yes')).toMatch(/by mem-alloc-90.*\n +try: add /);
  // Only the host of a config server is too full for this size.
  const crowded = (await testbed.cluster('shop')).nodes.filter(
    (node, _, all) => node.kind === 'server' && all.some(({ host, kind }) => kind === 'config' && host === node.host),
  );
  const plan = await planOf('clusters set shop --maxmemory 1280mb');
  expect(plan.leaving).toEqual(crowded.map(({ id }) => id));
  expect(plan.added).toHaveLength(crowded.length);
});

test('the verbs of the control plane work through the admin, except those that change the members', async () => {
  await testbed.cachectl('--cluster shop groups switch 1');
  expect(await refusalOf('--cluster shop groups create 7')).toContain('GROUP CREATE is not passed on');
  await testbed.cachectl(['--cluster', 'shop', 'users', 'set', 'reader', 'on', '>a-secret-word']);
  expect(await testbed.cachectl('--cluster shop users')).toContain('reader');
  expect(await testbed.cachectl('audit list 100')).not.toContain('a-secret-word');
  expect(await testbed.cachectl('clusters log shop shop-config-1 1000')).toContain('Ready to accept connections');
});

test('the nodes of a lost host are replaced if the cluster allows it, and removed when it returns', async () => {
  const { host, id } = (await testbed.cluster('shop')).nodes.find(({ role }) => role === 'replica')!;
  await testbed.kill(host);
  killNodes(realFiles, join(testbed.directory, host));
  await until('lost', async () => (await testbed.call('GET /hosts/{host}', { host })).state === 'lost');
  expect(await refusalOf('clusters restart shop --yes')).toContain('is down, so no other node may restart');
  expect(await refusalOf(`hosts remove ${host}`)).toContain(`try: slotcache hosts drain ${host}`);
  expect((await planOf(`hosts drain ${host}`)).leaving).toContain(id);
  expect(await testbed.cachectl(`hosts show ${host}`)).toContain('its cluster has no auto-replace');
  await testbed.cachectl('clusters set shop --auto-replace yes --yes');
  await until('the replacement', async () => {
    const { nodes, task } = await testbed.cluster('shop');
    return task === null && nodes.every((node) => node.host !== host);
  });
  expect(await testbed.call('GET /audit', { by: 'cache-admin' })).toContainEqual(
    expect.objectContaining({ request: 'auto-replace' }),
  );
  testbed.launch(host);
  await until('its nodes are removed', () => readdirSync(join(testbed.directory, host, 'nodes')).length === 0);
  await until('they are shown', async () => (await testbed.cachectl('clusters show shop')).includes(`former ${id} in`));
});

test('all config servers can be replaced without a restart of the other nodes', async () => {
  const before = (await testbed.cluster('shop')).nodes;
  for (const { id } of before.filter(({ kind }) => kind === 'config'))
    await testbed.cachectl(`clusters move shop ${id} --yes`);
  const pids = (nodes: typeof before) => nodes.filter(({ kind }) => kind !== 'config').map(({ pid }) => pid);
  expect(pids((await testbed.cluster('shop')).nodes)).toEqual(pids(before));
});

test('a drain leaves the load balancer of the application running, until it is released', async () => {
  const entrances = async () => (await testbed.call('GET /clusters/{cluster}/address', { cluster: 'shop' })).entrances;
  const [{ host, node }] = await entrances();
  expect((await testbed.attempt(`hosts drain ${host} --yes`)).err).toContain(`slotcache clusters release shop ${node}`);
  await expect
    .poll(async () => (await entrances())[2])
    .toMatchObject({ node, connections: 1, note: 'it still has clients' });
  expect(await refusalOf(`hosts remove ${host}`)).toContain(`try: slotcache clusters release shop ${node}`);
  await application.stop();
  expect(application.errors).toEqual([]);
  url = await testbed.cachectl('clusters url shop');
  await testbed.cachectl(`clusters release shop ${node}`);
  await until('it is removed', () => readdirSync(join(testbed.directory, host, 'nodes')).length === 0);
});

function configOf(host: string, id: string): string {
  return readFileSync(join(testbed.directory, host, 'nodes', id, 'node.conf'), 'utf8');
}
