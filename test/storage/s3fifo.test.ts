/**
 * S3-FIFO: which keys stay in a full cache, and what the policy itself costs.
 */
import { describe, expect, test } from 'vitest';
import type { EvictionPolicy } from '../../src/public/storage';
import { BORN_MS, checkDatabase, Store } from './store';

/** The cache has room for about 1,000 keys with values of 200 bytes. One hash tag keeps the index small. */
const LIMIT = 240_000;
const EXPIRY = BORN_MS + 1e9;
const never = (): boolean => false;
const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `{t}${prefix}${i}`);
const HOT = names('hot', 300);

class Cache extends Store {
  readonly eviction = this.keyspace.eviction;

  constructor(policy: EvictionPolicy) {
    super();
    this.eviction.choose(policy);
  }

  put(key: string, bytes = 200): void {
    if (!this.eviction.makeRoom(LIMIT, never)) throw new Error('no room');
    this.set(key, 'x'.repeat(bytes), EXPIRY);
  }

  use(keys: readonly string[], times = 1, bytes = 200): void {
    for (let i = 0; i < times; i++) for (const key of keys) if (this.get(key) === null) this.put(key, bytes);
  }

  shareOf(keys: readonly string[]): number {
    const present = new Set(this.keys());
    return keys.filter((key) => present.has(key)).length / keys.length;
  }
}

describe.each(['allkeys-s3fifo', 'volatile-s3fifo'] as const)('%s', (policy) => {
  test.each([200, 4000])('hot keys outlast a scan of values of %i bytes', (bytes) => {
    const cache = new Cache(policy);
    cache.use(names('old', 1200));
    cache.use(HOT, 5);
    cache.use(names('scan', 600_000 / bytes), 1, bytes);
    expect(cache.shareOf(HOT)).toBeGreaterThan(0.98);
    checkDatabase(cache);
  });

  test('a new key can be read back, although all others are hot', () => {
    const cache = new Cache(policy);
    cache.use(names('old', 1000), 4);
    cache.use(names('new', 300));
    expect(cache.shareOf(names('new', 300).slice(-40))).toBe(1);
  });

  test('takes over from another policy, and outlasts SWAPDB', () => {
    const cache = new Cache('allkeys-lru');
    cache.use(names('old', 1200));
    cache.eviction.choose(policy);
    cache.use(names('swapped', 200));
    cache.keyspace.swap(0, 1);
    cache.use(HOT, 5);
    cache.use(names('scan', 1500));
    expect(cache.shareOf(HOT)).toBeGreaterThan(0.98);
    expect(cache.eviction.makeRoom(0, never)).toBe(true);
  });
});

test('a key that gets its expiry later is queued then', () => {
  const cache = new Cache('volatile-s3fifo');
  cache.use(HOT, 3);
  for (const key of names('scan', 5000)) {
    cache.set(key, 'x');
    cache.put(key);
  }
  expect(cache.shareOf(HOT)).toBeGreaterThan(0.98);
});

test('of keys that are used equally often, the large ones go first', () => {
  const cache = new Cache('allkeys-s3fifo');
  const small = names('small', 500);
  for (let round = 0; round < 10; round++) {
    for (const [i, key] of small.entries()) {
      cache.use([key], 1, 50);
      if (i % 5 === 0) cache.use([`{t}large${i}`], 1, 4000);
    }
  }
  expect(cache.shareOf(small)).toBeGreaterThan(0.8);
});

test('the queue grows for keys that are read once, long after they were set', () => {
  const cache = new Cache('allkeys-s3fifo');
  let lateHits = 0;
  for (let i = 0; i < 5000; i++) {
    cache.put(`{t}${i}`);
    if (cache.get(`{t}${i - 300}`) !== null && i >= 4000) lateHits++;
  }
  expect(lateHits).toBeGreaterThan(900);
});

test('its own memory is small, counts against the limit, and goes with the keys', () => {
  const cache = new Cache('allkeys-s3fifo');
  cache.use(names('key', 2000));
  cache.eviction.makeRoom(LIMIT, never);
  expect(cache.eviction.usedBytes).toBeLessThanOrEqual(LIMIT);
  const bytesPerKey = (cache.eviction.usedBytes - cache.usedBytes) / cache.database().size;
  expect(bytesPerKey).toBeGreaterThan(2);
  expect(bytesPerKey).toBeLessThan(5);
  cache.keyspace.flushAll();
  expect(cache.eviction.usedBytes).toBe(0);
});

test('keys that come and go beside a large value leave a short queue', () => {
  const cache = new Cache('allkeys-s3fifo');
  cache.set('large', 'x'.repeat(4_000_000));
  for (let i = 0; i < 10_000; i++) {
    cache.set('lock', 'x');
    cache.delete('lock');
  }
  expect(cache.eviction.usedBytes - cache.usedBytes).toBeLessThan(10_000);
});

test('a much lower limit is not spent on the ghosts of the former size', () => {
  const cache = new Cache('allkeys-s3fifo');
  for (const key of names('key', 10_000)) cache.set(key, 'x'.repeat(200));
  cache.eviction.makeRoom(30_000, never);
  expect(cache.database().size).toBeGreaterThan(100);
});
