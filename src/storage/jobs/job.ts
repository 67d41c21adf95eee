/**
 * A job is work on bytes that a second thread can do for one save or load. This file has what both threads know of it.
 * The main thread only polls, and each user of a job can also do its work in line.
 */
import type { ReadableFile } from '../../base';
import type { AofFileOptions } from '../aof/inspection';
import type { PackPlan } from '../snapshot/packers';
import type { BlockQueue } from './block-queue';

/** A file that the main thread has open. A path could name another file by the time at which the thread opens it. */
export interface SharedFile {
  readonly descriptor: number;
  readonly size: number;
}

export type Job =
  | { readonly kind: 'pack'; readonly plan: PackPlan }
  | { readonly kind: 'expand'; readonly file: SharedFile; readonly from: number; readonly layouts: readonly string[] }
  | { readonly kind: 'inspect'; readonly file: SharedFile; readonly options: AofFileOptions };

/** The thread of a job, as the main thread sees it. */
export interface JobThread {
  readonly input: BlockQueue;
  readonly output: BlockQueue;
  /** The blocks that a failed thread has published are still valid. */
  readonly state: 'starting' | 'running' | 'failed';
  /** About how much memory the thread and its queues take. */
  readonly memoryBytes: number;
  /** Whether it and the main thread leave no core to others. */
  readonly takesLastCore: boolean;
  /** Blocks for at most a millisecond, and returns whether `output` has a block. A thread that stays silent fails. */
  wait(): boolean;
  /** Must be called when the job is over, however it has ended. */
  stop(): void;
}

export interface JobThreads {
  /** Returns null if a job over so many bytes is to be done in line. */
  start(job: Job, bytes: number): JobThread | null;
}

/** The tag of the last block of a job. */
export const LAST_BLOCK = Infinity;

/** Returns null for a file that only this thread can read. */
export function sharedFileOf({ descriptor, size }: ReadableFile): SharedFile | null {
  return descriptor === undefined ? null : { descriptor, size };
}

/** Ends a job with a small result. */
export function sendResult(output: BlockQueue, result: object): void {
  output.send(Buffer.from(JSON.stringify(result)), LAST_BLOCK);
}

export function resultIn(output: BlockQueue): unknown {
  return JSON.parse(output.block.toString());
}

/** What a thread gets at its start. */
export interface JobData {
  /** An upgrade may have replaced the program of the thread under a running node. */
  readonly version: string;
  readonly job: Job;
  readonly status: SharedArrayBuffer;
  readonly queues: readonly [input: SharedArrayBuffer, output: SharedArrayBuffer];
}

const STATUSES = ['starting', 'running', 'done', 'failed'] as const;

/** How far a thread is. It is in shared memory, because the main thread may not reach its event loop during a load. */
export class JobStatus {
  private readonly word: Int32Array;

  constructor(readonly memory = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)) {
    this.word = new Int32Array(memory);
  }

  get value(): (typeof STATUSES)[number] {
    return STATUSES[Atomics.load(this.word, 0)];
  }

  set value(value: (typeof STATUSES)[number]) {
    Atomics.store(this.word, 0, STATUSES.indexOf(value));
  }
}
