/**
 * INFO has the fields of Redis in the same order, and correct numbers.
 */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import packageJson from '../../../package.json' with { type: 'json' };
import { OracleStage, oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { command } from '../../compatibility/transcripts/session';
import { TestNode, textOf, type Say } from './nodes';

let server: TestNode;
let say: Say;

beforeEach(() => {
  server = new TestNode();
  say = server.client();
});

afterEach(() => server.node.stop());

const info = (words = ''): Promise<string> => textOf(say(`INFO ${words}`.trim()));

async function fields(words: string): Promise<Map<string, string>> {
  return new Map(
    (await info(words))
      .split('\r\n')
      .filter((line) => line.includes(':'))
      .map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1)]),
  );
}

const titles = (text: string): string[] => [...text.matchAll(/^# (\w+)\r$/gm)].map(([, title]) => title);
const names = (text: string): string[] => [...text.matchAll(/^(?:# )?\w+(?=[:\r])/gm)].map(([name]) => name);

test('INFO without arguments omits the long sections', async () => {
  const defaults = titles(await info());
  expect(defaults).toEqual(
    'Server Clients Memory Persistence Stats Replication CPU Hotkeys Modules Errorstats Cluster Keyspace Slotcache'.split(
      ' ',
    ),
  );
  expect(titles(await info('default'))).toEqual(defaults);
  const all = titles(await info('all'));
  expect(all.filter((title) => !defaults.includes(title))).toEqual(['Commandstats', 'Latencystats', 'Keysizes']);
  expect(titles(await info('everything'))).toEqual(all);
  expect(titles(await info('default COMMANDSTATS nosuch'))).toContain('Commandstats');
});

test('sections have a fixed order, and appear once', async () => {
  expect(titles(await info('keyspace cpu server cpu'))).toEqual(['Server', 'CPU', 'Keyspace']);
});

test('every line is a title, a field or empty', async () => {
  const lines = (await info('everything')).split('\r\n');
  expect(lines.filter((line) => !/^(# \w+|[\w|.-]+:.*|)$/.test(line))).toEqual([]);
});

test('the version of Redis is a setting, ours is that of the package', async () => {
  expect((await fields('server')).get('redis_version')).toMatch(/^8\.6\.\d+$/);
  expect((await fields('slotcache')).get('slotcache_version')).toBe(VERSION);
  expect(VERSION).toBe(packageJson.version);
  await say('CONFIG SET redis-version 7.0.11');
  expect((await fields('server')).get('redis_version')).toBe('7.0.11');
});

test('time passes', async () => {
  server.nowMs += 3 * 86_400_000 + 5000;
  const section = await fields('server');
  expect(section.get('uptime_in_seconds')).toBe(String(3 * 86_400 + 5));
  expect(section.get('uptime_in_days')).toBe('3');
  expect(section.get('server_time_usec')).toBe(`${server.nowMs}000`);
});

test('commands, errors and keys are counted', async () => {
  await say('SET a 1');
  await say('GET a');
  await say('GET b');
  await expect(say('GET')).rejects.toThrow('wrong number');
  await expect(say('INCRBY a x')).rejects.toThrow('not an integer');
  await expect(say('nosuch')).rejects.toThrow('unknown command');
  await say('CLIENT SETNAME me');
  const commands = await fields('commandstats');
  expect(commands.get('cmdstat_get')).toMatch(
    /^calls=2,usec=\d+,usec_per_call=\d+\.\d\d,rejected_calls=1,failed_calls=0$/,
  );
  expect(commands.get('cmdstat_incrby')).toMatch(/^calls=1,.*rejected_calls=0,failed_calls=1$/);
  expect(commands.get('cmdstat_client|setname')).toMatch(/^calls=1,/);
  expect(commands.has('cmdstat_ping')).toBe(false);
  expect((await fields('errorstats')).get('errorstat_ERR')).toBe('count=3');
  const stats = await fields('stats');
  expect(stats.get('total_error_replies')).toBe('3');
  expect(stats.get('keyspace_hits')).toBe('1');
  expect(stats.get('keyspace_misses')).toBe('1');
  expect(stats.get('total_connections_received')).toBe('1');
  expect((await fields('persistence')).get('rdb_changes_since_last_save')).toBe('1');
});

test('CONFIG RESETSTAT resets the counters, and keeps the data', async () => {
  await say('SET a 1 PX 1');
  await say('SET b 1');
  server.nowMs += 10;
  await say('GET a');
  expect((await fields('stats')).get('expired_keys')).toBe('1');
  await say('CONFIG RESETSTAT');
  const stats = await fields('stats');
  for (const name of ['expired_keys', 'keyspace_misses', 'total_error_replies', 'total_connections_received']) {
    expect(stats.get(name), name).toBe('0');
  }
  expect([...(await fields('commandstats')).keys()].sort()).toEqual(['cmdstat_config|resetstat', 'cmdstat_info']);
  expect((await fields('keyspace')).get('db0')).toBe('keys=1,expires=0,avg_ttl=0');
});

test('subscribers, watchers and evicted scripts are counted', async () => {
  await server.client()('SUBSCRIBE news');
  await server.client()('WATCH a b');
  const clients = async (): Promise<object> => Object.fromEntries(await fields('clients'));
  expect(await clients()).toMatchObject({ pubsub_clients: '1', watching_clients: '1', total_watched_keys: '2' });
  await say('SET a 1');
  await Promise.all(Array.from({ length: 502 }, (_, i) => say(`EVAL return(${i}) 0`)));
  expect(Object.fromEntries(await fields('stats'))).toMatchObject({ evicted_scripts: '2', expired_subkeys: '0' });
  await say('CONFIG RESETSTAT');
  expect((await fields('stats')).get('evicted_scripts')).toBe('0');
  await say('CLIENT PAUSE 60000 WRITE');
  expect(await clients()).toMatchObject({
    watching_clients: '0',
    paused_actions: 'write',
    paused_timeout_milliseconds: '60000',
  });
});

test('INFO and HELLO name the availability zone', async () => {
  expect(await say('HELLO')).not.toContain('availability_zone');
  await say('CONFIG SET availability-zone east');
  expect((await fields('server')).get('availability_zone')).toBe('east');
  expect(((await say('HELLO')) as unknown[]).slice(-2)).toEqual(['availability_zone', 'east']);
});

test('memory is the sum of arena and heap', async () => {
  const before = await fields('memory');
  expect(before.get('used_memory_human')).toMatch(/^[\d.]+[BKM]$/);
  await say(`SET a ${'x'.repeat(1_000_000)}`);
  const after = await fields('memory');
  const dataset = Number(after.get('used_memory_dataset'));
  expect(dataset - Number(before.get('used_memory_dataset'))).toBeGreaterThan(1_000_000);
  expect(Number(after.get('used_memory'))).toBe(dataset + Number(after.get('used_memory_overhead')));
  expect(Number(after.get('mem_fragmentation_ratio'))).toBeLessThan(100);
  await say('DEL a');
  const last = await fields('memory');
  expect(Number(last.get('used_memory_peak'))).toBeGreaterThan(Number(last.get('used_memory')) + 900_000);
  expect((await fields('slotcache')).get('slotcache_arena_used_bytes')).toBe(last.get('used_memory_dataset'));
});

describe.skipIf(oracleVersion === null)('compared with a real redis-server', () => {
  const oracle = new OracleStage(2);
  let theirs: string[];

  beforeAll(async () => {
    const session = await oracle.open();
    theirs = names(JSON.parse(await session.send(command('INFO', 'default'))) as string);
    await session.close();
  });

  afterAll(() => oracle.close());

  test('no field is missing, and the order is the same', async () => {
    const ours = names(await info());
    expect(theirs.length).toBeGreaterThan(150);
    expect(theirs.filter((name) => !ours.includes(name))).toEqual([]);
    const common = theirs.filter((name) => ours.includes(name));
    expect(ours.filter((name) => theirs.includes(name))).toEqual(common);
  });
});
