/**
 * The kernels for the registers of a HyperLogLog, compared with a model, with and without vector instructions.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { Random } from '../../src/base';
import { estimateCardinality, REGISTER_COUNT } from '../../src/values/hyperloglog/cardinality';

afterEach(() => {
  vi.restoreAllMocks();
});

function packed(registers: Uint8Array): Buffer {
  const bytes = Buffer.alloc((REGISTER_COUNT * 6) / 8);
  registers.forEach((value, i) => {
    for (let bit = 0; bit < 6; bit++) bytes[(6 * i + bit) >> 3] |= ((value >> bit) & 1) << ((6 * i + bit) & 7);
  });
  return bytes;
}

test.each([true, false])('merge, pack and count (vector instructions: %s)', async (hasVectors) => {
  vi.resetModules();
  const validate = vi.spyOn(Reflect.get(globalThis, 'WebAssembly') as { validate(): boolean }, 'validate');
  if (!hasVectors) validate.mockReturnValue(false);
  const { countPacked, countRegisters, mergePacked, packRegisters } =
    await import('../../src/values/hyperloglog/register-kernel');
  const random = new Random(1);
  const [first, second] = [0, 1].map(() => Uint8Array.from({ length: REGISTER_COUNT }, () => random.below(64)));
  const framed = Buffer.concat([Buffer.from('abc'), packed(first), Buffer.from('xyz')]);

  const target = Buffer.from(framed).fill(0, 3, framed.length - 3);
  packRegisters(first, target, 3);
  expect(target.equals(framed)).toBe(true);
  expect(validate).toHaveLastReturnedWith(hasVectors);

  const union = second.slice();
  mergePacked(framed, 3, union);
  expect(union).toEqual(first.map((value, i) => Math.max(value, second[i])));

  const histogramOf = (registers: Uint8Array) => {
    const counts = new Int32Array(64);
    for (const value of registers) counts[value]++;
    return counts;
  };
  const histogram = new Int32Array(64);
  countPacked(framed, 3, histogram);
  expect(histogram).toEqual(histogramOf(first));
  countRegisters(union, histogram);
  expect(histogram).toEqual(histogramOf(union));

  // Without very high values the histogram may be condensed, which must not change the estimate.
  for (const [least, spread] of [
    [0, 1],
    [1, 1],
    [0, 17],
    [9, 8],
    [14, 25],
  ]) {
    const registers = first.map(() => least + random.below(spread));
    countRegisters(registers, histogram);
    expect(estimateCardinality(histogram)).toBe(estimateCardinality(histogramOf(registers)));
  }
});
