/**
 * PositionTable, compared with `indexOf`.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PositionTable } from '../../../src/storage/snapshot/frozen-nodes';

test('finds the position of each number in the array, and no other numbers', async () => {
  const numbers = fc.uniqueArray(fc.oneof(fc.nat(40), fc.integer({ min: 0, max: 2 ** 32 - 1 })), { maxLength: 70 });
  await fc.assert(
    fc.property(numbers, fc.array(fc.nat(40)), (row, others) => {
      const places = new PositionTable(Uint32Array.from(row));
      for (const number of [...row, ...others]) expect(places.of(number)).toBe(row.indexOf(number));
    }),
  );
});
