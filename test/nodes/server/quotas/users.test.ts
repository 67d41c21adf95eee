/**
 * The limits of users and fair eviction at a single server.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectSocket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect, type Client } from 'slotcache';
import { openCache } from 'slotcache/cache';
import { startServer } from 'slotcache/testing';
import { MIB } from '../../../../src/base';
import { sleep } from '../../../harness/until';

const sets = (prefix: string, from: number, count: number, ...more: (string | number)[]) =>
  Array.from({ length: count }, (_, i) => ['SET', `${prefix}${from + i}`, randomBytes(950), ...more]);

/** Writes about 1 KB for each key, and returns the distinct errors. */
async function fill(client: Client, prefix: string, count: number, ...more: (string | number)[]): Promise<string[]> {
  const errors = new Set<string>();
  for (let from = 0; from < count; from += 200)
    for (const reply of await client.pipeline(sets(prefix, from, Math.min(200, count - from), ...more)))
      if (reply instanceof Error) errors.add(reply.message);
  return [...errors];
}

async function open(settings: Parameters<typeof startServer>[0] = {}) {
  const server = await startServer(settings);
  onTestFinished(() => server.stop());
  const admin = await connect(server.url);
  const say = (line: string) => admin.command(...line.split(' '));
  const urlOf = (name: string) => `redis://${name}:secret@127.0.0.1:${server.port}`;
  const usageOf = async (name: string) =>
    JSON.parse(String(await say('SLOTCACHE LOAD'))).usage.find((row: { name: string }) => row.name === name);
  return {
    admin,
    say,
    server,
    urlOf,
    usageOf,
    count: async (pattern: string) => ((await say(`KEYS ${pattern}`)) as string[]).length,
    team: async (name: string, rules = '') => {
      await say(`ACL SETUSER ${name} on >secret ~${name}:* &* +@all -@admin ${rules}`.trim());
      return connect(urlOf(name));
    },
  };
}

describe('a limit of memory', () => {
  test('evicts only the keys of its user, also under noeviction', async () => {
    const { admin, count, team, usageOf } = await open({ 'maxmemory-policy': 'noeviction' });
    const [shop, blog] = [await team('shop', 'memory=2mb when-full=evict'), await team('blog')];
    await fill(blog, 'blog:', 3000);
    await fill(admin, 'other:', 100);
    expect(await fill(shop, 'shop:', 10_000)).toEqual([]);
    // The periodic work evicts what the last write has added.
    await expect.poll(async () => (await usageOf('shop')).bytes).toBeLessThanOrEqual(2 * MIB);
    const { bytes, evictedKeys, keys } = await usageOf('shop');
    expect(bytes / (2 * MIB)).toBeCloseTo(1, 1);
    expect([await count('shop:*'), await count('blog:*'), await count('other:*')]).toEqual([keys, 3000, 100]);
    expect(keys + evictedKeys).toBe(10_000);
  });

  test('refuses writes by whomever they come, but lets the user read and delete', async () => {
    const { admin, count, team } = await open({ 'maxmemory-policy': 'allkeys-lru' });
    const shop = await team('shop', 'memory=1mb when-full=refuse');
    const refusal = "OOM the limit 'memory' of the user shop is 1048576, and leaves no room for this command";
    expect(await fill(shop, 'shop:', 2000)).toEqual([refusal]);
    expect(await fill(admin, 'shop:more', 10)).toEqual([refusal]);
    expect(await fill(admin, 'other:', 10)).toEqual([]);
    await expect(shop.command('EVAL', "return redis.call('SET', KEYS[1], 1)", 1, 'shop:x')).rejects.toThrow(refusal);
    expect(await count('shop:*')).toBeGreaterThan(950);
    expect(await shop.command('EXISTS', 'shop:0')).toBe(1);
    await shop.command('DEL', ...Array.from({ length: 100 }, (_, i) => `shop:${i}`));
    expect(await fill(shop, 'shop:new', 50)).toEqual([]);
  });

  test('lets a full user work off its queue, renew a lock and restore a key', async () => {
    const { team } = await open();
    const shop = await team('shop', 'memory=1mb when-full=refuse');
    await shop.pipeline([
      ['RPUSH', 'shop:wait', 'job'],
      ['SET', 'shop:lock', 'mine'],
    ]);
    expect(await fill(shop, 'shop:', 2000)).toHaveLength(1);
    const take = "return redis.call('RPOPLPUSH', KEYS[1], KEYS[2])";
    expect(await shop.command('EVAL', take, 2, 'shop:wait', 'shop:active')).toBe('job');
    const [dump] = await shop.pipeline([
      ['EVAL', "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))", 2, 'shop:0', 'shop:copy'],
    ]);
    expect([dump, await shop.command('SET', 'shop:lock', 'mine', 'PX', 9000)]).toEqual(['OK', 'OK']);
    await expect(shop.command('SET', 'shop:new', 1)).rejects.toThrow(/^OOM/);
  });

  test('of a user that has all keys and refuses also covers those of a narrower login', async () => {
    const { admin, count, say, team } = await open({ 'maxmemory-policy': 'allkeys-lru' });
    await say('ACL SETUSER app ~* +@all memory=1mb when-full=refuse');
    await team('login');
    expect(await fill(admin, 'login:', 2000)).toEqual([expect.stringContaining('of the user app')]);
    expect(await count('login:*')).toBeLessThan(1100);
  });

  test('counts the keys that were there before, and follows a change', async () => {
    const { say, team, usageOf } = await open();
    await fill(await team('shop'), 'shop:', 5000);
    for (const mib of [3, 1]) {
      await say(`ACL SETUSER shop memory=${mib}mb when-full=evict`);
      await expect.poll(async () => (await usageOf('shop')).bytes / (mib * MIB)).toBeCloseTo(1, 1);
    }
  });

  test('cannot be passed by a COPY from elsewhere', async () => {
    const { admin, team, usageOf } = await open();
    await team('shop', 'memory=1mb when-full=refuse');
    await admin.command('SET', 'large', randomBytes(3 * MIB));
    await expect(admin.command('COPY', 'large', 'shop:large')).rejects.toThrow(/^OOM the limit/);
    expect((await usageOf('shop')).bytes).toBeLessThan(1.1 * MIB);
    expect(await admin.command('EXISTS', 'large')).toBe(1);
  });

  test.for(['memory=2', 'memory=lots', 'when-full=drop', 'rate=0', 'deny-host=shop.example'])(
    'the rule %s is refused, and changes nothing',
    async (rule) => {
      const { say, team } = await open();
      await team('shop');
      const before = await say('ACL LIST');
      await expect(say(`ACL SETUSER shop connections=5 ${rule}`)).rejects.toThrow(rule);
      expect(await say('ACL LIST')).toEqual(before);
    },
  );
});

