/**
 * Packages on clients of Redis Cluster, through a proxy with `cluster-protocol`. Bee-Queue has no such mode.
 */
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { RedisStore } from 'connect-redis';
import { Cluster } from 'ioredis';
import { createCluster } from 'redis5';
import { Server } from 'socket.io';
import { expect, onTestFinished, test } from 'vitest';
import { startPeers, startProxy, viewOver } from '../../nodes/proxy/over-tcp';
import { untilListening } from '../../harness/bullmq';

async function start() {
  const view = viewOver([await startPeers(1), await startPeers(1)]).with({ rules: ['bull:*:'] });
  const { port } = await startProxy(view, { 'cluster-protocol': 'yes' });
  const socket = { host: '127.0.0.1', port };
  const ioredis = () => {
    const client = new Cluster([socket]);
    onTestFinished(() => client.disconnect());
    return client;
  };
  const nodeRedis = async () => {
    const client = await createCluster({ rootNodes: [{ socket }] }).connect();
    onTestFinished(() => client.destroy());
    return client;
  };
  return { ioredis, nodeRedis };
}

test.each(['{bull}', 'bull'])('BullMQ with the prefix %s', async (prefix) => {
  const options = { connection: (await start()).ioredis(), prefix };
  const [queue, events, worker] = [
    new Queue('q', options),
    new QueueEvents('q', options),
    new Worker('q', async ({ data }) => 2 * data.n, options),
  ];
  await untilListening(queue, events);
  expect(await (await queue.add('a', { n: 21 }, { delay: 100 })).waitUntilFinished(events)).toBe(42);
  for (const each of [worker, events, queue]) await each.close();
});

test('redlock', async () => {
  const redlock = new (createRequire(import.meta.url)('redlock'))([(await start()).ioredis()], { retryCount: 0 });
  const lock = await redlock.lock('a', 5000);
  await expect(redlock.lock('a', 5000)).rejects.toThrow('attempts to lock');
  await lock.unlock();
  await redlock.lock('a', 5000);
});

test('connect-redis', async () => {
  const store = new RedisStore({ client: await (await start()).nodeRedis() });
  for (const id of 'abcd') await store.set(id, { cookie: { originalMaxAge: null } });
  await store.destroy('b');
  expect((await store.ids()).sort()).toEqual(['a', 'c', 'd']);
});

test.each([
  ['ioredis', createAdapter],
  ['nodeRedis', createShardedAdapter],
] as const)('two socket.io servers talk through %s', async (library, makeAdapter) => {
  const connect = (await start())[library];
  const makeServer = async () => new Server(createServer(), { adapter: makeAdapter(await connect(), await connect()) });
  const [first, second] = [await makeServer(), await makeServer()];
  second.on('double', (value, reply) => reply(2 * value));
  await expect.poll(() => first.of('/').adapter.serverCount()).toBe(2);
  expect(await first.serverSideEmitWithAck('double', 21)).toEqual([42]);
});
