import { Table } from '../store';

export interface FailoverSummary {
  readonly group: number;
  readonly epoch: number;
  readonly kind: string;
  readonly outcome: string;
  readonly formerMaster: string;
  readonly newMaster: string;
  readonly detectedAfterMs: number;
  readonly phases: readonly { readonly phase: string; readonly ms: number }[];
  readonly endedAtMs: number;
}

/** What the prober has seen. */
export interface ProbeReport {
  /** `gapMs`: the longest time between two acknowledged writes of one client. `lostWrites`: null if unreadable. */
  readonly groups: readonly { group: number; gapMs: number; writes: number; lostWrites: number | null }[];
  /** Errors are counted by the first word of the error reply, or TIMEOUT, CLOSED, CONNECT_FAILED. */
  readonly errors: Readonly<Record<string, number>>;
}

/** Durations count from the beginning of the fault. Null: it did not happen, or does not apply. */
export interface DrillReport extends ProbeReport {
  readonly hasTakenEffect: boolean;
  /** Whether service came back while the fault lasted. */
  readonly hasRecovered: boolean;
  /** The longest gap, or the time to a new config leader if that is longer. */
  readonly recoveryMs: number;
  /** The part of `recoveryMs` in which the admin's own event loop was late. Older reports lack it. */
  readonly adminLateMs?: number;
  readonly newLeaderAfterMs: number | null;
  readonly faultEndedAfterMs: number;
  readonly wholeAfterMs: number | null;
  /** Keys of the prober may be among them, and then count as lost writes. */
  readonly evictedKeys: number;
  readonly failovers: readonly FailoverSummary[];
}

export type Verdict = 'passed' | 'failed' | 'inconclusive' | 'aborted' | 'interrupted';

export interface BlastRadius {
  readonly cluster: string;
  readonly kind: string;
  readonly targetMs: number;
  readonly nodes: readonly string[];
  /** The hosts whose agents get a fault. In a partition these are the hosts of both sides. */
  readonly hosts: readonly string[];
  readonly warnings: readonly string[];
}

export interface DrillRecord extends BlastRadius {
  readonly id: string;
  readonly business: string;
  readonly by: string;
  readonly seconds: number;
  readonly startedAtMs: number;
  /** 0 while it runs. */
  readonly endedAtMs: number;
  readonly verdict: Verdict | 'running';
  /** Why it has not passed. */
  readonly reason: string;
  readonly report: DrillReport | null;
}

/** A drill in a list. */
export interface DrillSummary extends Pick<
  DrillRecord,
  'id' | 'cluster' | 'kind' | 'verdict' | 'targetMs' | 'startedAtMs'
> {
  readonly recoveryMs: number | null;
}

export const DRILLS = new Table<DrillRecord>('drills');
