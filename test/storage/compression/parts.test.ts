/** Large collections and long strings at a node with default settings and a limit. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { Bytes, MIB } from '../../../src/base';
import { RdbLoader, SnapshotWalk, TransferFormat } from '../../../src/storage';
import { makeFolder } from '../../harness/folder';
import { JournaledNode, replayed } from '../../nodes/server/journaled';
import { fileOf } from '../rdb/rdb-files';
import { checkCounts, documentOf, noiseOf } from './values';

const LIMIT = { maxmemory: '2mb', save: '' };
const TEXT = Array.from({ length: 6000 }, (_, i) => documentOf(i))
  .join('')
  .slice(0, 3 * MIB);

function start(settings: Record<string, string> = {}) {
  const server = new JournaledNode(1, { ...LIMIT, ...settings });
  const { keyspace } = server.node;
  const client = server.client();
  const say = (line: string, ...more: string[]) => client.say(...line.split(' '), ...more);
  const pass = (ticks = 12) => {
    for (let i = 0; i < ticks; i++) {
      keyspace.setTime((server.nowMs += 1000));
      keyspace.compression.tick();
      keyspace.compression.run(() => false);
    }
  };
  return { server, keyspace, say, pass, values: keyspace.records.compressed };
}

const ALL_KEYS = ['k', ...Array.from({ length: 2000 }, (_, i) => `k${i}`)];
const KINDS: Record<string, (i: number) => [line: string, text: string]> = {
  'long strings': (i) => [`SET k${i}`, TEXT.slice(i, 40_000 + ((i * 77_777) % 300_000))],
  'a list': (i) => ['LPUSH k', documentOf(i)],
  'short lists': (i) => [`RPUSH k${i >> 2}`, documentOf(i)],
  'lists of a few nodes': (i) => [`RPUSH k${i >> 5}`, documentOf(i)],
  'a stream': (i) => [`XADD k 1-${i + 1} body`, documentOf(i)],
  'a hash': (i) => [`HSET k f${i}`, documentOf(i)],
  'hashes with long values': (i) => [`HSET k${i >> 1} f${i}`, documentOf(i)],
  'a set': (i) => ['SADD k', documentOf(i)],
  'a sorted set': (i) => [`ZADD k ${i % 7}`, documentOf(i)],
  'small JSON documents': (i) => [`JSON.SET k${i} $`, documentOf(i)],
  'a large JSON document': (i) => (i === 0 ? ['JSON.SET k $', '{}'] : [`JSON.SET k $.m${i}`, documentOf(i)]),
};

describe.each(Object.entries(KINDS))('%s', (_, kind) => {
  test('twice the limit fits, and fits again after a load and a replay', () => {
    const dir = makeFolder();
    const { keyspace, say, server } = start({ dir });
    const plain = start({ maxmemory: '0' });
    let bytes = 0;
    for (let i = 0; !say(...kind(i)).startsWith('-OOM'); i++) {
      plain.say(...kind(i));
      bytes += kind(i)[1].length;
    }
    expect(bytes).toBeGreaterThan(4 * MIB);
    checkCounts(keyspace);
    const digest = plain.say('DEBUG DIGEST');
    expect(say('DEBUG DIGEST')).toBe(digest);

    say('SAVE');
    const loaded = start();
    // A node that loads is busy, so it compresses only what it must.
    loaded.keyspace.compression.regime.lacksTime = true;
    const loader = new RdbLoader(loaded.keyspace, fileOf(readFileSync(join(dir, 'dump.rdb'))), {
      dividesValues: true,
      keepsExpired: true,
    });
    let peakBytes = 0;
    const grow = loaded.keyspace.arena.allocate.bind(loaded.keyspace.arena);
    loaded.keyspace.arena.allocate = (size) => {
      peakBytes = Math.max(peakBytes, loaded.keyspace.arena.usedBytes);
      return grow(size);
    };
    expect(loader.step(() => false)).toBe(true);
    expect(loaded.say('DEBUG DIGEST')).toBe(digest);
    expect(peakBytes).toBeLessThan(3 * MIB);
    const slackBytes = kind(1)[1].length * 3;
    expect(loaded.keyspace.eviction.usedBytes).toBeLessThan(2.04 * MIB + slackBytes);
    expect(replayed(server.taken(), 0, LIMIT).node.keyspace.eviction.usedBytes).toBeLessThan(2.04 * MIB + slackBytes);
  });

  test('it becomes plain when there is room, and leaves nothing behind', () => {
    const { keyspace, pass, say, values } = start({ 'value-compression': 'yes', maxmemory: '64mb' });
    for (let i = 0, bytes = 0; bytes < MIB; bytes += kind(i++)[1].length) say(...kind(i));
    const digest = say('DEBUG DIGEST');
    pass();
    expect(values.savedBytes).toBeGreaterThan(MIB / 2);
    say('CONFIG SET value-compression no');
    pass();
    expect([values.count, values.savedBytes, values.partSavedBytes, say('DEBUG DIGEST')]).toEqual([0, 0, 0, digest]);
    say('CONFIG SET value-compression yes');
    pass();
    expect(values.savedBytes).toBeGreaterThan(MIB / 2);
    say('DEL', ...ALL_KEYS);
    checkCounts(keyspace);
    expect([values.count, values.storedBytes]).toEqual([0, 0]);
  });

  test('a tenant is charged the plain size, and gets all back when its keys go', () => {
    const [plain, compressing] = ['no', 'yes'].map((mode) => {
      const { keyspace, pass, say, server } = start({ 'value-compression': mode, maxmemory: '64mb' });
      const quotas = server.node.ensureQuotas();
      quotas.tenants.count('k');
      quotas.run(() => false, true);
      const account = quotas.get('tenant k')!;
      for (let i = 0, bytes = 0; bytes < MIB; bytes += kind(i++)[1].length) say(...kind(i));
      pass();
      const { bytes } = account;
      say('SET kept 1');
      say('DEL', ...ALL_KEYS);
      keyspace.reclaim(() => false);
      return { bytes, leftBytes: account.bytes };
    });
    expect(compressing.leftBytes).toBe(plain.leftBytes);
    expect(compressing.bytes / plain.bytes).toBeGreaterThan(0.8);
    expect(compressing.bytes / plain.bytes).toBeLessThan(1.02);
  });
});

test('a queue with a backlog reads each node once, and compresses none at its ends', () => {
  const { keyspace, pass, say, values } = start({ 'value-compression': 'yes', maxmemory: '64mb' });
  for (let i = 0; i < 1000; i++) say('LPUSH k', documentOf(i));
  pass();
  const list = keyspace.types.open(keyspace.database(0), keyspace.database(0).peek(Bytes.of('k')));
  const { nodeCount } = list as unknown as { nodeCount: number };
  expect(values.partCount).toBe(nodeCount - 2);
  for (let i = 0; i < 1000; i++) {
    say('LPUSH k', documentOf(1000 + i));
    expect(say('RPOP k')).toContain(documentOf(i));
    if (i % 100 === 0) pass(1);
  }
  expect(values.decompressions).toBeLessThanOrEqual(nodeCount);
});

test('an LREM that changes all nodes does not make them plain together', () => {
  const { keyspace, pass, say } = start({ 'value-compression': 'yes', maxmemory: '64mb' });
  for (let i = 0; i < 3000; i++) say('RPUSH k', documentOf(i), 'done');
  pass();
  const { usedBytes } = keyspace.arena;
  keyspace.compression.afterCommand = () => {};
  expect([say('LREM k 1500 done'), say('LREM k -1500 done')]).toEqual([':1500\r\n', ':1500\r\n']);
  expect(keyspace.arena.usedBytes).toBeLessThan(1.2 * usedBytes);
  expect(say('LINDEX k 1234')).toContain(documentOf(1234));
});

test('a write after a much lower limit does not wait for all the work', () => {
  const { keyspace, say, values } = start({ maxmemory: '64mb' });
  for (let i = 0; i < 8000; i++) say(`HSET k f${i}`, documentOf(i));
  const makeRoom = keyspace.eviction.makeRoom.bind(keyspace.eviction);
  keyspace.eviction.makeRoom = (limitBytes, _, isForWrite) => makeRoom(limitBytes, () => true, isForWrite);
  say('CONFIG SET maxmemory 2mb');
  expect([say('SET other 1'), values.count < 500]).toEqual(['+OK\r\n', true]);
});

test('a hot field is read without decompression', () => {
  const { pass, say, values } = start({ 'value-compression': 'yes' });
  for (let i = 0; i < 1000; i++) say(`HSET k f${i}`, documentOf(i));
  pass();
  const { decompressions } = values;
  for (let i = 0; i < 1000; i++) say(`HGET k f${i % 5}`);
  expect(values.decompressions - decompressions).toBeLessThan(500);
});

test('a hash with a long value is small, and passes for a table from then on', () => {
  const { keyspace, say } = start({ maxmemory: '0', dir: makeFolder() });
  const encoding = (): string => say('OBJECT ENCODING k').split('\r\n')[1];
  say('HSET k a 1 b 2');
  expect(encoding()).toBe('listpack');
  say('HSET k agent', 'x'.repeat(100));
  expect([encoding(), keyspace.records.hasRoot(keyspace.database(0).peek(Bytes.of('k')))]).toEqual([
    'hashtable',
    false,
  ]);
  say('DEBUG RELOAD');
  say('HDEL k agent');
  say('COPY k other');
  say('RENAME other k');
  expect(encoding()).toBe('hashtable');
  say('HEXPIRE k 100 FIELDS 1 a');
  expect([encoding(), say('HMGET k a b')]).toEqual(['hashtable', '*2\r\n$1\r\n1\r\n$1\r\n2\r\n']);
});

describe('a string of many frames', () => {
  const startLong = () => start({ 'value-compression': 'yes', maxmemory: '64mb' });

  test('is compressed on another thread, and a change meanwhile is not lost', async () => {
    const { keyspace, pass, say, values } = startLong();
    const { long } = keyspace.compression.converter;
    long.usesThreads = true;
    say('SET k', TEXT);
    pass(10);
    expect([long.isAside, values.count]).toEqual([true, 0]);
    say('SETRANGE k 5 changed');
    await vi.waitUntil(() => (pass(1), values.count === 1), { interval: 1, timeout: 20_000 });
    expect(say('GET k') === `$${TEXT.length}\r\n${TEXT.slice(0, 5)}changed${TEXT.slice(12)}\r\n`).toBe(true);
  });

  test('is read in parts, also by a snapshot during which it changes', () => {
    const [snapshot, expected] = [startLong(), start({ maxmemory: '0' })].map(({ keyspace, pass, say }) => {
      say('SET k', TEXT);
      pass(10);
      for (const at of [0, 262_140, TEXT.length - 10])
        expect(say(`GETRANGE k ${at} ${at + 9}`)).toBe(`$10\r\n${TEXT.slice(at, at + 10)}\r\n`);
      const walk = new SnapshotWalk(keyspace, new TransferFormat(keyspace));
      while (walk.out.length < MIB) walk.run(() => true);
      for (const line of ['EXPIRE k 100', 'SETRANGE k 9 changed', 'APPEND k more']) say(line);
      pass(10);
      say('SET k', noiseOf(1));
      walk.run(() => false);
      checkCounts(keyspace);
      return walk.out.take();
    });
    expect(snapshot.equals(expected)).toBe(true);
  });

  test('is refused once the compressed ones fill the memory, however little time a write has', () => {
    const { keyspace, pass, say } = start({ maxmemory: '4mb' });
    const makeRoom = keyspace.eviction.makeRoom.bind(keyspace.eviction);
    keyspace.eviction.makeRoom = (limitBytes, _, isForWrite) => makeRoom(limitBytes, () => true, isForWrite);
    let count = 0;
    while (count < 50 && !say(`SET k${count}`, TEXT.slice(0, MIB)).startsWith('-OOM')) count++;
    pass();
    expect(count).toBeGreaterThan(8);
    expect(keyspace.eviction.usedBytes).toBeLessThan(4.6 * MIB);
  });

  test('is read once by BITOP, and a busy cache evicts nothing when it changes or is copied', () => {
    const { keyspace, pass, say, values } = start({ maxmemory: '4mb', 'maxmemory-policy': 'allkeys-lru' });
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
    keys.forEach((key, i) => say(`SETBIT ${key} ${8e6 - 1000 * i} 1`));
    pass();
    const { decompressions } = values;
    say('BITOP OR all', ...keys);
    expect([say('BITCOUNT all'), values.decompressions - decompressions <= 4 * keys.length + 1]).toEqual([
      ':20\r\n',
      true,
    ]);
    keyspace.compression.regime.lacksTime = true;
    pass();
    expect(keyspace.compression.regime.state).toBe('paused');
    for (const line of ['MULTI', ...keys.map((key) => `SETBIT ${key} 7 1`), 'EXEC']) say(line);
    expect(keyspace.eviction.usedBytes).toBeLessThan(6 * MIB);
    pass();
    for (const key of keys) say(`COPY ${key} ${key}:copy`);
    expect(say('DBSIZE')).toBe(':41\r\n');
  });

  test('that is changed all the time does not keep a full node from refusing writes', () => {
    const { keyspace, say } = start({ maxmemory: '1mb' });
    say('SET long', TEXT.slice(0, 600_000));
    // Each write has time for one step only.
    const makeRoom = keyspace.eviction.makeRoom.bind(keyspace.eviction);
    keyspace.eviction.makeRoom = (limitBytes, _, isForWrite) => makeRoom(limitBytes, () => true, isForWrite);
    let count = 0;
    while (count < 5000 && !say(`SET k${count}`, noiseOf(count)).startsWith('-OOM')) say(`SETBIT long ${count++} 1`);
    expect(keyspace.eviction.usedBytes).toBeLessThan(1.7 * MIB);
  });
});
