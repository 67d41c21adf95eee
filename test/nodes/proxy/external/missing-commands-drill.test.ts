/**
 * Clients of a proxy during a dual write with a Redis that lacks commands, through switches in both directions.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { connectTo } from '../../../harness/daemon';
import { until } from '../../../harness/until';
import { startRedis, without } from '../../../parts/external/servers';
import { startStage } from '../../mirror/stage';
import { oracleVersion } from '../../../compatibility/oracle/oracle-stage';
import { infoOf, stopAll } from '../../server/replicas';

const denying = (rules: string) => `--user default on nopass ~* &* +@all ${rules}`.split(' ');

const SERVERS = {
  'renamed commands': () =>
    startRedis({ settings: without('HELLO', 'CLIENT', 'CONFIG', 'FUNCTION', 'WAIT', 'SELECT') }),
  'RESP3 and an ACL': () =>
    startRedis({ settings: denying('-client|unblock -client|tracking -client|kill -select +select|0 +select|15') }),
  'two databases and RESP2': () => startRedis({ settings: [...without('HELLO'), '--databases', '2'] }),
};

afterAll(stopAll);

function ioredis(port: number, db = 0): Redis {
  const client = new Redis({ port, db, host: '127.0.0.1', protocol: 2, retryStrategy: () => null });
  onTestFinished(() => client.disconnect());
  return client;
}

async function nodeRedis(port: number, more: { clientSideCache?: object } = {}) {
  const client = createClient({ socket: { port, host: '127.0.0.1', reconnectStrategy: false }, RESP: 3, ...more });
  onTestFinished(() => client.destroy());
  return client.connect();
}

/** Blocks. The result serves each of these clients once, and two subscribers. */
async function startWaiters(port: number, key: string): Promise<() => Promise<void>> {
  const writer = ioredis(port);
  const results = Promise.all([
    ioredis(port).blpop(`${key}:list`, 0),
    ioredis(port).xread('BLOCK', 0, 'STREAMS', `${key}:stream`, '$'),
    (await nodeRedis(port)).sendCommand(['BZPOPMIN', `${key}:set`, '100']),
  ]).catch(String);
  return async () => {
    // A change of sides closes subscribers, so these come after it.
    const messages: string[] = [];
    const subscriber = await nodeRedis(port);
    await subscriber.pSubscribe(`${key}*`, (message) => messages.push(message));
    await ioredis(port)
      .on('message', (_channel, message) => messages.push(message))
      .subscribe(key);
    await writer.rpush(`${key}:list`, 'a');
    await writer.xadd(`${key}:stream`, '1-1', 'f', 'v');
    await writer.zadd(`${key}:set`, 1.5, 'm');
    await writer.publish(key, 'news');
    expect(await results).toEqual([
      [`${key}:list`, 'a'],
      [[`${key}:stream`, [['1-1', ['f', 'v']]]]],
      [`${key}:set`, 'm', 1.5],
    ]);
    await until('the messages', () => messages.length === 2);
    await subscriber.pUnsubscribe();
  };
}

/** Turns tracking on in each way. The result checks that none keeps a value that `write` has replaced. */
async function startCaches(port: number) {
  const caching = await nodeRedis(port, { clientSideCache: {} });
  const broadcast = ioredis(port);
  await broadcast.call('CLIENT', 'TRACKING', 'ON', 'BCAST');
  async function follow(write: (value: string) => Promise<unknown>): Promise<void> {
    // A change of sides closes subscribers, so each round has new ones.
    const [reader, receiver] = [ioredis(port), ioredis(port)];
    let cached: string | null = null;
    await reader.call('CLIENT', 'TRACKING', 'ON', 'REDIRECT', await receiver.client('ID'));
    await receiver.on('messageBuffer', () => (cached = null)).subscribe('__redis__:invalidate');
    for (const value of 'abc') {
      await write(value);
      await until('the value in RESP3', async () => (await caching.get('cached')) === value);
      await until('the value in RESP2', async () => (cached ??= await reader.get('cached')) === value);
    }
  }
  return { broadcast, follow };
}

