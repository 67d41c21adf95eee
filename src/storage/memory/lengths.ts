/**
 * Lengths inside blocks: one byte below 254, else the byte 254 and a 32-bit number. Most keys, fields and values
 * are short. In a member, the four highest bits of that number say that the bytes are compressed.
 */
import { readInt32 } from '../../base';

export const SHORT_LENGTH_MAX = 253;
const LONG_LENGTH_MARK = 254;
export const LONG_LENGTH_BYTES = 5;
const COMPRESSED_FLAGS = 0xf0;
export const COMPRESSED_LENGTH_MAX = 0x0fffffff;

/** Writes a length at byte `at`; returns the position after it. */
export function writeLength(u8: Uint8Array, at: number, length: number): number {
  if (length <= SHORT_LENGTH_MAX) {
    u8[at] = length;
    return at + 1;
  }
  return writeLongLength(u8, at, length);
}

export function writeCompressedLength(u8: Uint8Array, at: number, length: number): number {
  return writeLongLength(u8, at, length | (COMPRESSED_FLAGS << 24));
}

export function isCompressedAt(u8: Uint8Array, at: number): boolean {
  return u8[at] > SHORT_LENGTH_MAX && u8[at + 4] >= COMPRESSED_FLAGS;
}

/** Like `readLength`, for bytes that may be compressed. */
export function readStoredLength(u8: Uint8Array, at: number): number {
  if (!isCompressedAt(u8, at)) return readLength(u8, at);
  return readInt32(u8, at + 1) & COMPRESSED_LENGTH_MAX;
}

function writeLongLength(u8: Uint8Array, at: number, length: number): number {
  u8[at] = LONG_LENGTH_MARK;
  u8[at + 1] = length;
  u8[at + 2] = length >>> 8;
  u8[at + 3] = length >>> 16;
  u8[at + 4] = length >>> 24;
  return at + 5;
}

export function readLength(u8: Uint8Array, at: number): number {
  const first = u8[at];
  if (first <= SHORT_LENGTH_MAX) return first;
  return (u8[at + 1] | (u8[at + 2] << 8) | (u8[at + 3] << 16) | (u8[at + 4] << 24)) >>> 0;
}

/** The number of bytes of the length at byte `at`. */
export function lengthBytesAt(u8: Uint8Array, at: number): number {
  return u8[at] <= SHORT_LENGTH_MAX ? 1 : 5;
}

/** The number of bytes that this length needs. */
export function lengthBytes(length: number): number {
  return length <= SHORT_LENGTH_MAX ? 1 : 5;
}
