/**
 * A hundred seeds of at least 5,000 events each, and a thousand in a full run, must not break any promise. The same seed
 * must always have the same hash. A failing seed is printed with the command that repeats it. `npm run sim -- --minutes N` runs for
 * longer.
 *
 * Such a run proves something only if it would have detected bugs, and if difficult situations occurred. Therefore a
 * canary, which is a build with a severe bug, must fail in it, and each rare situation in PROBES must have occurred.
 * Otherwise the run is invalid.
 */
import { describe, expect, test } from 'vitest';
import { PROBES, simulate, type Stage } from './models/simulation';
import { IS_FULL_RUN, rounds } from '../rounds';
import { CANARY, simulateMutant } from './mutants';

const PLAN: Readonly<Record<Stage, { readonly seeds: number; readonly events: number }>> = {
  raft: { seeds: rounds(70, 700), events: 5000 },
  cluster: { seeds: rounds(30, 300), events: 8000 },
};
/** One of this many seeds runs twice. */
const SEEDS_PER_REPETITION = rounds(30, 50);
const CANARIES = 5;

describe.each(Object.entries(PLAN))('%s', (name, { seeds, events }) => {
  const stage = name as Stage;

  test('the simulator detects the canary', () => {
    for (let seed = 1; seed <= CANARIES; seed++) {
      const rule = simulateMutant({ name: CANARY.name, stage }, seed).fault?.rule;
      expect(CANARY.expects, `INVALID RUN: seed ${seed} does not detect the canary`).toContain(rule);
    }
  });

  test(`${seeds} seeds break no promise, and a full run has all rare events`, { timeout: 600_000 }, () => {
    const faults: string[] = [];
    const seen = new Set<string>();
    for (let seed = 1; seed <= seeds; seed++) {
      const { fault, hash, probes } = simulate(stage, seed, events);
      for (const [what, count] of probes) if (count > 0) seen.add(what);
      if (fault !== null)
        faults.push(`npm run sim -- --seed ${seed} --stage ${stage} --events ${events}: ${fault.message}`);
      if (seed % SEEDS_PER_REPETITION === 0) expect(simulate(stage, seed, events).hash).toBe(hash);
    }
    expect(faults).toEqual([]);
    if (!IS_FULL_RUN) return;
    const missing = PROBES[stage].filter((what) => !seen.has(what));
    expect(missing, 'INVALID RUN: these events never occurred').toEqual([]);
  });
});

test.for([
  ['raft', 820659635, 'a leader commits its first command together with a change of membership'],
  ['raft', 419292420, 'a sole voter leads, and loses that term in a crash before it is on the disk'],
  ['cluster', 820659690, 'most voters were cut off, while other config servers are being added'],
  ['cluster', 900000002, 'a master that was just promoted restarts with an older file'],
  ['cluster', 900000032, 'a stock master takes writes before its restart is noticed'],
  ['cluster', 900000919, 'a restarted stock replica is promoted after its restarted master has refilled it'],
  ['cluster', 859185269, 'a restarted stock member is promoted out of a stream that only it has had'],
  ['cluster', 859185190, 'the same, with a change of leader'],
] as const)('%s seed %i breaks no promise: %s', ([stage, seed]) => {
  expect(simulate(stage, seed, 5000).fault).toBeNull();
});
