/**
 * `cachectl restore` with real processes: it is whole, or says that it is not. The tests share a cluster, and run in their order.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { realWorld } from '../../src/base';
import { addressOf } from '../../src/net';
import { backUp, ConfigClient, plainOf } from '../../src/operations';
import { Cluster } from '../harness/cluster';
import { build, endAll, ROOT } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { askOf } from '../harness/node';
import { insist, PATIENCE_MS, until } from '../harness/until';

const KEYS = 60_000;
const WHOLE = `restored ${KEYS.toLocaleString('en-US')} keys\n`;
const folder = makeFolder();
const dump = join(folder, 'dump');
const files = ['1.rdb', '2.rdb'].map((name) => join(folder, name));
const cluster = new Cluster(join(ROOT, 'dist/bin'), folder, {
  configs: 1,
  groups: [2, 2],
  proxies: 2,
  serverFlags: ['--save', ''],
});

const say = (line: string) => insist(line, () => askOf(cluster.proxies[1], line.split(' '), PATIENCE_MS));

beforeAll(async () => {
  build();
  await cluster.start();
  await cluster.ask('SET', 'failover-interval-ms', 0);
  for (let first = 0; first < KEYS; first += 1000)
    await say(`MSET ${Array.from({ length: 1000 }, (_, i) => `${first + i} ${'v'.repeat(200)}`).join(' ')}`);
  await cluster.cachectl('backups', 'create', dump);
  for (const [i, file] of files.entries()) {
    const master = await cluster.masterOf(i + 1);
    await askOf(master, ['SAVE'], PATIENCE_MS);
    writeFileSync(file, readFileSync(join(master.dir, 'dump.rdb')));
  }
});
beforeEach(() => say('FLUSHALL'));
afterAll(() => cluster.stop().then(endAll));

/** The restore is held while the fault happens, so that it cannot end first. */
async function restoreDuring(fault: () => Promise<unknown>) {
  const run = cluster.startCachectl('backups', 'restore', dump);
  await until(async () => !run.isAlive || Number(await say('DBSIZE')) > 2000);
  void run.kill('SIGSTOP');
  expect(await say('DBSIZE'), run.log).toBeLessThan(KEYS);
  await fault().finally(() => void run.kill('SIGCONT'));
  await run.ended;
  expect(run.stdout, run.stderr).toBe(WHOLE);
  expect(await say('DBSIZE')).toBe(KEYS);
  return run;
}

test('it sends keys again when a new master lacks acknowledged keys', async () => {
  const [master, replica] = cluster.membersOf(1);
  await askOf(replica, ['CONFIG', 'SET', 'masterauth', 'wrong']);
  await askOf(replica, ['CLIENT', 'KILL', 'TYPE', 'master']);
  const { stderr } = await restoreDuring(() => master.kill());
  expect(stderr).toContain('sent again');
  await askOf(replica, ['CONFIG', 'SET', 'masterauth', '']);
  await master.start();
  await cluster.untilHealthy();
});

test('it goes on while slots move', async () => {
  await restoreDuring(() => cluster.ask('SLOTS', 'MOVE', '0-99', 2));
  await cluster.cachectl('moves', 'wait');
  expect(await say('DBSIZE')).toBe(KEYS);
});

test.each(['SIGINT', 'SIGTERM'] as const)('%s ends it, and leaves no copy of the data', async (signal) => {
  const temporary = makeFolder();
  vi.stubEnv('TMPDIR', temporary);
  const run = cluster.startCachectl('backups', 'restore', dump);
  vi.unstubAllEnvs();
  const copies = () => readdirSync(temporary).filter((name) => name.startsWith('slotcache-restore-'));
  await until(async () => !run.isAlive || Number(await say('DBSIZE')) > 0);
  expect(copies()).toHaveLength(1);
  await run.kill(signal);
  expect(await run.ended).toEqual({ code: null, signal });
  expect(copies()).toEqual([]);
  await cluster.cachectl('backups', 'restore', '--abandon');
});

