import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { connect, createServer, type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest';
import { openCache, type SharedCacheOptions } from 'slotcache/cache';
import { startCluster, startServer } from 'slotcache/testing';
import { realClock } from '../../src/base';
import { LEASE_MS } from '../../src/cache/registry';
import { hasProgram } from '../harness/daemon';
import { freePort } from '../harness/ports';
import { RedisProcess } from '../harness/redis';
import { sleep, until } from '../harness/until';
import { rounds } from '../rounds';
import { loadsOf, watchLeases } from './loads';

let names = 0;

async function open(options: SharedCacheOptions) {
  const cache = await openCache({ timeoutMs: 60_000, onError: () => undefined, ...options });
  onTestFinished(() => cache.close());
  return cache;
}

function two(url: string, options: Partial<SharedCacheOptions> = {}) {
  const all = { name: `c${names++}`, url, ...options };
  return Promise.all([open(all), open(all)]);
}

async function listed(keys: AsyncIterable<string>): Promise<string[]> {
  const all = [];
  for await (const key of keys) all.push(key);
  return all.sort();
}

const SERVERS = {
  'a server': () => startServer(),
  'a cluster': () => startCluster({ groups: 2 }),
  Redis: () => RedisProcess.start(),
};

for (const [title, start] of Object.entries(SERVERS))
  describe.skipIf(title === 'Redis' && !hasProgram('redis-server'))(title, () => {
    let server: Awaited<ReturnType<typeof start>>;
    let url: string;
    beforeAll(async () => {
      server = await start();
      url = `redis://127.0.0.1:${server.port}`;
    });
    afterAll(() => server.stop());
    /** Lets values expire. Only a real Redis needs real time for that, and it does no harm if more passes. */
    const pass = (durationMs: number) => ('advance' in server ? server.advance(durationMs) : sleep(durationMs));

    test('the methods work on the keys of their own name', async () => {
      const [[a, b], [other]] = [await two(url), await two(url)];
      for (const key of ['u*1', 'u*}2', 'ux', '', 7]) await a.set(key, { key });
      await other.set('ux', null);
      expect(await b.getMany(['7', 'none', ''])).toEqual([{ key: 7 }, undefined, { key: '' }]);
      expect([await b.has(7), await b.delete(7), await b.has(7), await b.delete(7)]).toEqual([
        true,
        true,
        false,
        false,
      ]);
      expect(await listed(b.keys('u*'))).toEqual(['u*1', 'u*}2']);
      await b.clear('u*');
      expect(await listed(a.keys())).toEqual(['', 'ux']);
      await a.clear();
      expect([await listed(a.keys()), await other.get('ux')]).toEqual([[], null]);
    });

    test('a hot value needs no request, and follows writes and its expiry', async () => {
      const [a, b] = await two(url);
      for (let i = 0; i < 20; i++) {
        await a.set('k', i);
        expect(await a.get('k')).toBe(i);
        for (let read = 0; read < 5; read++) expect(await b.get('k')).toBe(i);
      }
      expect((await b.stats()).nearHits).toBeGreaterThan(0);
      await a.set('k', 1, { ttlMs: 50 });
      await a.get('k');
      await pass(60);
      expect(await a.get('k')).toBeUndefined();
    });

    test('a key is loaded once, and a failed load is not remembered', async () => {
      const caches = await two(url);
      await expect(caches[0].fetch('k', () => Promise.reject(new Error('no')))).rejects.toThrow('no');
      expect(await caches[0].fetch('k', () => undefined)).toBeUndefined();
      let loads = 0;
      const leases = watchLeases();
      const ending = Promise.withResolvers<void>();
      const load = () => ending.promise.then(() => [++loads]);
      const fetchTen = () => Promise.all(Array.from({ length: 10 }, (_, i) => caches[i % 2].fetch('k', load)));
      const first = fetchTen();
      await until('a process waits', () => leases.waiters() === 1);
      // Fetches that come too late to join those of their process ask for the lease themselves.
      for (const cache of caches) loadsOf(cache).forget('k');
      const late = fetchTen();
      await until('both processes wait', () => leases.askers() === 2);
      ending.resolve();
      const values = [...(await Promise.all([first, late, fetchTen()])), await fetchTen()].flat();
      expect([loads, new Set(values).size, new Set(values.flat())]).toEqual([1, 40, new Set([1])]);
    });

    test('those who wait learn that there is no value, and load at once after an error', async () => {
      const name = `c${names++}`;
      const caches = await Promise.all([0, 1, 2, 3].map(() => open({ name, url })));
      const seen = { loads: 0, running: 0, together: 0 };
      const leases = watchLeases();
      const load = async (mayEnd: () => boolean) => {
        seen.loads++;
        seen.together = Math.max(seen.together, ++seen.running);
        await until(mayEnd);
        seen.running--;
      };
      await Promise.all(caches.map((cache) => cache.fetch('absent', () => load(() => leases.waiters() >= 3))));
      expect(seen.loads).toBe(1);
      // The first of these loads fails when three more wait, and their loads fail when all have begun.
      const mayFail = () => (seen.loads === 2 ? leases.waiters() >= 6 : seen.loads >= 5);
      const failing = (i: number) => load(mayFail).then(() => Promise.reject(new Error(`own ${i}`)));
      const errors = await Promise.all(caches.map((cache, i) => cache.fetch('k', () => failing(i)).catch(String)));
      expect([errors, seen.together]).toEqual([[0, 1, 2, 3].map((i) => `Error: own ${i}`), 3]);
      expect(await listed(caches[0].keys())).toEqual([]);
    });

    test('an expired value is served while one process reloads it, but a deleted one is not', async () => {
      const [a, b] = await two(url, { ttlMs: 30, staleMs: 60_000 });
      const ends: ((value: string | undefined) => void)[] = [];
      const load = () => new Promise<string | undefined>((end) => ends.push(end));
      const fetchBoth = () => Promise.all([a, b].map((cache) => cache.fetch('k', load, 60_000)));
      await a.set('k', 'old');
      await pass(40);
      expect([await b.get('k'), await b.has('k')]).toEqual([undefined, false]);
      const leases = watchLeases();
      await until('the other process has tried again', async () => {
        expect(await fetchBoth()).toEqual(['old', 'old']);
        return ends.length > 1 || (ends.length === 1 && leases.attempts() >= 3);
      });
      expect(ends).toHaveLength(1);
      ends.pop()!('new');
      await expect.poll(() => b.get('k')).toBe('new');
      for (const end of [async () => ends.pop()!(undefined), () => b.delete('k').then(() => ends.pop()!('voided'))]) {
        await a.set('k', 'old');
        await pass(40);
        await until(async () => (await a.fetch('k', load)) === 'old' && ends.length === 1);
        await end();
        await expect.poll(() => listed(b.keys())).toEqual([]);
      }
      expect(await b.fetch('k', () => 'fresh')).toBe('fresh');
    });

    test('an expired value stands in for a loader that fails or hangs, unless it is deleted meanwhile', async () => {
      const errors: string[] = [];
      const [a, b] = await two(url, {
        ttlMs: 30,
        staleIfErrorMs: 60_000,
        onError: (error) => errors.push(error.message),
      });
      await a.set('k', 'old');
      await pass(40);
      const fail = () => Promise.reject(new Error('down'));
      expect(await b.fetch('k', fail)).toBe('old');
      const aborted: unknown[] = [];
      const hang = (signal?: AbortSignal) =>
        new Promise(() => signal!.addEventListener('abort', () => aborted.push(1)));
      expect(await b.fetch('k', hang, { loadTimeoutMs: 50 })).toBe('old');
      expect([errors, aborted]).toEqual([['down', 'the loader has not answered within 50 ms'], [1]]);
      await expect(b.fetch('k', fail, { staleIfErrorMs: 0 })).rejects.toThrow('down');
      await expect(b.fetch('k', () => a.delete('k').then(fail))).rejects.toThrow('down');
    });

    test('a value may choose its expiry, and a loader gets no argument that it has not asked for', async () => {
      const [a] = await two(url);
      for (const ms of [-5, 0, 30, 60_000])
        expect(await a.fetch(ms, (...args) => ms + args.length, { ttlMs: (value) => value })).toBe(ms);
      await pass(50);
      expect(await listed(a.keys())).toEqual(['60000']);
    });

    test('an invalidation ends the values of its tags in all processes, also expired and hot ones', async () => {
      const [a, b] = await two(url, { staleMs: 60_000, staleIfErrorMs: 60_000 });
      await a.set('set', new Date(1), { tags: ['x', 'line\n"é'] });
      await a.set('expired', 2, { tags: ['x'], ttlMs: 1 });
      await a.fetch('loaded', () => ({ team: 'x' }), { tags: ({ team }) => [team] });
      await a.fetch('other', () => 'stays', { tags: ['y'] });
      await a.set('plain', 'stays');
      const keys = ['set', 'loaded', 'other', 'plain'];
      for (let i = 0; i < 30; i++)
        for (const cache of [a, b])
          expect(await cache.getMany(keys)).toEqual([new Date(1), { team: 'x' }, 'stays', 'stays']);
      expect([await b.has('set'), (await b.stats()).nearHits > 60]).toEqual([true, true]);
      await a.invalidate(['x', 'unused']);
      expect(await a.getMany(keys)).toEqual([undefined, undefined, 'stays', 'stays']);
      expect([await b.getMany(keys), await b.has('set')]).toEqual([[undefined, undefined, 'stays', 'stays'], false]);
      await expect(b.fetch('expired', () => Promise.reject(new Error('down')))).rejects.toThrow('down');
      expect(await b.fetch('set', () => 'new', { tags: ['x'] })).toBe('new');
      await expect.poll(() => a.get('set')).toBe('new');
      expect(await listed(a.keys())).toEqual(['expired', 'loaded', 'other', 'plain', 'set']);
    });

    test.each([{ tags: ['x'] }, { tags: () => ['x'] }])(
      'a load that overlaps an invalidation is neither stored nor given to a later caller',
      async (options) => {
        const [a, b] = await two(url);
        const ends: ((value: string) => void)[] = [];
        const early = a.fetch('k', () => new Promise<string>((end) => ends.push(end)), options);
        await until(() => ends.length === 1);
        await a.invalidate('x');
        let loads = 0;
        const leases = watchLeases();
        const later = [a, a, a].map((cache) => cache.fetch('k', () => `new ${++loads}`, options));
        await until('the later fetches wait', () => leases.askers() > 0);
        ends[0]('old');
        expect(await Promise.all([early, ...later])).toEqual(['old', 'new 1', 'new 1', 'new 1']);
        expect(await b.get('k')).toBe('new 1');
      },
    );

    test('another tag voids no load, and the tags of a fetch count for a value that was stored without them', async () => {
      const [a, b] = await two(url);
      await a.fetch('k', () => b.invalidate('other').then(() => 1), { tags: ['x'] });
      expect(await b.fetch('k', () => 2, { tags: ['x'] })).toBe(1);
      expect(await a.fetch('l', () => b.invalidate('other').then(() => 1), { tags: () => ['new'] })).toBe(1);
      expect(await b.fetch('l', () => 2, { tags: ['newer'] })).toBe(1);
      await b.invalidate('y');
      expect(await b.fetch('k', () => 3, { tags: ['y'] })).toBe(3);
      await b.set('k', 4);
      expect([await b.fetch('k', () => 5, { tags: ['y'] }), await b.fetch('k', () => 6)]).toEqual([5, 5]);
    });

    test('a write with tags keeps its place among the writes that are not awaited', async () => {
      const [a, b] = await two(url);
      const tagged = (key: string) => a.set(key, 'first', { tags: [key] });
      await Promise.all([
        tagged('k'),
        a.delete('k'),
        tagged('l'),
        a.set('l', 'second'),
        tagged('m'),
        a.invalidate('m'),
      ]);
      await Promise.all([tagged('n'), a.close()]);
      expect(await b.getMany(['k', 'l', 'm', 'n'])).toEqual([undefined, 'second', undefined, 'first']);
    });

    test.each(['set', 'delete', 'clear', 'invalidate'] as const)(
      'a fetch after a %s of another process does not get the result of an earlier load',
      async (method) => {
        const [a, b] = await two(url);
        // The first write waits for a lease, which is longer than a load can be joined.
        await b.delete('other');
        for (const former of ['old', undefined]) {
          const [began, ending] = [Promise.withResolvers<void>(), Promise.withResolvers<string | undefined>()];
          const options = { tags: ['k'] };
          await a.delete('k');
          const early = a.fetch('k', () => (began.resolve(), ending.promise), options);
          await began.promise;
          await b[method]('k', 'new', options);
          const later = a.fetch('k', () => 'new', options);
          await a.has('k');
          ending.resolve(former);
          expect([await early, await later]).toEqual([former, 'new']);
        }
      },
    );

    test('a fetch that waits for an earlier load does not take its absence after an invalidation', async () => {
      const name = `c${names++}`;
      const [a, b, ...others] = await Promise.all([0, 1, 2, 3, 4].map(() => open({ name, url })));
      const options = { tags: ['t'] };
      for (const [key, value] of [['present', 'new'], ['absent']]) {
        const [began, ending] = [Promise.withResolvers<void>(), Promise.withResolvers<undefined>()];
        const early = a.fetch(key, () => (began.resolve(), ending.promise), options);
        await began.promise;
        await b.invalidate('t');
        // A fetch of the same process now waits for the lease too, as it does when the load is old.
        loadsOf(a).forget(key);
        const leases = watchLeases();
        let loads = 0;
        const load = async () => {
          loads++;
          await until('the four others wait for this load too', () => loads > 1 || leases.waiters() >= 8);
          return value;
        };
        const later = [a, b, ...others].map((cache) => cache.fetch(key, load, options));
        await until('all wait for the early load', () => leases.askers() >= 5 && leases.waiters() >= 4);
        ending.resolve(undefined);
        expect([await early, await Promise.all(later)]).toEqual([undefined, Array(5).fill(value)]);
        // On a loaded machine, a fetch may begin only during the second load.
        expect(loads).toBeLessThan(3);
      }
    });

    test('parts have their own keys and options, and deletions and tags reach all versions', async () => {
      const [a, b] = await two(url);
      const [v1, v2] = [a.part<number>('price', { version: 1 }), b.part<string>('price', { version: 'two' })];
      await v1.set(7, 10, { tags: ['t'] });
      await a.part('user').set(7, new Date(1));
      for (let i = 0; i < 5; i++) expect([await v1.get(7), await v2.get(7)]).toEqual([10, undefined]);
      expect([await v1.has(7), await v2.has(7), await a.has('price:7')]).toEqual([true, false, false]);
      expect([await listed(v2.keys()), await listed(a.keys())]).toEqual([['7'], ['price:7', 'user:7']]);
      for (const end of [() => v1.delete(7), () => v1.invalidate('t'), () => v1.clear()]) {
        for (let i = 0; i < 5; i++) expect(await v2.fetch(7, () => 'ten', { tags: ['t'] })).toBe('ten');
        expect([await v2.get(7), await v1.get(7)]).toEqual(['ten', undefined]);
        await end();
        expect(await v2.get(7)).toBeUndefined();
      }
      const leases = watchLeases();
      const awaited = (value: number) => () => until('a fetch waits', () => leases.askers() > 0 && value);
      const both = [v1.fetch(8, awaited(1)), a.part('price', { version: 2 }).fetch(8, awaited(2))];
      expect([await Promise.all(both), await b.get('user:7')]).toEqual([[1, 2], new Date(1)]);
      expectTypeOf(await a.fetch('k', async () => ({ id: 1 }))).toEqualTypeOf<{ id: number }>();
    });

    test('many keys are set, fetched with one load, and deleted', async () => {
      const [a, b] = await two(url);
      const calls: number[][] = [];
      const load = (ids: number[]) => new Map(ids.map((id) => [id, id === 3 ? undefined : -id]));
      const noted = (ids: number[]) => load(calls[calls.push(ids.sort((x, y) => x - y)) - 1]);
      await a.setMany(new Map([1, 2].map((id) => [id, id])), { tags: ['t'] });
      expect(await b.fetchMany([4, 1, 3, 2, 4], noted)).toEqual([-4, 1, undefined, 2, -4]);
      expect(calls.splice(0)).toEqual([[3, 4]]);
      expect(await b.fetchMany<string | number, number>(['20', 21], () => new Map().set(20, 1).set('21', 2))).toEqual([
        1, 2,
      ]);
      const leases = watchLeases();
      const overlapping = (ids: number[]) => until(() => leases.contenders() === 6).then(() => noted(ids));
      const crossed = [a.fetchMany([5, 6, 7], overlapping), b.fetchMany([8, 7, 6], overlapping)];
      expect((await Promise.all(crossed)).flat()).toEqual([-5, -6, -7, -8, -7, -6]);
      expect(calls.flat().sort((x, y) => x - y)).toEqual([5, 6, 7, 8]);
      await expect(a.fetchMany([9, 10], () => [10, 9] as never)).rejects.toThrow('must return a Map');
      await expect(
        a.setMany([
          [9, 1],
          [10, undefined],
        ]),
      ).rejects.toThrow('undefined cannot');
      expect([await a.deleteMany([1, 3, 4, 9]), await b.getMany([1, 2, 4])]).toEqual([2, [undefined, 2, undefined]]);
    });

    test.each(['set', 'delete', 'clear'] as const)('a load does not undo a %s', async (method) => {
      const [a, b] = await two(url);
      expect(await a.fetch('k', () => b[method]('k', 'new').then(() => 'old'))).toBe('old');
      expect(await a.get('k')).toBe(method === 'set' ? 'new' : undefined);
    });
  });

test('a project is part of the key, and a value expires after an hour unless it is told otherwise', async () => {
  await using server = await startServer();
  const projects = [undefined, 'shop', 's*', 'é:}'];
  const caches = await Promise.all(projects.map((project) => open({ name: 'users', url: server.url, project })));
  for (const [i, cache] of caches.entries()) expect(await cache.fetch(7, () => i)).toBe(i);
  await caches[2].clear();
  expect(await Promise.all(caches.map((cache) => listed(cache.keys())))).toEqual([['7'], ['7'], [], ['7']]);
  await caches[0].set(8, 1, Infinity);
  const hoursOf = (key: string) => Math.round((server.command('TTL', key) as number) / 3600);
  expect([hoursOf('{users:7}'), hoursOf('{shop/users:7}'), server.command('TTL', '{users:8}')]).toEqual([1, 1, -1]);
});

test('no eviction and no wrong clock brings an invalidated value back', async () => {
  await using server = await startServer();
  const [cache] = await two(server.url, { nearMemory: 0 });
  const steps = fc.array(fc.tuple(fc.constantFrom('set', 'invalidate', 'evict', 'clock', 'get'), fc.nat(3)), {
    size: 'medium',
  });
  onTestFinished(() => void vi.useRealTimers());
  const check = fc.property(steps, async (all) => {
    const valid = new Set<number>();
    await cache.clear();
    expect(server.command('KEYS', '*}')).toEqual([]);
    for (const [step, i] of all) {
      const ofTags = (server.command('KEYS', '*slotcache-tags*') as string[]).sort()[i];
      if (step === 'set') await cache.set(i, i, { tags: [String(i)] }).then(() => valid.add(i));
      if (step === 'invalidate') await cache.invalidate(String(i)).then(() => valid.delete(i));
      if (step === 'evict' && ofTags !== undefined) server.command('DEL', ofTags);
      if (step === 'clock') vi.setSystemTime(i * 1e12);
      if (step === 'get' && !valid.has(i)) expect(await cache.get(i)).toBeUndefined();
    }
  });
  await fc.assert(check, { numRuns: rounds(30, 500) });
});

test('an invalidation has a fixed cost, and a mark lives as long as its values', async () => {
  await using server = await startServer();
  const [cache] = await two(server.url);
  const markTtl = () => server.command('TTL', (server.command('KEYS', '*tags:x}') as string[])[0]);
  await cache.set('short', 1, { tags: ['x'], ttlMs: 30_000 });
  expect(markTtl()).toSatisfy((seconds: number) => seconds > 0 && seconds <= 60);
  await cache.fetch('long', () => 1, { tags: ['x'], ttlMs: 1e9 });
  expect(markTtl()).toBeGreaterThanOrEqual(1e6);
  await Promise.all(Array.from({ length: 1000 }, (_, i) => cache.set(i, i, { tags: ['x'], ttlMs: Infinity })));
  expect(markTtl()).toBe(-1);
  server.command('CONFIG', 'RESETSTAT');
  server.command('CONFIG', 'SET', 'maxmemory', 1);
  await cache.invalidate('x');
  expect(
    String(server.command('INFO', 'commandstats'))
      .match(/(?<=calls=)[1-9]\d*(?=,usec=)/g)!
      .map(Number),
  ).toSatisfy((calls: number[]) => Math.max(...calls) <= 4);
  expect([await cache.get(7), await cache.fetch(8, () => 'new', { tags: ['x'] })]).toEqual([undefined, 'new']);
});

test('an invalidation that has failed is repeated, and its values miss meanwhile', async () => {
  await using server = await startServer();
  const [a, b] = await two(server.url, { timeoutMs: 2000 });
  await a.set('k', 'old', { tags: ['x'] });
  server.command('ACL', 'SETUSER', 'default', '-eval');
  await expect(a.invalidate('x')).rejects.toThrow('NOPERM');
  expect([await a.get('k'), await b.get('k')]).toEqual([undefined, 'old']);
  server.command('ACL', 'SETUSER', 'default', '+eval');
  await until(async () => (await b.get('k')) === undefined);
});

test('after a failover, copies follow the new master', async () => {
  await using cluster = await startCluster({ groups: 1, replicas: 1 });
  const [a, b] = await two(cluster.url);
  await a.set('k', 1);
  for (let i = 0; i < 5; i++) await b.get('k');
  await cluster.kill(1);
  await cluster.settled();
  await a.set('k', 2);
  expect(await b.get('k')).toBe(2);
});

test('a silent server costs misses, and does not return with a value whose change has failed', async () => {
  await using server = await startServer();
  const [a, b] = await two(server.url, { timeoutMs: 2000 });
  await a.set('k', 'old');
  await a.get('k');
  await server.advance(LEASE_MS + 5);
  server.delay(60_000);
  expect(await a.fetch('k', () => 'loaded')).toBe('loaded');
  await expect(a.set('k', 'new')).rejects.toMatchObject({ name: 'CacheError' });
  server.delay(0);
  await until(async () => {
    expect(await a.get('k')).toBeUndefined();
    return !(await b.has('k'));
  });
});

test('a waiter of the same process takes over from a loader that hangs', async () => {
  await using server = await startServer();
  const [cache] = await two(server.url);
  await new Promise((begun) => void cache.fetch('k', () => new Promise(begun)));
  const { monotonicMs } = realClock;
  const clock = vi.spyOn(realClock, 'monotonicMs').mockImplementation(() => monotonicMs() + 1000);
  onTestFinished(() => clock.mockRestore());
  const leases = watchLeases();
  const second = cache.fetch('k', () => 'second');
  await until('the second fetch waits', () => leases.askers() > 0);
  // After a minute, the load counts as hung, and its lease is no longer renewed.
  clock.mockImplementation(() => monotonicMs() + 61_000);
  await server.advance(4000);
  expect(await second).toBe('second');
});

test('a load that seems dead is joined and not voided, so its result is stored', async () => {
  await using server = await startServer();
  const [a, b] = await two(server.url);
  const ends: ((value: string) => void)[] = [];
  const load = () => new Promise<string>((end) => ends.push(end));
  const first = a.fetch('k', load);
  await until(() => ends.length === 1);
  const second = b.fetch('k', load);
  const [lease] = server.command('KEYS', '*') as string[];
  await until(() => server.command('PEXPIRE', lease, 10_000) === 1 && ends.length === 2);
  ends[0]('first');
  expect([await first, await b.get('k')]).toEqual(['first', 'first']);
  ends[1]('second');
  expect([await second, await b.get('k')]).toEqual(['second', 'first']);
});

test('an unchanged value is transferred once, however it is read', async () => {
  await using server = await startServer();
  const [a, b] = await two(server.url);
  server.command('SET', `{c${names - 1}:k}`, 'j:{"text":"v"}');
  const values = await Promise.all(Array.from({ length: 300 }, () => b.fetch('k', () => 'unused')));
  await server.advance(LEASE_MS + 50);
  expect([new Set(values).size, await b.get('k')]).toEqual([300, { text: 'v' }]);
  expect(String(server.command('INFO', 'commandstats'))).toContain('cmdstat_get:calls=1,');
  await a.set('k', 'new');
  expect(await b.get('k')).toBe('new');
});

test('a loaded value that cannot be stored is returned, and reported', async () => {
  await using server = await startServer();
  const errors: string[] = [];
  const [cache] = await two(server.url, { onError: ({ message }) => errors.push(message) });
  const load = () => ({ home: new AbortController() });
  expect(await Promise.all([cache.fetch('k', load), cache.fetch('k', load)])).toEqual([load(), load()]);
  expect([errors, await cache.has('k')]).toEqual([[expect.stringContaining('instance of AbortController')], false]);
});

test('a cache leaves a former master, if its address leads to the new one', async () => {
  await using former = await startServer();
  await using next = await startServer();
  let { port } = former;
  const relay = createServer((socket) => pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined)).listen(
    0,
  );
  onTestFinished(() => void relay.close());
  const [cache] = await two(`redis://127.0.0.1:${(relay.address() as AddressInfo).port}`);
  next.command('SET', 'other', 1);
  port = next.port;
  former.command('REPLICAOF', '127.0.0.1', next.port);
  await cache.set('k', 1);
  expect(next.command('KEYS', '*:k}')).toHaveLength(1);
});

