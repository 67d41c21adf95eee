/**
 * When backups are due, and which expire by the retention that all setups share. All follows from the specs and the records of the backups, so a restart of
 * the admin neither repeats nor skips one.
 */
import * as v from 'valibot';
import { DAY_MS, groupBy, periodMs, periodRule, sum } from '../../../base';
import {
  beforeDrops,
  dispensable,
  expiredOf,
  FIRST_BACKUP_SHARE,
  historyOf,
  isInFuture,
  retentionOf,
  type Retained,
} from '../../../operations';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { Store } from '../store';
import { BACKUPS, type Backup } from './records';

/** The author of scheduled tasks. No account can have this name. */
export const SCHEDULER = '(schedule)';

const DROP_REPORTED_MS = 7 * DAY_MS;

/** The schema of a field of the spec. @param endless its word for no limit */
export function period(endless: 'never' | 'forever') {
  const { message, pattern } = periodRule(endless);
  return v.pipe(v.string(message), v.trim(), v.toLowerCase(), v.regex(pattern, message));
}

export function backupsOf(store: Store, cluster: ClusterRecord): Backup[] {
  return store.all(BACKUPS).filter((backup) => isOf(cluster, backup));
}

/** The newest backup of this cluster that is neither known to be bad nor dated in the future. */
export function lastBackupOf(store: Store, cluster: ClusterRecord, nowMs: number): Backup | undefined {
  return goodHistoryOf(backupsOf(store, cluster), nowMs).at(0)?.backup;
}

/** Returns null without a schedule. */
export function backupDueAtMs(store: Store, cluster: ClusterRecord, nowMs: number): number | null {
  const everyMs = periodMs(cluster.spec['backup-every']);
  if (everyMs === null) return null;
  const last = lastBackupOf(store, cluster, nowMs);
  if (last !== undefined) return last.createdAtMs + everyMs;
  return isInFuture(cluster.createdAtMs, nowMs) ? nowMs : cluster.createdAtMs + FIRST_BACKUP_SHARE * everyMs;
}

/** The backup before the last sharp drop. It stays for good, but is reported only for a week after the drop. */
export function reportedDropOf(store: Store, cluster: ClusterRecord, nowMs: number): Backup | undefined {
  const history = goodHistoryOf(backupsOf(store, cluster), nowMs);
  const before = beforeDrops(history).at(0);
  if (before === undefined) return undefined;
  return nowMs < history[history.indexOf(before) - 1].atMs + DROP_REPORTED_MS ? before.backup : undefined;
}

export interface Expiry {
  /** It does not go before this time. */
  readonly atMs: number;
  /** Whether it is among the few that go now. */
  readonly isDue: boolean;
  /** The last good backup of the same cluster, which stays. */
  readonly successor: Backup;
}

/**
 * The expiry of each backup that has one, by its id. The backups of a deleted cluster follow its last spec. Those that were
 * only found stay unless their cluster is managed here, because they may belong to another admin.
 * @param isFull whether a new backup has just found no room
 */
export function expiriesOf(store: Store, nowMs: number, isFull = false): Map<string, Expiry> {
  const expiries = new Map<string, Expiry>();
  const made = store.all(BACKUPS).filter(({ origin }) => origin !== 'import');
  for (const backups of groupBy(
    made,
    ({ clusterCreatedAtMs, spec }) => `${spec.name} ${clusterCreatedAtMs}`,
  ).values()) {
    const good = goodHistoryOf(backups, nowMs);
    const successor = good.at(0)?.backup;
    if (successor === undefined) continue;
    const cluster = store.get(CLUSTERS, successor.spec.name);
    const isManaged = cluster !== undefined && isOf(cluster, successor);
    const keepMs = periodMs((isManaged ? cluster : successor).spec['backup-keep']);
    if (keepMs === null) continue;
    const retention = retentionOf(isManaged ? periodMs(cluster.spec['backup-every']) : null, keepMs);
    const mayGo = ({ isFound, origin }: Backup): boolean => origin === 'schedule' && (isManaged || !isFound);
    const history = good.map((each) => ({ ...each, isPinned: !mayGo(each.backup) }));
    const due = expiredOf(history, retention, nowMs, isFull).map(({ backup }) => backup);
    const faulty = backups.filter((backup) => backup.fault !== undefined && mayGo(backup));
    for (const backup of [...faulty, ...dispensable(history, retention.countMin).map((each) => each.backup)]) {
      const atMs = backup.createdAtMs + keepMs;
      const isDue = due.includes(backup) || (backup.fault !== undefined && atMs <= nowMs && !isFull);
      expiries.set(backup.id, { atMs, isDue, successor });
    }
  }
  return expiries;
}

function isOf(cluster: ClusterRecord, { clusterCreatedAtMs, createdAtMs, origin, spec }: Backup): boolean {
  if (origin === 'import' || spec.name !== cluster.spec.name) return false;
  return clusterCreatedAtMs === undefined
    ? createdAtMs >= cluster.createdAtMs
    : clusterCreatedAtMs === cluster.createdAtMs;
}

/** A backup that was made before a restore probably has damaged data. So it shows no drop, and replaces no other. */
function goodHistoryOf(backups: readonly Backup[], nowMs: number): (Retained & { backup: Backup })[] {
  const good = backups.filter(({ fault, origin }) => fault === undefined && origin !== 'before-restore');
  return historyOf(
    good.map((backup) => {
      const { createdAtMs: atMs, files, keys, sequence } = backup;
      return { backup, atMs, keys, sequence, bytes: sum(files, ({ bytes }) => bytes) };
    }),
    nowMs,
  );
}
