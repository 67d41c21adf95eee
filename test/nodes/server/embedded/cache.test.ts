import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCache, type CacheOptions } from 'slotcache';
import { MIB } from '../../../../src/base';
import { build } from '../../../harness/daemon';
import { makeFolder } from '../../../harness/folder';
import { until } from '../../../harness/until';

function open(options: CacheOptions = {}) {
  const cache = createCache(options);
  onTestFinished(() => cache.close());
  return cache;
}

test('it stores text and bytes of any length, and lets them expire', async () => {
  const cache = open();
  for (const value of ['', 'OK', 'zoë 缓存', 'x'.repeat(20_000), 'é'.repeat(MIB)]) {
    cache.set(value, value);
    expect([cache.get(value), cache.delete(value), cache.delete(value), cache.get(value)]).toEqual([
      value,
      true,
      false,
      undefined,
    ]);
  }
  cache.set(1, Buffer.from([255, 0]));
  cache.set('short', 1, { ttlMs: 0.5 });
  await until(() => cache.size === 1);
  expect(cache.getBuffer('1')).toEqual(Buffer.from([255, 0]));
});

test('scripts of any length, transactions and blocking commands answer at once', () => {
  const cache = open();
  const script = ['EVAL', "for i = 1, 30000 do redis.call('INCR', 'n') end return redis.call('GET', 'n')", 0];
  expect(cache.command(...script)).toBe('30000');
  for (const words of [['MULTI'], script, ['INCR', 'n']]) cache.command(...words);
  expect(() => cache.get('n')).toThrow('only command()');
  expect(cache.command('EXEC')).toEqual(['60000', 60_001]);
  expect([cache.command('BLPOP', 'none', 0), cache.command('WAIT', 1, 0), cache.get('n')]).toEqual([null, 0, '60001']);
});

test('mistakes are named, and change nothing', async () => {
  const cache = open({ maxmemory: '1mb' });
  cache.command('HSET', 'hash', 'a', 1);
  expect(() => cache.get('hash')).toThrow('WRONGTYPE');
  expect(() => cache.set('a', {} as never)).toThrow('not object');
  expect(() => cache.set('a', 1, { ttl: 1 } as never)).toThrow("no option 'ttl'");
  expect(() => cache.set('a', Buffer.alloc(2 * MIB))).toThrow('larger');
  expect(() => cache.command('SUBSCRIBE', 'a')).toThrow('needs a server');
  expect(() => createCache({ maxMemory: 1 } as never)).toThrow("mean 'maxmemory'");
  for (const maxmemory of [1e6 / 3, NaN]) expect(() => createCache({ maxmemory })).toThrow("setting 'maxmemory'");
  await expect(cache.save(undefined as never)).rejects.toThrow('takes the path');
  await expect(cache.save(join(makeFolder(), 'no', 'folder'))).rejects.toMatchObject({ code: 'FILE_FAILED' });
  expect(cache.size).toBe(1);
  await cache.close();
  expect(() => cache.get('a')).toThrow('closed');
});

test.each(['allkeys-lru', 'allkeys-s3fifo'] as const)(
  '%s evicts as it writes, but not the key that was just set',
  (policy) => {
    const cache = open({ maxmemory: '8mb', policy });
    const value = Buffer.alloc(1024);
    let [peakBytes, misses] = [0, 0];
    for (let i = 0; i < 30_000; i++) {
      cache.set(i, value);
      peakBytes = Math.max(peakBytes, cache.usedBytes);
      if (cache.getBuffer(i) === undefined) misses++;
    }
    expect(peakBytes).toBeLessThan(8.1 * MIB);
    expect([misses, cache.size > 6000]).toEqual([0, true]);
  },
);

