/**
 * Clients of Redis Cluster during moves, switches and failovers.
 */
import { Cluster } from 'ioredis';
import { createCluster } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../../../src/public/testing';
import { insist, until } from '../../../harness/until';
import { connect, IN_FIRST, IN_SECOND, move } from './cluster';

test('blocked clients, transactions, shard channels and trackers learn of a move and a switch', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1 });
  const [blocked, queued, listener] = await Promise.all([1, 1, 1].map((group) => connect(cluster.node(group))));
  const moved = () => `-MOVED 5061 127.0.0.1:${cluster.node(2).port}`;
  await listener.subscribe('SSUBSCRIBE', IN_FIRST);
  for (const line of ['CLIENT TRACKING ON', `GET ${IN_FIRST}`]) await listener.ask(line);
  for (const line of ['MULTI', `RPUSH ${IN_FIRST} 1`]) await queued.ask(line);
  const popped = blocked.ask(`BLPOP ${IN_FIRST} 0`);
  await move(cluster, IN_FIRST, 2);
  expect([await popped, await queued.ask('EXEC')]).toEqual([moved(), moved()]);
  await expect.poll(() => listener.pushes).toEqual(['invalidate ', `sunsubscribe ${IN_FIRST} 0`]);

  const again = (await connect(cluster.node(2))).ask(`BLPOP ${IN_FIRST} 0`);
  const reader = await connect(cluster.node(2));
  await reader.ask('READONLY');
  await cluster.control('GROUP', 'SWITCH', 2);
  expect(await again).toBe(moved());
  await cluster.settled();
  expect(await reader.ask(`EVAL redis.call('DEL',KEYS[1]) 1 ${IN_FIRST}`)).toBe(moved());
});

test('ioredis reads moved keys at replicas, although it is slow to get the new slots', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1, data: { [IN_FIRST]: 'value' } });
  const io = new Cluster(cluster.seeds(), { scaleReads: 'slave' });
  onTestFinished(() => io.disconnect());
  await expect.poll(() => io.get(IN_FIRST)).toBe('value');
  await move(cluster, IN_FIRST, 2);
  // The delay stands for the handshake of the connection on which ioredis asks.
  const refresh = io.refreshSlotsCache.bind(io);
  io.refreshSlotsCache = () => void setTimeout(refresh, 200);
  expect(await Promise.all([1, 2, 3].map(() => io.get(IN_FIRST)))).toEqual(['value', 'value', 'value']);
});

test('ioredis and node-redis follow a move, a switch and a failover', async () => {
  await using cluster = await startCluster({ clusterClients: true, data: { [IN_FIRST]: '0' } });
  const io = new Cluster(cluster.seeds());
  const node = await createCluster({ rootNodes: cluster.seeds() })
    .on('error', () => undefined)
    .connect();
  try {
    let count = 0;
    let isOver = false;
    const counting = until(async () => {
      for (const client of [io, node]) expect(await client.incr(IN_FIRST)).toBe(++count);
      return isOver;
    });
    await move(cluster, IN_FIRST, 2);
    await cluster.control('GROUP', 'SWITCH', 2, 'FORCE');
    isOver = true;
    await counting;
    await cluster.settled();
    await cluster.kill(2);
    await cluster.settled();
    expect(await io.get(IN_FIRST)).toBe(String(count));
    expect(await insist('node-redis has the new master', () => node.set(IN_SECOND, 'x'), 30_000)).toBe('OK');
  } finally {
    io.disconnect();
    node.destroy();
  }
});
