/**
 * LoaderProcess: runs a job of loader.ts in a process of its own, because decoding a large value takes seconds and much memory.
 *
 * The job has passwords, so it travels over the IPC channel. The process ends when that channel closes, and so does not
 * outlive the admin. After the preview of an undo it waits, because only it has the plan that the preview has shown.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { MINUTE_MS, packagePath, type World } from '../../../base';
import { Problem } from '../../../operations';
import type { Loaded, LoadJob, LoadMessage, Outcome, UndoJob } from './loader';

const WAITING = { count: 4, ms: 30 * MINUTE_MS };
/** The processes that wait after a preview, by their folders; the oldest comes first. */
const waiting = new Map<string, LoaderProcess>();

export class LoaderProcess {
  private readonly child: ChildProcess;
  private readonly ended: Promise<unknown>;
  private outcome = Promise.withResolvers<Outcome>();
  private report: (progress: string) => void = () => undefined;
  private cancelTimer: (() => void) | null = null;

  constructor(
    private readonly world: World,
    private readonly job: LoadJob | UndoJob,
  ) {
    const child = (this.child = fork(packagePath('dist', 'bin', 'admin', 'loader.js'), {
      execArgv: [],
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    }));
    this.ended = once(child, 'exit').catch(() => undefined);
    child.once('spawn', () => child.send(job, () => undefined));
    child.on('message', (message: LoadMessage) => {
      if ('progress' in message) this.report(message.progress);
      else if ('log' in message) world.log(...message.log);
      else this.outcome.resolve(message);
    });
  }

  /** Lets the process of this preview go on. Returns null if it has ended. */
  static resume(scratch: string): LoaderProcess | null {
    const loader = waiting.get(scratch);
    if (loader === undefined) return null;
    loader.stopWaiting();
    loader.outcome = Promise.withResolvers();
    loader.child.send('run', () => undefined);
    return loader;
  }

  /** Rejects with a Problem if another try would fail in the same way. */
  async result(signal: AbortSignal, report: (progress: string) => void): Promise<Loaded> {
    const { child } = this;
    const kill = (): void => void child.kill('SIGKILL');
    this.report = report;
    if (signal.aborted) kill();
    signal.addEventListener('abort', kill);
    const outcome = await Promise.race([this.outcome.promise, this.ended.then(() => null)]);
    signal.removeEventListener('abort', kill);
    if (outcome !== null && 'lines' in outcome) this.wait();
    else await this.end();
    if (outcome === null) throw new Error(`the loader has ended with ${child.signalCode ?? child.exitCode}`);
    if ('keys' in outcome) return outcome;
    throw outcome.isLasting ? new Problem('refused', outcome.failure) : new Error(outcome.failure);
  }

  private wait(): void {
    const { child, job } = this;
    if (waiting.size === WAITING.count) void waiting.values().next().value!.end();
    waiting.set(job.scratch, this);
    this.cancelTimer = this.world.timers.after(WAITING.ms, () => void this.end());
    child.unref();
    child.channel?.unref();
  }

  private stopWaiting(): void {
    waiting.delete(this.job.scratch);
    this.cancelTimer?.();
    this.child.ref();
    this.child.channel?.ref();
  }

  private async end(): Promise<void> {
    this.stopWaiting();
    this.child.kill('SIGKILL');
    await this.ended;
    await rm(this.job.scratch, { recursive: true, force: true });
  }
}
