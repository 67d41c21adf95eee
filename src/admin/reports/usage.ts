/**
 * Usage: the series of one cluster that a report needs, read from the history.
 */
import type { ClusterRecord } from '../clusters/records';
import type { HistoryReader, Metric, Subject } from '../history/metrics';
import { groupsOf } from '../plans/shape';
import { known, peak, type Values } from './statistics';

const POINTS_MAX = 360;
/** A restart of the admin leaves a gap, which must not prevent a verdict. */
const MEASURED_SHARE_MIN = 0.9;

export interface Series {
  readonly values: Values;
  readonly stepMs: number;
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

  /** In the order of `groups`. */
  ofGroups(metric: Metric, merge: 'mean' | 'peak'): Series[] {
    const subjects = this.groups.map((id): Subject => ({ kind: 'group', name: `${this.cluster.spec.name}/${id}` }));
    return this.read(subjects, metric, merge);
  }

  /** For each step, the memory of the group that has most. `maxmemory` limits each group, not their sum. */
  ofFullestGroup(): Series {
    const groups = this.ofGroups('usedBytes', 'peak');
    const { stepMs, values } = groups.find((each) => each.values.length > 0) ?? { stepMs: 0, values: [] };
    return { stepMs, values: values.map((_, i) => peak(groups.map((each) => each.values[i] ?? null))) };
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
