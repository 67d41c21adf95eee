/**
 * The history of a single server, on a simulated disk and with a clock that the test sets; and its replay in parts.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { Bytes, MIB, Random, realFiles, realWorld, silentLog } from '../../src/base';
import { commands, FLAG_BLOCKING } from '../../src/commands';
import { rebuild } from '../../src/operations';
import { cutsAt } from '../../src/operations/history/timeline';
import { Digests, forEachKey, type Keyspace } from '../../src/storage';
import type { SimulatedDisk } from '../../src/testing/disk';
import { randomSentence } from '../fuzz/sentences';
import { makeFolder } from '../harness/folder';
import { endAll, simulatedDisk, StoredNode, type Settings } from '../nodes/server/persistence/stored-node';
import { rounds, seedsUpTo } from '../rounds';

const SOON = { timeout: 20_000, interval: 5 };
const SECOND = 1_900_000_000;
let second = SECOND;
let skippedMs = 0;
const clock = { wallMs: () => second * 1000, monotonicMs: () => performance.now() + skippedMs };

afterEach(() => {
  second = SECOND;
  return endAll();
});

function pass(seconds: number): void {
  second += seconds;
  skippedMs += 1000;
}

const startOn = (disk: SimulatedDisk, more: Settings = {}) => {
  disk.onPending = () => void setImmediate(() => disk.runPending());
  return StoredNode.start({ dir: '/data', appendonly: 'yes', rdbcompression: 'no', ...more }, { files: disk, clock });
};

async function rewrite(stored: StoredNode): Promise<void> {
  const { persistence } = stored.node;
  // The node may have begun one by itself.
  await vi.waitUntil(() => !persistence.rewrites.isBusy, SOON);
  await stored.say('BGREWRITEAOF');
  await vi.waitUntil(
    () =>
      !persistence.rewrites.isBusy &&
      !persistence.rewrites.isScheduled &&
      !persistence.appendOnly.directory.hasReplacedFiles,
    SOON,
  );
}

const spansOf = ({ node }: StoredNode): string[] =>
  node.persistence.history.list().sets.map(({ from, to }) => `${from - SECOND}-${to - SECOND}`);

function digestsOf(keyspace: Keyspace): string[] {
  const [digests, key, all] = [new Digests(keyspace), new Bytes(), [] as string[]];
  for (const database of keyspace.usedDatabases())
    forEachKey(database, (record) => {
      const name = keyspace.records.key(record, key).toLatin1();
      all.push(`${name} ${database.index} ${digests.ofValue(database, record)} ${keyspace.records.expiry(record)}`);
    });
  return all;
}

test('the history outlasts rewrites and restarts, expires, and goes with 0', async () => {
  const disk = simulatedDisk();
  let stored = await startOn(disk);
  for (const _ of [1, 2]) {
    pass(10);
    await stored.say('INCR a');
    await rewrite(stored);
  }
  await stored.stop();
  stored = await startOn(disk);
  pass(10);
  expect(spansOf(stored)).toEqual(['1-10', '11-20', '21-30']);
  await stored.reaches('slotcache_history_since', String(SECOND + 1));
  pass(86_400 - 15);
  await stored.reaches('slotcache_history_since', String(SECOND + 15));
  await vi.waitUntil(() => spansOf(stored)[0] === '15-20', SOON);
  await stored.say('CONFIG SET history-keep 0');
  await vi.waitUntil(() => disk.list('/data/slotcache-history').length === 0, SOON);
  expect([spansOf(stored), await stored.info('slotcache_history_since')]).toEqual([[], '0']);
});

test('a crash at any step of a rewrite leaves the former second in the history', async () => {
  for (let steps = 0, isDone = false; !isDone; steps++) {
    second = SECOND;
    const disk = simulatedDisk();
    const stored = await startOn(disk, { appendfsync: 'always' });
    pass(2);
    await stored.say('SET a 1');
    pass(2);
    await stored.say('SET a 2');
    disk.onPending = () => undefined;
    await stored.say('BGREWRITEAOF');
    const { appendOnly, rewrites } = stored.node.persistence;
    for (let done = 0; done < steps && !isDone; await new Promise(setImmediate)) {
      done += disk.runPending(1);
      isDone = !rewrites.isBusy && !rewrites.isScheduled && !appendOnly.directory.hasReplacedFiles;
    }
    const left = disk.crash(new Random(steps), 'process');
    const { history } = (await startOn(left)).node.persistence;
    const [{ files, id }] = history.list().sets;
    const paths = files.slice(1).map(({ name }) => history.pathOf(id, name)!);
    expect(cutsAt(left, paths, { second: SECOND + 3 }, [], false), `after ${steps} steps`).toHaveLength(1);
    await endAll().catch(() => undefined);
  }
});

test('a fraction stops just before the flush in that second, and is ignored in others', async () => {
  const disk = simulatedDisk();
  const stored = await startOn(disk);
  for (const lines of [['SET a 1', 'FLUSHALL', 'SET b 1', 'FLUSHDB'], ['SET c 1']]) {
    pass(1);
    for (const line of lines) await stored.say(line);
  }
  const { path } = stored.node.persistence.appendOnly.directory.parts[1];
  const commandsAt = (at: number) => {
    const bytes = Buffer.alloc(cutsAt(disk, [path], { second: SECOND + at }, [], true)[0].logs[0].end);
    disk.open(path).read(bytes, 0, bytes.length, 0);
    return (
      String(bytes)
        .match(/SET|FLUSH\w+/g)
        ?.join(' ') ?? ''
    );
  };
  const all = 'SET FLUSHALL SET FLUSHDB';
  expect([1, 1.2, 2, 2.9].map(commandsAt)).toEqual(['', 'SET', all, all]);
});

test('the history takes at most a quarter of the disk, and gives way to a write', async () => {
  const disk = simulatedDisk();
  disk.capacityBytes = 64 * MIB;
  disk.totalBytes = () => 64 * MIB;
  const stored = await startOn(disk);
  vi.spyOn(stored.node.memory, 'usedBytes').mockReturnValue(MIB);
  const write = (): Promise<unknown> => stored.say(`SET a ${'x'.repeat(MIB)}`);
  const keptBytes = (): number =>
    disk.list('/data/slotcache-history').reduce((sum, name) => sum + disk.size(`/data/slotcache-history/${name}`)!, 0);
  for (let i = 0; i < 12; i++) {
    pass(1);
    await write();
    await rewrite(stored);
  }
  await vi.waitUntil(() => keptBytes() <= 16 * MIB, SOON);
  expect(keptBytes()).toBeGreaterThan(8 * MIB);
  // Another program fills the disk, faster than a review could notice.
  vi.spyOn(stored.node.persistence.history, 'tick').mockReturnValue();
  const rest = new Uint8Array(disk.freeBytes() - 100);
  disk.create('/data/other').write(rest, 0, rest.length);
  expect([await write(), keptBytes()]).toEqual(['OK', 0]);
});

test.each(seedsUpTo(rounds(2, 12)))('a replay in many parts gives each past second (seed %i)', async (seed) => {
  const random = new Random(seed);
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random.fraction() * items.length)];
  const writes = commands.all.filter(
    ({ flags, isWrite, name }) => isWrite && (flags & FLAG_BLOCKING) === 0 && !/ |MIGRATE|FLUSHALL/.test(name),
  );
  const settings = { dir: makeFolder(), appendonly: 'yes', 'aof-use-rdb-preamble': seed % 4 === 2 ? 'no' : 'yes' };
  const stored = await StoredNode.start(settings, { clock });
  const client = stored.client();
  const model = new Map<number, string[]>();
  for (let step = 0; step < 6; step++) {
    const sentences = Array.from({ length: 400 }, () => randomSentence(random, pick(writes)));
    await client.pipeline(
      sentences
        .filter((words) => !/EX|^RESTORE/i.test(words.join(' ')))
        .map((words) => words.map((word) => Buffer.from(word, 'latin1'))),
    );
    await client.pipeline([
      ['SADD', 'ids', step],
      ['SET', `w:${step}`, step],
      ['SORT', 'ids', 'GET', 'w:*', 'STORE', 'sorted'],
    ]);
    pass(1);
    model.set(second, digestsOf(stored.node.keyspace));
    if (step === 2) {
      // The base then claims much memory, so that it is divided.
      vi.spyOn(stored.node.memory, 'usedBytes').mockReturnValue((seed % 2 === 0 ? 300 : 40) * MIB);
      await rewrite(stored);
      vi.restoreAllMocks();
    }
  }
  const { history } = stored.node.persistence;
  const context = {
    world: realWorld({ log: silentLog, clock }),
    signal: new AbortController().signal,
    patienceMs: 1000,
    report() {},
  };
  for (const [at, wanted] of [...model].filter((_, i) => i % 2 === 1)) {
    const { files, id } = history
      .list()
      .sets.filter(({ from }) => from <= at)
      .at(-1)!;
    const [base, ...increments] = files.map(({ name }) => history.pathOf(id, name)!);
    const [{ logs }] = cutsAt(realFiles, increments, { second: at }, [], id === 0);
    const pattern = pick([null, 's*', '*[12]']);
    const found: string[] = [];
    for await (const { keyspace } of rebuild(
      context,
      { name: 'it', base, logs, owns: null },
      { folder: makeFolder(), freeBytes: 0, pattern },
    ))
      found.push(...digestsOf(keyspace));
    const matches = { 's*': /^s/, '*[12]': /^[^]*[12] \d+ \w+ \S+$/ }[pattern!] ?? /^/;
    expect(found.sort()).toEqual(wanted.filter((line) => matches.test(line)).sort());
  }
});
