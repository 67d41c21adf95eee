/**
 * A start loads the newer kind of file, and what a node has not loaded is set aside before it is replaced.
 */
import {
  copyFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { DAY_MS, realFiles, realWorld } from '../../../../src/base';
import { makeFolder } from '../../../harness/folder';
import { until } from '../../../harness/until';
import { follow, OwnPeer, stopAll, stopLater, untilLinked } from '../replicas';
import { endAll, StoredNode, type Settings } from './stored-node';

let dir = '';
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), 'slotcache-choice-'))));
afterEach(async () => {
  await endAll();
  await stopAll();
  rmSync(dir, { recursive: true, force: true });
});

const LOG = { appendonly: 'yes' };
const SAVES = { save: '3600 1' };

/** Starts a node, sends the lines, and stops it without a save. Returns the value that `k` had at the start. */
async function run(settings: Settings, ...lines: (string | (() => unknown))[]): Promise<unknown> {
  const stored = await StoredNode.start({ dir, 'enable-protected-configs': 'yes', ...settings });
  const value = await stored.say('GET k');
  for (const line of lines) {
    await (typeof line === 'string' ? stored.say(line) : line());
    await until(() => !stored.node.persistence.isSnapshotRunning);
  }
  await stored.stop();
  return value;
}

const setAside = (folder = dir): string[] => readdirSync(folder).filter((name) => /^(former|lost)-/.test(name));

/** The times of files are coarse. This resolves when a change gets a later time than all changes so far. */
async function nextFileTime(): Promise<void> {
  const probe = join(makeFolder(), 'probe');
  const touch = (): number => {
    writeFileSync(probe, 'x');
    return statSync(probe).ctimeMs;
  };
  const beforeMs = touch();
  await until(() => touch() > beforeMs);
}

/** Returns a step that copies a file or folder as `cp -a` does. */
const copy = (from: string, to: string) => async (): Promise<void> => {
  await nextFileTime();
  cpSync(join(dir, from), join(dir, to), { recursive: true, preserveTimestamps: true });
};
const move = (from: string, to: string) => async (): Promise<void> => {
  await nextFileTime();
  renameSync(join(dir, from), join(dir, to));
};

function shiftTime(path: string, days: number): void {
  const time = new Date(Date.now() + days * DAY_MS);
  utimesSync(path, time, time);
}

test.each<[string, Settings]>([
  ['no flag', {}],
  ['save points', SAVES],
  ['appendonly no', { ...SAVES, appendonly: 'no' }],
])('newer append-only files are loaded with %s', async (_, settings) => {
  await run(LOG, 'SET k old', ...('save' in settings ? ['SAVE'] : []), 'SET k new');
  expect(await run(settings, 'CONFIG SET appendonly yes')).toBe('new');
  expect([await run(LOG), setAside()]).toEqual(['new', []]);
});

test('a newer RDB file is loaded with appendonly yes, whatever its time says', async () => {
  await run(LOG, 'SET k old', 'CONFIG SET appendonly no', 'SET k new', 'SAVE');
  shiftTime(join(dir, 'dump.rdb'), -30);
  expect(await run(SAVES, 'SET k newer', 'SAVE')).toBe('new');
  expect(await run(LOG, 'SET k newest')).toBe('newer');
  shiftTime(join(dir, 'dump.rdb'), 30);
  expect([await run(LOG), setAside()]).toEqual(['newest', []]);
});

test('data do not come back after a node has gone on without files', async () => {
  await run(LOG, 'SET k old', 'CONFIG SET appendonly no', 'SET k new');
  expect(await run({})).toBeNull();
});

test('append-only files that were not loaded are set aside before a rewrite', async () => {
  await run(LOG, 'SET k only');
  expect(await run({ appendonly: 'no' }, 'CONFIG SET appendonly yes')).toBeNull();
  expect(await run({ ...LOG, dir: join(dir, ...setAside()) })).toBe('only');
});

