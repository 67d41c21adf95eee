/**
 * The program for one BackupJob. Its supervisor kills it when it has told its outcome.
 */
import { MINUTE_MS, realWorld } from '../../base';
import { addressOf } from '../../net';
import { backUp } from '../../operations/backup/back-up';
import { destinationOf } from '../../operations/backup/destinations/settings';
import { dumpOf, Dumps } from '../../operations/backup/dumps';
import { Caller } from '../../operations/control/caller';
import { callerOptions, tlsOf } from '../ctl/login';
import { findMachineLogin } from '../ctl/machine-login';
import { progressOf } from '../ctl/verb';
import type { BackupJob, BackupMessage } from './backup-job';

const PATIENCE_MS = 30_000;
/** A backup from a clock that was further ahead must not put off the next ones. */
const AHEAD_MS_MAX = 10 * MINUTE_MS;

const tell = (message: BackupMessage): void => void process.send!(message, () => undefined);

async function work({ cluster, dir, keepMs, takes }: BackupJob): Promise<BackupMessage> {
  const login = findMachineLogin(dir)!;
  const world = realWorld();
  const report = progressOf({ say: (progress) => tell({ progress }) });
  const context = { world, report, signal: new AbortController().signal, patienceMs: PATIENCE_MS };
  const dumps = new Dumps(destinationOf({ settings: login.backups!, world }), context);
  if (takes) {
    const { control } = new Caller(callerOptions(login, PATIENCE_MS));
    const loginAt = (member: string) => ({ ...addressOf(member), password: login.password, tls: tlsOf(login) });
    const sources = await backUp({ ...context, control, loginAt, prefersReplicas: true });
    await dumps.add(cluster, login.application.host, dumpOf(sources, report), keepMs ?? Infinity);
  } else {
    await dumps.probe(login.application.host);
  }
  for await (const { atMs, name } of dumps.list(cluster))
    if (atMs < world.clock.wallMs() + AHEAD_MS_MAX) return { name, lastMs: atMs };
  return { name: '', lastMs: 0 };
}

process.on('disconnect', () => process.exit(1));
work(JSON.parse(process.argv[2]) as BackupJob).then(tell, ({ code, message }: Error & { code?: string }) =>
  tell({ failure: message, mustWait: code === 'conflict' || code === 'UNKNOWN_OUTCOME' }),
);
