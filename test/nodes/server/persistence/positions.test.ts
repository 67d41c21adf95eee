/**
 * Data that differ must never have the same position in a replication stream. Otherwise a replica continues from there, and
 * differs from its master without any error.
 */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { makeFolder } from '../../../harness/folder';
import { until } from '../../../harness/until';
import { ManagedNode } from '../managed';
import { digestOf, follow, infoOf, OwnPeer, stopAll, stopLater, untilEqual } from '../replicas';

afterEach(stopAll);

type Settings = Record<string, string>;
const SAVES = { save: '3600 1' };
const LOGS = { appendonly: 'yes' };

async function start(settings: Settings, directory?: string): Promise<OwnPeer> {
  return stopLater(await OwnPeer.start(settings, directory));
}

async function say(peer: OwnPeer, ...lines: string[]): Promise<void> {
  for (const line of lines) await peer.say(...line.split(' '));
}

async function startPair(settings: Settings): Promise<[OwnPeer, OwnPeer]> {
  const [master, replica] = [await start(settings), await start(settings)];
  await follow(replica, master);
  await say(master, 'SET a 1', 'SET b 1');
  await untilEqual(master, replica);
  return [master, replica];
}

/** Copies the files that a kill of this node would leave. */
async function filesOf(peer: OwnPeer): Promise<string> {
  const { appendOnly } = peer.node.persistence;
  await until(
    () => appendOnly.state === 'off' || (appendOnly.state === 'on' && !appendOnly.directory.hasReplacedFiles),
  );
  const copy = makeFolder();
  cpSync(peer.directory, copy, { recursive: true, filter: (path) => !path.includes('slotcache.lock') });
  return copy;
}

async function afterKill(peer: OwnPeer, settings: Settings): Promise<OwnPeer> {
  return start(settings, await filesOf(peer));
}

async function expectEqual(master: OwnPeer, replica: OwnPeer): Promise<void> {
  await follow(replica, master);
  await untilEqual(master, replica);
  expect(await digestOf(replica)).toBe(await digestOf(master));
}

test.each([
  ['FLUSHALL', ['FLUSHALL']],
  ['FLUSHALL in a transaction', ['MULTI', 'FLUSHALL', 'SET c 1', 'EXEC']],
  ['a save in a transaction', ['MULTI', 'DEL a', 'DEBUG RELOAD', 'DEL b', 'EXEC']],
])('a replica that was away follows a master that is killed after %s', async (_title, lines) => {
  const [master, replica] = await startPair(SAVES);
  await say(replica, 'SAVE');
  const files = await filesOf(replica);
  await say(master, ...lines);
  const restarted = await afterKill(master, SAVES);
  await expectEqual(restarted, await start({ replicaof: `127.0.0.1 ${restarted.port}` }, files));
});

test('a master that starts from an older file and writes up to the same offset is not continued', async () => {
  const [master, replica] = await startPair(SAVES);
  await say(master, 'SAVE');
  const older = await afterKill(master, SAVES);
  await say(master, 'SELECT 1', 'SET a 2');
  await say(older, 'SELECT 1', 'SET a 3');
  await untilEqual(master, replica);
  await expectEqual(older, replica);
});

test.each(['master', 'replica'])('DEBUG RELOAD NOSAVE on a %s is followed by a full synchronisation', async (role) => {
  const [master, replica] = await startPair(LOGS);
  const reloaded = role === 'master' ? master : replica;
  await say(reloaded, 'SAVE');
  await say(master, 'SET a 2');
  await untilEqual(master, replica);
  await say(reloaded, 'DEBUG RELOAD NOSAVE');
  await say(master, 'SET c 1');
  await expectEqual(master, replica);
  expect(await digestOf(await afterKill(reloaded, LOGS))).toBe(await digestOf(master));
});

test('so is a reload that fails, but not one of the present data', async () => {
  const [master, replica] = await startPair(LOGS);
  await say(master, 'DEBUG RELOAD', 'DEBUG LOADAOF', 'SET c 1');
  await expectEqual(master, replica);
  expect(await infoOf(master, 'sync_full')).toBe('1');
  writeFileSync(join(master.directory, 'appendonlydir/appendonly.aof.1.base.rdb'), 'damaged');
  await expect(say(master, 'DEBUG LOADAOF')).rejects.toThrow('Error trying to load');
  await say(master, 'SET d 1');
  await expectEqual(master, replica);
});

test('a member of a group refuses DEBUG RELOAD NOSAVE', async () => {
  const member = await ManagedNode.master({ dir: makeFolder(), 'enable-debug-command': 'yes' });
  const reply = await member.ask('DEBUG RELOAD NOSAVE').catch((error: unknown) => error);
  await member.stop();
  expect(String(reply)).toContain('restore a backup');
});

test('a master is not continued if a command of its file has failed', async () => {
  const [master, replica] = await startPair(LOGS);
  await say(master, 'SWAPDB 0 5');
  await untilEqual(master, replica);
  await expectEqual(await afterKill(master, { ...LOGS, databases: '2' }), replica);
});

test('rdb-version 9 does not leave a replica and its master with different libraries', async () => {
  const settings = { ...SAVES, 'rdb-version': '9' };
  const [master, replica] = [await start(settings), await start({})];
  await master.say('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('f', function() return 1 end)");
  await follow(replica, master);
  expect(await replica.say('FUNCTION', 'LIST')).toHaveLength(1);
  await say(master, 'SAVE');
  await expectEqual(await afterKill(master, settings), replica);
  expect(await replica.say('FUNCTION', 'LIST')).toEqual([]);
});

test('a replica that has taken writes of its own is not continued after its promotion', async () => {
  const [master, replica] = await startPair({});
  await say(replica, 'CONFIG SET replica-read-only no', 'SET own 1', 'CONFIG SET replica-read-only yes');
  await untilEqual(master, replica);
  await say(replica, 'REPLICAOF NO ONE');
  await expectEqual(replica, master);
});
