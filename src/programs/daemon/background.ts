/**
 * What start scripts expect of a daemon: `daemonize yes` runs it in the background, and `pidfile` tells its pid.
 *
 * Node cannot fork. Therefore the started process checks the settings, starts itself a second time in a session of its
 * own, and waits until that process listens or has failed. So exit code 0 means that clients can connect. (Redis
 * returns before that, and reports a port in use only in its log.) On failure, the output of the background process
 * appears on standard error.
 */
import { spawn } from 'node:child_process';
import { openSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { systemReason, type Log } from '../../base';
import { nodeFlags } from './node-flags';

/** This environment variable is set only for the background process. */
const MARK = 'SLOTCACHE_IN_BACKGROUND';

/** Whether this is the background process of a `daemonize yes`. */
export const isBackgroundProcess = process.env[MARK] === 'yes' && process.send !== undefined;
// Processes that this one starts must not inherit it.
delete process.env[MARK];

/** Whether a supervisor needs the started process itself, so that `daemonize` has no effect, as in Redis. */
export function isSupervised(supervised: string): boolean {
  const { NOTIFY_SOCKET, UPSTART_JOB } = process.env;
  return supervised === 'auto' ? (NOTIFY_SOCKET ?? UPSTART_JOB) !== undefined : supervised !== 'no';
}

/**
 * Starts this program again in the background, in `directory` and with `stdin` as its standard input. What Node writes
 * to standard error when it crashes goes to the log file, if there is one. Resolves with the exit code for this process.
 */
export function startInBackground(directory: string, stdin: string, logFile: string | null): Promise<number> {
  const child = spawn(process.execPath, [...nodeFlags(), ...process.execArgv, ...process.argv.slice(1)], {
    cwd: directory,
    env: { ...process.env, [MARK]: 'yes' },
    detached: true,
    windowsHide: true,
    stdio: ['pipe', 'pipe', logFile === null ? 'pipe' : openSync(logFile, 'a'), 'ipc'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  // It may end before it has read everything.
  child.stdin?.on('error', () => undefined).end(stdin);
  return new Promise((resolve) => {
    child.once('message', () => resolve(0));
    child.once('error', (error) => {
      process.stderr.write(`Cannot start in the background: ${error.message}\n`);
      resolve(1);
    });
    child.once('close', (code) => {
      process.stderr.write(output);
      resolve(code ?? 1);
    });
  });
}

/** Lets the process that started this one end. Must be called once, by the background process. */
export function reportListening(): void {
  process.send?.('listening', () => process.disconnect?.());
}

/**
 * Writes the id of this process, and removes the file when the process ends, unless another process has taken it.
 * As in Redis, a failure is only logged: the stock redis.conf names a file in /var/run, where only root may write.
 */
export function writePidFile(path: string, log: Log): void {
  const text = `${process.pid}\n`;
  try {
    writeFileSync(path, text);
  } catch (error) {
    log('warning', `Failed to write PID file: ${systemReason(error)}`);
    return;
  }
  process.once('exit', () => {
    try {
      if (readFileSync(path, 'latin1') === text) unlinkSync(path);
    } catch {
      // It was removed already.
    }
  });
}
