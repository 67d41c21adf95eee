/**
 * Checklist: what should hold for a cluster but does not change from minute to minute. The API calls it `exam`. It does
 * not affect the score.
 */
import { DAY_MS, groupBy } from '../../base';
import { durationText } from '../../documents';
import { BACKUPS } from '../backups/records';
import type { ClusterRecord } from '../clusters/records';
import { DRILLS } from '../drills/records';
import { maxOf } from '../history/arithmetic';
import { auditPlacement } from '../plans/host-assignment';
import type { Platform } from '../platform';
import type { ExamItem } from './records';

const DRILL_DAYS_MAX = 90;
const AUDIT_KEPT_MS = 60_000;
const DETAILS_MAX = 5;

export class Checklist {
  /** A record is replaced by each change, which ends its entry. */
  private readonly audits = new WeakMap<ClusterRecord, { atMs: number; items: ExamItem[] }>();

  constructor(private readonly platform: Platform) {}

  /** `versions` has the version of each node, by its id. */
  itemsOf(cluster: ClusterRecord, versions: ReadonlyMap<string, string>): ExamItem[] {
    const { store, world } = this.platform;
    const { drills, name } = cluster.spec;
    const ageItem = (title: string, timesMs: readonly number[], ageMsMax: number, advice: string): ExamItem => {
      // Earlier ones are of a deleted cluster with the same name.
      const lastMs = maxOf(timesMs.filter((atMs) => atMs >= cluster.createdAtMs));
      if (lastMs === undefined) return { title, isPassed: false, detail: `there is none; ${advice}` };
      const ageMs = Math.max(0, world.clock.wallMs() - lastMs);
      const isPassed = ageMs < ageMsMax;
      return { title, isPassed, detail: `the last was ${durationText(ageMs)} ago${isPassed ? '' : `; ${advice}`}` };
    };
    const backups = store.all(BACKUPS).flatMap(({ createdAtMs, spec }) => (spec.name === name ? [createdAtMs] : []));
    const passed = store
      .all(DRILLS)
      .flatMap((drill) => (drill.cluster === name && drill.verdict === 'passed' ? [drill.endedAtMs] : []));
    const drillTitle = `A drill has passed in the last ${DRILL_DAYS_MAX} days`;
    return [
      ...this.placementItems(cluster),
      ageItem('The last backup is younger than a day', backups, DAY_MS, 'make one with `backups create`'),
      versionItem(versions),
      ...(drills ? [ageItem(drillTitle, passed, DRILL_DAYS_MAX * DAY_MS, 'run one with `drills run`')] : []),
    ];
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
    const items = [listItem(titles[0], broken), listItem(titles[1], risks)];
    this.audits.set(cluster, { atMs: nowMs, items });
    return items;
  }
}

function listItem(title: string, faults: readonly string[]): ExamItem {
  const more = faults.length > DETAILS_MAX ? [`and ${faults.length - DETAILS_MAX} more`] : [];
  return { title, isPassed: faults.length === 0, detail: [...faults.slice(0, DETAILS_MAX), ...more].join('; ') };
}

function versionItem(versions: ReadonlyMap<string, string>): ExamItem {
  const title = 'All nodes run the same version';
  const byVersion = groupBy(versions, ([, version]) => version.slice(0, 40) || 'an older release');
  if (byVersion.size === 1) return { title, isPassed: true, detail: [...byVersion.keys()][0] };
  if (byVersion.size === 0) return listItem(title, ['unknown until a node answers']);
  const counts = Array.from(byVersion, ([version, nodes]) => `${nodes.length} with ${version}`);
  return listItem(title, [counts.join(', '), 'upgrade with `clusters set --release` or `clusters restart`']);
}
