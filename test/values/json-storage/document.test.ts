import { describe, expect, test, vi } from 'vitest';
import { Bytes, CacheError } from '../../../src/base';
import { SHAPE } from '../../../src/values/json/document/nodes';
import { ROOT } from '../../../src/values/json/document/reader';
import { DEPTH_MAX } from '../../../src/values/json/text/syntax';
import { rounds } from '../../rounds';
import { KEY, Modelled, openIn, randomJson, textOf, TINY, type Json } from './model';

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const membersOf = (count: number): Json =>
  Object.fromEntries(range(count).map((i) => [`member-${i}`, `the value ${i}`]));
const nested = (depth: number, value: Json): Json => (depth === 0 ? value : [nested(depth - 1, value)]);

test.each([TINY, { ...TINY, pieceBytes: 100 }, SHAPE])(
  'a document with pieces of $pieceBytes bytes follows its model',
  (shape) => {
    const subject = new Modelled(shape.pieceBytes, shape);
    for (let round = 0; round < rounds(4, 50); round++) {
      subject.set(randomJson(subject.random, subject.random.below(300)));
      for (let step = 0; step <= 120; step++) {
        subject.change();
        if (step % 30 === 0) subject.check();
      }
    }
    subject.checkNothingLeft();
  },
);

test.each<[string, Json]>([
  ['the deepest nesting', nested(DEPTH_MAX, 'x'.repeat(3000))],
  ['names that are longer than a leaf can be', { a: 1, ['b'.repeat(70_000)]: range(500), ['c'.repeat(70_000)]: 2 }],
])('a document may have %s', (_what, value) => {
  const subject = new Modelled(1, SHAPE);
  subject.set(value);
  subject.check();
  for (let step = 0; step < 10; step++) subject.change();
  subject.check();
  subject.checkNothingLeft();
});

test('a lack of memory at any moment leaves a valid document, and no leak', () => {
  const subject = new Modelled(3, TINY);
  const { document, keyspace, random } = subject;
  const allocate = keyspace.arena.allocate.bind(keyspace.arena);
  let failures = 0;
  for (let round = 0; round < rounds(60, 800); round++) {
    subject.set(randomJson(random, 60));
    let left = random.below(30);
    keyspace.arena.allocate = (bytes) => {
      if (left-- <= 0) throw new CacheError('OUT_OF_MEMORY', 'full');
      return allocate(bytes);
    };
    try {
      for (let step = 0; step < 30; step++) subject.change(1);
    } catch (error) {
      expect(error).toMatchObject({ code: 'OUT_OF_MEMORY' });
      failures++;
    }
    keyspace.arena.allocate = allocate;
    subject.check(JSON.parse(openIn(keyspace, document).values.text(ROOT).toString()) as Json);
  }
  expect(failures).toBeGreaterThan(20);
  subject.checkNothingLeft();
});

describe('memory', () => {
  test('a small document needs little more than its text and its key', () => {
    const { document, keyspace } = new Modelled(1, SHAPE);
    const text = textOf('x'.repeat(163));
    for (const i of range(10_000)) openIn(keyspace, document, Bytes.of(`document:${1e6 + i}`)).replace(ROOT, text);
    expect(keyspace.arena.usedBytes / 10_000).toBeLessThan(228);
  });

  test.each<[string, Json, number]>([
    ['a wide object', membersOf(5000), 1.7],
    ['an array of objects', range(1000).map(() => membersOf(5)), 1.2],
    ['a string', 'x'.repeat(200_000), 1.05],
  ])('%s stays near the size of its text, and knows its size', (_what, value, factor) => {
    const subject = new Modelled(1, SHAPE);
    subject.set(value);
    const { usedBytes } = subject.keyspace.arena;
    expect(usedBytes / subject.text.length).toBeLessThan(factor);
    for (const samples of [5, Infinity]) {
      expect(Math.abs(subject.document.values.memoryBytes(ROOT, samples) / usedBytes - 1)).toBeLessThan(0.1);
    }
  });

  test.each(['front', 'back'])('a queue that is filled at its %s stays dense, and returns into its record', (end) => {
    const { document, keyspace } = new Modelled(1, SHAPE);
    document.replace(ROOT, textOf([]));
    for (const i of range(6000)) {
      document.insert(ROOT, end === 'front' ? 0 : document.values.length(ROOT), textOf(`the element ${i}`));
      if (i >= 3000) document.removeRange(ROOT, end === 'front' ? 3000 : 0, 1);
    }
    expect(keyspace.arena.usedBytes / document.values.size(ROOT)).toBeLessThan(1.4);
    document.removeRange(ROOT, 1, 2998);
    expect(keyspace.records.root(keyspace.database(0).peek(KEY))).toBe(0);
  });

  test('a change allocates only around its place', () => {
    const { document, keyspace } = new Modelled(1, SHAPE);
    document.replace(ROOT, textOf(membersOf(5000)));
    const allocate = vi.spyOn(keyspace.arena, 'allocate');
    document.replace(document.values.member(ROOT, Bytes.of('member-2500')), textOf('x'.repeat(900)));
    expect(allocate.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0)).toBeLessThan(8000);
  });

  test('a large part is freed in slices', () => {
    const subject = new Modelled(1, TINY);
    subject.set([membersOf(2000), range(100)]);
    subject.document.remove(subject.document.values.first(ROOT));
    expect(subject.keyspace.lazyFrees.pending).toBe(1);
    subject.checkNothingLeft();
  });
});
