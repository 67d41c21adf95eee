/** Keyv's own suite has many dependencies, so package/installed/shared-cache.test.ts runs it. */
import Keyv from 'keyv';
import { expect, test } from 'vitest';
import { createCache } from 'slotcache';
import { keyvStore, openCache } from 'slotcache/cache';
import { startServer } from 'slotcache/testing';

test('Keyv 6 is refused without keyvStore, which keeps namespaces apart', async () => {
  await using server = await startServer();
  await using shared = await openCache({ name: 'keyv', url: server.url, timeoutMs: 60_000 });
  expect(() => keyvStore(Promise.resolve(shared) as never)).toThrow('await');
  for (const cache of [shared, createCache()]) {
    expect(() => new Keyv(cache as never)).toThrow('keyvStore(cache)');
    expect(() => new Keyv({ store: cache })).toThrow('keyvStore(cache)');
    const all = [undefined, 'a', 'a:b'].map((namespace) => new Keyv({ store: keyvStore(cache), namespace }));
    for (const [i, keyv] of all.entries()) await keyv.set('k', { i }, 60_000);
    await all[1].clear();
    expect(await Promise.all(all.map((keyv) => keyv.get('k')))).toEqual([{ i: 0 }, undefined, { i: 2 }]);
  }
});

test('a value without an expiry gets only one that the program has given to the cache', async () => {
  await using server = await startServer();
  await using cache = await openCache({ name: 'keyv', url: server.url, timeoutMs: 60_000, nearMemory: 0 });
  const all = [cache, cache.part('short', { ttlMs: 60_000 })].map((each) => new Keyv({ store: keyvStore(each) }));
  for (const keyv of all) await keyv.setMany([{ key: 'k', value: 1 }]);
  await server.advance(2 * 3_600_000);
  expect(await Promise.all(all.map((keyv) => keyv.get('k')))).toEqual([1, undefined]);
  expect(await all[0].deleteMany(['k', 'none'])).toEqual([true, false]);
});
