/**
 * Eviction: memory stays within its limit, the right kind of key is removed, and keys in use stay.
 */
import { describe, expect, test } from 'vitest';
import { slotOf } from '../../src/slots';
import { NO_EXPIRY } from '../../src/storage';
import type { EvictionPolicy } from '../../src/public/storage';
import { BORN_MS, checkDatabase, Store } from './store';

const never = (): boolean => false;

/** A store with `count` keys, of which `expiring` have an expiry. Each key expires after the next one. */
function filled(policy: EvictionPolicy, count: number, expiring: number): Store {
  const store = new Store();
  store.keyspace.eviction.choose(policy);
  for (let i = 0; i < count; i++) {
    store.set(`key:${i}`, 'x'.repeat(50), i < expiring ? BORN_MS + 1_000_000 - i : NO_EXPIRY);
  }
  return store;
}

describe.each([
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-s3fifo',
  'volatile-s3fifo',
] as const)('%s', (policy) => {
  test('evicts keys until the limit is met, and counts them', () => {
    const store = filled(policy, 5000, 5000);
    const limit = store.usedBytes / 2;
    expect(store.keyspace.eviction.makeRoom(limit, never)).toBe(true);
    expect(store.usedBytes).toBeLessThanOrEqual(limit);
    expect(store.usedBytes).toBeGreaterThan(limit * 0.9);
    expect(store.keyspace.eviction.evictedKeys).toBe(5000 - store.database().size);
    checkDatabase(store);
  });

  test('ends when no key is left that may be evicted', () => {
    const store = filled(policy, 300, 100);
    const hasRoom = store.keyspace.eviction.makeRoom(0, never);
    const isVolatile = policy.startsWith('volatile');
    expect(hasRoom).toBe(!isVolatile);
    expect(store.database().size).toBe(isVolatile ? 200 : 0);
    expect(store.database().expiring).toBe(0);
    checkDatabase(store);
  });

  test('evicts keys of every database', () => {
    const store = new Store();
    store.keyspace.eviction.choose(policy);
    for (const index of [0, 3, 9]) {
      for (let i = 0; i < 500; i++) store.set(`key:${i}`, 'value', BORN_MS + 10_000, index);
    }
    store.keyspace.eviction.makeRoom(store.usedBytes / 2, never);
    for (const index of [0, 3, 9]) expect(store.database(index).size).toBeLessThan(450);
  });

  test('stops when its time is up, and continues later', () => {
    const store = filled(policy, 1000, 1000);
    let left = 10;
    expect(store.keyspace.eviction.makeRoom(0, () => --left === 0)).toBe(true);
    expect(store.keyspace.eviction.evictedKeys).toBe(10);
  });
});

test('noeviction evicts nothing', () => {
  const store = filled('noeviction', 100, 50);
  expect(store.keyspace.eviction.makeRoom(0, never)).toBe(false);
  expect(store.database().size).toBe(100);
});

test('a few keys with an expiry are found among many without', () => {
  const store = filled('volatile-lru', 20_000, 3);
  expect(store.keyspace.eviction.makeRoom(0, never)).toBe(false);
  expect([store.database().size, store.database().expiring]).toEqual([19_997, 0]);
});

test('lru: recently used keys stay', () => {
  const store = filled('allkeys-lru', 2000, 0);
  store.keyspace.eviction.samples = 10;
  store.advance(60_000);
  for (let i = 0; i < 500; i++) store.get(`key:${i}`);
  store.keyspace.eviction.makeRoom(store.usedBytes / 2, never);
  let kept = 0;
  for (let i = 0; i < 500; i++) if (store.get(`key:${i}`) !== null) kept++;
  expect(kept).toBeGreaterThan(480);
});

