/** When a node with the default, `value-compression auto`, compresses. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { Bytes, MIB } from '../../../src/base';
import { CompressionDriver, compressionFields } from '../../../src/nodes/server/memory/compression';
import { infoField } from '../../../src/parts/metrics';
import type { ReplicaFeed } from '../../../src/parts/replication';
import { RdbLoader } from '../../../src/storage';
import { makeFolder } from '../../harness/folder';
import { JournaledNode, replayed } from '../../nodes/server/journaled';
import { fileOf } from '../rdb/rdb-files';
import { checkCounts, documentOf, noiseOf } from './values';

/** So many documents fill the limit if they are plain. */
const FULL = 1600;
const LIMIT = { maxmemory: '1mb', save: '' };
const CACHE = { 'maxmemory-policy': 'allkeys-lru' };

function start(settings: Record<string, string> = {}) {
  const server = new JournaledNode(1, { ...LIMIT, ...settings });
  const { node } = server;
  const { compression, eviction, records } = node.keyspace;
  const driver = new CompressionDriver(node);
  const client = server.client();
  const say = (line: string, ...more: string[]) => client.say(...line.split(' '), ...more);
  let busyMs = 0;
  node.busyMsAt = () => busyMs;
  return {
    server,
    node,
    eviction,
    say,
    values: records.compressed,
    /** Returns how many were stored before the first refusal. */
    fill(this: void, count: number, valueOf: (i: number) => string = documentOf, prefix = 'k') {
      for (let i = 0; i < count; i++) if (say(`SET ${prefix}${i}`, valueOf(i)) !== '+OK\r\n') return i;
      return count;
    },
    pass(this: void, seconds = 3, busyShare = 0) {
      for (let i = 0; i < seconds; i++) {
        node.keyspace.setTime((server.nowMs += 1000));
        busyMs += 1000 * busyShare;
        driver.tick(server.nowMs);
        compression.tick();
        compression.run(() => false);
        checkCounts(node.keyspace);
      }
    },
  };
}

test('it works only while the data near the limit', () => {
  const { fill, node, pass, say, values } = start();
  fill(0.6 * FULL);
  pass();
  expect(node.keyspace.compression.isActive).toBe(false);
  fill(0.85 * FULL);
  pass();
  expect(values.count).toBe(0.85 * FULL);
  say('CONFIG SET maxmemory 4mb');
  pass();
  expect([values.count, node.keyspace.compression.isActive]).toEqual([0, false]);
});

test('without a limit, or with `no`, nothing is compressed', () => {
  for (const settings of [{ maxmemory: '0' }, { 'value-compression': 'no' }] as Record<string, string>[]) {
    const { fill, pass, values } = start(settings);
    fill(2 * FULL);
    pass();
    expect(values.count).toBe(0);
  }
});

test.each([0, 1])('a store refuses a write only when its values are compressed; busy share %d', (busyShare) => {
  const { fill, pass, values } = start();
  pass(3, busyShare);
  const stored = fill(10 * FULL);
  expect(stored).toBeGreaterThan(3 * FULL);
  expect(values.count).toBeGreaterThan(0.99 * stored);
});

test('as many random values fit as without it', () => {
  const [auto, no] = ['auto', 'no'].map((mode) => start({ 'value-compression': mode }).fill(2 * FULL, noiseOf));
  expect(auto).toBe(no);
});

test('random bytes in one database do not hide the documents in the next', () => {
  const { fill, say } = start();
  fill(1500, (i) => noiseOf(i, 100));
  say('SELECT 1');
  expect(fill(2 * FULL)).toBe(2 * FULL);
});

test('after many random values it ignores writes for a while, but not so that it refuses a document', () => {
  const { fill, node, pass } = start();
  for (let i = 0; i < 3; i++) {
    fill(0.8 * FULL, noiseOf);
    pass(1);
  }
  expect(node.keyspace.compression.isListening).toBe(false);
  expect(fill(2 * FULL)).toBe(2 * FULL);
});

