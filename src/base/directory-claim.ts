/**
 * Lets only one process at a time use a directory. A claim is an empty file
 * whose name identifies the process: `slotcache.lock.<pid>.<start>`.
 *
 * A process first creates its own claim and then searches for others. Thus of two processes at least one sees
 * the other, and they can never both succeed. A claim is never taken over. Any process that finds the claim of a
 * dead process removes it. This is safe at any time, because no later process can have the same name: on Linux,
 * `start` identifies the boot of the machine and the time when the process started. Therefore neither a reused
 * process id nor a power failure leaves a directory locked. On other systems, only the process id is compared.
 *
 * If several processes start at the same time, the first in the order of names waits until the others
 * have given up, so that one succeeds.
 *
 * A process cannot see those of another container or machine. So the owner also holds its claim with flock(2), which the kernel
 * gives up when the owner ends, and a claim that is held is never dead. Node has no such call, so this needs an addon, and Linux.
 */
import { closeSync, openSync, readdirSync, readFileSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { openAddon } from './system/addon';

/** The information about the machine's processes that a claim needs. */
export interface Processes {
  readonly ownId: number;
  isAlive(id: number): boolean;
}

const PREFIX = 'slotcache.lock.';
const CLAIM = /^slotcache\.lock\.([1-9]\d*)\.([0-9a-f-]+)$/;

/** How long the first of several processes waits before it checks again; the others only have to list the directory. */
const WAIT_MS = 10;
const WAITS_MAX = 50;

/** The numbers of Linux for flock(2). */
const LOCK_SHARED = 1;
const LOCK_EXCLUSIVE = 2;
const LOCK_WITHOUT_WAIT = 4;
const WOULD_BLOCK = -11;

interface LockAddon {
  /** Returns 0, or a negative errno. */
  flock(descriptor: number, operation: number): number;
}

/** Null where it does not run. */
let addon: LockAddon | null | undefined;

/**
 * Claims a directory until the returned function is called or this process ends.
 * @throws Error if another live process, or this one, has already claimed it; or the system's error
 */
export function claimDirectory(directory: string, processes: Processes): () => void {
  const name = `${PREFIX}${processes.ownId}.${startOf(processes.ownId)}`;
  const path = join(directory, name);
  let descriptor: number;
  try {
    descriptor = openSync(path, 'wx', 0o600);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    throw usedBy(name, ' (this one)');
  }
  const release = releaseOf(path, descriptor);
  try {
    // This waits at most for a rival's look at the claim.
    flock(descriptor, LOCK_EXCLUSIVE);
    for (let waits = 0; ; waits++) {
      const rivals = rivalsOf(name, directory, processes);
      if (rivals.length === 0) return release;
      if (rivals[0] < name || waits === WAITS_MAX) throw usedBy(rivals[0]);
      sleep(WAIT_MS);
    }
  } catch (error) {
    release();
    throw error;
  }
}

function usedBy(claim: string, remark = ''): Error {
  const id = CLAIM.exec(claim)?.[1];
  return new Error('process ' + `${id}${remark} uses it: '${claim}'`);
}

/** Returns a function whose first call removes the claim; later calls do nothing. */
function releaseOf(path: string, descriptor: number): () => void {
  let isReleased = false;
  return () => {
    if (isReleased) return;
    isReleased = true;
    closeSync(descriptor);
    removeClaim(path);
  };
}

/** The claims of other live processes, in the order of names. Removes the claims of dead ones. */
function rivalsOf(own: string, directory: string, processes: Processes): string[] {
  const rivals: string[] = [];
  for (const name of readdirSync(directory).sort()) {
    const claim = CLAIM.exec(name);
    if (claim === null || name === own) continue;
    const path = join(directory, name);
    if (isAlive(Number(claim[1]), claim[2], processes) || isHeld(path)) rivals.push(name);
    else removeClaim(path);
  }
  return rivals;
}

function isHeld(path: string): boolean {
  let descriptor: number;
  try {
    descriptor = openSync(path, 'r');
  } catch {
    return false;
  }
  const result = flock(descriptor, LOCK_SHARED | LOCK_WITHOUT_WAIT);
  closeSync(descriptor);
  return result === WOULD_BLOCK;
}

/** Without the addon, or on a file system without locks, the names of the claims decide alone. */
function flock(descriptor: number, operation: number): number {
  try {
    if (addon === undefined) addon = openAddon<LockAddon>('lock');
  } catch {
    addon = null;
  }
  return addon?.flock(descriptor, operation) ?? 0;
}

function isAlive(id: number, start: string, processes: Processes): boolean {
  if (!processes.isAlive(id)) return false;
  const found = startOf(id);
  if (found === DEAD) return false;
  // If either start is unknown, the process may be the one that made the claim.
  return found === start || found === UNKNOWN_START || start === UNKNOWN_START;
}

/**
 * Identifies a process among all that ever had the same process id: the boot id of the machine, and the clock ticks
 * from the boot to the start of the process. A dead process that its parent has not collected yet counts as dead.
 */
function startOf(id: number): string {
  try {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
    const status = readFileSync(`/proc/${id}/stat`, 'latin1');
    // The second field is the program's name in brackets and may contain any character; the state is the third field.
    const fields = status.slice(status.lastIndexOf(')') + 2).split(' ');
    return DEAD_STATES.includes(fields[0]) ? DEAD : `${boot}-${fields[START_FIELD - 3]}`;
  } catch {
    return UNKNOWN_START;
  }
}

const UNKNOWN_START = '0';
const DEAD = 'dead';
/** Fields of /proc/<pid>/stat count from 1 (proc(5)). */
const START_FIELD = 22;
const DEAD_STATES: readonly string[] = ['Z', 'X'];

/** Blocks this thread. Acceptable because it happens only at start, when the process has nothing else to do. */
function sleep(durationMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs);
}

function removeClaim(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
