import { Table } from '../store';
import type { Labels } from './promql';

/** What one receiver has got of an alert. */
export interface Posting {
  /** When it last accepted the alert; 0 for never. */
  readonly postedAtMs: number;
  readonly isEndPosted: boolean;
}

/** An alert from the moment at which it fires. If its labels fire again later, that is another record. */
export interface AlertRecord extends Posting {
  readonly id: string;
  readonly labels: Labels;
  /** '' for the platform as a whole. */
  readonly business: string;
  readonly summary: string;
  /** When it fired; null if it was not finite. */
  readonly value: number | null;
  readonly firedAtMs: number;
  /** 0 while it fires. */
  readonly resolvedAtMs: number;
  /** It has fired without being silenced or inhibited. Only then is it delivered, and its end too. */
  readonly isAnnounced: boolean;
  /** Why it was not announced when it fired; '' once it is. */
  readonly mutedBy?: string;
  /** The postings by the id of the receiver. The record itself has that of the setting `alert-webhook`. */
  readonly postings?: Readonly<Record<string, Posting>>;
  readonly acknowledged: { readonly by: string; readonly note: string; readonly atMs: number } | null;
}

export interface Silence {
  readonly id: string;
  /** An alert must have all these labels. */
  readonly matchers: Labels;
  /** It matches only alerts of this business; '' for all. */
  readonly business: string;
  readonly reason: string;
  readonly by: string;
  readonly endsAtMs: number;
}

export const ALERTS = new Table<AlertRecord>('alerts');
export const SILENCES = new Table<Silence>('silences');

export function isFiring({ resolvedAtMs }: Pick<AlertRecord, 'resolvedAtMs'>): boolean {
  return resolvedAtMs === 0;
}
