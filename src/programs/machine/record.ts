/**
 * The record of a machine: `machine.json` in its directory. The daemons have their own, in the folder `nodes`.
 */
import { join } from 'node:path';
import type { Files } from '../../base';
import { readState, writeState } from '../../platform/agent';
import type { ConfigSeat } from './cards';
import type { Keys } from './credentials';

export interface MachineRecord {
  readonly host: string;
  readonly peers: readonly string[];
  readonly port: number;
  readonly keys: Keys;
  /** '' until the cluster has formed. */
  readonly cluster: string;
  /** The config servers, as they were last seen. */
  readonly configs: readonly ConfigSeat[];
}

const FILE = 'machine.json';

/** Returns null for a new machine. @throws CacheError FILE_FAILED */
export function readRecord(files: Files, directory: string): MachineRecord | null {
  return readState<MachineRecord>(files, join(directory, FILE));
}

export function writeRecord(files: Files, directory: string, record: MachineRecord): void {
  writeState(files, join(directory, FILE), record);
}
