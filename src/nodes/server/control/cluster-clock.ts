/**
 * ClusterClock: the time of day by which the keys of a member expire. It is that of its machine, unless the cluster disagrees.
 *
 * Expiries are points in time, so one clock that is ahead would delete keys early, and from the replicas too. Therefore the leader
 * tells with each lease which time most machines have (config/health/clocks.ts), and a node that is off adds a correction. It also
 * does not follow a step of its own clock until the leader confirms the new time, because the keys would be gone within a tick.
 */
import type { Clock, Log } from '../../../base';
import { durationText } from '../../../parts/documents';

/** A smaller difference may be an error of measurement. */
const TOLERATED_MS = 300;

export class ClusterClock implements Clock {
  /** What is added to the time of the machine. */
  correctionMs = 0;
  /** Both clocks of the machine at one recent moment. */
  private seenWallMs: number;
  private seenMonotonicMs: number;

  constructor(
    private readonly own: Clock,
    private readonly log: Log,
  ) {
    this.seenWallMs = own.wallMs();
    this.seenMonotonicMs = own.monotonicMs();
  }

  monotonicMs(): number {
    return this.own.monotonicMs();
  }

  wallMs(): number {
    const wallMs = this.own.wallMs();
    const passedMs = wallMs - this.seenWallMs;
    if (passedMs >= 0 && passedMs <= TOLERATED_MS) return wallMs + this.correctionMs;
    this.undoStep();
    return this.seenWallMs + this.correctionMs;
  }

  /** The cluster had this time at some moment between the two monotonic ones. */
  agree(clusterMs: number, sentMs: number, arrivedMs: number): void {
    const waitedMs = this.monotonicMs() - arrivedMs;
    const ownMs = this.wallMs() - this.correctionMs - waitedMs;
    const least = clusterMs - ownMs;
    const fits = (correctionMs: number): boolean =>
      correctionMs >= least - TOLERATED_MS && correctionMs <= least + (arrivedMs - sentMs) + TOLERATED_MS;
    if (fits(0) && arrivedMs - sentMs <= TOLERATED_MS) this.correct(0);
    // The earliest possible time is taken, because a key that lives too long does less harm.
    else if (!fits(this.correctionMs)) this.correct(Math.round(least));
  }

  private undoStep(): void {
    const { own } = this;
    const monotonicMs = own.monotonicMs();
    const wallMs = own.wallMs();
    // The process may have been paused between the two reads.
    const doubtMs = own.monotonicMs() - monotonicMs;
    const stepMs = Math.round(wallMs - this.seenWallMs - (monotonicMs - this.seenMonotonicMs));
    this.seenWallMs = wallMs;
    this.seenMonotonicMs = monotonicMs;
    if (Math.abs(stepMs) > TOLERATED_MS + doubtMs) this.correct(this.correctionMs - stepMs);
  }

  private correct(correctionMs: number): void {
    const wasRight = this.correctionMs === 0;
    this.correctionMs = correctionMs;
    if (correctionMs === 0 && !wasRight) this.log('notice', 'The clock of this machine agrees with the cluster again');
    if (correctionMs === 0 || !wasRight) return;
    const error = `${durationText(Math.abs(correctionMs))} ${correctionMs < 0 ? 'ahead' : 'behind'}`;
    this.log('warning', `The clock of this machine seems to be ${error}. Keys expire by the time of the cluster`);
  }
}
