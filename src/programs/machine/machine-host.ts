/**
 * What a `Machine` needs from outside, and what its parts use of it.
 */
import type { World } from '../../base';
import type { Caller, ChangeRequest, ConfigClient } from '../../operations';
import type { NodeTls } from '../../platform/agent';
import type { MachineLogin } from '../ctl/machine-login';
import type { BackupJob, BackupOutcome } from './backup-job';
import type { Card, Cards } from './cards';
import type { Daemons } from './daemons';
import type { Supervision } from './processes';
import type { MachineRecord } from './record';
import type { Site } from './site';
import type { Troubles } from './troubles';

export type Connection = Pick<Caller, 'close' | 'control'>;

/** What a machine needs besides its `World`. */
export interface Surroundings {
  readonly cards: Pick<Cards, keyof Cards>;
  readonly processes: Supervision;
  /** Creates the directory, and makes it the working directory. */
  enter(): void;
  /** Reads the secret file. @throws CacheError BAD_SETTING */
  readKey(): string;
  readMemory(): { totalBytes: number; availableBytes: number };
  connect(login: MachineLogin, tls: NodeTls): Connection;
  readonly runBackupJob: (job: BackupJob) => Promise<BackupOutcome>;
  /** Is called when applications can connect, and after a change of the secret. */
  printUrl(url: string): void;
}

/** A machine that has been admitted. */
export interface MachineHost {
  readonly world: World;
  readonly site: Site;
  readonly surroundings: Surroundings;
  readonly daemons: Daemons;
  readonly troubles: Troubles;
  readonly record: MachineRecord;
  readonly card: Card;
  readonly knownHosts: string[];
  readonly control: ConfigClient;
  /** Writes the record to the disk, if it changes. */
  store(changes: Partial<MachineRecord>): void;
  /** Brings the daemons and the login of cachectl in line with the record. */
  applyRecord(): void;
  change(request: ChangeRequest): Promise<void>;
  /** Lets the next round come soon. */
  noteBusy(): void;
}
