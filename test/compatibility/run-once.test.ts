/**
 * With each way of `openRedis`, a write runs once or its caller gets an error, and a healthy server is never left.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { FlowProducer, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { createClient } from 'redis';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openCache, openRedis, type OpenedRedis } from '../../src/public/cache';
import { startCluster, startServer } from '../../src/public/testing';
import { build } from '../harness/daemon';
import { sleep, until } from '../harness/until';

beforeAll(build);

const ignore = () => undefined;

async function open(url: string, project = 'shop'): Promise<OpenedRedis> {
  const redis = await openRedis({ project, url });
  onTestFinished(() => redis.close());
  return redis;
}

function ended<Client extends { disconnect(): void; on(event: 'error', listener: () => void): unknown }>(
  client: Client,
) {
  client.on('error', ignore);
  onTestFinished(() => client.disconnect());
  return client as unknown as Redis;
}

const WAYS: Record<string, (redis: OpenedRedis) => Redis> = {
  'ioredis 6': (redis) => ended(new Redis(redis.ioredis)),
  'ioredis 5': (redis) => ended(new Redis5(redis.ioredis)),
  'ioredis 6 at the URL': (redis) => ended(new Redis(redis.url)),
  'ioredis 5 at the URL': (redis) => ended(new Redis5(redis.url)),
};

/** A link to a server that can hold its replies back, pass only the first bytes of them, and break. */
async function linkTo(port: number) {
  const sockets = new Set<Socket>();
  const link = { passes: Infinity, url: '', dropsCommands: null as RegExp | null, dropped: 0, cut };
  function cut(): void {
    Object.assign(link, { passes: Infinity, dropsCommands: null });
    for (const socket of sockets) socket.destroy();
  }
  const listener = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far])
      sockets.add(socket.on('error', ignore).on('close', () => (near.end(), far.end())));
    near.on('data', (bytes: Buffer) =>
      link.dropsCommands?.test(bytes.toString('latin1')) ? link.dropped++ : far.write(bytes),
    );
    far.on('data', (bytes: Buffer) => {
      near.write(bytes.subarray(0, Math.min(bytes.length, link.passes)));
      link.passes = Math.max(0, link.passes - bytes.length);
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => (cut(), void listener.close()));
  return Object.assign(link, { url: `redis://:secret@127.0.0.1:${(listener.address() as AddressInfo).port}/2` });
}

describe.each(Object.keys(WAYS))('%s', (way) => {
  test('each command whose reply is lost gets an error, also in the middle of a reply, and none runs again', async () => {
    await using server = await startServer({ requirepass: 'secret' });
    const link = await linkTo(server.port);
    const client = WAYS[way](await open(link.url));
    await client.set('long', 'é'.repeat(100_000));
    link.passes = 5000;
    const calls = [
      client.incr('n'),
      client.get('long'),
      client.incr('n'),
      client.multi().incr('n').exec(),
      client.blpop('none', 0),
    ];
    const results = Promise.allSettled(calls);
    await until('the writes have run', () => server.node.keyspace.database(2).size === 3 && link.passes === 0);
    await sleep(50);
    link.cut();
    const [first, ...others] = await results;
    expect(first).toEqual({ status: 'fulfilled', value: 1 });
    expect(others.map((each) => each.status === 'rejected' && each.reason.message.split(' ')[0])).toEqual(
      Array(4).fill('UNKNOWNOUTCOME'),
    );
    expect(await client.get('n')).toBe('3');
  });

  test('messages count as no reply, and a subscriber gets its channels back', async () => {
    await using server = await startServer({ requirepass: 'secret' });
    const link = await linkTo(server.port);
    const client = WAYS[way](await open(link.url));
    const heard: string[] = [];
    await client.on('message', (_, text) => heard.push(text)).subscribe('a', 'b', 'c');
    link.dropsCommands = /subscribe/;
    const pinged = client.subscribe('d').catch((error: Error) => error.message);
    await until('the command is lost', () => link.dropped > 0);
    server.command('PUBLISH', 'a', 'first');
    await until('the message has come', () => heard.length === 1);
    link.cut();
    expect(await pinged).toMatch(/^UNKNOWNOUTCOME/);
    await client.ping();
    expect(server.command('PUBLISH', 'c', 'second')).toBeGreaterThan(0);
    await expect.poll(() => heard).toEqual(['first', 'second']);
  });
});

