/**
 * Eviction where few keys have an expiry.
 */
import { expect, test, vi } from 'vitest';
import { Random } from '../../src/base';
import type { EvictionPolicy } from '../../src/public/storage';
import { NO_EXPIRY } from '../../src/storage';
import { Candidate } from '../../src/storage/victims/candidate';
import { BORN_MS, bytes, Store } from './store';

const LATER_MS = BORN_MS + 1_000_000;

function sparse(policy: EvictionPolicy): Store {
  const store = new Store();
  store.keyspace.eviction.choose(policy);
  for (let i = 0; i < 20_000; i++) store.set(`key:${i}`, 'v', i % 200 === 0 ? LATER_MS : NO_EXPIRY);
  return store;
}

let added = 0;
function replaceKeys(store: Store, count: number, index = 0): void {
  for (let i = 0; i < count; i++, added++) {
    store.set(`new:${added}`, 'v', LATER_MS + added, index);
    store.keyspace.eviction.makeRoom(0, () => true);
  }
}

test.each(['volatile-lru', 'volatile-random', 'volatile-ttl', 'volatile-s3fifo'] as const)(
  '%s reads few records for a victim',
  (policy) => {
    const store = sparse(policy);
    replaceKeys(store, 2000);
    const reads = vi.spyOn(store.keyspace.records, 'expiry');
    replaceKeys(store, 100);
    expect(reads.mock.calls.length / 100).toBeLessThan(30);
    expect([store.database().size, store.database().expiring]).toEqual([20_000, 100]);
  },
);

test('the keys from before the list was made are victims too', () => {
  const store = sparse('volatile-ttl');
  replaceKeys(store, 200);
  expect(store.keys().filter((key) => key.startsWith('key:') && Number(key.slice(4)) % 200 === 0)).toEqual([]);
});

test('the list has exactly the keys with an expiry, whatever changes', () => {
  const store = sparse('volatile-lru');
  const { keyspace } = store;
  const random = new Random(1);
  for (let round = 0; round < 6; round++) {
    if (round === 3) store.database(0).exchange(store.database(1));
    for (let i = 0; i < 1200; i++) {
      const key = `key:${random.below(100)}`;
      const index = random.below(2);
      if (random.below(4) === 0) store.delete(key, index);
      else store.set(key, 'v', round % 2 === 0 ? LATER_MS : NO_EXPIRY, index);
      replaceKeys(store, 1, round < 3 ? 0 : 1);
    }
    const expected = [0, 1].flatMap((index) =>
      store.keys(index).flatMap((key) => {
        const record = store.database(index).peek(bytes(key));
        return keyspace.records.expiry(record) === NO_EXPIRY ? [] : record;
      }),
    );
    const key = new Candidate(keyspace, true);
    const listed = expected.map(() => keyspace.eviction.expiringKeys!.advance(key) && key.record);
    expect(new Set(listed)).toEqual(new Set(expected));
  }
  keyspace.eviction.makeRoom(0, () => false);
  expect(keyspace.eviction.usedBytes).toBe(store.usedBytes);
});

test('the list counts as used memory, and is dropped when many keys have an expiry', () => {
  const store = sparse('volatile-lru');
  replaceKeys(store, 200);
  expect(store.keyspace.eviction.usedBytes).toBeGreaterThan(store.usedBytes);
  for (let i = 0; i < 6000; i++) store.set(`key:${i}`, 'v', LATER_MS);
  store.keyspace.trim();
  expect(store.keyspace.eviction.usedBytes).toBe(store.usedBytes);
});
