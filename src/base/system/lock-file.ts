/**
 * Locks that the kernel gives up when their process ends, however it ends. So no lock is ever stale, and it also holds
 * against processes of other containers.
 *
 * Node has no flock(2), and no package has it for both glibc and musl. Windows, macOS and the BSDs lock a file
 * while they open it. On Linux, an addon makes the call.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, constants, fstatSync, openSync, readdirSync, rmSync } from 'node:fs';
import { constants as osConstants } from 'node:os';
import { join } from 'node:path';
import { getSystemErrorName } from 'node:util';
import { openAddon } from './addon';
import { bootId, systemFile } from './cgroup';
import { packagePath } from './package-path';

interface LockAddon {
  /** Returns 0, or a negative errno. */
  flock(file: number, operation: number): number;
}

const IS_LINUX = process.platform === 'linux';
/** O_EXLOCK, whose number Node does not export. */
const EXCLUSIVE = process.platform === 'win32' ? 0x10000000 : 0x20 | constants.O_NONBLOCK;
/** LOCK_EX | LOCK_NB. */
const FLOCK_AT_ONCE = 6;

/** Returns the function that unlocks the directory. @throws Error if it is locked, also by this process */
export function lockDirectory(directory: string): () => void {
  const unlock = isUsedByFormerVersion(directory) ? null : tryLock(join(directory, 'slotcache.lock'));
  if (unlock === null) throw new Error('another process uses it');
  return unlock;
}

/** Creates the file, and returns a function that deletes and unlocks it. Returns null if it is locked. */
export function tryLock(path: string): (() => void) | null {
  const file = openLocked(path);
  if (file === null) return null;
  // The former owner may have deleted the file just before it was locked here.
  if (fstatSync(file).nlink === 0) {
    closeSync(file);
    return tryLock(path);
  }
  let isHeld = true;
  return () => {
    if (!isHeld) return;
    isHeld = false;
    // Windows cannot delete a file that is locked.
    if (process.platform !== 'win32') rmSync(path, { force: true });
    closeSync(file);
  };
}

function openLocked(path: string): number | null {
  let file: number | undefined;
  try {
    file = openSync(path, constants.O_RDWR | constants.O_CREAT | (IS_LINUX ? 0 : EXCLUSIVE), 0o600);
    if (IS_LINUX) flock(file);
    return file;
  } catch (error) {
    if (file !== undefined) closeSync(file);
    if (['EAGAIN', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}

function flock(file: number): void {
  let errno: number;
  try {
    errno = openAddon<LockAddon>('lock', packagePath('native')).flock(file, FLOCK_AT_ONCE);
  } catch {
    // A program with slotcache in its bundle has no addon. The lock of flock(1) stays with the file that it inherits.
    const { status } = spawnSync('flock', ['-n', '0'], { stdio: [file, 'ignore', 'ignore'] });
    if (status === null) throw new Error("that needs slotcache's addon, which a bundle lacks, or the program flock");
    errno = status === 0 ? 0 : -osConstants.errno.EAGAIN;
  }
  if (errno < 0)
    throw Object.assign(new Error(`flock: ${getSystemErrorName(errno)}`), { code: getSystemErrorName(errno) });
}

/**
 * A process of 0.5.0 may still run when the programs are upgraded. Its lock is a file that is named after its id and its
 * start, which is the field 22 of /proc/<id>/stat.
 */
function isUsedByFormerVersion(directory: string): boolean {
  for (const name of readdirSync(directory)) {
    const [, id, boot, start] = /^slotcache\.lock\.(\d+)\.([0-9a-f-]+)-(\d+)$/.exec(name) ?? [];
    if (id === undefined) continue;
    const [state, ...fields] = systemFile(`/proc/${id}/stat`)
      .replace(/^.*\) /s, '')
      .split(' ');
    if (state !== 'Z' && fields[18] === start && bootId() === boot) return true;
    rmSync(join(directory, name), { force: true });
  }
  return false;
}
