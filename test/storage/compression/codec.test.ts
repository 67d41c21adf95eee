/** The codec gives each value back, whatever its dictionary has or learns later. */
import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Bytes, sum } from '../../../src/base';
import { compress, decompress, VALUE_BYTES_MAX } from '../../../src/storage/compression/codec';
import { Dictionary } from '../../../src/storage/compression/dictionary';
import {
  compressAtOnce,
  compressFrame,
  FRAME_BYTES,
  frameCount,
  joinFrames,
  plainFrame,
  readFrames,
} from '../../../src/storage/compression/frames';
import { ESCAPE, prefixCodeOf, SYMBOL_BITS, SYMBOLS } from '../../../src/storage/compression/prefix-code';
import { SPARE_BYTES, Vocabulary } from '../../../src/storage/compression/vocabulary';
import { rounds } from '../../rounds';
import { bytes } from '../store';
import { documentOf, noiseOf } from './values';

const HEADER_BYTES = 4;
const NOISE = noiseOf(1, 100_000);
/** The lengths at which a field needs another bit, or a value is as long as it may be. */
const length = fc.oneof(fc.nat(40), fc.integer({ min: 255, max: 295 }), fc.constantFrom(8191, 8192, VALUE_BYTES_MAX));
const piece = fc.oneof(
  fc.tuple(fc.oneof(fc.nat(300), fc.nat(60_000)), length).map(([at, count]) => NOISE.slice(at, at + count)),
  fc.tuple(fc.nat(20), length).map(([period, count]) => ''.padEnd(count, NOISE.slice(0, period) || '\0')),
  // As doubles, these bytes are signalling NaNs, which a processor may change when it copies them.
  length.map((count) => ''.padEnd(count, '\x01\xf0\x7f')),
);
const value = fc.array(piece, { maxLength: 12 }).map((pieces) => pieces.join('').slice(0, VALUE_BYTES_MAX));

/** Compresses the texts in turn, closes the dictionary, and expects them back. Returns their compressed lengths. */
function roundTrip(texts: readonly string[], dictionary: Dictionary, takesSamples: boolean): number[] {
  const stored = texts.map((text) => {
    const record = compress(bytes(text), dictionary).copy();
    if (takesSamples) dictionary.learn(bytes(text), Infinity);
    return new DataView(record.buffer, record.byteOffset, record.length);
  });
  dictionary.close();
  const wrong = texts.findIndex((text, i) => {
    const target = new ArrayBuffer(i + text.length + SPARE_BYTES);
    decompress(stored[i], stored[i].byteLength, dictionary, new DataView(target), i, text.length);
    return Buffer.from(target).toString('latin1', i, i + text.length) !== text;
  });
  expect(wrong).toBe(-1);
  return stored.map(({ byteLength }) => byteLength - HEADER_BYTES);
}

const trainable = (): Dictionary => Object.assign(new Dictionary(), { vocabulary: new Vocabulary() });
const many = (count: number, make: (i: number) => string): string[] => Array.from({ length: count }, (_, i) => make(i));

test('random values come back, also from a dictionary that has grown and was closed', async () => {
  const texts = fc.array(value, { minLength: 1, maxLength: 8 });
  const property = fc.property(texts, fc.boolean(), fc.boolean(), (all, isTrainable, takesSamples) => {
    roundTrip(all, isTrainable ? trainable() : new Dictionary(), takesSamples);
  });
  await fc.assert(property, { numRuns: rounds(100, 2000) });
});

/** Each ending comes twenty times in a row, so that it becomes a phrase together with the beginning. */
test.each([
  ['all symbols are taken', 0, ({ starts }: Vocabulary) => starts[ESCAPE] > 0],
  ['the phrases have all the text that fits', 110, ({ text }: Vocabulary) => text.length > 0xffff - 128],
])('values of each round come back when %s, and so do values that suit no code', (_, beginningBytes, isReached) => {
  const dictionary = trainable();
  const endingOf = (i: number): string => NOISE.slice(8 * i, 8 * i + 8);
  const texts = [
    ...many(30_000, (i) => NOISE.slice(0, beginningBytes) + endingOf(Math.floor(i / 20))),
    ...many(25, (i) => NOISE.slice(i, i + VALUE_BYTES_MAX)),
    '\xff'.repeat(VALUE_BYTES_MAX),
  ];
  roundTrip(texts, dictionary, false);
  expect([dictionary.vocabulary.isTrained, isReached(dictionary.vocabulary)]).toEqual([true, true]);
});

test('a value of the samples becomes one match', () => {
  expect(roundTrip([NOISE.slice(0, 200), NOISE.slice(0, 200)], new Dictionary(), true)[1]).toBeLessThan(8);
});

test('a trained vocabulary takes little more than the entropy of a document', () => {
  const entropyBytes = (12 * Math.log2(100_000)) / 8;
  const lengths = roundTrip(
    many(3000, (i) => documentOf(i)),
    trainable(),
    false,
  );
  expect(sum(lengths.slice(-100)) / 100).toBeLessThan(2 * entropyBytes);
});

test('any counts give a code in which each symbol can be read', async () => {
  const count = fc.oneof(fc.nat(3), fc.nat(3000), fc.nat(3_000_000));
  const counts = fc.array(count, { maxLength: ESCAPE, size: 'max' });
  const property = fc.property(counts, fc.constantFrom(0, 0.15), (all, unknownShare) => {
    const { decoding, encoding } = prefixCodeOf(Uint32Array.from(all), unknownShare);
    return encoding.subarray(0, ESCAPE).every((field, symbol) => {
      const bits = (field >>> 5) | (-1 << (field & 31));
      const entry = decoding[bits & (SYMBOLS - 1)];
      if (entry >> 4 !== ESCAPE) return entry === ((symbol << 4) | (field & 31));
      return (entry & 15) + SYMBOL_BITS === (field & 31) && ((bits >> (entry & 15)) & (SYMBOLS - 1)) === symbol;
    });
  });
  await fc.assert(property, {
    numRuns: rounds(20, 500),
    examples: [
      [[], 0],
      [[1], 0],
    ],
  });
});

test('frames of any length come back, whole and in parts', async () => {
  const lengths = fc.oneof(
    fc.integer({ min: 1, max: 70_000 }),
    fc.constantFrom(FRAME_BYTES, FRAME_BYTES + 1, 3 * FRAME_BYTES),
  );
  const property = fc.property(fc.array(piece, { maxLength: 4 }), lengths, fc.boolean(), (pieces, count, isNoise) => {
    const plain = isNoise ? randomBytes(count) : Buffer.from(''.padEnd(count, pieces.join('') || 'x'), 'latin1');
    const frames = Array.from({ length: frameCount(count) }, (_, i) => compressFrame(plainFrame(new Bytes(plain), i)));
    const stored = frames.length === 1 ? compressAtOnce(new Bytes(plain)) : joinFrames(frames, count);
    for (let first = 0; first < frames.length; first++) {
      const target = Buffer.alloc(3 + count - first * FRAME_BYTES);
      readFrames(stored, first, frames.length, target, 3);
      expect(target.subarray(3).equals(plain.subarray(first * FRAME_BYTES))).toBe(true);
    }
  });
  await fc.assert(property, { numRuns: rounds(30, 500) });
});
