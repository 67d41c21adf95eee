/**
 * The health of clusters, nodes and hosts, as the API shows it.
 */
import type { NodeKind } from '../../agent';
import type { Figures } from '../history/metrics';

export type Band = 'healthy' | 'watch' | 'risk' | 'critical' | 'unknown';

/** One cause of a score below 100. */
export interface Loss {
  /** A short name, such as `Memory` or `No replica in sync`. */
  readonly title: string;
  /** 0 for a cap above the score that other causes have left. */
  readonly points: number;
  /** Where, and the value beside the good one: `orders-server-2 uses 96 % of maxmemory; good is 70 %`. */
  readonly detail: string;
  /** What the operator can do about it, in one sentence. */
  readonly advice: string;
  /** Since when a cluster has had this loss without a break. Nodes and hosts do not have it. */
  readonly sinceMs?: number;
}

export interface Score {
  /** The score is from 0 to 100, or null if too little was measured. */
  readonly score: number | null;
  readonly band: Band;
  /** The share of the weights for which there are data. */
  readonly coverage: number;
  /** Largest first. Their points add up to 100 less the score, except for rounding. */
  readonly lost: readonly Loss[];
}

export interface ClusterHealth extends Score {
  readonly name: string;
  /** Since when it is on the list of risky clusters; 0 if it is not. */
  readonly riskySinceMs: number;
  /** What is being done without an operator, such as `the agent of c1 is restarting orders-server-1`. */
  readonly recovery: readonly string[];
  /** The `weakness` of each check that has one. */
  readonly weaknesses: readonly string[];
  /** The figures of the last round. */
  readonly now: Figures;
}

export interface NodeHealth extends Score {
  readonly id: string;
  readonly kind: NodeKind;
  readonly now: Figures;
}

export interface HostHealth extends Score {
  readonly name: string;
  readonly now: Figures;
}

/** Both lists have the lowest score first and unknown ones last. Each entry has only its three largest losses. */
export interface HealthOverview {
  /** The time of the last round; 0 before the first. */
  readonly atMs: number;
  readonly intervalMs: number;
  readonly clusters: readonly ClusterHealth[];
  readonly hosts: readonly HostHealth[];
}

export interface ExamItem {
  /** What should hold, such as `The last backup is younger than a day`. */
  readonly title: string;
  readonly isPassed: boolean;
  readonly detail: string;
  /** What is wrong, if one fault could now cost the data or the service. */
  readonly weakness?: string;
}

export interface ClusterHealthDetail extends ClusterHealth {
  readonly nodes: readonly NodeHealth[];
  readonly groups: readonly { readonly id: number; readonly now: Figures }[];
  readonly exam: readonly ExamItem[];
}

export interface HealthReader {
  /** Undefined before the first evaluation of the cluster. */
  ofCluster(name: string): ClusterHealthDetail | undefined;
}
