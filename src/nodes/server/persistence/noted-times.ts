/**
 * NotedTimes: follows the times that the append-only files get, and notices when they go back because a clock was corrected.
 */
import { SECOND_MS } from '../../../base';

/** A new master or a long script may be a little behind the last note of a group. A clock that is further behind was corrected. */
export const BEHIND_SECONDS_MAX = 3;

export class NotedTimes {
  /** The last time in the files; 0 if it is not known. */
  lastSecond = 0;
  /** The highest second from which they have gone back. */
  private rewoundFrom = 0;

  constructor(private readonly rewound: (from: number, to: number) => void) {}

  note(second: number): void {
    const { lastSecond } = this;
    this.lastSecond = second;
    if (second >= lastSecond) return;
    this.rewoundFrom = Math.max(this.rewoundFrom, lastSecond);
    this.rewound(lastSecond, second);
  }

  /** The time that the files of a group have for a write of this moment. */
  inGroup(nowMs: number): number {
    const aheadMs = this.lastSecond * SECOND_MS - nowMs;
    return aheadMs > 0 && aheadMs <= (BEHIND_SECONDS_MAX - 1) * SECOND_MS ? nowMs + aheadMs : nowMs;
  }

  /** Whether the files have passed this moment before. */
  isRepeated(atMs: number): boolean {
    return atMs < (this.rewoundFrom + 1) * SECOND_MS;
  }
}
