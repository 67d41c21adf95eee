/**
 * Agreement: finds out whether `apply` has thrown for the same commands at all members.
 *
 * Each member tells the others how far it has applied the log, and at which of the last entries `apply` has thrown. The older
 * ones are only counted. A member *differs* if it has refused a command that another has applied, because a caller there may have been told of a success.
 * The rule needs no majority, and the members that do not differ have applied the same commands.
 */
import * as v from 'valibot';
import { CacheError, jsonOrNull, objectOf, pause, type World } from '../../base';
import type { PeerMesh } from '../../parts/peers';
import type { NodeId } from '../../raft';
import type { OnceMachine, Refusals } from './once-machine';

const TICK_MS = 50;
const TICKS_PER_REPETITION = 20;
/** A member that is connected may still be paused or far behind, and must not hold the others up for longer. */
const CONFIRMATION_MS_MAX = 1000;
const FIRST_REPORT_MS_MAX = 5000;

const REPORT = objectOf<Refusals>({
  after: v.number(),
  through: v.number(),
  indexes: v.array(v.number()),
  count: v.number(),
});

export class Agreement {
  /** Why this member answers no more; null as long as it is not known to differ. */
  difference: CacheError | null = null;
  private readonly reports = new Map<NodeId, Refusals>();
  private readonly reported = new Set<NodeId>();
  private sentThrough = -1;
  private ticks = 0;
  private confirmedIndex = 0;
  readonly stop: () => void;

  /** @param idOf gives the id by which the program knows a member */
  constructor(
    private readonly world: World,
    private readonly mesh: PeerMesh,
    private readonly machine: OnceMachine,
    private readonly idOf: (number: NodeId) => number | null,
    private readonly onError: (error: Error) => void,
  ) {
    this.stop = world.timers.every(TICK_MS, () => this.tick());
  }

  take(from: NodeId, text: string): void {
    const report = jsonOrNull(REPORT, text);
    if (report !== null) this.reports.set(from, report);
    this.compare();
  }

  /** Waits until the connected members have reached the last command that was refused here. Rejects if this member differs. */
  async confirm(): Promise<void> {
    const index = this.machine.refusals.indexes.at(-1) ?? 0;
    const isBehind = (peer: NodeId): boolean => (this.reports.get(peer)?.through ?? 0) < index;
    for (let waitedMs = 0; index > this.confirmedIndex; waitedMs += TICK_MS / 5) {
      this.compare();
      if (waitedMs >= CONFIRMATION_MS_MAX || !this.mesh.connected.some(isBehind)) this.confirmedIndex = index;
      else await pause(this.world.timers, TICK_MS / 5);
    }
    if (this.difference !== null) throw this.difference;
  }

  /** Without a snapshot of a wrong state, the next start can apply the refused command. So a start first waits for a report. */
  allowsSnapshot(): boolean {
    this.compare();
    const mayLearnMore = this.reports.size === 0 && this.ticks * TICK_MS < FIRST_REPORT_MS_MAX;
    return this.difference === null && !(mayLearnMore && this.machine.lastError !== undefined);
  }

  private tick(): void {
    const { refusals } = this.machine;
    this.ticks++;
    if (refusals.through === this.sentThrough && this.ticks % TICKS_PER_REPETITION !== 0) return;
    this.sentThrough = refusals.through;
    const message = { kind: 'answer', number: 0, answer: JSON.stringify(refusals) } as const;
    for (const peer of this.mesh.connected) this.mesh.send(peer, message);
    this.compare();
  }

  private compare(): void {
    const { lastError: cause, refusals: own } = this.machine;
    for (const peer of this.reports.keys()) if (!this.mesh.connected.includes(peer)) this.reports.delete(peer);
    for (const [peer, theirs] of this.reports) {
      const name = `member ${this.idOf(peer) ?? peer}`;
      const missed = this.difference === null ? onlyIn(own, theirs) : undefined;
      if (missed !== undefined) {
        const remedy =
          'Restart this member with code that applies it, and with an empty directory if this error returns';
        this.difference = new CacheError(
          'DIVERGED',
          `apply() has thrown here for ${missed}, but not at ${name}. ${remedy}`,
          { cause },
        );
        this.onError(this.difference);
      }
      const theirMissed = onlyIn(theirs, own);
      if (theirMissed === undefined) this.reported.delete(peer);
      if (theirMissed === undefined || this.reported.has(peer)) continue;
      this.reported.add(peer);
      this.onError(new CacheError('DIVERGED', `apply() has thrown at ${name} for ${theirMissed}, but not here`));
    }
  }
}

/** Describes an entry that one member has refused and the other has applied. */
function onlyIn(one: Refusals, other: Refusals): string | undefined {
  const refused = new Set(other.indexes);
  const found = one.indexes.find((index) => index > other.after && index <= other.through && !refused.has(index));
  if (found !== undefined) return `entry ${found}`;
  const common = Math.min(one.through, other.through);
  if ([one, other].some(({ after, count }) => count < 0 || after > common)) return undefined;
  const countOf = ({ count, indexes }: Refusals): number => count - indexes.filter((index) => index > common).length;
  return countOf(one) > countOf(other) ? 'an earlier entry' : undefined;
}