test.each([
  ['a copy', copy, ['SAVE']],
  ['a moved file', move, ['BGSAVE']],
  ['a copy of the last save', copy, []],
  ['the last save itself', move, []],
])('a backup that keeps its date is loaded, and the append-only files are kept: %s', async (_, put, saves) => {
  await run(LOG, 'SET k old', 'SAVE', put('dump.rdb', 'backup'), 'SET k new', ...saves, 'SET other 1');
  await put('backup', 'dump.rdb')();
  expect(await run(SAVES, 'CONFIG SET appendonly yes')).toBe('old');
  expect(await run({ ...LOG, dir: join(dir, ...setAside()) })).toBe('new');
});

test.each(['SAVE', 'BGSAVE'])('%s sets aside a backup that was not loaded, also after restarts', async (save) => {
  await run(LOG, 'SET k old', save, move('dump.rdb', 'backup'), 'SET k new', save, move('backup', 'dump.rdb'));
  expect([await run(LOG), await run(LOG, save, save), setAside().length]).toEqual(['new', 'new', 1]);
  expect(await run({ dbfilename: setAside()[0], appenddirname: 'none' })).toBe('old');
});

test('a backup that is put in place while the node runs is set aside', async () => {
  await run(
    {},
    'SET k old',
    'SAVE',
    copy('dump.rdb', 'backup'),
    'SET k new',
    'SAVE',
    copy('backup', 'dump.rdb'),
    'SAVE',
  );
  expect([await run({}), await run({ dbfilename: setAside().join() })]).toEqual(['new', 'old']);
});

test('own files are not set aside, also in a copy of the directory, or without marks', async () => {
  await run({}, 'SAVE', 'CONFIG SET appendonly yes', 'SET k old');
  await run(LOG, 'BGSAVE', 'BGREWRITEAOF', 'CONFIG SET appendonly no', 'CONFIG SET appendonly yes', 'SET k new');
  for (const name of ['appendonlydir', 'dump.rdb']) await copy(name, `copy/${name}`)();
  expect(await run({ dir: join(dir, 'copy') }, 'SAVE', 'CONFIG SET appendonly yes')).toBe('new');
  rmSync(join(dir, 'appendonlydir', readdirSync(join(dir, 'appendonlydir')).at(-1)!));
  expect([await run(LOG, 'SAVE'), setAside(), setAside(join(dir, 'copy'))]).toEqual(['new', [], []]);
});

test('append-only files that are put back are loaded, and the RDB file is kept', async () => {
  await run(LOG, 'SET k old', copy('appendonlydir', 'backup'), 'SET k new', 'CONFIG SET appendonly no', 'SAVE');
  rmSync(join(dir, 'appendonlydir'), { recursive: true });
  await move('backup', 'appendonlydir')();
  expect(await run(LOG, 'SAVE')).toBe('old');
  expect(await run({ dbfilename: setAside().join(), appenddirname: 'none' })).toBe('new');
});

test('append-only files that are put back while the node does not write them are set aside', async () => {
  const [backUp, putBack] = [copy('appendonlydir', 'backup'), copy('backup', 'appendonlydir')];
  await run(LOG, 'SET k old', backUp, 'SET k new', 'CONFIG SET appendonly no', putBack, 'CONFIG SET appendonly yes');
  expect(await run({ ...LOG, dir: join(dir, ...setAside()) })).toBe('old');
});

test('so is the single append-only file of an older Redis', async () => {
  writeFileSync(join(dir, 'appendonly.aof'), '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\nold\r\n');
  await run({}, 'CONFIG SET appendonly yes');
  expect(await run({ ...LOG, dir: join(dir, ...setAside()) })).toBe('old');
});

test('a save sets aside the file to which CONFIG SET has pointed it, but not its own', async () => {
  await run({ dbfilename: 'backup.rdb' }, 'SET k backup', 'SAVE');
  const [there, back] = ['backup', 'dump'].map((name) => `CONFIG SET dbfilename ${name}.rdb`);
  await run({}, 'SAVE', there, 'SAVE', 'BGSAVE', back, 'SAVE');
  expect(await run({ dbfilename: setAside().join() })).toBe('backup');
});

