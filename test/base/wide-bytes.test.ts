/**
 * Code that reads a widened buffer by words has the same results as for a plain one, also at the end of the buffer.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { copyBytes, Random, widen } from '../../src/base';
import { CommandParser, defaultProtocolLimits, encodeCommand, makeBatch } from '../../src/resp';
import { slotOf, slotOfBytes } from '../../src/slots';
import { KeyHash } from '../../src/storage/tables/key-hash';

const RUNS = { numRuns: 2000 };
const padding = fc.uint8Array({ maxLength: 9 });

/** Arguments for a function of a range: the bytes between two others, in a widened buffer. */
function between(before: Uint8Array, bytes: Uint8Array, after: Uint8Array): [Uint8Array, number, number] {
  return [widen(Buffer.concat([before, bytes, after])), before.length, before.length + bytes.length];
}

test('the slot and the hash of a key', async () => {
  const hash = new KeyHash(new Random(1));
  // Braces, and the bytes that differ from them by one or in the top bit.
  const byte = fc.oneof(fc.constantFrom(0x7b, 0x7d, 0x7a, 0x7c, 0xfb, 0), fc.nat(255));
  const key = fc.array(byte, { maxLength: 40, size: 'max' }).map((bytes) => Buffer.from(bytes));
  const property = fc.property(padding, key, padding, (before, bytes, after) => {
    expect(slotOfBytes(...between(before, bytes, after))).toBe(slotOf(bytes));
    expect(hash.of(...between(before, bytes, after))).toBe(hash.of(bytes, 0, bytes.length));
  });
  await fc.assert(property, RUNS);
});

test('a batch of commands with one damaged byte', async () => {
  const pipeline = fc.array(fc.array(fc.string({ maxLength: 120, size: 'medium' }), { minLength: 1 }), {
    minLength: 1,
  });
  const parse = (buffer: Uint8Array): number[][] => {
    const [parser, batch] = [new CommandParser(defaultProtocolLimits()), makeBatch(16)];
    parser.feed(buffer, 0, buffer.length);
    return batch.slice(0, parser.nextBatch(batch)).map(({ starts, ends }) => [...starts, ...ends]);
  };
  const property = fc.property(pipeline, fc.nat(), fc.nat(255), (words, at, byte) => {
    const bytes = Buffer.concat(words.map(encodeCommand));
    bytes[at % bytes.length] = byte;
    expect(parse(widen(Buffer.from(bytes)))).toEqual(parse(bytes));
  });
  await fc.assert(property, { numRuns: 500 });
});

test('a copy towards the start of the same buffer', async () => {
  const property = fc.property(fc.nat(20), fc.nat(20), fc.nat(300), (at, distance, length) => {
    const bytes = widen(Uint8Array.from({ length: 340 }, (_, i) => i));
    const expected = bytes.slice().copyWithin(at, at + distance, at + distance + length);
    expect(copyBytes(bytes, at + distance, at + distance + length, bytes, at)).toBe(at + length);
    expect(Buffer.compare(bytes, expected)).toBe(0);
  });
  await fc.assert(property, RUNS);
});
