/**
 * One tenant cannot hurt another: each limit holds, names itself, and spares the neighbours.
 */
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect, keyPrefix, readThrough, startGateway, type TenantLimits } from 'slotcache';
import { proxyMetrics } from '../../../../src/nodes/proxy';
import { type GatewayOptions } from 'slotcache/proxy';
import { startServer } from 'slotcache/testing';
import { RedisProcess } from '../../../harness/redis';
import { until } from '../../../harness/until';
import { watchInvariants } from '../../../invariants';
import { TextClient } from '../../../net/text-client';
import { SteppedTime } from '../../../sim/stepped-time';

const KIB = 1024;
const MIB = 1024 * KIB;
const ENDLESS = "redis.call('SET', KEYS[1], 1) while true do end";
const FORMS = ['{$}:', '$:'];

/** Ada has the limits, Bob has none, and `root` sees all keys. */
async function open(
  limits: TenantLimits,
  { form = '{$}:', policy = 'noeviction', transparent = true, ...options } = {},
  time?: SteppedTime,
) {
  const server = await startServer({ 'maxmemory-policy': policy as 'noeviction' });
  const tenants = keyPrefix(({ user }) => (user === 'root' ? null : form.replace('$', user)), {
    transparent,
    limits: ({ user }) => (user === 'ada' ? limits : null),
  });
  const gateway = await startGateway(
    {
      servers: [server.url],
      use: [tenants],
      login: ({ isValid, user }) => (isValid ? user : { user }),
      settings: { user: ['root on >x ~* &* +@all'] },
      ...(options as GatewayOptions),
    },
    time?.world,
  );
  watchInvariants(gateway.node);
  onTestFinished(() => (time?.passDuring(gateway.stop()) ?? gateway.stop()).then(() => server.stop()));
  const as = (user: string) => connect(`redis://${user}:x@127.0.0.1:${gateway.port}`);
  const usageOf = async (user: string) => (await gateway.tenants()).find(({ prefix }) => prefix.includes(user))!;
  return { as, gateway, server, usageOf };
}

const sets = (count: number, bytes: number, name = 'k') =>
  Array.from({ length: count }, (_, i) => ['SET', `${name}${i}`, 'v'.repeat(bytes)]);
const errorsIn = (replies: unknown[]) => replies.filter((each) => each instanceof Error).map(({ message }) => message);

test.for(FORMS)('a full tenant is refused, and can still read and delete: %s', async (form) => {
  const { as, usageOf } = await open({ bytes: MIB }, { form });
  const [ada, bob] = [await as('ada'), await as('bob')];
  const errors = errorsIn(await ada.pipeline(sets(2000, 1000)));
  expect(new Set(errors)).toEqual(
    new Set(["OOM the limit 'bytes' of this tenant is 1048576, and leaves no room for this command"]),
  );
  const usage = await usageOf('ada');
  expect(usage).toMatchObject({ keys: 2000 - errors.length, commands: 2000, refusals: { bytes: errors.length } });
  expect(usage.bytes / MIB).toBeCloseTo(1, 2);
  await expect(ada.command('EVAL', "redis.call('SET', 'a', 1)", 0)).rejects.toThrow(/^OOM the limit 'bytes'/);
  expect(errorsIn(await bob.pipeline(sets(2000, 1000)))).toEqual([]);
  expect((await ada.pipeline([['MULTI'], ['STRLEN', 'k0'], ['EXEC']])).at(-1)).toEqual([1000]);
  expect(await ada.command('EVAL', "return redis.call('DEL', 'k0', 'k1', 'k2')", 0)).toBe(3);
  expect(await ada.command('SET', 'k0', 'again')).toBe('OK');
});

