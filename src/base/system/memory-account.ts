/**
 * MemoryAccount: keeps a process within `memory-limit`.
 *
 * The account is the resident size that the system reports, and the buffers of sockets. A sum of our own counters would miss the garbage of the heap
 * and what malloc keeps, and the kernel kills by these two. A measurement takes some microseconds. So it is repeated
 * only when enough time has passed, or enough bytes were announced, for the process to have come near the next mark.
 *
 * Three marks lie one *margin* apart below the limit (memory-budget.ts). The owner decides what happens above each of them:
 *
 *   tight       Memory is won back without harm to clients.
 *   full        Whatever would take more waits, or is refused.
 *   exhausted   Clients are closed. The last margin is for what is allocated between two measurements.
 */
import { assert } from '../errors';
import { BufferPool, buffers, lastingBuffers } from '../buffers';
import { discardCollected } from '../discard';
import { HEAP } from '../heap';
import { Output } from '../output';
import { MIB } from '../units';
import type { World } from '../world';
import { marginBytesOf, tightBytesOf } from './memory-budget';
import { heapStatistics, residentBytes } from './process-gauge';

/** With less room than this above its size at the start, a process would refuse all work. */
const WORK_BYTES_MIN = 64 * MIB;
const SMALL_LIMIT_BYTES_MAX = 512 * MIB;
const HEAP_SHARE = 1 / 4;
/** No process fills fresh pages faster. */
const GROWTH_BYTES_PER_MS = 4 * MIB;
/** Garbage is collected again after this time even if the process has not grown. */
const COLLECT_AGAIN_MS = 5000;
const PURGE_AGAIN_MS = 20;

export interface AccountOwner {
  /** Its pool, besides the common ones. */
  readonly pool?: BufferPool;
  /** Bytes that it has allocated, and that count although their pages may not be touched yet. */
  readonly reservedBytes?: number;
  /** Is called after each measurement, also in the middle of a command. */
  measured?(): void;
  /** See `Output.onGrowth`. */
  outputGrows?(out: Output, bytes: number): void;
  /** See `BufferPool.onLargeTake`. */
  bufferWanted?(bytes: number, isScratch: boolean): void;
  /** Its parts of the account, by their names in INFO and in the metrics. */
  parts(): Record<string, number>;
}

export class MemoryAccount {
  limitBytes = Infinity;
  /** The last measurement, and the one before the node did any work. */
  usedBytes = 0;
  startBytes = 0;
  /** The part of `usedBytes` that the kernel keeps for sockets. */
  socketBytes = 0;
  isTight = false;
  isFull = false;
  isExhausted = false;

  private measureAtMs = Infinity;
  /** So many more bytes may be announced before the next measurement. */
  private creditBytes = Infinity;
  private purgeAtMs = 0;
  private collectAtMs = 0;
  private collectAtBytes = 0;

  constructor(
    private readonly world: World,
    private readonly owner: AccountOwner,
  ) {}

  get marginBytes(): number {
    return marginBytesOf(this.limitBytes);
  }

  get fullBytes(): number {
    return tightBytesOf(this.limitBytes) + this.marginBytes;
  }

  get exhaustedBytes(): number {
    return this.fullBytes + this.marginBytes;
  }

  get heapBytesMax(): number {
    return this.limitBytes * HEAP_SHARE;
  }

  /**
   * @param givenBytes the setting, in which 0 stands for the limit of the container
   * @param shareOf returns the part of this process, if several have one limit
   */
  open(givenBytes: number, shareOf = (bytes: number): number => bytes): void {
    const { memory } = this.world;
    if (memory === undefined) return;
    // A limit may be set later, when the process has data.
    this.startBytes ||= memory.residentBytes();
    const limitBytes = givenBytes || memory.limitBytes;
    if (limitBytes === null) return;
    const bytesMin = this.startBytes + WORK_BYTES_MIN;
    this.limitBytes = Math.max(bytesMin, Math.floor(shareOf(limitBytes)));
    if (this.limitBytes === bytesMin)
      this.world.log(
        'warning',
        `The memory limit is too low to be kept: this node needs ${Math.ceil(bytesMin / MIB)} MiB, and has ${Math.floor(shareOf(limitBytes) / MIB)}. Raise 'memory-limit', or let fewer workers share it`,
      );
    if (this.limitBytes <= SMALL_LIMIT_BYTES_MAX) memory.economise?.();
    HEAP.account = this;
    BufferPool.onLargeTake = (bytes, isScratch) => this.owner.bufferWanted?.(bytes, isScratch);
    Output.onGrowth = (out, bytes) => {
      this.owner.outputGrows?.(out, bytes);
      this.announce(bytes);
    };
    this.measure();
  }

