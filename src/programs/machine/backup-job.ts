/**
 * Runs backup-taker.ts in a process of its own, because a network disk can hang, and the supervisor must not hang with it.
 * After an upgrade of the package, a running supervisor starts the newer program, so fields may only be added.
 */
import { fork } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MINUTE_MS } from '../../base';

export interface BackupJob {
  /** The directory of the machine, whose login has the destination. */
  readonly dir: string;
  readonly cluster: string;
  /** If not, the job only tries the destination. */
  readonly takes: boolean;
  readonly keepMs: number | null;
  readonly everyMs: number | null;
  readonly countMin: number;
}

/** The newest backup of the cluster; '' and 0 if there is none. */
export interface BackupOutcome {
  readonly name: string;
  readonly lastMs: number;
  /** The backup before the last sharp drop, and a sentence about it. */
  readonly drop?: { readonly name: string; readonly text: string };
}

/** `mustWait` says that the cluster was changing, as in a move or a restore. The error of `runBackupJob` has it too. */
export type BackupMessage =
  BackupOutcome | { readonly failure: string; readonly mustWait: boolean } | { readonly progress: string };

/** The sync of a large file may take minutes. */
const SILENT_MINUTES_MAX = { taking: 10, trying: 2 };

export function runBackupJob(job: BackupJob): Promise<BackupOutcome> {
  const program = join(dirname(realpathSync(process.argv[1])), 'cluster', 'backup-taker.js');
  const child = fork(program, [JSON.stringify(job)], { execArgv: [], stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
  const minutes = SILENT_MINUTES_MAX[job.takes ? 'taking' : 'trying'];
  let silence: NodeJS.Timeout;
  return new Promise<BackupOutcome>((resolve, reject) => {
    silence = setTimeout(() => reject(new Error(`nothing has advanced for ${minutes} minutes`)), minutes * MINUTE_MS);
    child.on('error', reject);
    child.on('exit', (code, signal) => reject(new Error(`its process has ended with ${signal ?? code}`)));
    child.on('message', (message: BackupMessage) => {
      if ('failure' in message) reject(Object.assign(new Error(message.failure), { mustWait: message.mustWait }));
      else if ('lastMs' in message) resolve(message);
      else silence.refresh();
    });
  }).finally(() => {
    clearTimeout(silence);
    child.kill('SIGKILL');
  });
}
