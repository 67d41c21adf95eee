/**
 * Finds and prepares the folder of a local server: `slotcache-UID/LABEL-HASH`, below a parent.
 *
 * A volume or a home can get another owner, so data may be in the folder of a former user id. They count as ours, unless the parent
 * is open to all, as /tmp is. There, anybody could have prepared a folder for us.
 */
import { createHash } from 'node:crypto';
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { CacheError } from '../base';

const SOCKET_PATH_BYTES_MAX = 103;
const STICKY = 0o1000;
const WRITABLE_BY_ALL = 0o002;

export class LocalFolder {
  readonly path: string;
  /** A socket has only a short path, so that of a deep folder leads through a link in the temporary folder. */
  readonly socket: string;

  /**
   * @param name that of a cache, or null for the server of `openRedis`
   * @param keepsData whether it must outlast a restart of the machine
   * @throws CacheError FILE_FAILED
   */
  constructor(project: string, name: string | null, keepsData: boolean) {
    const label = name ?? `redis-${project.replaceAll(/\W/g, '_')}`;
    // No cache has an empty name.
    const leaf = `${label.slice(0, 16)}-${digestOf(`${name ?? ''} ${project}`)}`;
    const own = rootOf(keepsData);
    this.path = join(keepsData ? rootWith(leaf, own) : own, leaf);
    const isShort = Buffer.byteLength(join(this.path, 'socket')) <= SOCKET_PATH_BYTES_MAX;
    this.socket = join(isShort ? this.path : join(rootIn(temporaryFolder()), digestOf(this.path)), 'socket');
  }

  /** Must be called before each connection, because a cleaner may have removed the folder. @throws CacheError FILE_FAILED */
  make(): void {
    const link = dirname(this.socket);
    makeRoot(dirname(this.path), () => {
      mkdirSync(this.path, { recursive: true });
      accessSync(this.path, constants.W_OK);
    });
    if (link === this.path) return;
    makeRoot(dirname(link), () => {
      try {
        symlinkSync(this.path, link);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      }
    });
  }
}

/** The folder that has those of all local servers of this user, either with data or without. */
export function rootOf(keepsData: boolean): string {
  return rootIn(process.env['SLOTCACHE_DIR'] || (keepsData ? stateFolder() : temporaryFolder()));
}

function rootIn(parent: string): string {
  return resolve(parent, `slotcache-${process.geteuid!()}`);
}

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Returns the root that has this folder. An empty server must not start beside data that it cannot see. */
function rootWith(leaf: string, own: string): string {
  const parent = dirname(own);
  if (existsSync(join(own, leaf)) || !mayUse(parent, constants.R_OK | constants.X_OK)) return own;
  const roots = readdirSync(parent, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && /^slotcache-\d+$/.test(entry.name))
    .map(({ name }) => join(parent, name))
    .filter((root) => !isShared(parent) || isOurs(root));
  const found = roots.filter((root) => existsSync(join(root, leaf)));
  const closed = existsSync(own) ? undefined : roots.find((root) => !mayUse(root, constants.X_OK));
  if (found.length > 1)
    throw unusable(parent, `${found.join(' and ')} both have data of this project; remove all but one`);
  if (found.length > 0 || closed === undefined) return found.at(0) ?? own;
  const remedy = `Give them to this user with chown -R. If they are another user's, create the folder ${basename(own)} beside them`;
  throw new CacheError(
    'FILE_FAILED',
    `${closed} may have the data of this project, but only user ${lstatSync(closed).uid} can enter it. ${remedy}`,
  );
}

/** Kubernetes opens all folders of a volume to the group of its pod at each start, so the modes are closed again. */
function makeRoot(root: string, fill: () => void): void {
  try {
    mkdirSync(root, { recursive: true, mode: 0o700 });
    const status = lstatSync(root);
    const isExposed = !isOurs(root) || (status.mode & WRITABLE_BY_ALL) !== 0;
    if (!status.isDirectory() || (isExposed && isShared(dirname(root))))
      throw new Error('it is not a folder that only this user can change');
    if (isOurs(root) && (status.mode & 0o077) !== 0) chmodSync(root, 0o700);
    fill();
  } catch (cause) {
    throw unusable(root, (cause as Error).message, cause);
  }
}

function unusable(folder: string, reason: string, cause?: unknown): CacheError {
  return new CacheError('FILE_FAILED', `cannot use ${folder}: ${reason}. Set SLOTCACHE_DIR to a folder of your own`, {
    cause,
  });
}

function isOurs(path: string): boolean {
  return lstatSync(path).uid === process.geteuid!();
}

function isShared(folder: string): boolean {
  return (statSync(folder).mode & STICKY) !== 0;
}

function mayUse(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}

/** XDG_STATE_HOME often differs between a service and a shell, which would then have different data. */
function stateFolder(): string {
  try {
    return join(homedir(), '.local/state');
  } catch (cause) {
    throw new CacheError('FILE_FAILED', 'this user has no home. Set SLOTCACHE_DIR to a folder for the data', { cause });
  }
}

/** TMPDIR is ignored for the same reason. A container with a read-only root still has /dev/shm. */
function temporaryFolder(): string {
  return mayUse('/tmp', constants.W_OK) || !existsSync('/dev/shm') ? '/tmp' : '/dev/shm';
}