test('a local cache stores a load, unless a write has overlapped it', async () => {
  const cache = await open({ name: 'overlap', private: true });
  const keys = Array.from({ length: 300 }, (_, i) => i);
  const load = async (key: number) => {
    if (key === 1) await cache.delete(key);
    if (key === 299) await cache.invalidate('t299');
    return key;
  };
  const fetched = await Promise.all(keys.map((key) => cache.fetch(key, () => load(key), { tags: ['all', `t${key}`] })));
  expect(fetched).toEqual(keys);
  expect(await cache.getMany(keys)).toEqual(keys.with(1, undefined as never).with(299, undefined as never));
  await cache.invalidate('all');
  expect(await cache.get(0)).toBeUndefined();
});

test('a loader that would wait for itself gets an error', async () => {
  await using server = await startServer();
  const [cache] = await two(server.url);
  const through = (key: string, next: () => Promise<unknown>) => () => cache.fetch(key, next);
  const own = through('a', () => cache.fetch('a', () => 1));
  const loads = loadsOf(cache);
  // This inner fetch does not join the outer one, as if it came late.
  const later = through('b', () => (loads.forget('b'), cache.fetch('b', () => 1)));
  let begun = 0;
  const allBegun = () => (begun++, until(() => begun >= 3));
  const load = (i: number): Promise<unknown> => cache.fetch(i, () => allBegun().then(() => load((i + 1) % 3)));
  const circle = [0, 1, 2].map((i) => () => load(i));
  await Promise.all([own, later, ...circle].map((fetch) => expect(fetch()).rejects.toThrow('wait for itself')));
  // This load lasts until the loaders of `c` and `d` have been checked for a circle.
  const slow = () => cache.fetch('slow', () => until(() => loads['waits'].size >= 2 && 1));
  expect(await Promise.all([slow(), through('c', slow)(), through('d', through('c', slow))()])).toEqual([1, 1, 1]);
});

