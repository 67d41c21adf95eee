/**
 * What the thread of a job does. It blocks whenever it has to wait for the main thread.
 */
import { readSync } from 'node:fs';
import { VERSION, type ReadableFile } from '../../base';
import { inspectAhead } from '../aof/inspection-ahead';
import { expandAhead } from '../rdb/expansion';
import { packBlocks } from '../snapshot/packing';
import { BlockQueue } from './block-queue';
import { JobStatus, type JobData, type SharedFile } from './job';

export function runJob({ job, queues, status: memory, version }: JobData): void {
  const status = new JobStatus(memory);
  try {
    if (version !== VERSION) throw new Error(`version ${VERSION} has been installed in place of ${version}`);
    const [input, output] = queues.map((queue) => new BlockQueue(queue));
    status.value = 'running';
    if (job.kind === 'pack') packBlocks(job.plan, input, output);
    else if (job.kind === 'expand') expandAhead(readable(job.file), job.from, job.layouts, output);
    else inspectAhead(readable(job.file), job.options, output);
    status.value = 'done';
  } catch (error) {
    status.value = 'failed';
    throw error;
  }
}

function readable({ descriptor, size }: SharedFile): ReadableFile {
  return {
    size,
    read: (into, start, end, position) => readSync(descriptor, into, start, end - start, position),
    close: () => undefined,
  };
}
