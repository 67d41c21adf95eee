/**
 * ScriptTurns: after a tenant's scripts have taken some time, its next one is refused for as long.
 *
 * A limit on each script alone would not bound the wait of others, because a hundred long scripts can be queued in front of them.
 */
import type { Clock } from '../../../base';
import { scriptPause, ScriptLimit } from '../../../parts/tenants';

/** Shorter scripts count as ordinary commands. */
const COUNTED_MS_MIN = 1;

export class ScriptTurns {
  /** By owner: when the others have had as much time as it has. */
  private readonly evenAtMs = new Map<string, number>();

  constructor(private readonly clock: Clock) {}

  /** The error reply to a script or a transaction that may not begin now; else null. */
  refusalOf({ owner }: ScriptLimit): string | null {
    if (this.evenAtMs.size === 0) return null;
    const waitMs = (this.evenAtMs.get(owner) ?? 0) - this.clock.monotonicMs();
    if (waitMs <= 0) this.evenAtMs.delete(owner);
    return waitMs > ScriptLimit.BURST_MS ? scriptPause(waitMs) : null;
  }

  ended({ owner, isStrict }: ScriptLimit, startMs: number): void {
    const { evenAtMs } = this;
    const endMs = this.clock.monotonicMs();
    if (!isStrict || endMs - startMs < COUNTED_MS_MIN) return;
    const atMs = Math.max(evenAtMs.get(owner) ?? 0, startMs) + 2 * (endMs - startMs);
    for (const [other, otherMs] of evenAtMs) if (otherMs < endMs) evenAtMs.delete(other);
    evenAtMs.set(owner, atMs);
  }
}
