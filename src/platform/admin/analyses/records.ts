/**
 * What cache-admin stores about an analysis. A record has no key names, so a viewer may see it.
 */
import type { Analysis, Totals } from '../../analysis';
import { Table } from '../store';

export interface AnalysisRecord {
  readonly id: string;
  readonly cluster: string;
  readonly business: string;
  readonly state: 'queued' | 'running' | 'done' | 'failed' | 'cancelled';
  /** The groups that it reads. */
  readonly groups: readonly number[];
  /** It is limited to some groups, or to a prefix. */
  readonly isPartial: boolean;
  readonly progress: { readonly groupsDone: number; readonly bytesRead: number };
  /** Why it has failed; otherwise ''. */
  readonly error: string;
  readonly createdBy: string;
  readonly createdAtMs: number;
  /** These two are 0 until then. */
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  /** Null unless it is done. */
  readonly totals: Totals | null;
}

export interface AnalysisDescription extends AnalysisRecord {
  /** Null unless it is done. */
  readonly result: Analysis | null;
}

export interface SlotSizes {
  /** The id of the analysis. */
  readonly analysis: string;
  readonly atMs: number;
  readonly keys: readonly number[];
  readonly bytes: readonly number[];
}

export const ANALYSES = new Table<AnalysisRecord>('analyses');
