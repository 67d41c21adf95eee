/**
 * A few rounds of each drill that has no test of its own. The gate plays only some of them.
 */
import { expect, test } from 'vitest';
import { runDrill } from '../harness/report';
import { rounds } from '../rounds';
import { RECOVERIES } from './admin';
import { FILE_KINDS } from './flips';
import { MISTAKES } from './health/mistakes';
import { MEMORY_SCENARIOS } from './limits/memory';
import { READ_SCENARIOS } from './limits/reads';
import { POLICIES } from './server-process';
import { SYNC_FAULTS } from './sync';

type Row = readonly [name: string, variants: readonly string[], count: number];

const IN_GATE: readonly Row[] = [
  ['kill', ['always', 'no', 'rdb'], 1],
  ['kill', ['everysec'], 2],
  ['quorum', ['1'], 2],
];
const ALL: readonly Row[] = [
  ...IN_GATE,
  // With `everysec`, the drill judges the age of what is lost, which a loaded machine does not keep.
  ['power', ['always', 'no'], 1],
  ['flips', Object.keys(FILE_KINDS), 3],
  ['full', POLICIES, 1],
  ['sync', SYNC_FAULTS, 1],
  ['control', ['kill', 'freeze', 'cut', 'kill-redis'], 1],
  ['moves', ['move-kill', 'move-freeze', 'move-cut', 'move-kill-redis'], 1],
  ['admin', Object.keys(RECOVERIES), 1],
  ['health', ['mistakes'], Object.keys(MISTAKES).length],
];

const DRILLS = rounds(IN_GATE, ALL);
const LIMITS = rounds(
  [],
  ['late-readers', 'burst', 'deaf-subscribers', 'mixed', ...Object.keys({ ...MEMORY_SCENARIOS, ...READ_SCENARIOS })],
);

test.for(DRILLS.flatMap(([name, variants, count]) => variants.map((variant) => [name, variant, count] as const)))(
  '%s %s keeps its promises',
  async ([name, variant, count], { skip }) => {
    const reports = await runDrill(name, '--policy', variant, '--rounds', `${count}`);
    const { failures, figures, skipped, values } = reports[variant];
    if (skipped !== undefined) skip(skipped);
    expect(failures, figures).toEqual([]);
    if (['kill', 'quorum', 'power', 'full'].includes(name)) expect(values).toMatchObject({ rounds: count });
  },
);

test.for(LIMITS)('limits %s', async (name) => {
  const reports = await runDrill('limits', name, '--mib', '320', '--seconds', name === 'mixed' ? '10' : '1');
  expect(reports[name].failures, reports[name].figures).toEqual([]);
});
