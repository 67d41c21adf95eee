/**
 * Returns the memory of a buffer to the operating system, without waiting for a garbage collection.
 *
 * JavaScript can do this only by detaching the buffer. But at the first detached buffer of a thread, V8 drops all compiled
 * code that uses typed arrays, and from then on checks each access for it. That makes commands up to a quarter slower
 * (measured, Node 20). So a function of an addon is used instead if there is one. It frees the pages, and leaves the empty
 * buffer to the garbage collector.
 */
import { copyBytes } from './bytes';
import { realTimers } from './world';

/** Freeing so many bytes takes about 0.4 ms on Linux. */
const STEP_BYTES = 4 * 1024 * 1024;
const BETWEEN_STEPS_MS = 1;
const MOVED_BYTES = 1024 * 1024;

/** Frees the pages that lie completely within these bytes. Returns false if the system refuses. */
export type DropPages = (bytes: Uint8Array) => boolean;

let dropPages: DropPages | null = null;
let trimMalloc: (() => void) | undefined;

/** Applies to the whole thread. With null, buffers are detached. */
export function discardBy(drop: DropPages | null, trim?: () => void): void {
  dropPages = drop;
  trimMalloc = trim;
}

/** Frees the pages of buffers that were collected as garbage, if there is an addon for it. */
export function discardCollected(): void {
  trimMalloc?.();
}

/** Frees the pages within these bytes if there is an addon for it. Their content is undefined afterwards. */
export function discardPart(bytes: Uint8Array): void {
  dropPages?.(bytes);
}

/** Copies bytes to the start of `target`. A long source is freed on the way, so that the two are never both in memory. */
export function moveBytes(source: Uint8Array, start: number, end: number, target: Uint8Array): void {
  for (let from = start; from < end; from += MOVED_BYTES) {
    copyBytes(source, from, Math.min(end, from + MOVED_BYTES), target, from - start);
    if (end - from > MOVED_BYTES) discardPart(source.subarray(from, from + MOVED_BYTES));
  }
}

/** Frees a buffer at once. Its views must not be used afterwards: they are empty, or read zeros. */
export function discard(memory: ArrayBuffer): void {
  if (dropPages?.(new Uint8Array(memory)) !== true) memory.transfer(0);
}

/** The same in short steps, if that is possible. The first step runs at once. */
export function discardGradually(memory: ArrayBuffer, end = STEP_BYTES): void {
  // Each step begins at 0, so that no page is left between two steps. Pages that are free cost almost nothing.
  if (end >= memory.byteLength) discard(memory);
  else if (dropPages?.(new Uint8Array(memory, 0, end)) !== true) memory.transfer(0);
  else realTimers.after(BETWEEN_STEPS_MS, () => discardGradually(memory, end + STEP_BYTES));
}
