/**
 * The daemons of `npm start`. Each is a process with its own directory and log file. One that dies is restarted
 * after some seconds. None outlives `npm start`, however that ends (end-with-parent.ts).
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { realTimers, sleep } from '../../base';
import { Client } from '../../net';
import { nodeFlags } from '../daemon/node-flags';
import { freePort, portOwner } from './ports';

export const HOST = '127.0.0.1';
/** The folder dist/bin. npm starts a program through a link. */
export const PROGRAMS = dirname(realpathSync(process.argv[1]));
const END_WITH_PARENT = pathToFileURL(join(PROGRAMS, 'cluster', 'end-with-parent.js')).href;
const POLL_MS = 25;
/** A slow machine is no reason to give up, but the user is told this often what the start waits for. */
const REMINDER_MS = 10_000;
const LOG_LINES_SHOWN = 10;
/** How long a daemon that died stays down: long enough to see how the cluster works without it. */
const RESTART_DELAY_MS = 5000;

/** A daemon to start. */
export interface Plan {
  readonly name: string;
  readonly program: 'cache-config' | 'cache-server' | 'cache-proxy';
  readonly port: number;
  readonly args: readonly string[];
}

export class Processes {
  private readonly children = new Map<string, ChildProcess>();
  private readonly ports = new Set<number>();
  private isStopping = false;

  /**
   * @param directory contains a directory for each daemon
   * @param report receives a line when a port is in use, and when a daemon dies or is back
   */
  constructor(
    private readonly directory: string,
    private readonly report: (line: string) => void,
  ) {}

  /** Returns the first free port from `from` on that was not returned before, and reports who has the others. */
  async freePort(from: number): Promise<number> {
    for (let port = from; port < from + 100; port++) {
      if (this.ports.has(port)) continue;
      this.ports.add(port);
      if ((await freePort(HOST, port)) !== null) return port;
      this.report(`port ${port} is in use: ${portOwner(port)}`);
    }
    throw new Error(`no free port in ${from} … ${from + 99}`);
  }

  /**
   * Starts a daemon. Resolves when it accepts connections. If it dies later, it is started again after a while.
   * Rejects if it does not start, or after `stop`.
   */
  async start(plan: Plan): Promise<void> {
    if (this.isStopping) throw new Error('the cluster is being stopped');
    const { name, program, port, args } = plan;
    const folder = join(this.directory, name);
    mkdirSync(folder, { recursive: true });
    const log = openSync(`${folder}.log`, 'a');
    const path = join(PROGRAMS, `${program}.js`);
    const words = [path, '--port', String(port), '--bind', HOST, '--dir', folder, ...args];
    const child = spawn(process.execPath, [...nodeFlags(), '--import', END_WITH_PARENT, ...words], {
      stdio: ['pipe', log, log],
      // Ctrl-C signals the whole foreground process group. The daemons are in groups of their own, so that
      // `stop` can end them in order.
      detached: true,
      windowsHide: true,
    });
    // Windows does not remove a folder with an open file.
    closeSync(log);
    this.children.set(name, child);
    const pause = this.patience([name]);
    for (;;) {
      const client = await Client.connect({ host: HOST, port }, realTimers).catch(() => null);
      if (client !== null) {
        await client.command('PING').catch(() => undefined);
        await client.close();
        this.watch(plan, child);
        return;
      }
      await pause(`${name} does not listen on port ${port}`);
    }
  }

  /** Returns the pause between the attempts of one wait. It rejects only if one of these daemons has ended. */
  patience(names = [...this.children.keys()]): (reason: string) => Promise<void> {
    let remindedMs = performance.now();
    return async (reason) => {
      const ended = names.find((name) => !isAlive(this.children.get(name)!));
      if (ended !== undefined) {
        const { exitCode, signalCode } = this.children.get(ended)!;
        const log = lastLines(join(this.directory, `${ended}.log`));
        throw new Error(`${ended} did not start (${signalCode ?? `exit ${exitCode}`}):\n${log}`);
      }
      if (performance.now() - remindedMs >= REMINDER_MS) {
        remindedMs = performance.now();
        this.report(`still waiting: ${reason}. Logs: ${this.directory}`);
      }
      await sleep(realTimers, POLL_MS);
    };
  }

  pidOf(name: string): number {
    return this.children.get(name)?.pid ?? 0;
  }

  private watch(plan: Plan, child: ChildProcess): void {
    child.once('exit', (code, signal) => {
      if (this.isStopping) return;
      this.report(
        `${plan.name} (${HOST}:${plan.port}) ended: ${signal ?? `exit ${code}`}; it restarts in ${RESTART_DELAY_MS / 1000} s`,
      );
      setTimeout(() => {
        if (this.isStopping) return;
        this.start(plan).then(
          () => this.report(`${plan.name} (${HOST}:${plan.port}) is back, process ${this.pidOf(plan.name)}`),
          (error: Error) => this.isStopping || this.report(error.message),
        );
      }, RESTART_DELAY_MS);
    });
  }

  /** Stops all daemons, proxies first, kills those that still run after `withinMs`, and waits for their end. */
  async stop(withinMs: number): Promise<void> {
    this.isStopping = true;
    const all = [...this.children.values()].reverse().filter(isAlive);
    const ended = all.map((child) => new Promise((resolve) => child.once('exit', resolve)));
    for (const child of all) child.kill('SIGTERM');
    const killTimer = setTimeout(() => all.forEach((child) => child.kill('SIGKILL')), withinMs);
    await Promise.all(ended);
    clearTimeout(killTimer);
  }
}

function isAlive({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}

function lastLines(file: string): string {
  return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-LOG_LINES_SHOWN).join('\n');
}
