/** The stage `system` finds each deliberate bug by a promise that it breaks. */
import { test } from 'vitest';
import type { Failpoint } from '../../../../src/base/failpoints';
import { rounds } from '../../../rounds';
import { expectFound } from '../expect-found';
import { INVARIANT_MUTANTS, MUTANTS } from './mutants';
import { simulateSystem } from './system';

test.each(Object.entries(MUTANTS).slice(0, rounds(1, Infinity)))('%s is found', (name, { breaks, plan }) =>
  expectFound(name as Failpoint, breaks, (seed) => simulateSystem(seed, plan)),
);

const FIFTY_SEEDS = Array.from({ length: 50 }, (_, i) => i + 1);

test.each(INVARIANT_MUTANTS.slice(0, rounds(1, Infinity)))('%s breaks an invariant', (name) =>
  expectFound(name, /^invariant$/, (seed) => simulateSystem(seed, {}), FIFTY_SEEDS),
);
