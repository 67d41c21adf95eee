/**
 * The console shows and saves a value as it is.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { blobOf, decoded, indentedJson, piecesOf } from '../../../console/core/value-text';
import { escapedText } from '../../../src/platform/analysis';

const shown = (bytes: Uint8Array): string => decoded(escapedText(Buffer.from(bytes).toString('latin1'), false));

test('text stays text, and only other bytes are marked', () => {
  const text = 'C:\\x41  größe 🐀\n\t\\n';
  expect(piecesOf(shown(Buffer.concat([Buffer.from(text), Buffer.of(0, 0xff), Buffer.from('!')])))).toEqual([
    text,
    '00 ff',
    '!',
  ]);
});

test('a saved file has the very bytes', () =>
  fc.assert(
    fc.property(fc.uint8Array(), fc.string({ unit: 'binary' }), async (noise, text) => {
      const bytes = Buffer.concat([noise, Buffer.from(text), noise]);
      expect(Buffer.from(await blobOf(shown(bytes)).arrayBuffer())).toEqual(bytes);
    }),
    { numRuns: 20 },
  ));

test('JSON is indented as usual, and so is each start of it', () =>
  fc.assert(
    fc.property(fc.array(fc.jsonValue()), fc.nat(), (value, cut) => {
      const [text, indented] = [JSON.stringify(value), JSON.stringify(value, null, 2)];
      expect(indentedJson(text, true)).toBe(indented);
      const start = indentedJson(text.slice(0, 1 + (cut % text.length)), false)!;
      expect(indented.slice(0, start.length)).toBe(start);
    }),
  ));

test('indenting keeps what parsing would alter, and leaves other text alone', () => {
  expect(indentedJson('{"b":9007199254740993,"1":1.0,"b":"\\u00e9  \\n"}', true)).toBe(
    '{\n  "b": 9007199254740993,\n  "1": 1.0,\n  "b": "\\u00e9  \\n"\n}',
  );
  for (const isWhole of [true, false]) expect(indentedJson('[INFO] a b', isWhole)).toBeNull();
});
