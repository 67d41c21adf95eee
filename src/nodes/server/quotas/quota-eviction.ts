/**
 * QuotaEviction: evicts the keys of quotas that lack room (quota.ts), and never those of another one.
 *
 * A write evicts as much as it adds, and the periodic work does the rest. Deleted values count until their memory
 * is freed. So that memory is freed first, and no key goes for room that is about to come back.
 */
import type { DataNode } from '../data-node';
import type { Quota } from './quota';

/** How long one write may evict keys beyond what it adds. */
const EVICTION_MS_MAX = 0.5;
/** As `isTimeUp`, this lets the work do a single step. */
export const ONE_STEP = (): boolean => true;

export class QuotaEviction {
  /** The quotas that may lack room, in the order in which the periodic work takes them. */
  readonly queue = new Set<Quota>();
  /** The last one that a script has written to while it lacked room. */
  lastWritten: Quota | null = null;
  /** This is 0 until a write may stop. Most evict all that is needed, and do not read the clock. */
  private deadlineMs = 0;
  private readonly isPastDeadline = (): boolean => {
    const nowMs = this.node.world.clock.monotonicMs();
    this.deadlineMs ||= nowMs + EVICTION_MS_MAX;
    return nowMs >= this.deadlineMs;
  };

  constructor(private readonly node: DataNode) {}

  /** Tries to make room for `neededBytes`. */
  beforeWrite(quota: Quota, neededBytes: number): void {
    if (neededBytes <= quota.roomBytes) return;
    this.deadlineMs = 0;
    this.evict(quota, neededBytes, this.isPastDeadline, quota.settledBytes - neededBytes);
  }

  /** A slice of the periodic work. The quota that it interrupts goes to the end of the queue, so that all get their turn. */
  run(isTimeUp: () => boolean): void {
    for (const quota of this.queue) {
      this.queue.delete(quota);
      const isFinished = this.evict(quota, 0, isTimeUp, Infinity);
      if (isFinished && !isTimeUp()) continue;
      if (quota.roomBytes < 0) this.queue.add(quota);
      return;
    }
  }

  /** Evicts a key of the largest cache among the keys of this quota. */
  evictFromCaches({ caches }: Quota): boolean {
    let largest: Quota | null = null;
    for (const cache of caches) if (cache.keys > 0 && cache.bytes > (largest?.bytes ?? 0)) largest = cache;
    return largest !== null && (this.evictOwn(largest, true) || this.listKeys(largest));
  }

  /** @param isUrgent see `OwnVictims.find` */
  evictOwn(quota: Quota, isUrgent: boolean): boolean {
    return quota.evicts && this.node.keyspace.eviction.evictFrom(quota, quota.whenFull !== null, isUrgent);
  }

  /** Does a step of the census if this quota waits for that, because it is new or its keys are rare. Returns whether it has. */
  listKeys({ isComplete, isListed, positions }: Quota): boolean {
    const { census } = this.node.keyspace.ledger!;
    if (isComplete && (positions === null || isListed)) return false;
    census.begin();
    if (!census.isRunning) return false;
    census.run(ONE_STEP);
    return true;
  }

  /**
   * Evicts until `neededBytes` fit, or no key can go. Returns false if the time was too short for that.
   * @param hurriedBytes the time does not count while the quota has more than this
   */
  private evict(quota: Quota, neededBytes: number, isTimeUp: () => boolean, hurriedBytes: number): boolean {
    const { isKeyspaceFrozen, isReplica, keyspace } = this.node;
    if (isKeyspaceFrozen || isReplica) return true;
    let isInTime = true;
    let isSearching = false;
    quota.lacksVictims = false;
    while (isInTime && neededBytes > quota.roomBytes) {
      const { keys } = quota;
      const isUrgent = neededBytes - quota.roomBytes > quota.slackBytes / 8;
      if (keyspace.lazyFrees.pending > 0) {
        keyspace.reclaim(ONE_STEP);
      } else if (
        this.evictFromCaches(quota) ||
        this.evictOwn(quota, isUrgent) ||
        (quota.evicts && this.listKeys(quota))
      ) {
        // A census takes long, so the write does not wait for it.
        isSearching = quota.keys >= keys;
      } else {
        quota.lacksVictims = isUrgent || !quota.evicts;
        return true;
      }
      isInTime = neededBytes <= quota.roomBytes || (quota.bytes > hurriedBytes && !isSearching) || !isTimeUp();
    }
    quota.settledBytes = quota.bytes;
    return isInTime;
  }
}
