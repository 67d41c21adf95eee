/**
 * Real clients of Redis Cluster, with their defaults, at real processes.
 */
import { join } from 'node:path';
import { Cluster as ClusterClient } from 'ioredis';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { clusterSlotOf } from '../../../src/slots';
import { Child } from '../../harness/child';
import { Cluster, upTo, type Shape } from '../../harness/cluster';
import { build, endAll, ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { askOf } from '../../harness/node';
import { insist, sleep } from '../../harness/until';
import { connect } from '../../nodes/server/direct/cluster';
import { clientOf, trust } from '../../platform/daemons/application';
import { Testbed } from '../../platform/daemons/testbed';
import { Libraries } from './libraries';

const FLAGS = ['--cluster-clients', 'yes'];
const DIRECT = { configFlags: FLAGS, serverFlags: FLAGS };

beforeAll(build);
afterEach(endAll);

function start(shape: Partial<Shape>): Promise<Cluster> {
  const cluster = new Cluster(join(ROOT, 'dist/bin'), makeFolder(), {
    configs: 1,
    groups: [1, 1],
    proxies: 1,
    ...shape,
  });
  onTestFinished(() => cluster.stop());
  return cluster.start();
}

async function outputOf(child: Child): Promise<string> {
  expect((await child.ended).code, child.log).toBe(0);
  return child.log;
}

test('clients notice nothing of a rebalance and 20 switches', async () => {
  const cluster = await start({ ...DIRECT, groups: [2, 2] });
  const [seed] = cluster.servers;
  const libraries = new Libraries();
  onTestFinished(() => libraries.stop());
  await libraries.start();
  // GLIDE gives up after 250 ms, and a switch can take longer on a busy machine.
  const names = ['proxy', 'BullMQ', ...libraries.names.filter((name) => name !== 'GLIDE')];
  const clients = names.map((name) =>
    name === 'proxy'
      ? libraries.open('ioredis', 'proxy', { host: '127.0.0.1', port: cluster.proxies[0].port })
      : libraries.open(name, 'masters', { host: '127.0.0.1', port: seed.port }),
  );
  // Several libraries share a process. If they all started at once, ioredis could miss its one second for the slots.
  for (const send of clients) await send('incr', 'connected');
  expect(libraries.crashes).toEqual([]);
  let isOver = false;
  const counters = names.map(async (name, i) => {
    for (let count = 0; !isOver; count++) {
      const reply = await clients[i]('incr', `${name}:${count % 50}`);
      if (Number(reply) !== Math.floor(count / 50) + 1) return [`${name}, write ${count}: ${reply}`];
      await sleep(2);
    }
    return [];
  });
  const readers = ['ioredis', 'node-redis', 'redis-py', 'phpredis', 'redisc'].map(async (name) => {
    const send = libraries.open(name, 'replicas', { host: '127.0.0.1', port: seed.port });
    const errors: string[] = [];
    for (let count = 0; !isOver; count++) {
      const reply = await send('get', `${name}:${count % 50}`);
      if (reply.startsWith('-')) errors.push(`${name}, read ${count}: ${reply}`);
      await sleep(2);
    }
    return errors;
  });
  for (const _ of upTo(2)) await cluster.addMember(3);
  await cluster.untilHealthy();
  await cluster.cachectl('rebalance', '--yes');
  expect((await cluster.view()).slotsOf(3).length).toBeGreaterThan(300);
  for (const round of upTo(20)) {
    await insist('the switch is accepted', () => cluster.ask('GROUP', 'SWITCH', 1 + (round % 3)));
    await cluster.untilHealthy();
  }
  isOver = true;
  expect(libraries.crashes).toEqual([]);
  expect((await Promise.all([...counters, ...readers])).flat()).toEqual([]);

  const tool = (line: string) => outputOf(new Child(line.split(' ')));
  for (const key of ['foo', 'bar']) expect(await tool(`redis-cli -c -p ${seed.port} INCR ${key}`)).toBe('1\n');
  expect(await tool(`redis-cli --cluster check ${seed.address}`)).toMatch(/All nodes agree.*All 16384 slots covered/s);
  expect(await tool(`redis-benchmark -p ${seed.port} --cluster -q -n 500`)).toMatch(/MSET.*requests per second/);
});

test('a restore and an import convert between the two kinds', async () => {
  const [plain, direct] = await Promise.all([start({}), start(DIRECT)]);
  const keys = upTo(200).map((i) => `key:${i}`);
  const file = join(makeFolder(), 'dump');
  const expectKeys = async ({ proxies }: Cluster) => expect(await askOf(proxies[0], ['MGET', ...keys])).toEqual(keys);
  const readDirectly = () => askOf(direct.servers[clusterSlotOf(Buffer.from(keys[0])) >> 13], ['GET', keys[0]]);
  await askOf(plain.proxies[0], ['MSET', ...keys.flatMap((key) => [key, key])]);
  for (const [i, [from, to]] of [
    [plain, direct],
    [direct, plain],
  ].entries()) {
    await from.cachectl('backups', 'create', file + i);
    await askOf(from.proxies[0], ['FLUSHALL']);
    await to.cachectl('backups', 'restore', file + i);
    await expectKeys(to);
  }
  for (const [from, to] of [
    [plain, direct],
    [direct, plain],
  ]) {
    await to.cachectl('import', `redis://${from.proxies[0].address}`, '--switch');
    await expectKeys(to);
    expect(await readDirectly()).toBe(keys[0]);
    await askOf(from.proxies[0], ['FLUSHALL']);
  }

  const stock = direct.newNode('server', 'stock', [], true);
  await stock.start();
  await direct.ask('GROUP', 'CREATE', 3);
  await expect(direct.ask('GROUP', 'ADD', 3, '127.0.0.1', stock.port)).rejects.toThrow('cannot serve cluster clients');
});

test('applications and daemons log in as `default` with different passwords, also after a restart', async () => {
  const cluster = await start({
    ...DIRECT,
    groups: [1],
    serverFlags: ['--appendonly', 'yes', '--client-password', 'first'],
  });
  const [server] = cluster.servers;
  const as = (password: string) => connect({ host: '127.0.0.1', port: server.port }, 'default', password);
  await askOf(server, ['CONFIG', 'SET', 'requirepass', 'internal']);
  expect(await (await as('first')).ask('SET foo 1')).toBe('OK');
  expect(await (await as('first')).ask('SAVE')).toMatch(/^-NOPERM/);
  await cluster.ask('USER', 'SET', 'default', 'nopass');
  await expect(as('first')).rejects.toThrow('WRONGPASS');
  await cluster.ask('USER', 'SET', 'default', '>second');
  expect(await (await as('internal')).ask('SAVE')).toBe('OK');
  await server.kill();
  await server.start();
  await expect.poll(async () => (await as('second')).ask('GET foo')).toBe('1');
});

test('the platform serves them under TLS, counts their requests, and converts a backup', async () => {
  const testbed = await Testbed.start({ hostsPerZone: 2 });
  onTestFinished(() => testbed.stop());
  const shape = '--groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --maxmemory 32mb';
  await testbed.cachectl(`clusters create hot ${shape} --tls yes --cluster-clients yes --yes`);
  await expect(testbed.call('POST /plans/set', { name: 'hot', 'cluster-clients': 'no' })).rejects.toThrow(
    'cannot be changed',
  );
  const { password } = new URL(await testbed.cachectl('clusters url hot'));
  const { address, port } = (await testbed.cluster('hot')).nodes.find(({ kind }) => kind === 'server')!;
  const redisOptions = { password, tls: { ca: await trust(testbed, 'hot') } };
  const client = new ClusterClient([{ host: address, port }], { redisOptions });
  onTestFinished(() => client.disconnect());
  const keys = upTo(200).map((i) => `key:${i}`);
  await Promise.all(keys.map((key) => client.set(key, key)));
  await testbed.cachectl('clusters set hot --groups 2 --yes');
  await insist('the console shows the requests', async () => {
    expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys);
    const { lines } = await testbed.call('GET /clusters/{cluster}/series', {
      cluster: 'hot',
      metrics: 'requests',
      rangeMs: 60_000,
    });
    return lines[0].values.some((value) => Number(value) > 100);
  });
  await testbed.cachectl('clusters backups create hot');
  const [{ id }] = JSON.parse(await testbed.cachectl('--json clusters backups list')) as { id: string }[];
  await testbed.cachectl(`clusters backups restore ${id} cold --cluster-clients no --tls no --yes`);
  expect(await testbed.cachectl('--cluster cold slots rules')).toContain('bull:*:');
  const proxied = clientOf(await testbed.cachectl('clusters url cold'));
  expect(await proxied.mget(keys).finally(() => proxied.disconnect())).toEqual(keys);
});
