/**
 * Lets only one process at a time use a directory. Node has no flock(2), so a claim is an empty file
 * whose name identifies the process: `slotcache.lock.<pid>.<start>`.
 *
 * A process first creates its own claim and then searches for others. Thus of two processes at least one sees
 * the other, and they can never both succeed. A claim is never taken over. Any process that finds the claim of a
 * dead process removes it. This is safe at any time, because no later process can have the same name: on Linux,
 * `start` identifies the boot of the machine and the time when the process started. Therefore neither a reused
 * process id nor a power failure leaves a directory locked. On other systems, only the process id is compared.
 *
 * If several processes start at the same time, the first in the order of names waits until the others
 * have given up, so that one succeeds. A process cannot see the processes of another machine or
 * container, and treats their claims as dead.
 */
import { closeSync, openSync, readdirSync, readFileSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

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

/**
 * Claims a directory until the returned function is called or this process ends.
 * @throws Error if another live process, or this one, has already claimed it; or the system's error
 */
export function claimDirectory(directory: string, processes: Processes): () => void {
  const name = `${PREFIX}${processes.ownId}.${startOf(processes.ownId)}`;
  const path = join(directory, name);
  try {
    closeSync(openSync(path, 'wx', 0o600));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    throw usedBy(name, ' (this one)');
  }
  try {
    for (let waits = 0; ; waits++) {
      const rivals = rivalsOf(name, directory, processes);
      if (rivals.length === 0) return releaseOf(path);
      if (rivals[0] < name || waits === WAITS_MAX) throw usedBy(rivals[0]);
      sleep(WAIT_MS);
    }
  } catch (error) {
    removeClaim(path);
    throw error;
  }
}

function usedBy(claim: string, remark = ''): Error {
  const id = CLAIM.exec(claim)?.[1];
  return new Error('process ' + `${id}${remark} uses it: '${claim}'`);
}

/** Returns a function whose first call removes the claim; later calls do nothing. */
function releaseOf(path: string): () => void {
  let isHeld = true;
  return () => {
    if (isHeld) removeClaim(path);
    isHeld = false;
  };
}

/** The claims of other live processes, in the order of names. Removes the claims of dead ones. */
function rivalsOf(own: string, directory: string, processes: Processes): string[] {
  const rivals: string[] = [];
  for (const name of readdirSync(directory).sort()) {
    const claim = CLAIM.exec(name);
    if (claim === null || name === own) continue;
    if (isAlive(Number(claim[1]), claim[2], processes)) rivals.push(name);
    else removeClaim(join(directory, name));
  }
  return rivals;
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
