/**
 * Child: a process that a test, a drill or a benchmark has started. It is killed when this process exits.
 */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process';
import { readFileSync } from 'node:fs';

export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export const READY = /Ready to accept connections/;
const OUTPUT_CHARS_MAX = 8_000_000;

const running = new Set<ChildProcess>();
process.on('exit', killChildren);

export function killChildren(): void {
  for (const child of running) child.kill('SIGKILL');
}

export class Child {
  stdout = '';
  stderr = '';
  readonly child: ChildProcess;
  /** Resolves when all output has arrived. A process that it has forked can delay that. */
  readonly ended: Promise<Ending>;
  private readonly exited: Promise<unknown>;
  private readonly watchers = new Set<() => void>();

  constructor(
    [program, ...args]: readonly string[],
    { input = '', ...options }: SpawnOptions & { input?: string } = {},
  ) {
    const child = spawn(program, args, options);
    this.child = child;
    running.add(child);
    child.stdin?.on('error', () => undefined).end(input);
    child.on('error', (error) => (this.stderr += error.message));
    for (const name of ['stdout', 'stderr'] as const) {
      child[name]?.setEncoding('utf8').on('data', (text: string) => {
        if (this[name].length > OUTPUT_CHARS_MAX) this[name] = this[name].slice(-OUTPUT_CHARS_MAX / 2);
        this[name] += text;
        for (const watch of this.watchers) watch();
      });
    }
    this.ended = new Promise((settle) => child.once('close', (code, signal) => settle({ code, signal })));
    this.exited = new Promise((settle) => child.once('exit', settle).once('close', settle));
    void this.exited.then(() => running.delete(child));
  }

  get pid(): number {
    return this.child.pid!;
  }

  /** The largest resident size so far, as Linux reports it. */
  get peakBytes(): number {
    return 1024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${this.pid}/status`, 'latin1'))![1]);
  }

  get log(): string {
    return this.stdout + this.stderr;
  }

  get isAlive(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Resolves when the output matches. Rejects, with the output, if the process ends before that. */
  says(pattern: RegExp): Promise<void> {
    return new Promise((settle, reject) => {
      const watch = (): void => {
        if (!pattern.test(this.log)) return;
        this.watchers.delete(watch);
        settle();
      };
      this.watchers.add(watch);
      watch();
      void this.ended.then(() => reject(new Error(`ended before ${pattern}:\n${this.log}`)));
    });
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<Ending> {
    // Without a pid the signal would go to the whole process group.
    if (this.child.pid !== undefined) this.child.kill(signal);
    return this.ended;
  }

  /** Like `kill`, but does not wait for the output. */
  async end(signal?: NodeJS.Signals): Promise<void> {
    void this.kill(signal);
    await this.exited;
  }
}
