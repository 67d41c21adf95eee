/**
 * Troubles: what a machine has found wrong in its last round. It logs those that last, and reports them to the leader of the
 * config servers, where they become findings of `cachectl status`.
 */
import type { World } from '../../base';
import type { FindingKind, Trouble } from '../../parts/views';

/** A usual start or election is over before the first warning. */
const WARN_AFTER_MS = 3000;
const WARN_AGAIN_MS = 60_000;

/** A machine that is in no cluster has nobody to report to, so these two kinds are only logged. */
type OwnTrouble = Trouble<FindingKind | 'admission' | 'removed'>;

interface Entry {
  readonly trouble: OwnTrouble;
  readonly warnAtMs: number;
  readonly isReported: boolean;
  isPresent: boolean;
}

export class Troubles {
  private readonly entries = new Map<string, Entry>();

  constructor(private readonly world: World) {}

  get isEmpty(): boolean {
    return this.entries.size === 0;
  }

  get reported(): OwnTrouble[] {
    return [...this.entries.values()].filter(({ isReported }) => isReported).map(({ trouble }) => trouble);
  }

  /** @param mayPass whether this happens in normal operation too, and is reported only if it lasts */
  note(trouble: OwnTrouble, mayPass = false): void {
    const nowMs = this.world.clock.monotonicMs();
    const key = `${trouble.kind} ${trouble.id}`;
    const { isReported = !mayPass, warnAtMs = nowMs + WARN_AFTER_MS } = this.entries.get(key) ?? {};
    const isDue = nowMs >= warnAtMs;
    if (isDue) this.world.log('warning', `${trouble.problem} ${trouble.remedy}`.trimEnd());
    const next = { isReported: isReported || isDue, warnAtMs: isDue ? nowMs + WARN_AGAIN_MS : warnAtMs };
    this.entries.set(key, { trouble, isPresent: true, ...next });
  }

  /** Forgets the troubles that were not noted since the last call. */
  sweep(): void {
    for (const [key, entry] of this.entries) {
      if (!entry.isPresent) this.entries.delete(key);
      entry.isPresent = false;
    }
  }
}