test.for(FORMS.flatMap((form) => [0, 30_000].map((others) => [form, others] as const)))(
  'with an eviction policy a tenant loses only its own keys: %s beside %i',
  async ([form, others]) => {
    const { as, usageOf } = await open({ bytes: 256 * KIB }, { form, policy: 'allkeys-lru' });
    const [ada, bob] = [await as('ada'), await as('bob')];
    await bob.pipeline(sets(others + 1, 10));
    expect(errorsIn(await ada.pipeline(sets(3000, 500)))).toEqual([]);
    for (let i = 0; i < 300; i++)
      await ada.command('EVAL', "redis.call('HSET', ARGV[1], 'f', string.rep('v', 2000))", 0, `h${i}`);
    await expect.poll(async () => (await usageOf('ada')).bytes / (256 * KIB)).toBeCloseTo(1, 1);
    expect((await usageOf('ada')).evictedKeys).toBeGreaterThan(2500);
    expect(await bob.command('DBSIZE')).toBe(others + 1);
  },
);

test.for(['noeviction', 'allkeys-lru'])(
  'a tenant within its limit can replace a large value, with %s',
  async (policy) => {
    const { as } = await open({ bytes: MIB }, { policy });
    const ada = await as('ada');
    const writes = [
      ...sets(300, 1000),
      ['SET', 'large', 'v'.repeat(600 * KIB)],
      ['HSET', 'hash', 'f', 'v'.repeat(50 * KIB)],
    ];
    for (let i = 0; i < 3; i++) expect(errorsIn(await ada.pipeline(writes))).toEqual([]);
    const large = 'v'.repeat(600 * KIB);
    const members = Array.from({ length: 5000 }, (_, i) => String(i).padEnd(100));
    const replacements = [
      ['MSET', 'k0', 'v', 'large', large],
      ['EVAL', "redis.call('SET', KEYS[1], ARGV[1])", 1, 'large', large],
      ['DEL', 'large'],
      ['SADD', 'large', ...members],
      ['MULTI'],
      ['DEL', 'large'],
      ['SADD', 'large', ...members],
      ['EXEC'],
    ];
    expect(errorsIn((await ada.pipeline(replacements)).flat())).toEqual([]);
    expect(await ada.command('DBSIZE')).toBe(302);
  },
);

/** Keys that begin with `a` are at one server, and all others at a second one. */
async function openSpread(policy: string) {
  const servers = await Promise.all([0, 1].map(() => startServer({ 'maxmemory-policy': policy as 'noeviction' })));
  const start = () =>
    startGateway({
      servers: servers.map(({ url }) => url),
      route: ({ key }) => servers[key.startsWith('t:a') ? 0 : 1].url,
      use: [keyPrefix(() => 't:', { transparent: true, limits: { bytes: MIB } })],
    });
  const gateways = [await start(), await start()];
  onTestFinished(async () => void (await Promise.all([...gateways, ...servers].map((each) => each.stop()))));
  return { clients: await Promise.all(gateways.map(({ url }) => connect(url))), gateways };
}

const deletion = (count: number, name: string) => ['DEL', ...sets(count, 0, name).map(([, key]) => key)];

test.for(['noeviction', 'allkeys-lru'])('a tenant may shift its bytes between groups, with %s', async (policy) => {
  const { clients, gateways } = await openSpread(policy);
  await clients[0].pipeline([...sets(46, 10_000, 'a'), ...sets(46, 10_000, 'b')]);
  await clients[1].command('PING');
  for (const [i, [from, to]] of ['ac', 'ba', 'cb', 'ac'].entries()) {
    for (const gateway of gateways) await gateway.tenants();
    expect(await clients[i % 2].command(...deletion(46, from))).toBe(46);
    expect(errorsIn(await clients[i >> 1].pipeline(sets(46, 10_000, to)))).toEqual([]);
  }
  expect(await gateways[0].tenants()).toMatchObject([{ keys: 92, evictedKeys: 0 }]);
});

test('a tenant that is full in two groups can write in one as soon as it has deleted in the other', async () => {
  const { clients, gateways } = await openSpread('noeviction');
  const [client] = clients;
  await client.pipeline([...sets(50, 10_000, 'a'), ...sets(30, 10_000, 'b')]);
  await gateways[0].tenants();
  const errors = errorsIn(await client.pipeline(sets(70, 10_000, 'c')));
  expect(errors.at(-1)).toMatch(/^OOM the limit 'bytes'/);
  expect((await gateways[0].tenants())[0].bytes / MIB).toBeLessThan(1.25);
  await client.command(...deletion(50, 'a'));
  expect(errorsIn(await client.pipeline(sets(20, 10_000, 'd')))).toEqual([]);
});

