/** The local server of `openRedis`. */
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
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
  expect(await client.incr('n')).toBe(2);
  const [second] = serversIn(folder);
  rmSync(redis.ioredis.path!);
  await until('another server runs', () => serversIn(folder).length > 0 && !serversIn(folder).includes(second));
  expect(await client.incr('n')).toBe(3);
  await close();
  await untilEnded();

  const other = await createClient((await open()).redis.nodeRedis).connect();
  expect(await other.get('n').finally(() => other.destroy())).toBe('3');
});

test('in a test, each project has a private server that ignores the environment and leaves nothing', async () => {
  vi.stubEnv('SLOTCACHE_DIR', folder);
  vi.stubEnv('SLOTCACHE_URL', 'redis://127.0.0.1:1');
  const all = await Promise.all([{}, {}, { project: 'blog' }, { private: false, url: false as const }].map(open));
  await all[0].client.set('k', 'mock');
  expect(await Promise.all(all.map(({ client }) => client.get('k')))).toEqual(['mock', 'mock', null, null]);
  await Promise.all(all.map(({ close }) => close()));
  await untilEnded();
  const root = dirname(all[3].place);
  expect(readdirSync(root).map((name) => join(root, name))).toEqual([all[3].place]);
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
  vi.stubEnv('SLOTCACHE_DIR', join(folder, 'x'.repeat(80)));
  await expect(open()).rejects.toThrow('too long for a socket');
  vi.stubEnv('SLOTCACHE_DIR', folder);
  const { close, place } = await open();
  await close();
  await untilEnded();
  rmSync(join(place, 'slotcache.lock'));
  mkdirSync(join(place, 'slotcache.lock'));
  await expect(open()).rejects.toThrow(/does not start: .*cannot lock/);
  await expect(openRedis({})).rejects.toThrow("openRedis({ project: 'shop' })");
});
