/** On default settings, each key is linearizable, no acknowledged write is lost, and no abandoned one runs late. */
import { expect, test } from 'vitest';
import { rounds, seedsUpTo } from '../../../rounds';
import { simulateLinearizable } from './linearizable';
import { MUTANTS } from './mutants';

test.each(seedsUpTo(rounds(1, 2)))('seed %i breaks no promise', async (seed) => {
  const { fault, probes } = await simulateLinearizable(seed);
  expect(fault).toBeNull();
  expect(probes.get('writes acknowledged')).toBeGreaterThan(100);
});

test.each(rounds([], Object.entries(MUTANTS)))('no promise is broken by the plan against %s', async (_, { plan }) => {
  expect((await simulateLinearizable(1, plan)).fault).toBeNull();
});
