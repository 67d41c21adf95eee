/**
 * Attempts: limits how often one address or account may try a password or a token of joining. An attempt counts from its
 * start, so that many at once are limited too.
 */
import type { Clock } from '../../../base';
import { Problem } from '../../../operations';

const FAILURES_MAX = 10;
const WINDOW_MS = 60_000;

export class Attempts {
  private readonly counts = new Map<string, number>();
  private sinceMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  /** Returns a function to call if the attempt succeeds. @throws Problem too-many-attempts */
  begin(address: string): () => void {
    if (this.clock.monotonicMs() - this.sinceMs >= WINDOW_MS) {
      this.counts.clear();
      this.sinceMs = this.clock.monotonicMs();
    }
    const count = this.counts.get(address) ?? 0;
    if (count >= FAILURES_MAX) throw new Problem('too-many-attempts', 'too many failed attempts; wait a minute');
    this.counts.set(address, count + 1);
    return () => this.counts.set(address, Math.max(0, (this.counts.get(address) ?? 0) - 1));
  }
}
