/**
 * Tests INFO of the proxy: fields that Redis has too have Redis' names and order, and the proxy's own ones follow.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ServerTotals } from '../../../src/nodes/proxy/reports/server-totals';
import { parseInfo } from '../../../src/parts/metrics';
import type { Client } from '../../../src/net';
import { keysByGroup, settle, TestCluster } from './cluster';

const [ONE, TWO] = keysByGroup();

let cluster: TestCluster;
let client: Client;

beforeEach(async () => {
  cluster = new TestCluster();
  client = await cluster.client();
});

afterEach(() => cluster.stop());

const info = async (...sections: string[]): Promise<string> => String(await client.command('INFO', ...sections));
const names = (text: string): string[] => [...text.matchAll(/^(?:# )?\w+(?=[:\r])/gm)].map(([name]) => name);

test('fields that a data node has too are in the same order', async () => {
  const server = cluster.servers[0].node.connectInMemory();
  const answer = new Promise<string>((resolve) => {
    server.attach({
      received: (buffer, start, end) => resolve(Buffer.from(buffer.subarray(start, end)).toString()),
      closed: () => resolve(''),
    });
  });
  server.connection.write(Buffer.from('INFO\r\n'));
  const theirs = names(await answer);
  const ours = names(await info());
  const common = ours.filter((name) => theirs.includes(name));
  expect(common).toEqual(theirs.filter((name) => ours.includes(name)));
  expect(ours.filter((name) => !theirs.includes(name) && !name.startsWith('slotcache_'))).toEqual([]);
  expect(common.length).toBeGreaterThan(50);
  server.connection.end();
});

test('clients see a master without replicas', async () => {
  expect(await info('replication')).toBe('# Replication\r\nrole:master\r\nconnected_slaves:0\r\n');
});

test('the section Keyspace has the sums over all groups, and servers are not asked for the sections about the proxy', async () => {
  for (const key of [ONE, TWO]) await client.command('SET', key, 'x', 'PX', 60_000);
  await client.command('SET', `${ONE}:forever{${ONE}}`, 'x');
  await client.command('SELECT', 3);
  await client.command('SET', ONE, 'x');
  const sent = (): number => [...cluster.proxy.backends.all].reduce((sum, { commands }) => sum + commands, 0);
  const before = sent();
  for (const section of ['server', 'Clients', 'slotcache', 'nonsense']) await info(section);
  expect(sent()).toBe(before);
  const text = await info('KEYSPACE');
  expect(sent()).toBe(before + 3);
  expect(text).toMatch(/^# Keyspace\r\ndb0:keys=3,expires=2,avg_ttl=\d+\r\ndb3:keys=1,expires=0,avg_ttl=0\r\n$/);
  expect(Number(/avg_ttl=(\d+)/.exec(text)![1])).toBeGreaterThan(30_000);
  for (const other of [await info(), await (await cluster.client(3)).command('INFO', 'keyspace')]) {
    expect(other).toContain('# Keyspace\r\ndb0:keys=3,expires=2,avg_ttl=');
  }
});

test('a group that does not answer is named, at once if its server is known to be down', async () => {
  await client.command('MSET', ONE, 'x', TWO, 'x');
  cluster.ownerOf(ONE).isHeld = true;
  const answers = Promise.all([info('keyspace'), client.command('PING')]);
  expect(await answers).toEqual([
    '# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\nslotcache_missing_groups:1\r\n',
    'PONG',
  ]);
  cluster.ownerOf(ONE).release();
  expect(await client.command('GET', ONE)).toBe('x');
  expect(await info('keyspace')).toBe('# Keyspace\r\ndb0:keys=2,expires=0,avg_ttl=0\r\n');

  cluster.ownerOf(ONE).isUp = false;
  cluster.ownerOf(ONE).breakLinks();
  await client.command('GET', ONE).catch(() => undefined);
  expect(await info('keyspace')).toContain('keys=1,expires=0,avg_ttl=0\r\nslotcache_missing_groups:1\r\n');
});

test('memory, policy and hits are those of all groups, and stay while one is down', async () => {
  for (const { node } of cluster.servers) node.settings.assign({ maxmemory: '1gb', 'maxmemory-policy': 'noeviction' });
  cluster.ownerOf(TWO).node.settings.assign({ 'maxmemory-policy': 'volatile-lru' });
  await client.command('MSET', ONE, 'x', TWO, 'x');
  await client.command('MGET', ONE, TWO, 'none');
  const expected = {
    maxmemory_human: '3.00G',
    maxmemory_policy: 'volatile-lru',
    keyspace_hits: '2',
    keyspace_misses: '1',
    rdb_last_bgsave_status: 'ok',
    rdb_current_bgsave_time_sec: '-1',
  };
  expect(Object.fromEntries(parseInfo(await info()))).toMatchObject(expected);
  cluster.ownerOf(TWO).isUp = false;
  cluster.ownerOf(TWO).breakLinks();
  await client.command('GET', TWO).catch(() => undefined);
  const fields = Object.fromEntries(parseInfo(await info('memory', 'stats', 'persistence')));
  expect(fields).toMatchObject({ ...expected, slotcache_missing_groups: '2' });
  expect(await info('all')).not.toMatch(/NaN|undefined/);
});

test('CONFIG RESETSTAT lets the hits begin again, but not at the servers', async () => {
  await client.command('MGET', ONE, TWO);
  await client.command('CONFIG', 'RESETSTAT');
  await client.command('GET', ONE);
  expect(await info('stats')).toContain('keyspace_misses:1\r\n');
  expect(cluster.ownerOf(ONE).node.statistics.keyspaceMisses).toBe(2);
});

test('the calls and errors of other workers are added', async () => {
  await client.command('GET', ONE);
  await client.command('NONSENSE').catch(() => undefined);
  const { workers } = cluster.proxy;
  workers.channel = {
    number: 1,
    join: async () => {},
    askOthers: (question, done) => done?.([workers.answer(question)]),
  };
  expect(await info('all')).toMatch(/connected_clients:2\r.*cmdstat_get:calls=2,usec=.*errorstat_ERR:count=2\r/s);
});

test('CLIENT INFO ends with the last field of Redis, and CLIENT LIST has more', async () => {
  expect(await client.command('CLIENT', 'INFO')).toMatch(/ lib-ver=\n$/);
  expect(await client.command('CLIENT', 'LIST')).toMatch(/ lib-ver= owed=0\n$/);
});

test('a client that leaves before the servers answer harms nobody', async () => {
  await client.command('MSET', ONE, 'x', TWO, 'x');
  cluster.ownerOf(ONE).isHeld = true;
  const other = cluster.raw();
  other.send('INFO\r\nINFO keyspace\r\n');
  await settle();
  other.hangUp();
  await settle();
  cluster.ownerOf(ONE).release();
  expect(await client.command('MGET', ONE, TWO)).toEqual(['x', 'x']);
  expect(cluster.proxy.sessions.size).toBe(1);
});

test('it counts its clients, their commands and its own errors', async () => {
  await client.command('SET', ONE, 'x');
  await client.command('GET', TWO);
  await expect(client.command('GET')).rejects.toThrow('wrong number');
  await expect(client.command('MSETNX', ONE, 1, TWO, 2)).rejects.toThrow('CROSSSLOT');
  const text = await info('everything');
  expect(text).toContain('connected_clients:1\r\n');
  expect(text).toContain('total_error_replies:2\r\n');
  expect(text).toContain('# Errorstats\r\nerrorstat_CROSSSLOT:count=1\r\nerrorstat_ERR:count=1\r\n');
  expect(text).toMatch(/cmdstat_get:calls=1,usec=\d+,usec_per_call=\d+\.\d\d,rejected_calls=\d,failed_calls=0\r\n/);
  expect(text).toMatch(/slotcache_backend0:server=test:700\d,resp=2,state=open,/);
  expect(await client.command('CONFIG', 'RESETSTAT')).toBe('OK');
  expect(await info('stats')).toContain('total_error_replies:0\r\n');
});

test('HELP and COMMAND list only what the proxy accepts', async () => {
  const help = ((await client.command('CLIENT', 'HELP')) as string[]).join('\n');
  expect(help).toContain('SETNAME connection-name');
  expect(String(await client.command('SCRIPT', 'HELP'))).not.toContain('DEBUG');
  const listed = (await client.command('COMMAND', 'LIST')) as string[];
  expect(listed).toContain('client|setname');
  expect(listed).not.toContain('script|debug');
  expect(listed).not.toContain('shutdown');
});

test('estimates of the hit ratio count by the reads of their groups, and are left out if a busy group has none', () => {
  const totals = new ServerTotals();
  const stats = (hits: number) => `# Stats\r\nkeyspace_hits:${hits}\r\nkeyspace_misses:0\r\n`;
  totals.take(1, `${stats(300)}slotcache_hit_ratio_at_2x:0.9\r\nslotcache_hit_ratio_at_4x:0.95\r\n`);
  totals.take(2, `${stats(100)}slotcache_hit_ratio_at_2x:0.5\r\n`);
  totals.take(3, stats(0));
  expect(totals.fieldsOf('stats', [1, 2, 3])).toEqual({
    keyspace_hits: 400,
    keyspace_misses: 0,
    slotcache_hit_ratio_at_2x: '0.8000',
  });
});

test('subscribers and watchers are the clients of the proxy', async () => {
  for (const name of ['SUBSCRIBE', 'SUBSCRIBE', 'WATCH']) await (await cluster.client()).command(name, ONE);
  expect(await info('clients')).toContain('pubsub_clients:2\r\nwatching_clients:1\r\n');
});

test('the section Keysizes has the sums over all groups, also if these must count their keys first', async () => {
  await client.command('MSET', ...Array.from({ length: 4000 }, (_, i) => [`k${i}`, 'abc']).flat());
  await client.command('MSET', ONE, 'x'.repeat(1024), TWO, 'x'.repeat(512));
  await client.command('HSET', `h{${ONE}}`, 'a', 'b');
  await client.command('RPUSH', `l{${TWO}}`, 'a', 'b');
  for (const text of await Promise.all([info('keysizes'), info('keysizes')])) {
    expect(text.match(/^db.*/gm)).toEqual([
      'db0_distrib_strings_sizes:2=4000,512=1,1K=1',
      'db0_distrib_lists_items:2=1',
      'db0_distrib_hashes_items:1=1',
    ]);
  }
});

test('the errors of commands that the proxy answers itself are counted by kind, once each', async () => {
  await client.pipeline([
    ['AUTH', 'nobody', 'wrong'],
    ['SELECT', 99],
    ['SCAN', 'x'],
  ]);
  expect(await info('errorstats')).toContain('errorstat_ERR:count=2\r\nerrorstat_WRONGPASS:count=1\r\n');
});
