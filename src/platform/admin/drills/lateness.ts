/**
 * Lateness: for how long the event loop of the admin has been too slow to measure a cluster.
 *
 * A slow turn counts as a whole. The prober needs several turns for one write, so it cannot write while all are slow.
 */
import type { World } from '../../../base';

const TICK_MS = 20;
const TURN_MS_MAX = 100;

export class Lateness {
  readonly stop: () => void;
  private readMs: number;
  private lateMs = 0;

  constructor(private readonly world: Pick<World, 'clock' | 'timers'>) {
    this.readMs = world.clock.monotonicMs();
    this.stop = world.timers.every(TICK_MS, () => this.punctualMs());
  }

  /** Reads a clock that stands still while the loop is late. */
  punctualMs(): number {
    const nowMs = this.world.clock.monotonicMs();
    if (nowMs - this.readMs > TURN_MS_MAX) this.lateMs += nowMs - this.readMs;
    this.readMs = nowMs;
    return nowMs - this.lateMs;
  }
}