test('a busy cache evicts, and compresses when it has time again', () => {
  const { eviction, fill, pass, values } = start(CACHE);
  pass(3, 1);
  fill(2 * FULL);
  pass(3, 1);
  expect([values.count, eviction.evictedKeys > 0.9 * FULL]).toEqual([0, true]);
  pass();
  const { evictedKeys } = eviction;
  fill(FULL, documentOf, 'new');
  expect(eviction.evictedKeys).toBe(evictedKeys);
});

test('a busy cache compresses the keys of a restore', () => {
  const { eviction, fill, pass, say } = start(CACHE);
  fill(1);
  const payload = say('DUMP k0').replace(/^.*\r\n|\r\n$/g, '');
  pass(3, 1);
  say('RESTORE first 0', payload);
  fill(2 * FULL);
  expect(eviction.evictedKeys).toBe(0);
});

test('a journal fits although it has no note of the compression', () => {
  const { fill, server } = start();
  fill(3 * FULL);
  const { memory } = replayed(server.taken(), 0, LIMIT).node;
  expect(memory.usedBytes()).toBeLessThan(1.02 * MIB);
  expect(memory.plainBytes).toBeGreaterThan(2.5 * MIB);
});

/** Fills a store to its last byte with documents whose kind changes. Another order of those gives other dictionaries. */
function startFull() {
  const dir = makeFolder();
  const full = start({ dir });
  const valueOf = (i: number): string => documentOf(i, 1 + (i >> 11));
  const keys = full.fill(10 * FULL, valueOf);
  full.say('SAVE');
  return { ...full, keys, file: fileOf(readFileSync(join(dir, 'dump.rdb'))) };
}

test('a full node fits again after a load, although its data take more then', () => {
  const { eviction: before, file, keys } = startFull();
  const { eviction, node, pass, say } = start(CACHE);
  const loader = new RdbLoader(node.keyspace, file, { keepsExpired: false });
  while (!loader.step(() => false));
  expect(eviction.takenBytes).toBeGreaterThan(before.takenBytes);
  for (let i = 0; i < 3; i++) {
    node.memory.makeRoom(() => false);
    pass(1);
    expect(eviction.usedBytes).toBeLessThanOrEqual(MIB);
  }
  expect(say('DBSIZE')).toBe(`:${keys}\r\n`);
});

test('restored keys may use the reserve, and a deletion then makes room for a write', () => {
  const { eviction, fill, pass, say } = startFull();
  const payload = say('DUMP k0').replace(/^.*\r\n|\r\n$/g, '');
  expect(eviction.takenBytes).toBeLessThan(0.95 * MIB);
  for (let i = 3000; i < 3010; i++) say(`DEL k${i}`);
  let restored = 0;
  while (say(`RESTORE r${restored} 0`, payload) === '+OK\r\n') restored++;
  expect(eviction.takenBytes / MIB).toBeCloseTo(1, 2);
  for (let i = 0; i < 100; i++) say(`DEL k${i}`);
  pass(6);
  expect(fill(20, documentOf, 'new')).toBe(20);
  for (let i = 0; i < restored; i++) say(`DEL r${i}`);
  for (let i = 100; i < 3000; i++) say(`DEL k${i}`);
  pass(1);
  fill(10 * FULL, documentOf, 'more');
  expect(eviction.takenBytes).toBeLessThan(0.95 * MIB);
});

test('a limit that is lowered to the used memory evicts nothing for the reserve', () => {
  const { eviction, fill, node, say } = start({ ...CACHE, maxmemory: '8mb', 'value-compression': 'yes' });
  fill(5 * FULL);
  node.keyspace.compression.catchUp(0);
  say(`CONFIG SET maxmemory ${eviction.usedBytes + 1000}`);
  node.memory.makeRoom(() => false);
  expect(eviction.evictedKeys).toBe(0);
});

