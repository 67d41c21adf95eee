/**
 * Compaction returns memory, and no command or snapshot notices it. Released segments are overwritten here, so that a
 * stale view of one shows as wrong data. SEEDS=100 runs longer.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { BufferPool, Random } from '../../../src/base';
import { commands } from '../../../src/commands';
import { CommandFormat } from '../../../src/storage/snapshot/command-format';
import { SnapshotWalk } from '../../../src/storage/snapshot/walk';
import { LARGE } from '../../drill/traffic';
import { isSpoken } from '../../fuzz/comparison';
import { manyElements } from '../../fuzz/many-elements';
import { randomSentence } from '../../fuzz/sentences';
import { one } from '../../fuzz/words';
import { rounds } from '../../rounds';
import { contentsOf, JournaledNode, replayed } from './journaled';

const MIB = 1024 * 1024;
const WRITES = commands.all.filter((spec) => isSpoken(spec, 'ours') && spec.isWrite);
const SEEDS = Array.from({ length: Number(process.env['SEEDS'] ?? rounds(1, 2)) }, (_, i) => i + 1);
const FILLERS = 800;

beforeEach(() => {
  const pool = BufferPool.prototype as unknown as { putBack: (buffer: Uint8Array) => void };
  const { putBack } = pool;
  vi.spyOn(pool, 'putBack').mockImplementation(function (this: BufferPool, buffer) {
    putBack.call(this, buffer.fill(0xa5));
  });
});
afterEach(() => void vi.restoreAllMocks());

/** A node whose data are scattered over 80 MB. */
class Fragmented extends JournaledNode {
  readonly keyspace = this.node.keyspace;
  readonly writer = this.client();

  constructor(write: (node: Fragmented, i: number) => void) {
    super();
    for (let i = 0; i < FILLERS; i++) {
      this.writer.say('SETRANGE', `filler:${i}`, '100000', 'x');
      write(this, i);
    }
    for (let i = 0; i < FILLERS; i++) this.writer.say('DEL', `filler:${i}`);
  }

  /** Plays ten seconds of periodic work in the smallest steps. Returns the number of rounds. */
  compact(betweenSteps: () => void = () => undefined): number {
    const { compactor } = this.keyspace;
    let begun = 0;
    for (let second = 0; second < 10; second++) {
      compactor.check();
      if (compactor.isRunning) begun++;
      while (compactor.isRunning) {
        let checks = 0;
        compactor.run(() => checks++ > 0);
        this.keyspace.trim();
        betweenSteps();
      }
    }
    return begun;
  }

  expectIntact(): void {
    const copy = replayed(this.taken(), 0);
    expect(contentsOf(this, this.client())).toEqual(contentsOf(copy, copy.client()));
  }
}

/** The hash tag makes one table grow to several pages. */
const setKey = ({ writer }: Fragmented, i: number): string => writer.say('SET', `{one}${i}`, `value ${i}`, 'EX', '100');

test.each(SEEDS)('data of all types are moved while random commands run, seed %i', (seed) => {
  const random = new Random(seed);
  const write = ({ writer }: Fragmented): void => {
    writer.say('MULTI');
    writer.say(
      ...(random.fraction() < 0.2 ? manyElements(random, LARGE) : randomSentence(random, one(random, WRITES))),
    );
    writer.say('EXEC');
  };
  const node = new Fragmented((each, i) => {
    write(each);
    setKey(each, i);
    each.writer.say('XADD', `stream:${i % 300}`, '*', 'field', 'value');
  });
  expect(node.keyspace.arena.wastedBytes).toBeGreaterThan(70 * MIB);
  node.compact(() => write(node));
  expect(node.keyspace.arena.wastedBytes).toBeLessThan(16 * MIB);
  node.expectIntact();
});

test('moved keys do not count as changed', () => {
  const ballast = Array.from({ length: 50_000 }, (_, i) => `ballast:${i}`);
  const node = new Fragmented((each, i) => {
    // Compaction never empties the first segment, so it is filled before the first key is stored.
    if (i === 0) for (const key of ballast) each.writer.say('SET', key, 'x'.repeat(80));
    setKey(each, i);
  });
  for (const key of ballast) node.writer.say('DEL', key);
  const { usedBytes } = node.keyspace.arena;
  node.writer.say('WATCH', ...Array.from({ length: FILLERS }, (_, i) => `{one}${i}`));
  node.compact();
  expect(node.keyspace.compactor.movedKeys).toBeGreaterThan(FILLERS / 2);
  expect(node.keyspace.arena.wastedBytes).toBeLessThan(16 * MIB);
  expect(node.keyspace.arena.usedBytes).toBe(usedBytes);
  expect([node.writer.say('MULTI'), node.writer.say('EXEC')]).toEqual(['+OK\r\n', '*0\r\n']);
});

test.each(rounds(['FLUSHDB'], ['FLUSHALL', 'FLUSHDB', 'SWAPDB 0 1']))('%s in the middle of a round', (line) => {
  const node = new Fragmented(setKey);
  node.writer.say('MOVE', '{one}1', '1');
  let steps = 0;
  node.compact(() => {
    if (node.keyspace.compactor.movedKeys > 0 && steps++ === 0) node.writer.say(...line.split(' '));
    setKey(node, steps);
  });
  expect(steps).toBeGreaterThan(0);
  node.expectIntact();
});

/** Each line adds an element to a large collection; # is its number. */
const GROWING = [
  ['SADD set member#'],
  ['HSET hash field# value', 'HEXPIRE hash 1# FIELDS 1 field#'],
  ['ZADD sorted # member#'],
  [`RPUSH list ${'x'.repeat(500)}#`],
  ['XGROUP CREATE stream g 0 MKSTREAM', 'XADD stream #-1 a b', 'XREADGROUP GROUP g c# STREAMS stream >'],
  [`JSON.MERGE document $ {"name#":["${'x'.repeat(500)}"]}`],
  ['BF.ADD filter #'],
].flat();

test.each([false, true])('large collections are moved while they change; during a snapshot: %s', (hasWalk) => {
  let count = 0;
  const grow = ({ writer }: Fragmented): void => {
    count++;
    for (const line of GROWING) writer.say(...line.replaceAll('#', String(count)).split(' '));
  };
  const node = new Fragmented((each, i) => {
    setKey(each, i);
    for (let j = 0; j < 3; j++) grow(each);
  });
  const before = node.writer.say('DEBUG', 'DIGEST');
  const walk = new SnapshotWalk(node.keyspace, new CommandFormat(node.keyspace, []));
  if (!hasWalk) walk.run(() => false);
  let steps = 0;
  node.compact(() => steps++ % 20 === 0 && grow(node));
  expect(node.keyspace.compactor.movedKeys).toBeGreaterThan(0);
  if (hasWalk) walk.run(() => false);
  expect(replayed(walk.out.take(), 0).client().say('DEBUG', 'DIGEST')).toBe(before);
  for (let i = 0; i < 10; i++) node.compact();
  expect(node.keyspace.arena.wastedBytes).toBeLessThan(16 * MIB);
  node.expectIntact();
});
