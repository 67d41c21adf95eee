/**
 * ServerProcess: the server under test, as a process: cache-server, or redis-server for comparison. Both take
 * the same flags and print the same line when they are ready.
 *
 * Every server is killed when the drill's process exits.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { realTimers } from '../../src/base';
import { Client } from '../../src/net';
import { freePort } from '../programs/daemon';

/** The server under test: a program and the arguments before its settings. */
export interface Target {
  readonly name: string;
  readonly command: readonly string[];
  /** Whether a broken promise is a failure. A peer is only measured. */
  readonly isOurs: boolean;
}

export type Policy = 'always' | 'everysec' | 'no';
export const POLICIES: readonly Policy[] = ['always', 'everysec', 'no'];

/** Settings by name. A list is passed as several arguments. */
export type Settings = Readonly<Record<string, string | readonly string[]>>;

const HOST = '127.0.0.1';
const READY = 'Ready to accept connections';
const START_MS_MAX = 20_000;

export function ourTarget(script: string): Target {
  return { name: 'cache-server', command: [process.execPath, script], isOurs: true };
}

export const PEER: Target = { name: 'redis-server', command: ['redis-server'], isOurs: false };

/** Settings of a server that keeps an append-only file and rewrites it often. */
export function appendOnlySettings(dir: string, policy: Policy): Settings {
  return {
    dir,
    appendonly: 'yes',
    appendfsync: policy,
    save: '',
    'auto-aof-rewrite-min-size': '2mb',
    'enable-debug-command': 'yes',
  };
}

const running = new Set<ServerProcess>();
process.on('exit', () => running.forEach((each) => each.child.kill('SIGKILL')));

export class ServerProcess {
  /** Everything that the process printed. */
  log = '';
  readonly child: ChildProcess;
  /** Resolves with the exit code, or with null if a signal ended the process. */
  readonly ended: Promise<number | null>;
  private readonly watchers: (() => void)[] = [];

  private constructor(
    target: Target,
    readonly port: number,
    settings: Settings,
  ) {
    const flags = Object.entries({ ...settings, port: String(port), bind: HOST });
    const [program, ...first] = target.command;
    const args = [...first, ...flags.flatMap(([name, value]) => [`--${name}`, ...[value].flat()])];
    this.child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    running.add(this);
    for (const stream of [this.child.stdout!, this.child.stderr!]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.log += text;
        for (const watch of this.watchers) watch();
      });
    }
    this.ended = new Promise((settle) => {
      this.child.once('close', (code) => {
        running.delete(this);
        settle(code);
      });
    });
  }

  /** Starts the process, on a free port by default, and does not wait until it is ready. */
  static async begin(target: Target, settings: Settings, port?: number): Promise<ServerProcess> {
    return new ServerProcess(target, port ?? (await freePort()), settings);
  }

  /** Resolves when the server accepts connections. Rejects, with its log, if it does not start or takes too long. */
  static async start(target: Target, settings: Settings, port?: number): Promise<ServerProcess> {
    const server = await ServerProcess.begin(target, settings, port);
    if (await server.says(READY, START_MS_MAX)) return server;
    await server.kill();
    throw new Error(`${target.name} did not start:\n${server.log}`);
  }

  get pid(): number {
    return this.child.pid!;
  }

  get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  /** Resolves with whether the server prints the text before it ends or the time is up. */
  says(text: string, withinMs: number): Promise<boolean> {
    return new Promise((settle) => {
      const timer = setTimeout(() => settle(false), withinMs);
      const watch = (): void => {
        if (!this.log.includes(text)) return;
        clearTimeout(timer);
        settle(true);
      };
      this.watchers.push(watch);
      watch();
      void this.ended.then(() => {
        clearTimeout(timer);
        settle(this.log.includes(text));
      });
    });
  }

  connect(): Promise<Client> {
    return Client.connect({ host: HOST, port: this.port }, realTimers);
  }

  /** Sends SIGKILL. Resolves when the process has ended. */
  async kill(): Promise<void> {
    if (!this.hasEnded) this.child.kill('SIGKILL');
    await this.ended;
  }
}
