/**
 * Daemons as processes, for tests. They are started from dist/ as `npx cache-server …` would start them, and
 * are always killed at the end.
 *
 * `npm test` builds dist/ first. `build()` is for running these test files alone.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { realTimers } from '../../src/base';
import { Client, type Address } from '../../src/net';
import { Child, READY } from './child';
import { makeFolder } from './folder';

export const ROOT = resolve(import.meta.dirname, '../..');

const running = new Set<Daemon>();

/** Builds the code in dist/ if it is outdated. Call it in `beforeAll`. */
export function build(): void {
  execFileSync(process.execPath, ['scripts/build.mjs', '--if-stale', 'code'], {
    cwd: ROOT,
    stdio: 'inherit',
  });
}

/** Kills all daemons that were started. Call it in `afterEach`. */
export async function endAll(): Promise<void> {
  await Promise.all([...running].map((daemon) => daemon.kill('SIGKILL')));
}

export class Daemon extends Child {
  /**
   * @param script relative to the root of the project
   * @param cwd a new folder by default
   * @param openFilesMax how many files it may have open; null for as many as this process
   */
  constructor(
    script: string,
    args: readonly string[],
    cwd: string = makeFolder(),
    stdin = '',
    openFilesMax: number | null = null,
  ) {
    const command = [process.execPath, resolve(ROOT, script), ...args];
    if (openFilesMax !== null) command.unshift('sh', '-c', 'ulimit -n "$0" && exec "$@"', String(openFilesMax));
    super(command, { cwd, input: stdin });
    running.add(this);
    void this.ended.then(() => running.delete(this));
  }
}

/** Starts a cache-server. Resolves when it accepts connections on 127.0.0.1 and `port`. */
export async function startServer(port: number, ...args: string[]): Promise<Daemon> {
  const daemon = new Daemon('dist/bin/cache-server.js', ['--port', String(port), '--bind', '127.0.0.1', ...args]);
  await daemon.says(READY);
  return daemon;
}

/** Runs cache-server to its end. */
export async function runServer(
  args: readonly string[],
  cwd?: string,
  stdin?: string,
): Promise<{ code: number | null; stdout: string; stderr: string }> {
  const daemon = new Daemon('dist/bin/cache-server.js', args, cwd, stdin);
  const { code } = await daemon.ended;
  return { code, stdout: daemon.stdout, stderr: daemon.stderr };
}

export function connectTo(address: number | Address): Promise<Client> {
  return Client.connect(typeof address === 'number' ? { host: '127.0.0.1', port: address } : address, realTimers);
}

/** Whether a program is on the PATH. */
export function hasProgram(name: string): boolean {
  return spawnSync(name, ['--version']).status === 0;
}
