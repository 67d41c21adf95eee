/**
 * How much a random or exhaustive test plays. `npm test` plays a few rounds, and the suites that test/suites.ts marks
 * with `isFull` play all. Either way, a commit always plays the same cases.
 */

export const IS_FULL_RUN = process.env.SLOTCACHE_ROUNDS === 'full';

/** Chooses the size of a test: a number of rounds, a number of keys, or a list of cases. */
export function rounds<T>(quick: T, full: T): T {
  return IS_FULL_RUN ? full : quick;
}

export function seedsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}
