/**
 * Retention: which scheduled backups of one cluster may go. Machines, the platform and the chart all decide by these pure functions.
 *
 * Neither the clock nor the newest backup is trusted alone. A backup goes only if it is old by the clock, and if as many newer ones
 * exist as the schedule makes in that time. So a clock that is ahead deletes no more than a right one. Backups with a date in
 * the future stay, and do not count. The backup before a sharp drop stays too, because the cluster may have been emptied by mistake.
 */
import { CacheError, isDiskFull, KIB, MIB, MINUTE_MS } from '../../base';
import { bytesText } from '../../parts/documents';

export interface Retained {
  readonly atMs: number;
  readonly bytes: number;
  /** It counts the backups of a cluster, and so orders them whatever the clocks said. Older backups lack it and the keys. */
  readonly sequence?: number | undefined;
  readonly keys?: number | undefined;
  /** Whether the operator has accepted that the next backup is much smaller. */
  readonly isDropAccepted?: boolean;
  /** It counts, but never goes, like one that a person has asked for. */
  readonly isPinned?: boolean;
}

export interface Retention {
  /** Infinity keeps all. */
  readonly keepMs: number;
  /** So many stay at any age; and so many even on a full disk. */
  readonly count: number;
  readonly countMin: number;
}

/** A new cluster gets this part of the interval to be filled before its first backup: an hour, with daily backups. */
export const FIRST_BACKUP_SHARE = 1 / 24;
export const KEPT_COUNT_MIN = 3;
export const DELETED_AT_ONCE_MAX = 3;
/** Clocks may differ by so much. */
const AHEAD_MS_MAX = 10 * MINUTE_MS;
/** Smaller losses are no drop, unless no key is left. The size says less if the keys are known. */
const DROP_MIN = { keys: 10, bytes: MIB, bytesAlone: KIB };

/** Null stands for `never` and `forever`. */
export function retentionOf(everyMs: number | null, keepMs: number | null, countMin = KEPT_COUNT_MIN): Retention {
  const scheduled = everyMs === null || keepMs === null ? 0 : Math.ceil(keepMs / everyMs);
  return { keepMs: keepMs ?? Infinity, count: Math.max(countMin, scheduled), countMin };
}

export function isInFuture(atMs: number, nowMs: number): boolean {
  return atMs > nowMs + AHEAD_MS_MAX;
}

export function nextSequence(backups: readonly Pick<Retained, 'sequence'>[]): number {
  return 1 + backups.reduce((most, { sequence = 0 }) => Math.max(most, sequence), 0);
}

/** The backups that count, newest first. Those without a sequence keep the places that their dates give them. */
export function historyOf<Backup extends Retained>(backups: readonly Backup[], nowMs: number): Backup[] {
  const byDate = backups.filter(({ atMs }) => !isInFuture(atMs, nowMs)).sort((a, b) => b.atMs - a.atMs);
  const numbered = byDate.filter(({ sequence }) => sequence !== undefined).sort((a, b) => b.sequence! - a.sequence!);
  let next = 0;
  return byDate.map((backup) => (backup.sequence === undefined ? backup : numbered[next++]));
}

/** The backups of a history whose successors all have less than half of their keys or bytes, newest first. */
export function beforeDrops<Backup extends Retained>(history: readonly Backup[]): Backup[] {
  return history.filter(
    (before, i) =>
      i > 0 &&
      before.isDropAccepted !== true &&
      isDrop(before, history[i - 1]) &&
      history.slice(0, i).every((later) => isDrop(before, later)),
  );
}

function isDrop(before: Retained, after: Retained): boolean {
  const isHalved = (from: number, to: number, least: number): boolean =>
    2 * to < from && (to === 0 || from - to >= least);
  if (before.keys === undefined || after.keys === undefined)
    return isHalved(before.bytes, after.bytes, DROP_MIN.bytesAlone);
  return isHalved(before.keys, after.keys, DROP_MIN.keys) || isHalved(before.bytes, after.bytes, DROP_MIN.bytes);
}

/** The backups of a history that may go once they are old, oldest first. @param count so many of the newest stay */
export function dispensable<Backup extends Retained>(history: readonly Backup[], count: number): Backup[] {
  const held = beforeDrops(history);
  return history.filter((backup, i) => i >= count && backup.isPinned !== true && !held.includes(backup)).reverse();
}

/** The backups of a history that go now. @param isFull whether a new backup has just found no room; then one goes */
export function expiredOf<Backup extends Retained>(
  history: readonly Backup[],
  { count, countMin, keepMs }: Retention,
  nowMs: number,
  isFull = false,
): Backup[] {
  const old = dispensable(history, isFull ? countMin : count).filter(({ atMs }) => atMs + keepMs <= nowMs);
  return old.slice(0, isFull ? 1 : DELETED_AT_ONCE_MAX);
}

/** Whether a write has failed for lack of room. S3 has no common code for that. */
export function isDestinationFull(error: unknown): boolean {
  if (!(error instanceof CacheError) || error.code !== 'FILE_FAILED') return false;
  return isDiskFull(error) || /QuotaExceeded|StorageFull|InsufficientStorage/.test(error.message);
}

export function contentText({ bytes, keys }: Retained): string {
  return keys === undefined ? bytesText(bytes) : `${keys} keys in ${bytesText(bytes)}`;
}
