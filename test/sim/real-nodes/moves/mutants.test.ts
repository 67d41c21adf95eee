/** The stage `moves` finds each deliberate bug by a promise that it breaks. */
import { test } from 'vitest';
import { rounds } from '../../../rounds';
import { expectFound } from '../expect-found';
import { FAILOVER_MUTANTS, MUTANTS } from './mutants';
import { simulateMoves } from './simulation';

test.each(rounds([], MUTANTS))('$name breaks $breaks', ({ aim, breaks, name }) =>
  expectFound(name, breaks, (seed) => simulateMoves(seed, { aim, failovers: [] })),
);

test.each(rounds(FAILOVER_MUTANTS.slice(0, 1), FAILOVER_MUTANTS))('$name breaks $breaks', (mutant) =>
  expectFound(mutant.name, mutant.breaks, (seed) =>
    simulateMoves(seed, { moves: 0, failovers: [mutant.fault], quorum: mutant.hasQuorum ? 1 : 0 }),
  ),
);
