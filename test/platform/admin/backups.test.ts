/**
 * Schedule, expiry, manifests, export and import, on a directory and with a clock that the test sets.
 */
import { randomBytes } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer, json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { pack, notFound } from '../../../src/operations';
import { adminSettings, type ClusterSpec, type Plan } from '../../../src/platform/admin';
import { serveHttp } from '../../../src/platform/admin/api/http-server';
import { checked } from '../../../src/platform/admin/api/inputs';
import { destinationOf } from '../../../src/operations/backup/destinations/settings';
import { expire } from '../../../src/platform/admin/backups/expiry';
import { BackupKeeper } from '../../../src/platform/admin/backups/keeper';
import { decodeManifest, encodeManifest } from '../../../src/platform/admin/backups/manifest';
import { BACKUPS, type Backup } from '../../../src/platform/admin/backups/records';
import { lastBackupOf } from '../../../src/platform/admin/backups/schedule';
import { deleteBackup, REMOVALS, usersIn } from '../../../src/platform/admin/backups/storage';
import { hashOf } from '../../../src/platform/admin/access/secrets';
import { CLUSTERS, type ClusterRecord } from '../../../src/platform/admin/clusters/records';
import { DEFAULT_SPEC, SPEC, specOf } from '../../../src/platform/admin/clusters/spec';
import { checkRoom, mayEvictFor, warningsOf } from '../../../src/platform/admin/plans/checks';
import type { Platform } from '../../../src/platform/admin/platform';
import { Store } from '../../../src/platform/admin/store';
import { PLANS, TASKS } from '../../../src/platform/admin/tasks/engine';
import type { Task } from '../../../src/platform/admin/tasks/machine';
import { DAY_MS, HOUR_MS, realWorld, silentLog } from '../../../src/base';
import { transfer } from '../../../src/programs/ctl/platform/admin-caller';
import { makeFolder } from '../../harness/folder';

const SHOP: ClusterSpec = { ...DEFAULT_SPEC, name: 'shop' };
const CLUSTER = { spec: SHOP, createdAtMs: 0 } as ClusterRecord;
const USERS = [`user reader on #${hashOf('secret')} ~* +get`];
const DATA = 'the bytes of a snapshot';
const FACTS = {
  spec: SHOP,
  rules: [],
  usedBytes: 9,
  files: [{ name: 'group-1.rdb', bytes: DATA.length, sha256: hashOf(DATA) }],
};
const ANYBODY = { by: 'alice', sees: () => true };

function newAdmin(destination = makeFolder()) {
  const time = { nowMs: 0 };
  const real = realWorld({ log: silentLog });
  const world = { ...real, clock: { ...real.clock, wallMs: () => time.nowMs, monotonicMs: () => 0 } };
  const settings = { ...adminSettings().values, port: 0, dir: makeFolder(), 'backup-destination': destination };
  const store = new Store(world.files, settings.dir, () => undefined);
  onTestFinished(() => store.close());
  const platform = { world, settings, store, stopping: new AbortController().signal } as Platform;
  const keeper = new BackupKeeper(platform, {
    planner: { backUp: async ({ spec }) => ({ id: `task-${store.all(TASKS).length}`, spec }) as Plan },
    engine: {
      accept: ({ id, spec }, createdBy) =>
        store.commit(TASKS.put(id, { id, cluster: spec.name, createdBy, state: 'running' } as Task)),
      taskOf: (name) =>
        store.all(TASKS).find(({ cluster, state }) => cluster === name && state === 'running')?.id ?? null,
    },
    drillOf: () => null,
  });
  const fileOf = (...parts: string[]): string => join(destination, 'backups', ...parts);
  const add = (id: string, day: number, more: Partial<Backup> = { origin: 'schedule' }): Backup => {
    const backup = {
      ...FACTS,
      id,
      createdAtMs: day * DAY_MS,
      clusterCreatedAtMs: 0,
      isRemote: true,
      controlSettings: {},
      ...more,
    };
    mkdirSync(fileOf(id), { recursive: true });
    writeFileSync(fileOf(id, 'group-1.rdb'), DATA);
    writeFileSync(fileOf(id, 'manifest.json'), encodeManifest(backup, USERS));
    store.commit(BACKUPS.put(id, backup));
    return backup;
  };
  /** Resolves with the folders that are left. */
  const tidyOn = async (day: number): Promise<string[]> => {
    time.nowMs = day * DAY_MS;
    await keeper.tidy();
    return readdirSync(fileOf());
  };
  return { platform, store, keeper, time, destination, fileOf, add, tidyOn };
}

