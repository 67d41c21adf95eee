/**
 * When backups are due, and when they expire. All follows from the specs and the records of the backups, so a restart of
 * the admin neither repeats nor skips one.
 */
import * as v from 'valibot';
import { groupBy } from '../../../base';
import { FIRST_BACKUP_SHARE, periodMs, periodRule } from '../../../operations';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { Store } from '../store';
import { BACKUPS, type Backup } from './records';

/** The author of scheduled tasks. No account can have this name. */
export const SCHEDULER = '(schedule)';

/** The schema of a field of the spec. @param endless its word for no limit */
export function period(endless: 'never' | 'forever') {
  const { message, pattern } = periodRule(endless);
  return v.pipe(v.string(message), v.trim(), v.toLowerCase(), v.regex(pattern, message));
}

/** The newest backup of this cluster that is not known to be bad. */
export function lastBackupOf(store: Store, cluster: ClusterRecord): Backup | undefined {
  return lastGoodOf(store.all(BACKUPS).filter((backup) => isOf(cluster, backup)));
}

/** Returns null without a schedule. */
export function backupDueAtMs(store: Store, cluster: ClusterRecord): number | null {
  const everyMs = periodMs(cluster.spec['backup-every']);
  if (everyMs === null) return null;
  const last = lastBackupOf(store, cluster);
  return last === undefined ? cluster.createdAtMs + FIRST_BACKUP_SHARE * everyMs : last.createdAtMs + everyMs;
}

export interface Expiry {
  readonly atMs: number;
  /** The last good backup of the same cluster, which stays. */
  readonly successor: Backup;
}

/**
 * The expiry of each backup that has one, by its id. The backups of a deleted cluster follow its last spec. Those that were
 * only found stay unless their cluster is managed here, because they may belong to another admin.
 */
export function expiriesOf(store: Store): Map<string, Expiry> {
  const expiries = new Map<string, Expiry>();
  const made = store.all(BACKUPS).filter(({ origin }) => origin !== 'import');
  for (const backups of groupBy(
    made,
    ({ clusterCreatedAtMs, spec }) => `${spec.name} ${clusterCreatedAtMs}`,
  ).values()) {
    const successor = lastGoodOf(backups);
    if (successor === undefined) continue;
    const cluster = store.get(CLUSTERS, successor.spec.name);
    const isManaged = cluster !== undefined && isOf(cluster, successor);
    const keepMs = periodMs((isManaged ? cluster : successor).spec['backup-keep']);
    if (keepMs === null) continue;
    for (const { createdAtMs, id, isFound, origin } of backups) {
      if (origin === 'schedule' && id !== successor.id && (isManaged || !isFound))
        expiries.set(id, { atMs: createdAtMs + keepMs, successor });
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

function lastGoodOf(backups: readonly Backup[]): Backup | undefined {
  return backups.filter(({ fault }) => fault === undefined).sort((a, b) => b.createdAtMs - a.createdAtMs)[0];
}
