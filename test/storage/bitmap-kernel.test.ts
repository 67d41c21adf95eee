/**
 * The kernels for long bitmaps, compared with a model, at the lengths where their steps and blocks end.
 */
import { expect, test } from 'vitest';
import { Bytes, countBits, Random } from '../../src/base';
import {
  BIT_BLOCK_BYTES,
  combineBitBlocks,
  countManyBits,
  loadBitBlock,
  storeBitBlock,
} from '../../src/values/bitmap/bitmap-kernel';

const random = new Random(1);
const noise = (length: number) => Uint8Array.from({ length }, () => random.below(256));
const around = (...lengths: number[]) => lengths.flatMap((length) => [length - 1, length, length + 1]);

test.each(around(1, 256, 288, BIT_BLOCK_BYTES, BIT_BLOCK_BYTES + 256, 5 * BIT_BLOCK_BYTES))(
  'counts %i bytes',
  (length) => {
    const bytes = noise(length + 6);
    expect(countManyBits(bytes, 3, 3 + length)).toBe(countBits(bytes, 3, 3 + length));
  },
);

const OPERATORS = {
  and: (a: number, b: number) => a & b,
  or: (a: number, b: number) => a | b,
  xor: (a: number, b: number) => a ^ b,
  andNot: (a: number, b: number) => a & ~b,
};

test.each(around(2, 32, BIT_BLOCK_BYTES - 1))('combines %i bytes of a long and a short value', (count) => {
  const [long, short] = [noise(count + 20), noise(5 + (count >> 1))];
  for (const [name, operator] of Object.entries(OPERATORS)) {
    loadBitBlock(0, new Bytes(long), 5, count);
    loadBitBlock(1, new Bytes(short), 5, count);
    combineBitBlocks(0, 0, name as keyof typeof OPERATORS, 1, count);
    const result = long.slice();
    storeBitBlock(0, new Bytes(result), 5, count);
    expect(result).toEqual(long.map((byte, i) => (i < 5 || i >= 5 + count ? byte : operator(byte, short[i] ?? 0))));
  }
});
