/**
 * The program for one BackupJob. Its supervisor kills it when it has told its outcome.
 */
import { realWorld } from '../../base';
import { addressOf } from '../../net';
import { backUp } from '../../operations/backup/back-up';
import { destinationOf } from '../../operations/backup/destinations/settings';
import { dumpOf, Dumps, lastDropOf } from '../../operations/backup/dumps';
import { retentionOf } from '../../operations/backup/retention';
import { Caller } from '../../operations/control/caller';
import { callerOptions, tlsOf } from '../ctl/login';
import { findMachineLogin } from '../ctl/machine-login';
import { progressOf } from '../ctl/verb';
import type { BackupJob, BackupMessage } from './backup-job';

const PATIENCE_MS = 30_000;

const tell = (message: BackupMessage): void => void process.send!(message, () => undefined);

async function work({ cluster, countMin, dir, everyMs, keepMs, takes }: BackupJob): Promise<BackupMessage> {
  const login = findMachineLogin(dir)!;
  const world = realWorld();
  const report = progressOf({ say: (progress) => tell({ progress }) });
  const context = { world, report, signal: new AbortController().signal, patienceMs: PATIENCE_MS };
  const dumps = new Dumps(destinationOf({ settings: login.backups!, world }), context);
  const open = async () => {
    const { control } = new Caller(callerOptions(login, PATIENCE_MS));
    const loginAt = (member: string) => ({ ...addressOf(member), password: login.password, tls: tlsOf(login) });
    const sources = await backUp({ ...context, control, loginAt, prefersReplicas: true });
    return { pieces: dumpOf(sources, report), keys: sources.keys };
  };
  const { host } = login.application;
  if (!takes) await dumps.probe(host);
  const history = await (takes
    ? dumps.add(cluster, host, open, retentionOf(everyMs, keepMs, countMin))
    : dumps.history(cluster));
  const { atMs: lastMs = 0, name = '' } = history.at(0) ?? {};
  const drop = lastDropOf(history);
  return { name, lastMs, ...(drop && { drop: { name: drop.before.name, text: drop.text } }) };
}

process.on('disconnect', () => process.exit(1));
work(JSON.parse(process.argv[2]) as BackupJob).then(tell, ({ code, message }: Error & { code?: string }) =>
  tell({ failure: message, mustWait: code === 'conflict' || code === 'UNKNOWN_OUTCOME' }),
);