test('no dump is made of a part of a restore, until that is repeated or given up', async () => {
  const other = join(folder, 'other');
  const interrupt = async () => {
    await say('FLUSHALL');
    const run = cluster.startCachectl('backups', 'restore', dump);
    await until(async () => !run.isAlive || Number(await say('DBSIZE')) > 0);
    await run.kill('SIGKILL');
    await expect(cluster.cachectl('check')).rejects.toThrow('restore-unfinished');
    await expect(cluster.cachectl('backups', 'create', other)).rejects.toThrow(/a restore has not ended.*--abandon/);
  };
  await interrupt();
  await cluster.configs[0].kill();
  await cluster.configs[0].start();
  await cluster.untilHealthy();
  await expect(cluster.cachectl('backups', 'create', other)).rejects.toThrow('a restore has not ended');
  await cluster.cachectl('backups', 'restore', '--replace', dump);
  await cluster.cachectl('backups', 'create', other);
  await interrupt();
  await cluster.cachectl('backups', 'restore', '--abandon');
  await cluster.cachectl('backups', 'create', other);
});

test('a dump fails if a whole restore has run while it was read', async () => {
  const loginAt = (member: string) => ({ ...addressOf(member), password: '', tls: null });
  const control = new ConfigClient(async (words) => plainOf(await cluster.ask(...words)));
  const context = { world: realWorld(), signal: new AbortController().signal, patienceMs: PATIENCE_MS, report() {} };
  const { snapshots } = await backUp({ ...context, control, loginAt, prefersReplicas: false });
  await cluster.cachectl('backups', 'restore', dump);
  await expect(async () => {
    for await (const { pieces } of snapshots) for await (const _ of pieces);
  }).rejects.toThrow('a restore has run');
});

test('it takes another proxy', async () => {
  const [{ id }] = JSON.parse(await cluster.cachectl('proxies', '--json'));
  const used = cluster.proxies.find(({ address }) => address === id)!;
  const other = cluster.proxies.find((proxy) => proxy !== used)!;
  const run = cluster.startCachectl('backups', 'restore', dump);
  await until(async () => !run.isAlive || Number(await say('DBSIZE')) > 0);
  await used.kill();
  await run.ended;
  expect([run.stdout, await askOf(other, ['DBSIZE'])], run.stderr).toEqual([WHOLE, KEYS]);
  await used.start();
  await cluster.untilHealthy();
});

test('it takes RDB files of other slots, and deletes nothing before it has checked all', async () => {
  await say('SET other 1');
  const bytes = readFileSync(files[1]);
  const bad = join(folder, 'bad');
  for (const [contents, cause] of [
    [bytes.subarray(0, -20), /bad: .*nothing was restored/],
    [Buffer.concat([bytes, Buffer.from('*1\r\n$4\r\nPING\r\n')]), /append-only file/],
    [readFileSync(dump), /restored alone/],
    [gzipSync(bytes), /gunzip/],
  ] as const) {
    writeFileSync(bad, contents);
    await expect(cluster.cachectl('backups', 'restore', '--flush', files[0], bad)).rejects.toThrow(cause);
  }
  expect(await say('KEYS *')).toEqual(['other']);
  expect(await cluster.cachectl('backups', 'restore', '--flush', ...files)).toBe(WHOLE);
  expect(await say('DBSIZE')).toBe(KEYS);
});

test('a store or a cache that is too small is left as it is, unless that is forced', async () => {
  for (const server of cluster.servers)
    await askOf(server, ['CONFIG', 'SET', 'maxmemory', '4mb', 'value-compression', 'no']);
  await expect(cluster.cachectl('backups', 'restore', dump)).rejects.toThrow(
    /group \d would hold .*no key was restored/,
  );
  expect(await say('DBSIZE')).toBe(0);
  await expect(cluster.cachectl('backups', 'restore', '--force', dump)).rejects.toThrow(
    /OOM.*Only a part is restored/s,
  );
  for (const server of cluster.servers) await askOf(server, ['CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru']);
  await expect(cluster.cachectl('backups', 'restore', '--replace', dump)).rejects.toThrow(
    'accept evictions with --force',
  );
  const { evicted, keys } = JSON.parse(
    await cluster.cachectl('backups', 'restore', '--replace', '--force', '--json', dump),
  );
  expect(keys).toBe(KEYS);
  expect(evicted).toBeGreaterThan(KEYS / 4);
});
