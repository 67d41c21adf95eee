/**
 * What suites expect of `slotcache/testing/ioredis`, as tests for any runner. drop-in.test.ts runs them in vitest, and
 * ../installed/drop-in.test.ts with the installed package in place of 'ioredis'.
 */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import type * as DropIn from 'slotcache/testing/ioredis';
import type { FakeTimers } from './examples';

/** Jest's arrays and objects are of another realm than those of Node. */
const same = (actual: unknown, expected: unknown) => assert.equal(JSON.stringify(actual), JSON.stringify(expected));
const event = (client: DropIn.Redis, name: string) => new Promise((resolve) => client.once(name, resolve));

export function defineDropInExamples(
  define: (name: string, run: () => Promise<void>) => unknown,
  { Cluster, default: Redis, Redis: Named, ReplyError, serverOf }: typeof DropIn,
  fakeTimers: FakeTimers,
): void {
  /** No socket can connect during a test, so a fault cannot reach a Redis of this machine. */
  const test = (name: string, run: () => Promise<void>) =>
    define(name, async () => {
      const original = Object.getOwnPropertyDescriptor(Socket.prototype, 'connect')!;
      Socket.prototype.connect = () => assert.fail('a socket was opened');
      try {
        await serverOf(new Redis({ lazyConnect: true })).stop();
        await run();
      } finally {
        Object.defineProperty(Socket.prototype, 'connect', original);
      }
    });

  test('all forms of an address lead to the same data', async () => {
    const host = 'cache.invalid';
    void new Named({ host, port: 7000 }).set('a', 1);
    const clients = [
      new Redis(7000, host),
      new Redis(7000, { host, password: 'any', tls: {}, connectionName: 'a b' }),
      new Redis(`rediss://app:secret@${host}:7000`, { enableOfflineQueue: false, enableAutoPipelining: true }),
      new Redis(`${host}:7000`, { lazyConnect: true }).duplicate(),
      Redis.createClient(7000, host),
    ];
    for (const client of clients)
      same([await client.get('a'), await client.auth('x'), client instanceof Redis], ['1', 'OK', true]);
    const others = [new Redis(), new Redis(7001, host), new Redis(`redis://${host}:7000/2`), new Redis('/no/socket')];
    for (const client of others) same(await client.get('a'), null);
    same(await new Redis({ sentinels: [{ host, port: 26379 }], name: 'main' }).ping(), 'PONG');
  });

  test('initial data follow db and keyPrefix, and are stored once', async () => {
    const ranking = new Map([['ada', { score: 3, value: 'ada' }]]);
    const data = {
      n: 1,
      user: { on: true },
      list: ['a'],
      tags: new Set(['x']),
      ranking,
      log: [['1-0', ['f', 'v']]],
      raw: Buffer.of(255),
    };
    const redis = new Redis({ data, db: 3, keyPrefix: 'p:' });
    same(
      [await redis.incr('n'), await redis.duplicate().get('n'), await new Redis({ db: 3 }).zscore('p:ranking', 'ada')],
      [2, '2', '3'],
    );
    same(
      ['user', 'list', 'log', 'raw'].map((key) => redis.data.get(key)),
      [{ on: 'true' }, ['a'], data.log, data.raw],
    );
    same(
      [[...(redis.data.get('ranking') as typeof ranking)], redis.data.has('tags'), redis.data.keys().length],
      [[...ranking], true, 7],
    );
    assert.throws(() => new Redis({ data: { deep: { a: {} } } }), /JSON.stringify/);
  });

  test('commands of several clients take effect in the order of their calls', async () => {
    const [publisher, heard] = [new Redis(), [] as string[]];
    await publisher.ping();
    void new Redis().on('message', (_, text) => heard.push(text)).subscribe('news');
    same([await publisher.publish('news', 'hi'), heard], [1, ['hi']]);
    const popped = new Redis().blpop('jobs', 0);
    void publisher.rpush('jobs', 'a');
    same(await popped, ['jobs', 'a']);
  });

  test('scripts, transactions, scans and errors are those of ioredis', async () => {
    const redis = new Redis({ data: { n: 5 } }) as DropIn.Redis & { times(key: string, by: number): Promise<number> };
    redis.defineCommand('times', { numberOfKeys: 1, lua: "return redis.call('GET', KEYS[1]) * ARGV[1]" });
    same(
      [await redis.times('n', 2), await redis.multi().incr('n').exec(), await redis.scanStream().toArray()],
      [10, [[null, 6]], [['n']]],
    );
    await assert.rejects(redis.lpop('n'), ReplyError);
    await assert.rejects(redis.call('NOTHING', 'a'), /unknown command/);
    const seen = event((await redis.monitor()) as DropIn.Redis, 'monitor');
    await Promise.all([seen, redis.get('n')]);
  });

  test('a client connects, ends and reconnects with the usual events', async () => {
    const [redis, heard] = [new Redis({ lazyConnect: true, retryStrategy: () => 0 }), [] as string[]];
    for (const name of ['connect', 'ready', 'close', 'end']) redis.on(name, () => heard.push(name));
    same([redis.status, redis.connected, await redis.select(1), heard], ['wait', false, 'OK', ['connect', 'ready']]);
    redis.disconnect();
    await redis.connect();
    serverOf(redis).fail({ disconnect: true, times: 1 });
    same([await redis.incr('n'), await new Redis({ db: 1 }).get('n'), await redis.quit()], [1, '1', 'OK']);
    await event(redis, 'end');
    same(heard.join(' '), 'connect ready close end connect ready close connect ready close end');
    await assert.rejects(redis.ping(), /closed/);
    await assert.rejects(new Redis({ lazyConnect: true, enableOfflineQueue: false }).ping(), /enableOfflineQueue/);
  });

  test('a password is checked once the test has set one', async () => {
    await new Redis().config('SET', 'requirepass', 'right');
    same(await new Redis({ password: 'right' }).ping(), 'PONG');
    await assert.rejects(new Redis({ password: 'wrong' }).on('error', () => undefined).ping(), /WRONGPASS/);
  });

  test('a cluster has all keys in one server', async () => {
    const cluster = new Cluster([{ host: 'a.invalid', port: 1 }, 'redis://b.invalid:2'], {
      redisOptions: { keyPrefix: 'p:', data: { a: 1 } },
    });
    same(
      [await cluster.multi().incr('a').exec(), await cluster.duplicate().pipeline().get('a').exec()],
      [[[null, 2]], [[null, '2']]],
    );
    same(await Promise.all(cluster.nodes('master').map((node) => node.keys('*'))), [['p:a']]);
    same([cluster.nodes().length, cluster.isCluster, cluster instanceof Redis.Cluster], [2, true, true]);
  });

  test('keys and blocked commands follow faked timers, and nothing else needs them', async () => {
    const timers = fakeTimers();
    try {
      const redis = new Redis({ notifyKeyspaceEvents: 'Ex' });
      await event(redis, 'ready');
      const subscriber = new Redis();
      void subscriber.subscribe('__keyevent@0__:expired');
      const [expired, popped] = [event(subscriber, 'message'), new Redis().blpop('jobs', 3600)];
      void redis.set('code', 1, 'EX', 3600);
      timers.tick(3_599_999);
      same(await redis.pttl('code'), 1);
      timers.tick(1);
      same([await redis.dbsize(), await popped, await expired], [0, null, '__keyevent@0__:expired']);
      same([await redis.blpop('jobs', 0.01), await redis.quit()], [null, 'OK']);
    } finally {
      timers.restore();
    }
  });

  test('a loop that polls lets timers run', async () => {
    const redis = new Redis();
    setTimeout(() => void redis.set('done', 1), 1);
    while ((await redis.get('done')) === null);
  });

  test('the server opens no socket either', async () => {
    await assert.rejects(new Redis({ data: { a: 1 } }).migrate('other.invalid', 1, 'a', 0, 60_000), /IOERR/);
  });
}
