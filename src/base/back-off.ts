import type { Random } from './random';

/** The delay before the next attempt: `firstMs`, doubled for each of the `failures`, and at most `maxMs`. */
export function backOffMs(firstMs: number, maxMs: number, failures: number): number {
  return Math.min(maxMs, firstMs * 2 ** Math.max(0, failures));
}

/** A random delay between the bounds, so that nodes that have failed together do not try again together. */
export function jitterMs(random: Random, minMs: number, maxMs: number): number {
  return minMs + random.fraction() * (maxMs - minMs);
}
