/**
 * Moves and failovers keep their promises, and the simulator finds each deliberate bug by a promise that it breaks.
 */
import { expect, test } from 'vitest';
import { inTurn, rounds } from '../../../rounds';
import { expectFound, SEEDS } from '../expect-found';
import { MASTER_FAULTS, type MasterFault } from './failovers';
import type { Aim } from './nemesis';
import { simulateMoves, type Plan } from './simulation';

const MUTANTS: readonly { name: string; breaks: RegExp; aim?: Aim; seeds?: number[] }[] = [
  { name: 'slots-not-held', breaks: /M[2348]/ },
  { name: 'moving-keys-counted', breaks: /M4/ },
  { name: 'queued-exec-not-judged', breaks: /M[12]/ },
  { name: 'arriving-expires-by-itself', breaks: /M2/ },
  { name: 'old-proxy-admitted', breaks: /M8/, seeds: [12, 24, 36] },
  { name: 'give-before-proxies-settled', breaks: /M[48]/, aim: { fault: 'slow', moment: 'copy', victim: 'proxy' } },
  { name: 'hold-acked-before-drained', breaks: /M[48]/, aim: { fault: 'slow', moment: 'copy', victim: 'proxy' } },
  { name: 'give-without-seal', breaks: /M[1-4]/, aim: { fault: 'cut link', moment: 'hold' } },
  { name: 'give-ignores-epochs', breaks: /M[26]/, aim: { fault: 'kill', moment: 'hold', victim: 'target' } },
  { name: 'seal-without-replica', breaks: /M[24]/, aim: { fault: 'lose replica and master', moment: 'hold' } },
  { name: 'source-stays-open', breaks: /M[124]/, aim: { fault: 'slow', moment: 'seal', victim: 'source' } },
  { name: 'source-reopens-by-timer', breaks: /M[124]/, aim: { fault: 'slow', moment: 'seal', victim: 'source' } },
  { name: 'copy-not-emptied-first', breaks: /M2/, aim: { fault: 'reset link', moment: 'copy' } },
  { name: 'flush-reaches-arriving', breaks: /M2/, aim: { fault: 'flush', moment: 'copy' } },
  { name: 'abandoned-copy-forgotten', breaks: /M[45]/, aim: { fault: 'cancel', moment: 'copy' } },
  {
    name: 'leftovers-forgotten-by-new-master',
    breaks: /M[45]/,
    aim: { fault: 'kill', moment: 'give', victim: 'source' },
  },
  { name: 'hold-forgotten-by-new-leader', breaks: /M6/, aim: { fault: 'kill', moment: 'hold', victim: 'leader' } },
  { name: 'plan-without-basis', breaks: /M7/, aim: { fault: 'old plan', moment: 'copy' } },
];

const FAILOVER_MUTANTS: readonly { name: string; breaks: RegExp; fault: MasterFault; hasQuorum: boolean }[] = [
  { name: 'promote-before-lease-expiry', breaks: /F1/, fault: 'force out master', hasQuorum: false },
  { name: 'reply-flush-without-lease-check', breaks: /F2/, fault: 'pause master in a write', hasQuorum: false },
  { name: 'minority-is-enough', breaks: /F3/, fault: 'hide master from leader', hasQuorum: true },
  { name: 'restarted-master-goes-on', breaks: /F4/, fault: 'empty master', hasQuorum: false },
  { name: 'restarted-master-goes-on', breaks: /F5/, fault: 'empty master', hasQuorum: true },
];

const PLAN = rounds<Plan>({ moves: 2, failovers: ['kill master'] }, {});

test.each(rounds([1], inTurn(SEEDS)))('seed %i breaks no promise', async (seed) => {
  const { fault, probes } = await simulateMoves(seed, PLAN);
  expect(fault).toBeNull();
  expect(probes.get('writes')).toBeGreaterThan(100);
});

test.each(rounds([], [3]))('seed %i always does the same', async (seed) => {
  expect(await simulateMoves(seed)).toEqual(await simulateMoves(seed));
});

test.each(rounds([], inTurn([true, false])))(
  'no fault of a master breaks a promise (write-quorum: %s)',
  async (hasQuorum) => {
    expect((await simulateMoves(1, { moves: 0, failovers: MASTER_FAULTS, hasQuorum })).fault).toBeNull();
  },
);

test.each(rounds([], inTurn(MUTANTS)))('$name breaks $breaks', ({ aim, breaks, name, seeds }) =>
  expectFound(name, breaks, (seed) => simulateMoves(seed, { aim, failovers: [] }), seeds),
);

test.each(rounds(FAILOVER_MUTANTS.slice(0, 1), inTurn(FAILOVER_MUTANTS)))('$name breaks $breaks', (mutant) =>
  expectFound(mutant.name, mutant.breaks, (seed) =>
    simulateMoves(seed, { moves: 0, failovers: [mutant.fault], hasQuorum: mutant.hasQuorum }),
  ),
);
