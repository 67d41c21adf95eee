/**
 * MurmurHash64A over bytes, for HyperLogLogs and Bloom filters.
 *
 * JavaScript has no fast 64-bit integers: a BigInt per element would cost a microsecond and create garbage.
 * Therefore a 64-bit number is a pair of 32-bit halves here. Products are computed from 16-bit parts, because the
 * products of these fit into 32 bits. The result is in `low` and `high` until the next call.
 *
 * Source: Austin Appleby, MurmurHash2, 64-bit version for 64-bit platforms (public domain). Bytes are read in
 * little-endian order on every machine.
 */
import { readInt32 } from '../../base';

/** The seed of Redis' HyperLogLogs. */
const SEED = 0xadc83b19 | 0;

/** The multiplier, 0xc6a4a7935bd1e995: its halves, and the two quarters of the lower half. */
const M_HIGH = 0xc6a4a793 | 0;
const M_LOW = 0x5bd1e995;
const M_LOW_UPPER = 0x5bd1;
const M_LOW_LOWER = 0xe995;

export class MurmurHash {
  /** Bits 0–31 of the hash, as a signed number. */
  low = 0;
  /** Bits 32–63. */
  high = 0;

  /** Hashes `buffer[start, end)`. */
  of(buffer: Uint8Array, start: number, end: number, seedLow = SEED, seedHigh = 0): void {
    const length = end - start;
    let high = productHigh(length, 0) ^ seedHigh;
    let low = Math.imul(length, M_LOW) ^ seedLow;
    let at = start;
    for (; at + 8 <= end; at += 8) {
      let wordLow = readInt32(buffer, at);
      let wordHigh = productHigh(wordLow, readInt32(buffer, at + 4));
      wordLow = Math.imul(wordLow, M_LOW);
      wordLow ^= wordHigh >>> 15; // a shift by 47 bits: only 17 are left of the higher half
      wordHigh = productHigh(wordLow, wordHigh);
      wordLow = Math.imul(wordLow, M_LOW);
      low ^= wordLow;
      high ^= wordHigh;
      high = productHigh(low, high);
      low = Math.imul(low, M_LOW);
    }
    if (at < end) {
      for (let i = end - 1; i >= at; i--) {
        const shift = (i - at) << 3;
        if (shift < 32) low ^= buffer[i] << shift;
        else high ^= buffer[i] << (shift - 32);
      }
      high = productHigh(low, high);
      low = Math.imul(low, M_LOW);
    }
    low ^= high >>> 15;
    high = productHigh(low, high);
    low = Math.imul(low, M_LOW);
    this.low = low ^ (high >>> 15);
    this.high = high;
  }
}

/** The higher half of (`high`, `low`) times the multiplier, modulo 2^64; the lower half is `imul(low, M_LOW)`. */
function productHigh(low: number, high: number): number {
  const lower = low & 0xffff;
  const upper = low >>> 16;
  const middle = (Math.imul(upper, M_LOW_LOWER) + (Math.imul(lower, M_LOW_LOWER) >>> 16)) | 0;
  const carry = (Math.imul(lower, M_LOW_UPPER) + (middle & 0xffff)) >>> 16;
  return (
    (Math.imul(upper, M_LOW_UPPER) + (middle >>> 16) + carry + Math.imul(low, M_HIGH) + Math.imul(high, M_LOW)) | 0
  );
}
