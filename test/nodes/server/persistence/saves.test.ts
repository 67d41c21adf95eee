/**
 * SAVE, BGSAVE, save points, FLUSHALL and shutdown: the content of the file afterwards, and the replies.
 */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { CacheError, Random, realClock, realWorld, silentLog } from '../../../../src/base';
import { DataNode, serverSettings } from '../../../../src/nodes/server';
import type { SimulatedDisk } from '../../../../src/testing/disk';
import { BlockFile } from '../../../../src/storage/snapshot/block-file';
import { makeFolder } from '../../../harness/folder';
import { until } from '../../../harness/until';
import { endAll, simulatedDisk, StoredNode, type Settings } from './stored-node';

afterEach(endAll);

/** Starts a node whose disk works only when the test lets it, and whose clock the test can advance. */
async function onSlowDisk(settings: Settings) {
  const disk = simulatedDisk();
  const time = { aheadMs: 0 };
  const clock = { wallMs: () => realClock.wallMs(), monotonicMs: () => realClock.monotonicMs() + time.aheadMs };
  return { disk, time, node: await StoredNode.start({ dir: '/data', ...settings }, { clock, files: disk }) };
}

describe('the RDB file', () => {
  test.each(['SAVE', 'BGSAVE'])('%s: everything is there after a restart', async (command) => {
    const dir = makeFolder();
    const node = await StoredNode.start({ dir });
    for (let i = 0; i < 3000; i++) void node.say(`SET key:${i} ${i}`);
    await node.say('RPUSH list a b c');
    await node.say('SET short gone PX 1');
    await node.say('SELECT 3');
    await node.say('HSET hash f v');
    await node.say(command);
    await node.reaches('rdb_bgsave_in_progress', '0');
    expect(await node.info('rdb_last_bgsave_status')).toBe('ok');
    expect(await node.info('rdb_changes_since_last_save')).toBe('0');
    const digest = await node.say('DEBUG DIGEST');
    await node.stop();
    expect(readdirSync(dir)).toEqual(['dump.rdb']);
    const again = await StoredNode.start({ dir });
    expect(await again.say('DEBUG DIGEST')).toBe(digest);
    expect(await again.info('rdb_last_load_keys_loaded')).toBe('3002');
    expect(again.log.some((line) => /^DB loaded from disk: \d+\.\d{3} seconds$/.test(line))).toBe(true);
  });

  test('one snapshot at a time', async () => {
    const node = await StoredNode.start({ dir: makeFolder() });
    await node.say('SET k v');
    const replies = await Promise.all(
      ['BGSAVE', 'BGSAVE', 'SAVE', 'BGREWRITEAOF', 'BGSAVE x', 'BGSAVE SCHEDULE'].map((line) =>
        node.say(line).catch((error: Error) => error.message),
      ),
    );
    expect(replies).toEqual([
      'Background saving started',
      'ERR Background save already in progress',
      'ERR Background save already in progress',
      'Background append only file rewriting scheduled',
      'ERR syntax error',
      'ERR Background save already in progress',
    ]);
    await node.reaches('aof_rewrites', '1');
    await node.reaches('aof_rewrite_in_progress', '0');
    expect(await node.info('aof_last_bgrewrite_status')).toBe('ok');
  });

  test('BGSAVE in a transaction begins after it', async () => {
    const dir = makeFolder();
    const node = await StoredNode.start({ dir });
    for (const line of ['MULTI', 'SET a 1', 'BGSAVE', 'SET b 2']) await node.say(line);
    expect(await node.say('EXEC')).toEqual(['OK', 'Background saving scheduled', 'OK']);
    await node.reaches('rdb_saves', '1');
    await node.reaches('rdb_bgsave_in_progress', '0');
    await node.stop();
    const again = await StoredNode.start({ dir });
    expect(await again.say('DBSIZE')).toBe(2);
  });

  test('save points, and FLUSHALL, which also empties the file', async () => {
    const dir = makeFolder();
    let nowMs = 1_700_000_000_000;
    const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
    const node = await StoredNode.start({ dir, save: '10 3' }, { clock });
    for (const key of ['a', 'b', 'c']) await node.say(`SET ${key} 1`);
    nowMs += 11_000;
    await node.reaches('rdb_saves', '1');
    await node.reaches('rdb_bgsave_in_progress', '0');
    expect(node.log).toContain('3 changes in 10 seconds. Saving...');
    expect(await node.info('rdb_changes_since_last_save')).toBe('0');
    expect(await node.say('FLUSHALL')).toBe('OK');
    await node.stop();
    const again = await StoredNode.start({ dir });
    expect(await again.say('DBSIZE')).toBe(0);
  });

  test('after a failed save, writes are refused until one succeeds', async () => {
    const dir = makeFolder();
    const node = await StoredNode.start({ dir, save: '1000 1000' });
    mkdirSync(join(dir, 'dump.rdb'));
    writeFileSync(join(dir, 'dump.rdb', 'in-the-way'), '');
    await node.say('BGSAVE');
    await node.reaches('rdb_last_bgsave_status', 'err');
    await expect(node.say('SET k v')).rejects.toThrow(/^MISCONF Redis is configured to save RDB snapshots/);
    await expect(node.say('PING')).rejects.toThrow(/^MISCONF/);
    expect(await node.say('GET k')).toBeNull();
    // The node reports the failure at once, while another thread still removes the file.
    await expect.poll(() => readdirSync(dir).filter((name) => name.startsWith('temp'))).toEqual([]);
    await node.say('CONFIG SET stop-writes-on-bgsave-error no');
    expect(await node.say('SET k v')).toBe('OK');
    await node.say('CONFIG SET stop-writes-on-bgsave-error yes');
    await expect(node.say('SET k v')).rejects.toThrow(/^MISCONF/);
    await expect(node.say('SAVE')).rejects.toThrow('ERR');
    await expect(node.say('SHUTDOWN')).rejects.toThrow('ERR Errors trying to SHUTDOWN. Check logs.');
    await node.say('CONFIG SET save ');
    expect(await node.say('SET k v')).toBe('OK');
  });

  test('a failed save is repeated although no save point is reached', async () => {
    const { disk, node, time } = await onSlowDisk({ save: '1000 1000' });
    disk.failNext('create', 'EIO');
    await node.say('BGSAVE');
    await node.reaches('rdb_last_bgsave_status', 'err');
    time.aheadMs = 6000;
    await until(() => disk.runPending() > 0 && !node.node.persistence.saves.hasFailed);
    expect(await node.say('SET k v')).toBe('OK');
  });

  test.each([
    ['BGSAVE', { save: '1000 1000' }],
    ['BGREWRITEAOF', {}],
  ])('%s begins again if too much has waited for the disk, and no write is refused', async (command, settings) => {
    const { disk, node } = await onSlowDisk(settings);
    const { persistence } = node.node;
    await node.say('SETRANGE k 1000000 v');
    await node.say('CONFIG SET rdbcompression no');
    // Instead of 128 MiB of pre-images, the second block overflows.
    const write = vi.spyOn(BlockFile.prototype, 'write');
    const overflow = new Promise<void>((resolve) => {
      write.mockImplementationOnce(function (this: BlockFile) {
        this.hasOverflowed = true;
        resolve();
        throw new CacheError('FILE_FAILED', 'too slow');
      });
    });
    await node.say(command);
    disk.runPending();
    await overflow;
    write.mockRestore();
    expect(await node.say('SET other 1')).toBe('OK');
    await until(() => disk.runPending() === 0 && !persistence.isSnapshotRunning);
    expect([persistence.saves.hasFailed, persistence.rewrites.hasFailed]).toEqual([false, false]);
    const again = await StoredNode.start(
      { dir: '/data', save: '1000 1' },
      { files: disk.crash(new Random(1), 'power') },
    );
    expect(await again.say('STRLEN k')).toBe(1_000_001);
  });

  test.each<[Settings, string, string[]]>([
    [{ save: '1000 1000' }, 'PING', ['k']],
    [{ save: '1000 1000', 'shutdown-on-sigterm': 'nosave' }, 'PING', []],
    [{ 'shutdown-on-sigterm': 'save' }, 'PING', ['k']],
    [{}, 'PING', []],
    [{}, 'CONFIG SET appendonly yes', ['k']],
  ])('a stop saves as the settings say: %o, %s', async (settings, line, keys) => {
    const { disk, node } = await onSlowDisk(settings);
    await node.say('SET k v');
    await node.say(line);
    await node.node.stop();
    const again = await StoredNode.start({ dir: '/data' }, { files: disk });
    expect(await again.say('KEYS *')).toEqual(keys);
  });

  test('a stop reports a save that fails, and does not save after SHUTDOWN NOSAVE', async () => {
    const [first, second] = [await onSlowDisk({ save: '1000 1' }), await onSlowDisk({ save: '1000 1' })];
    first.disk.failNext('write', 'ENOSPC');
    await expect(first.node.node.stop()).rejects.toThrow(/not saved: No space/);
    expect(second.node.node.shutdown({ saves: false })).toBe('ready');
    await second.node.node.stop();
    expect(second.disk.list('/data')).toEqual([]);
  });

  test('temporary files of earlier processes are removed', async () => {
    const dir = makeFolder();
    writeFileSync(join(dir, 'temp-12345.rdb'), 'half');
    writeFileSync(join(dir, 'temp-12345-7.rdb'), 'half');
    writeFileSync(join(dir, 'temp-mine.rdb'), 'mine');
    await StoredNode.start({ dir, save: '1000 1000' });
    expect(readdirSync(dir).filter((name) => name.startsWith('temp'))).toEqual(['temp-mine.rdb']);
  });
});