test('a volatile policy keeps the keys without an expiry', async () => {
  const { as } = await open({ bytes: 256 * KIB }, { policy: 'volatile-lru' });
  const ada = await as('ada');
  await ada.pipeline(sets(200, 500, 'kept'));
  expect(errorsIn(await ada.pipeline(sets(2000, 500).map((words) => [...words, 'EX', '100'])))).toEqual([]);
  expect(await ada.command('KEYS', 'kept*')).toHaveLength(200);
  expect(errorsIn(await ada.pipeline(sets(2000, 500, 'more')))).not.toEqual([]);
  expect(await ada.command('KEYS', 'kept*')).toHaveLength(200);
});

test.for(['noeviction', 'allkeys-lru'])('no short command takes much memory at once, with %s', async (policy) => {
  const { as, server, usageOf } = await open({ bytes: 2 * MIB, scriptMs: 60_000 }, { policy });
  const ada = await as('ada');
  await expect(ada.command('SETBIT', 'first', 1e9, 1)).rejects.toThrow(/^OOM the limit 'bytes'/);
  await ada.pipeline(Array.from({ length: 1500 }, (_, i) => ['SADD', 'set', `${i}`.padEnd(1000, 'v')]));
  await ada.command('SET', 'text', 'v'.repeat(1000));
  await ada.command('JSON.SET', 'json', '$', JSON.stringify(Array(5000).fill(0)));
  const dump = await (await connect(server.url, { binary: true })).command('DUMP', '{ada}:set');
  for (const words of [
    ['SETRANGE', 'text', 1e6, 'v'],
    ['BITFIELD', 'bits', 'SET', 'u8', 0, 1, 'SET', 'u8', 1e9, 1],
    ['BF.RESERVE', 'filter', 0.001, 1e7],
    ['COPY', 'set', 'copy'],
    ['RESTORE', 'copy', 0, dump as Buffer],
    ['SUNIONSTORE', 'copy', 'set'],
    ['ZUNIONSTORE', 'copy', 1, 'set'],
    ['SORT', 'set', 'BY', 'nosort', 'STORE', 'copy'],
    ['JSON.SET', 'json', '$[*]', JSON.stringify('v'.repeat(10_000))],
    ['SRANDMEMBER', 'set', -100_000],
    ['SET', 'copy', 'v'.repeat(3 * MIB)],
  ])
    expect(errorsIn(await ada.pipeline([words]))[0], String(words[0])).toMatch(/^OOM the limit 'bytes'/);
  expect((await usageOf('ada')).bytes).toBeLessThan(2 * MIB);
  const loop = "for i = 1, 1e6 do redis.call('RPUSH', 'list', string.rep('v', 1000)) end";
  await expect(ada.command('EVAL', loop, 0)).rejects.toThrow(/^INTERRUPTED the limit 'bytes'.*earlier writes/);
  await ada.command('FLUSHDB');
  const growing = Array.from({ length: 500 }, (_, i) => ['SETRANGE', `r${i}`, 15_000, 'v']);
  const replies = (await ada.pipeline([['MULTI'], ...growing, ['EXEC']])).at(-1) as unknown[];
  expect(errorsIn(replies).length).toBeGreaterThan(300);
  expect((await usageOf('ada')).bytes).toBeLessThan(2.5 * MIB);
});

test('the highest limit counts while gateways disagree, and none without a gateway', async () => {
  const { as, gateway, server } = await open({ bytes: 4 * MIB }, { policy: 'allkeys-lru' });
  const ada = await as('ada');
  await ada.pipeline(sets(2000, 1000));
  const stale = await startGateway({
    servers: [server.url],
    use: [keyPrefix(() => '{ada}:', { limits: { bytes: MIB } })],
  });
  const late = await connect(stale.url);
  await late.pipeline(sets(100, 1000));
  expect(await ada.command('DBSIZE')).toBe(2000);
  await gateway.stop();
  await expect.poll(async () => (await stale.tenants())[0].bytes, { timeout: 5000 }).toBeLessThanOrEqual(MIB);
  await stale.stop();
  const direct = await connect(server.url);
  await until(async () => {
    await direct.pipeline(sets(2000, 1000, '{ada}:k'));
    return (await direct.command('DBSIZE')) === 2000;
  });
});

