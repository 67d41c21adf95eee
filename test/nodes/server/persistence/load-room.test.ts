/**
 * What ran within its memory limit restarts within it. The resident size is made up; the search for cliffs has the real one.
 */
import * as fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import { MIB, Random } from '../../../../src/base';
import { EarlyDeletions } from '../../../../src/nodes/server/persistence/early-deletions';
import { COMMAND, CommandParser, defaultProtocolLimits, encodeCommand } from '../../../../src/resp';
import type { SimulatedDisk } from '../../../../src/testing/disk';
import { until } from '../../../harness/until';
import { rounds } from '../../../rounds';
import { endAll, simulatedDisk, StoredNode, type Settings } from './stored-node';

afterEach(endAll);

const LIMIT = 200 * MIB;
const KEYS = 1500;
const VALUE = 'v'.repeat(60_000);
const FILES = { dir: '/data', appendonly: 'yes', 'auto-aof-rewrite-percentage': '0' };

async function start(disk: SimulatedDisk, settings: Settings = {}) {
  const seen = { peakBytes: 0 };
  const residentBytes = (): number => {
    const bytes = 130 * MIB + stored.node.keyspace.arena.committedBytes;
    seen.peakBytes = Math.max(seen.peakBytes, bytes);
    return bytes;
  };
  disk.onPending = () => void setImmediate(() => disk.runPending());
  const memory = { limitBytes: null, residentBytes };
  const stored: StoredNode = new StoredNode({ ...FILES, ...settings }, { files: disk, memory });
  await stored.node.start();
  return { stored, seen, residentBytes };
}

async function fill(stored: StoredNode, line: (i: number) => string, step = 1): Promise<void> {
  for (let i = 0; i < KEYS; i++) if (step === 1 || i % step !== 0) await stored.say(line(i));
}

async function rewrite(stored: StoredNode): Promise<void> {
  await stored.say('BGREWRITEAOF');
  await stored.reaches('aof_rewrite_in_progress', '0');
}

test.each<[string, (stored: StoredNode) => Promise<unknown>]>([
  ['deletions', (stored) => fill(stored, (i) => `DEL ${i}`, 3)],
  ['a rewrite and deletions', (stored) => rewrite(stored).then(() => fill(stored, (i) => `UNLINK ${i}`, 3))],
  ['shorter values', (stored) => fill(stored, (i) => `SET ${i} short`, 3)],
  ['a rewrite and FLUSHDB', (stored) => rewrite(stored).then(() => stored.say('FLUSHDB'))],
])('after %s and a crash, a node starts within a limit that its former data exceed', async (_, shrink) => {
  const disk = simulatedDisk();
  const { stored } = await start(disk);
  await fill(stored, (i) => `SETRANGE ${i} ${VALUE.length} x`);
  await shrink(stored);
  await stored.say('SET last 1');
  const digest = await stored.say('DEBUG DIGEST');
  const restarted = await start(disk.crash(new Random(1), 'process'), { 'memory-limit': String(LIMIT) });
  expect(await restarted.stored.say('DEBUG DIGEST')).toBe(digest);
  expect(restarted.seen.peakBytes).toBeLessThan(LIMIT);
});

test.each<[string, Settings]>([
  ['append-only file', { 'auto-aof-rewrite-percentage': '100', 'auto-aof-rewrite-min-size': '1gb' }],
  ['RDB file', { appendonly: 'no', save: '3600 1' }],
])('a node above a new limit gets below it, and replaces its %s', async (_, settings) => {
  const disk = simulatedDisk();
  const { residentBytes, stored } = await start(disk, { ...settings, activedefrag: 'no' });
  await fill(stored, (i) => `RPUSH ${i} a ${VALUE}`);
  await stored.say('SAVE');
  await fill(stored, (i) => `LTRIM ${i} 0 0`, 3);
  expect(residentBytes()).toBeGreaterThan(LIMIT);
  await stored.say(`CONFIG SET memory-limit ${LIMIT}`);
  const { memory, persistence } = stored.node;
  await until(() => memory.account.state === 'ok' && !persistence.loadPeak.isUnfit);
  const restarted = await start(disk.crash(new Random(1), 'process'), { ...settings, 'memory-limit': String(LIMIT) });
  expect(await restarted.stored.say('DEBUG DIGEST')).toBe(await stored.say('DEBUG DIGEST'));
  expect(restarted.seen.peakBytes).toBeLessThan(LIMIT);
});

test('early deletions never change the final data', async () => {
  const key = fc.constantFrom('a', 'b', 'c');
  const forms = `SET 1 x|SET 1 y PXAT 9999999999999|SET 1 z NX|SET 1 w KEEPTTL|MSET 1 x 2 y|MSETNX 1 x 2 y|APPEND 1 x|DEL 1|UNLINK 1 2|RENAME 1 2|RPUSH 1 x|LMOVE 1 2 left left
    |SADD 1 x|SUNIONSTORE 1 2|MOVE 1 7|COPY 1 2 DB 7|SELECT 7|SELECT 0|FLUSHDB|FLUSHALL|SWAPDB 0 7|SORT 1 ALPHA STORE 2|PEXPIREAT 1 9999999999990`;
  const line = fc
    .tuple(fc.constantFrom(...forms.split(/\s*\|/)), key, key)
    .map(([form, one, two]) => form.replace(/ 1\b/, ` ${one}`).replace(/ 2\b/, ` ${two}`));
  const stored = await StoredNode.start({});
  const client = stored.client();
  const run = (lines: string[]) => client.pipeline(lines.map((each) => each.split(' ')));
  const lines = fc.array(line, { minLength: 6, maxLength: 12 });
  await fc.assert(
    fc.property(lines, lines, async (before, after) => {
      const loaded = ['FLUSHALL', 'SELECT 0', ...before, 'SELECT 0'];
      const expected = (await run([...loaded, ...after, 'DEBUG DIGEST'])).at(-1);
      await run(loaded);
      const deletions = new EarlyDeletions(stored.node.keyspace, 0);
      const parser = new CommandParser(defaultProtocolLimits());
      const bytes = Buffer.concat(after.map((each) => encodeCommand(each.split(' '))));
      parser.feed(bytes, 0, bytes.length);
      while (parser.next() === COMMAND) deletions.take(parser);
      expect((await run([...after, 'DEBUG DIGEST'])).at(-1)).toBe(expected);
    }),
    { numRuns: rounds(200, 3000) },
  );
});

test('restarts do not put the next rewrite off', async () => {
  let disk = simulatedDisk();
  const settings = { 'auto-aof-rewrite-percentage': '100', 'auto-aof-rewrite-min-size': '1mb' };
  for (let round = 0; round < 8; round++) {
    // The first round rewrites by command, which would be refused during an automatic rewrite.
    const { stored } = await start(disk, round === 0 ? {} : settings);
    for (let i = 0; i < (round === 0 ? 20 : 16); i++)
      await stored.say(`SET ${i} ${new Random(i).identifier().repeat(1500)}`);
    await stored.say('CONFIG SET rdbcompression no');
    if (round === 0) await rewrite(stored);
    await until(async () => Number(await stored.info('aof_current_size')) < 2_500_000);
    await stored.stop();
    disk = disk.crash(new Random(1), 'process');
  }
});
