/**
 * The quick check of listpacks accepts nothing that the complete checks refuse, and nearly all that they accept.
 */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Bytes, Random, widen } from '../../../src/base';
import { KeyHash } from '../../../src/storage/key-hash';
import { countElements, hasDuplicateName, passesQuickCheck } from '../../../src/storage/rdb/checks';
import { ListpackBuilder } from '../../../src/storage/rdb/listpack-builder';
import { bytes } from '../store';

const hashes = new KeyHash(new Random(1));

function listpackOf(texts: readonly string[]): Buffer {
  const builder = new ListpackBuilder(0);
  for (const text of texts) builder.append(bytes(text));
  return builder.finish().copy();
}

function passes(listpack: Buffer, step: number, countMax = 1000): boolean {
  return passesQuickCheck(new Bytes(widen(listpack)), step, countMax);
}

function isValid(listpack: Buffer, step: number): boolean {
  const view = new Bytes(listpack);
  const count = countElements(view);
  return count > 0 && count % step === 0 && !hasDuplicateName(view, step, count / step, hashes);
}

const text = fc.oneof(
  fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 10 }),
  fc.constantFrom(63, 64, 200).map((length) => 'x'.repeat(length)),
  fc.constantFrom('1', '128', '-5000', '9223372036854775807'),
);

test('agrees with the complete checks, and accepts no damage that they refuse', () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 2 });
  fc.assert(
    fc.property(fc.array(text, { maxLength: 8 }), fc.constantFrom(1, 2), damage, (texts, step, changes) => {
      const listpack = listpackOf(texts);
      expect(passes(listpack, step)).toBe(isValid(listpack, step));
      for (const [at, byte] of changes) listpack[at % listpack.length] = byte;
      if (passes(listpack, step)) expect(isValid(listpack, step)).toBe(true);
    }),
    { numRuns: 5000 },
  );
});

test('knows that an integer equals the string that spells it', () => {
  const listpack = listpackOf(['12', 'ab']);
  listpack.write('12', listpack.indexOf('ab'));
  expect(passes(listpack, 1)).toBe(false);
});

test('takes names up to the limit of the caller and up to its own', () => {
  const names = (count: number) => listpackOf(Array.from({ length: count }, (_, i) => `field:${i}`));
  expect([passes(names(128), 1, 128), passes(names(129), 1, 128)]).toEqual([true, false]);
  expect([passes(names(512), 1), passes(names(513), 1)]).toEqual([true, false]);
});
