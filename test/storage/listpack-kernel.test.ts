/**
 * The quick check of listpacks accepts nothing that the complete checks refuse, and nearly all that they accept. The
 * search for shared elements is right or gives up, whatever the encoding of the elements.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Bytes, Random, widen } from '../../src/base';
import { KeyHash } from '../../src/storage/tables/key-hash';
import { Listpack, NO_POSITION } from '../../src/storage/structures/listpack';
import { findInListpack, passesQuickCheck } from '../../src/storage/structures/listpack-kernel';
import { countElements, hasDuplicateName } from '../../src/storage/rdb/checks';
import { ListpackBuilder } from '../../src/storage/rdb/listpack-builder';
import { rounds } from '../rounds';
import { bytes } from './store';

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
  fc.constantFrom(63, 64, 125, 126, 200, 4095).map((length) => 'x'.repeat(length)),
  fc.constantFrom('1', '128', '-5000', '9223372036854775807'),
);

test('agrees with the complete checks, and accepts no damage that they refuse', async () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 2 });
  await fc.assert(
    fc.property(fc.array(text, { maxLength: 8 }), fc.constantFrom(1, 2), damage, (texts, step, changes) => {
      const listpack = listpackOf(texts);
      expect(passes(listpack, step)).toBe(isValid(listpack, step));
      for (const [at, byte] of changes) listpack[at % listpack.length] = byte;
      if (passes(listpack, step)) expect(isValid(listpack, step)).toBe(true);
    }),
    { numRuns: rounds(1000, 5000) },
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

/** Every bare element that stands for this text, the shortest first. */
function encodingsOf(text: string): number[][] {
  const data = [...Buffer.from(text)];
  const { length } = data;
  const strings = [[0x80 | length], [0xe0, length], [0xf0, length, 0, 0, 0]].map((head) => [...head, ...data]);
  if (!/^(0|-?[1-9]\d*)$/.test(text)) return strings;
  const value = BigInt(text);
  const fits = (bits: number) => BigInt.asIntN(bits, value) === value;
  const byte = (i: number) => Number(BigInt.asUintN(8, value >> BigInt(8 * i)));
  const wide = [2, 3, 4, 8].map(
    (count, i) => fits(8 * count) && [0xf1 + i, ...Array.from({ length: count }, (_, at) => byte(at))],
  );
  const narrow = [value >= 0n && value < 128n && [byte(0)], fits(13) && [0xc0 | (byte(1) & 0x1f), byte(0)]];
  return [...narrow, ...wide, ...strings].filter((form) => form !== false);
}

function listpackOfElements(elements: readonly number[][]): Buffer {
  const listpack = Buffer.from([
    0,
    0,
    0,
    0,
    elements.length,
    0,
    ...elements.flatMap((bare) => [...bare, bare.length]),
    0xff,
  ]);
  listpack.writeUInt32LE(listpack.length);
  return listpack;
}

/** For each element of `own`, whether `other` has it; null if the kernel gives up. */
function shared(own: Buffer, other: Buffer): number[] | null {
  const listpack = new Listpack().over(new Bytes(own));
  const positions: number[] = [];
  for (let at = listpack.first(); at !== NO_POSITION; at = listpack.next(at)) positions.push(at);
  const found = new Uint8Array(positions.length);
  const isDone = findInListpack(
    listpack,
    new Listpack().over(new Bytes(other)),
    Uint32Array.from(positions),
    positions.length,
    found,
  );
  return isDone ? [...found] : null;
}

const EDGES = [7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) => [
  2n ** bits - 1n,
  2n ** bits,
  -(2n ** bits),
  -(2n ** bits) - 1n,
]);
const INTEGERS = [0n, -1n, ...EDGES].filter((value) => BigInt.asIntN(64, value) === value).map(String);
const TEXTS = ['', 'a', '007', '1.5', '12a', '-a', '2024-01-05', '1'.repeat(21), 'x'.repeat(63)];

test.each([...INTEGERS, ...TEXTS])('takes only the shortest encoding of "%s"', (text) => {
  const [shortest, ...longer] = encodingsOf(text).map((element) => listpackOfElements([element]));
  expect([passes(shortest, 1), shared(shortest, shortest)]).toEqual([true, [1]]);
  for (const other of longer) {
    expect(isValid(other, 1)).toBe(true);
    expect([passes(other, 1), shared(shortest, other), shared(other, shortest)]).toEqual([false, null, null]);
  }
});

test('finds the elements that two listpacks share', async () => {
  const names = fc.uniqueArray(fc.oneof(text, fc.constantFrom(...INTEGERS, ...TEXTS)), { minLength: 1, maxLength: 12 });
  await fc.assert(
    fc.property(names, names, (own, other) => {
      expect(shared(listpackOf(own), listpackOf(other))).toEqual(own.map((name) => Number(other.includes(name))));
    }),
    { numRuns: rounds(400, 2000) },
  );
});

test('tells names apart that have the same 16 bits of the hash', () => {
  const names = (from: number) => Array.from({ length: 512 }, (_, i) => `member:${from + i}`.padEnd(8 + (i % 20), '_'));
  const other = listpackOf(names(0));
  // About one in 200,000 searches meets such a name.
  for (let round = 1; round <= rounds(100, 2000); round++)
    expect(shared(listpackOf(names(512 * round)), other)).not.toContain(1);
});