async function checkMissingDatabase(port: number): Promise<void> {
  const missing = /has no database 5/;
  const client = ioredis(port, 5);
  await expect(client.set('stray', 1)).rejects.toThrow(missing);
  await expect(client.flushdb()).rejects.toThrow(missing);
  await expect(client.blpop('stray', 0)).rejects.toThrow(missing);
  await expect(client.eval("redis.call('set', 'stray', 1)", 0)).rejects.toThrow(missing);
  await expect(client.multi().set('stray', 1).exec()).rejects.toThrow(missing);
  const other = await connectTo(port);
  for (const first of ['PING', 'WATCH stray']) {
    for (const line of [first, 'MULTI', 'INCR stray', 'SELECT 5', 'INCR stray'])
      await other.command(...line.split(' '));
    await expect(other.command('EXEC')).rejects.toThrow(missing);
  }
  expect(await other.command('MGET', 'stray', 'cached')).toEqual([null, 'c']);
}

/** Passes bytes on to a server, but refuses a timeout with a fraction as Redis 5 does. */
async function withWholeSeconds({ port }: { port: number }): Promise<AddressInfo> {
  const relay = createServer((client) => {
    const server = connect(port, '127.0.0.1').on('error', () => client.destroy());
    server.pipe(client);
    client.on('error', () => server.destroy()).on('close', () => server.destroy());
    client.on('data', (bytes) => {
      if (!/\nB[LZ]POP.*\n\d+\.\d+\r\n$/is.test(String(bytes))) server.write(bytes);
      else client.write('-ERR timeout is not an integer or out of range\r\n');
    });
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  return relay.address() as AddressInfo;
}

describe.skipIf(oracleVersion === null)('an external server', () => {
  test.each(Object.entries(SERVERS))('with %s', async (_name, start) => {
    const redis = await start();
    const stage = await startStage({
      isPatient: true,
      proxy: { 'local-cache': 'bounded', 'hot-key-rate': '1' },
    });
    const [proxy] = stage.proxies;
    const { node, port } = proxy;
    const caches = await startCaches(port);
    const serveOutside = await startWaiters(port, 'outside');
    const serveInside = await startWaiters(port, 'inside');
    await caches.follow((value) => proxy.say('SET', 'cached', value));
    await stage.begin('to', redis);
    await stage.must('dualwrite set-mode target-first');

    await caches.follow((value) => redis.say('SET', 'cached', value));
    await until('the end of the client with BCAST', () => caches.broadcast.status === 'end');
    await expect(proxy.say('CLIENT', 'TRACKING', 'ON', 'BCAST')).rejects.toThrow('without BCAST');
    const readOften = () => Promise.all(Array.from({ length: 1000 }, () => proxy.say('GET', 'cached')));
    while (node.localCache.entries.length === 0) await readOften();
    await readOften();
    expect(node.localCache.counts.hits).toBe(0);
    await checkMissingDatabase(port);
    const client = await nodeRedis(port);
    await client.watch('{a}h');
    const results = await client.multi().hSet('{a}h', 'f', 'v').hGetAll('{a}h').zIncrBy('{a}z', 0.5, 'm').exec();
    expect(results).toEqual([1, { f: 'v' }, 0.5]);
    expect(await client.blPop('empty', 0.6)).toBeNull();
    await expect(client.blPop('empty', -1)).rejects.toThrow('negative');
    await serveOutside();

    await stage.must('dualwrite set-mode source-first');
    await serveInside();
    await caches.follow((value) => proxy.say('SET', 'cached', value));
    expect(await proxy.say('CLIENT', 'TRACKING', 'ON', 'BCAST')).toBe('OK');
    await stage.isVerified();
  });

  test('that blocks only for whole seconds and cannot unblock', async () => {
    const redis = await startRedis({ settings: without('HELLO', 'CLIENT') });
    const stage = await startStage({ isPatient: true });
    await stage.begin('from', await withWholeSeconds(redis));
    const serve = await startWaiters(stage.proxies[0].port, 'key');
    await until('the blocked clients', async () => (await infoOf(redis, 'blocked_clients')) === '3');
    await stage.must('dualwrite set-mode target-first');
    await serve();
  });
});
