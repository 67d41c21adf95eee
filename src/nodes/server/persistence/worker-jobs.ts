/**
 * WorkerJobs: gives each large save or load of a node a thread of its own, which ends with the job.
 *
 * The work is done in line if there is only one core, if the thread would make memory tight, or if the program of the
 * thread is missing, as in a bundle. After a thread has failed, all later jobs are done in line too.
 */
import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import {
  MIB,
  THREAD_BYTES,
  tightBytesOf,
  VERSION,
  type BufferPool,
  type MemoryAccount,
  type World,
  packagePath,
} from '../../../base';
import { BlockQueue, JobStatus, type Job, type JobData, type JobThread, type JobThreads } from '../../../storage';
import { startWorker } from '../start-worker';

/** A smaller job is over before a thread has started. */
const JOB_BYTES_MIN = 32 * MIB;
/** So much memory may be resident before the keyspace uses it. */
const POPULATED_BYTES = 32 * MIB;
/** A thread has failed when the main thread has waited so long for a block. */
const SILENT_MS_MAX = 10_000;

export class WorkerJobs implements JobThreads {
  private readonly running = new Set<WorkerJob>();
  private isBroken = false;

  constructor(
    private readonly node: {
      readonly world: World;
      readonly memory: { readonly account: MemoryAccount; readonly pool: BufferPool };
    },
    private readonly findProgram = installedProgram,
  ) {}

  start(job: Job, bytes: number): JobThread | null {
    if (this.isBroken || !this.isWorthAThread(bytes, THREAD_BYTES)) return null;
    try {
      const program = this.findProgram();
      if (program === null) return null;
      const thread: WorkerJob = new WorkerJob(program, job, (reason) => {
        this.running.delete(thread);
        if (reason !== null) this.failed(reason);
      });
      this.running.add(thread);
      return thread;
    } catch (error) {
      this.failed((error as Error).message);
      return null;
    }
  }

  /** Must be called when a file of so many bytes begins to load, and with 0 afterwards. */
  expectData(bytes: number): void {
    this.node.memory.pool.setFilling(this.isWorthAThread(bytes, POPULATED_BYTES));
  }

  /** Ends the threads of loads, so that data which fit without a thread still do. */
  makeRoom(): void {
    this.expectData(0);
    for (const thread of this.running) if (thread.job.kind !== 'pack') thread.stop();
  }

  private isWorthAThread(jobBytes: number, neededBytes: number): boolean {
    if (jobBytes < JOB_BYTES_MIN || availableParallelism() < 2) return false;
    const { limitBytes, usedBytes } = this.node.memory.account;
    return (
      limitBytes === Infinity || usedBytes + this.running.size * THREAD_BYTES + neededBytes <= tightBytesOf(limitBytes)
    );
  }

  private failed(reason: string): void {
    this.isBroken = true;
    this.node.world.log(
      'warning',
      `Saves and loads run on the main thread from now on, as their thread failed: ${reason}`,
    );
  }
}

class WorkerJob implements JobThread {
  readonly input = new BlockQueue();
  readonly output = new BlockQueue();
  readonly memoryBytes = THREAD_BYTES;
  readonly takesLastCore = availableParallelism() <= 2;
  private readonly status = new JobStatus();
  private readonly worker: Worker;
  private isStopped = false;
  private silentMs = 0;

  /** @param ended is called once, with the reason if the thread has failed */
  constructor(
    program: string,
    readonly job: Job,
    private readonly ended: (reason: string | null) => void,
  ) {
    const { input, output, status } = this;
    const workerData: JobData = { version: VERSION, job, status: status.memory, queues: [input.memory, output.memory] };
    this.worker = startWorker(program, { workerData });
    this.worker.on('error', (error: Error) => this.end(error.message));
    this.worker.on('exit', () => status.value !== 'done' && this.end('it has ended early'));
  }

  get state(): JobThread['state'] {
    const { value } = this.status;
    if (this.isStopped) return 'failed';
    return value === 'done' ? 'running' : value;
  }

  wait(): boolean {
    const hasBlock = this.output.waitForBlock(this.state === 'failed' ? 0 : 1);
    this.silentMs = hasBlock ? 0 : this.silentMs + 1;
    if (this.silentMs > SILENT_MS_MAX) this.end('it does not answer');
    return hasBlock;
  }

  stop(): void {
    // The error of a thread that has failed is still on its way, and ends the job with the reason.
    if (this.status.value !== 'failed') this.end(null);
  }

  private end(reason: string | null): void {
    if (this.isStopped) return;
    this.isStopped = true;
    void this.worker.terminate();
    this.ended(reason);
  }
}

function installedProgram(): string | null {
  try {
    const path = packagePath('dist/bin/server/job.js');
    return existsSync(path) ? path : null;
  } catch {
    return null;
  }
}
