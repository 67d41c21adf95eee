/** XXH3 of one sequence of bytes, cut at the lengths where the algorithm changes. libxxhash 0.8.1 computed the values. */
import { expect, test } from 'vitest';
import { Bytes } from '../../src/base';
import { xxh3 } from '../../src/values/string/xxh3';

const LENGTH_MAX = 70_000;
const bytes = Uint8Array.from({ length: LENGTH_MAX }, (_, i) => i * i * 7 + i * 13 + (i >> 8));

test.each([
  [0, '2d06800538d394c2'],
  [1, 'c44bdff4074eecdb'],
  [3, '6647634850539fa2'],
  [4, '26dfb56de65c55cd'],
  [8, '83a192ada40b0ce9'],
  [9, '2dac7c782402c359'],
  [16, '1e83ace8efbd71b2'],
  [17, '13de6825446895bb'],
  [32, '200d277255f7480e'],
  [33, 'e6a1970abc497b1c'],
  [64, '48f834e51aae01a6'],
  [65, 'bb8a1dd7f5d29311'],
  [128, '370f45fbc0443ee5'],
  [129, '81c5ee1d1813e394'],
  [240, 'a638b2ea0d229925'],
  [241, '5b091583477772f7'],
  [1024, 'b8756b20ce66095f'],
  [1025, '1ccad3e25c08280e'],
  [1088, '7dd210bc5a600b3f'],
  [70000, 'dded2cc75f5c7d42'],
])('the hash of %i bytes', (length, hash) => {
  const expected = BigInt(`0x${hash}`);
  expect(xxh3(new Bytes(bytes, 0, length))).toBe(expected);
  // The same bytes elsewhere in a buffer.
  const shifted = new Uint8Array(length + 3);
  shifted.set(bytes.subarray(0, length), 3);
  expect(xxh3(new Bytes(shifted, 3, length + 3))).toBe(expected);
});
