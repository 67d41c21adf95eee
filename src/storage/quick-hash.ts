/**
 * A hash of names for tables that exist only during one command, several times as fast as that of key-hash.ts.
 *
 * It has no secret, so a client can choose names that collide. Every caller must limit the work that collisions cause.
 */
import { wordsOf, type Bytes } from '../base';

/** 2^32 divided by the golden ratio. */
const FACTOR = 0x9e3779b1 | 0;

/** The hash of the bytes `[start, end)`, a signed 32-bit integer. */
export function quickHash(view: DataView, start: number, end: number): number {
  let hash = end - start;
  // The last words may overlap those before them.
  if (hash >= 8) {
    for (let at = start; at < end - 8; at += 8)
      hash = mixTwo(hash, view.getInt32(at, true), view.getInt32(at + 4, true));
    start = end - 8;
  }
  if (end - start >= 4) hash = mixTwo(hash, view.getInt32(start, true), view.getInt32(end - 4, true));
  else for (let at = start; at < end; at++) hash = (hash << 8) | view.getUint8(at);
  return mix(hash, 0);
}

/** The same for bytes whose buffer has a DataView (see `widen`). */
export function quickHashOf({ buffer, start, end }: Bytes): number {
  return quickHash(wordsOf(buffer)!, start, end);
}

/** The inner call does not wait for `hash`, so the processor computes it ahead. */
function mixTwo(hash: number, first: number, second: number): number {
  return mix(hash, (first + mix(0, second)) | 0);
}

/** A product carries differences only to higher bits. The shift carries them back. */
function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, FACTOR);
  return product ^ (product >>> 16);
}
