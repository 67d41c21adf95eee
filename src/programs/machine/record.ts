/**
 * The record of a machine: `machine.json` in its directory. The daemons have their own, in the folder `nodes`.
 */
import { join } from 'node:path';
import type { Files } from '../../base';
import type { ConfigSeat } from '../../operations/machines/layout';
import { readState, writeState } from '../../platform/agent';
import type { Keys } from './credentials';
import type { StartLines } from './lines';
import type { Renaming } from './renaming';

export interface MachineRecord {
  readonly host: string;
  /** The machines that have founded the config servers. */
  readonly peers: readonly string[];
  readonly port: number;
  readonly keys: Keys;
  /** '' until the cluster has formed. */
  readonly cluster: string;
  /** The config servers, as they were last seen. */
  readonly configs: readonly ConfigSeat[];
  /** Version 0.3.0 has none of the other fields. These three are as they were last seen too. */
  readonly hosts?: readonly string[];
  readonly shape?: Readonly<Record<'groups' | 'replicas', number>>;
  readonly startLines?: StartLines;
  /** Whether the cluster has listed the machine with this directory. */
  readonly isListed?: boolean;
  /** See credentials.ts. */
  readonly crossCertificates?: readonly string[];
  /** See recovery.ts. */
  readonly generation?: number;
  readonly isRecovering?: boolean;
  /** The machines without which this one has last had a majority, and the generations that were given up. See split.ts. */
  readonly outlived?: readonly string[];
  readonly overruled?: readonly number[];
  /** The last change of its name. */
  readonly renaming?: Renaming;
}

const FILE = 'machine.json';

/** Returns null for a new machine. @throws CacheError FILE_FAILED */
export function readRecord(files: Files, directory: string): MachineRecord | null {
  return readState<MachineRecord>(files, join(directory, FILE));
}

export function writeRecord(files: Files, directory: string, record: MachineRecord): void {
  writeState(files, join(directory, FILE), record);
}
