/**
 * The undo in company: with clients that write, other databases, a full memory, a small disk and clocks that step.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { KIB, MIB, Random, realFiles } from '../../src/base';
import { requireScratch, scratchIn } from '../../src/operations/history/scratch';
import { makeFolder } from '../harness/folder';
import { insist, sleep } from '../harness/until';
import { rounds, seedsUpTo } from '../rounds';
import { bytesIn, undoStage } from './undo-stage';

const times = <Item>(length: number, item: (i: number) => Item): Item[] => Array.from({ length }, (_, i) => item(i));
const sets = (prefix: string, count: number, value: (i: number) => string | Buffer = String) =>
  times(count, (i) => ['SET', `${prefix}${i}`, value(i)]);
const library = (name: string, ...functions: string[]) => [
  'FUNCTION',
  'LOAD',
  'REPLACE',
  `#!lua name=${name}\n${functions.map((each) => `redis.register_function('${each}', function() return '${name}' end)`).join('\n')}`,
];

test('only the keys of the preview change, and of those only the ones that nobody has written since', async () => {
  const { nextSecond, restore, say, send } = await undoStage();
  const fields = times(600, (i) => `f${i} ${i}`).join(' ');
  await say('MSET same 1 gone 1 taken 1 changed 1 busy 1 renewed 1', `HSET table ${fields}`, `HSET edited ${fields}`);
  const second = await nextSecond();
  await say('DEL gone taken', 'MSET changed 2 busy 2 renewed 2 new 1 used 1', 'HSET table f1 x', 'HSET edited f1 x');
  const writes = [
    'INCR same',
    'SET taken 5',
    'INCR busy',
    'EXPIRE renewed 999',
    'INCR used',
    'HSET edited f2 y',
    'SET late 1',
  ];
  const printed = await restore(`--at ${second} --flush`, () => say(...writes));
  expect(printed).toMatch(/^0 .*5 keys stay, because clients have written them.*restored 4 keys/s);
  const values = await say(
    'MGET same gone taken changed busy renewed new used late',
    'HGET table f1',
    'HMGET edited f1 f2',
  );
  expect(values).toEqual([['2', '1', '5', '1', '3', '2', null, '2', '1'], '1', ['x', 'y']]);
  expect(await send([['KEYS', 'slotcache:*']])).toEqual([[]]);
});

test('a long queue appears in one step, so a worker gets each job once', async () => {
  const { printedUndo, run, say, send } = await undoStage();
  await send([...times(50, (i) => ['RPUSH', 'jobs', ...times(1000, (j) => 1000 * i + j)]), ...sets('other:', 2000)]);
  await say('FLUSHALL');
  const jobs: unknown[] = [];
  let printed = '';
  const undo = run(await printedUndo()).then((text) => (printed = text));
  while (printed === '' || (printed.startsWith('0') && jobs.length < 10)) {
    const [length, job] = await say('LLEN jobs', 'LPOP jobs');
    if (job !== null) jobs.push(job);
    expect([0, 50_001 - jobs.length]).toContain(length);
  }
  await undo;
  expect(printed).toMatch(/^0 .*restored 2,001 keys/s);
  expect(jobs).toEqual(times(jobs.length, String));
});

test('the undo of a flush, a swap or a drop leaves other databases, prefixes and functions alone', async () => {
  const { printedUndo, run, say, send } = await undoStage();
  await send([...sets('cart:', 3000), ...sets('job:', 5), library('app', 'old')]);
  await say(
    'SELECT 1',
    'SET one 1',
    'SELECT 2',
    'SET two 2',
    'SELECT 3',
    'SET three 3',
    'FLUSHDB',
    'SELECT 2',
    'SET last 1',
  );
  await say('FLUSHDB', 'SELECT 1', 'INCR one');
  await printedUndo();
  expect(await run(await printedUndo())).toMatch(/^0 .*restored 2 keys/s);
  await say('SWAPDB 1 2', 'SELECT 0', 'INCR job:0');
  expect(await run(await printedUndo())).toMatch(/^0 /);
  await sleep(1100);
  await send([...times(3000, (i) => ['DEL', `cart:${i}`]), ['DEL', 'job:1']]);
  const ofDrop = await printedUndo();
  expect(ofDrop).toMatch(/--database 0 --match "cart:\*"/);
  expect(await run(ofDrop)).toMatch(/^0 .*restored 3,000 keys/s);
  await send([['FLUSHALL'], library('app', 'new')]);
  expect(await run(await printedUndo())).toMatch(/^0 /);
  const reads = [
    'MGET job:0 job:1',
    'FCALL new 0',
    'SELECT 1',
    'GET one',
    'SELECT 2',
    'MGET two last',
    'SELECT 3',
    'DBSIZE',
  ];
  expect(await say(...reads)).toEqual([['1', null], 'app', 'OK', '2', 'OK', ['2', '1'], 'OK', 0]);
});

test('the undo of a drop with two prefixes leaves a released lock alone', async () => {
  const { nextSecond, printedUndo, run, say, send } = await undoStage();
  const all = [...sets('cart:', 1500), ...sets('my-user:', 1500)];
  await send([...all, ['SET', 'lock:x', 1]]);
  await nextSecond().then(nextSecond);
  await send(all.map(([, key]) => ['DEL', key]));
  const undo = await printedUndo();
  await say('DEL lock:x');
  expect(await run(undo), undo).toMatch(/^0 .*restored 3,000 keys/s);
});

test('a key returns although a wrong expiry has removed it since the preview', async () => {
  const { nextSecond, restore, say } = await undoStage();
  await say('SET key good');
  const second = await nextSecond();
  await say('PEXPIRE key 1500');
  expect(await restore(`--at ${second}`, () => sleep(1500))).toMatch(/^0 .*restored 1 keys/s);
  expect(await say('GET key', 'TTL key')).toEqual(['good', -1]);
});

test('the undo of a swap keeps the only copy of a key that clients go on writing', async () => {
  const { printedUndo, run, say } = await undoStage();
  await say('MSET count 1000 idle 1', 'SWAPDB 0 1', 'INCR count');
  expect(await run(await printedUndo(), () => say('INCR count'))).toMatch(/^0 .*2 keys stay/s);
  expect(await say('MGET count idle', 'SELECT 1', 'MGET count idle')).toEqual([['2', '1'], 'OK', ['1000', null]]);
});

test('the undo of a restore touches only what that restore has changed', async () => {
  const { nextSecond, restore, run, say } = await undoStage();
  await say('MSET gone 1 changed 1 same 1');
  const second = await nextSecond();
  await say('DEL gone', 'MSET changed 2 job 1');
  const [, back] = /to undo this restore: (.*)/.exec(await restore(`--at ${second}`))!;
  await say('SET order 1', 'INCR same', 'DEL job');
  expect(await run(back)).toMatch(/^0 .*restored 2 keys/s);
  expect(await say('MGET gone changed same order job')).toEqual([[null, '2', '2', '1', null]]);
  expect(await restore(`--at ${second} --of-restore`)).toMatch(/^1 .*no restore is recorded/s);
});

test('a hash whose fields have all expired does not delete its successor', async () => {
  const { nextSecond, restore, say } = await undoStage();
  await say('HSET hash old 1', 'HPEXPIRE hash 1300 FIELDS 1 old');
  const second = await nextSecond();
  await sleep(1300);
  await say('HSET hash new 1');
  expect(await restore(`--at ${second}`)).toMatch(/^0 .*restored 0 keys/s);
  expect(await say('HKEYS hash')).toEqual([['new']]);
});

test('a function that a later library has taken is found in the preview', async () => {
  const { nextSecond, restore, say, send } = await undoStage();
  await send([library('a', 'f'), library('b', 'g', 'h'), library('c', 'i'), ['SET', 'key', 1]]);
  const second = await nextSecond();
  await send([
    ['FUNCTION', 'DELETE', 'a'],
    library('later', 'f'),
    library('b', 'g'),
    library('c', 'h', 'i'),
    ['DEL', 'key'],
  ]);
  const refusal = /"a" cannot return, because the function library "later".*restored 1 keys/s;
  expect(await restore(`--at ${second}`)).toMatch(refusal);
  expect(await say('GET key', 'FCALL f 0', 'FCALL h 0')).toEqual(['1', 'later', 'b']);
  expect(await restore(`--at ${second} --flush`)).toMatch(/^0 .*"later" goes/s);
  expect(await say('FCALL f 0')).toEqual(['a']);
});

test.each([
  ['random values', () => randomBytes(3000)],
  [
    'JSON',
    (i: number) =>
      JSON.stringify({ id: i, name: `customer ${i}`, tags: times(12, (j) => `tag-number-${(i + j) % 20}`) }),
  ],
])('a store that was full of %s takes them again', async (_, value) => {
  const { printedUndo, run, say, send } = await undoStage({ maxmemory: '3mb', 'maxmemory-policy': 'noeviction' });
  for (let round = 0, refusals = 0; refusals < 3; round++) {
    const replies = await send(sets(`${round}:`, 500, value));
    refusals = replies.some((reply) => reply instanceof Error) ? refusals + 1 : 0;
    if (refusals > 0) await sleep(300);
  }
  const before = await say('DEBUG DIGEST', 'DBSIZE');
  await say('FLUSHALL');
  expect(await run(await printedUndo())).toMatch(/^0 /);
  expect(await say('DEBUG DIGEST', 'DBSIZE')).toEqual(before);
});

test('a full cache evicts for an undo', async () => {
  const { nextSecond, restore, say, send } = await undoStage({ maxmemory: '4mb', 'maxmemory-policy': 'volatile-lru' });
  await send(sets('price:', 2000, () => randomBytes(100)));
  const second = await nextSecond();
  await send([
    ...times(2000, (i) => ['DEL', `price:${i}`]),
    ...times(600, (i) => ['SET', i, randomBytes(10_000), 'EX', 999]),
  ]);
  expect(await restore(`--at ${second} --match 'price:*' --only-missing`)).toMatch(/^0 .*restored 2,000 keys/s);
  expect((await say('KEYS price:*'))[0]).toHaveLength(2000);
});

test('the files that can undo a flush outlast later rewrites on a small disk', async () => {
  const { dir, printedUndo, rewrite, run, say, send, stored } = await undoStage({}, 40 * MIB);
  await send(sets('key:', 700, () => randomBytes(16 * KIB)));
  await say('FLUSHALL');
  for (let i = 0; i < 12; i++) await send(sets('later:', 4, () => randomBytes(256 * KIB))).then(rewrite);
  await insist('other history goes', async () => stored.log.some((line) => line.includes('is deleted early')));
  await insist('a share of the disk is free', async () => bytesIn(dir) < 34 * MIB);
  expect(await run(await printedUndo())).toMatch(/^0 .*restored 700 keys/s);
});

test('what was deleted leaves the disk with history-keep, also on a quiet server', async () => {
  const { clock, dir, nextSecond, restore, say, stored } = await undoStage({ 'history-keep': '1m' });
  await say(`SET secret ${'x'.repeat(100 * KIB)}`);
  const second = await nextSecond();
  await say('DEL secret');
  clock.aheadMs = 35_000;
  await insist('the files are rewritten', async () => stored.node.persistence.history.bytes > 0);
  clock.aheadMs = 100_000;
  await insist('they are gone', async () => bytesIn(dir) < 50 * KIB);
  expect(await restore(`--at ${second}`)).toMatch(/^1 .*does not cover/s);
  expect(stored.node.persistence.rewrites.count).toBe(1);
});

test('a second that came twice is told apart by its flush, or else by the operator', async () => {
  const { clock, nextSecond, printedUndo, restore, rewrite, run, say } = await undoStage();
  await say('SET pass 1');
  const second = await nextSecond();
  await say('SET other 1');
  clock.aheadMs = 3_600_000;
  await say('SET wrong 1').then(rewrite);
  clock.aheadMs = 0;
  await say('SET pass 2', 'FLUSHALL');
  const ofFlush = await printedUndo();
  clock.aheadMs = -5000;
  await say('SET pass 3');
  clock.aheadMs = 0;
  await say('SET pass 4');
  expect(await restore(`--at ${second}`)).toMatch(/^1 .*was set back.*--later/s);
  for (const [undo, pass] of [
    [() => restore(`--at ${second} --earlier`), '1'],
    [() => restore(`--at ${second} --later`), '3'],
    [() => run(ofFlush), '2'],
  ] as const) {
    expect(await undo()).toMatch(/^0 /);
    expect(await say('GET pass')).toEqual([pass]);
  }
});

test('temporary files leave room on their disk, and little of the memory; cached files count as free', () => {
  const folder = makeFolder();
  const cgroup = { memory: () => ({ limitBytes: 300 * MIB, usedBytes: 100 * MIB }) };
  const scratch = scratchIn(join(folder), cgroup as never);
  const files = Object.assign(Object.create(realFiles), { totalBytes: () => 1000 * MIB, freeBytes: () => 200 * MIB });
  const isInMemory = (files.isInMemory = vi.fn(() => false));
  requireScratch(files, scratch, 150 * MIB);
  expect(() => requireScratch(files, scratch, 151 * MIB)).toThrow('set TMPDIR');
  isInMemory.mockReturnValue(true);
  expect(() => requireScratch(files, scratch, 51 * MIB)).toThrow('which is in memory');
});

test.each(seedsUpTo(rounds(2, 4)))(
  'printed commands undo random mistakes, and lose no other write (seed %i)',
  async (seed) => {
    const random = new Random(seed);
    const below = (count: number): number => Math.floor(random.fraction() * count);
    const settings = { maxmemory: '6mb', 'maxmemory-policy': 'volatile-lru' };
    const { clock, printedUndo, rewrite, run, say, send, stored } = await undoStage(settings, 64 * MIB);
    const inDatabase = async (database: number, ...commands: (string | number | Buffer)[][]) =>
      (await send([['SELECT', database], ...commands])).slice(1);
    await inDatabase(1, ...sets('cart:', 3000), ['RPUSH', 'queue', ...times(9000, String)]);
    await inDatabase(2, ...sets('user:', 50));
    let [written, isWriting] = [0, true];
    // Another application counts and takes jobs in database 0, and a page cache keeps the memory full.
    const writer = (async () => {
      for (; isWriting; await sleep(5)) {
        const page = ['SET', `page:${written}`, randomBytes(16 * KIB), 'EX', 9999];
        const replies = await inDatabase(
          0,
          ['INCR', 'count'],
          ['SET', `job:${++written}`, 1],
          ['DEL', `job:${written - 1}`],
          page,
        );
        expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
      }
    })();
    const read = async (database: number) => {
      const [keys] = (await inDatabase(database, ['KEYS', '*'])) as string[][];
      return [keys.sort(), await inDatabase(database, ['DEBUG', 'DIGEST-VALUE', ...keys])];
    };
    const mistakes = [[['FLUSHDB']], [['SWAPDB', 1, 2]], times(3000, (i) => ['UNLINK', `cart:${i}`])];
    for (let step = 0; step < 3; step++) {
      clock.aheadMs += [0, -40_000, 600_000, -7000][below(4)];
      await inDatabase(1, ...times(20, () => ['INCR', `cart:${below(3000)}`]));
      if (below(2) === 0) await rewrite();
      await sleep(2100);
      const before = [await read(1), await read(2)];
      await inDatabase(1, ...mistakes[(seed + step) % mistakes.length]);
      const undo = await printedUndo();
      if (below(2) === 0) await rewrite();
      expect(await run(undo), [undo, ...stored.log.filter((line) => line.includes('early'))].join('\n')).toMatch(/^0 /);
      expect([await read(1), await read(2)], undo).toEqual(before);
    }
    isWriting = false;
    await writer;
    expect(await say('SELECT 0', 'GET count', 'KEYS job:*')).toEqual(['OK', String(written), [`job:${written}`]]);
  },
  120_000,
);
