/**
 * Processes that the benches start, measure and stop.
 *
 * A bench compares programs from the view of the operating system. Each program runs as a process of its own on
 * a random port, and its cost is read from /proc: user + system time of all its threads, and resident memory.
 * On a shared machine, wall time depends mostly on other processes. CPU time per operation does not, and it
 * determines what a server costs.
 *
 * Every process started here is in `running` until it has ended, and `stopAll()` kills the remaining ones. So
 * neither Ctrl-C nor an exception leaves a server behind. A problem that the user can fix (a missing program, a
 * server that does not start) is a `BenchError` of one line.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** USER_HZ, the unit of the times in /proc/<pid>/stat, is 100 on every Linux that Node runs on. */
const CLOCK_TICK_MICROS = 10_000;
const HAS_SCHEDSTAT = existsSync('/proc/self/schedstat');
const START_MS_MAX = 10_000;
const STOP_MS_MAX = 5_000;
export const RUN_MS_MAX = 300_000;
/** Below the range from which Linux chooses ports for outgoing connections, so that no client can use one of them. */
const FIRST_PORT = 17_000;
const LAST_PORT = 29_999;
const LAST_OUTPUT_LENGTH = 2_000;

/** An error that the user can fix. `message` is one line that says how. */
export class BenchError extends Error {}

/** A server that a bench can start. */
export interface Program {
  readonly name: string;
  readonly command: string;
  /** The script, if `command` is an interpreter. */
  readonly script?: string;
  /** Returns the arguments after the script, for a server that listens on `port` of 127.0.0.1. */
  readonly serve: (port: number) => readonly string[];
  /** The argument that prints the version. */
  readonly versionFlag: string;
  /** What the user can do if the program is missing. */
  readonly remedy: string;
}

const running = new Set<ChildProcess>();
let scratch: string | null = null;

/** Returns a directory for configuration and data files. `stopAll()` removes it. */
export function scratchDirectory(): string {
  scratch ??= mkdtempSync(join(tmpdir(), 'slotcache-bench-'));
  return scratch;
}

/**
 * Kills all remaining processes and removes the scratch directory. It is synchronous, so the process' `exit`
 * event can call it.
 */
export function stopAll(): void {
  for (const child of running) child.kill('SIGKILL');
  running.clear();
  if (scratch !== null) rmSync(scratch, { recursive: true, force: true });
  scratch = null;
}

/** A started server, with its measurements by the operating system. */
export class ServerProcess {
  /** CPU time by thread. A thread that has ended keeps its last figure, so the sum never decreases. */
  private readonly threadNanos = new Map<string, number>();

  private constructor(
    readonly name: string,
    readonly port: number,
    private readonly child: Child,
  ) {}

  /** Starts `program`, on a free port by default. Resolves when it accepts connections. @throws BenchError */
  static async start(program: Program, atPort?: number): Promise<ServerProcess> {
    const port = atPort ?? (await freePort());
    const child = new Child(program.command, [...scriptOf(program), ...program.serve(port)], program.remedy);
    const deadlineMs = performance.now() + START_MS_MAX;
    while (!(await accepts(port))) {
      if (child.ending !== null) throw new BenchError(`${program.name}: ${child.ending}`);
      if (performance.now() > deadlineMs) {
        child.kill('SIGKILL');
        throw new BenchError(`${program.name} did not listen on its port within ${START_MS_MAX / 1000} s`);
      }
      await sleep(20);
    }
    return new ServerProcess(program.name, port, child);
  }

  get pid(): number {
    return this.child.pid!;
  }

  /** User + system time of all threads since the start, in microseconds. The scheduler counts it in nanoseconds. */
  cpuMicros(): number {
    if (!HAS_SCHEDSTAT) return this.cpuMicrosByTicks();
    this.expectRunning();
    for (const thread of readdirSync(`/proc/${this.child.pid}/task`)) {
      try {
        this.threadNanos.set(thread, Number.parseInt(this.proc(`task/${thread}/schedstat`), 10));
      } catch (error) {
        // The thread has ended since the directory was read.
        if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
      }
    }
    return [...this.threadNanos.values()].reduce((sum, nanos) => sum + nanos, 0) / 1000;
  }

  /** The same in steps of 10 ms, for kernels without schedstat. */
  private cpuMicrosByTicks(): number {
    const fields = this.proc('stat');
    // The second field is the name in parentheses, which may contain spaces. The third field follows the last
    // parenthesis.
    const afterName = fields.slice(fields.lastIndexOf(')') + 2).split(' ');
    const userTicks = Number(afterName[11]);
    const systemTicks = Number(afterName[12]);
    return (userTicks + systemTicks) * CLOCK_TICK_MICROS;
  }

  /** Resident memory in bytes. */
  residentBytes(): number {
    const match = /^VmRSS:\s+(\d+) kB$/m.exec(this.proc('status'));
    if (match === null) throw new BenchError(`${this.name}: /proc does not have its resident memory`);
    return Number(match[1]) * 1024;
  }

  /** Whether the process has child processes. Threads do not count. */
  hasChildren(): boolean {
    return this.proc(`task/${this.child.pid}/children`) !== '';
  }

