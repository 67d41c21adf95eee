/**
 * The simulator finds every deliberate bug (failpoint) because of a promise that the bug breaks. It finds the bug
 * with the seed that is recorded for it, or else within its budget of seeds. Such a seed reaches a rare situation, so it
 * is also played without the bug.
 */
import { expect, test } from 'vitest';
import { rounds } from '../rounds';
import { EVENTS, findMutant, isFound, MUTANTS } from './mutants';
import { simulate } from './models/simulation';

const QUICK = ['vote-twice', 'ack-before-fsync', 'minority-is-enough', 'promote-before-lease-expiry'];
const mutants = rounds(
  MUTANTS.filter(({ name }) => QUICK.includes(name)),
  MUTANTS,
);

test('there are at least 25 mutants with unique names', () => {
  expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
  expect(MUTANTS.length).toBeGreaterThanOrEqual(25);
});

test.each(mutants)('$name breaks $expects ($stage, seed $seed)', (mutant) => {
  const { events, seed, stage } = mutant;
  const found = isFound(mutant, seed) ? seed : findMutant(mutant);
  expect(found).not.toBeNull();
  for (const each of new Set([seed, found!]))
    expect(simulate(stage, each, events ?? EVENTS[stage]).fault, `seed ${each} without the bug`).toBeNull();
});
