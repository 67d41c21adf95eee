/**
 * RoundTrips: how long the commands to one server wait for their replies, from the turn that sends a command to the
 * turn that reads its reply. Replies come in order, so one time for all commands of a turn is enough.
 */
import Denque from 'denque';
import { Histogram } from '../metrics';

export class RoundTrips {
  private readonly turns = new Denque<{ readonly sentMs: number; count: number }>();
  private unanswered = 0;

  constructor(private readonly durations: Histogram) {}

  /** @param owed the replies that were awaited before this command; none after a lost connection */
  sent(nowMs: number, owed: number): void {
    if (owed === 0 && this.unanswered > 0) {
      this.turns.clear();
      this.unanswered = 0;
    }
    const last = this.turns.peekBack();
    if (last?.sentMs === nowMs) last.count++;
    else this.turns.push({ sentMs: nowMs, count: 1 });
    this.unanswered++;
  }

  /** @param owed the replies that are still awaited */
  answered(nowMs: number, owed: number): void {
    while (this.unanswered > owed) {
      const turn = this.turns.peekFront()!;
      const count = Math.min(turn.count, this.unanswered - owed);
      this.durations.counts[Histogram.bucketOf((nowMs - turn.sentMs) * 1000)] += count;
      this.unanswered -= count;
      if ((turn.count -= count) === 0) this.turns.shift();
    }
  }
}
