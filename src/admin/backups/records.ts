/**
 * What cache-admin stores about a backup. Its files are in `backups/<id>/`.
 *
 * A backup is one RDB file for each group. Steps of tasks make and restore it: fetch-rdb.ts copies a snapshot from a
 * member of each group, and load-rdb.ts sends the keys through a proxy, so the new cluster may have another number of
 * groups. The record is written after the files and deleted before them.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { DatabaseEntry } from '../../slots';
import type { ClusterSpec } from '../clusters/records';
import type { Platform } from '../platform';
import { Table } from '../store';

export interface WholeDatabase {
  readonly database: number;
  readonly group: number;
  readonly bytes: number;
}

export interface Backup {
  /** A backup has the id of the task that made it. */
  readonly id: string;
  /** Its `databases` are the modes that the cluster had, however they were set. */
  readonly spec: ClusterSpec;
  readonly createdAtMs: number;
  /** The slot rules, without which related keys would be restored to different slots. */
  readonly rules: readonly string[];
  /** What the view said about the databases. Older backups lack this field and the next three. */
  readonly databases?: readonly DatabaseEntry[];
  readonly wholeDatabases?: readonly WholeDatabase[];
  /** Whether one group had all slots, so that clients could use any keys together. */
  readonly hadSoleOwner?: boolean;
  /** The settings that clients had set for all data nodes. */
  readonly commonSettings?: Readonly<Record<string, string>>;
  /** The memory that the data took. */
  readonly usedBytes: number;
  readonly files: readonly { readonly name: string; readonly bytes: number; readonly sha256: string }[];
}

export const BACKUPS = new Table<Backup>('backups');

export function directoryOf({ settings }: Platform, id: string): string {
  return join(settings.dir, 'backups', id);
}

/** The record goes first, so that none ever names a missing file. */
export async function deleteBackup(platform: Platform, id: string): Promise<void> {
  platform.store.commit(BACKUPS.delete(id));
  await rm(directoryOf(platform, id), { recursive: true, force: true });
}

/** The commands that tell a restored cluster, which has these modes, how its databases were used. */
export function useCommandsOf(databases: readonly DatabaseEntry[], modes: ClusterSpec['databases']): string[][] {
  return databases.flatMap(({ database, mayDivide, uses = {} }) => [
    ...Object.entries(uses).map(([use, example]) => ['DATABASES', 'NOTE', String(database), use, example]),
    ...(mayDivide && modes?.[database] !== 'whole' ? [['DATABASES', 'DIVIDE', String(database)]] : []),
  ]);
}
