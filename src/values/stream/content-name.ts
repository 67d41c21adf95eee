/**
 * The name that XADD IDMPAUTO gives to a message: 16 bytes that depend on its fields, but not on their order.
 *
 * It must be the one that Redis computes, or a message that is sent again after a move would be added twice. Each pair
 * is hashed as the field, its length in 8 bytes, and the value. Each half of the name is the sum of these halves of the
 * hashes, combined with the rotated XOR of their other halves. All numbers are little-endian.
 */
import { Bytes, copyBytes } from '../../base';
import { rotated, xxh3Wide } from '../string/xxh3';
import type { EntryFields } from './stream-nodes';

const LENGTH_BYTES = 8;
const shortPair = Buffer.alloc(4096);
const name = Buffer.alloc(16);
const view = new Bytes();

/** The fields and values are the ranges from `from` up to `end`. The result is valid until the next call. */
export function contentName({ buffer, starts, ends }: EntryFields, from: number, end: number): Bytes {
  const sums = [0n, 0n];
  const xors = [0n, 0n];
  for (let i = from; i < end; i += 2) {
    const fieldBytes = ends[i] - starts[i];
    const length = fieldBytes + LENGTH_BYTES + ends[i + 1] - starts[i + 1];
    const pair = length <= shortPair.length ? shortPair : Buffer.allocUnsafe(length);
    copyBytes(buffer, starts[i], ends[i], pair, 0);
    pair.writeUInt32LE(fieldBytes, fieldBytes);
    pair.writeUInt32LE(0, fieldBytes + 4);
    copyBytes(buffer, starts[i + 1], ends[i + 1], pair, fieldBytes + LENGTH_BYTES);
    const hash = xxh3Wide(pair.subarray(0, length));
    for (let half = 0; half < 2; half++) {
      sums[half] += hash[half];
      xors[half] ^= hash[half];
    }
  }
  for (let half = 0; half < 2; half++)
    name.writeBigUInt64LE(BigInt.asUintN(64, sums[half]) ^ rotated(xors[1 - half], 1n), 8 * half);
  return view.set(name, 0, name.length);
}
