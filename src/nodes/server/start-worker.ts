import { existsSync, readFileSync } from 'node:fs';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { KIB, MIB } from '../../base';

const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 1, codeRangeSizeMb: 16, stackSizeMb: 1 };
/** V8 ends the whole process if it cannot reserve the addresses for a thread. */
const FREE_ADDRESS_BYTES_MIN = 512 * MIB;

/** Starts a small thread that does not keep the process alive. It throws if that is not possible. */
export function startWorker(program: string, options: Pick<WorkerOptions, 'eval' | 'workerData'>): Worker {
  if (freeAddressBytes() < FREE_ADDRESS_BYTES_MIN) throw new Error('the limit of virtual memory is too low');
  // Without flags and environment, the thread loads nothing that `--require` or `--import` names.
  const worker = new Worker(program, { execArgv: [], env: {}, resourceLimits: RESOURCE_LIMITS, ...options });
  worker.unref();
  return worker;
}

/** What `ulimit -v` leaves to this process; Infinity if there is no limit, or the system does not tell it. */
function freeAddressBytes(): number {
  if (!existsSync('/proc/self/limits')) return Infinity;
  const limit = /^Max address space\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'));
  const used = /^VmSize:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'));
  return limit === null || used === null ? Infinity : Number(limit[1]) - Number(used[1]) * KIB;
}
