import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  batchesOf,
  parseSlots,
  planByCount,
  planBySize,
  slotsText,
  type GroupId,
  type GroupShare,
  type Move,
  type SlotId,
} from '../../src/public/slots';

const SLOTS = 12;
const owners = fc.array(fc.integer({ min: 0, max: 2 }), { minLength: SLOTS, maxLength: SLOTS });
const weights = fc.array(fc.nat(5), { minLength: 3, maxLength: 3 }).filter((each) => each.some(Boolean));

function sharesOf(ownerOf: readonly number[], weightOf: readonly number[]): GroupShare[] {
  return weightOf.map((weight, id) => ({
    id: id as GroupId,
    weight,
    slots: ownerOf.flatMap((owner, slot) => (owner === id ? [slot as SlotId] : [])),
  }));
}

function after(ownerOf: readonly number[], moves: readonly Move[]): number[] {
  expect(new Set(moves.map(({ slot }) => slot)).size).toBe(moves.length);
  expect(moves.filter(({ slot, source, target }) => source !== ownerOf[slot] || source === target)).toEqual([]);
  return ownerOf.map((owner, slot) => moves.find((move) => move.slot === slot)?.target ?? owner);
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

test('a plan by count gives each group its share, with as few moves as the best of all divisions', async () => {
  await fc.assert(
    fc.property(owners, weights, (ownerOf, weightOf) => {
      const shares = sharesOf(ownerOf, weightOf);
      const isFair = (counts: number[]) =>
        counts.every((count, id) => Math.abs(count - (SLOTS * weightOf[id]) / sum(weightOf)) < 1);
      const costs: number[] = [];
      for (let a = 0; a <= SLOTS; a++) {
        for (let b = 0; a + b <= SLOTS; b++) {
          const counts = [a, b, SLOTS - a - b];
          if (isFair(counts)) costs.push(sum(counts.map((count, id) => Math.max(0, shares[id].slots.length - count))));
        }
      }
      const moves = planByCount(shares);
      expect(isFair(sharesOf(after(ownerOf, moves), weightOf).map(({ slots }) => slots.length))).toBe(true);
      expect(moves).toHaveLength(Math.min(...costs));
    }),
    { numRuns: 500 },
  );
});

describe('a plan by size', () => {
  test('empties groups of weight 0, and brings all within the largest slot of their shares', async () => {
    const sizes = fc.array(fc.nat(100), { minLength: SLOTS, maxLength: SLOTS }).filter((each) => sum(each) > 0);
    await fc.assert(
      fc.property(owners, weights, sizes, (ownerOf, weightOf, sizeOf) => {
        const shares = sharesOf(after(ownerOf, planBySize(sharesOf(ownerOf, weightOf), sizeOf)), weightOf);
        for (const { slots, weight } of shares) {
          const share = (sum(sizeOf) * weight) / sum(weightOf);
          if (weight === 0) expect(slots).toEqual([]);
          expect(Math.abs(sum(slots.map((slot) => sizeOf[slot])) - share)).toBeLessThanOrEqual(
            Math.max(...sizeOf) + 0.03 * share,
          );
        }
      }),
      { numRuns: 500 },
    );
  });

  test('leaves differences below 3 % alone', () => {
    const shares = sharesOf([0, 0, 1], [1, 1]);
    expect([planBySize(shares, [100, 2, 98]).length, planBySize(shares, [100, 4, 96]).length]).toEqual([0, 1]);
  });
});

test('batches keep to their limits, but have at least one slot', () => {
  const moves = [0, 1, 2, 3, 4, 5].map((slot) => ({ slot, source: slot === 1 ? 3 : 1, target: 2 }) as Move);
  expect(batchesOf(moves, [1, 1, 1, 1, 50, 1], 2, 10).map(({ slots }) => slotsText(slots))).toEqual([
    '0,2',
    '1',
    '3',
    '4',
    '5',
  ]);
});

test('lists of slots survive their text', async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat(1023), { minLength: 1 }), (slots) => {
      expect(parseSlots(slotsText(slots))).toEqual(slots.sort((a, b) => a - b));
    }),
  );
  expect(slotsText(parseSlots('40, 0-15,3'))).toBe('0-15,40');
  for (const text of ['', '1,', '-1', '1024', '3-2', '1-2-3', 'all', '1e2'])
    expect(() => parseSlots(text)).toThrow(/slots are 0 to 1023/);
});
