/**
 * What cache-admin stores about a backup.
 *
 * A backup is a folder with an RDB file for each group and a manifest (storage.ts). Steps of tasks make and restore it.
 * keeper.ts makes backups and expiry.ts deletes them as schedule.ts says, and transfers.ts exports and imports them.
 */
import type { Layout } from '../../../operations';
import type { ClusterSpec } from '../clusters/records';
import { Table } from '../store';

export interface WholeDatabase {
  readonly database: number;
  readonly group: number;
  readonly bytes: number;
}

export interface Backup extends Layout {
  /** A backup has the id of the task that made it. An imported one gets a new id. */
  readonly id: string;
  /** Its `databases` are the modes that the cluster had, however they were set. */
  readonly spec: ClusterSpec;
  readonly createdAtMs: number;
  /** It is missing if a person asked for the backup. Only scheduled backups expire. `before-restore` has what a restore then replaced. */
  readonly origin?: 'schedule' | 'import' | 'before-restore';
  /** When its cluster was created, which tells clusters of the same name apart. */
  readonly clusterCreatedAtMs?: number;
  /** Whether it is in `backup-destination`, and not in the admin's directory. */
  readonly isRemote?: boolean;
  /** Whether the admin knows it only from its manifest. Another admin may have made it. */
  readonly isFound?: boolean;
  /** What the last check of its files has found wrong. */
  readonly fault?: 'missing' | 'damaged' | undefined;
  /** Older backups lack this field and the next. */
  readonly wholeDatabases?: readonly WholeDatabase[];
  /** The settings that clients had set for all data nodes. */
  readonly commonSettings?: Readonly<Record<string, string>>;
  /** The settings of the control plane. */
  readonly controlSettings?: Readonly<Record<string, number>>;
  /** Its place among the backups of its cluster, and about how many keys it has. Older backups lack both. */
  readonly sequence?: number;
  readonly keys?: number;
  /** The memory that the data took. */
  readonly usedBytes: number;
  readonly files: readonly { readonly name: string; readonly bytes: number; readonly sha256: string }[];
}

export const BACKUPS = new Table<Backup>('backups');