  close(): void {
    if (HEAP.account === this) HEAP.account = Output.onGrowth = BufferPool.onLargeTake = null;
  }

  /** Measures if that is due. To be called before each piece of work, and regularly. */
  check(nowMs: number): void {
    if (nowMs >= this.measureAtMs) this.measure();
  }

  /** So many bytes are going to be allocated in any case. */
  announce(bytes: number): void {
    if (this.creditBytes < 0) this.measure();
    this.creditBytes -= bytes;
  }

  /** Much was freed, so the next question needs a new measurement. */
  invalidate(): void {
    this.measureAtMs = 0;
  }

  /** Much has become garbage, so a collection is worth its pause. */
  expectGarbage(): void {
    this.collectAtBytes = 0;
  }

  /** Whether so many more bytes would not exhaust the process. */
  hasRoom(bytes: number): boolean {
    if (this.limitBytes === Infinity) return true;
    if (bytes > this.creditBytes) this.measure(bytes);
    else this.check(this.world.clock.monotonicMs());
    return this.usedBytes + bytes <= this.exhaustedBytes;
  }

  /** What the memory of the process is used for. `other` is the program, and what malloc and the pools keep. */
  parts(): Record<string, number> {
    const known = { ...this.owner.parts(), heap: heapStatistics().total_heap_size };
    return {
      ...known,
      sockets: this.socketBytes,
      other: Math.max(
        0,
        Object.values(known).reduce((rest, bytes) => rest - bytes, residentBytes()),
      ),
    };
  }

  get state(): 'ok' | 'tight' | 'full' {
    return this.isFull ? 'full' : this.isTight ? 'tight' : 'ok';
  }

  private measure(wantedBytes = 0): void {
    const { limitBytes, marginBytes } = this;
    const nowMs = this.world.clock.monotonicMs();
    const tightBytes = tightBytesOf(limitBytes);
    this.read();
    if (this.usedBytes + wantedBytes > tightBytes) this.winBack(nowMs, tightBytes - wantedBytes);
    const { usedBytes } = this;
    this.collectAtBytes = Math.min(this.collectAtBytes, usedBytes + marginBytes);
    this.isTight = usedBytes > tightBytes;
    this.isFull = usedBytes > this.fullBytes;
    this.isExhausted = usedBytes > this.exhaustedBytes;
    this.creditBytes = Math.max(tightBytes - usedBytes, marginBytes / 4) / 8;
    this.measureAtMs = nowMs + Math.max(1, (tightBytes - usedBytes) / GROWTH_BYTES_PER_MS);
    this.owner.measured?.();
  }

  private read(): void {
    const { limitBytes, marginBytes } = this;
    const memory = this.world.memory!;
    const ownBytes = Math.max(memory.residentBytes(), this.startBytes + (this.owner.reservedBytes ?? 0));
    const budgetBytes = Math.max(marginBytes, Math.min(4 * marginBytes, (tightBytesOf(limitBytes) - ownBytes) / 2));
    this.socketBytes = memory.socketBytes?.(budgetBytes, limitBytes === memory.limitBytes) ?? 0;
    this.usedBytes = ownBytes + this.socketBytes;
  }

  /** Returns what nobody uses. Both steps are too slow for each measurement. */
  private winBack(nowMs: number, goalBytes: number): void {
    const isUrgent = this.usedBytes > goalBytes + this.marginBytes;
    if (nowMs < this.purgeAtMs && !isUrgent) return;
    if (nowMs >= this.purgeAtMs) {
      this.purgeAtMs = nowMs + PURGE_AGAIN_MS;
      discardCollected();
    }
    for (const pool of [buffers, lastingBuffers, this.owner.pool]) pool?.purge();
    this.read();
    const isDue = this.usedBytes > this.collectAtBytes || (isUrgent && nowMs >= this.collectAtMs);
    if (this.usedBytes <= goalBytes || !isDue) return;
    HEAP.collect();
    discardCollected();
    this.read();
    this.collectAtMs = nowMs + COLLECT_AGAIN_MS;
    this.collectAtBytes = this.usedBytes + this.marginBytes;
  }

  checkInvariants(): void {
    const { usedBytes } = this;
    assert(this.isTight === usedBytes > tightBytesOf(this.limitBytes), '`isTight` follows the last measurement');
    assert(this.isFull === usedBytes > this.fullBytes, '`isFull` follows the last measurement');
    assert(this.isExhausted === usedBytes > this.exhaustedBytes, '`isExhausted` follows the last measurement');
  }
}
