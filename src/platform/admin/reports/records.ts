/**
 * A resource report, and the short record of it that the state has. Null always means that a figure is not known.
 */
import type { Band, Loss } from '../health/records';
import { Table } from '../store';

/** A report covers the clusters that match all three. '' matches every cluster. */
export interface ReportScope {
  readonly business: string;
  readonly cluster: string;
  /** Matches the clusters that have a node there. */
  readonly host: string;
}

export interface ReportRecord {
  readonly id: string;
  readonly title: string;
  readonly scope: ReportScope;
  /** Only an account that sees all of these sees the report. [''] if it covers the whole platform. */
  readonly businesses: readonly string[];
  readonly period: { readonly days: number; readonly fromMs: number; readonly toMs: number };
  /** '' if the schedule has made it. */
  readonly createdBy: string;
  readonly createdAtMs: number;
  readonly headline: {
    readonly clusters: number;
    /** The memory that is reserved for them on the hosts. */
    readonly chargedBytes: number;
    /** The part of it that idle and oversized clusters could give back. */
    readonly wastedBytes: number;
    /** Broken placement rules and failed exam items. */
    readonly findings: number;
    readonly riskyClusters: number;
    readonly gibHours: number;
    /** Null if no price is set. */
    readonly cost: number | null;
  };
}

/** The capacity of one host, or the sum over several. */
export interface Capacity {
  readonly name: string;
  readonly hosts: number;
  readonly readyHosts: number;
  readonly memoryBytes: number;
  readonly chargedBytes: number;
  readonly usedBytes: number;
  /** The memory that is neither reserved nor used. */
  readonly freeBytes: number;
  /** What new nodes can get: the free memory below 90 %, on hosts that are ready. */
  readonly availableBytes: number;
}

/** The largest new cluster that the planner can place for a business. All numbers are 0 if none fits. */
export interface Room {
  readonly business: string;
  readonly groups: number;
  readonly maxmemory: number;
}

export interface Waste {
  readonly kind: 'idle' | 'oversized' | 'unbalanced';
  readonly detail: string;
  readonly advice: string;
  /** Only an oversized cluster gets a suggestion. */
  readonly suggestedMaxmemory: number | null;
  readonly savedBytes: number;
}

export interface Finding {
  readonly kind: 'rule' | 'exam';
  readonly title: string;
  readonly detail: string;
}

export interface ClusterReport {
  readonly name: string;
  readonly business: string;
  readonly groups: number;
  readonly maxmemory: number;
  readonly chargedBytes: number;
  /** How much of the period has measurements. */
  readonly measuredMs: number;
  readonly requestsMean: number | null;
  readonly requestsPeak: number | null;
  readonly tp999PeakMs: number | null;
  readonly hitShare: number | null;
  /** The hit ratio with 0.5, 1, 2 and 4 times `maxmemory`, while it had this size. Absent without an estimate. */
  readonly hitEstimates?: readonly { readonly factor: number; readonly hitShare: number | null }[];
  readonly connectionsPeak: number | null;
  readonly slowCommands: number | null;
  /** The last values. */
  readonly keys: number | null;
  readonly usedBytes: number | null;
  /** The memory of the fullest group, as a share of `maxmemory`. */
  readonly fill: { readonly p50: number | null; readonly p99: number | null; readonly peak: number | null };
  /** Null unless the memory follows a straight line. */
  readonly growthBytesPerDay: number | null;
  readonly daysUntilFull: number | null;
  readonly alerts: number;
  readonly failovers: number | null;
  readonly score: number | null;
  readonly band: Band;
  /** The first and the lowest score of the period. */
  readonly firstScore: number | null;
  readonly lowestScore: number | null;
  readonly isRisky: boolean;
  readonly largestLoss: Loss | null;
  readonly waste: readonly Waste[];
  readonly findings: readonly Finding[];
  /** The checks for which there are too few data. */
  readonly unchecked: readonly ('idle' | 'oversized' | 'unbalanced' | 'exam')[];
  readonly gibHours: number;
}

export interface Cost {
  readonly business: string;
  readonly clusters: number;
  readonly chargedBytes: number;
  readonly gibHours: number;
  readonly cost: number | null;
}

export interface Report extends ReportRecord {
  readonly capacity: {
    readonly total: Capacity;
    readonly zones: readonly Capacity[];
    readonly businesses: readonly Capacity[];
    readonly hosts: readonly (Capacity & { readonly zone: string; readonly business: string })[];
    readonly room: readonly Room[];
  };
  readonly clusters: readonly ClusterReport[];
  /** The price of one GiB-hour, or 0 if none is set. */
  readonly price: number;
  readonly costs: readonly Cost[];
  /** The names of the ten clusters with the lowest scores below 100, the lowest first. */
  readonly riskiest: readonly string[];
}

export const REPORTS = new Table<ReportRecord>('reports');
