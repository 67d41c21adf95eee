/**
 * Processes that the benches start, measure and stop.
 *
 * A bench compares programs from the view of the operating system. Each program runs as a process of its own on
 * a random port, and its cost is read from /proc: user + system time of all its threads, and resident memory.
 * On a shared machine, wall time depends mostly on other processes. CPU time per operation does not, and it
 * determines what a server costs.
 *
 * A problem that the user can fix (a missing program, a server that does not start) is a `BenchError` of one line.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { cpuSecondsOf } from '../src/platform/agent/metrics/system';
import { Child, killChildren } from '../test/harness/child';
import { freePort } from '../test/harness/ports';
import { lastLine } from '../test/harness/report';
import { until, within } from '../test/harness/until';

const HAS_SCHEDSTAT = existsSync('/proc/self/schedstat');
const START_MS_MAX = 10_000;
const STOP_MS_MAX = 5_000;
export const RUN_MS_MAX = 300_000;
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
  killChildren();
  if (scratch !== null) rmSync(scratch, { recursive: true, force: true });
  scratch = null;
}

export class CpuMeter {
  /** CPU time by thread. A thread that has ended keeps its last figure, so the sum never decreases. */
  private readonly threadNanos = new Map<string, number>();

  constructor(private readonly pid: number) {}

  /** User + system time of all threads since the start. A kernel without schedstat counts it in steps of 10 ms. */
  micros(): number {
    if (!HAS_SCHEDSTAT) return 1e6 * cpuSecondsOf(this.pid);
    const folder = `/proc/${this.pid}/task`;
    for (const thread of readdirSync(folder)) {
      try {
        this.threadNanos.set(thread, Number.parseInt(readFileSync(`${folder}/${thread}/schedstat`, 'latin1'), 10));
      } catch (error) {
        // The thread has ended since the directory was read.
        if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
      }
    }
    return [...this.threadNanos.values()].reduce((sum, nanos) => sum + nanos, 0) / 1000;
  }
}

/** Pages that several processes share count for each with its part. */
export function proportionalBytesOf(pid: number): number {
  return 1024 * Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'))![1]);
}

/** A started server, with its measurements by the operating system. */
export class ServerProcess {
  private readonly meter: CpuMeter;

  constructor(
    readonly name: string,
    readonly port: number,
    private readonly child: Child,
  ) {
    this.meter = new CpuMeter(child.pid);
  }

  /** Starts `program`, on a free port by default. Resolves when it accepts connections. @throws BenchError */
  static async start(program: Program, atPort?: number): Promise<ServerProcess> {
    // twemproxy takes the next port too.
    const port = atPort ?? freePort(2);
    const child = new Child([program.command, ...scriptOf(program), ...program.serve(port)]);
    await until(`${program.name} listens`, () => !child.isAlive || accepts(port), START_MS_MAX);
    if (!child.isAlive) throw failureOf(program.name, child, program.remedy);
    return new ServerProcess(program.name, port, child);
  }

  get pid(): number {
    return this.child.pid;
  }

  cpuMicros(): number {
    this.expectRunning();
    return this.meter.micros();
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
    return this.child.log.slice(-LAST_OUTPUT_LENGTH);
  }

  /** Sends SIGTERM, and SIGKILL if the process has not ended after 5 s. */
  stop(): Promise<void> {
    return terminate(this.child);
  }

  /** Sends SIGKILL. Resolves when the process has ended. */
  async kill(): Promise<void> {
    await this.child.kill();
  }

  private expectRunning(): void {
    if (!this.child.isAlive) throw failureOf(this.name, this.child);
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
    return new HelperProcess(
      script,
      new Child([process.execPath, script, ...args], { stdio: ['ignore', 'pipe', 'pipe', 'ipc'] }),
    );
  }

  /** Sends a message and resolves with the reply. @throws BenchError if the process ends instead */
  async ask(message: string): Promise<unknown> {
    const { child, ended } = this.child;
    child.send(message, () => {});
    const reply = await Promise.race([
      new Promise((resolve) => child.once('message', resolve)),
      ended.then(() => null),
    ]);
    if (reply === null) throw failureOf(basename(this.script), this.child);
    return reply;
  }

  stop(): Promise<void> {
    return terminate(this.child);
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
  const child = new Child([command, ...args]);
  const { code } = await within(child.ended, RUN_MS_MAX).catch(() => child.kill());
  if (code !== 0) throw failureOf(command, child, remedy);
  return child.stderr + child.stdout;
}

/** Says how a process has ended. */
export function failureOf(name: string, { child, log }: Child, remedy = ''): BenchError {
  if (child.pid === undefined) return new BenchError(`${name}: not found; ${remedy}`);
  return new BenchError(`${name}: ended (${child.signalCode ?? `status ${child.exitCode}`}): ${lastLine(log)}`);
}

async function terminate(child: Child): Promise<void> {
  await within(child.kill('SIGTERM'), STOP_MS_MAX).catch(() => child.kill());
}

function scriptOf(program: Program): string[] {
  if (program.script === undefined) return [];
  if (!existsSync(program.script)) throw new BenchError(`${program.name}: not found; ${program.remedy}`);
  return [program.script];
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
