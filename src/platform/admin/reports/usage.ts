/**
 * Usage: the series of one cluster that a report needs, read from the history.
 */
import { sum } from '../../../base';
import type { ClusterRecord } from '../clusters/records';
import type { HistoryReader, Metric, Subject } from '../history/metrics';
import { groupsOf } from '../plans/shape';
import { known, last, peak, percentile, type Values } from './statistics';

const POINTS_MAX = 360;
/** A restart of the admin leaves a gap, which must not prevent a verdict. */
const MEASURED_SHARE_MIN = 0.9;

export interface Series {
  readonly values: Values;
  readonly stepMs: number;
}

export interface FullestGroup {
  /** The memory of the cluster, and the share of it that the group has now. */
  readonly whole: Series;
  readonly share: number;
  readonly lastBytes: number | null;
  /** A percentile over time. */
  readonly bytesAt: (percent: number) => number | null;
}

export class Usage {
  readonly groups: readonly number[];
  /** The history before its creation belongs to an earlier cluster of the same name. */
  readonly fromMs: number;

  /** The time from `toMs - lengthMs` to `toMs`. */
  constructor(
    private readonly history: HistoryReader,
    private readonly cluster: ClusterRecord,
    private readonly toMs: number,
    private readonly lengthMs: number,
  ) {
    this.groups = groupsOf(cluster.nodes);
    this.fromMs = Math.min(toMs, Math.max(toMs - lengthMs, cluster.createdAtMs));
  }

  ofCluster(metric: Metric, merge: 'mean' | 'peak'): Series {
    return this.read([{ kind: 'cluster', name: this.cluster.spec.name }], metric, merge)[0];
  }

  /** Returns a series for each group, in the order of `groups`. */
  ofGroups(metric: Metric, merge: 'mean' | 'peak'): Series[] {
    const subjects = this.groups.map((id): Subject => ({ kind: 'group', name: `${this.cluster.spec.name}/${id}` }));
    return this.read(subjects, metric, merge);
  }

  /**
   * The memory of the fullest group, since `maxmemory` limits each group and not their sum. Groups come and go, and have a
   * shorter history than their cluster. So `whole` is divided as the groups divide it now, and their own series can only
   * raise the result.
   */
  fullestGroup(): FullestGroup {
    const whole = this.ofCluster('usedBytes', 'peak');
    const groups = this.ofGroups('usedBytes', 'peak').map(({ values }) => values);
    const now = groups.map(last);
    const lastBytes = peak(now);
    const share = lastBytes ? lastBytes / sum(known(now)) : 1;
    const series = [whole.values.map((bytes) => bytes && share * bytes), ...groups];
    const bytesAt = (percent: number) => peak(series.map((values) => percentile(values, percent)));
    return { whole, share, lastBytes, bytesAt };
  }

  measuredMs({ stepMs, values }: Series): number {
    return Math.min(known(values).length * stepMs, this.toMs - this.fromMs);
  }

  /** Whether the series reaches back over the whole time, with few gaps. */
  isCoveredBy(series: Series): boolean {
    const isOldEnough = this.toMs - this.fromMs === this.lengthMs && known(series.values.slice(0, 2)).length > 0;
    return isOldEnough && this.measuredMs(series) >= MEASURED_SHARE_MIN * this.lengthMs;
  }

  private read(subjects: readonly Subject[], metric: Metric, merge: 'mean' | 'peak'): Series[] {
    const period = { fromMs: this.fromMs, toMs: this.toMs, pointsMax: POINTS_MAX };
    const { lines, stepMs } = this.history.read(subjects, [metric], period, merge);
    return subjects.map(({ name }) => ({ stepMs, values: lines.find((line) => line.subject === name)?.values ?? [] }));
  }
}