describe('the lock of a directory', () => {
  test.each(['lock', 'syncDirectory'] as const)(
    'a node on default settings does not start without %s',
    async (step) => {
      const files = simulatedDisk();
      files.failNext(step, 'EACCES');
      const node = new DataNode(realWorld({ files, log: silentLog }), serverSettings());
      await expect(node.start()).rejects.toThrow(/Permission denied; give this server a directory of its own/);
    },
  );

  test('a second node refuses to start, or to begin to keep files', async () => {
    const dir = makeFolder();
    await StoredNode.start({ dir, save: '1000 1000' });
    const second = new StoredNode({ dir, save: '1000 1000' });
    await expect(second.node.start()).rejects.toMatchObject({ code: 'FILE_FAILED' });
    const third = await StoredNode.start({ dir });
    await expect(third.say('CONFIG SET appendonly yes')).rejects.toThrow(/ERR CONFIG SET failed .*'appendonly'/);
    await expect(third.say('CONFIG SET save 1')).rejects.toThrow('Invalid save parameters');
    await expect(third.say('SAVE')).rejects.toThrow('ERR');
  });
});

describe('DEBUG RELOAD', () => {
  test('saves, empties and loads; options leave out one or the other', async () => {
    const node = await StoredNode.start({ dir: makeFolder() });
    await node.say('SET a 1');
    expect(await node.say('DEBUG RELOAD')).toBe('OK');
    await node.say('SET b 1');
    expect(await node.say('DEBUG RELOAD NOSAVE')).toBe('OK');
    expect(await node.say('KEYS *')).toEqual(['a']);
    await node.say('SET a 2');
    await node.say('SET b 2');
    await expect(node.say('DEBUG RELOAD NOSAVE NOFLUSH')).rejects.toThrow('ERR Error trying to load the RDB dump');
    expect(await node.say('DEBUG RELOAD NOSAVE NOFLUSH MERGE')).toBe('OK');
    expect(await node.say('MGET a b')).toEqual(['1', '2']);
    await expect(node.say('DEBUG RELOAD NOW')).rejects.toThrow('ERR DEBUG RELOAD only supports');
    await expect(node.say('DEBUG LOADAOF')).rejects.toThrow('ERR there is no append-only file');
  });
});