test('a new plan applies although the tenant sends nothing', async () => {
  const limits = { bytes: 4 * MIB };
  const { as, usageOf } = await open(limits, { policy: 'allkeys-lru' });
  await (await as('ada')).pipeline(sets(2000, 1000));
  limits.bytes = MIB;
  await expect.poll(async () => (await usageOf('ada')).bytes, { timeout: 8000 }).toBeLessThanOrEqual(MIB);
});

test.for([true, false])('a script ends at its limit, and its writes stay; transparent: %s', async (transparent) => {
  const { as, server, usageOf } = await open({ scriptMs: 50 }, { transparent });
  server.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
  const replica = await startServer({ replicaof: `127.0.0.1 ${server.port}` });
  const copy = await connect(replica.url);
  await until(async () => String(await copy.command('INFO', 'replication')).includes('link_status:up'));
  const [ada, bob] = [await as('ada'), await as('bob')];
  await expect(ada.command('EVAL', ENDLESS, 1, 'k')).rejects.toThrow(
    /^INTERRUPTED the limit 'scriptMs' .* is 50.*stay/,
  );
  await expect.poll(() => copy.command('GET', '{ada}:k')).toBe('1');
  // It waits for its turn, and cannot catch the end.
  const catching = 'while true do pcall(function() while true do end end) end';
  await expect(ada.command('EVAL', catching, 1, 'k')).rejects.toThrow(/^OVERLIMIT .* it has written nothing/);
  const busy = 'local t = os.clock() while os.clock() - t < 0.1 do end return 1';
  expect(await bob.command('EVAL', busy, 1, 'k')).toBe(1);
  expect((await usageOf('ada')).refusals.scriptMs).toBe(2);
  await replica.stop();
});

test('of many queued scripts or one transaction, only one runs to its limit in front of another tenant', async () => {
  const { as, server } = await open({ scriptMs: 50 });
  const [ada, bob] = [await as('ada'), await as('bob')];
  const counting = "redis.call('RPUSH', 'begun', KEYS[1]) while true do end";
  const scripts = Array.from({ length: 5 }, (_, i) => ['EVAL', counting, 1, `k${i}`]);
  await ada.command('GET', 'k');
  const suspend = vi.spyOn(server.node.suspension, 'suspend');
  const queued = ada.pipeline(scripts);
  await until('a script runs', () => suspend.mock.calls.length > 0);
  expect(await Promise.race([bob.command('SET', 'k', 1), queued])).toBe('OK');
  // None is refused for the turns of others.
  expect(errorsIn(await queued).map((text) => text.split(' ')[0])).toEqual(Array(5).fill('INTERRUPTED'));
  expect(await ada.command('LRANGE', 'begun', 0, -1)).toEqual(['k0', 'k1', 'k2', 'k3', 'k4']);
  const replies = (await ada.pipeline([['MULTI'], ...scripts, ['EXEC']])).at(-1) as unknown[];
  expect(errorsIn(replies)).toHaveLength(5);
  expect(await ada.command('LLEN', 'begun')).toBe(6);
});

test('a tenant that loads many scripts loses its own', async () => {
  const { as, server } = await open({});
  const [ada, bob, root] = [await as('ada'), await as('bob'), await as('root')];
  const kept = [await bob.command('SCRIPT', 'LOAD', 'return 1'), await root.command('SCRIPT', 'LOAD', 'return 2')];
  const first = await ada.command('SCRIPT', 'LOAD', 'return 3');
  for (let i = 0; i < 60; i++) await ada.command('SCRIPT', 'LOAD', `return '${String(i).padEnd(200_000)}'`);
  for (let i = 0; i < 600; i++) await ada.command('EVAL', `return ${i + 10}`, 0);
  const direct = await connect(server.url);
  expect(await direct.command('SCRIPT', 'EXISTS', ...(kept as string[]), first as string)).toEqual([1, 1, 0]);
  expect(Number(/used_memory_scripts:(\d+)/.exec(String(await direct.command('INFO')))![1])).toBeLessThan(8 * MIB);
});

