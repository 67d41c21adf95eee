/**
 * Gives all threads of the process but the main one Linux's policy SCHED_BATCH.
 *
 * These threads collect garbage, compile and write files. If no core is idle, one that wakes up by default interrupts the
 * event loop at once, for milliseconds. With SCHED_BATCH it waits until the current time slice ends, and has the same share
 * of CPU. SCHED_IDLE is no alternative: on a busy machine, the event loop then waits a second for the collector (measured).
 */
import { readdirSync, readFileSync } from 'node:fs';
import { makeBatchThreads } from '../net';

/** Returns null, or the reason why a thread keeps its policy. */
export function useBatchThreads(): string | null {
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
