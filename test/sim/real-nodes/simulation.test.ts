/**
 * Moves keep their promises in the simulator, and it finds each deliberate bug by a promise that the bug breaks.
 */
import { afterEach, expect, test } from 'vitest';
import { setFailpoint } from '../../../src/base/failpoints';
import { rounds } from '../../rounds';
import type { Aim } from './nemesis';
import { simulateMoves } from './simulation';

/** Any change of the nodes changes what a seed does. So a bug is searched for in several seeds. */
const SEEDS = Array.from({ length: 12 }, (_, i) => i + 1);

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

afterEach(() => setFailpoint(null));

test.each(rounds([1], SEEDS))('seed %i breaks no promise', async (seed) => {
  const { fault, probes } = await simulateMoves(seed);
  expect(fault).toBeNull();
  expect(probes.get('writes')).toBeGreaterThan(100);
});

test.each(rounds([], [3]))('seed %i always does the same', async (seed) => {
  expect(await simulateMoves(seed)).toEqual(await simulateMoves(seed));
});

test.each(rounds([], MUTANTS))('$name breaks $breaks', async ({ aim, breaks, name, seeds = SEEDS }) => {
  for (const seed of seeds) {
    setFailpoint(name);
    const { fault } = await simulateMoves(seed, null, aim);
    if (fault === null || !breaks.test(fault.rule)) continue;
    setFailpoint(null);
    expect((await simulateMoves(seed, null, aim)).fault, 'without the bug').toBeNull();
    return;
  }
  expect.unreachable('no seed has found it');
});