  /** The last 2,000 characters of its output. */
  lastOutput(): string {
    this.expectRunning();
    return this.child.lastOutput;
  }

  /** Sends SIGTERM, and SIGKILL if the process has not ended after 5 s. */
  stop(): Promise<void> {
    return this.child.stop();
  }

  /** Sends SIGKILL. Resolves when the process has ended. */
  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.child.ended;
  }

  private expectRunning(): void {
    if (this.child.ending !== null) throw new BenchError(`${this.name}: ${this.child.ending}`);
  }

  private proc(file: string): string {
    this.expectRunning();
    return readFileSync(`/proc/${this.child.pid}/${file}`, 'latin1');
  }
}

/** A script of the bench that runs in a process of its own. It replies to one message at a time. */
export class HelperProcess {
  private constructor(
    private readonly script: string,
    private readonly child: Child,
  ) {}

  static start(script: string, args: readonly string[]): HelperProcess {
    return new HelperProcess(script, new Child(process.execPath, [script, ...args], '', true));
  }

  /** Sends a message and resolves with the reply. @throws BenchError if the process ends instead */
  async ask(message: string): Promise<unknown> {
    const reply = await this.child.ask(message);
    if (reply === null) throw new BenchError(`${basename(this.script)}: ${this.child.ending}`);
    return reply;
  }

  stop(): Promise<void> {
    return this.child.stop();
  }
}

/** Returns the version that the program prints, such as "7.0.15", and its allocator if it prints one. @throws BenchError */
export async function versionOf(program: Program): Promise<{ version: string; allocator: string | null }> {
  const said = await run(program.command, [...scriptOf(program), program.versionFlag], program.remedy);
  return {
    version: /\d+\.\d+\.\d+[\w.+-]*/.exec(said)?.[0] ?? 'of unknown version',
    allocator: /malloc=(\S+)/.exec(said)?.[1] ?? null,
  };
}

/** Runs a program to its end. Resolves with its output, standard error included. @throws BenchError if it fails */
export async function run(command: string, args: readonly string[], remedy: string): Promise<string> {
  const child = new Child(command, args, remedy);
  const timer = setTimeout(() => child.kill('SIGKILL'), RUN_MS_MAX);
  const succeeded = await child.ended;
  clearTimeout(timer);
  if (!succeeded) throw new BenchError(`${command}: ${child.ending}`);
  return child.lastOutput;
}

/** A child process that records how it ended and the end of its output. */
export class Child {
  /** How the process ended, as text; null while it runs. */
  ending: string | null = null;
  lastOutput = '';
  /** Resolves with whether the process ended with status 0. */
  readonly ended: Promise<boolean>;
  private readonly process: ChildProcess;

  /** @param takesMessages whether it is a Node program that replies to messages */
  constructor(command: string, args: readonly string[], remedy: string, takesMessages = false) {
    const channel = takesMessages ? (['ipc'] as const) : [];
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe', ...channel] });
    this.process = child;
    running.add(child);
    const collect = (chunk: Buffer): void => {
      this.lastOutput = (this.lastOutput + chunk.toString('latin1')).slice(-LAST_OUTPUT_LENGTH);
    };
    child.stdout?.on('data', collect);
    child.stderr?.on('data', collect);
    this.ended = new Promise((resolve) => {
      child.once('error', (error: NodeJS.ErrnoException) => {
        this.ending = error.code === 'ENOENT' ? `not found; ${remedy}` : error.message;
        running.delete(child);
        resolve(false);
      });
      child.once('close', (status, signal) => {
        this.ending ??= `ended (${signal ?? `status ${status}`}): ${lastLine(this.lastOutput)}`;
        running.delete(child);
        resolve(status === 0);
      });
    });
  }

  get pid(): number | undefined {
    return this.process.pid;
  }

  kill(signal: NodeJS.Signals): void {
    this.process.kill(signal);
  }

  async stop(): Promise<void> {
    this.kill('SIGTERM');
    const timer = setTimeout(() => this.kill('SIGKILL'), STOP_MS_MAX);
    await this.ended;
    clearTimeout(timer);
  }

  /** Sends a message. Resolves with the next message from the process, or with null if it ends instead. */
  async ask(message: string): Promise<unknown> {
    if (this.ending !== null) return null;
    const reply = new Promise<unknown>((resolve) => this.process.once('message', resolve));
    this.process.send(message, () => {});
    return Promise.race([reply, this.ended.then(() => null)]);
  }
}

function scriptOf(program: Program): string[] {
  if (program.script === undefined) return [];
  if (!existsSync(program.script)) throw new BenchError(`${program.name}: not found; ${program.remedy}`);
  return [program.script];
}

function lastLine(text: string): string {
  return text.trimEnd().split('\n').at(-1) ?? '';
}

/** Returns a free port of 127.0.0.1. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = FIRST_PORT + Math.floor(Math.random() * (LAST_PORT - FIRST_PORT + 1));
    const isFree = await new Promise<boolean>((resolve) => {
      const probe = createServer();
      probe.once('error', () => resolve(false));
      probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
