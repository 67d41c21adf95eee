/**
 * The quick sum of decimal texts is compared with the exact one, which long-double.test.ts compares with Redis.
 */
import { expect, test } from 'vitest';
import {
  addDecimals,
  addLongDoubles,
  Bytes,
  DECIMAL_SUM_BYTES_MAX,
  formatLongDouble,
  isShortDecimal,
  NO_SUM,
  parseLongDouble,
  Random,
} from '../../src/base';

const ROUNDS = Number(process.env['ROUNDS'] ?? 30_000);
const target = Buffer.alloc(DECIMAL_SUM_BYTES_MAX);

function quick(a: string, b: string): string | null {
  const length = addDecimals(Bytes.of(a), Bytes.of(b), target);
  return length === NO_SUM ? null : target.toString('latin1', 0, length);
}

function exact(a: string, b: string): string {
  return formatLongDouble(addLongDoubles(parseLongDouble(Bytes.of(a))!, parseLongDouble(Bytes.of(b))!));
}

/** Runs of zeros and nines, and numbers near powers of two, are where rounding goes wrong. */
function decimal(random: Random): string {
  const digits = (count: number): string => {
    const alphabet = ['0123456789', '0000000001', '9999999998', '05'][random.below(4)];
    return Array.from({ length: count }, () => alphabet[random.below(alphabet.length)]).join('');
  };
  const whole = [digits(1 + random.below(15)), '0', String(2 ** random.below(49) - random.below(2))][random.below(3)];
  const binary = (random.below(1024) / 2 ** (10 + random.below(11))).toFixed(20).slice(1);
  const places = ['', `.${digits(random.below(23))}`, `.${digits(random.below(4))}`, binary][random.below(4)];
  return `${random.below(3) === 0 ? '-' : ''}${whole}${places}`;
}

test.each([
  ['0.1', '0.2', '0.3'],
  ['10.5', '0.1', '10.6'],
  ['5', '-5', '0'],
  ['-0', '-0.0', '0'],
  ['0', '-0.000000000000000001', '0'],
  ['0.999999999999999999', '0', '1'],
  ['999999999999999', '999999999999999', '1999999999999998'],
  ['1000', '0.1', '1000.09999999999999998'],
])('%s + %s = %s', (a, b, sum) => {
  expect([quick(a, b), exact(a, b)]).toEqual([sum, sum]);
});

test.each(['', '-', '.', '.5', '+1', ' 1', '1 ', '1e3', '0x1', 'inf', '1.2.3', '--1', '1.-2', '1\0', '1'.repeat(16)])(
  '%j is left to the exact sum',
  (text) => {
    expect([isShortDecimal(Bytes.of(text)), quick(text, '1'), quick('1', text)]).toEqual([false, null, null]);
  },
);

test('a quick sum is the exact one, and most sums are quick', { timeout: 600_000 }, () => {
  const random = new Random(1);
  let found = 0;
  for (let i = 0; i < ROUNDS; i++) {
    const a = decimal(random);
    // Almost opposite numbers cancel most bits.
    const b = i % 8 === 0 ? `-${a.replace('-', '').slice(0, -1)}${random.below(10)}` : decimal(random);
    const sum = quick(a, b);
    if (sum === null) continue;
    found++;
    if (sum !== exact(a, b)) expect.fail(`${a} + ${b} is ${exact(a, b)}, not ${sum}`);
  }
  expect(found).toBeGreaterThan(0.7 * ROUNDS);
});

test.each(['0.1', '0.01', '-19.99', '0.30000000000000004'])('a counter that grows by %s is always quick', (step) => {
  for (let i = 0, value = '0'; i < 2000; i++) {
    const sum = exact(value, step);
    expect(quick(value, step)).toBe(sum);
    value = sum;
  }
});
