/**
 * `writeDouble` has a path of its own for short decimals, and must write the same text as `doubleText`.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { DOUBLE_TEXT_MAX, doubleText, writeDouble } from '../../src/resp';

function written(value: number): string {
  const target = Buffer.alloc(DOUBLE_TEXT_MAX);
  return target.toString('latin1', 0, writeDouble(target, value));
}

test.each([
  [-0.001, '-0.001'],
  [9999.00000000001, '9999.00000000001'],
  [10_000.000001, '10000.000001'],
  [10_000.0000001, '1.00000000001e+4'],
  [1_700_000_000.123456, '1700000000.123456'],
  [0.1 + 0.2, '0.30000000000000004'],
  [-0, '-0'],
])('%d is written as %s', (value, text) => expect(written(value)).toBe(text));

test('any double, and decimals of any length', async () => {
  const decimal = fc
    .tuple(fc.maxSafeInteger(), fc.nat(16), fc.nat(20))
    .map(([digits, length, places]) => Number(`${String(digits).slice(0, length + 2)}e-${places}`));
  await fc.assert(
    fc.property(fc.oneof(fc.double(), decimal, decimal), (value) => written(value) === doubleText(value)),
    { numRuns: 50_000 },
  );
});