test('lru: the pool keeps good candidates for draws that have none', () => {
  const store = filled('allkeys-lru', 4000, 0);
  store.advance(60_000);
  for (let i = 0; i < 2400; i++) store.get(`key:${i}`);
  let left = 300;
  store.keyspace.eviction.makeRoom(0, () => --left === 0);
  let lost = 0;
  for (let i = 0; i < 2400; i++) if (store.get(`key:${i}`) === null) lost++;
  // Every tenth draw has only keys that were just used.
  expect(lost).toBeLessThan(5);
});

test('lfu: frequently used keys stay; counters grow slowly and decay', () => {
  const store = filled('allkeys-lfu', 2000, 0);
  const { eviction, records } = store.keyspace;
  eviction.samples = 10;
  for (let use = 0; use < 100; use++) for (let i = 0; i < 300; i++) store.get(`key:${i}`);
  const frequency = (key: string): number => eviction.frequency(records.access(store.record(key)));
  expect(frequency('key:1')).toBeGreaterThan(6);
  expect(frequency('key:1')).toBeLessThan(40);
  expect(frequency('key:1999')).toBe(5);
  eviction.makeRoom(store.usedBytes / 2, never);
  let kept = 0;
  for (let i = 0; i < 300; i++) if (store.get(`key:${i}`) !== null) kept++;
  expect(kept).toBeGreaterThan(290);
  const before = frequency('key:1');
  store.advance(3 * 60_000);
  expect(frequency('key:1')).toBe(Math.max(0, before - 3));
});

test('ttl: the keys that expire first are evicted first', () => {
  const store = filled('volatile-ttl', 2000, 2000);
  store.keyspace.eviction.samples = 10;
  store.keyspace.eviction.makeRoom(store.usedBytes / 2, never);
  let kept = 0;
  for (let i = 0; i < 500; i++) if (store.get(`key:${i}`) !== null) kept++;
  expect(kept).toBeGreaterThan(480);
});

test('a victim that has expired frees memory, but does not count as evicted', () => {
  const store = filled('volatile-ttl', 200, 200);
  store.advance(2_000_000);
  expect(store.keyspace.eviction.makeRoom(store.usedBytes - 1000, never)).toBe(true);
  expect(store.keyspace.eviction.evictedKeys).toBe(0);
  checkDatabase(store);
});

test('the keys of a full slot and those of other slots are evicted equally often', () => {
  const store = filled('allkeys-random', 5000, 0);
  for (let i = 0; i < 5000; i++) store.set(`{tag}${i}`, 'x'.repeat(50));
  store.keyspace.eviction.makeRoom(store.usedBytes / 2, never);
  const tagged = store.keys().filter((key) => key.startsWith('{')).length;
  expect(tagged / store.database().size).toBeCloseTo(0.5, 1);
});

test.each(['allkeys-lru', 'volatile-lru', 'allkeys-s3fifo', 'volatile-s3fifo'] as const)(
  '%s evicts all keys but those of a hidden slot',
  (policy) => {
    const store = filled(policy, 10, 10);
    for (let i = 0; i < 5000; i++) store.set(`{tag}${i}`, 'value', BORN_MS + 1000);
    store.keyspace.hide([slotOf('tag')]);
    expect(store.keyspace.eviction.makeRoom(0, never)).toBe(false);
    expect([store.database().size, store.database().visibleSize]).toEqual([5000, 0]);
  },
);

test('ends if only expired keys are left that may not be deleted', () => {
  const store = filled('allkeys-lru', 200, 100);
  store.advance(2_000_000);
  store.keyspace.expiredKeyPolicy = 'hide';
  expect(store.keyspace.eviction.makeRoom(0, never)).toBe(false);
  expect([store.database().size, store.database().expiring]).toEqual([100, 100]);
});

test('compares more samples than one draw has', () => {
  const store = filled('volatile-ttl', 20, 20);
  store.keyspace.eviction.samples = 500;
  store.keyspace.eviction.makeRoom(store.usedBytes - 1, never);
  expect([store.database().size, store.get('key:19')]).toEqual([19, null]);
});
