/** Which server a program gets, by its environment and by the test runner that has started it. */
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { openCache, openRedis } from 'slotcache/cache';
import { startCluster, startServer } from 'slotcache/testing';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { build } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { serversIn } from './local';

/** It counts its runs in both kinds of server. */
const APP = `import { Redis } from 'ioredis';
import { openCache, openRedis } from 'slotcache/cache';
export async function count() {
  const redis = await openRedis({ project: 'shop', lingerMs: 1 });
  const cache = await openCache({ project: 'shop', name: 'runs', lingerMs: 1 });
  const client = new Redis(redis.ioredis);
  const cached = ((await cache.get('n')) ?? 0) + 1;
  await cache.set('n', cached);
  console.log('counted', await client.incr('n'), cached);
  client.disconnect();
}`;
const CHILD = `execFileSync(process.execPath, ['main.mjs'], { stdio: 'inherit' });`;
const HEAD = `import { execFileSync } from 'node:child_process'; import { Worker } from 'node:worker_threads'; import { once } from 'node:events'; import { count } from './app.mjs';`;
const FILES = {
  'app.mjs': APP,
  'main.mjs': `import { count } from './app.mjs'; await count();`,
  'ab_test.mjs': `import { count } from './app.mjs'; await count();`,
  'imports.mjs': `import 'node:test'; import { count } from './app.mjs'; await count();`,
  'checks.mjs': `${HEAD} import { test } from 'node:test'; test('', async () => { await count(); ${CHILD} await once(new Worker('./main.mjs'), 'exit'); });`,
  'children.test.mjs': `${HEAD} import { test } from 'node:test'; test('', async () => { ${CHILD} ${CHILD} await count(); });`,
  'node_modules/mocha/bin/mocha.mjs': `${HEAD.replace('./app', '../../../app')} await count(); ${CHILD}`,
};
const NOWHERE = `redis://127.0.0.1:${freePort()}`;

const homes: string[] = [];

beforeAll(build);
afterAll(() => homes.flatMap(serversIn).forEach((pid) => process.kill(pid)));

function makeProject() {
  const folder = makeFolder();
  homes.push(folder);
  mkdirSync(join(folder, 'node_modules/mocha/bin'), { recursive: true });
  symlinkSync(resolve('.'), join(folder, 'node_modules/slotcache'));
  symlinkSync(resolve('node_modules/ioredis'), join(folder, 'node_modules/ioredis'));
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text);
  const run = async (args: string, variables: Record<string, string> = {}): Promise<string> => {
    const env = { SLOTCACHE_DIR: folder, ...variables };
    const { stdout } = await promisify(execFile)(process.execPath, args.split(' '), {
      cwd: folder,
      env,
      timeout: 50_000,
    });
    return Array.from(stdout.matchAll(/counted (\d+ \d+)/g), ([, counts]) => counts).join();
  };
  return { folder, run };
}

test.each([
  ['checks.mjs', '1 1,2 2,3 3'],
  ['--test children.test.mjs', '1 1,2 2,3 3'],
  ['node_modules/mocha/bin/mocha.mjs', '1 1,2 2'],
])('all that %s starts shares empty servers, and leaves those of development alone', async (args, counts) => {
  const { run } = makeProject();
  expect(await run('main.mjs')).toBe('1 1');
  expect(await run(args)).toBe(counts);
  // A child cannot tell whether its test has given it the variable on purpose.
  if (!args.includes('children')) expect(await run(args, { SLOTCACHE_URL: NOWHERE })).toBe(counts);
  expect(await run('main.mjs')).toMatch(/^2 /);
});

test.each([
  ['main.mjs', { NODE_ENV: 'test', SLOTCACHE_URL: NOWHERE }, 'SLOTCACHE_URL names a server, but NODE_ENV is test'],
  ['imports.mjs', { REDIS_URL: NOWHERE }, 'REDIS_URL names a server, but node:test is loaded'],
  ['main.mjs', { VITEST: 'true', SLOTCACHE_URL: NOWHERE }, 'but this program runs under a test runner'],
  ['checks.mjs', { NODE_ENV: 'production', SLOTCACHE_URL: NOWHERE }, 'but this program runs under a test runner'],
])('%s with %j is refused', async (args, variables, message) => {
  const failure = await makeProject()
    .run(args, variables)
    .catch(({ stderr, stdout }) => stdout + stderr);
  expect(failure).toContain(message);
  expect(failure).toContain('SLOTCACHE_PRIVATE=no');
});

test('NODE_ENV=test alone keeps its data, apart from those of development', async () => {
  const { run } = makeProject();
  const staging = { NODE_ENV: 'test' };
  expect([await run('main.mjs', staging), await run('main.mjs')]).toEqual(['1 1', '1 1']);
  expect(await run('main.mjs', staging)).toMatch(/^2 /);
  expect(await run('ab_test.mjs')).toMatch(/^2 /);
  expect(await run('main.mjs', { ...staging, SLOTCACHE_PRIVATE: 'yes' })).toBe('1 1');
});

test('a server of the test kit always counts', async () => {
  const { run } = makeProject();
  await using server = await startServer({ requirepass: 'secret' });
  expect(await run('main.mjs', { NODE_ENV: 'test', REDIS_URL: server.url })).toBe('1 1');
  expect(await run('imports.mjs', { NODE_ENV: 'production', SLOTCACHE_URL: server.url })).toBe('2 2');
  expect(await run('--test children.test.mjs', { SLOTCACHE_URL: server.url })).toBe('3 3,4 4,5 5');
  await using cluster = await startCluster({ groups: 1, configs: 1, replicas: 0 });
  const { name, sentinels } = cluster.sentinelOptions();
  const variables = {
    CACHE_MASTER_NAME: name,
    CACHE_SENTINELS: sentinels.map(({ host, port }) => `${host}:${port}`).join(),
  };
  expect([await run('checks.mjs', variables), await run('checks.mjs', variables)]).toEqual([
    '1 1,2 2,3 3',
    '4 4,5 5,6 6',
  ]);
});

test('a child of this very test shares its servers while it is awaited, and a closed cache is empty again', async () => {
  const { folder } = makeProject();
  vi.stubEnv('SLOTCACHE_DIR', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  await using redis = await openRedis({ project: 'shop' });
  const cache = await openCache({ project: 'shop', name: 'runs' });
  const client = new Redis(redis.ioredis);
  await Promise.all([client.set('n', 10).finally(() => client.disconnect()), cache.set('n', 20)]);
  const stdout = execFileSync(process.execPath, ['main.mjs'], { cwd: folder, encoding: 'utf8', timeout: 50_000 });
  expect(stdout).toBe('counted 11 21\n');
  await expect.poll(() => cache.get('n')).toBe(21);
  await cache.close();
  await using next = await openCache({ project: 'shop', name: 'runs' });
  expect(await next.get('n')).toBeUndefined();
});