test('an expired value does not hide a refusal of the source', async () => {
  await using server = await startServer();
  const [cache] = await two(server.url, { ttlMs: 60_000, staleIfErrorMs: 60_000 });
  const fetch = (error: object, options = {}) =>
    cache.fetch('k', () => Promise.reject(error), options).catch(() => 'error');
  await cache.set('k', 'old');
  await server.advance(61_000);
  const errors = [{ status: 403 }, { response: { statusCode: 404 } }, { statusCode: 429 }, { status: 503 }];
  for (const [i, error] of errors.entries()) expect(await fetch(error)).toBe(i < 2 ? 'error' : 'old');
  expect(await fetch(errors[0], { staleIf: () => true })).toBe('old');
});

test('a cache follows the clock and the resets of the test kit', async () => {
  await using server = await startServer({ followFakeTimers: true });
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const [cache] = await two(server.url, { ttlMs: 1000, staleIfErrorMs: 60_000 });
  const empty = server.snapshot();
  const ends = [
    () => server.advance(1001),
    async () => void vi.advanceTimersByTime(1001),
    () => server.flush(),
    async () => server.restore(empty),
  ];
  for (const end of ends) {
    await cache.set('k', 1);
    for (let i = 0; i < 5; i++) expect(await cache.get('k')).toBe(1);
    await end();
    expect(await cache.get('k')).toBeUndefined();
  }
  const hang = () => new Promise(() => void server.advance(3_600_000));
  await expect(cache.fetch('k', hang, { loadTimeoutMs: 3_600_000 })).rejects.toMatchObject({ code: 'TIMEOUT' });
});

