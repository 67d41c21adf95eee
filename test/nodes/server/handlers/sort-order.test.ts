import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Bytes } from '../../../../src/base';
import { SortOrder } from '../../../../src/nodes/server/handlers/keys/sort-order';
import { prefixWeight, Texts } from '../../../../src/nodes/server/handlers/keys/sort-texts';

/** Short texts of few different bytes, and texts with the same beginning. */
const text = fc.oneof(
  fc.uint8Array({ maxLength: 3, max: 3 }),
  fc.tuple(fc.constantFrom(5, 6, 7), fc.uint8Array({ maxLength: 2 })).map(([length, end]) => {
    return Uint8Array.of(...new Uint8Array(length), ...end);
  }),
);
const texts = fc.array(text, { maxLength: 200, size: 'max' });

function textsOf(list: readonly Uint8Array[]): Texts {
  const all = new Texts(list.length);
  for (const one of list) all.add(new Bytes(one));
  return all;
}

/** The order that JavaScript's stable sort gives, as indexes. */
function expectedOrder(list: readonly Uint8Array[], weights: readonly number[], isDescending: boolean): number[] {
  const sign = isDescending ? -1 : 1;
  return list.map((_, i) => i).sort((i, j) => sign * (weights[i] - weights[j] || Buffer.compare(list[i], list[j])));
}

test('The first texts are in order, for any number of them', async () => {
  const weight = fc.constantFrom(0, 1, 2, -1.5);
  const weighed = fc.array(fc.tuple(text, weight), { maxLength: 200, size: 'max' });
  await fc.assert(
    fc.property(weighed, fc.nat(220), fc.boolean(), (pairs, count, isDescending) => {
      const list = pairs.map(([one]) => one);
      const weights = pairs.map(([, number]) => number);
      const order = new SortOrder(textsOf(list), Float64Array.from(weights), isDescending).first(count);
      const expected = expectedOrder(list, weights, isDescending);
      expect([...order].slice(0, count)).toEqual(expected.slice(0, count));
    }),
    { numRuns: 500 },
  );
});

test('Weights of texts have the order of the texts', async () => {
  await fc.assert(
    fc.property(text, text, (one, other) => {
      const difference = prefixWeight(new Bytes(one)) - prefixWeight(new Bytes(other));
      if (difference !== 0) expect(Math.sign(difference)).toBe(Buffer.compare(one, other));
    }),
  );
});

test('Texts are copies, compared byte by byte', async () => {
  await fc.assert(
    fc.property(texts, (list) => {
      const all = textsOf(list);
      const kept = list.map((one) => Buffer.from(one));
      for (const one of list) one.fill(255);
      const view = new Bytes();
      for (let i = 0; i < kept.length; i++) {
        expect(all.at(i, view).copy()).toEqual(kept[i]);
        expect(Math.sign(all.compare(i, kept.length - 1))).toBe(Buffer.compare(kept[i], kept[kept.length - 1]));
      }
    }),
  );
});

test('Texts of any length can be stored', () => {
  const lengths = [0, 4095, 4096, 1, 0, 10_000, 3_000_000, 5, 1_048_576, 1_048_577, 0];
  const all = textsOf(lengths.map((length, i) => new Uint8Array(length).fill(i)));
  const view = new Bytes();
  lengths.forEach((length, i) => {
    expect(all.at(i, view).length).toBe(length);
    if (length > 0) expect([view.at(0), view.at(length - 1)]).toEqual([i, i]);
  });
});
