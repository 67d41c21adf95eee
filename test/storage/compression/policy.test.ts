/** Which values a data node compresses, and when. */
import { expect, test } from 'vitest';
import { Bytes, MIB } from '../../../src/base';
import { JournaledNode } from '../../nodes/server/journaled';
import { rounds } from '../../rounds';
import { checkCounts, documentOf, noiseOf } from './values';

const slowTest = test.runIf(rounds(false, true));

function start(settings: Record<string, string> = {}) {
  const server = new JournaledNode(1, { 'value-compression': 'yes', save: '', ...settings });
  const { keyspace } = server.node;
  const { compression, records } = keyspace;
  const client = server.client();
  const say = (line: string, ...more: string[]) => client.say(...line.split(' '), ...more);
  return {
    keyspace,
    say,
    values: records.compressed,
    isCompressed: (key: string) => records.isCompressed(keyspace.database(0).peek(Bytes.of(key))),
    remembers: (text: string) => records.compressed.dictionaries.some(({ bytes }) => Buffer.from(bytes).includes(text)),
    fill(this: void, count: number, valueOf: (i: number) => string = documentOf, prefix = 'k') {
      for (let i = 0; i < count; i++) if (say(`SET ${prefix}${i}`, valueOf(i)) !== '+OK\r\n') expect.fail(`SET ${i}`);
    },
    pass(this: void, ticks = 5, eachMs = 1000) {
      for (let i = 0; i < ticks; i++) {
        keyspace.setTime((server.nowMs += eachMs));
        checkCounts(keyspace);
        compression.tick();
        compression.run(() => false);
      }
    },
  };
}

test('turned on, it learns a dictionary for each kind; turned off, it leaves nothing behind', () => {
  const { fill, keyspace, pass, say, values } = start({ 'value-compression': 'no' });
  fill(3000, (i) => documentOf(i, 1 + (i % 5)));
  const before = [say('DEBUG DIGEST'), keyspace.eviction.usedBytes] as const;
  say('CONFIG SET value-compression yes');
  pass();
  expect([values.count, values.dictionaries.length, say('DEBUG DIGEST')]).toEqual([3000, 5, before[0]]);
  expect(keyspace.eviction.usedBytes).toBeLessThan(0.5 * before[1]);
  say('CONFIG SET value-compression no');
  pass();
  expect([say('DEBUG DIGEST'), keyspace.eviction.usedBytes]).toEqual(before);
  expect(keyspace.compression.isActive).toBe(false);
});

test.each(rounds(['noeviction'], ['noeviction', 'allkeys-s3fifo']))(
  'twice the limit fits at once under %s, and stays when it is turned off',
  (policy) => {
    const { fill, pass, say, values } = start({ maxmemory: '1mb', 'maxmemory-policy': policy });
    fill(4000);
    say('CONFIG SET value-compression no');
    pass();
    fill(4000, (i) => documentOf(i + 1));
    pass();
    expect(say('DBSIZE')).toBe(':4000\r\n');
    expect(say('INFO memory')).toContain('slotcache_compression:kept');
    say('CONFIG SET maxmemory 8mb');
    pass();
    expect(values.count).toBe(0);
  },
);

slowTest('a write of many values compresses them itself, so that the time for evictions is not spent on that', () => {
  const { fill, keyspace, pass, say } = start({ maxmemory: '1mb', 'maxmemory-policy': 'allkeys-lru' });
  fill(12_000);
  say('MSET', ...Array.from({ length: 40 }, (_, i) => [`m${i}`, documentOf(i)]).flat());
  const { usedBytes } = keyspace.eviction;
  expect(usedBytes).toBeLessThan(MIB + 40 * 200);
  say('CONFIG SET value-compression no');
  pass();
  expect(keyspace.eviction.usedBytes).toBeLessThanOrEqual(usedBytes);
});

test('a hot key is plain until it has cooled', () => {
  const { fill, isCompressed, pass, say } = start();
  fill(200);
  pass();
  for (let i = 0; i < 100; i++) say('GET k1');
  for (const line of ['GET k2', 'EXPIRE k2 1000', 'STRLEN k2']) say(line);
  pass(2);
  expect([isCompressed('k1'), isCompressed('k2')]).toEqual([false, true]);
  pass(10);
  expect(isCompressed('k1')).toBe(true);
});

