/**
 * Real clients with the options of `openRedis`, and `openCache`, at a cluster that the environment names.
 */
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { openCache, openRedis, type OpenedRedis } from '../../src/public/cache';
import { startCluster, startServer, type TestCluster } from '../../src/public/testing';
import { hasProgram } from '../harness/daemon';
import { sleep } from '../harness/until';
import { stopAll } from '../nodes/server/replicas';
import { startSentinels } from '../parts/external/servers';
import { rounds } from '../rounds';

const NAMES = ['mymaster', 'mymaster-direct'];
const SHOP = { project: 'shop', private: false };

afterEach(() => void vi.unstubAllEnvs());

function nameInEnvironment(cluster: TestCluster, name: string): void {
  const addresses = cluster.sentinelOptions().sentinels.map(({ host, port }) => `${host}:${port}`);
  vi.stubEnv('CACHE_SENTINELS', addresses.join());
  vi.stubEnv('CACHE_MASTER_NAME', name);
}

async function openAt(cluster: TestCluster, name: string): Promise<OpenedRedis> {
  nameInEnvironment(cluster, name);
  const redis = await openRedis(SHOP);
  onTestFinished(() => redis.close());
  return redis;
}

function ioredisOf(redis: OpenedRedis): Redis {
  const client = new Redis(redis.ioredis).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  return client;
}

async function nodeRedisOf(redis: OpenedRedis) {
  const client = createClient(redis.nodeRedis).on('error', () => undefined);
  onTestFinished(() => client.destroy());
  return client.connect();
}

/** With `failoverDetector`, ioredis reconnects at each announcement that it gets, whatever the name in it is. */
async function openListening(cluster: TestCluster, name: string): Promise<Redis> {
  const client = new Redis({ ...cluster.sentinelOptions(), name, failoverDetector: true }).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  await new Promise((resolve) => client.once('failoverSubscribed', resolve));
  return client;
}

async function switchMaster(cluster: TestCluster): Promise<void> {
  await cluster.control('GROUP', 'SWITCH', 1);
  await cluster.settled();
}

test.each(rounds([400], [400, 6000]))(
  'no client loses a WATCH that it keeps for %d ms after a switch',
  async (waitMs) => {
    await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1 });
    const other = ioredisOf(await openAt(cluster, NAMES[0]));
    const clients: Redis[] = [];
    for (const name of NAMES) clients.push(ioredisOf(await openAt(cluster, name)), await openListening(cluster, name));
    for (const client of clients) await client.watch('k');
    await other.set('k', 'changed');
    await switchMaster(cluster);
    await sleep(waitMs);
    for (const client of clients) expect(await client.multi().set('k', 'unguarded').exec()).toBeNull();
    for (const client of clients) expect(await client.get('k')).toBe('changed');
  },
);

test.each(rounds([NAMES[1]], NAMES))(
  'BullMQ, node-redis and openCache under %s work after a switch and after a crash',
  async (name) => {
    await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1, replicas: 2 });
    const redis = await openAt(cluster, name);
    const connection = redis.bullmq;
    const client = await nodeRedisOf(redis);
    const open = () => openCache({ ...SHOP, name: 'events', onError: () => undefined });
    await using writer = await open();
    await using reader = await open();
    const done = new Set<string>();
    const queue = new Queue('{jobs}', { connection }).on('error', () => undefined);
    const worker = new Worker('{jobs}', async (job) => void done.add(job.name), { connection });
    worker.on('error', () => undefined);
    const events = {
      start: () => undefined,
      switch: () => switchMaster(cluster),
      crash: () => cluster.kill('1 master'),
    };
    try {
      for (const [event, happen] of Object.entries(events)) {
        await happen();
        await writer.set('last', event);
        await expect.poll(() => reader.get('last'), { timeout: 30_000 }).toBe(event);
        await expect.poll(() => client.set('last', event), { timeout: 30_000 }).toBe('OK');
        await queue.add(event, {});
        await expect.poll(() => done, { timeout: 30_000 }).toContain(event);
      }
    } finally {
      await Promise.all([worker.close(true), queue.close()]);
    }
  },
);

test.runIf(rounds(false, true))('all clients leave a silent master, also one that only subscribes', async () => {
  await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1, replicas: 2 });
  const redis = await openAt(cluster, NAMES[1]);
  await using cache = await openCache({ ...SHOP, name: 'events', onError: () => undefined });
  const publisher = ioredisOf(redis);
  const subscriber = await nodeRedisOf(redis);
  await subscriber.subscribe('news', () => undefined);
  await Promise.all([publisher.ping(), cache.set('k', 'before')]);
  await cluster.freeze('1 master');
  await cache.set('k', 'after');
  expect(await cache.get('k')).toBe('after');
  await expect.poll(() => publisher.publish('news', ''), { timeout: 30_000 }).toBe(1);
});

test.runIf(rounds(false, true) && hasProgram('redis-server'))(
  'clients leave a Redis that its Sentinel has replaced',
  async () => {
    onTestFinished(stopAll);
    const { failOver, port, replica } = await startSentinels({ password: 'secret' });
    await using redis = await openRedis({ ...SHOP, url: `redis+sentinel://:secret@127.0.0.1:${port}/shop` });
    const client = ioredisOf(redis);
    await client.ping();
    await failOver('alive');
    // The former master closes its clients only after ten seconds.
    await expect.poll(() => client.info('server'), { timeout: 4000 }).toContain(`tcp_port:${replica.port}`);
  },
);

test('a URL gives each client its login and database, and a wrong password is refused', async () => {
  const password = 'p@ss/word%';
  await using server = await startServer({ requirepass: password });
  const at = (given: string) => `redis://:${encodeURIComponent(given)}@127.0.0.1:${server.port}/3`;
  vi.stubEnv('SLOTCACHE_URL', at(password));
  const redis = await openRedis(SHOP);
  await ioredisOf(redis).set('k', 'v');
  const client = await nodeRedisOf(redis);
  expect([await client.get('k'), (await client.clientInfo()).db]).toEqual(['v', 3]);
  await expect(openRedis({ url: at('wrong') })).rejects.toThrow('WRONGPASS');
  await expect(openRedis({ url: at('') })).rejects.toThrow('NOAUTH');
});

test.each([
  [{ CACHE_SENTINELS: '127.0.0.1:1' }, 'set both'],
  [{ CACHE_MASTER_NAME: 'm' }, 'set both'],
  [{ CACHE_SENTINELS: '127.0.0.1:1,,', CACHE_MASTER_NAME: 'm' }, 'set both'],
  [{ CACHE_SENTINELS: '127.0.0.1:1', CACHE_MASTER_NAME: 'm', CACHE_TLS: 'maybe' }, 'yes or no'],
  [{ SLOTCACHE_URL: 'redis+sentinel://127.0.0.1:1' }, 'the name of their master'],
])('the environment %j is refused, and starts no local server', async (variables, message) => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  await expect(openRedis(SHOP)).rejects.toThrow(message);
  await expect(openCache({ ...SHOP, name: 'users' })).rejects.toThrow(message);
});
