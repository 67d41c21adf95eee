/**
 * Batches: lets work on a dense stream wait a few milliseconds, so that many turns share one system call.
 *
 * The first bytes after a quiet moment do not wait, because a timer would cost as much as the work itself.
 */
import { KIB, type World } from '../../base';

const BATCH_MS = 5;
/** Beside the work on so many bytes, a system call costs little. */
const BATCH_BYTES = 128 * KIB;

export class Batches {
  /** When the last batch was done, monotonic ms. */
  private doneMs = -Infinity;
  private isPlanned = false;
  private readonly timeIsUp = (): void => {
    this.isPlanned = false;
    this.doneMs = this.world.clock.monotonicMs();
    this.work();
  };

  /** @param work is called by a timer for the bytes that have been put off */
  constructor(
    private readonly world: World,
    private readonly work: () => void,
  ) {}

  /** Whether so many waiting bytes are left to the timer. If not, the caller must do the work now. */
  putsOff(bytes: number): boolean {
    const isSmall = bytes < BATCH_BYTES;
    if (isSmall && this.isPlanned) return true;
    const nowMs = this.world.clock.monotonicMs();
    if (!isSmall || nowMs - this.doneMs >= BATCH_MS) {
      this.doneMs = nowMs;
      return false;
    }
    this.isPlanned = true;
    this.world.timers.after(BATCH_MS, this.timeIsUp);
    return true;
  }
}
