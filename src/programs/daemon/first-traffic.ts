/** Prepares a data node or a proxy for its first clients. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { MIB, type World } from '../../base';
import { currentTransport, makeBatchThreads } from '../../net';

/** A warm-up leaves a process about 10 MiB larger, which one with a lower limit needs for its work. */
const LIMIT_BYTES_MIN = 200 * MIB;
const LOAD_FILE = '/proc/loadavg';

/**
 * Must come before the node is made, so that its objects get the shapes for which the code was compiled.
 * @param settings the workers of a proxy share its memory limit
 */
export async function prepareForTraffic(
  { log, memory }: World,
  settings: { readonly 'memory-limit': number; readonly workers?: number },
  warmUp: () => Promise<void>,
): Promise<void> {
  const limitBytes =
    (settings['memory-limit'] || (memory?.limitBytes ?? Infinity)) / Math.max(1, settings.workers ?? 1);
  if (limitBytes >= LIMIT_BYTES_MIN && !isOverloaded()) await warmUp();
  const reason = currentTransport() === 'native' ? useBatchThreads() : null;
  if (reason !== null) log('verbose', `Background threads keep their scheduling policy: ${reason}`);
}

/**
 * Where processes already wait for a core, a warm-up would delay the start by seconds, and slow down the nodes that serve.
 * The numbers are the host's, also in a container.
 */
function isOverloaded(): boolean {
  const limit = 1.5 * cpus().length;
  if (loadavg()[0] <= limit) return false;
  // The average stays high for a minute after the load has gone. Linux also tells how many threads want to run now.
  return !existsSync(LOAD_FILE) || Number.parseInt(readFileSync(LOAD_FILE, 'latin1').split(' ')[3], 10) > limit;
}

/**
 * Gives all threads of the process but the main one Linux's policy SCHED_BATCH. Returns null, or the reason why not.
 *
 * These threads collect garbage, compile and write files. If no core is idle, one that wakes up by default interrupts the
 * event loop at once, for milliseconds. With SCHED_BATCH it waits until the current time slice ends, and has the same share
 * of CPU. SCHED_IDLE is no alternative: on a busy machine, the event loop then waits a second for the collector (measured).
 */
function useBatchThreads(): string | null {
  try {
    // The `SystemCallFilter` of a systemd unit ends a process that makes a forbidden call.
    const isFiltered = /^Seccomp:\s*2/m.test(readFileSync('/proc/self/status', 'latin1'));
    if (isFiltered && process.env.INVOCATION_ID !== undefined) return 'systemd filters system calls';
    const threads = readdirSync('/proc/self/task').map(Number);
    makeBatchThreads(threads.filter((thread) => thread !== process.pid));
    return null;
  } catch (error) {
    return (error as Error).message.split('\n')[0];
  }
}
