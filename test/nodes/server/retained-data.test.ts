/**
 * Deleted data that a snapshot still needs stay in memory. They must cost no other keys, and fail no write.
 */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCache, type CacheOptions } from 'slotcache';
import { MIB } from '../../../src/base';
import { makeFolder } from '../../harness/folder';

const KEYS = 8;
/** A snapshot writes a value of this size in parts. */
const PARTS = 12;
const PART = 'x'.repeat(200_000);
const WRITES = {
  hashes: (key: string, i: number) => ['HSET', key, i, PART],
  lists: (key: string) => ['RPUSH', key, PART],
  sets: (key: string, i: number) => ['SADD', key, i + PART],
  'sorted sets': (key: string, i: number) => ['ZADD', key, i, i + PART],
  streams: (key: string) => ['XADD', key, '*', 'field', PART],
  documents: (key: string, i: number) => ['JSON.MERGE', key, '$', `{"m${i}":"${PART}"}`],
  strings: (key: string) => ['APPEND', key, PART],
};

/** Opens a full cache. Its save goes on only when the test waits. */
function fullCache(write = WRITES.hashes, policy: CacheOptions['policy'] = 'allkeys-lru') {
  const cache = createCache({ policy });
  onTestFinished(() => cache.close());
  const fill = (name: string, keys: number) => {
    for (let key = 0; key < keys; key++) for (let i = 0; i < PARTS; i++) cache.command(...write(name + key, i));
  };
  fill('old', KEYS);
  const fullBytes = cache.usedBytes;
  cache.command('CONFIG', 'SET', 'maxmemory', Math.ceil(fullBytes * 1.02));
  const path = join(makeFolder(), 'dump.rdb');
  const saved = cache.save(path);
  const savedKeys = async () => {
    const copy = createCache();
    onTestFinished(() => copy.close());
    await saved;
    copy.load(path);
    return copy.size;
  };
  return { cache, fill, fullBytes, savedKeys };
}

test.each(Object.entries(WRITES))('large %s are evicted only as far as needed', async (_, write) => {
  const { cache, fill, fullBytes, savedKeys } = fullCache(write);
  fill('new', KEYS / 2);
  expect(await savedKeys()).toBe(KEYS);
  cache.set('last', 1);
  expect(cache.usedBytes).toBeGreaterThan(fullBytes * 0.7);
  expect(cache.usedBytes).toBeLessThan(fullBytes * 1.03);
});

test.each([
  ['allkeys-lru', 'FLUSHALL'],
  ['noeviction', 'FLUSHDB'],
  ['noeviction', 'DEL old0 old1 old2 old3 old4 old5 old6 old7'],
] as const)('under %s, %s makes room at once', async (policy, command) => {
  const { cache, fill, savedKeys } = fullCache(WRITES.hashes, policy);
  cache.command(...command.split(' '));
  expect(cache.usedBytes).toBeLessThan(MIB);
  fill('new', KEYS - 1);
  expect(await savedKeys()).toBe(KEYS);
  fill('last', 1);
  expect(cache.size).toBe(KEYS);
});

test('a value that is freed in steps makes room at once', () => {
  const cache = createCache({ policy: 'noeviction' });
  onTestFinished(() => cache.close());
  cache.command('SADD', 'large', ...Array.from({ length: 20_000 }, (_, i) => `member ${i}`));
  cache.set('other', 1);
  cache.command('CONFIG', 'SET', 'maxmemory', Math.floor(cache.usedBytes / 2));
  expect(() => cache.set('new', 1)).toThrow('OOM');
  cache.delete('large');
  cache.set('new', 1);
  expect(cache.size).toBe(2);
});