async function serve({ keeper: { transfers }, platform }: ReturnType<typeof newAdmin>) {
  const server = await serveHttp(platform, {
    transfer: (message) => transfers.answer(message.url!.replace('/api/v1', ''), message),
    answer: ({ path }) => notFound('path', path),
    bodyBytesMaxOf: () => null,
  });
  onTestFinished(() => server.close().closeAllConnections());
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const options = { url, token: '', ca: undefined, timeoutMs: 0 };
  return {
    download: async (path: string) => buffer(await transfer(options, path)),
    upload: async (bytes: Buffer, { path } = transfers.importTicket(ANYBODY, undefined)) =>
      (await json(await transfer(options, path, Readable.from(bytes)))) as Backup,
  };
}

function archiveOf(manifest: object, ...files: string[]): Promise<Buffer> {
  return buffer(pack([JSON.stringify(manifest), ...files].map((text) => [Buffer.from(text)])));
}

test('a backup starts when it is due, and again some time after a failure', async () => {
  const { add, keeper, store, time } = newAdmin();
  const { 'backup-every': _, ...older } = SHOP;
  store.commit(CLUSTERS.put('shop', CLUSTER), CLUSTERS.put('old', { ...CLUSTER, spec: { ...older, name: 'old' } }));
  const startedAt = async (hour: number): Promise<number> => {
    time.nowMs = hour * HOUR_MS;
    await keeper.startDue();
    return store.all(TASKS).length;
  };
  const end = (id: string, state: Task['state']) =>
    store.commit(TASKS.put(id, { ...store.get(TASKS, id)!, state, endedAtMs: time.nowMs }));
  expect([await startedAt(0.9), await startedAt(1), await startedAt(2)]).toEqual([0, 1, 1]);
  end('task-0', 'rolled-back');
  expect([...keeper.samples()].slice(1)).toEqual([
    ['slotcache_admin_backup_overdue_seconds', 3600, { cluster: 'shop' }],
    ['slotcache_admin_backup_shrunk', 0, { cluster: 'shop' }],
  ]);
  expect([await startedAt(2.2), await startedAt(3)]).toEqual([1, 2]);
  end('task-1', 'succeeded');
  add('task-1', 3 / 24);
  add('imported', 1, { origin: 'import' });
  add('namesake', 1, { clusterCreatedAtMs: 5 });
  add('from a wrong clock', 30);
  expect([await startedAt(26.9), await startedAt(27)]).toEqual([2, 3]);
});

test('only scheduled backups expire, and neither the last ones nor one that is being restored', async () => {
  const { add, store, tidyOn } = newAdmin();
  store.commit(CLUSTERS.put('shop', { ...CLUSTER, spec: { ...SHOP, 'backup-keep': '4d' } }));
  add('asked', 0, {});
  add('imported', 9, { origin: 'import' });
  for (const day of [1, 2, 3, 4, 5, 6]) add(`day-${day}`, day);
  expect(await tidyOn(5.5)).toEqual(['asked', 'day-2', 'day-3', 'day-4', 'day-5', 'day-6', 'imported']);
  const steps: Plan['steps'] = [{ does: 'restore', backup: 'day-2', text: '' }];
  store.commit(TASKS.put('t', { id: 't', state: 'running' } as Task), PLANS.put('t', { steps } as Plan));
  expect(await tidyOn(100)).toContain('day-2');
  store.commit(TASKS.delete('t'), CLUSTERS.delete('shop'));
  expect(await tidyOn(100)).toEqual(['asked', 'day-4', 'day-5', 'day-6', 'imported']);
});

test('backups outlast a clock that is ahead and an emptied cluster, and a full disk takes only the oldest', async () => {
  const { add, keeper, platform, store, tidyOn } = newAdmin();
  store.commit(CLUSTERS.put('shop', CLUSTER));
  for (const day of [1, 2, 3, 4, 5, 6]) add(`day-${day}`, day, { origin: 'schedule', keys: day < 2 ? 1000 : 0 });
  expect(await tidyOn(6)).toHaveLength(6);
  expect([...keeper.samples()]).toContainEqual(['slotcache_admin_backup_shrunk', 1, { cluster: 'shop' }]);
  expect(await tidyOn(36)).toHaveLength(6);
  expect([await expire(platform, true), await expire(platform, true), await expire(platform, true)]).toEqual([1, 1, 0]);
  expect(await tidyOn(36)).toEqual(['day-1', 'day-4', 'day-5', 'day-6']);
});