test('a key counts for users with a rule, and then for the longest pattern', async () => {
  const { admin, say, usageOf } = await open();
  const users = ['shop ~shop:*', 'carts ~shop:cart:*', 'twin ~shop:cart:*', 'reader %R~shop:*', 'all ~* memory=1gb'];
  for (const user of users) await say(`ACL SETUSER ${user} +@all`);
  await admin.pipeline([...sets('shop:item:', 0, 1), ...sets('shop:cart:', 0, 10), ...sets('else:', 0, 100)]);
  const keys = () => Promise.all(users.map(async (user) => (await usageOf(user.split(' ')[0]))?.keys ?? 0));
  await expect.poll(keys).toEqual([1, 10, 10, 0, 100]);
  await say('ACL SETUSER shop memory=1gb');
  await expect.poll(keys).toEqual([11, 0, 0, 0, 100]);
  await say('ACL DELUSER shop');
  await expect.poll(keys).toEqual([0, 10, 10, 0, 101]);
});

describe('with no limit', () => {
  test.for(['allkeys-lru', 'allkeys-lfu', 'allkeys-random', 'allkeys-s3fifo', 'volatile-lru', 'volatile-ttl'])(
    'a small team loses nothing to a large one: %s',
    async (policy) => {
      const { count, say, team } = await open({ maxmemory: 16 * MIB });
      await say(`CONFIG SET maxmemory-policy ${policy}`);
      const [logins, pages] = [await team('logins'), await team('pages')];
      await fill(logins, 'logins:', 500, 'EX', 100);
      expect(await fill(pages, 'pages:', 40_000, 'EX', 1000)).toEqual([]);
      expect(await count('logins:*')).toBe(500);
      expect(await count('pages:*')).toBeGreaterThan(10_000);
    },
  );

  test('two large teams end with equal parts', async () => {
    const { count, team } = await open({ maxmemory: 16 * MIB, 'maxmemory-policy': 'allkeys-lru' });
    await fill(await team('ada'), 'ada:', 20_000);
    await fill(await team('bob'), 'bob:', 40_000);
    expect((await count('ada:*')) / (await count('bob:*'))).toBeCloseTo(1, 0);
  });

  test('a large team whose keys cannot go is refused, and the small one goes on', async () => {
    const { count, team } = await open({ maxmemory: 16 * MIB, 'maxmemory-policy': 'volatile-lru' });
    const [logins, pages] = [await team('logins'), await team('pages')];
    await fill(logins, 'logins:', 500, 'EX', 100);
    expect(await fill(pages, 'pages:', 20_000)).toEqual([expect.stringMatching(/^OOM/)]);
    expect(await fill(logins, 'logins:new', 100, 'EX', 100)).toEqual([]);
    expect(await count('logins:*')).toBe(600);
  });
});

