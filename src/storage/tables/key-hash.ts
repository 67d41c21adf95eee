/**
 * The hash of a key inside the table of its slot: HalfSipHash-1-3 (Aumasson, Bernstein 2012; the 32-bit variant) with a
 * secret of 64 bits. Clients choose the keys. Without the secret, a malicious client could fill a table with collisions
 * and make it slow for all clients. The slot itself comes from crc32, which is public and only distributes the keys.
 */
import { readInt32, wordsOf, type Random } from '../../base';

export class KeyHash {
  /** It very likely differs between two secrets. A cursor has a part of it, because its position holds only for one secret. */
  readonly stamp: number;
  private readonly k0: number;
  private readonly k1: number;

  constructor(random: Random) {
    this.k0 = random.uint32() | 0;
    this.k1 = random.uint32() | 0;
    this.stamp = this.of(new Uint8Array(0), 0, 0) >>> 2;
  }

  /** The hash of `buffer[start, end)`: an integer in [0, 2^32). */
  of(buffer: Uint8Array, start: number, end: number): number {
    return this.signed(buffer, start, end) >>> 0;
  }

  /** V8 does not inline this, and would allocate every result above 2^31. */
  private signed(buffer: Uint8Array, start: number, end: number): number {
    const words = wordsOf(buffer);
    let v0 = this.k0;
    let v1 = this.k1;
    let v2 = 0x6c796765 ^ this.k0;
    let v3 = 0x74656462 ^ this.k1;
    let at = start;
    let word: number;
    for (; at + 3 < end; at += 4) {
      word = words === undefined ? readInt32(buffer, at) : words.getInt32(at, true);
      v3 ^= word;
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
      v0 ^= word;
    }
    word = (end - start) << 24;
    if (at < end) word |= buffer[at];
    if (at + 1 < end) word |= buffer[at + 1] << 8;
    if (at + 2 < end) word |= buffer[at + 2] << 16;
    v3 ^= word;
    // One round for the last word, then three more. The loop is 30 % cheaper than a call that V8 may not inline.
    for (let round = 0; round < 4; round++) {
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
      if (round === 0) {
        v0 ^= word;
        v2 ^= 0xff;
      }
    }
    return v1 ^ v3;
  }
}
