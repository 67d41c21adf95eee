/**
 * Checklist: what should hold for a cluster but does not change from minute to minute. The API calls it `exam`. A
 * failed check costs no points by itself.
 */
import { DAY_MS, groupBy, HOUR_MS } from '../../../base';
import { durationText } from '../../../parts/documents';
import { backupDueAtMs, lastBackupOf } from '../backups/schedule';
import type { ClusterRecord } from '../clusters/records';
import { DRILLS } from '../drills/records';
import { maxOf } from '../history/arithmetic';
import { auditPlacement } from '../plans/host-assignment';
import type { Platform } from '../platform';
import type { ExamItem } from './records';

const DRILL_DAYS_MAX = 90;
const AUDIT_KEPT_MS = 60_000;
const DETAILS_MAX = 5;
const URL_OFF = 'its user was switched off or has another password, so only other logins work; see `users list`';

export class Checklist {
  /** A record is replaced by each change, which ends its entry. */
  private readonly audits = new WeakMap<ClusterRecord, { atMs: number; items: ExamItem[] }>();

  constructor(private readonly platform: Platform) {}

  /** `versions` has the version of each node, by its id. `pause` says for which groups failover is paused. */
  itemsOf(cluster: ClusterRecord, versions: ReadonlyMap<string, string>, pause: string | null): ExamItem[] {
    const failover = listItem(
      'Automatic failover is on',
      pause === null ? [] : [pause, 'end that with `failover resume`'],
    );
    return [
      ...this.placementItems(cluster),
      this.backupItem(cluster),
      versionItem(versions),
      ...(cluster.spec.drills ? [this.drillItem(cluster)] : []),
      { ...failover, ...(pause !== null && { weakness: pause }) },
      ...(cluster.isUrlOff === true ? [listItem('The URL for applications works', [URL_OFF])] : []),
    ];
  }

  /** The age of a cluster that has no backup; 0 if it has one, or if its owner wants none. */
  backupMissingMs(cluster: ClusterRecord): number {
    const { store, world } = this.platform;
    const isMissing = wantsBackups(cluster) && lastBackupOf(store, cluster, world.clock.wallMs()) === undefined;
    return isMissing ? world.clock.wallMs() - cluster.createdAtMs : 0;
  }

  private backupItem(cluster: ClusterRecord): ExamItem {
    const { store, world } = this.platform;
    const lastMs = lastBackupOf(store, cluster, world.clock.wallMs())?.createdAtMs;
    const dueAtMs = backupDueAtMs(store, cluster, world.clock.wallMs());
    const advice = 'make one with `clusters backups create`';
    // A backup that is due takes some time.
    const item =
      dueAtMs === null
        ? this.ageItem('The last backup is younger than a day', lastMs, DAY_MS, advice)
        : this.ageItem(
            'It has a backup, and the next is not overdue',
            lastMs,
            dueAtMs + HOUR_MS - (lastMs ?? 0),
            advice,
          );
    if (item.isPassed || !wantsBackups(cluster)) return item;
    return { ...item, weakness: `it has no ${lastMs === undefined ? '' : 'recent '}backup; ${advice}` };
  }

  private drillItem({ createdAtMs, spec }: ClusterRecord): ExamItem {
    const passed = this.platform.store
      .all(DRILLS)
      .filter(({ cluster, verdict }) => cluster === spec.name && verdict === 'passed');
    // Earlier ones are of a deleted cluster with the same name.
    const lastMs = maxOf(passed.map(({ endedAtMs }) => endedAtMs).filter((atMs) => atMs >= createdAtMs));
    const title = `A drill has passed in the last ${DRILL_DAYS_MAX} days`;
    return this.ageItem(title, lastMs, DRILL_DAYS_MAX * DAY_MS, 'run one with `drills run`');
  }

  private ageItem(title: string, lastMs: number | undefined, ageMsMax: number, advice: string): ExamItem {
    if (lastMs === undefined) return { title, isPassed: false, detail: `there is none; ${advice}` };
    const ageMs = Math.max(0, this.platform.world.clock.wallMs() - lastMs);
    const isPassed = ageMs < ageMsMax;
    return { title, isPassed, detail: `the last was ${durationText(ageMs)} ago${isPassed ? '' : `; ${advice}`}` };
  }

  private placementItems(cluster: ClusterRecord): ExamItem[] {
    const { agents, world } = this.platform;
    const nowMs = world.clock.monotonicMs();
    const kept = this.audits.get(cluster);
    if (kept !== undefined && nowMs - kept.atMs < AUDIT_KEPT_MS) return kept.items;
    const titles = ['All placement rules hold', 'It survives the loss of any one host or zone'];
    const unheard = cluster.nodes.find(({ host }) => agents.reportOf(host) === null);
    if (unheard !== undefined)
      return titles.map((title) => listItem(title, [`unknown until the agent of ${unheard.host} has reported`]));
    const { risks, violations } = auditPlacement(this.platform, cluster.spec, cluster.nodes);
    const broken = violations.map(({ detail, rule }) => `${rule}: ${detail}`);
    const items = [
      listItem(titles[0], broken),
      { ...listItem(titles[1], risks), ...(risks.length > 0 && { weakness: risks[0] }) },
    ];
    this.audits.set(cluster, { atMs: nowMs, items });
    return items;
  }
}

function wantsBackups({ spec }: ClusterRecord): boolean {
  return spec['backup-every'] !== 'never';
}

function listItem(title: string, faults: readonly string[]): ExamItem {
  const more = faults.length > DETAILS_MAX ? [`and ${faults.length - DETAILS_MAX} more`] : [];
  return { title, isPassed: faults.length === 0, detail: [...faults.slice(0, DETAILS_MAX), ...more].join('; ') };
}

function versionItem(versions: ReadonlyMap<string, string>): ExamItem {
  const title = 'All nodes run the same version';
  const byVersion = groupBy(versions, ([, version]) => version.slice(0, 40) || 'an unknown version');
  if (byVersion.size === 1) return { title, isPassed: true, detail: [...byVersion.keys()][0] };
  if (byVersion.size === 0) return listItem(title, ['unknown until a node answers']);
  const counts = Array.from(byVersion, ([version, nodes]) => `${nodes.length} with ${version}`);
  return listItem(title, [counts.join(', '), 'upgrade with `clusters set --release` or `clusters restart`']);
}
