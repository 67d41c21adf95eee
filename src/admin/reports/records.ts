/**
 * What cache-admin stores about a resource report. The report itself is the file `reports/<id>.json`.
 */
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

export const REPORTS = new Table<ReportRecord>('reports');
