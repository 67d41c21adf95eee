/**
 * The steps of a data node near its `memory-limit`. The resident size is made up; `npm run drill -- limits` has the real one.
 */
import { expect, onTestFinished, test, vi } from 'vitest';
import { MIB, realWorld } from '../../../src/base';
import { DataNode, serverSettings } from '../../../src/nodes/server';
import { rdbOptions } from '../../../src/nodes/server/persistence/snapshot-options';
import { STREAM_LEVEL } from '../../../src/parts/replication';
import { clientParts } from '../../../src/parts/sessions';
import { RdbFormat, SnapshotWalk } from '../../../src/storage';
import { connectTo } from '../../harness/daemon';
import { connectResp3 } from '../../harness/node';
import { freePort } from '../../harness/ports';
import { sleep, until } from '../../harness/until';
import { TextClient } from '../../net/text-client';

const LIMIT = 200 * MIB;

async function start(policy = 'noeviction', more = {}, limitBytes: number | null = LIMIT) {
  const [settings, port] = [serverSettings(), freePort()];
  // These tests fill the memory with zeros.
  settings.assign({
    port,
    bind: '127.0.0.1',
    save: '',
    'maxmemory-policy': policy,
    'value-compression': 'no',
    ...more,
  });
  const seen = { peakBytes: 0 };
  const residentBytes = (): number => {
    const { replies, requests } = clientParts([...node.sessions.values()]);
    const bytes = 130 * MIB + node.keyspace.arena.committedBytes + replies + requests;
    seen.peakBytes = Math.max(seen.peakBytes, bytes);
    return bytes;
  };
  const node = new DataNode({ ...realWorld({ log() {} }), memory: { limitBytes, residentBytes } }, settings);
  await node.start();
  onTestFinished(() => node.stop());
  const client = await connectTo(port);
  const fill = (count: number) => client.pipeline(Array.from({ length: count }, (_, i) => ['SETRANGE', i, 1e5, 'x']));
  return { client, fill, node, port, seen };
}

test('a new memory-limit holds at once, and only `maxmemory auto` follows it', async () => {
  const { client, node } = await start('noeviction', { maxmemory: 'auto', 'memory-limit': '1gb' });
  const limitsAfter = async (...pairs: string[]): Promise<number[]> => {
    await client.command('CONFIG', 'SET', ...pairs);
    return [node.memory.account.limitBytes / MIB, node.settings.values.maxmemory / MIB];
  };
  expect(await limitsAfter('memory-limit', '512mb')).toEqual([512, 257]);
  await expect(limitsAfter('memory-limit', '100mb')).rejects.toThrow('no room for data');
  await expect(limitsAfter('memory-limit', '0')).rejects.toThrow('needs a restart');
  expect(await limitsAfter('memory-limit', '2gb', 'maxmemory', '257mb')).toEqual([2048, 257]);
  expect(await limitsAfter('memory-limit', '1gb')).toEqual([1024, 257]);
});

test('a first memory-limit does not count the present data twice', async () => {
  const { client, fill, node } = await start('allkeys-lru', {}, null);
  await fill(1000);
  await client.command('CONFIG', 'SET', 'memory-limit', '320mb');
  await fill(1000);
  expect([node.memory.account.state, node.keyspace.eviction.evictedKeys]).toEqual(['ok', 0]);
});

test.each(['noeviction', 'allkeys-lru'])(
  'without a maxmemory, %s keeps to the limit of the container',
  async (policy) => {
    const { client, fill, node, seen } = await start(policy);
    const errors = new Set((await fill(2000)).filter((reply) => reply instanceof Error).map(String));
    expect([...errors]).toEqual(policy === 'noeviction' ? [expect.stringMatching(/OOM .*'memory-limit'/)] : []);
    expect(node.keyspace.eviction.evictedKeys > 0).toBe(policy !== 'noeviction');
    expect(await client.command('DBSIZE')).toBeGreaterThan(300);
    expect(seen.peakBytes).toBeLessThan(LIMIT);
    expect(String(await client.command('INFO', 'memory'))).toContain(`slotcache_memory_limit:${LIMIT}`);
  },
);

