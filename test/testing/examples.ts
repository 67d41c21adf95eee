/**
 * What docs/guides/testing.md shows, as tests for any runner. examples.test.ts runs them in vitest, and
 * ../installed/test-kit.test.ts with the installed package in the others.
 */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { expiring, sortedSet, startCluster, startGateway, startServer } from 'slotcache/testing';

/** Fakes timers and Date until `restore`. */
export type FakeTimers = () => { tick(ms: number): unknown; restore(): unknown };

/** Jest's arrays and objects are of another realm than those of Node. */
const same = (actual: unknown, expected: unknown) => assert.equal(JSON.stringify(actual), JSON.stringify(expected));

export function defineExamples(
  test: (name: string, run: () => Promise<void>) => unknown,
  fakeTimers: FakeTimers,
): void {
  test('data and flush', async () => {
    const data = {
      greeting: 'hello',
      user: { name: 'Ada' },
      queue: ['a', 2],
      tags: new Set(['x']),
      ranking: sortedSet({ ada: 3, bob: 1 }),
    };
    await using server = await startServer({ data });
    const redis = new Redis(server.url);
    same(
      [await redis.get('greeting'), await redis.hgetall('user'), await redis.lrange('queue', 0, -1)],
      ['hello', { name: 'Ada' }, ['a', '2']],
    );
    same([await redis.smembers('tags'), server.command('ZRANGE', 'ranking', 0, -1)], [['x'], ['bob', 'ada']]);
    const id = await redis.client('ID');
    await server.flush();
    same([await redis.dbsize(), await redis.client('ID')], [0, id]);
    await redis.quit();
  });

  test('advance', async () => {
    await using server = await startServer({ data: { code: expiring(1234, 60_000) } });
    const redis = new Redis(server.url);
    const popped = redis.blpop('jobs', 60);
    await server.advance(30_000);
    same([server.command('DBSIZE'), server.node.blocking.count], [1, 1]);
    await server.advance(31_000);
    same([server.command('DBSIZE'), await popped], [0, null]);
    await redis.quit();
  });

  test('clients without a port', async () => {
    await using server = await startServer({ port: 0 });
    const redis = new Redis({ Connector: server.connector() });
    same([await redis.set('a', 1), server.node.addresses], ['OK', []]);
    const nodeRedis = await createClient({ socket: await server.socket() }).connect();
    same(await nodeRedis.get('a'), '1');
    nodeRedis.destroy();
    await redis.quit();
  });

  test('snapshot and restore', async () => {
    await using server = await startServer({ data: { a: expiring('old', 60_000) } });
    const saved = server.snapshot();
    server.seed({ a: 'new', b: 1 });
    await server.advance(61_000);
    server.restore(saved);
    same(server.command('MGET', 'a', 'b'), ['old', null]);
  });

  test('fail and delay', async () => {
    await using server = await startServer({ data: { 'user:1': 'Ada' } });
    const redis = new Redis(server.url);
    server.fail({ command: 'GET', key: 'user:*', reply: 'ERR boom', times: 1 });
    same(
      [await redis.get('other'), await redis.get('user:1').catch(String), await redis.get('user:1')],
      [null, 'ReplyError: ERR boom', 'Ada'],
    );
    server.delay(50);
    const startMs = performance.now();
    await redis.quit();
    assert.ok(performance.now() - startMs >= 50);
  });

  test('a cluster with faults', async () => {
    await using cluster = await startCluster({ groups: 2, replicas: 1, proxies: 1, data: { a: 1, b: 2, c: 3, d: 4 } });
    const redis = new Redis(cluster.url);
    await cluster.kill(1);
    await cluster.settled();
    await cluster.partition(['1 master'], ['2 master']);
    await cluster.heal();
    const leader = cluster.node('config leader').name;
    await cluster.freeze('config leader');
    await cluster.settled();
    same([cluster.node('1 master').name, cluster.node('config leader').name === leader], ['server 1.2', false]);
    same(await redis.mget('a', 'b', 'c', 'd'), ['1', '2', '3', '4']);
    await redis.quit();
  });

  test('a gateway', async () => {
    await using sessions = await startServer();
    await using rest = await startServer();
    const seen: string[] = [];
    await using gateway = await startGateway({
      servers: [sessions, rest],
      route: ({ key }) => (key.startsWith('session:') ? sessions : rest),
      deny: ['KEYS'],
      onReply: ({ name }) => seen.push(name),
    });
    const redis = new Redis(gateway.url);
    await redis.mset('session:1', 'a', 'other', 'b');
    await assert.rejects(redis.keys('*'), /not allowed/);
    await redis.quit();
    same(
      [sessions.command('KEYS', '*'), rest.command('KEYS', '*'), seen.includes('MSET')],
      [['session:1'], ['other'], true],
    );
  });

  test('twenty servers at once', async () => {
    const servers = await Promise.all(Array.from({ length: 20 }, (_, i) => startServer({ data: { i } })));
    for (const [i, server] of servers.entries()) {
      const redis = new Redis(server.url);
      same(
        [await redis.eval("return redis.call('get', 'i')", 0), await redis.save(), await redis.quit()],
        [`${i}`, 'OK', 'OK'],
      );
    }
    await Promise.all(servers.map((server) => server.stop()));
  });

  for (const [kind, start] of Object.entries({ server: startServer, cluster: startCluster })) {
    for (const followFakeTimers of [true, false]) {
      test(`a ${kind} ${followFakeTimers ? 'follows' : 'ignores'} faked timers`, async () => {
        const timers = fakeTimers();
        try {
          await using server = await start({ followFakeTimers });
          const redis = new Redis(server.url);
          // On a loaded machine, a cluster under Jest can take a real minute for these steps.
          const seconds = followFakeTimers ? 60 : 3600;
          await redis.set('code', '1234', 'EX', seconds);
          const popped = redis.blpop('jobs', followFakeTimers ? 60 : 0.02);
          await server.advance(0);
          timers.tick(1000 * (seconds + 1));
          same([await popped, await redis.get('code')], [null, followFakeTimers ? null : '1234']);
          await redis.quit();
        } finally {
          timers.restore();
        }
      });
    }
  }
}
