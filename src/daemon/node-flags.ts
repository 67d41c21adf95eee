/**
 * Flags of Node for the daemons and workers that this package starts. A running process cannot change them.
 *
 * Node starts four threads for V8, whatever the machine. They all compile when the first load arrives. If several daemons
 * share few cores, an event loop then waits more than a second for a core: leases end, and a master is replaced.
 * A lower priority for these threads is no alternative: on a busy machine, a killed process then keeps its ports six
 * times as long (measured).
 */
import { availableParallelism } from 'node:os';

const NODE_DEFAULT_THREADS = 4;

/** Leaves one core to the event loop, unless NODE_OPTIONS sets the number of threads. */
export function nodeFlags(cores = availableParallelism(), nodeOptions = process.env.NODE_OPTIONS ?? ''): string[] {
  if (cores > NODE_DEFAULT_THREADS || /--v8[-_]pool[-_]size\b/.test(nodeOptions)) return [];
  return [`--v8-pool-size=${Math.max(1, cores - 1)}`];
}
