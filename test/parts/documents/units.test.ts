/**
 * Numbers and text for people, at the values where the unit or the rounding changes.
 */
import { expect, test } from 'vitest';
import { cellText, type Cell, type Unit } from '../../../src/parts/documents';

// prettier-ignore
const CASES: Record<Unit, [Cell, string][]> = {
  count: [
    [0, '0'], [0.12345, '0.123'], [99.94, '99.9'], [99.96, '100'], [999.4, '999'], [999.5, '1,000'], [-999, '-999'],
    [-1234, '-1,234'], [9999.4, '9,999'], [9999.5, '10 k'], [999_499, '999 k'], [999_500, '1 M'], [2e15, '2000 T'],
  ],
  bytes: [
    [0.4, '0 B'], [-0.4, '0 B'], [999, '999 B'], [1000, '0.977 KiB'], [1024, '1 KiB'], [-1536, '-1.5 KiB'],
    [2 ** 20 - 1, '1 MiB'], [2 ** 30, '1 GiB'], [2 ** 60, '1020 PiB'],
  ],
  share: [
    [0, '0 %'], [0.00099, '< 0.1 %'], [0.001, '0.1 %'], [0.0994, '9.9 %'], [0.104, '10 %'], [0.99, '99 %'],
    [0.996, '99.6 %'], [0.9991, '> 99.9 %'], [1, '100 %'], [1.5, '150 %'],
  ],
  ms: [
    [0.0314, '0.031 ms'], [999.4, '999 ms'], [999.5, '1 s'], [-1500, '-1.5 s'], [99_949, '99.9 s'], [99_950, '2 min'],
    [99 * 60_000, '99 min'], [100 * 60_000, '2 h'], [47 * 3_600_000, '47 h'], [48 * 3_600_000, '2 days'],
  ],
  time: [
    [0, '1970-01-01 00:00:00 UTC'], [253_402_300_799_999, '9999-12-31 23:59:59 UTC'],
    [253_402_300_800_000, '253402300800000'], [2 ** 63, '9223372036854776000'],
  ],
  text: [[12_345, '12345'], ['grüße 缓存', 'grüße 缓存']],
  code: [['a\0\n\x1b[2J\x7f\x9b', 'a\\x00\\x0a\\x1b[2J\\x7f\\x9b'], ['\u2028\u202e\u2066', '\\u2028\\u202e\\u2066']],
};

test.each(Object.keys(CASES) as Unit[])('%s', (unit) => {
  expect(CASES[unit].map(([value]) => [value, cellText(value, unit)])).toEqual(CASES[unit]);
  expect([null, undefined, NaN, -Infinity].map((value) => cellText(value, unit)).join('')).toBe('––––');
});
