import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { openCache, type SharedCacheOptions } from 'slotcache/cache';
import { MIB, realTimers } from '../../src/base';
import { Client } from '../../src/net';
import { Child } from '../harness/child';
import { build } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { until } from '../harness/until';
import { serversIn } from './local';

const OPTIONS = { project: 'shop', name: 'users', private: false, timeoutMs: 60_000 };
let folder: string;
let root: string;

beforeAll(build);
beforeEach(() => {
  process.env['SLOTCACHE_DIR'] = folder = makeFolder();
  root = join(folder, `slotcache-${process.geteuid!()}`);
  return () => void delete process.env['SLOTCACHE_DIR'];
});

async function open(options: Partial<SharedCacheOptions> = {}) {
  const cache = await openCache({ ...OPTIONS, lingerMs: 1, onError: () => undefined, ...options });
  onTestFinished(() => cache.close());
  return cache;
}

const programOf = (body: string) =>
  `require('slotcache/cache').openCache(${JSON.stringify(OPTIONS)}).then(async (cache) => { ${body} })`;
const start = (body: string) => new Child([process.execPath, '-e', programOf(body)]);

test('racing processes get one server and one load, end by themselves, and leave the value to later ones', async () => {
  const children = Array.from({ length: 6 }, () => start("console.log(await cache.fetch('k', () => process.pid))"));
  await Promise.all(children.map(({ ended }) => ended));
  const thread = new Worker(programOf("require('worker_threads').parentPort.postMessage(await cache.get('k'))"), {
    eval: true,
    execArgv: [],
  });
  const [[value]] = await Promise.all([once(thread, 'message'), once(thread, 'exit')]);
  expect(children.map(({ log }) => log)).toEqual(children.map(() => `${value}\n`));
  expect(serversIn(folder)).toHaveLength(1);
  // A server that nobody can reach any more ends.
  rmSync(root, { recursive: true });
  await until(() => serversIn(folder).length === 0);
});

test('another process loads the key if the loader dies', async () => {
  const cache = await open();
  const child = start("await cache.fetch('k', () => new Promise(() => setInterval(console.log, 10, 'loading')))");
  await child.says(/loading/);
  const fetched = cache.fetch('k', () => (child.isAlive ? 'too early' : 'second'));
  await child.kill();
  expect([await fetched, await cache.get('k')]).toEqual(['second', 'second']);
});

test('a killed server returns with the last size, and leaves nothing after its last user', async () => {
  const [cache, later] = [await open({ maxmemory: '4mb' }), await open({ maxmemory: '8mb', compression: true })];
  await cache.set('k', 'old');
  await cache.get('k');
  await expect(later.set('large', Buffer.alloc(5 * MIB))).rejects.toThrow('half of maxmemory');
  await until(() =>
    cache.set('large', Buffer.alloc(3 * MIB)).then(
      () => true,
      () => false,
    ),
  );
  await cache.close();
  process.kill(serversIn(folder)[0], 'SIGKILL');
  expect(await later.fetch('k', () => 'loaded')).toBe('loaded');
  await later.set('k', 'new');
  expect([await later.get('k'), (await later.stats()).server?.maxBytes]).toEqual(['new', 8 * MIB]);
  await later.close();
  await until(() => serversIn(folder).length === 0);
  expect(readdirSync(root)).toEqual([]);
});

test('a loader that blocks its process for seconds stores its value', async () => {
  const cache = await open();
  await cache.fetch('k', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3300));
  expect(await cache.get('k')).toBe('timed-out');
});

test('projects do not meet', async () => {
  const [a, b] = [await open(), await open({ project: 'other' })];
  await a.set('k', 1);
  expect(await b.get('k')).toBeUndefined();
});

test('a local cache needs a project, and is private in a test', async () => {
  await expect(openCache({ name: 'users' })).rejects.toThrow("project: 'shop'");
  const [usual, tested] = [await open(), await open({ private: undefined })];
  await tested.set('k', 'mock');
  expect(await usual.get('k')).toBeUndefined();
});

test('a private cache follows the clock of the test, and lets its process end', async () => {
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const cache = await open({ private: true, ttlMs: 1 });
  await cache.set('k', 1);
  for (let i = 0; i < 20; i++) expect(await cache.get('k')).toBe(1);
  vi.advanceTimersByTime(2);
  expect([await cache.get('k'), await cache.has('k')]).toEqual([undefined, false]);
  const hang = () => new Promise(() => vi.advanceTimersByTime(3_600_000));
  await expect(cache.fetch('k', hang, { loadTimeoutMs: 3_600_000 })).rejects.toMatchObject({ code: 'TIMEOUT' });
  const program = programOf("console.log(await cache.fetch('k', () => 7))").replace(
    '"private":false',
    '"private":true',
  );
  const child = new Child([process.execPath, '-e', program]);
  await child.ended;
  expect([child.log, serversIn(folder)]).toEqual(['7\n', []]);
});

test('a private cache is that of one process, ignores the URL, and leaves nothing', async () => {
  const options = { private: true, url: 'redis://127.0.0.1:1', lingerMs: 60_000 };
  const [usual, mine, again] = [await open(), await open(options), await open(options)];
  await mine.set('k', 'mock');
  expect([await usual.get('k'), await again.get('k')]).toEqual([undefined, 'mock']);
  await Promise.all([mine.close(), again.close()]);
  await until(() => readdirSync(root).length === 1 && serversIn(folder).length === 1);
});

test('misses do not grow a small server without a bound', async () => {
  const cache = await open({ maxmemory: '1mb' });
  await cache.getMany(Array.from({ length: 20_000 }, (_, i) => i));
  const server = await Client.connect({ path: (await cache.stats()).address }, realTimers);
  onTestFinished(() => server.close());
  const tracked = async () =>
    Number(/tracking_total_keys:(\d+)/.exec(String(await server.command('INFO', 'stats')))![1]);
  await expect.poll(tracked).toBeLessThanOrEqual(1024);
});

test('a folder that others can change is refused where all may write', async () => {
  mkdirSync(root);
  chmodSync(root, 0o777);
  chmodSync(join(root, '..'), 0o1777);
  await expect(open()).rejects.toThrow('only this user');
});