test('ioredis repeats only reads, and only those after the last write', async () => {
  const { commands, FLAG_WRITE } = await import('../../src/public/commands');
  const { READS } = await import('../../src/cache/redis/repeatable');
  expect(
    READS.filter((name) => (commands.all.find((spec) => spec.name === name.toUpperCase())!.flags & FLAG_WRITE) !== 0),
  ).toEqual([]);
  await using server = await startServer({ requirepass: 'secret' });
  const link = await linkTo(server.port);
  const client = WAYS['ioredis 5'](await open(link.url));
  await client.ping();
  link.passes = 0;
  const calls = [client.get('n'), client.incr('n'), client.get('n')].map((call) => call.catch(() => 'error'));
  await until('the write has run', () => server.node.keyspace.database(2).size === 2);
  link.cut();
  expect(await Promise.all(calls)).toEqual(['error', 'error', '1']);
});

test('commands that leave together are each counted', async () => {
  await using server = await startServer({ requirepass: 'secret' });
  const link = await linkTo(server.port);
  const client = WAYS['ioredis 6'](await open(link.url));
  const values = Array.from({ length: 300 }, (_, i) =>
    i % 50 === 0 ? Buffer.from(`${i}`) : 'é😀'.repeat(i % 7 === 0 ? i * 200 : i),
  );
  await Promise.all(values.map((value) => client.rpush('all', value)));
  expect(await client.lrange('all', 0, '-1')).toEqual(values.map(String));
  link.passes = 0;
  const results = Promise.allSettled(Array.from({ length: 100 }, () => client.incr('n')));
  await until('they have run', () => server.node.keyspace.database(2).size === 3);
  link.cut();
  expect(new Set((await results).map(({ status }) => status))).toEqual(new Set(['rejected']));
  expect(await client.get('n')).toBe('100');
});

test('a blocking command and a busy application keep their connections', async () => {
  await using server = await startServer();
  const redis = await open(server.url);
  const clients = Object.values(WAYS).map((way) => way(redis));
  const ids = await Promise.all(clients.map((client) => client.client('ID')));
  const replies = Promise.all(clients.flatMap((client) => [client.incr('n'), client.brpop('jobs', 5)]));
  for (const busyMs of [1200, 1200, 1200]) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busyMs);
    await sleep(0);
  }
  expect((await replies).filter((reply) => reply === null)).toHaveLength(4);
  expect(await Promise.all(clients.map((client) => client.client('ID')))).toEqual(ids);
  expect(server.command('GET', 'n')).toBe('4');
});

test.each(['bullmq', 'url'])('a job that has succeeded stays so when its end is cut off (%s)', async (way) => {
  await using server = await startServer({ requirepass: 'secret' });
  const link = await linkTo(server.port);
  const redis = await open(link.url);
  const connection = way === 'url' ? { url: redis.url } : redis.bullmq;
  const queue = new Queue('mail', { connection }).on('error', ignore);
  let runs = 0;
  const send = async () => void (runs++, (link.dropsCommands = /:completed/));
  const worker = new Worker('mail', send, { connection }).on('error', ignore);
  try {
    const job = await queue.add('welcome', {}, { attempts: 3 });
    await until('the end of the job is lost', () => link.dropped > 0);
    link.cut();
    await expect.poll(() => job.getState().catch(ignore), { timeout: 6000 }).toBe('completed');
    expect(runs).toBe(1);
  } finally {
    await Promise.all([worker.close(), queue.close()]);
  }
});

test('the URL has a password of its own, and leads to the database of the project', async () => {
  await using server = await startServer({ requirepass: 'secret' });
  const redis = await open(`${server.url}/3`);
  const { password, port } = new URL(redis.url);
  expect(redis.url).toMatch(/^redis:\/\/default:\w{32}@127\.0\.0\.1:\d+\/3$/);
  const socket = connect(Number(port), '127.0.0.1');
  let replies = '';
  socket.on('data', (bytes) => (replies += String(bytes)));
  socket.write(
    `SET k 1\r\nHELLO 3\r\nAUTH secret\r\nHELLO 2 AUTH default x\r\nAUTH ${password}\r\nAUTH default ${password}\r\nINCR k\r\nQUIT\r\n`,
  );
  await once(socket, 'close');
  expect(replies.match(/^\S+/gm)).toEqual([
    '-NOAUTH',
    '-NOAUTH',
    '-WRONGPASS',
    '-WRONGPASS',
    '+OK',
    '+OK',
    ':1',
    '+OK',
  ]);
  for (const options of [{ url: redis.url, RESP: 2 }, { url: redis.url, RESP: 3 }, redis.nodeRedis] as const) {
    const client = await createClient(options).connect();
    const large = 'x'.repeat(5_000_000);
    await Promise.all([1, 2, 3].map((i) => client.set(`large:${i}`, large)));
    expect((await client.mGet(['k', 'large:1', 'large:3'])).map((value) => value?.length)).toEqual([1, 5e6, 5e6]);
    client.destroy();
  }
});

