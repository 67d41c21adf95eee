/** `slotcache run`, and the verbs for the local servers of a project. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { startCluster, startServer } from 'slotcache/testing';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { serversIn } from '../cache/local';
import { build } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { until } from '../harness/until';

const SLOTCACHE = 'dist/bin/slotcache.js';
const CLIENT = "const r = new (require('ioredis'))(process.env.REDIS_URL);";
let env: Record<string, string>;

beforeAll(build);
beforeEach(() => {
  env = { PATH: process.env['PATH']!, SLOTCACHE_DIR: makeFolder() };
  return () => serversIn(env['SLOTCACHE_DIR']).forEach((pid) => process.kill(pid));
});

function slotcache(...args: string[]): string {
  const { status, stderr, stdout } = spawnSync(process.execPath, [SLOTCACHE, ...args], { env, encoding: 'utf8' });
  return `${status} ${stdout}${stderr}`;
}

const run = (code: string, ...more: string[]) => [
  'run',
  '--project',
  'shop',
  '--',
  process.execPath,
  '-e',
  code,
  '--',
  ...more,
];

function start(args: string[], more = {}) {
  const child = spawn(process.execPath, [SLOTCACHE, ...args], {
    env: { ...env, ...more },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const line = once(child.stdout, 'data').then(String);
  return { child, line, end: once(child, 'exit') };
}

test('a program gets its words, the URL and the signals, and gives its exit code', async () => {
  const counts = `${CLIENT} r.incr('n').then((n) => { console.log(n, process.argv.slice(1).join('|')); process.exit(7); })`;
  expect(slotcache(...run(counts, '--to', 'a', '1', '--help'))).toBe('7 1 --to|a|1|--help\n');
  expect(slotcache(...run(counts))).toBe('7 2 \n');
  expect(slotcache('run', '--project', 'shop', '--', 'no-such-program')).toMatch(/^127 .*no such program/);
  expect(slotcache('run', '--project', 'shop', 'env')).toMatch(/^2 .*must follow --/);

  const waits = "setInterval(() => {}, 1000); console.log('up')";
  const polite = start(run(`process.on('SIGTERM', () => { ${CLIENT} r.incr('n').then(process.exit); }); ${waits}`));
  const plain = start(run(waits));
  for (const { child, line } of [polite, plain]) await line.then(() => child.kill('SIGTERM'));
  expect([await polite.end, await plain.end]).toEqual([
    [3, null],
    [null, 'SIGTERM'],
  ]);
});

test('a signal for the whole group of processes reaches the program once', async () => {
  const counts =
    "let n = 0; process.on('SIGINT', () => n++ || setTimeout(() => process.exit(n), 500)); setInterval(() => {}, 1000); console.log('up')";
  const child = spawn(process.execPath, [SLOTCACHE, ...run(counts)], { env, detached: true });
  await once(child.stdout, 'data');
  process.kill(-child.pid!, 'SIGINT');
  expect(await once(child, 'exit')).toEqual([1, null]);
});

test('the URL leads to the server of the environment, as openRedis in the program does', async () => {
  await using server = await startServer({ requirepass: 'secret' });
  const both = `${CLIENT} require('slotcache/cache').openRedis({ project: 'shop' }).then(async ({ ioredis }) => {
    console.log(await r.incr('n'), await new (require('ioredis'))(ioredis).incr('n'), ioredis.port); process.exit(); })`;
  expect(await start(run(both), { REDIS_URL: server.url }).line).toBe(`1 2 ${server.port}\n`);
  expect(await start(run(both)).line).toBe('1 2 undefined\n');
  const refused = start(['run', '--project', 'blog', '--', 'true'], { SLOTCACHE_URL: server.url });
  expect(await refused.end).toEqual([125, null]);
});

test('upload brings the data of each project into its own database', async () => {
  await using cluster = await startCluster({ groups: 2, configs: 1, replicas: 0 });
  const fills = (project: string) =>
    `${CLIENT} Promise.all([r.set('login', '${project}', 'EX', 500), ...Array.from({ length: 500 }, (_, i) => r.rpush('q' + i, i))]).then(() => process.exit())`;
  const upload = async (project: string, more = {}, ...flags: string[]) => {
    const { end } = start(['upload', '--project', project, ...flags], { SLOTCACHE_URL: cluster.url, ...more });
    return (await end)[0];
  };
  for (const project of ['shop', 'blog']) expect(slotcache(...run(fills(project)).with(2, project))).toBe('0 ');
  const codes = [await upload('shop'), await upload('blog'), await upload('blog', { SLOTCACHE_DATABASE: '1' })];
  expect([...codes, await upload('shop'), await upload('shop', {}, '--replace')]).toEqual([0, 2, 0, 1, 0]);
  const reads = `${CLIENT} r.multi().get('login').ttl('login').lmove('q1', 'q2', 'LEFT', 'LEFT').dbsize().exec().then((all) => { console.log(all.map(([, each]) => each).join()); process.exit(); })`;
  for (const [database, project] of ['shop', 'blog'].entries())
    expect(await start(run(reads).with(2, project), { SLOTCACHE_URL: `${cluster.url}/${database}` }).line).toMatch(
      new RegExp(`^${project},4\\d\\d,1,501`),
    );
});

test('status, keys, console and stop reach the servers of a project', async () => {
  expect(slotcache('status', '--project', 'shop')).toMatch(/^1 .*the project .?shop.? has no local server/);
  const fills = `${CLIENT} require('slotcache/cache').openCache({ project: 'shop', name: 'a-name-of-more-than-16' })
    .then((cache) => Promise.all([cache.set(1, 1), r.mset('cart:1', 'x'.repeat(9000), 'cart:2', 2, 'login', 3)])).then(() => process.exit())`;
  expect(slotcache(...run(fills))).toBe('0 ');
  expect(slotcache('status', '--project', 'shop')).toMatch(
    /redis +running +3 .*\ncache a-name-of-more-than-16 +running +\d /,
  );
  expect(slotcache('keys', 'largest', '--project', 'shop')).toContain('cart:1');
  expect(slotcache('keys', 'delete', '1', '--project', 'shop', '--cache', 'a-name-of-more-than-16', '--yes')).toContain(
    'deleted 1 keys',
  );
  expect(slotcache('stop', '--project', 'shop')).toBe('0 stopped: redis, cache a-name-of-more-than-16\n');
  await until('they have ended', () => serversIn(env['SLOTCACHE_DIR']).length === 0);
  expect(slotcache('status', '--project', 'shop')).toMatch(/redis +stopped/);
  expect(slotcache('keys', 'delete', 'cart:*', '--project', 'shop', '--yes')).toContain('deleted 2 keys');

  const { child, line } = start(['console', '--project', 'shop', '--port', '0']);
  const [origin, token] = (await line).trim().split('/#token=');
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ pattern: '*', database: 0 });
  const found = await fetch(`${origin}/api/v1/clusters/cluster/keys/find`, { method: 'POST', headers, body });
  expect(await found.text().finally(() => child.kill())).toContain('login');
});