test.each([
  ['group-1.rdb', 'missing'],
  ['group-1.rdb', 'damaged'],
  ['manifest.json', 'damaged'],
])('the good backups stay if %s of the newest is %s', async (file, fault) => {
  const { add, fileOf, store, tidyOn } = newAdmin();
  for (const day of [1, 2, 3, 4]) add(`day-${day}`, day);
  await tidyOn(4);
  if (fault === 'missing') rmSync(fileOf('day-4', file));
  else writeFileSync(fileOf('day-4', file), DATA.toUpperCase());
  await tidyOn(100).catch(() => undefined);
  expect(store.all(BACKUPS).map((each) => each.fault)).toEqual([undefined, undefined, undefined, fault]);
  expect(await tidyOn(100)).toEqual(['day-1', 'day-2', 'day-3']);
});

test('a new admin finds whole backups, and expires none before it manages their cluster', async () => {
  const { add, destination, fileOf } = newAdmin();
  const [first] = ['a', 'b', 'c', 'd', 'broken', 'unfinished'].map((id, day) => add(id, day));
  writeFileSync(fileOf('broken', 'manifest.json'), '{');
  rmSync(fileOf('unfinished', 'manifest.json'));
  const { keeper, store, tidyOn } = newAdmin(destination);
  expect(await keeper.scan()).toEqual({
    found: ['a', 'b', 'c', 'd'],
    skipped: [expect.stringMatching(/^broken: .*not JSON/)],
  });
  expect(store.get(BACKUPS, 'a')).toMatchObject(first);
  expect(JSON.stringify(store.all(BACKUPS))).not.toContain(hashOf('secret'));
  expect(await tidyOn(100)).toHaveLength(6);
  store.commit(CLUSTERS.put('shop', { ...CLUSTER, spec: { ...SHOP, 'backup-keep': '1d' } }));
  expect(await tidyOn(100)).toEqual(['b', 'broken', 'c', 'd', 'unfinished']);
});

test('the backup of an older admin gets a manifest, with which a copy of its folder is found', async () => {
  const { keeper, platform, store } = newAdmin();
  const folder = join(platform.settings.dir, 'backups', 'old');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'group-1.rdb'), DATA);
  const { 'backup-every': _every, 'backup-keep': _keep, ...spec } = SHOP;
  const backup = { ...FACTS, spec, id: 'old', createdAtMs: 5 };
  store.commit(BACKUPS.put('old', backup));
  await keeper.scan();
  expect(lastBackupOf(store, CLUSTER, 5)).toEqual(backup);
  const other = newAdmin();
  cpSync(folder, other.fileOf('old'), { recursive: true });
  await other.keeper.scan();
  expect(other.store.all(BACKUPS)).toMatchObject([backup]);
});

test('a removal goes on when the destination is back, and so does that of an interrupted import', async () => {
  const { add, destination, fileOf, keeper, platform, store, tidyOn } = newAdmin();
  for (const { id } of [add('cut', 1), add('whole', 1)])
    store.commit(BACKUPS.delete(id), REMOVALS.put(id, { id, isRemote: true, isUpload: true }));
  rmSync(fileOf('cut', 'manifest.json'));
  const backup = add('deleted', 1);
  renameSync(destination, `${destination}-away`);
  await deleteBackup(platform, backup);
  await expect(keeper.tidy()).rejects.toThrow('cannot use the directory');
  expect([...keeper.samples()]).toEqual([['slotcache_admin_backup_destination_up', 0]]);
  renameSync(`${destination}-away`, destination);
  expect(await tidyOn(1)).toEqual(['whole']);
  expect((await keeper.scan()).found).toEqual(['whole']);
});

test('an export is imported with its users; its ticket works once, and a damaged file cuts it', async () => {
  const admin = newAdmin();
  const { download, upload } = await serve(admin);
  const { transfers } = admin.keeper;
  const backup = admin.add('a', 1);
  const { path } = await transfers.exportTicket(backup);
  const archive = await download(path);
  await expect(download(path)).rejects.toThrow('there is no path');

  const bob = { by: 'bob', sees: (business: string) => business === 'payments' };
  await expect(upload(archive, transfers.importTicket(bob, undefined))).rejects.toThrow('no rights in business shared');
  const copy = await upload(archive, transfers.importTicket(bob, 'payments'));
  expect(copy).toMatchObject({ ...FACTS, origin: 'import', spec: { business: 'payments' } });
  expect(copy).not.toHaveProperty('users');
  expect(await usersIn(admin.platform, copy)).toEqual(USERS);
  expect(readFileSync(admin.fileOf(copy.id, 'group-1.rdb'), 'utf8')).toBe(DATA);

  writeFileSync(admin.fileOf('a', 'group-1.rdb'), DATA.toUpperCase());
  await expect(download((await transfers.exportTicket(backup)).path)).rejects.toThrow();
  expect(admin.store.get(BACKUPS, 'a')?.fault).toBe('damaged');
});

