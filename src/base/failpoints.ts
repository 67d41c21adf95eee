/**
 * Failpoints: deliberate bugs that tests switch on, to prove that the simulator would find them.
 *
 * Each rule of consensus and of failover that can be broken by leaving out one line calls
 * `isFailpointOn` and then leaves it out. The tests switch on one failpoint at a time, and the
 * simulator must find it within its budget of seeds (test/sim/mutants.ts).
 *
 * Only tests can switch one on: `setFailpoint` is not exported from this module, so no setting,
 * environment variable or user of the package can reach it.
 */
import type { Failpoint } from './failpoint-names';

let failpoint: Failpoint | null = null;

/** Whether this deliberate bug is switched on. Always false outside tests. */
export function isFailpointOn(name: Failpoint): boolean {
  return failpoint !== null && failpoint === name;
}

/**
 * Switches on this failpoint and switches off the previous one; null switches off all. Tests import
 * this file directly.
 */
export function setFailpoint(name: Failpoint | null): void {
  failpoint = name;
}
