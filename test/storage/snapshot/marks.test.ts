import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { Marks } from '../../../src/storage/snapshot/marks';

const COUNT = 100_000;

test.each([
  ['any hashes', (random: Random) => random.uint32()],
  ['hashes that share their upper bits', (random: Random) => 0xfff00000 + random.below(2 ** 20)],
  ['hashes that share their lower bits, and 0', (random: Random) => random.below(2 ** 14) * 2 ** 18],
])('has exactly the marked ones of %s, in small tables', (_, draw) => {
  const random = new Random(1);
  const marks = new Marks();
  const model = new Set<number>();
  let wrong = 0;
  for (let i = 0; i < COUNT; i++) {
    const hash = draw(random);
    if (marks.has(hash) !== model.has(hash) || marks.add(hash) === model.has(hash)) wrong++;
    model.add(hash);
  }
  expect(wrong).toBe(0);
  expect(marks.count).toBe(model.size);
  expect([...model].filter((hash) => !marks.has(hash))).toEqual([]);
  // The size of a table bounds a search in it, and the pause in which it grows.
  expect(marks['parts'].reduce((most, { table }) => Math.max(most, table.length), 0)).toBe(4096);
});