test.each([
  ['MGET', 'long', 'long', 'long'],
  ['DUMP', 'long'],
  ['SETRANGE', 'other', 100e6, 'x'],
])('%s is refused if its result does not fit, and the connection goes on', async (...words) => {
  const { client, seen } = await start();
  const replies = await client.pipeline([['SETRANGE', 'long', 20e6, 'x'], words, ['DBSIZE']]);
  expect(replies.map(String)).toEqual(['20000001', expect.stringMatching(/OOM 'memory-limit'/), '1']);
  expect(seen.peakBytes).toBeLessThan(LIMIT);
});

test('at last the client that holds most is closed', async () => {
  const { client, fill, node, port, seen } = await start();
  await fill(200);
  const greedy = new TextClient(port);
  greedy.socket.write('*2\r\n$4\r\nECHO\r\n$100000000\r\n');
  greedy.socket.write(Buffer.alloc(90e6));
  await greedy.closed;
  expect([await client.command('DBSIZE'), node.statistics.evictedClients]).toEqual([200, 1]);
  expect(seen.peakBytes).toBeLessThan(LIMIT);
});

test('a long message reaches the subscribers for which there is room, and the others are closed', async () => {
  const { client, node, port, seen } = await start();
  const lengths: number[] = [];
  for (let i = 0; i < 6; i++) {
    const subscriber = await connectResp3({ port }, undefined, {
      push: ({ values }) => values[0] === 'message' && lengths.push(String(values[2]).length),
    });
    subscriber.tell('SUBSCRIBE', 'frames');
    await subscriber.command('PING');
  }
  expect(await client.command('PUBLISH', 'frames', Buffer.alloc(16e6))).toBe(6);
  await until(() => lengths.length > 0 && lengths.length + node.statistics.evictedClients >= 6);
  expect(new Set(lengths)).toEqual(new Set([16e6]));
  expect(seen.peakBytes).toBeLessThan(LIMIT);
});

test('the backlog of a walk lets writers wait, and readers pass', async () => {
  const { client, node, port } = await start();
  const backlog = { bytes: 90, bytesMax: 100, progress: 0 };
  node.throttle.add({ part: 'snapshots', read: () => ({ ...backlog, progress: backlog.progress++ }) });
  node.throttle.review();
  const writer = new TextClient(port);
  writer.socket.write('INCR count\r\n'.repeat(1000));
  await until(() => node.throttle.waits > 0);
  expect(Number(await client.command('GET', 'count'))).toBeLessThan(100);
  backlog.bytes = 0;
  await writer.until(':999 :1000');
});

test('of writes that will be refused anyway, only the first waits', async () => {
  const { client, fill, node } = await start();
  await client.command('CONFIG', 'SET', 'maxmemory', '1mb');
  await fill(20);
  let progress = 0;
  node.throttle.add({ part: 'snapshots', read: () => ({ bytes: 90, bytesMax: 100, progress: progress++ }) });
  node.throttle.review();
  expect((await fill(5)).map(String)).toEqual(Array(5).fill(expect.stringContaining('OOM')));
  expect(node.throttle.waits).toBe(1);
});

test('a replica that falls behind slows the writer, and needs no second full synchronisation', async () => {
  const [master, replica] = [await start(), await start()];
  await master.client.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  await replica.client.command('REPLICAOF', '127.0.0.1', master.port);
  await master.client.pipeline([
    ['SET', 'key', 1],
    ['WAIT', 1, 0],
  ]);
  await master.client.command('CONFIG', 'SET', 'client-output-buffer-limit', 'replica 16mb 2mb 60');
  const [feed] = master.node.replication.feeds.all;
  // A replica does this while its own snapshot waits for the disk.
  replica.node.replication.replicaRole.setPaused(true);
  while (feed.isAttached && master.node.throttle.waits === 0)
    await Promise.all([master.client.command('SET', 'key', Buffer.alloc(200_000)), sleep(5)]);
  replica.node.replication.replicaRole.setPaused(false);
  expect(await master.client.command('WAIT', 1, 0)).toBe(1);
  expect(await master.client.command('INFO', 'stats')).toContain('sync_full:1\r');
});