describe('while another thread renames the file of a BGSAVE', () => {
  /** A node whose BGSAVE has written its file completely and renames it to `dump.rdb` next. */
  async function placing(): Promise<{ disk: SimulatedDisk; node: StoredNode }> {
    const disk = simulatedDisk();
    const node = await StoredNode.start({ dir: '/data', save: '3600 1' }, { files: disk });
    await node.say('SET a old');
    await node.say('SAVE');
    await node.say('SET a new');
    await node.say('BGSAVE');
    // The snapshot, the write of its only block, and the sync.
    for (let operations = 0; operations < 2; operations++) {
      await until(() => disk.pendingOperations > 0);
      disk.runPending(1);
    }
    return { disk, node };
  }

  async function found(disk: SimulatedDisk): Promise<unknown> {
    const again = await StoredNode.start({ dir: '/data' }, { files: disk.crash(new Random(3), 'power') });
    return again.say('GET a');
  }

  test('the save is under way until that is done', async () => {
    const { disk, node } = await placing();
    expect(await node.info('rdb_bgsave_in_progress')).toBe('1');
    expect(await found(disk)).toBe('old');
    disk.runPending();
    expect(await node.info('rdb_bgsave_in_progress')).toBe('0');
    expect(await node.info('rdb_last_bgsave_status')).toBe('ok');
    expect(await found(disk)).toBe('new');
  });

  test.each(['rename', 'syncDirectory'] as const)('the %s fails, and the save with it', async (operation) => {
    const { disk, node } = await placing();
    disk.failNext(operation, 'EIO');
    disk.runPending();
    expect(await node.info('rdb_last_bgsave_status')).toBe('err');
    expect(disk.list('/data')).toEqual(['dump.rdb']);
  });

  test('FLUSHALL: the deleted data do not come back', async () => {
    for (const isDone of [false, true]) {
      const { disk, node } = await placing();
      if (isDone) disk.runPending(1);
      await node.say('FLUSHALL');
      disk.runPending();
      expect(await found(disk)).toBeNull();
      expect(disk.list('/data')).toEqual(['dump.rdb']);
    }
  });
});
