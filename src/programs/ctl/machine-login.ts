/**
 * The login that `slotcache node` leaves in its directory, so that cachectl on that machine needs no address or password.
 *
 * Only the owner of the directory and root can read it. The password of the data nodes is in a file of its own too, for
 * programs such as redis-cli.
 */
import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  type Stats,
} from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import {
  isPlainObject,
  readJson,
  replaceFile,
  systemReason,
  TRUE_OR_MISSING,
  type Files,
  type Parsed,
} from '../../base';
import { addressText } from '../../net';
import { EXIT, Failure } from './failure';
import type { ConfigLogin } from './login';

const ACCESS = { host: v.string(), port: v.number(), password: v.string() };

export type MachineLogin = Parsed<typeof LOGIN>;
const LOGIN = v.object({
  servers: v.array(v.object({ host: v.string(), port: v.number() })),
  password: v.string(),
  /** The file of the authorities, relative to the directory. */
  authorities: v.string(),
  /** The proxy of this machine, with the password of its admin user, and as applications see it. */
  proxy: v.object({ ...ACCESS, path: v.exactOptional(v.string()) }),
  /** `port` equals `tlsPort` if there is no plain one. */
  application: v.object({ ...ACCESS, tlsPort: v.exactOptional(v.number()) }),
  /** All machines, and what opens their cards. Version 0.3.0 lacks it. */
  machines: v.exactOptional(
    v.object({ hosts: v.array(v.string()), cardPort: v.number(), firstGroupPort: v.number(), token: v.string() }),
  ),
  backups: v.exactOptional(v.custom<Required<ConfigLogin>['backups']>(isPlainObject)),
  schedule: v.exactOptional(v.object({ 'backup-every': v.string(), 'backup-keep': v.string() })),
  /** What the machine knows while the config servers do not answer. */
  outage: v.exactOptional(v.string()),
  /** Whether they answer, but have another cluster or none. Then there is an `outage` too. */
  isClusterLost: TRUE_OR_MISSING,
  /** The problem and its remedy while the cluster is split. */
  split: v.exactOptional(v.string()),
  isRecovering: TRUE_OR_MISSING,
});

const FILE = 'cachectl.json';
/** A file with this name asks the machine to recover the cluster. */
export const RECOVERY_REQUEST = 'recover';
/** A file with this name asks the machine to end a split in favour of its own side. */
export const KEEP_REQUEST = 'keep';
/** With this header, a request for a card is a command for the proxy of that machine instead. */
export const RELAY_HEADER = 'proxy-command';
export const USUAL_DIRECTORY = '/var/lib/slotcache';
export const SERVICE_SETTINGS = '/etc/slotcache/node.conf';

export function writeMachineLogin(files: Files, directory: string, login: MachineLogin): void {
  replaceFile(files, join(directory, 'password'), `${login.password}\n`);
  replaceFile(files, join(directory, FILE), `${JSON.stringify(login, null, 2)}\n`);
}

/**
 * Returns null if this is no such machine. A running `slotcache node` is found by its working directory.
 * @param given the directory that the user has named
 */
export function findMachineLogin(given: string | undefined): (MachineLogin & ConfigLogin) | null {
  if (given !== undefined) return readLogin(given);
  const running = existsSync('/proc') ? readdirSync('/proc').flatMap(directoryOfProcess).sort() : [];
  // A trial may have all machines of a cluster here.
  const clusters = new Set(running.map((directory) => String(readLogin(directory).servers.map(addressText).sort())));
  if (clusters.size > 1)
    throw new Failure(EXIT.usage, `several clusters run here; give --node-dir, one of: ${running.join(' ')}`);
  if (running.length > 0) return readLogin(running[0]);
  // The settings of the service are seen even by a user who may not look into its directory.
  const isUsual =
    existsSync(join(USUAL_DIRECTORY, FILE)) || (existsSync(SERVICE_SETTINGS) && isClosed(USUAL_DIRECTORY));
  return isUsual ? readLogin(USUAL_DIRECTORY) : null;
}

function isClosed(directory: string): boolean {
  try {
    accessSync(directory, constants.X_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function readLogin(directory: string): MachineLogin & ConfigLogin {
  const path = join(directory, FILE);
  try {
    const login = readJson(LOGIN, readFileSync(path, 'utf8'), 'the file');
    return { ...login, directory, tls: true, cacert: join(directory, login.authorities) };
  } catch (error) {
    const reason = systemReason(error);
    const remedy = (error as NodeJS.ErrnoException).code === 'EACCES' ? '; run this as root, or give --servers' : '';
    throw new Failure(EXIT.usage, `the login of this machine, ${path}, cannot be read: ${reason}${remedy}`, {
      cause: error,
    });
  }
}

function directoryOfProcess(pid: string): string[] {
  try {
    // A machine with a secret among its flags has a title, in which blanks separate the words.
    if (!/(slotcache|cachectl)(\.js)?\0node\0|^slotcache node /.test(readFileSync(`/proc/${pid}/cmdline`, 'latin1')))
      return [];
    // A host also sees the processes of its containers, whose addresses mean other servers here.
    if (networkOf(pid) !== networkOf('self')) return [];
    const directory = readlinkSync(`/proc/${pid}/cwd`);
    return isTrusted(statSync(join(directory, FILE))) ? [directory] : [];
  } catch {
    // It is no process, has ended, or belongs to another user.
    return [];
  }
}

/** Null if the kernel has no network namespaces. */
function networkOf(pid: string): number | null {
  return statSync(`/proc/${pid}/ns/net`, { throwIfNoEntry: false })?.ino ?? null;
}

/** Any user can start a process with that name, and must not lead the commands of root to other servers with it. */
function isTrusted({ gid, uid }: Stats): boolean {
  const isOwn = [0, process.getuid?.(), Number(process.env['SUDO_UID'])].includes(uid);
  return isOwn || gid === statSync(SERVICE_SETTINGS, { throwIfNoEntry: false })?.gid;
}
