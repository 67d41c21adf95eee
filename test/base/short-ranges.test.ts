/**
 * Short ranges are copied and compared as doubles. So the bytes here often spell NaNs and the two zeros.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { copyShort, sameShort } from '../../src/base';

const MARGIN = 3;

const ranges = fc
  .array(fc.constantFrom(0, 0, 0, 0, 0x80, 0x7f, 0xf0, 0xf4, 0xff, 1), { maxLength: 40, size: 'max' })
  .map((bytes) => Buffer.from(bytes));

/** The bytes between margins of another byte. */
function framed(bytes: Buffer, margin: number): Buffer {
  return Buffer.concat([Buffer.alloc(MARGIN, margin), bytes, Buffer.alloc(MARGIN, margin)]);
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

test('a copy has all bits of its source and changes nothing around it', async () => {
  await fc.assert(
    fc.property(ranges, (bytes) => {
      const target = framed(Buffer.alloc(bytes.length, 9), 2);
      copyShort(viewOf(framed(bytes, 1)), MARGIN, viewOf(target), MARGIN, bytes.length);
      return target.equals(framed(bytes, 2));
    }),
    { numRuns: 5000, examples: [[Buffer.from('010000000000f07f', 'hex')]] },
  );
});

test('ranges are the same unless one bit differs', async () => {
  const same = (a: Buffer, b: Buffer) =>
    sameShort(viewOf(framed(a, 1)), MARGIN, viewOf(framed(b, 2)), MARGIN, a.length);
  await fc.assert(
    fc.property(ranges, (bytes) => {
      expect(same(bytes, bytes)).toBe(true);
      for (let i = 0; i < bytes.length; i++) {
        const other = Buffer.from(bytes);
        other[i] ^= 0x80;
        expect(same(bytes, other)).toBe(false);
      }
    }),
    { numRuns: 500, examples: [[Buffer.alloc(8)], [Buffer.alloc(8, 0xff)]] },
  );
});
