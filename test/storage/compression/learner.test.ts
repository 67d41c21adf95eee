/** Which dictionary a value gets, and what that saves. */
import { expect, test } from 'vitest';
import { Bytes, sum, widen } from '../../../src/base';
import { compress } from '../../../src/storage/compression/codec';
import { CompressedValues } from '../../../src/storage/compression/compressed-values';
import { Learner } from '../../../src/storage/compression/learner';
import { documentOf, noiseOf } from './values';

const encoded = (encoding: 'base64' | 'hex') => (i: number) => Buffer.from(noiseOf(i), 'latin1').toString(encoding);

function start() {
  const values = new CompressedValues();
  const learner = new Learner(values);
  /** Returns the share to which the last value has shrunk. */
  const feed = (count: number, valueOf: (i: number) => string): number => {
    let share = 1;
    for (let i = 0; i < count; i++) {
      const value = new Bytes(widen(Buffer.from(valueOf(i), 'latin1')));
      const dictionary = learner.choose(value);
      const { length } = dictionary === null ? value : compress(value, dictionary);
      learner.judge(value, length);
      share = length / value.length;
      if (dictionary !== null && share < 0.85) dictionary.heldBytes += value.length;
      if (i % 20 === 0) learner.closeUnused();
    }
    return share;
  };
  return { feed, learner, values };
}

test('values that resemble no others shrink, also when they arrive slowly, and when their alphabet changes', () => {
  const { feed, values } = start();
  expect(feed(1500, encoded('base64'))).toBeLessThan(0.82);
  expect(feed(1500, encoded('hex'))).toBeLessThan(0.55);
  expect(values.dictionaries.map(({ isClosed }) => isClosed)).toEqual([true, false]);
});

test('random bytes get no dictionary', () => {
  const { feed, values } = start();
  expect(feed(1000, (i) => noiseOf(i))).toBe(1);
  expect(values.dictionaries).toEqual([]);
});

test('a dictionary takes less memory than it saves, and reports each growth', () => {
  for (const count of [100, 600, 2500]) {
    const { feed, learner, values } = start();
    const share = feed(count, (i) => documentOf(i));
    const memoryBytes = sum([...values.dictionaries, learner], (each) => each.memoryBytes);
    expect(learner.grownBytes).toBe(memoryBytes);
    expect(memoryBytes).toBeLessThan(count * 600 * (1 - share));
  }
});
