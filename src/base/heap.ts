/**
 * The heap of V8, which ends the process when it is full, and which `maxmemory` does not cover.
 *
 * Whatever a client can make a daemon keep there (scripts, channels, watched keys, users) asks for room first, and is
 * refused with `noHeapRoomFor` if there is none. The heap is measured, so nothing has to be given back.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { heapStatistics, statedOldBytes } from './system/process-gauge';
import { realClock } from './world';

/** The limit of V8 includes the young generation, where nothing stays. This is its largest default size. */
const YOUNG_BYTES_MAX = 192 * 1024 * 1024;
/** Clients may fill this part of the heap. The rest is for the daemon, and for a large table that doubles. */
const USABLE_PART = 0.5;
/** Garbage is collected when a limit is exceeded by this factor, so that work near the limit still advances. */
export const COLLECT_FACTOR = 1.25;
/** While the heap is full, garbage is collected at most so often. */
const COLLECT_AGAIN_MS = 5000;
const UNMEASURED_BYTES_MAX = 256 * 1024;
const STATED_OLD_BYTES = statedOldBytes();

class Heap {
  /** The last measurement found no room at all. */
  isFull = false;
  /** The account of a process that has a memory limit. */
  account: { readonly heapBytesMax: number; readonly marginBytes: number; hasRoom(bytes: number): boolean } | null =
    null;
  private collectAtMs = 0;
  private unmeasuredBytes = 0;
  private collector: (() => void) | null = null;

  get usedBytes(): number {
    return heapStatistics().used_heap_size;
  }

  /** How full the heap may be made by clients. */
  get usableBytes(): number {
    return this.usablePartOf(heapStatistics().heap_size_limit);
  }

  /** As `hasRoom`, but cheap enough for each command: small amounts are added up before the heap is measured. */
  admits(bytes: number): boolean {
    this.unmeasuredBytes += bytes;
    if (this.unmeasuredBytes < UNMEASURED_BYTES_MAX) return true;
    if (!this.hasRoom(bytes)) return false;
    this.unmeasuredBytes = 0;
    return true;
  }

  /** Whether so many more bytes may be allocated. */
  hasRoom(bytes: number): boolean {
    // Callers allocate some megabytes more before they ask again.
    if (this.account?.hasRoom(bytes + this.account.marginBytes / 2) === false) return false;
    const { heap_size_limit: limit, used_heap_size: used } = heapStatistics();
    const usable = this.usablePartOf(limit);
    if (used <= usable) this.isFull = false;
    if (!this.isFull && used + bytes <= usable * COLLECT_FACTOR) return true;
    if (bytes > usable || (this.isFull && realClock.monotonicMs() < this.collectAtMs)) return false;
    const live = this.collect();
    this.isFull = live > usable;
    this.collectAtMs = realClock.monotonicMs() + COLLECT_AGAIN_MS;
    return live + bytes <= usable;
  }

  /** Something large has been dropped, so a full heap may have room again. */
  released(): void {
    this.collectAtMs = 0;
  }

  /** Collects garbage, and returns the bytes in use. */
  collect(): number {
    (this.collector ??= findCollector())();
    return this.usedBytes;
  }

  private usablePartOf(limitBytes: number): number {
    const oldBytesMin = Math.max(limitBytes / 3, limitBytes - YOUNG_BYTES_MAX);
    const oldBytes = Math.max(oldBytesMin, STATED_OLD_BYTES < limitBytes ? STATED_OLD_BYTES : 0);
    return Math.min(oldBytes * USABLE_PART, this.account?.heapBytesMax ?? Infinity);
  }
}

export const HEAP = new Heap();

/** The error reply to a command that the heap has not admitted. */
export function noHeapRoomFor(what: string): string {
  return `OOM the JavaScript heap has no room for ${what}; its size is set by ${HEAP.account === null ? '' : "'memory-limit' and by "}--max-old-space-size in NODE_OPTIONS`;
}

function findCollector(): () => void {
  const { gc } = globalThis as { gc?: () => void };
  if (gc !== undefined) return gc;
  setFlagsFromString('--expose-gc');
  const collector = runInNewContext('gc') as () => void;
  setFlagsFromString('--no-expose-gc');
  return collector;
}
