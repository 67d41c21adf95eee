/**
 * RefusalLog: logs refused connections, without letting unknown clients fill the disk.
 *
 * The first ten refusals of each ten seconds are written. Later ones are only counted, and the next line has the count.
 * Text from the client is never logged, except for numbers and names that were checked.
 */
import type { World } from '../../base';

const WINDOW_MS = 10_000;
const LINES_PER_WINDOW = 10;

export class RefusalLog {
  private beganAtMs = -Infinity;
  private lines = 0;
  private suppressed = 0;

  /** @param port who the port is for, as text in the log line */
  constructor(
    private readonly world: Pick<World, 'clock' | 'log'>,
    private readonly port: string,
  ) {}

  /**
   * @param address of the client
   * @param reason why it was refused
   */
  refused(address: string, reason: string): void {
    const nowMs = this.world.clock.monotonicMs();
    if (nowMs - this.beganAtMs >= WINDOW_MS) {
      this.beganAtMs = nowMs;
      this.lines = 0;
    }
    if (this.lines === LINES_PER_WINDOW) {
      this.suppressed++;
      return;
    }
    this.lines++;
    const others = this.suppressed === 0 ? '' : ` (and ${this.suppressed} others before)`;
    this.suppressed = 0;
    this.world.log('warning', `Refused a connection to the port of ${this.port} from ${address}: ${reason}${others}`);
  }
}