describe('projects', () => {
  test('the first one has the database and its former data, and another is refused with the remedy', async () => {
    await using server = await startServer({ data: { session: 'Ada' } });
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('SLOTCACHE_URL', server.url);
    const [shop] = await Promise.all([open(server.url), open(server.url)]);
    expect(await WAYS['ioredis 6'](shop).get('session')).toBe('Ada');
    await expect(openRedis({ project: 'blog' })).rejects.toThrow(/belongs to the project "shop".*SLOTCACHE_DATABASE=1/);
    vi.stubEnv('SLOTCACHE_DATABASE', '1');
    await using blog = await openRedis({ project: 'blog' });
    for (const way of Object.values(WAYS)) expect(await way(blog).get('session')).toBeNull();
  });

  test('one that has started during an outage gets no connection to the database of another', async () => {
    await using first = await startServer();
    const { port, url } = first;
    await first.stop();
    const blog = await open(url, 'blog');
    await using _server = await startServer({ port, data: { 'slotcache:project': 'shop' } });
    const [error] = await once(WAYS['ioredis 6'](blog), 'error');
    expect(error.message).toContain('belongs to the project "shop"');
  });

  test.each(['empty', 'cached'])('flows work on two groups whose database is %s', async (state) => {
    await using cluster = await startCluster({ groups: 2, configs: 1, replicas: 0 });
    await using cache = await openCache({ project: 'shop', name: 'prices', url: cluster.url });
    if (state === 'cached') await cache.setMany(Array.from({ length: 50 }, (_, i) => [i, i]));
    const [redis, twin] = await Promise.all([open(cluster.url), open(cluster.url)]);
    const flows = new FlowProducer({ connection: redis.bullmq });
    const children = ['pay', 'pack', 'ship'].map((name) => ({ name, queueName: name }));
    await flows.add({ name: 'order', queueName: 'orders', children }).finally(() => flows.close());
    await WAYS['ioredis 5'](twin).flushall();
    await WAYS['ioredis 5'](twin).mset('a', 1, 'b', 2);
    expect(await WAYS['ioredis 6 at the URL'](twin).rename('a', 'b')).toBe('OK');
  });

  test('the database is made whole under the direct name too', async () => {
    await using cluster = await startCluster({ groups: 1, configs: 1, replicas: 0, directClients: true });
    const [{ host, port }] = cluster.sentinelOptions().sentinels;
    const redis = await open(`redis+sentinel://${host}:${port}/mymaster-direct`);
    expect(redis.ioredis.port).not.toBe(cluster.port);
    expect(await cluster.control('DATABASES', 'LIST')).toMatchObject([{ database: 0, mode: 'whole' }]);
  });

  test('a new project waits for the end of a move, and is whole then', async () => {
    await using cluster = await startCluster({ groups: 2, configs: 1, replicas: 0 });
    await cluster.control('MOVE', 'PAUSE');
    await cluster.control('SLOTS', 'MOVE', '0-9', 2);
    const client = WAYS['ioredis 6'](await open(cluster.url));
    const written = client.mset('a', 1, 'b', 2);
    await cluster.control('MOVE', 'RESUME');
    expect([await written, await client.rename('a', 'b')]).toEqual(['OK', 'OK']);
    expect(await cluster.control('DATABASES', 'LIST')).toMatchObject([{ database: 0, mode: 'whole' }]);
  });

  test('a project finds the database that stands in, and keys that are spread stay where they are', async () => {
    await using cluster = await startCluster({ groups: 2, configs: 1, replicas: 0 });
    await using cache = await openCache({ project: 'shop', name: 'prices', url: cluster.url });
    await cache.setMany(Array.from({ length: 50 }, (_, i) => [i, i]));
    await WAYS['ioredis 6'](await open(cluster.url)).set('login', 'Ada');
    await cache.clear();
    const flushed = WAYS['ioredis 6'](await open(cluster.url));
    await flushed.multi().flushdb().set('login', 'Ada').exec();
    await expect(open(cluster.url, 'blog')).rejects.toThrow('SLOTCACHE_DATABASE=2');
    expect(await WAYS['ioredis 6'](await open(cluster.url)).get('login')).toBe('Ada');

    await ended(new Redis(cluster.url)).flushdb();
    const keys = Array.from({ length: 50 }, (_, i) => `{post:${i ** 3}}`);
    cluster.seed(Object.fromEntries(keys.map((key) => [key, key])));
    expect(await WAYS['ioredis 6'](await open(cluster.url)).get('login')).toBe('Ada');
    await ended(new Redis(cluster.url)).del('slotcache:project');
    const warned = once(process, 'warning');
    expect(await WAYS['ioredis 6'](await open(cluster.url, 'blog')).mget(keys)).toEqual(keys);
    expect((await warned)[0].message).toContain('name an empty database in SLOTCACHE_DATABASE');
  });
});
