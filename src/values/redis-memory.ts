/** The sizes of the structures of Redis 7.0, for the estimates of analyses. */
import type { ValueSizes } from '../storage/memory-usage';

export const OBJECT_BYTES = 16;
export const DICT_ENTRY_BYTES = 24;
const DICT_BYTES = 56;

/** Returns the size of a hash table without its entries. */
export function dictBytes({ parts }: ValueSizes): number {
  return DICT_BYTES + 8 * 2 ** Math.max(2, 32 - Math.clz32(parts - 1));
}

/** The size classes of jemalloc: multiples of 16 up to 128, then four for each power of two. */
export function allocated(bytes: number): number {
  if (bytes <= 128) return bytes <= 8 ? 8 : (bytes + 15) & ~15;
  const step = 1 << (29 - Math.clz32(bytes - 1));
  return Math.ceil(bytes / step) * step;
}

/** A string of Redis has a head that depends on its length, and a zero at its end. */
export function sdsBytes(length: number): number {
  return allocated(length + (length < 32 ? 2 : length < 256 ? 4 : length < 65_536 ? 6 : 10));
}