test('a wrong archive is refused and leaves nothing, and a dump is accepted', async () => {
  const admin = newAdmin();
  const { upload } = await serve(admin);
  const manifest = JSON.parse(String(encodeManifest(admin.add('a', 1), []))) as object;
  const whole = await archiveOf(manifest, DATA);
  for (const [bytes, message] of [
    [randomBytes(8e6), 'is not the unchanged output'],
    [whole.subarray(0, -1), 'incomplete'],
    [Buffer.from(whole.toString('latin1').replace('snapshot', 'SNAPSHOT'), 'latin1'), 'is damaged'],
    [await archiveOf(manifest), 'has no data'],
    [await archiveOf(manifest, 'other'), 'other files'],
    [await archiveOf({ ...manifest, format: 2 }, DATA), 'newer cache-admin'],
    [await archiveOf({ ...manifest, files: [{ ...FACTS.files[0], name: '../x' }] }, DATA), 'files.0.name'],
    [await archiveOf({ ...manifest, spec: { ...SHOP, settings: { dir: 'x' } } }, DATA), 'settings.dir'],
  ] as const)
    await expect(upload(bytes)).rejects.toThrow(message);
  expect(readdirSync(admin.fileOf())).toEqual(['a']);
  const dump = { rules: ['bull:'], databases: [{ database: 1, mode: 'whole', home: 3 }], hadSoleOwner: false };
  expect(await upload(await archiveOf(dump, 'x', 'y', 'z'))).toMatchObject({
    ...dump,
    spec: { groups: 3, databases: { 1: 'whole' } },
  });
});

test('a manifest keeps a spec as it is stored, and only settings that all servers may share', async () => {
  const given = {
    name: 'a',
    tls: 'yes',
    'tls-names': 'a.test',
    'dns-name': 'none',
    'when-full': 'evict',
    'database-count': 32,
    'proxy-settings': { 'read-from': 'nearest' },
    settings: { save: '' },
  };
  const spec = specOf(DEFAULT_SPEC, checked(SPEC, given));
  const commonSettings = { 'notify-keyspace-events': 'Ex', dir: 'x', requirepass: 'x', 'read-from': 'x' };
  const manifest = await decodeManifest([
    encodeManifest({ ...FACTS, id: 'a', createdAtMs: 1, spec, commonSettings }, []),
  ]);
  expect([manifest.spec, manifest.commonSettings]).toEqual([spec, { 'notify-keyspace-events': 'Ex' }]);
});

test('wrong periods and destinations are refused, without their secrets', () => {
  for (const every of ['0d', '5', '10s', 'forever', 7])
    expect(() => checked(SPEC, { name: 'a', 'backup-every': every })).toThrow('such as 30m');
  for (const [destination, endpoint, message] of [
    ['s3://key:hidden@bucket', '', /^backup-destination must be [^@]*$/],
    ['s3://bucket/a/../b', '', /^backup-destination must be/],
    ['s3://bucket', '', /^backup-s3-endpoint must be/],
    ['s3://bucket', 'http://key:hidden@127.0.0.1', /^backup-s3-endpoint must be [^@]*$/],
    ['s3://bucket', 'http://127.0.0.1', /needs backup-s3-access-key/],
  ] as const) {
    const settings = { ...adminSettings().values, 'backup-destination': destination, 'backup-s3-endpoint': endpoint };
    expect(() => destinationOf({ settings, world: realWorld() })).toThrow(message);
  }
});

test('data that hardly fit get a warning in a cache, and a refusal in a store', () => {
  const shrink = (policy: string, isForced: boolean) => {
    const spec = { ...SHOP, settings: { 'maxmemory-policy': policy } };
    return checkRoom(spec, spec.maxmemory, mayEvictFor([spec], isForced)).join();
  };
  expect(shrink('allkeys-lru', false)).toContain('keys may be evicted');
  expect(shrink('volatile-lru', true)).toContain('keys may be evicted');
  expect(() => shrink('volatile-lru', false)).toThrow('more than 85 %');
  expect(() => shrink('noeviction', true)).toThrow('more than 85 %');
});

test('a plan warns when the files end, and when it restarts the only copy', () => {
  const spec = { ...SHOP, replicas: 0, settings: { appendonly: 'no' } };
  const steps = [{ does: 'restart', node: 'shop-server-1', text: '' }] as const;
  expect(warningsOf({ before: SHOP, spec, steps: [] }, []).join()).toContain('all stop loses all keys');
  expect(warningsOf({ before: spec, spec, steps }, []).join()).toContain('has no files, so it loses all keys');
  const saving = { ...spec, settings: { appendonly: 'no', save: '60 1' } };
  expect(warningsOf({ before: SHOP, spec: saving, steps }, []).join()).not.toContain('loses');
});