test('a file has the keys of the moment of save(), loads as far as it fits, and is refused whole if it is damaged', async () => {
  const [cache, small, folder] = [open(), open({ maxmemory: '2mb' }), makeFolder()];
  const path = join(folder, 'cache.rdb');
  for (let i = 0; i < 10_000; i++) cache.set(i, 'v'.repeat(1000), { ttlMs: 1e7 });
  expect(cache.load(path)).toBe(false);
  const saves = [cache.save(path), cache.save(`${path}.2`)];
  cache.set('later', 1);
  await Promise.all(saves);
  expect([cache.load(path), cache.size, cache.get('later'), readdirSync(folder).length]).toEqual([
    true,
    10_000,
    undefined,
    2,
  ]);
  expect([small.load(path), small.usedBytes <= 2 * MIB, small.size > 1000]).toEqual([true, true, true]);
  writeFileSync(path, readFileSync(path).subarray(0, -100));
  expect(() => cache.load(path)).toThrow(path);
  expect([cache.size, Number(cache.command('TTL', 9999)) > 0]).toEqual([10_000, true]);
});

test('a program ends by itself, but not before its save', () => {
  build();
  const path = join(makeFolder(), 'cache.rdb');
  const program = `const cache = (await import('slotcache')).createCache(); cache.set('a', 1); cache.save(process.argv[1]);`;
  execFileSync(process.execPath, ['--input-type=module', '-e', program, path], { timeout: 60_000 });
  const cache = open();
  expect([cache.load(path), cache.get('a')]).toEqual([true, '1']);
});

test('it has the usual methods, and keeps any bytes', async () => {
  await using cache = createCache({ ttlMs: 1e7, compression: true });
  const bytes = Buffer.from('ff00c8', 'hex');
  for (const key of ['a*1', 'ab', Buffer.concat([Buffer.from('a*'), bytes])]) cache.set(key, 1);
  cache.set('b', 2, 1e9);
  expect([cache.getMany(['b', 'c']), cache.stats()]).toEqual([['2', undefined], { hits: 1, misses: 1, evictions: 0 }]);
  expect(['ab', 'b'].map((key) => Math.round(Number(cache.command('PTTL', key)) / 1e7))).toEqual([1, 100]);
  cache.clear('a*');
  expect([[...cache.keys('a')], cache.has('b'), cache.has('a*1')]).toEqual([['ab'], true, false]);
  cache.command('HSET', 'hash', 'field', bytes);
  const dump = cache.commandBuffer('DUMP', 'hash') as Buffer;
  cache.clear();
  cache.command('RESTORE', 'copy', 0, dump);
  expect([cache.commandBuffer('HGET', 'copy', 'field'), cache.size]).toEqual([bytes, 1]);
});

test('hot keys stay while new ones pass through', () => {
  const cache = open({ maxmemory: '8mb' });
  const value = Buffer.alloc(1000);
  for (let i = 0; i < 500; i++) cache.set(`hot${i}`, value);
  for (let i = 0; i < 100_000; i++) {
    cache.set(i, value);
    cache.getBuffer(`hot${i % 500}`);
  }
  expect(cache.stats()).toMatchObject({ hits: 100_000, misses: 0 });
});

test('caches that nothing refers to are collected', () => {
  build();
  const program = `
    const { createCache } = await import('slotcache');
    let left = 5;
    const registry = new FinalizationRegistry(() => left--);
    Array.from({ length: left }, () => createCache()).forEach((cache) => {
      cache.set('a', 1, 1e7);
      registry.register(cache.node.keyspace.arena);
    });
    for (let i = 0; i < 100 && left > 0; i++) await new Promise((resolve) => setTimeout(resolve, 50)).then(() => gc());
    console.log(left, typeof registry);`;
  expect(String(execFileSync(process.execPath, ['--expose-gc', '--input-type=module', '-e', program]))).toBe(
    '0 object\n',
  );
});

test('OBJECT IDLETIME needs a policy that tracks it, with or without a limit of memory', () => {
  const [unlimited, limited, chosen] = [open(), open({ maxmemory: '64mb' }), open({ policy: 'allkeys-lru' })];
  for (const cache of [unlimited, limited]) {
    cache.set('a', 1);
    expect(cache.command('OBJECT', 'FREQ', 'a')).toBeTypeOf('number');
    expect(() => cache.command('OBJECT', 'IDLETIME', 'a')).toThrow('idle time not tracked');
  }
  chosen.command('RESTORE', 'old', 0, limited.commandBuffer('DUMP', 'a') as Buffer, 'IDLETIME', 1000);
  expect(chosen.command('OBJECT', 'IDLETIME', 'old')).toBeGreaterThanOrEqual(1000);
});