test('channels and counts tell hits, misses, stale answers, loads and errors apart', async () => {
  await using server = await startServer();
  const cache = await open({ name: 'seen', url: server.url, ttlMs: 1000, staleIfErrorMs: 60_000 });
  const seen: string[] = [];
  const note = (message: unknown, channel: string | symbol) =>
    void ((message as { name: string }).name === 'seen' && seen.push(String(channel).replace(/.*slotcache:/, '')));
  for (const each of ['hit', 'miss', 'stale', 'error', 'load:start', 'load:error']) {
    const channel = each.includes(':') ? `tracing:slotcache:${each}` : `slotcache:${each}`;
    subscribe(channel, note);
    onTestFinished(() => void unsubscribe(channel, note));
  }
  await cache.fetch('k', () => 1, 30_000);
  await cache.get('k');
  await server.advance(30_001);
  await cache.fetch('k', () => Promise.reject(new Error('down')));
  expect(seen.join(' ')).toBe('miss load:start hit miss load:start load:error stale error');
  const counts = { hits: 1, staleHits: 1, misses: 2, loads: 2, loadErrors: 1, errors: 1, server: { evictions: 0 } };
  expect(await cache.stats()).toMatchObject(counts);
  // After many misses, a fetch takes another way.
  for (const key of [1, 2, 3, 4, 5, 6, 6, 6]) await cache.fetch(key, () => 1, 60_000);
  expect(await cache.stats()).toMatchObject({ hits: 3, misses: 8, loads: 8 });
});

