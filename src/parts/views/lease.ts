/**
 * Lease: the right to act for a limited time, as its holder counts it.
 *
 * The leader of the control plane grants a lease in its answer to a renewal, and assumes that it lasts a little
 * longer than the answer says. The holder counts from the moment when it *sent* the renewal, on its own monotonic
 * clock. The leader cannot have granted the lease before that moment. So the holder always stops first, however long
 * the network or the scheduler delays the answer. Clocks are never compared with each other; only their rates matter,
 * and these may differ by 5 %.
 *
 * What always holds: a lease ends at most `leaseMs` after the sending of a renewal that was granted. After `lapse`,
 * only a renewal that is sent later can restore it. (Gray, Cheriton, "Leases", SOSP 1989, section 2.)
 */
import { isFailpointOn } from '../../base';

export class Lease {
  /** When the lease ends (monotonic ms); −Infinity if it was never granted or was given up. */
  untilMs = -Infinity;
  /** Renewals that were sent before this time grant nothing. */
  private notBeforeMs = -Infinity;

  /** Whether the lease is valid at this time of the monotonic clock. */
  isHeld(nowMs: number): boolean {
    return nowMs < this.untilMs;
  }

  /** Milliseconds until the lease ends; 0 if it has ended. */
  leftMs(nowMs: number): number {
    return Math.max(0, this.untilMs - nowMs);
  }

  /**
   * A renewal was answered. If answers arrive out of order, an older one never shortens the lease.
   * @param sentMs when the renewal was sent
   * @param leaseMs for how long it was granted; 0 grants nothing and takes nothing away
   * @param arrivedMs when the answer arrived, which must not matter
   */
  renewed(sentMs: number, leaseMs: number, arrivedMs: number): void {
    if (sentMs < this.notBeforeMs || leaseMs <= 0) return;
    const fromMs = isFailpointOn('lease-counted-from-reply') ? arrivedMs : sentMs;
    this.untilMs = Math.max(this.untilMs, fromMs + leaseMs);
  }

  /** Gives the lease up at this time. Only a renewal that is sent from now on can restore it. */
  lapse(nowMs: number): void {
    this.untilMs = -Infinity;
    this.notBeforeMs = Math.max(this.notBeforeMs, nowMs);
  }
}
