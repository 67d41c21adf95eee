/**
 * QuotaEviction: evicts the keys of tenants that lack room (quota.ts), and never those of another tenant.
 *
 * A write evicts for a moment before it runs, and the periodic work does the rest. Deleted values count until their memory
 * is freed. So that memory is freed first, and no key goes for room that is about to come back.
 */
import type { DataNode } from '../data-node';
import type { Quota } from './quota';

/** How long one write may evict keys. */
const EVICTION_MS_MAX = 0.5;
/** As `isTimeUp`, this lets the work do a single step. */
export const ONE_STEP = (): boolean => true;

export class QuotaEviction {
  /** The tenants that may lack room, in the order in which the periodic work takes them. */
  readonly queue = new Set<Quota>();
  private deadlineMs = 0;
  private readonly isPastDeadline = (): boolean => this.node.world.clock.monotonicMs() >= this.deadlineMs;

  constructor(private readonly node: DataNode) {}

  /** Tries to make room for `neededBytes`, in the time that one write may take. */
  beforeWrite(quota: Quota, neededBytes: number): void {
    if (quota.shortageFor(neededBytes) <= 0) return;
    this.deadlineMs = this.node.world.clock.monotonicMs() + EVICTION_MS_MAX;
    this.evict(quota, neededBytes, this.isPastDeadline);
  }

  /** A slice of the periodic work. The tenant that it interrupts goes to the end of the queue, so that all get their turn. */
  run(isTimeUp: () => boolean): void {
    for (const quota of this.queue) {
      this.queue.delete(quota);
      const isFinished = this.evict(quota, 0, isTimeUp);
      if (isFinished && !isTimeUp()) continue;
      if (quota.shortageFor(0) > 0) this.queue.add(quota);
      return;
    }
  }

  /** Evicts until `neededBytes` fit, or no key can go. Returns false if the time was too short for that. */
  private evict(quota: Quota, neededBytes: number, isTimeUp: () => boolean): boolean {
    const { isKeyspaceFrozen, isReplica, keyspace } = this.node;
    if (isKeyspaceFrozen || isReplica) return true;
    while (quota.shortageFor(neededBytes) > 0) {
      if (keyspace.lazyFrees.pending > 0) {
        keyspace.reclaim(ONE_STEP);
      } else {
        const isUrgent = quota.shortageFor(neededBytes) > quota.slackBytes / 4;
        const isFound = keyspace.eviction.evictFrom(quota, isUrgent);
        quota.lacksVictims = isUrgent && !isFound;
        if (!isFound) break;
      }
      if (!mayTakeLonger(quota, neededBytes) && isTimeUp()) return false;
    }
    return true;
  }
}

/**
 * Eviction goes on beyond its time if the write would otherwise be refused. That does not hold for a tenant that is further
 * beyond the hard bound than its last write explains: its limit was lowered, and too many keys would have to go at once.
 */
function mayTakeLonger({ admittedBytes, hardRoomBytes, roomBytes, slackBytes }: Quota, neededBytes: number): boolean {
  const wouldBeRefused = neededBytes > roomBytes + slackBytes / 2;
  const isNearBound = hardRoomBytes > -admittedBytes;
  return wouldBeRefused && isNearBound;
}