test('age removes no file, and those of others do not count', async () => {
  const names = ['former-employees.rdb', 'lost-1.aof', 'lost-2.rdb'];
  for (const name of names) writeFileSync(join(dir, name), 'data');
  const { clock } = realWorld();
  const ahead = { wall: 40 * DAY_MS, monotonic: 0 };
  const shifted = {
    wallMs: () => clock.wallMs() + ahead.wall,
    monotonicMs: () => clock.monotonicMs() + ahead.monotonic,
  };
  const stored = await StoredNode.start({ dir, ...SAVES }, { clock: shifted });
  await until(async () => (await stored.info('slotcache_set_aside')).startsWith(`2 8 ${dir}/lost-`));
  ahead.monotonic = 400 * DAY_MS;
  stored.node.persistence.setAside.review();
  expect(await stored.info('slotcache_set_aside')).toMatch(/^2 8 /);
});

test('on a short disk, the newest and the largest file stay', async () => {
  for (const [i, bytes] of [10, 500, 20, 30].entries()) {
    writeFileSync(join(dir, `lost-${i}.aof`), 'x'.repeat(bytes));
    shiftTime(join(dir, `lost-${i}.aof`), i - 5);
  }
  let freeBytes = 100;
  const stored = await StoredNode.start(
    { dir, ...SAVES },
    { files: Object.assign(Object.create(realFiles), { freeBytes: () => freeBytes, totalBytes: () => 1000 }) },
  );
  await until(async () => (await stored.info('slotcache_set_aside')).startsWith('4 '));
  // They are new, so they go only when the next save needs the room.
  await stored.say('SETRANGE large 1000 x');
  freeBytes = 50;
  stored.node.persistence.setAside.review();
  await until(() => setAside().length === 2);
  expect(setAside()).toEqual(['lost-1.aof', 'lost-3.aof']);
});

async function replicaOfEmptiedMaster(meanwhile: (replica: OwnPeer) => void): Promise<OwnPeer> {
  const master = await OwnPeer.start();
  const replica = stopLater(await OwnPeer.start(LOG));
  await follow(replica, master);
  await master.say('SET', 'k', 'only');
  await until(async () => (await replica.say('GET', 'k')) === 'only');
  await master.stop();
  meanwhile(replica);
  const emptied = stopLater(await OwnPeer.start());
  await replica.say('REPLICAOF', '127.0.0.1', String(emptied.port));
  return replica;
}

test('a replica without config servers sets its data aside before it follows an empty master', async () => {
  const replica = await replicaOfEmptiedMaster(() => undefined);
  await untilLinked(replica);
  expect(await replica.say('DBSIZE')).toBe(0);
  copyFileSync(join(replica.directory, ...setAside(replica.directory)), join(dir, 'dump.rdb'));
  expect(await run({})).toBe('only');
});

test('it keeps them, and says why, if its disk has no room for that', async () => {
  const replica = await replicaOfEmptiedMaster(({ node }) =>
    Object.assign(node.world, { files: Object.assign(Object.create(realFiles), { freeBytes: () => 0 }) }),
  );
  await until(() => replica.node.replication.replicaRole.error !== '');
  expect(replica.node.replication.replicaRole.error).toContain("accept their loss with 'lost-snapshots-max 0'");
  expect([await replica.say('GET', 'k'), setAside(replica.directory)]).toEqual(['only', []]);
});

test('a single server sets its data aside after a REPLICAOF in the wrong direction', async () => {
  const [full, empty] = [stopLater(await OwnPeer.start(LOG)), stopLater(await OwnPeer.start())];
  await full.say('SET', 'k', 'only');
  await follow(full, empty);
  expect(await full.say('DBSIZE')).toBe(0);
  copyFileSync(join(full.directory, ...setAside(full.directory)), join(dir, 'dump.rdb'));
  expect(await run({})).toBe('only');
});

test('a start with a mistyped maxmemory sets a copy aside before it evicts', async () => {
  await run(LOG, 'SET k only', 'SETRANGE long 9000000 v');
  const cache = { ...LOG, 'maxmemory-policy': 'allkeys-lru', 'value-compression': 'no' };
  await run({ ...cache, maxmemory: '9mb' });
  expect(setAside()).toEqual([]);
  await run({ ...cache, maxmemory: '2mb' }, 'SET other 1', 'DEL k');
  expect(await run({ dbfilename: setAside()[0], appenddirname: 'none' })).toBe('only');
});
