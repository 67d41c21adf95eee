/**
 * A few rounds of each drill that has no test of its own. The variants take turns. Only the soak is left out.
 */
import { expect, test } from 'vitest';
import { runDrill } from '../harness/report';
import { inTurn, QUARTER } from '../rounds';
import { RECOVERIES } from './admin';
import { FILE_KINDS } from './flips';
import { MISTAKES } from './health/mistakes';
import { MEMORY_SCENARIOS } from './limits/memory';
import { POLICIES } from './server-process';
import { SYNC_FAULTS } from './sync';

const DRILLS: readonly (readonly [name: string, variants: readonly string[], rounds: number])[] = [
  ['kill', ['always', 'no', 'rdb'], 1],
  ['kill', ['everysec'], 2],
  ['quorum', ['1'], 2],
  // With `everysec`, the drill judges the age of what is lost, which a loaded machine does not keep.
  ['power', inTurn(['always', 'no']), 1],
  ['flips', inTurn(Object.keys(FILE_KINDS)), 3],
  ['full', inTurn(POLICIES), 1],
  ['sync', inTurn(SYNC_FAULTS), 1],
  ['control', inTurn(['kill', 'freeze', 'cut', 'kill-redis']), 1],
  ['moves', inTurn(['move-kill', 'move-freeze', 'move-cut', 'move-kill-redis']), 1],
  ['admin', inTurn(Object.keys(RECOVERIES)), 1],
  ['health', ['mistakes'], Math.ceil(Object.keys(MISTAKES).length / (QUARTER === null ? 1 : 4))],
];

test.for(DRILLS.flatMap(([name, variants, rounds]) => variants.map((variant) => [name, variant, rounds] as const)))(
  '%s %s keeps its promises',
  async ([name, variant, rounds], { skip }) => {
    const reports = await runDrill(
      name,
      '--policy',
      variant,
      '--rounds',
      `${rounds}`,
      '--seed',
      `${1 + (QUARTER ?? 0)}`,
    );
    const { failures, figures, skipped, values } = reports[variant];
    if (skipped !== undefined) skip(skipped);
    expect(failures, figures).toEqual([]);
    if (['kill', 'quorum', 'power', 'full'].includes(name)) expect(values).toMatchObject({ rounds });
  },
);

// The scenarios for memory take longer, so they take turns.
test.for(['late-readers', 'burst', 'deaf-subscribers', 'mixed', ...inTurn(Object.keys(MEMORY_SCENARIOS))])(
  'limits %s',
  async (name) => {
    const reports = await runDrill('limits', name, '--mib', '320', '--seconds', name === 'mixed' ? '10' : '1');
    expect(reports[name].failures, reports[name].figures).toEqual([]);
  },
);
