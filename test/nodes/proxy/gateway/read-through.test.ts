import { expect, test } from 'vitest';
import { connect, keyPrefix, readThrough, type Middleware } from 'slotcache';
import { isLease } from '../../../../src/parts/loading';
import { until } from '../../../harness/until';
import { gatewayWith, latch } from './setup';

/** Middleware that notes the clients that have asked who holds a lease. They then wait for that load. */
function noteWaiters(waiters: Set<unknown>): Middleware {
  return async ({ client, keys, name }, next) => {
    const reply = await next();
    if (name === 'GET' && isLease(keys[0])) waiters.add(client);
    return reply;
  };
}

/** Two gateways before one server, whose loads end when the test says so. */
async function twoGateways(...later: Middleware[]) {
  const value = latch<string>();
  const loaded: string[] = [];
  const use = () => readThrough({ load: (key) => (loaded.push(key), value), ttlMs: 600_000, keys: /^user/g });
  const waiters = new Set();
  const first = await gatewayWith([use(), noteWaiters(waiters), ...later]);
  const second = await gatewayWith([use(), noteWaiters(waiters)], {}, first.server);
  return { first, second, loaded, server: first.server, value, waiters };
}

test('a key is loaded once, however many ask at however many gateways, even if the first one leaves', async () => {
  const { first, loaded, second, server, value, waiters } = await twoGateways();
  first.client.command('GET', 'user').catch(() => undefined);
  await until(() => loaded.length > 0);
  await first.client.close();
  const clients = await Promise.all(Array.from({ length: 20 }, (_, i) => connect([first, second][i % 2].gateway.url)));
  const replies = Promise.all(clients.map((client) => client.command('MGET', 'user', 'other')));
  await until('all wait', () => waiters.size === clients.length || loaded.length > 1);
  value.open('Ada');
  expect(await replies).toEqual(clients.map(() => ['Ada', null]));
  expect([loaded, server.command('KEYS', '*')]).toEqual([['user'], ['user']]);
  expect(server.command('TTL', 'user')).toBeGreaterThan(0);
});

test.each([
  ['SET user new', 'new'],
  ['DEL user', null],
  ['MULTI; UNLINK user; EXEC', null],
  ['SET user new PX 1', null],
  ['FLUSHALL', null],
])('%s at another gateway wins over a load', async (write, stored) => {
  const { first, loaded, second, server, value } = await twoGateways();
  const reply = first.client.command('GET', 'user');
  await until(() => loaded.length > 0);
  await second.text().ask(`${write}; PING`, 'PONG');
  await server.advance(5);
  value.open('old');
  expect([await reply, server.command('GET', 'user')]).toEqual(['old', stored]);
});

test('a DEL just before the value is stored wins too', async () => {
  const { first, second, server, value } = await twoGateways(async ({ keys, name }, next) => {
    if (name === 'SET' && String(keys) === 'user') await second.client.command('DEL', 'user');
    await next();
  });
  value.open('old');
  expect([await first.client.command('GET', 'user'), server.command('DBSIZE')]).toEqual(['old', 0]);
});

test('tenants and databases share no load, even if the prefix is added later', async () => {
  let begun = 0;
  const allBegun = () => (begun++, until('three loads overlap', () => begun === 3));
  const load = readThrough({ load: (_, { client, database }) => allBegun().then(() => `${client.id} ${database}`) });
  const { gateway } = await gatewayWith([load, keyPrefix(({ client }) => `${client.id % 2}:`)]);
  const clients = [await connect(gateway.url), await connect(gateway.url), await connect(`${gateway.url}/1`)];
  expect(await Promise.all(clients.map((client) => client.command('GET', 'a')))).toEqual(['2 0', '3 0', '4 1']);
});

test('a load that fails, hangs or finds nothing leaves nothing behind, and a full cache still answers', async () => {
  const loads = [
    () => Promise.reject(new Error('down')),
    () => ({}),
    () => undefined,
    () => new Promise(() => 0),
    () => 7,
  ];
  const { client, gateway, server } = await gatewayWith([readThrough({ load: () => loads.shift()!() as never })]);
  await expect(client.command('GET', 'a')).rejects.toThrow('ERR down');
  await expect(client.command('GET', 'a')).rejects.toThrow('JSON.stringify');
  expect([await client.command('GET', 'a'), server.command('DBSIZE')]).toEqual([null, 0]);
  const hanging = client.command('GET', 'a');
  await until(() => loads.length === 1);
  gateway.node.settings.assign({ 'middleware-timeout': 1 });
  await expect(hanging).rejects.toThrow('has not answered');
  gateway.node.settings.assign({ 'middleware-timeout': 60_000 });
  await until(() => server.command('DBSIZE') === 2);
  await server.advance(61_000);
  server.command('CONFIG', 'SET', 'maxmemory', 1);
  expect([await client.command('GET', 'a'), server.command('DBSIZE')]).toEqual(['7', 0]);
});

