/**
 * A tally becomes a sorted set of any size, and leaves no block behind, also if memory runs out on the way.
 */
import { expect, test } from 'vitest';
import { CacheError } from '../../src/base';
import { Draft } from '../../src/storage';
import { SortedSet } from '../../src/values/sorted-set/sorted-set';
import { withTally } from '../../src/values/sorted-set/tally';
import { bytes, Store } from './store';

test.each([
  [100, Infinity],
  [3500, Infinity],
  [100, 50],
  [100, 101],
  [300, 303],
  [300, 320],
])('%d members, with memory for %d blocks', (count, blocksMax) => {
  const { keyspace } = new Store();
  const { arena } = keyspace;
  const { usedBytes } = arena;
  const allocate = arena.allocate.bind(arena);
  let blocks = 0;
  arena.allocate = (size) => {
    if (blocks++ === blocksMax) throw new CacheError('OUT_OF_MEMORY', 'no room');
    return allocate(size);
  };
  const draft = new Draft(keyspace, new SortedSet(keyspace));
  const set = draft.begin();
  const pairs = Array.from({ length: count }, (_, i) => [i % 7, `member:${i}`] as const);
  const fill = () =>
    withTally(keyspace, (tally) => {
      for (const [score, name] of [...pairs, ...pairs]) tally.add(score, bytes(name));
      tally.sort();
      set.fill(tally);
    });
  if (blocksMax === Infinity) {
    fill();
    pairs.sort((a, b) => a[0] - b[0] || (a[1] < b[1] ? -1 : 1));
    expect(pairs.map(([, name]) => set.rankOf(bytes(name)))).toEqual([...pairs.keys()]);
  } else {
    expect(fill).toThrow('no room');
  }
  draft.discard();
  keyspace.reclaim(() => false);
  expect(arena.usedBytes).toBe(usedBytes);
});
