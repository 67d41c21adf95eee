/**
 * The simulator finds every deliberate bug (failpoint) because of a promise that the bug breaks. It finds the bug
 * with the seed that is recorded for it, or else within its budget of seeds.
 */
import { expect, test } from 'vitest';
import { inTurn, rounds } from '../rounds';
import { EVENTS, findMutant, isFound, MUTANTS } from './mutants';
import { simulate } from '../../src/public/sim';

const QUICK = ['vote-twice', 'ack-before-fsync', 'minority-is-enough', 'promote-before-lease-expiry'];
const mutants = rounds(
  MUTANTS.filter(({ name }) => QUICK.includes(name)),
  inTurn(MUTANTS),
);

test('there are at least 25 mutants with unique names', () => {
  expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
  expect(MUTANTS.length).toBeGreaterThanOrEqual(25);
});

test.each(mutants)('$name breaks $expects ($stage, seed $seed)', (mutant) => {
  if (!isFound(mutant, mutant.seed)) expect(findMutant(mutant)).not.toBeNull();
});

test('without the mutants, the same Raft seeds break no promise', () => {
  const seeds = new Set(mutants.filter(({ stage }) => stage === 'raft').map(({ seed }) => seed));
  const broken = [...seeds].filter((seed) => simulate('raft', seed, EVENTS.raft).fault !== null);
  expect(broken).toEqual([]);
});
