/**
 * StoredBytes: what one tenant has in all groups, and by how much that is certain to exceed its limit.
 *
 * The groups report at different moments, so their sum can have bytes that were deleted in one group and then written in another.
 * So a sum above the limit is counted a second time. What a group has then, less what was added to it since the first count,
 * was there all the time in between. The sum of that was there at one moment, and only its excess is given to the masters.
 * A group that has not answered both times, or has doubts because of a move, counts as empty.
 *
 * By itself, a master holds only its own part of the tenant to the limit; see the server's Quota. So the writes of a tenant that
 * is spread over groups may have to wait for a new count.
 */
import { sum } from '../../../../base';

/** What the master of a group has reported; see the server's Quotas. */
export interface Stored {
  readonly keys: number;
  readonly bytes: number;
  /** The sum of all rises of `bytes`. */
  readonly addedBytes: number;
  readonly evictedKeys: number;
  readonly removals: number;
}

/** What a master is told about a tenant. In place of a limit, it may have one of the codes in parts/tenants. */
export interface Claim {
  readonly limit: number;
  readonly ceiling: number;
  /** Whether the ceiling follows from an excess. */
  readonly isExceeded: boolean;
}

/** The outcome of one round of NodeLinks. */
export interface Count {
  /** The groups whose reports are new and not doubtful. */
  readonly trusted: readonly number[];
  /** Whether a report is doubtful because slots move. */
  readonly isMoving: boolean;
  readonly startMs: number;
  readonly endMs: number;
}

/** Each group has room for its part of this share of the limit, so that it can evict the older keys and keep a new one. */
const FLOOR_SHARE = 1 / 8;
/** The writes at one gateway may exceed the limit by this share of it before they wait for a count. */
const UNCOUNTED_SHARE = 1 / 16;
/** A tenant that goes on writing while it is full causes one count in this time, unless it deletes something here. */
const FULL_KEPT_MS = 20;

export class StoredBytes {
  readonly byGroup = new Map<number, Stored>();
  /** The totals that are shown. While a report is doubtful, they stay as they were, or are those of the largest group. */
  keys = 0;
  bytes = 0;
  evictedKeys = 0;

  /** By group: the bytes that the last count has found for certain. */
  private readonly certain = new Map<number, number>();
  /** The limit less all those bytes. It is negative if there is an excess. */
  private freeBytes = 0;
  /** How many bytes of writes may pass before the next count. */
  private creditBytes = Infinity;
  /** The last count if it has found an excess that no eviction lessens, so that masters refuse writes; else null. */
  private full: Count | null = null;
  private deletedMs = -Infinity;

  get reportedBytes(): number {
    return sum([...this.byGroup.values()], ({ bytes }) => bytes);
  }

  /** @param first the reports of the first count, if the groups were asked twice */
  addUp(limit: number, count: Count, first: ReadonlyMap<number, Stored> | null): void {
    const all = [...this.byGroup.values()];
    for (const name of ['keys', 'bytes'] as const) {
      const parts = all.map((each) => each[name]);
      this[name] = count.isMoving ? Math.max(this[name], ...parts) : sum(parts);
    }
    this.certain.clear();
    for (const group of count.trusted) {
      const { addedBytes = 0, bytes = 0 } = this.byGroup.get(group) ?? {};
      const newBytes = first === null ? 0 : addedBytes - (first.get(group)?.addedBytes ?? 0);
      this.certain.set(group, Math.max(0, bytes - Math.max(0, newBytes)));
    }
    this.freeBytes = Math.max(first === null ? 0 : -Infinity, limit - sum([...this.certain.values()]));
    const isSpread = all.filter(({ keys }) => keys > 0).length > 1;
    const evictedKeys = sum(all, (each) => each.evictedKeys);
    this.creditBytes = isSpread ? Math.max(0, this.freeBytes) + limit * UNCOUNTED_SHARE : Infinity;
    this.full = isSpread && this.freeBytes < 0 && evictedKeys === this.evictedKeys ? count : null;
    this.evictedKeys = evictedKeys;
  }

  /**
   * The claim for one of so many groups. Each gives up its share of an excess.
   * Without one, the ceiling leaves all that is free to each group.
   */
  claimFor(limit: number, group: number, groups: number): Claim {
    const { freeBytes } = this;
    const { addedBytes = 0, bytes = 0 } = this.byGroup.get(group) ?? {};
    const share = freeBytes >= 0 ? 1 : (this.certain.get(group) ?? 0) / sum([...this.certain.values()]);
    const keptBytes = Math.max(bytes + share * freeBytes, (limit * FLOOR_SHARE) / groups);
    return { limit: Math.floor(limit), ceiling: Math.ceil(keptBytes - addedBytes), isExceeded: freeBytes < 0 };
  }

  /** Whether a write must wait for a count, because the tenant may be far beyond its limit, or no longer beyond it. */
  needsCount(nowMs: number): boolean {
    const { full } = this;
    return (
      this.creditBytes < 0 || (full !== null && (this.deletedMs >= full.startMs || nowMs - full.endMs > FULL_KEPT_MS))
    );
  }

  /** Must be called when a write of this size is passed on. */
  noteWrite(bytes: number): void {
    this.creditBytes -= bytes;
  }

  /** Must be called when a command that may delete is passed on. */
  noteDeletion(nowMs: number): void {
    this.deletedMs = nowMs;
  }
}
