/** The stage `linearizable` finds each deliberate bug by what the clients see. */
import { test } from 'vitest';
import type { Failpoint } from '../../../../src/base/failpoints';
import { rounds } from '../../../rounds';
import { expectFound } from '../expect-found';
import { simulateLinearizable } from './linearizable';
import { MUTANTS } from './mutants';

test.each(Object.entries(MUTANTS).slice(0, rounds(1, Infinity)))('%s is found', (name, { breaks, plan }) =>
  expectFound(name as Failpoint, breaks, (seed) => simulateLinearizable(seed, plan)),
);
