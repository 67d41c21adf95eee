/**
 * Limits on memory. Values of Lua are on the heap of V8, and V8 ends the process when that is full.
 *
 * The memory of a script is the growth of the heap since it was first measured for this script. The growth includes
 * garbage, so garbage is collected before a script is refused. A second limit is for the whole heap, because compiled
 * code, globals and upvalues outlive a call.
 */
import { COLLECT_FACTOR, HEAP } from '../../base';
import { MemoryError } from './errors';

/** A script that has caught the error and grown to this multiple of its limit is ended. */
const FATAL_FACTOR = 1.5;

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
