/**
 * Calls that the author of a test may try. Each works, or fails at once with the remedy.
 */
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { expect, test } from 'vitest';
import { expiring, sortedSet, startCluster, startGateway, startServer } from '../../src/public/testing';

const refusal = (text: string, code = 'BAD_SETTING') => ({ code, message: expect.stringContaining(text) });
const outcomeOf = async (call: () => unknown) => call();

test.each<[(argument: never, second: never) => unknown, unknown, string]>([
  [startServer, 6379, '{ port: 6379 }'],
  [startServer, null, 'an object'],
  [startServer, { password: 'x' }, "mean 'requirepass'"],
  [startServer, { host: 'x' }, "mean 'bind'"],
  [startServer, { maxmemoryPolicy: 'x' }, "mean 'maxmemory-policy'"],
  [startServer, { followFakeTimer: true }, "mean 'followFakeTimers'"],
  [startServer, { log: true }, 'a function'],
  [startServer, { data: new Map([['a', 1]]) }, 'keys and values'],
  [startCluster, 3, 'groups'],
  [startCluster, { replica: 1 }, "mean 'replicas'"],
  [startCluster, { proxySettings: { password: 'x' } }, "mean 'requirepass'"],
  [startCluster, { proxySettings: { port: 0 } }, 'choose their ports'],
  [startGateway, [], '{ servers'],
  [sortedSet, ['a'], 'scores'],
  [expiring, 'a', 'milliseconds'],
])('a wrong argument is refused (%#)', async (call, argument, text) => {
  await expect(outcomeOf(() => call(argument as never, undefined as never))).rejects.toMatchObject(refusal(text));
});

test('a wrong call leaves the server as it was, and none works after the stop', async () => {
  const server = await startServer({ port: 0, data: { a: 1 } });
  const call = (name: string, ...args: unknown[]) => outcomeOf(() => Reflect.get(server, name).apply(server, args));
  for (const [text, name, ...args] of [
    ['an object', 'fail', 'GET'],
    ['RegExp', 'fail', { key: 1 }],
    ['list of names', 'fail', { command: /GET/ }],
    ['one line', 'fail', { reply: new Error('boom') }],
    ['a count', 'fail', { times: 'once' }],
    ['each word', 'command', ['GET', 'a']],
    ['each word', 'command', 'GET a'],
    ['each word', 'command', 'SET', 'a', undefined],
    ['database', 'seed', { a: 2 }, 1],
    ['database', 'seed', { a: 2 }, { db: 1 }],
    ['snapshot()', 'restore', {}],
    ['no port', 'url'],
  ] as const)
    await expect(call(name, ...args)).rejects.toMatchObject(refusal(text));
  expect(server.command('GET', 'a')).toBe('1');
  const saved = server.snapshot();
  await server.stop();
  for (const name of 'command seed flush advance fail delay snapshot restore connector socket'.split(' '))
    await expect(call(name, saved)).rejects.toMatchObject(refusal('stopped', 'CLOSED'));
});

test('a fault takes a list of commands and a RegExp', async () => {
  await using server = await startServer({ port: 0 });
  const redis = new Redis({ Connector: server.connector() });
  server.fail({ command: ['GET', 'set'], key: /user/g });
  const results = await redis.pipeline().get('user').set('user', 1).incr('user').get('other').exec();
  expect(results!.map(([error]) => error !== null)).toEqual([true, true, false, false]);
});

const requirepass = 'p@ss:/%41 #';
test.each([
  () => startServer({ requirepass }),
  () => startCluster({ groups: 1, replicas: 0, configs: 1, proxySettings: { requirepass } }),
])('the URL has the password (%#)', async (start) => {
  await using server = await start();
  const [redis, nodeRedis] = [new Redis(server.url), await createClient({ url: server.url }).connect()];
  expect([await redis.incr('a'), await nodeRedis.incr('a'), await redis.quit()]).toEqual([1, 2, 'OK']);
  nodeRedis.destroy();
  await server.stop();
  await expect(server.flush()).rejects.toMatchObject(refusal('stopped', 'CLOSED'));
});
