/**
 * Limits on memory. Values of Lua are on the heap of V8, and V8 ends the process when that is full.
 *
 * The memory of a script is the growth of the heap since it was first measured for this script. The growth includes
 * garbage, so garbage is collected before a script is refused. A second limit is for the whole heap, because compiled
 * code, globals and upvalues outlive a call.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { realClock } from '../../base';
import { MemoryError } from './errors';

/** The limit of V8 includes the young generation, where nothing stays. This is its largest default size. */
const YOUNG_BYTES_MAX = 192 * 1024 * 1024;
/** Scripts may fill this part of the heap. The rest is for the host, and for a large table that doubles. */
const USABLE_PART = 0.5;
/** Garbage is collected when a limit is exceeded by this factor, so that a script near its limit still advances. */
const COLLECT_FACTOR = 1.25;
/** A script that has caught the error and grown to this multiple of its limit is ended. */
const FATAL_FACTOR = 1.5;
/** While the heap is full, garbage is collected at most so often. */
const COLLECT_AGAIN_MS = 5000;

/** The heap of this process. */
class Heap {
  /** The last measurement found no room at all. */
  isFull = false;
  private collectAtMs = 0;
  private collector: (() => void) | null = null;

  get usedBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  /** Whether scripts may allocate so many more bytes. */
  hasRoom(bytes: number): boolean {
    const { heap_size_limit: limit, used_heap_size: used } = getHeapStatistics();
    const usable = Math.max(limit / 3, limit - YOUNG_BYTES_MAX) * USABLE_PART;
    if (used <= usable) this.isFull = false;
    if (!this.isFull && used + bytes <= usable * COLLECT_FACTOR) return true;
    if (bytes > usable || (this.isFull && realClock.monotonicMs() < this.collectAtMs)) return false;
    const live = this.collect();
    this.isFull = live > usable;
    this.collectAtMs = realClock.monotonicMs() + COLLECT_AGAIN_MS;
    return live + bytes <= usable;
  }

  /** The host has dropped scripts, so a full heap may have room again. */
  released(): void {
    this.collectAtMs = 0;
  }

  /** Collects garbage, and returns the bytes in use. */
  collect(): number {
    (this.collector ??= findCollector())();
    return this.usedBytes;
  }
}

export const HEAP = new Heap();

function findCollector(): () => void {
  const { gc } = globalThis as { gc?: () => void };
  if (gc !== undefined) return gc;
  setFlagsFromString('--expose-gc');
  const collector = runInNewContext('gc') as () => void;
  setFlagsFromString('--no-expose-gc');
  return collector;
}

/** The memory of one call of a script. */
export class MemoryBudget {
  private baselineBytes = Infinity;

  constructor(private readonly bytesMax: number) {}

  /** @throws MemoryError if there is no room for so many more bytes */
  check(bytes: number): void {
    const { bytesMax } = this;
    if (bytes > bytesMax) throw limitError('call', HEAP.isFull);
    if (!HEAP.hasRoom(bytes)) throw limitError('heap', HEAP.isFull);
    if (this.growth(HEAP.usedBytes) + bytes <= bytesMax * COLLECT_FACTOR) return;
    const live = this.growth(HEAP.collect());
    if (live + bytes > bytesMax) throw limitError('call', live > bytesMax * FATAL_FACTOR);
  }

  private growth(usedBytes: number): number {
    this.baselineBytes = Math.min(this.baselineBytes, usedBytes);
    return usedBytes - this.baselineBytes;
  }
}

function limitError(limit: MemoryError['limit'], isFatal: boolean): MemoryError {
  return Object.assign(new MemoryError(isFatal), { limit });
}