test('connections count from the login on, and one too many is closed', async () => {
  const { as, gateway } = await open({ connections: 2 });
  const [first] = [await as('ada'), await as('ada')];
  await expect(as('ada')).rejects.toThrow("OVERLIMIT the limit 'connections' of this tenant is 2");
  const stubborn = new TextClient(gateway.port);
  await stubborn.ask('AUTH ada x', 'OVERLIMIT');
  await stubborn.ask('GET k', 'NOAUTH');
  const ioredis = new Redis({ port: gateway.port, username: 'ada', password: 'x', retryStrategy: null });
  expect(String(await once(ioredis, 'error'))).toContain('OVERLIMIT');
  await until(() => gateway.node.sessions.size === 2);
  await as('bob');
  await first.command('AUTH', 'bob', 'x');
  expect(await (await as('ada')).command('PING')).toBe('PONG');
});

test('the size of requests is limited, also in a transaction', async () => {
  const { as, usageOf } = await open({ requestBytes: 1000 });
  const ada = await as('ada');
  await expect(ada.command('SET', 'k', 'v'.repeat(1000))).rejects.toThrow(/^OVERLIMIT the limit 'requestBytes'/);
  await expect(ada.command('ECHO', 'v'.repeat(1000))).rejects.toThrow(/^OVERLIMIT the limit 'requestBytes'/);
  const errors = errorsIn(await ada.pipeline([['MULTI'], ...sets(3, 400), ['EXEC']]));
  expect(errors).toEqual([expect.stringContaining("'requestBytes'"), expect.stringMatching(/^EXECABORT/)]);
  expect((await usageOf('ada')).refusals).toMatchObject({ requestBytes: 3 });
});

test('commands beyond the rate wait in their order, also in a transaction, and a neighbour does not', async () => {
  const { as, usageOf } = await open({ perSecond: 500 });
  const [ada, bob] = [await as('ada'), await as('bob')];
  const counts = Array.from({ length: 600 }, (_, i) => i + 1);
  const increments = (count: number) => Array.from({ length: count }, () => ['INCR', 'n']);
  const delayed = ada.pipeline([...increments(600), ['MULTI'], ...increments(3), ['EXEC']]);
  expect(await Promise.race([bob.command('INCR', 'n'), delayed])).toBe(1);
  expect(await delayed).toEqual([...counts, 'OK', 'QUEUED', 'QUEUED', 'QUEUED', [601, 602, 603]]);
  expect(await usageOf('ada')).toMatchObject({ commands: 603, refusals: { perSecond: 0 } });
});

test('a command is refused if too many connections wait for the rate', async () => {
  const { as, usageOf } = await open({ perSecond: 1 }, { settings: { 'shutdown-timeout': 0 } } as object);
  const clients = await Promise.all(Array.from({ length: 20 }, () => as('ada')));
  const refusal = new Promise((resolve) => clients.map((each) => each.command('GET', 'k').catch(resolve)));
  expect(String(await refusal)).toContain("OVERLIMIT the limit 'perSecond' of this tenant is 1, and the command would");
  expect((await usageOf('ada')).refusals.perSecond).toBeLessThanOrEqual(9);
});

test('the delayed writes of a client that has left do not go on', async () => {
  const { as, gateway } = await open({ perSecond: 50 });
  const [leaving, root] = [await as('ada'), await as('root')];
  leaving.pipeline(Array.from({ length: 20_000 }, () => ['INCR', 'n'])).catch(() => undefined);
  await until(async () => Number(await root.command('GET', '{ada}:n')) > 50);
  void leaving.close();
  await until(() => gateway.node.sessions.size === 1);
});

