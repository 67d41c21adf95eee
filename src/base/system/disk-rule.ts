/**
 * The one rule that divides a disk. Its claims come in this order:
 *
 * 1. the live files of each node, with the room to write them once more
 * 2. data that were set aside, which may be the only copy (surplus.ts)
 * 3. the *spared* history: files that can undo a mass deletion, or that an undo is reading
 * 4. a share of the disk that stays free
 * 5. the other history
 *
 * Nodes that share a disk do not know each other. So each takes history in proportion to its own data, and only from what is free.
 */
import { DAY_MS, GIB, MIB } from '../units';

export interface DiskFacts {
  /** It is Infinity if the file system does not tell. */
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The data of the node without compression, which is how files hold them. */
  readonly plainBytes: number;
  /** The size of its append-only files, and that of its history. */
  readonly liveBytes: number;
  readonly historyBytes: number;
  /** How many copies of the data its live files need at their peak. */
  readonly copies: number;
  readonly keepMs: number;
}

export interface DiskShares {
  /** How much data the node has room for. Compression takes no more than that. */
  readonly plainBytesMax: number;
  /** The append-only files of little data are rewritten at this size at the latest. */
  readonly rewriteBytes: number;
  /** The history that is worth keeping for these data, besides the spared files and the newest set. */
  readonly wantedBytes: number;
  /** What all history may take; and what it may take if only spared files are left. */
  readonly historyBytesMax: number;
  readonly sparedBytesMax: number;
  /** An operator is warned if less than this and a snapshot is free. */
  readonly reserveBytes: number;
}

/** Kubernetes evicts pods when a tenth of a disk is free. */
const FREE_SHARE = 0.15;
export const DISK_SHARE_MAX = 1 / 4;
const COPIES_PER_DAY = 16;
/** Each of these is a share of the disk, up to a size. */
const RESERVE = { share: 1 / 10, bytesMax: GIB };
const NEEDED_BY_WRITES = { share: 1 / 25, bytesMax: 512 * MIB };
const LEAST_HISTORY = { share: 1 / 40, bytesMax: 128 * MIB };
const REWRITE_SHARE = 1 / 100;
/** On a disk that other programs have nearly filled, the history still gets this share of the rest. */
const LEFTOVER_SHARE = 1 / 20;

export function divideDisk(facts: DiskFacts): DiskShares {
  const { copies, freeBytes, historyBytes, keepMs, liveBytes, plainBytes, totalBytes } = facts;
  const bytesOf = ({ bytesMax, share }: typeof RESERVE): number => Math.min(bytesMax, share * totalBytes);
  const freeableBytes = freeBytes + historyBytes;
  // Other nodes on the same disk may write a snapshot at the same time.
  const spareBytes = freeableBytes - 2 * plainBytes;
  const leastBytes = bytesOf(LEAST_HISTORY);
  const wantedBytes = Math.max(leastBytes, COPIES_PER_DAY * plainBytes) * Math.max(1, keepMs / DAY_MS);
  return {
    plainBytesMax: (freeableBytes + liveBytes - bytesOf(RESERVE)) / copies,
    rewriteBytes: REWRITE_SHARE * totalBytes,
    wantedBytes: Math.min(wantedBytes, DISK_SHARE_MAX * totalBytes),
    historyBytesMax: Math.max(
      totalBytes === Infinity ? spareBytes : spareBytes - FREE_SHARE * totalBytes,
      Math.min(leastBytes, LEFTOVER_SHARE * spareBytes),
    ),
    sparedBytesMax: freeableBytes - bytesOf(NEEDED_BY_WRITES),
    reserveBytes: bytesOf(RESERVE),
  };
}

export interface KeptSet {
  readonly bytes: number;
  readonly isSpared: boolean;
}

/**
 * Returns the sets of the history that must go before their time.
 * @param sets the oldest comes first
 */
export function earlySetsOf<Kept extends KeptSet>(sets: readonly Kept[], shares: DiskShares): Kept[] {
  const early: Kept[] = [];
  const [spared, others] = [true, false].map((isSpared) => sets.filter((set) => set.isSpared === isSpared));
  let [sparedBytes, otherBytes] = [spared, others].map((some) => some.reduce((all, { bytes }) => all + bytes, 0));
  for (const set of others) {
    const isWanted = otherBytes <= shares.wantedBytes || set === sets.at(-1);
    if (isWanted && sparedBytes + otherBytes <= shares.historyBytesMax) break;
    early.push(set);
    otherBytes -= set.bytes;
  }
  for (const set of spared) {
    if (sparedBytes <= shares.sparedBytesMax) break;
    early.push(set);
    sparedBytes -= set.bytes;
  }
  return early;
}
