/**
 * The inspection of an append-only file as a job. The tag of each block says up to which offset the file may be
 * executed, so the main thread can follow directly behind.
 */
import { CacheError, EMPTY_BUFFER, MIB, type ReadableFile } from '../../base';
import type { BlockQueue } from '../jobs/block-queue';
import { LAST_BLOCK, resultIn, sendResult, type JobThread } from '../jobs/job';
import { AofInspection, type AofFileOptions } from './inspection';

/** What is known of a file after its inspection. */
export type Verdict = Pick<AofInspection, 'end' | 'endsWithBatch' | 'sealStart' | 'tear'>;

/** A longer command would be in the memory of both threads at once. */
const WINDOW_BYTES_MAX = 4 * MIB;

/**
 * The job. Its result is empty if the file is refused, or has a very long command. The main thread then inspects the file
 * itself, and throws the error if there is one.
 */
export function inspectAhead(file: ReadableFile, options: AofFileOptions, output: BlockQueue): void {
  const read: ReadableFile['read'] = (into, start, end, position) => {
    if (into.length > WINDOW_BYTES_MAX) throw new CacheError('OUT_OF_MEMORY', 'a command is too long for this thread');
    return file.read(into, start, end, position);
  };
  const inspection = new AofInspection({ ...file, read }, options);
  try {
    // A full queue must not stop it: the main thread may be far behind.
    while (!inspection.step(() => true)) if (output.room > 0) output.send(EMPTY_BUFFER, inspection.end);
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return sendResult(output, {});
  }
  const { end, endsWithBatch, sealStart, tear } = inspection;
  sendResult(output, { verdict: { end, endsWithBatch, sealStart, tear } satisfies Verdict });
}

/** The results of the job, for the main thread. */
export class InspectionAhead {
  verdict: Verdict | null = null;
  /** Whether no more results will come. */
  isOver = false;
  /** The commands before this offset may be executed. */
  end = 0;

  constructor(private readonly thread: JobThread) {}

  /** Takes the new results. It waits a moment if there are none. */
  follow(): void {
    const { thread } = this;
    const { output } = thread;
    if (!thread.wait() && thread.state === 'failed') return this.stop();
    for (; output.hasBlock && output.tag !== LAST_BLOCK; output.release()) this.end = output.tag;
    if (!output.hasBlock || output.tag !== LAST_BLOCK) return;
    this.verdict = (resultIn(output) as { verdict?: Verdict }).verdict ?? null;
    this.stop();
  }

  stop(): void {
    this.isOver = true;
    this.thread.stop();
  }
}