test.each([
  ['stored', 0, 'PING', 'first'],
  ['replaced by a later one that ends', 1, 'PING', 'second'],
  ['voided by a write', 0, 'DEL user', null],
])('a load that outlasts its command is %s, and one waiter loads beside it', async (_, ending, write, stored) => {
  const ends: ((value: string) => void)[] = [];
  const use = () => readThrough({ load: () => new Promise<string>((end) => ends.push(end)) });
  const first = await gatewayWith([use()]);
  const { server } = first;
  const stillWaiting = new Set();
  // A waiter that may load learns that by deleting a key. Only those who ask for the lease after that count.
  const noteTakeOver: Middleware = async ({ name }, next) => {
    const reply = await next();
    if (name === 'DEL' && reply === 1) stillWaiting.clear();
    return reply;
  };
  const second = await gatewayWith(
    [use(), noteTakeOver, noteWaiters(stillWaiting)],
    { 'middleware-timeout': 60_000 },
    server,
  );
  const slow = first.client.command('GET', 'user');
  await until(() => ends.length === 1);
  const waiters = await Promise.all([0, 1, 2].map(() => connect(second.gateway.url)));
  const replies = Promise.all(waiters.map((client) => client.command('GET', 'user')));
  first.gateway.node.settings.assign({ 'middleware-timeout': 1 });
  await expect(slow).rejects.toThrow('has not answered');
  await first.client.close();
  await until(() => ends.length === 2);
  await until('the two others wait on', () => stillWaiting.size >= 2 || ends.length > 2);
  expect(ends).toHaveLength(2);
  await second.client.command(...write.split(' '));
  ends[ending](['first', 'second'][ending]);
  await until(() => server.command('GET', 'user') === stored);
  ends[1 - ending](['second', 'first'][ending]);
  await replies;
  await expect.poll(() => server.command('KEYS', '*'), { timeout: 10_000 }).toEqual(stored === null ? [] : ['user']);
  expect(server.command('GET', 'user')).toBe(stored);
});

test('the loads of a pipeline overlap, its order holds, and nobody sees the leases', async () => {
  const keys = Array.from({ length: 40 }, (_, i) => `user:${i}`);
  const asked: string[] = [];
  const ready = latch();
  const { client, text } = await gatewayWith([
    readThrough({ load: (key) => (asked.push(key), ready.then(() => key)) }),
  ]);
  const replies = client.pipeline(
    keys.flatMap((key) => [
      ['GET', key],
      ['EXPIRE', key, 100],
    ]),
  );
  await expect.poll(() => asked.length).toBe(keys.length);
  const lines =
    'KEYS *; SCAN 0 COUNT 10000; RANDOMKEY; GET user:1:slotcache-loading; GET x:slotcache-loading; ECHO end';
  expect(await text().ask(lines, 'end')).toBe('*0 *2 0 *0 $-1 $-1 $-1 end');
  ready.open();
  expect(await replies).toEqual(keys.flatMap((key) => [key, 1]));
  expect(asked).toHaveLength(keys.length);
});

test('the misses of an MGET are one load, and an absence is remembered until a write', async () => {
  const batches: string[][] = [];
  const loadMany = (keys: string[]) => (batches.push(keys), keys.map((key) => (key === 'none' ? null : key)));
  const { client } = await gatewayWith([readThrough({ loadMany, missingTtlMs: 60_000 })]);
  const keys = Array.from({ length: 200 }, (_, i) => `user:${i}`);
  await client.command('SET', 'stored', 1);
  for (let i = 0; i < 2; i++)
    expect(await client.command('MGET', 'stored', 'none', ...keys, keys[0])).toEqual(['1', null, ...keys, keys[0]]);
  await client.pipeline([
    ['DEL', 'none'],
    ['GET', 'none'],
  ]);
  expect(batches).toEqual([['none', ...keys], ['none']]);
});
