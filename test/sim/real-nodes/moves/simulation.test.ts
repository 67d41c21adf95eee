/**
 * Moves and failovers keep their promises.
 */
import { expect, test } from 'vitest';
import { rounds } from '../../../rounds';
import { SEEDS } from '../expect-found';
import { MASTER_FAULTS } from './failovers';
import { MUTANTS } from './mutants';
import { simulateMoves, type Plan } from './simulation';

const PLAN = rounds<Plan>({ moves: 2, failovers: ['kill master'] }, {});

test.each(rounds([1], SEEDS))('seed %i breaks no promise', async (seed) => {
  const { fault, probes } = await simulateMoves(seed, PLAN);
  expect(fault).toBeNull();
  expect(probes.get('writes')).toBeGreaterThan(100);
});

test.each(rounds([], [3]))('seed %i always does the same', async (seed) => {
  expect(await simulateMoves(seed)).toEqual(await simulateMoves(seed));
});

test.each(rounds([], ['auto', 0, 1] as const))(
  'no fault of a master breaks a promise (write-quorum %s)',
  async (quorum) => {
    expect((await simulateMoves(1, { moves: 0, failovers: MASTER_FAULTS, quorum })).fault).toBeNull();
  },
);

test.each(
  rounds(
    [],
    MUTANTS.filter(({ aim }) => aim !== undefined),
  ),
)('no promise is broken by the fault against $name', async ({ aim }) => {
  expect((await simulateMoves(1, { aim, failovers: [] })).fault).toBeNull();
});
