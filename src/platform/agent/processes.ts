/**
 * The processes of this machine: starting, recognizing and signalling them.
 *
 * A pid alone may be reused, so a process is identified by its pid and its start time. On Linux these come from /proc.
 * Other systems ask ps(1), and only when a process is started or adopted.
 */
import { spawn, spawnSync } from 'node:child_process';
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
} from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { MIB } from '../../base';
import type { ExitStatus } from './process-end';

export interface ProcessId {
  readonly pid: number;
  readonly start: string;
}

const HAS_PROC = existsSync('/proc/self/stat');
let bootId: string | undefined;

/** Starts a process in a session of its own, so that it outlives this one. Its output is appended to `logPath`. */
export async function startDetached(
  [program, ...words]: readonly string[],
  directory: string,
  logPath: string,
  exited: (status: ExitStatus) => void,
): Promise<ProcessId> {
  const log = openSync(logPath, 'a', 0o600);
  try {
    const child = spawn(program, words, { cwd: directory, detached: true, stdio: ['ignore', log, log] });
    child.once('exit', (exitCode, signal) => exited({ signal, exitCode })).unref();
    const { pid } = child;
    if (pid === undefined) return await new Promise((_, reject) => child.once('error', reject));
    return { pid, start: HAS_PROC ? statusOf(pid).start : (listByPs('-p', String(pid)).at(0)?.start ?? '') };
  } finally {
    closeSync(log);
  }
}

/** Returns true only if the end is certain, because the config servers fail over when they are told. */
export function hasEnded({ pid, start }: ProcessId): boolean {
  try {
    if (!HAS_PROC) return !process.kill(pid, 0);
    const status = statusOf(pid);
    return status.start !== start || status.isDead;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'ENOENT' || code === 'ESRCH';
  }
}

/** Returns the running process that `startDetached` has started with these arguments, or null. */
export function findProcess(command: readonly string[], directory: string): ProcessId | null {
  if (!HAS_PROC) {
    const found = listByPs('-A').find((each) => each.isLeader && each.command === command.join(' '));
    return found === undefined ? null : { pid: found.pid, start: found.start };
  }
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    try {
      if (readFileSync(`/proc/${pid}/cmdline`, 'utf8') !== `${command.join('\0')}\0`) continue;
      // The workers of a proxy have the same command line, but do not lead their group.
      const { start, isLeader } = statusOf(pid);
      if (isLeader && readlinkSync(`/proc/${pid}/cwd`) === realpathSync(directory)) return { pid, start };
    } catch {
      // It has ended meanwhile, or belongs to another user.
    }
  }
  return null;
}

/** A negative pid means the process group. */
export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended.
  }
}

/** Returns the path of an executable file, or null. A name without a slash is searched in PATH and /usr/sbin. */
export function findProgram(name: string): string | null {
  const folders = name.includes('/') ? ['.'] : [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin'];
  for (const folder of folders.filter((each) => each !== '')) {
    try {
      accessSync(resolve(folder, name), constants.X_OK);
      return resolve(folder, name);
    } catch {
      // Try the next folder.
    }
  }
  return null;
}

function statusOf(pid: number): { start: string; isLeader: boolean; isDead: boolean } {
  bootId ??= readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
  const text = readFileSync(`/proc/${pid}/stat`, 'latin1');
  // The name of the program is in brackets and may contain any character.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, group, threads, startTicks] = [fields[0], fields[2], fields[17], fields[19]];
  return {
    start: `${bootId}-${startTicks}`,
    isLeader: Number(group) === pid,
    // The main thread may be a zombie while other threads still hold the ports.
    isDead: /[ZX]/.test(state) && Number(threads) <= 1,
  };
}

function listByPs(...selection: string[]): (ProcessId & { isLeader: boolean; command: string })[] {
  const columns = ['pid=', 'pgid=', 'lstart=', 'command='].flatMap((column) => ['-o', column]);
  const env = { PATH: process.env.PATH, LC_ALL: 'C', TZ: 'UTC' };
  const { stdout, error } = spawnSync('ps', [...selection, '-ww', ...columns], {
    encoding: 'utf8',
    env,
    maxBuffer: 64 * MIB,
  });
  if (error !== undefined) throw error;
  return [...stdout.matchAll(/^ *(\d+) +(\d+) +(.{24}) +(.*)$/gm)].map(([, pid, group, start, command]) => ({
    pid: Number(pid),
    start,
    isLeader: pid === group,
    command,
  }));
}