test('mistaken limits are refused by name', async () => {
  const tryWith = (limits: object) => () => keyPrefix(() => 'a:', { limits });
  expect(tryWith({ bytes: 256 })).toThrow("'bytes' must be a number from 4096 on");
  expect(tryWith({ bytes: '64mb' })).toThrow("'bytes' must be a number");
  expect(tryWith({ connections: NaN })).toThrow("'connections' must be a number");
  expect(tryWith({ script: 5 })).toThrow("did you mean 'scriptMs'");
  const { as } = await open(Promise.resolve({}) as TenantLimits);
  await expect((await as('ada')).command('SET', 'k', 1)).rejects.toThrow('is a promise');
});

test('in front of Redis, the limits that need a data node are refused, and the others hold', async () => {
  const redis = await RedisProcess.start();
  onTestFinished(() => redis.stop());
  const { as } = await open({ bytes: MIB, requestBytes: 100 }, { servers: [`127.0.0.1:${redis.port}`] } as object);
  const [ada, bob] = [await as('ada'), await as('bob')];
  await expect(ada.command('SET', 'k', 1)).rejects.toThrow(/^ERR the limit 'bytes' of this tenant needs data nodes/);
  await expect(ada.command('GET', 'k'.repeat(100))).rejects.toThrow("'requestBytes'");
  expect(await ada.command('GET', 'k')).toBe(null);
  expect(await bob.command('SET', 'k', 1)).toBe('OK');
});

