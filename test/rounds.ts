/**
 * `npm test` runs every random or exhaustive test with a few rounds. `npm run test:slow` runs each test file that
 * imports this one again, with all rounds.
 */

export const IS_FULL_RUN = process.env.SLOTCACHE_ROUNDS === 'full';

/** Chooses the size of a test: a number of rounds, a number of keys, or a list of cases. */
export function rounds<T>(quick: T, full: T): T {
  return IS_FULL_RUN ? full : quick;
}
