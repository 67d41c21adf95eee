/**
 * Ghosts: what S3-FIFO remembers of evicted keys, and the size of its queue that follows from their return.
 *
 * A hash has one cell of 16 bits, which a later key overwrites: 8 bits of fingerprint (never 0), one for whether the key
 * left from the queue, one for whether it was missed since, and 6 for the time, counted in evictions from that side.
 * A key that is missed soon after it left would have stayed if its side were a little larger, so that side grows. The
 * idea is that of ARC (Megiddo and Modha, FAST 2003).
 */

const FROM_QUEUE = 0x80;
const WAS_MISSED = 0x40;
const TICK_MASK = 0x3f;
/** So many ticks pass while a side evicts as many keys as the cache has. */
const TICKS_PER_TURNOVER = 16;
const CELLS_PER_KEY = 1.5;
/** A new key stays at least until this share of the memory was written after it. */
const QUEUE_SHARE_MIN = 0.05;
const QUEUE_SHARE_MAX = 0.6;
/** A side grows by so many keys if one is missed right after it left, and by less if that happens later. */
const STEP_KEYS = 2;

export class Ghosts {
  /** The share of the memory that new keys should have. */
  queueShare = 0.1;
  private cells = new Uint16Array(0);
  /** The share of one key in all keys. */
  private keyShare = 0;
  /** The time of the main part, and of the queue. */
  private readonly ticks = new Float64Array(2);

  get usedBytes(): number {
    return this.cells.length * 2;
  }

  /** Starts again with another table if the number of keys has changed much. */
  fit(keys: number): void {
    const wanted = Math.ceil(keys * CELLS_PER_KEY);
    if (wanted > this.cells.length * 1.25 || wanted < this.cells.length / 2) this.cells = new Uint16Array(wanted);
    this.keyShare = 1 / Math.max(1, keys);
  }

  add(hash: number, isFromQueue: boolean): void {
    if (this.cells.length === 0) return;
    const side = isFromQueue ? 1 : 0;
    this.ticks[side] += TICKS_PER_TURNOVER * this.keyShare;
    this.cells[this.cellOf(hash)] = (fingerprint(hash) << 8) | (side * FROM_QUEUE) | (this.ticks[side] & TICK_MASK);
  }

  /** Notes that a missing key is wanted. Returns whether it was evicted lately. */
  recall(hash: number): boolean {
    if (this.cells.length === 0) return false;
    const at = this.cellOf(hash);
    const cell = this.cells[at];
    if (cell >>> 8 !== fingerprint(hash)) return false;
    if ((cell & WAS_MISSED) !== 0) return true;
    this.cells[at] = cell | WAS_MISSED;
    const isFromQueue = (cell & FROM_QUEUE) !== 0;
    const age = 1 + ((this.ticks[isFromQueue ? 1 : 0] - (cell & TICK_MASK)) & TICK_MASK);
    const step = ((isFromQueue ? 1 : -1) * STEP_KEYS * this.keyShare) / (age * age);
    this.queueShare = Math.min(QUEUE_SHARE_MAX, Math.max(QUEUE_SHARE_MIN, this.queueShare + step));
    return true;
  }

  /** Loads the cell of a hash into the processor's cache. The caller must keep the result. */
  load(hash: number): number {
    return this.cells.length === 0 ? 0 : this.cells[this.cellOf(hash)];
  }

  private cellOf(hash: number): number {
    return ((hash >>> 0) * this.cells.length * 2 ** -32) >>> 0;
  }
}

const fingerprint = (hash: number): number => hash & 0xff || 1;