test('an application starts during an outage', async () => {
  const [port, errors] = [freePort(), [] as Error[]];
  const [cache] = await two(`redis://127.0.0.1:${port}`, { onError: (error) => errors.push(error) });
  expect([await cache.fetch('k', () => 1), errors[0]]).toMatchObject([1, { code: 'CONNECT_FAILED' }]);
  await using server = await startServer({ port });
  await until(() => cache.fetch('k', () => 1).then(() => (server.command('KEYS', '*:k}') as string[]).length === 1));
});

test('mistakes are named', async () => {
  await using server = await startServer({ requirepass: 'secret' });
  const { port, url } = server;
  await expect(openCache({ name: 'a', ttl: 1 } as never)).rejects.toThrow("mean 'ttlMs'");
  await expect(openCache({ name: 'a/b' })).rejects.toThrow('needs a name');
  await expect(openCache({ project: 'p', name: 'a', maxmemory: 'much' })).rejects.toThrow('must be a size');
  await expect(two(`redis://127.0.0.1:${port}`)).rejects.toThrow('NOAUTH');
  await expect(two(`redis://:wrong@127.0.0.1:${port}`)).rejects.toThrow('WRONGPASS');
  const cache = await open({ name: 'a', url });
  await expect(cache.get(undefined as never)).rejects.toThrow('not undefined');
  await expect(cache.fetch('}slotcache-tags', () => 1)).rejects.toThrow('reserved');
  expect(() => cache.part('a:b')).toThrow('needs a name');
  expect(() => cache.part('a', { version: 'a\nb' })).toThrow('one line');
  await expect(cache.set('k', 1, { ttlMs: 0 })).rejects.toThrow('above 0');
  for (const tags of ['x', [7], null])
    await expect(cache.set('k', 1, { tags } as never)).rejects.toThrow('array of strings');
  await expect(cache.invalidate(undefined as never)).rejects.toThrow('array of strings');
  for (const bytes of ['of another program', 't:', 'n:', 'n:1', 't:\n', `t:${'0'.repeat(23)}[1]\nj1`]) {
    server.command('SET', '{a:k}', bytes);
    expect([await cache.get('k'), await cache.fetch('k', () => 1)]).toEqual([undefined, 1]);
    await cache.delete('k');
  }
  await cache.close();
  await expect(cache.get('k')).rejects.toThrow('closed');
});
