import module from 'node:module';
import { availableParallelism } from 'node:os';
import { setFlagsFromString } from 'node:v8';

const NODE_DEFAULT_THREADS = 4;
/** In another version of Node, a flag of V8 may be unknown or have another effect. It then runs with its defaults. */
const TRIED_VERSION = 26;

export function isTriedNode(): boolean {
  return Number.parseInt(process.versions.node, 10) === TRIED_VERSION;
}

function setFlag(flag: string): void {
  if (isTriedNode()) setFlagsFromString(flag);
}

/**
 * Flags of Node for daemons and workers. A running process cannot change them: see thread-count.ts.
 *
 * Node starts four threads for V8, whatever the machine. They all compile when the first load arrives. If several daemons
 * share few cores, an event loop then waits more than a second for a core: leases end, and a master is replaced.
 * A lower priority for these threads is no alternative: on a busy machine, a killed process then keeps its ports six
 * times as long (measured).
 * So one core is left to the event loop, unless NODE_OPTIONS sets the number of threads.
 */
export function nodeFlags(cores = availableParallelism(), nodeOptions = process.env.NODE_OPTIONS ?? ''): string[] {
  if (cores > NODE_DEFAULT_THREADS || /--v8[-_]pool[-_]size\b/.test(nodeOptions)) return [];
  return [`--v8-pool-size=${Math.max(1, cores - 1)}`];
}

/** Sets the flags of V8 that every daemon runs with. */
export function tuneV8(): void {
  // The program is loaded by now. Node would keep its compiled code in memory until the process ends, and a kill would lose
  // it. Deno lacks this function.
  module.flushCompileCache?.();
  // Keeps warmed-up code compiled. By default V8 drops the bytecode of functions that were not called for a
  // while. The next call, such as a save after a quiet minute, would then take a millisecond longer.
  setFlag('--no-flush-bytecode');
  // Code that all five kinds of collections share stays fast. By default V8 gives up at the fifth class.
  setFlag('--max-valid-polymorphic-map-count=10');
  // When a field of integers gets a double, V8 deprecates the map of its object. A field of another object can keep that map as its
  // type, and then every compilation of code that stores there is aborted, without end. That doubled the cost of all
  // commands (measured, Node 20).
  setFlag('--no-track-field-types');
}

/**
 * For daemons that pass the commands of clients through many small functions. With these budgets V8 inlines most of them,
 * which saves about 9 % of CPU over many workloads (measured, Node 26). Compiling then takes longer and needs more memory.
 */
export function inlineMore(): void {
  setFlag('--max-inlined-bytecode-size=1000');
  setFlag('--max-inlined-bytecode-size-cumulative=6000');
  setFlag('--max-inlined-bytecode-size-absolute=20000');
}

/** Keeps the young generation of the heap at its size. It would grow to 64 MiB (measured, Node 26). */
export function economise(): void {
  setFlag('--semi-space-growth-factor=1');
}

/** While this is on, V8 soon compacts the heap in steps, and keeps its young generation small. */
export function preferSmallHeap(isOn: boolean): void {
  setFlag(isOn ? '--optimize-for-size' : '--no-optimize-for-size');
}
