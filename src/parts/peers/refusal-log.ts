/**
 * RefusalLog: logs refused connections, without letting unknown clients fill the disk.
 *
 * The first ten refusals of each ten seconds are written. Later ones are only counted, and the next line has the count.
 * Text from the client is never logged, except for numbers and names that were checked.
 */
import type { World } from '../../base';

const WINDOW_MS = 10_000;
const LINES_PER_WINDOW = 10;
/** So many refusals in so short a time come from a program, and not from a person who has mistyped. */
const SERIES = { length: 4, ms: 5000 };

export class RefusalLog {
  private beganAtMs = -Infinity;
  private lines = 0;
  private suppressed = 0;
  private recent: { readonly atMs: number; readonly text: string }[] = [];

  /** @param port who the port is for, as text in the log line */
  constructor(
    private readonly world: Pick<World, 'clock' | 'log'>,
    private readonly port: string,
  ) {}

  /** The host and the reason of the last refusal, while they come in a series; else ''. */
  get lasting(): string {
    const { recent, world } = this;
    const isSeries = recent.length === SERIES.length && world.clock.monotonicMs() - recent[0].atMs < SERIES.ms;
    return isSeries ? recent.at(-1)!.text : '';
  }

  /**
   * @param address of the client
   * @param reason why it was refused
   */
  refused(address: string, reason: string): void {
    const nowMs = this.world.clock.monotonicMs();
    this.recent = [...this.recent, { atMs: nowMs, text: `${address.replace(/:\d+$/, '')}: ${reason}` }].slice(
      -SERIES.length,
    );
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
