/**
 * The two hashes of an item, from which its bits follow: in a layer of m bits, bit i is (first + i × step) mod 2^64 mod m.
 * The first hash is the seed of the second. Seeds and formula are those of Redis.
 *
 * Source of the hash of 32 bits: Austin Appleby, MurmurHash2 (public domain).
 */
import { readInt32 } from '../../base';
import { MurmurHash } from '../hyperloglog/murmur-hash';

const SEED_LOW = 0x5bd1e995;
const SEED_HIGH = 0xc6a4a793 | 0;
const NARROW_SEED = 0x9747b28c | 0;
const NARROW_MULTIPLIER = 0x5bd1e995;

export class ItemHash {
  private readonly first = new MurmurHash();
  private readonly step = new MurmurHash();

  /** Hashes `buffer[start, end)`, with 64 bits if `isWide`, and otherwise with 32. */
  of(buffer: Uint8Array, start: number, end: number, isWide: boolean): void {
    const { first, step } = this;
    if (isWide) {
      first.of(buffer, start, end, SEED_LOW, SEED_HIGH);
      step.of(buffer, start, end, first.low, first.high);
    } else {
      first.low = narrowHash(buffer, start, end, NARROW_SEED);
      step.low = narrowHash(buffer, start, end, first.low);
      first.high = step.high = 0;
    }
  }

  /**
   * Returns the byte that has bit i of the item, in a layer of fewer than 2^31 − 2^12 bytes. `inverse` is 1 / `bytes`.
   *
   * The dividend has 61 bits, so doubles give a quotient that leaves a rest which is off by up to 2^11. That rest still
   * fits into 32 bits, and is therefore exact if it is computed from the lowest 32 bits of all numbers.
   */
  byte(i: number, bytes: number, inverse: number): number {
    const { first, step } = this;
    const lowest = ((first.low & 0xffff) + Math.imul(i, step.low & 0xffff)) | 0;
    const middle = ((first.low >>> 16) + Math.imul(i, step.low >>> 16) + (lowest >>> 16)) | 0;
    const high = (first.high + Math.imul(i, step.high) + (middle >>> 16)) | 0;
    const low = (first.low + Math.imul(i, step.low)) >>> 3;
    const quotient = ((high >>> 0) * 2 ** 29 + low) * inverse;
    const rest = (((high << 29) | low) - Math.imul(quotient, bytes)) | 0;
    if (rest >= 0 && rest < bytes) return rest;
    const signed = (rest % bytes) | 0;
    return (signed + (bytes & (signed >> 31))) | 0;
  }

  /** Returns the position of bit i in its byte. */
  shift(i: number): number {
    return (this.first.low + Math.imul(i, this.step.low)) & 7;
  }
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
