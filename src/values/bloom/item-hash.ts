/**
 * The two hashes of an item, from which its bits follow: in a layer of m bits, bit i is (first + i × step) mod 2^64 mod m.
 * The first hash is the seed of the second. Seeds and formula are those of Redis.
 *
 * A layer has whole bytes. So the lowest three bits of such a sum choose the bit in a byte, and only the other 61 are
 * divided. The sums are the same for all layers, and each is computed when the first layer asks for it.
 *
 * Source of the hash of 32 bits: Austin Appleby, MurmurHash2 (public domain).
 */
import { readInt32 } from '../../base';
import type { Kernel } from '../../storage/memory/wasm/assembler';
import { AREA_BYTES, compile, hasKernels, OUTPUT_AT, stage, workspace } from '../../storage/memory/wasm/workspace';
import { MurmurHash } from '../hyperloglog/murmur-hash';
import { hashRoutine } from './hash-kernel';
import { HASHES_MAX } from './shape';

const SEED_LOW = 0x5bd1e995;
const SEED_HIGH = 0xc6a4a793 | 0;
const NARROW_SEED = 0x9747b28c | 0;
const NARROW_MULTIPLIER = 0x5bd1e995;

/** It is more than the rounding errors of a dividend and its quotient, so that no quotient is too large. */
const MARGIN = 2048;

/** For each sum of the current item: its upper 61 bits less the margin; the lowest 32 of these; and its other three bits. */
const DIVIDENDS = new Float64Array(HASHES_MAX);
const LOWEST_BITS = new Int32Array(HASHES_MAX);
const SHIFTS = new Uint8Array(HASHES_MAX);

let kernel: Kernel | null = null;

class ItemHash {
  /** The number of sums that are computed. `sum` is the next one. */
  private known = 0;
  private readonly sum = new MurmurHash();
  private readonly step = new MurmurHash();

  /** Hashes `buffer[start, end)`, with 64 bits if `isWide`, and otherwise with 32. */
  of(buffer: Uint8Array, start: number, end: number, isWide: boolean): void {
    const { sum, step } = this;
    this.known = 0;
    if (isWide && end - start <= AREA_BYTES && hasKernels()) {
      const at = stage(buffer, start, end);
      kernel ??= compile(hashRoutine())[0];
      kernel(at, at + end - start);
      const { words } = workspace();
      sum.low = words[OUTPUT_AT >> 2] | 0;
      sum.high = words[(OUTPUT_AT >> 2) + 1] | 0;
      step.low = words[(OUTPUT_AT >> 2) + 2] | 0;
      step.high = words[(OUTPUT_AT >> 2) + 3] | 0;
    } else if (isWide) {
      sum.of(buffer, start, end, SEED_LOW, SEED_HIGH);
      step.of(buffer, start, end, sum.low, sum.high);
    } else {
      sum.low = narrowHash(buffer, start, end, NARROW_SEED);
      step.low = narrowHash(buffer, start, end, sum.low);
      sum.high = step.high = 0;
    }
  }

  /**
   * Returns the byte that has bit i of the item, in a layer of fewer than 2^31 − 2^12 bytes. `inverse` is 1 / `bytes`.
   * The bit must be prepared.
   *
   * The dividend has 61 bits, so doubles give a quotient that leaves a rest of up to `bytes` + 2^12. That rest still
   * fits into 32 bits, and is therefore exact if it is computed from the lowest 32 bits of all numbers.
   */
  byte(i: number, bytes: number, inverse: number): number {
    return (((LOWEST_BITS[i] - Math.imul(DIVIDENDS[i] * inverse, bytes)) >>> 0) % (bytes >>> 0)) | 0;
  }

  /** Returns the position of bit i in its byte. */
  shift(i: number): number {
    return SHIFTS[i];
  }

  /** Computes the sums of the first `count` bits. */
  prepare(count: number): void {
    while (this.known < count) this.computeNext();
  }

  private computeNext(): void {
    const { sum, step } = this;
    const { low, high } = sum;
    const i = this.known++;
    DIVIDENDS[i] = (high >>> 0) * 2 ** 29 + (low >>> 3) - MARGIN;
    LOWEST_BITS[i] = (high << 29) | (low >>> 3);
    SHIFTS[i] = low & 7;
    sum.low = (low + step.low) | 0;
    const carry = ((low & step.low) | ((low | step.low) & ~sum.low)) >>> 31;
    sum.high = (high + step.high + carry) | 0;
  }
}

/** The item that was hashed last. All filters share it. */
export const itemHash = new ItemHash();

function narrowHash(buffer: Uint8Array, start: number, end: number, seed: number): number {
  let hash = seed ^ (end - start);
  let at = start;
  for (; at + 4 <= end; at += 4) {
    const word = Math.imul(readInt32(buffer, at), NARROW_MULTIPLIER);
    hash = Math.imul(hash, NARROW_MULTIPLIER) ^ Math.imul(word ^ (word >>> 24), NARROW_MULTIPLIER);
  }
  for (let i = at; i < end; i++) hash ^= buffer[i] << ((i - at) << 3);
  if (at < end) hash = Math.imul(hash, NARROW_MULTIPLIER);
  hash = Math.imul(hash ^ (hash >>> 13), NARROW_MULTIPLIER);
  return hash ^ (hash >>> 15);
}
