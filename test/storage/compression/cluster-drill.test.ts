/** Data that fit only if they are compressed: through restarts, replicas, moves, restores and imports. */
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { parseInfo } from '../../../src/parts/metrics';
import { connect, startServer } from '../../../src/public';
import { startCluster, type TestCluster } from '../../../src/public/testing';
import { CompressedValues } from '../../../src/storage/compression/compressed-values';
import { makeFolder } from '../../harness/folder';
import { until } from '../../harness/until';
import { ctlOf } from '../../nodes/mirror/stage';
import { seedsUpTo } from '../../rounds';
import { simulateMoves } from '../../sim/real-nodes/moves/simulation';
import { documentOf } from './values';

const KEYS = 12_000;
const SETTINGS = { maxmemory: '4mb' } as const;

async function fill(url: string) {
  const client = await connect(url);
  const writes = Array.from({ length: KEYS }, (_, i) =>
    i % 2 === 0 ? ['SET', `k${i}`, documentOf(i)] : ['HSET', `k${i}`, ...documentOf(i, 2).split(/[:,]/)],
  );
  expect((await client.pipeline(writes)).filter((reply) => reply instanceof Error)).toEqual([]);
  return client;
}

/**
 * cachectl shares this process with the nodes. Its check of a compressed file can stall them for longer than a lease,
 * and a restore that follows at once finds no proxy.
 */
function settledCtlOf(cluster: TestCluster) {
  const ctl = ctlOf(`127.0.0.1:${cluster.node('config leader').port}`);
  return (line: string) => cluster.settled().then(() => ctl(line));
}

test.each([
  { appendonly: false, isOn: 'auto' as const },
  { appendonly: true, isOn: 'auto' as const },
  { appendonly: false, isOn: true },
  { appendonly: true, isOn: true },
  { appendonly: false, isOn: false },
  { appendonly: true, isOn: false },
])('a restart and a replica keep within maxmemory: %o', async ({ appendonly, isOn }) => {
  const settings = {
    ...SETTINGS,
    'value-compression': isOn || true,
    port: 0,
    appendonly,
    dir: makeFolder(),
    'enable-debug-command': 'yes',
    'repl-diskless-sync-delay': 0,
  } as const;
  const first = await startServer(settings);
  const [digest] = await (await fill(first.url)).pipeline([['DEBUG', 'DIGEST'], ['SAVE']]);
  await first.stop();
  await using master = await startServer({ ...settings, 'value-compression': isOn });
  await using replica = await startServer({
    ...settings,
    'value-compression': isOn,
    dir: makeFolder(),
    replicaof: `127.0.0.1 ${master.port}`,
  });
  for (const { url } of [master, replica]) {
    const client = await connect(url);
    // A digest blocks the process for long, so asking for it again and again would keep a replica from loading.
    await expect
      .poll(() => client.command('INFO', 'replication'), { timeout: 20_000 })
      .toMatch(/role:master|master_link_status:up/);
    expect(await client.command('DEBUG', 'DIGEST')).toEqual(digest);
    expect(Number(parseInfo(String(await client.command('INFO'))).get('used_memory_dataset'))).toBeLessThan(
      isOn === 'auto' ? 4.3e6 : 3e6,
    );
  }
});

test('an estimate, an import, a restore, a move and a failover', async () => {
  const dir = makeFolder();
  await using source = await startServer({ port: 0, dir });
  await using cluster = await startCluster({ serverSettings: SETTINGS, configs: 1 });
  await (await fill(source.url)).command('SAVE');
  const ctl = settledCtlOf(cluster);
  const json = async (line: string) => JSON.parse((await ctl(`${line} --json`)).split('\n')[0].replace(/^0 /, ''));
  const { findings } = await json(`import ${source.url} --check`);
  expect(findings).toContainEqual(expect.objectContaining({ subject: 'memory', level: 'ok' }));
  expect(findings).toContainEqual(
    expect.objectContaining({ text: expect.stringContaining('this cluster compresses values') }),
  );

  expect(await ctl(`backups restore ${join(dir, 'dump.rdb')}`)).toMatch(/^0 /);
  await cluster.control('GROUP', 'DRAIN', 2);
  await until('the move has ended', async () => (await json('slots list')).length === 1, 60_000);
  await cluster.settled();
  await cluster.kill(1);
  await cluster.settled();
  const client = await connect(cluster.url);
  expect(await client.pipeline([['DBSIZE'], ['GET', 'k0']])).toEqual([KEYS, documentOf(0)]);
  expect(await client.command('MEMORY', 'USAGE', 'k5000')).toBeGreaterThan(600);

  expect(await ctl('status')).toMatch(/ free; compression saves [\d.]+ MiB/);
  const [group] = (await json('top --interval 0.1')).groups;
  expect(group['saved-bytes']).toBeGreaterThan(5e6);
  for (const from of [source.url, join(dir, 'dump.rdb')]) {
    const estimate = await json(`compression ${from}`);
    expect(estimate.keys).toBe(KEYS);
    expect(Math.abs(estimate['compressed-bytes'] / group['used-bytes'] - 1)).toBeLessThan(0.25);
  }
}, 120_000);

