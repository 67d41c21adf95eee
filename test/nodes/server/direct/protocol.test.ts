/**
 * What data nodes answer to clients of Redis Cluster while nothing changes.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../../../../src/public/testing';
import { connect } from './cluster';

let cluster: TestCluster;
const at = (name: Parameters<TestCluster['node']>[0], ...login: string[]) => connect(cluster.node(name), ...login);
const movedTo = (slot: number, group: number) => `-MOVED ${slot} 127.0.0.1:${cluster.node(group).port}`;
const CROSS_SLOTS = "-CROSSSLOT Keys in request don't hash to the same slot";

beforeAll(async () => {
  cluster = await startCluster({
    clusterClients: true,
    databases: { 2: 'whole' },
    settings: { 'down-after-ms': 30_000 },
    proxySettings: { 'local-cache': 'strict', 'hot-key-rate': 1 },
  });
});
afterAll(() => cluster.stop());

test('each node describes the same cluster', async () => {
  const nodes = [1, '1 replica', 2, '2 replica'] as const;
  const clients = await Promise.all(nodes.map((name) => at(name)));
  const ids = await Promise.all(clients.map(({ ask }) => ask('CLUSTER MYID').then(String)));
  const [a, b, c, d] = nodes.map((name, i) => ['127.0.0.1', cluster.node(name).port, ids[i], new Map()]);
  for (const [i, { ask }] of clients.entries()) {
    expect(await ask('CLUSTER SLOTS')).toEqual([
      [0, 8191, a, b],
      [8192, 16383, c, d],
    ]);
    expect(await ask('CLUSTER NODES')).toMatch(new RegExp(`^${ids[i]} \\S+ myself,`, 'm'));
    expect(await ask(`CLUSTER REPLICAS ${ids[2]}`)).toEqual([expect.stringMatching(`^${ids[3]} .*slave ${ids[2]} `)]);
    expect(((await ask('CLUSTER SHARDS')) as Map<string, unknown>[]).map((shard) => shard.get('slots'))).toEqual([
      [0, 8191],
      [8192, 16383],
    ]);
    expect(await ask('CLUSTER INFO')).toMatch(/state:ok.*assigned:16384.*known_nodes:4.*size:2/s);
    expect(await ask('INFO')).toMatch(/redis_mode:cluster.*cluster_enabled:1/s);
  }
});

test('a master runs what is in one of its slots', async () => {
  const { ask } = await at(1);
  const dialogue = [
    ['CLUSTER KEYSLOT 123456789', 0x31c3],
    ['CLUSTER KEYSLOT x{bar}{foo}', 5061],
    ['MSET bar 1 {bar}2 2', 'OK'],
    ['CLUSTER COUNTKEYSINSLOT 5061', 2],
    ['CLUSTER COUNTKEYSINSLOT 5060', 0],
    ['CLUSTER COUNTKEYSINSLOT 16384', '-ERR Invalid slot'],
    ['CLUSTER GETKEYSINSLOT 5061 1', [expect.stringContaining('bar')]],
    ['CLUSTER GETKEYSINSLOT 5061 -1', '-ERR Invalid slot or number of keys'],
    ['GET foo', movedTo(12182, 2)],
    ['EVAL return 1 foo', movedTo(12182, 2)],
    ['EVAL return 5 foo', expect.stringMatching(/^-ERR Number of keys/)],
    ['SPUBLISH foo x', movedTo(12182, 2)],
    ['SSUBSCRIBE foo', movedTo(12182, 2)],
    ['MGET bar b', CROSS_SLOTS],
    ['SORT {bar}list BY weight:*', CROSS_SLOTS],
    ['SORT {bar}list BY {bar}:*', []],
    ['SWAPDB 0 1', expect.stringContaining('send it to a proxy')],
    ['CLUSTER FAILOVER FORCE', expect.stringContaining("'slotcache groups switch'")],
    ['cluster setslot 1 stable', expect.stringContaining("'slotcache slots move'")],
    ['CLUSTER NONSENSE', expect.stringContaining('unknown subcommand')],
    ['MULTI', 'OK'],
    ['INCR bar', 'QUEUED'],
    ['INCR b', 'QUEUED'],
    ['EXEC', CROSS_SLOTS],
    ['MULTI', 'OK'],
    ['INCR foo', movedTo(12182, 2)],
    ['EXEC', expect.stringMatching(/^-EXECABORT/)],
  ] as const;
  for (const [line, reply] of dialogue) expect(await ask(line), line).toEqual(reply);
  const proxy = await at('proxy');
  expect(await proxy.ask('MGET bar missing {bar}2')).toEqual(['1', null, '2']);
  expect(await proxy.ask('SORT {bar}list BY {bar}:*')).toEqual([]);
  expect(await proxy.ask('CLUSTER SLOTS')).toBe('-ERR This instance has cluster support disabled');
});

test('a replica reads only after READONLY', async () => {
  await (await at('proxy')).ask('SET foo 7');
  await cluster.settled();
  const { ask } = await at('2 replica');
  const moved = movedTo(12182, 2);
  const lines = 'GET foo,READONLY,GET foo,INCR foo,EVAL return 1 foo,GET bar,MULTI,GET foo,EXEC,READWRITE,GET foo';
  expect(await Promise.all(lines.split(',').map(ask))).toEqual([
    moved,
    'OK',
    '7',
    moved,
    null,
    movedTo(5061, 1),
    'OK',
    'QUEUED',
    ['7'],
    'OK',
    moved,
  ]);
  expect(await ask('INFO slotcache')).toContain('slotcache_direct_commands:4\r\n');
  expect(await ask("EVAL return(redis.call('GET','foo')) 0")).toContain('non local key');
});

test('a whole database has all slots in one group', async () => {
  const group = cluster.groupOf('', { database: 2 });
  const [home, other] = [await at(group), await at(3 - group)];
  for (const { ask } of [home, other]) await ask('SELECT 2');
  expect(await home.ask('MSET foo 1 bar 2')).toBe('OK');
  expect([await other.ask('GET foo'), await other.ask('GET bar')]).toEqual([
    movedTo(12182, group),
    movedTo(5061, group),
  ]);
  expect(await other.ask('CLUSTER SLOTS')).toEqual([
    [0, 16383, expect.arrayContaining([cluster.node(group).port]), expect.anything()],
  ]);
});

test.each([
  ['', ['proxy', 1, '1 replica', 2, '2 replica']],
  ['S', ['proxy', 2, '2 replica']],
] as const)('%sPUBLISH anywhere reaches each subscriber once', async (letter, names) => {
  const subscribers = await Promise.all(names.map((name) => at(name)));
  for (const { subscribe } of subscribers) await subscribe(`${letter}SUBSCRIBE`, 'foo');
  const expected = [];
  for (const [i, name] of [...names, ...names].entries()) {
    await (await at(name)).ask(`${letter}PUBLISH foo ${i}`);
    expected.push(`${letter.toLowerCase()}message foo ${i}`);
    for (const { pushes } of subscribers) await expect.poll(() => pushes, { interval: 5 }).toEqual(expected);
  }
});

test('the strict local cache of a proxy sees direct writes', async () => {
  const [direct, proxy] = [await at(1), await at('proxy')];
  for (let i = 0; !/local_cache_hits:\d{4}/.test(String(await proxy.ask('INFO all'))); i++) {
    await direct.ask(`SET {bar}hot ${i}`);
    const values = await Promise.all(Array.from({ length: 200 }, () => proxy.ask('GET {bar}hot')));
    expect(new Set(values)).toEqual(new Set([String(i)]));
  }
});

test('a user of the cluster has its rights, but cannot administer a node', async () => {
  await cluster.control('USER', 'SET', 'app', 'on', '>secret', '~{bar}*', '&*', '+@all');
  await expect(at('2 replica', 'app', 'wrong')).rejects.toThrow('WRONGPASS');
  const { ask } = await at(1, 'app', 'secret');
  expect(await ask('SET {bar}own 1')).toBe('OK');
  expect(await ask('CONFIG GET appendonly')).toEqual(new Map([['appendonly', 'yes']]));
  const refused =
    'GET bar,CONFIG GET *,CONFIG GET MasterAuth,CONFIG GET client-password,CONFIG SET hz 5,SHUTDOWN,SYNC,REPLICAOF NO ONE,' +
    'ACL SETUSER x,SLOTCACHE ROUTED 999,SLOTCACHE EXPECT a 1 b,SLOTCACHE VIEW,SLOTCACHE MESSAGE channel all a b';
  for (const line of refused.split(',')) expect(await ask(line), line).toMatch(/^-NOPERM/);
  await cluster.control('USER', 'SET', 'app', '-set');
  expect(await ask('SET {bar}own 2')).toMatch(/^-NOPERM/);
  await cluster.control('USER', 'DELETE', 'app');
  expect(await ask('PING')).toMatch(/closed/);
});

test('slot rules are refused with the remedy', async () => {
  await expect(cluster.control('SLOTS', 'SET-RULES', 'q:*:', 'FORCE')).rejects.toThrow('give the keys a hash tag');
});

test('a cluster without the setting keeps its hash', async () => {
  await using plain = await startCluster({ configs: 1, groups: 1, replicas: 0 });
  await expect(plain.control('SLOTS', 'SET-RULES', 'redis-cluster', 'FORCE')).rejects.toThrow(
    'when a cluster is created',
  );
  expect(await (await connect(plain.node(1))).ask('CLUSTER SLOTS')).toBe(
    '-ERR This instance has cluster support disabled',
  );
  expect(() => plain.seeds()).toThrow('clusterClients');
});
