/**
 * RDB files with what this server does not know: a newer version, data of a module, and an array of Redis 8.8.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { Analyzer, merge } from '../../../../src/platform/analysis';
import { commandFrom } from '../../../../src/nodes/proxy/external/cluster/jobs';
import { encodeCommand } from '../../../../src/resp';
import { RdbFeed, RdbLoader } from '../../../../src/storage';
import { Replayer } from '../../../../src/nodes/server/replay';
import { StreamApplier } from '../../../../src/nodes/server/replication/stream-applier';
import { mended } from '../../../storage/rdb/rdb-files';
import { infoOf, OwnPeer, stopAll, stopLater } from '../replicas';

const MODULE = '\x81\x6e\x5a\x28\x99\xf9\x6d\xac\x01\x02\x02\x01\x07\x03four\x04eight...\x05\x02ab\x00';
const ARRAY = '\x04\x01\x00\x00\x03\x01x\x01\x01integer.\x02\x02double..\x80\x00\x01\x86\xa0\x00\x02ab';
const EXPIRED = '\xfd\x01\x00\x00\x00';
const UNKNOWN_KEYS = `\x07\x01m${MODULE}${EXPIRED}\x1c\x01a${ARRAY}`;

const bytesOf = (text: string): Buffer => mended(Buffer.from(`${text}checksum`, 'latin1'));
const fileOf = (header: string, keys = ''): Buffer => bytesOf(`${header}\xf7${MODULE}${keys}\x02\x01s\x01\x01v\xff`);

async function load(peer: OwnPeer, file: Buffer): Promise<void> {
  writeFileSync(join(peer.directory, 'dump.rdb'), file);
  await peer.say('DEBUG', 'RELOAD', 'NOSAVE');
}

function replay({ node }: OwnPeer, ...lines: string[]): void {
  for (const line of lines)
    expect(new Replayer(node).execute(commandFrom(encodeCommand(line.split(' '))).args)).toBeNull();
}

afterEach(stopAll);

test.each(['REDIS0017', 'VALKEY081'])('a file and a payload of %s are loaded', async (header) => {
  const peer = stopLater(await OwnPeer.start());
  await load(peer, fileOf(header));
  await peer.say('RESTORE', 'k', '0', bytesOf(`\x00\x01v${String.fromCharCode(Number(header.slice(-2)))}\x00`));
  expect(await peer.say('EXISTS', 's', 'k')).toBe(2);
  expect(peer.log.join()).toMatch(/newer than this server.*auxiliary data of the module 'bloomfltr'/);
});

test('unknown keys are skipped only with the setting that the refusal names', async () => {
  const peer = stopLater(await OwnPeer.start());
  await expect(load(peer, fileOf('REDIS0014', UNKNOWN_KEYS))).rejects.toThrow('ERR');
  expect(peer.log.join()).toContain('skip-unknown-keys yes');
  await peer.say('CONFIG', 'SET', 'skip-unknown-keys', 'yes');
  await load(peer, fileOf('REDIS0014', UNKNOWN_KEYS));
  expect(await peer.say('KEYS', '*')).toEqual(['s']);
  expect(await infoOf(peer, 'slotcache_skipped_types')).toBe('bloomfltr=1,array=1');
});

test('a feed and an analysis skip them byte by byte', async () => {
  const { node } = stopLater(await OwnPeer.start());
  const file = fileOf('REDIS0015', UNKNOWN_KEYS);
  const feed = new RdbFeed();
  const loader = new RdbLoader(node.keyspace, feed, { keepsExpired: true, skipsUnknownKeys: true });
  const analyzer = new Analyzer({ nowMs: 0 });
  for (let i = 0; i < file.length; i++) {
    feed.feed(file, i, i + 1);
    analyzer.feed(file.subarray(i, i + 1));
    expect(loader.step(() => false)).toBe(i === file.length - 1);
  }
  const analysis = analyzer.finish();
  expect([loader.keysLoaded, analysis.totals.keys, analysis.totals.keysWithoutTtl]).toEqual([1, 1, 1]);
  expect(merge(analysis, analysis).skippedKeys).toEqual({ bloomfltr: 2, array: 2 });
});

test('the commands of valkey-bloom are skipped with its filters', async () => {
  const peer = stopLater(await OwnPeer.start({ 'skip-unknown-keys': 'yes' }));
  replay(peer, 'BF.INSERT ours ITEMS seed', 'BF.INSERT m CAPACITY 9 SEED x ITEMS a', 'BF.ADD m b');
  expect(await peer.say('KEYS', '*')).toEqual(['ours']);
  await load(peer, fileOf('REDIS0014', UNKNOWN_KEYS));
  replay(peer, 'BF.ADD m b');
  expect(await peer.say('KEYS', '*')).toEqual(['s']);
});

test.each([
  ['valkey-ver', '{}'],
  ['redis-bits', null],
])('after a file with %s, a replayed JSON.DEL of the last member leaves %s', async (field, left) => {
  const peer = stopLater(await OwnPeer.start());
  await load(peer, fileOf('REDIS0011', `\xfa\x0a${field}\x019`));
  replay(peer, 'JSON.SET k $ {"a":1}', 'JSON.DEL k $.a');
  expect(await peer.say('JSON.GET', 'k')).toBe(left);
});

test('a replica of a Valkey needs a full sync after a command that may have had another result there', async () => {
  const { node } = stopLater(await OwnPeer.start());
  node.keyspace.keepsEmptyRoots = true;
  const needsFullSync = (line: string): boolean => {
    const applier = new StreamApplier(node, { relay() {}, acknowledgementRequested() {} });
    const bytes = encodeCommand(`JSON.${line}`.split(' '));
    return !applier.received(bytes, 0, bytes.length) && applier.failure!.needsFullSync;
  };
  const alike = ['SET k $ {"l":[0,0]}', 'SET k $.l[*] {}', 'SET k $.l[0].n "a"', 'SET k $["*"] 1', 'ARRTRIM k .l 0 1'];
  const unlike = ['CLEAR k $..n', 'ARRTRIM k .l 0 -1', 'SET k $.l[*].n 1'];
  expect([...alike, ...unlike].filter(needsFullSync)).toEqual(unlike);
});
