import { expect } from 'vitest';
import { setFailpoint, type Failpoint } from '../../../src/base/failpoints';
import type { RealVerdict } from './cluster';

/** Any change of the nodes changes what a seed does. So a bug is searched for in several seeds. */
export const SEEDS = Array.from({ length: 12 }, (_, i) => i + 1);

/** Expects that a seed breaks one of these rules with the failpoint, and none without it. */
export async function expectFound(
  failpoint: Failpoint,
  breaks: RegExp,
  simulate: (seed: number) => Promise<RealVerdict>,
  seeds = SEEDS,
): Promise<void> {
  for (const seed of seeds) {
    setFailpoint(failpoint);
    const { fault } = await simulate(seed).finally(() => setFailpoint(null));
    if (fault === null || !breaks.test(fault.rule)) continue;
    expect((await simulate(seed)).fault, `seed ${seed} without the bug`).toBeNull();
    return;
  }
  expect.unreachable('no seed has found it');
}