describe('openCache', () => {
  const load = async (cache: Awaited<ReturnType<typeof openCache>>, count: number) => {
    for (let from = 0; from < count; from += 200)
      await Promise.all(Array.from({ length: 200 }, (_, i) => cache.set(`k${from + i}`, randomBytes(950))));
  };

  test('keeps to its maxmemory with the rights of an application', async () => {
    const { admin, count, say, urlOf } = await open();
    await say('ACL SETUSER app on >secret ~* &* +@all -@admin -@dangerous');
    await admin.command('SET', '{pages:7}:profile', 'not of the cache');
    await admin.command('HSET', '{pages:7:profile}', 'neither', 1);
    await using cache = await openCache({ name: 'pages', url: urlOf('app'), maxmemory: '2mb' });
    await load(cache, 6000);
    expect(await count('*')).toBeGreaterThan(1500);
    expect(await count('*')).toBeLessThan(2200);
    expect(await say('GET {pages:7}:profile')).toBe('not of the cache');
    expect(await say('EXISTS {pages:7:profile}')).toBe(1);
  });

  test.for(['noeviction', 'volatile-lru', 'allkeys-lru'])('gives way to all other keys: %s', async (policy) => {
    const { admin, count, say, server } = await open({ maxmemory: 16 * MIB });
    await say(`CONFIG SET maxmemory-policy ${policy}`);
    await fill(admin, 'session:', 500, 'EX', 100);
    await using cache = await openCache({ name: 'pages', url: server.url });
    await load(cache, 20_000);
    expect(await fill(admin, 'job:', 12_000)).toEqual([]);
    expect([await count('session:*'), await count('job:*')]).toEqual([500, 12_000]);
  });

  test('warns once where it cannot keep to it', async () => {
    const { say, urlOf } = await open();
    await say('ACL SETUSER app on >secret ~* &* +@all -slotcache');
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    await using cache = await openCache({ name: 'pages', url: urlOf('app'), maxmemory: '2mb' });
    await load(cache, 400);
    expect(warn.mock.calls).toEqual([[expect.stringContaining('cannot keep to its maxmemory'), 'SlotcacheWarning']]);
  });
});

describe('the limits of clients', () => {
  test('connections', async () => {
    const { team, urlOf } = await open();
    const first = await team('shop', 'connections=2');
    await connect(urlOf('shop'));
    await expect(connect(urlOf('shop'))).rejects.toThrow("the limit 'connections' of the user shop is 2");
    await first.close();
    await vi.waitFor(() => connect(urlOf('shop')));
  });

  test('commands beyond the rate wait in their order, and others do not', async () => {
    const { say, team } = await open();
    const shop = await team('shop', 'rate=200');
    const startMs = performance.now();
    const counted = shop.pipeline(Array.from({ length: 300 }, () => ['INCR', 'shop:n']));
    expect(Number(await say('GET shop:n'))).toBeLessThan(300);
    expect(await counted).toEqual(Array.from({ length: 300 }, (_, i) => i + 1));
    expect(performance.now() - startMs).toBeGreaterThan(450);
  });

  test('a command that waits for the rate takes nothing for a client that has left', async () => {
    const { say, server } = await open();
    await say('ACL SETUSER shop on >secret ~* +@all rate=1');
    const socket = connectSocket(server.port, '127.0.0.1');
    socket.write('AUTH shop secret\r\nPING\r\nBLPOP jobs 0\r\n');
    await once(socket, 'data');
    socket.destroy();
    await expect.poll(() => say('CLIENT LIST'), { interval: 10 }).not.toContain('user=shop');
    await say('RPUSH jobs a');
    await sleep(1200);
    expect(await say('LLEN jobs')).toBe(1);
  });

  test('a client is kept out by its name or its host', async () => {
    const { say, team, urlOf } = await open();
    const [good, bad] = [await team('shop'), await team('shop')];
    await bad.command('CLIENT', 'SETNAME', 'importer');
    await say('ACL SETUSER shop deny-name=importer');
    await expect(bad.command('GET', 'shop:a')).rejects.toThrow();
    expect(await good.command('GET', 'shop:a')).toBeNull();
    const again = await connect(urlOf('shop'));
    const replies = await again.pipeline([
      ['CLIENT', 'SETNAME', 'importer'],
      ['SET', 'shop:a', 1],
    ]);
    expect(String(replies[1])).toContain('keeps out the clients named importer');
    await say('ACL SETUSER shop allow-name=importer deny-host=127.0.0.1');
    await expect(connect(urlOf('shop'))).rejects.toThrow('keeps out the clients from 127.0.0.1');
    expect(await say('EXISTS shop:a')).toBe(0);
  });
});
