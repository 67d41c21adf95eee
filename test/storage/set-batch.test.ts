/**
 * Filters of batches, for pairs of all encodings and for sizes around those of a batch, compared with a model.
 */
import { expect, test } from 'vitest';
import { Bytes, Output } from '../../src/base';
import { MemberSet } from '../../src/values/set/set';
import { BATCH_MAX } from '../../src/values/set/set-batch';
import { rounds } from '../rounds';
import { bytes, Store } from './store';

const SIZES = [0, 7, 8, BATCH_MAX, BATCH_MAX + 1, 1100];

/** Ways to name member i. Each pair of them has some names in common. */
const NAMES: Record<string, (i: number) => string> = {
  'narrow integers': (i) => String(i - 50),
  'wider integers': (i) => String(i % 3 === 0 ? i * 70_000 : i - 50),
  'widest integers': (i) => String(i % 3 === 0 ? 2n ** 60n + BigInt(i) : i - 50),
  texts: (i) => (i % 4 === 1 ? String(i - 50) : `m${i}`.padStart([2, 8, 17, 63, 64, 253, 254][i % 7], '_')),
};

const store = new Store();

function make(name: string, size: number, step: number, isPacked: boolean): MemberSet {
  const limit = isPacked ? 2000 : 0;
  Object.assign(store.keyspace.limits, {
    'set-max-intset-entries': limit,
    'set-max-listpack-entries': limit,
    'set-max-listpack-value': 300,
  });
  const key = bytes(`${name} ${size} ${step} ${isPacked}`);
  const set = new MemberSet(store.keyspace);
  set.open(store.database(), key, store.database().peek(key));
  set.expect(bytes(NAMES[name](0)), 1);
  for (let i = 0; i < size; i++) set.add(bytes(NAMES[name](i * step)));
  return set;
}

function membersOf(set: MemberSet): string[] {
  const members: string[] = [];
  for (set.start(); set.next();) members.push(set.name(new Bytes()).toLatin1());
  return members;
}

function allSets(step: number): { set: MemberSet; members: Set<string> }[] {
  return Object.keys(NAMES)
    .flatMap((name) => SIZES.flatMap((size) => [true, false].map((isPacked) => make(name, size, step, isPacked))))
    .map((set) => ({ set, members: new Set(membersOf(set)) }));
}

function check(sets: ReturnType<typeof allSets>, shared: boolean): void {
  const [{ set, members }, ...others] = sets;
  const out = new Output();
  set.writeMembersAt(
    out,
    set.positionsWhere(
      sets.map((one) => one.set),
      shared,
    )!,
  );
  const expected = [...members].filter((member) => others.every((other) => other.members.has(member) === shared));
  expect(out.take().toString('latin1')).toBe(expected.map((member) => `$${member.length}\r\n${member}\r\n`).join(''));
}

test('keep the members that the model keeps, in the order of a walk', () => {
  const [firsts, seconds] = [allSets(1), allSets(2)];
  firsts.forEach((first, i) => {
    seconds.forEach((second, j) => {
      if ((i + j) % 5 > 1 || i % rounds(4, 1) !== j % rounds(4, 1)) return;
      check([first, second], (i + j) % 3 !== 0);
      if ((i + j) % 7 === 0) check([first, second, seconds[(i * j) % seconds.length]], j % 2 === 0);
    });
  });
});
