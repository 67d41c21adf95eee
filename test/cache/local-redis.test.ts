/** The local server of `openRedis`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { openRedis, type OpenRedisOptions } from 'slotcache/cache';
import { beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { build } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { until } from '../harness/until';
import { serversIn } from './local';

let folder: string;

beforeAll(build);
beforeEach(() => {
  folder = makeFolder();
  vi.stubEnv('HOME', folder);
  vi.stubEnv('SLOTCACHE_DIR', '');
  return () => void vi.unstubAllEnvs();
});

async function open(options: OpenRedisOptions = { private: false }) {
  const redis = await openRedis({ project: 'shop', lingerMs: 1, ...options });
  const client = new Redis(redis.ioredis).on('error', () => undefined);
  const close = () => (client.disconnect(), redis.close());
  onTestFinished(close);
  return { redis, client, close, place: dirname(redis.ioredis.path!) };
}

const untilEnded = () => until('the server has ended', () => serversIn(folder).length === 0);

test('the data are in the home, and outlast a kill, the loss of the socket and the end of the server', async () => {
  const [{ client, close, place, redis }, twin] = await Promise.all([open(), open()]);
  expect([dirname(dirname(place)), statSync(dirname(place)).mode & 0o777]).toEqual([`${folder}/.local/state`, 0o700]);
  expect(await client.config('GET', 'maxmemory-policy')).toContain('noeviction');
  expect(await client.config('GET', 'history-keep')).toContain('0');
  await twin.close();
  await client.incr('n');
  expect(serversIn(folder)).toHaveLength(1);
  process.kill(serversIn(folder)[0], 'SIGKILL');
  expect(await client.get('n')).toBe('1');
  expect(await client.incr('n')).toBe(2);
  const [second] = serversIn(folder);
  rmSync(redis.ioredis.path!);
  await until('another server runs', () => serversIn(folder).length > 0 && !serversIn(folder).includes(second));
  expect(await client.get('n')).toBe('2');
  expect(await client.incr('n')).toBe(3);
  await close();
  await untilEnded();

  const other = await createClient((await open()).redis.nodeRedis).connect();
  expect(await other.get('n').finally(() => other.destroy())).toBe('3');
});

test('in a test, each project has a private server, which follows fake timers by each way', async () => {
  vi.stubEnv('SLOTCACHE_DIR', folder);
  vi.stubEnv('SLOTCACHE_URL', 'redis://127.0.0.1:1');
  const all = await Promise.all([{}, {}, { project: 'blog' }, { private: false, url: false as const }].map(open));
  await all[0].client.set('k', 'mock');
  expect(await Promise.all(all.map(({ client }) => client.get('k')))).toEqual(['mock', 'mock', null, null]);
  const [{ client, redis }] = all;
  const others = await Promise.all(
    [redis.nodeRedis, { url: redis.url }].map((options) =>
      createClient(options)
        .on('error', () => undefined)
        .connect(),
    ),
  );
  vi.useFakeTimers({ now: 1e12, toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  for (const reader of [client, ...others]) {
    await client.set('code', '1', 'EX', 60);
    vi.setSystemTime(Date.now() + 59_000);
    expect(await reader.ttl('code')).toBe(1);
    vi.setSystemTime(Date.now() + 2000);
    expect(await reader.get('code')).toBeNull();
  }
  const blocked = client.blpop('jobs', 600);
  await until('it is blocked', async () => (await others[0].info('clients')).includes('blocked_clients:1'));
  vi.setSystemTime(Date.now() + 600_000);
  expect(await blocked).toBeNull();
  for (const other of others) other.destroy();
});

test('a child process can use the URL while this one waits for it', async () => {
  const { client, redis } = await open();
  const program = "const r = new (require('ioredis'))(process.env.REDIS_URL); r.incr('n').then(() => r.quit())";
  execFileSync(process.execPath, ['-e', program], { env: { REDIS_URL: redis.url }, timeout: 20_000 });
  expect(await client.get('n')).toBe('1');
});

test('a volume keeps its data under fsGroup and another user id, also in a deep folder', async () => {
  const volume = join(folder, 'x'.repeat(120));
  vi.stubEnv('SLOTCACHE_DIR', volume);
  const root = join(volume, `slotcache-${process.geteuid!()}`);
  const changes = [
    () => undefined,
    () => execFileSync('chmod', ['-R', 'g+rwX', volume]),
    () => renameSync(root, join(volume, 'slotcache-54321')),
  ];
  for (const [i, change] of changes.entries()) {
    change();
    const { client, close } = await open();
    expect(await client.incr('n')).toBe(i + 1);
    if (i < 2) expect(statSync(root).mode & 0o777).toBe(0o700);
    await close();
    await untilEnded();
  }
});

test('REDIS_URL does not take a project away from its local data', async () => {
  const { client } = await open();
  await client.set('k', 'local');
  vi.stubEnv('REDIS_URL', 'redis://127.0.0.1:1');
  await expect(open()).rejects.toThrow(/REDIS_URL names a server.*SLOTCACHE_URL=local/);
  vi.stubEnv('SLOTCACHE_URL', 'local');
  expect(await (await open()).client.get('k')).toBe('local');
});

test('a folder that another machine has locked is refused with that cause', async () => {
  const { place } = await open({ private: false, lingerMs: 60_000 });
  const [server] = serversIn(folder);
  // The lock is the same file, and the socket of another machine cannot be reached.
  const other = makeFolder();
  vi.stubEnv('SLOTCACHE_DIR', other);
  const copy = join(other, ...place.split('/').slice(-2));
  mkdirSync(copy, { recursive: true });
  symlinkSync(join(place, 'slotcache.lock'), join(copy, 'slotcache.lock'));
  await expect(open()).rejects.toThrow('It may run on another machine');
  onTestFinished(() => void process.kill(server));
});

test('any project and folder work, and damaged data are refused with the cause', async () => {
  vi.stubEnv('SLOTCACHE_DIR', join(folder, `"é' --a`));
  const options = { project: '../ü/ a', private: false };
  const { client, close, place } = await open(options);
  await client.set('k', 'v');
  await close();
  await untilEnded();
  const files = join(place, 'data/appendonlydir');
  const base = readdirSync(files).find((name) => name.includes('.base.'))!;
  writeFileSync(join(files, base), 'REDIS0012 damaged');
  await expect(open(options)).rejects.toThrow(/does not start: .*appendonly.*; see /);
});

test('a folder that cannot be used is refused with the remedy', async () => {
  writeFileSync(join(folder, '.local'), '');
  await expect(open()).rejects.toThrow(/ENOTDIR.*Set SLOTCACHE_DIR/);
  vi.stubEnv('SLOTCACHE_DIR', folder);
  const { close, place } = await open();
  await close();
  await untilEnded();
  rmSync(join(place, 'slotcache.lock'));
  mkdirSync(join(place, 'slotcache.lock'));
  await expect(open()).rejects.toThrow(/does not start: .*cannot lock/);
  await expect(openRedis({})).rejects.toThrow("openRedis({ project: 'shop' })");
});