test('a string that is changed in place is soon compressed again, and a hash after a minute', () => {
  const { fill, isCompressed, pass, say } = start();
  const forms = () => ['k1', 'k2', 'k3', 'h1'].map(isCompressed);
  fill(200);
  for (let i = 0; i < 200; i++) say(`HSET h${i}`, ...documentOf(i).split(/[:,]/));
  pass();
  expect(forms()).toEqual([true, true, true, true]);
  for (const line of ['APPEND k1 x', 'SETBIT k2 1 0', 'SETRANGE k3 0 x', 'HINCRBY h1 n 1', 'HINCRBY h1 n 1000'])
    say(line);
  pass();
  expect(forms()).toEqual([true, true, true, false]);
  pass(5, 20_000);
  expect(forms()).toEqual([true, true, true, true]);
});

test.each(['APPEND # x', 'SETRANGE # 5 x', 'SETBIT # 9 1', 'BITFIELD # SET u8 8 65'])(
  '%s on all keys evicts none',
  (line) => {
    const { fill, keyspace, pass, say } = start({ maxmemory: '2mb', 'maxmemory-policy': 'allkeys-lru' });
    fill(2500, (i) => documentOf(i).padEnd(1500, 'text '));
    pass();
    for (let i = 0; i < 5000; i++) say(line.replace('#', `k${i % 2500}`));
    expect(keyspace.eviction.evictedKeys).toBe(0);
  },
);

test('strings that APPEND has built are compressed', () => {
  const { pass, say, values } = start();
  for (let i = 0; i < 200; i++) for (const part of ['x', documentOf(i)]) say(`APPEND k${i}`, part);
  pass();
  expect(values.count).toBe(200);
});

slowTest('random bytes are left alone, and documents after them are not', () => {
  const { fill, keyspace, pass, values } = start({ maxmemory: '4mb' });
  fill(6000, (i) => noiseOf(i, 200), 'noise');
  pass();
  expect([values.count, values.dictionaries.length]).toEqual([0, 0]);
  expect(keyspace.database(0).keys.failedCompressions).toBeLessThan(2000);
  fill(9000);
  pass();
  expect(values.count).toBe(9000);
});

slowTest('a dictionary follows the data when they change a little', () => {
  const { fill, pass, remembers, values } = start({ maxmemory: '8mb' });
  fill(3000);
  fill(6000, (i) => documentOf(i).slice(0, 400) + documentOf(i, 2).slice(0, 200));
  pass();
  expect(remembers(documentOf(0, 2).slice(0, 40))).toBe(true);
  expect(values.savedBytes).toBeGreaterThan(0.7 * 6000 * 600);
});

test('deleted values leave the dictionaries at the renewal', () => {
  const { fill, pass, remembers, say, values } = start();
  fill(200, (i) => `${documentOf(i)}secret`, 'old');
  fill(200);
  pass();
  for (let i = 0; i < 200; i++) say(`DEL old${i}`);
  pass();
  expect(remembers('secret')).toBe(true);
  pass(1, 12 * 3_600_000);
  pass();
  expect([remembers('secret'), values.count]).toEqual([false, 200]);
});

test('databases share no dictionary, and a flush frees theirs', () => {
  const { fill, pass, remembers, say, values } = start();
  fill(200, (i) => `${documentOf(i)}secret`);
  say('SELECT 1');
  fill(200);
  pass();
  expect(values.dictionaries).toHaveLength(2);
  for (const line of ['SWAPDB 0 1', 'FLUSHDB']) say(line);
  pass(1);
  expect([remembers('secret'), values.dictionaries.length]).toEqual([false, 1]);
});

test('a user with limited keys gets the plain size, also in a script', () => {
  const { fill, pass, say } = start();
  fill(200);
  const plain = say('MEMORY USAGE k199');
  pass();
  expect(Number(say('MEMORY USAGE k199').slice(1))).toBeLessThan(200);
  for (const line of ['ACL SETUSER app on nopass ~k* +@all', 'AUTH app x']) say(line);
  expect([say('MEMORY USAGE k199'), say('EVAL', "return redis.call('MEMORY', 'USAGE', 'k199')", '0')]).toEqual([
    plain,
    plain,
  ]);
});

test('compressed records survive a compaction', () => {
  const { fill, keyspace, pass, say } = start({ 'value-compression': 'no' });
  fill(1000, (i) => documentOf(i).repeat(30));
  const digest = say('DEBUG DIGEST');
  say('CONFIG SET value-compression yes');
  pass();
  keyspace.compactor.hurry(8 * MIB);
  keyspace.compactor.run(() => false);
  expect(keyspace.compactor.movedKeys).toBeGreaterThan(0);
  expect(say('DEBUG DIGEST')).toBe(digest);
});