test('a replica above a lowered limit applies the deletions of its master, also while it compacts', async () => {
  const [master, replica] = [await start('noeviction', {}, null), await start('noeviction', {}, null)];
  await master.client.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  await replica.client.command('REPLICAOF', '127.0.0.1', master.port);
  await master.fill(1000);
  await master.client.command('WAIT', 1, 0);
  vi.spyOn(replica.node.memory, 'isRecovering', 'get').mockReturnValue(true);
  await replica.client.command('CONFIG', 'SET', 'memory-limit', LIMIT, 'maxmemory', '20mb');
  await master.client.command('DEL', 0);
  expect([await master.client.command('WAIT', 1, 0), replica.node.memory.account.state]).toEqual([1, 'full']);
});

test('writers wait while evicted values that a walk still needs pile up', async () => {
  const { client, node } = await start('allkeys-lru');
  const write = (key: string) => client.command('SETRANGE', key, 2.2e6, 'x');
  await client.command('CONFIG', 'SET', 'maxmemory', '20mb');
  for (let i = 0; i < 10; i++) await write(`old:${i}`);
  const walk = new SnapshotWalk(node.keyspace, new RdbFormat(node.keyspace, rdbOptions(node, 'rdb', false)));
  let progress = 0;
  node.throttle.add({ part: 'snapshots', read: (bytesMax) => ({ bytes: 0, bytesMax, progress: progress++ }) });
  for (let i = 0; i < 100 && node.throttle.waits === 0; i++) await write(`new:${i}`);
  expect(node.throttle.waits).toBeGreaterThan(0);
  expect(node.memory.parts()['snapshots']).toBeGreaterThan(LIMIT / 32);
  expect(await client.command('DBSIZE')).toBeGreaterThan(7);
  walk.abandon();
  node.throttle.review();
  expect([node.memory.parts()['snapshots'], node.throttle.level]).toEqual([0, 'nobody']);
});

test.each([
  ['the default', null, 0],
  ["the user's", 'replica 25mb 0 0', 1],
])('a replica that loads for long reaches %s output limit', async (_, limit, disconnects) => {
  const { client, node, port } = await start('noeviction', { 'memory-limit': LIMIT, maxmemory: 'auto' });
  await client.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  expect(node.settings.values['client-output-buffer-limit'].replica.hardBytes).toBe(25 * MIB);
  if (limit !== null) await client.command('CONFIG', 'SET', 'client-output-buffer-limit', limit);
  const replica = new TextClient(port);
  onTestFinished(() => void replica.socket.destroy());
  await replica.ask(`REPLCONF capa eof capa psync2 capa ${STREAM_LEVEL}`, '+OK');
  replica.send('PSYNC ? -1');
  await until(() => node.replication.feeds.all.some(({ state }) => state === 'received'));
  // Each writer gets one command through within a second.
  const writers = await Promise.all(Array.from({ length: 15 }, () => connectTo(port)));
  await Promise.all(writers.map((writer) => writer.command('SET', 'key', Buffer.alloc(2 * MIB))));
  node.replication.syncs.tick();
  node.replication.syncs.tick();
  expect(node.statistics.outputLimitDisconnects).toBe(disconnects);
});

test('the tracking table gives way when memory is tight, and tells its clients', async () => {
  const { fill, node, port } = await start();
  const { readers } = node.tracing.tracking;
  let invalidations = 0;
  const reader = await connectResp3({ port }, undefined, { push: () => invalidations++ });
  await reader.command('CLIENT', 'TRACKING', 'ON');
  await reader.pipeline(Array.from({ length: 30_000 }, (_, i) => ['GET', `key:${i}`]));
  expect(readers.size).toBe(30_000);
  await fill(2000);
  await until(() => readers.size < 10_000 && readers.size + invalidations === 30_000);
});
