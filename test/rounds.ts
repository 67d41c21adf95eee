/**
 * How much a random or exhaustive test plays.
 *
 * `npm test` plays a few rounds. `npm run test:slow` runs each file that imports this one again, with all rounds, but with
 * a quarter of the expensive cases. `npm run test:all` leaves nothing out.
 */

export const IS_FULL_RUN = process.env.SLOTCACHE_ROUNDS === 'full';
/** From 0 to 3; null if all cases are played. */
export const QUARTER = process.env.SLOTCACHE_QUARTER ? Number(process.env.SLOTCACHE_QUARTER) : null;

/** Chooses the size of a test: a number of rounds, a number of keys, or a list of cases. */
export function rounds<T>(quick: T, full: T): T {
  return IS_FULL_RUN ? full : quick;
}

/** The cases of this run: every fourth, and at least one. Lists with different `shift` begin at different cases. */
export function inTurn<T>(cases: readonly T[], shift = 0): T[] {
  const period = Math.min(4, cases.length);
  return cases.filter((_, i) => QUARTER === null || i % period === (QUARTER + shift) % period);
}

/** The seeds of this run, of those from 1 to `count`. */
export function seedsUpTo(count: number): number[] {
  return inTurn(Array.from({ length: count }, (_, i) => i + 1));
}