test('the backup of a full store fits an equal one', async () => {
  const dir = makeFolder();
  await using source = await startServer({ ...SETTINGS, port: 0, dir });
  await using cluster = await startCluster({ serverSettings: SETTINGS, configs: 1, groups: 1 });
  const client = await connect(source.url);
  for (let from = 0, isFull = false; !isFull; from += 1000) {
    const writes = Array.from({ length: 1000 }, (_, i) => ['SET', `k${from + i}`, documentOf(from + i, i % 3)]);
    isFull = (await client.pipeline(writes)).some((reply) => reply instanceof Error);
  }
  const [keys] = await client.pipeline([['DBSIZE'], ['SAVE']]);
  expect(await settledCtlOf(cluster)(`backups restore ${join(dir, 'dump.rdb')}`)).toMatch(/^0 /);
  expect(await (await connect(cluster.url)).command('DBSIZE')).toBe(keys);
}, 120_000);

test('a cache that is restored and then shrunk evicts nothing', async () => {
  const dir = makeFolder();
  await using source = await startServer({ ...SETTINGS, port: 0, dir });
  await using cluster = await startCluster({
    serverSettings: { ...SETTINGS, 'maxmemory-policy': 'allkeys-lru' },
    configs: 1,
  });
  await (await fill(source.url)).command('SAVE');
  const ctl = settledCtlOf(cluster);
  expect(await ctl(`backups restore ${join(dir, 'dump.rdb')}`)).toMatch(/^0 /);
  await cluster.control('GROUP', 'DRAIN', 2);
  await until('the move has ended', async () => !(await ctl('slots list --json')).includes('},{'), 60_000);
  await cluster.settled();
  expect(await (await connect(cluster.url)).command('DBSIZE')).toBe(KEYS);
}, 120_000);

test('groups that have never compressed become one, into which their plain data would not fit', async () => {
  await using cluster = await startCluster({ serverSettings: { maxmemory: '8mb' }, configs: 1 });
  const client = await fill(cluster.url);
  const ctl = settledCtlOf(cluster);
  expect(await ctl('status')).not.toContain('compression saves');
  await expect.poll(() => ctl('shape --groups 1 --dry-run'), { timeout: 20_000 }).toMatch(/^0 /);
  expect(await ctl('shape --groups 1')).toMatch(/^0 /);
  expect(await client.command('DBSIZE')).toBe(KEYS);
}, 120_000);

test('a target that does not compress refuses such data, until the remedy is followed', async () => {
  const dir = makeFolder();
  await using source = await startServer({ ...SETTINGS, port: 0, dir });
  await using single = await startServer({ port: 0, maxmemory: '4mb', 'value-compression': false, dir: makeFolder() });
  await using cluster = await startCluster({
    serverSettings: { maxmemory: '3mb', 'value-compression': false, 'maxmemory-policy': 'allkeys-lru' },
    configs: 1,
  });
  await (await fill(source.url)).command('SAVE');
  const ctl = settledCtlOf(cluster);
  const client = await connect(cluster.url);
  const restore = `backups restore ${join(dir, 'dump.rdb')} --flush`;
  const remedy = 'settings set value-compression yes';
  await client.command('SET', 'present', 1);
  for (const line of [restore, `import ${source.url}`])
    expect(await ctl(line)).toMatch(new RegExp(`^1 .*${remedy}`, 's'));
  expect(await ctl(`${restore} --standalone 127.0.0.1:${single.port}`)).toMatch(
    /^1 .*CONFIG SET value-compression yes/s,
  );
  expect(await client.command('DBSIZE')).toBe(1);
  expect(await ctl(`${restore} --force`)).toContain('keys were evicted');
  for (const line of [remedy, restore, 'settings set value-compression no', 'groups switch 1'])
    expect(await ctl(line)).toMatch(/^0 /);
  expect(await ctl('settings set maxmemory 100kb')).toContain('would not fit');
  expect(await ctl('common unset setting value-compression')).toContain(
    "keeps value-compression 'no' until it restarts",
  );
  expect(await (await fill(cluster.url)).command('DBSIZE')).toBe(KEYS);
}, 120_000);

test.each(seedsUpTo(4))('simulated moves with everything compressed, seed %i', async (seed) => {
  using read = vi.spyOn(CompressedValues.prototype, 'read');
  vi.stubEnv('SLOTCACHE_COMPRESS_ALL', '1');
  const verdict = await simulateMoves(seed).finally(() => vi.unstubAllEnvs());
  expect(verdict.fault).toBeNull();
  expect(read).toHaveBeenCalled();
});