test('usage is shown to the tenant, to the operator and in a bounded number of metrics', async () => {
  const { as, gateway } = await open({ bytes: MIB });
  const [ada, root] = [await as('ada'), await as('root')];
  await ada.pipeline(sets(3, 100));
  for (let i = 0; i < 100; i++) await (await as(`t${i}`)).command('SET', 'k', 1);
  const bytes = 3 * ((await ada.command('MEMORY', 'USAGE', 'k0')) as number);
  const [largest] = (await root.command('PROXY', 'TENANTS')) as unknown[];
  expect(String(largest instanceof Map ? [...largest] : largest)).toContain(`prefix,{ada}:,keys,3,bytes,${bytes},`);
  expect(await ada.command('INFO', 'tenant')).toMatch(`# Tenant\r\ntenant_keys:3\r\ntenant_bytes:${bytes}\r\n`);
  expect(await ada.command('INFO')).toMatch(/# Memory[^]*tenant_limit_bytes:1048576/);
  await expect(ada.command('PROXY', 'TENANTS')).rejects.toThrow('NOPERM');
  const samples = [...proxyMetrics(gateway.node).samples()];
  expect(samples).toContainEqual(['slotcache_proxy_tenant_bytes', bytes, { tenant: '{ada}:' }]);
  expect(samples).toContainEqual(['slotcache_proxy_tenants', 101, {}]);
  expect(samples.filter(([name]) => name.endsWith('tenant_bytes')).length).toBeLessThanOrEqual(60);
});

test('an operator removes one tenant, and its clients at all gateways', async () => {
  const { as, gateway, server } = await open({});
  await using other = await startGateway({ servers: [server.url], use: [keyPrefix(() => '{ada}:')] });
  const [ada, adam, root, elsewhere] = [await as('ada'), await as('adam'), await as('root'), await connect(other.url)];
  await ada.pipeline([...sets(3, 1), ['SELECT', '2'], ...sets(2, 1)]);
  await adam.command('SET', 'k', 1);
  await elsewhere.command('GET', 'k0');
  await other.tenants();
  await expect(root.command('PROXY', 'REMOVE-TENANT', '{ada')).rejects.toThrow('no tenant has the prefix "{ada"');
  expect(await root.command('PROXY', 'REMOVE-TENANT', '{ada}:')).toBe(5);
  expect([gateway.node.sessions.size, other.node.sessions.size]).toEqual([2, 0]);
  expect((await gateway.tenants()).map(({ prefix }) => prefix)).toEqual(['{adam}:']);
  expect(await root.command('KEYS', '*')).toEqual(['{adam}:k']);
});

test.for(FORMS)('a small tenant needs few calls of SCAN beside a large one: %s', async (form) => {
  const { as } = await open({}, { form });
  const [ada, bob] = [await as('ada'), await as('bob')];
  await bob.pipeline(sets(20_000, 1));
  await ada.pipeline(sets(3, 1));
  const pages: string[][] = [];
  let cursor = '0';
  do {
    const [next, keys] = (await ada.command('SCAN', cursor, 'COUNT', 100)) as [string, string[]];
    pages.push(keys);
    cursor = next;
  } while (cursor !== '0');
  expect(pages.flat().sort()).toEqual(['k0', 'k1', 'k2']);
  expect(pages.length).toBeLessThanOrEqual(4);
  expect(((await ada.command('KEYS', 'k[01]')) as string[]).sort()).toEqual(['k0', 'k1']);
});

test('an account cannot take the name of a user of the gateway', async () => {
  const { as, gateway } = await open({}, {
    login: ({ password }: { password: string }) => ({ user: password }),
  } as object);
  for (const name of ['default', 'root'])
    await new TextClient(gateway.port).ask(`AUTH ${name}`, 'ERR the login could not');
  expect(await (await as('anybody')).command('ACL', 'WHOAMI')).toBe('x');
});

test('a login has limits and an expiry, and an operator can close its clients', async () => {
  const login: GatewayOptions['login'] = ({ isValid, password, user }) =>
    isValid ? user : { user, limits: { requestBytes: 100 }, ...(password !== 'x' && { ttlMs: Number(password) }) };
  const time = new SteppedTime();
  const { as, gateway } = await open({}, { login } as object, time);
  const [ada, bob, root] = [await as('ada'), await as('bob'), await as('root')];
  await expect(ada.command('GET', 'k'.repeat(100))).rejects.toThrow("'requestBytes'");
  expect(await root.command('CLIENT', 'KILL', 'USER', 'ada')).toBe(1);
  await expect(bob.command('AUTH', 'bob', '-1')).rejects.toThrow('WRONGPASS this login has expired');
  await bob.pipeline([
    ['AUTH', 'bob', '100'],
    ['AUTH', 'bob', '60000'],
  ]);
  await time.pass(400);
  expect(await bob.command('AUTH', 'bob', '100')).toBe('OK');
  await time.pass(400);
  await until(() => gateway.node.sessions.size === 1);
});

test('a connection that logs in as another tenant hears nothing of the former one', async () => {
  const { as, gateway } = await open({});
  const ada = await as('ada');
  const pooled = new TextClient(gateway.port);
  await pooled.ask('HELLO 3 AUTH ada x', 'modules');
  const id = /:(\d+)/.exec(await pooled.ask('CLIENT ID', ':'))![1];
  await pooled.ask('CLIENT TRACKING ON BCAST', 'OK');
  await pooled.ask('SUBSCRIBE news', 'subscribe');
  await ada.pipeline([
    ['CLIENT', 'TRACKING', 'ON', 'REDIRECT', id],
    ['GET', 'secret'],
  ]);
  await pooled.ask('AUTH bob x', 'OK');
  expect(await ada.command('PUBLISH', 'news', 'secret')).toBe(0);
  // When this client has heard of the write, the gateway has passed on its invalidations.
  const witness = new TextClient(gateway.port);
  await witness.ask('HELLO 3 AUTH ada x; CLIENT TRACKING ON BCAST; PING', 'PONG');
  await ada.command('SET', 'secret', 1);
  await witness.until('secret');
  await ada.command('GET', 'secret');
  expect(await pooled.ask('PING', 'PONG')).not.toContain('secret');
});

test('readThrough stores for a user who may only read, and matches the names of the tenant', async () => {
  const use = [
    keyPrefix(({ user }) => `{${user}}:`),
    readThrough({ keys: /^profile/, load: (key, { prefix }) => key.slice(prefix!.length) }),
  ];
  const login = () => ({ user: 'ada', rules: ['~*', '+@read'] });
  const { as, server } = await open({}, { login, use } as object);
  const ada = await as('ada');
  expect(await ada.command('MGET', 'profile:1', 'other')).toEqual(['profile:1', null]);
  await expect(ada.command('DEL', 'profile:1')).rejects.toThrow('NOPERM');
  expect(await (await connect(server.url)).command('KEYS', '*')).toEqual(['{ada}:profile:1']);
});
