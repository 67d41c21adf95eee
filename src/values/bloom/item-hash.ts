/**
 * The two hashes of an item, from which its bits follow: in a layer of m bits, bit i is (first + i × step) mod 2^64 mod m.
 * The first hash is the seed of the second. Seeds and formula are those of Redis.
 *
 * A layer has whole bytes. So the lowest three bits of such a sum choose the bit in a byte, and only the other 61 are
 * divided.
 *
 * Source of the hash of 32 bits: Austin Appleby, MurmurHash2 (public domain).
 */
import { readInt32 } from '../../base';
import type { Kernel } from '../../storage/memory/wasm/assembler';
import { AREA_BYTES, compile, hasKernels, OUTPUT_AT, stage, workspace } from '../../storage/memory/wasm/workspace';
import { MurmurHash } from '../hyperloglog/murmur-hash';
import { hashRoutine } from './hash-kernel';

const SEED_LOW = 0x5bd1e995;
const SEED_HIGH = 0xc6a4a793 | 0;
const NARROW_SEED = 0x9747b28c | 0;
const NARROW_MULTIPLIER = 0x5bd1e995;

/** It is more than the rounding errors of a dividend and its quotient, so that no quotient is too large. */
const MARGIN = 2048;

let kernel: Kernel | null = null;

class ItemHash {
  readonly first = new MurmurHash();
  readonly step = new MurmurHash();

  /** Hashes `buffer[start, end)`, with 64 bits if `isWide`, and otherwise with 32. */
  of(buffer: Uint8Array, start: number, end: number, isWide: boolean): void {
    const { first, step } = this;
    if (isWide && end - start <= AREA_BYTES && hasKernels()) {
      const at = stage(buffer, start, end);
      kernel ??= compile(hashRoutine())[0];
      kernel(at, at + end - start);
      const { words } = workspace();
      first.low = words[OUTPUT_AT >> 2] | 0;
      first.high = words[(OUTPUT_AT >> 2) + 1] | 0;
      step.low = words[(OUTPUT_AT >> 2) + 2] | 0;
      step.high = words[(OUTPUT_AT >> 2) + 3] | 0;
    } else if (isWide) {
      first.of(buffer, start, end, SEED_LOW, SEED_HIGH);
      step.of(buffer, start, end, first.low, first.high);
    } else {
      first.low = narrowHash(buffer, start, end, NARROW_SEED);
      step.low = narrowHash(buffer, start, end, first.low);
      first.high = step.high = 0;
    }
  }
}

/** The item that was hashed last. All filters share it. */
export const itemHash = new ItemHash();

/**
 * Returns the byte that the sum with these halves chooses, in a layer of at most 2^31 `bytes`. `inverse` is 1 / `bytes`.
 *
 * Doubles give a quotient that may be too small, and leaves a rest of up to `bytes` + 2^12. That rest fits into 32 bits,
 * and is therefore exact if it is computed from the lowest 32 bits of all numbers.
 */
export function byteOf(low: number, high: number, bytes: number, inverse: number): number {
  const quotient = ((high >>> 0) * 2 ** 29 + ((low >>> 3) - MARGIN)) * inverse;
  const rest = (((high << 29) | (low >>> 3)) - Math.imul(quotient, bytes)) >>> 0;
  return (rest % (bytes >>> 0)) | 0;
}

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