test.each([
  ['documents', documentOf, 0.15, 0.4],
  ['random bytes', noiseOf, 1, 1],
])('a node with room estimates its gain for %s, and keeps them plain', (_, valueOf, least, most) => {
  const { fill, pass, say, values } = start({ maxmemory: '2mb' });
  fill(FULL, valueOf);
  pass(12);
  const density = Number(infoField(say('INFO memory'), 'slotcache_compression_density'));
  expect([values.count, density >= least, density <= most]).toEqual([0, true, true]);
});

test.each([true, false])('it compresses only if its replica has the same codec: %s', (knowsCodec) => {
  const { fill, node, values } = start();
  node.replication.feeds.all.push({ knowsCodec } as ReplicaFeed);
  fill(2 * FULL);
  node.replication.feeds.all.pop();
  expect(values.count > 0).toBe(knowsCodec);
});

test.each<[string, (parts: ReturnType<typeof start>) => unknown, obstacle: string | undefined]>([
  ['a user', ({ say }) => say('ACL SETUSER panel on >example ~panel:* +@all'), undefined],
  ['a user of the same keys', ({ say }) => say('ACL SETUSER app on >example ~*new* +@all'), undefined],
  ['a tenant', ({ node }) => node.ensureQuotas().tenants.count('ada:'), undefined],
  ['a Redis replica', ({ node }) => node.replication.feeds.all.push({ knowsCodec: false } as ReplicaFeed), 'replica'],
  [
    'a full disk',
    ({ node }) =>
      vi.spyOn(node.diskSpace, 'shares', 'get').mockReturnValue({ ...node.diskSpace.shares, plainBytesMax: 0 }),
    'disk',
  ],
])('a store of constant size goes on fitting beside %s', (_, change, obstacle) => {
  const parts = start({ maxmemory: '2mb' });
  const { fill, node, pass, say } = parts;
  fill(5 * FULL);
  pass();
  change(parts);
  pass();
  for (let i = 0; i < 5 * FULL; i++) {
    say(`DEL k${i}`);
    if (say(`SET new${i}`, documentOf(-i)) !== '+OK\r\n') expect.fail(`key ${i} is refused`);
    if (i % FULL === 0) pass(1);
  }
  const more = fill(2 * FULL, documentOf, 'more');
  pass();
  const fields = compressionFields(node);
  node.replication.feeds.all.length = 0;
  expect([fields.slotcache_compression_obstacle, more === 2 * FULL]).toEqual([obstacle, obstacle === undefined]);
});

test('users and tenants share no dictionary, unless they share their keys', () => {
  const { fill, node, pass, say, values } = start({ maxmemory: '8mb', 'value-compression': 'yes' });
  for (const rules of ['ada ~ada:*', 'bob ~bob:* ~*:public:*', 'eve ~bob:*', 'viewer ~x:* %R~*'])
    say(`ACL SETUSER ${rules} on`);
  node.ensureQuotas().tenants.count('team:');
  const prefixes = ['ada:', 'bob:', 'ada:public:', 'team:', 'x:', 'y:', 'bob:more:'];
  for (const prefix of prefixes) fill(200, documentOf, prefix);
  pass(5);
  const { records } = node.keyspace;
  const ids = prefixes.map((prefix) => {
    const record = node.keyspace.database(0).peek(Bytes.of(`${prefix}199`));
    return values.dictionaryOf(records.stored(record, new Bytes())).id;
  });
  expect(ids).toEqual([1, 2, 3, 4, 5, 5, 2]);
});

test('it stops where two snapshots would no longer fit the disk', () => {
  const { fill, node, pass } = start({ save: '3600 1' });
  using free = vi.spyOn(node.world.files, 'freeBytes').mockReturnValue(5 * MIB);
  using total = vi.spyOn(node.world.files, 'totalBytes').mockReturnValue(10 * MIB);
  pass();
  fill(10 * FULL);
  pass();
  fill(10 * FULL, documentOf, 'more');
  expect(node.memory.plainBytes).toBeGreaterThan(1.8 * MIB);
  expect(node.memory.plainBytes).toBeLessThan(2.02 * MIB);
  for (const spy of [free, total]) expect(spy).toHaveBeenCalled();
});
