/**
 * Batches must agree with reading one command after the other: they return the same commands, simple
 * or not, wherever the stream is split.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  BatchedCommand,
  COMMAND,
  CommandParser,
  defaultProtocolLimits,
  encodeCommand,
  makeBatch,
  NEED_MORE,
} from '../../src/resp';
import { rounds } from '../rounds';

const word = fc.oneof(
  fc.string({ maxLength: 12 }),
  fc.constantFrom('', 'GET', '*3\r\n$1\r\n', '$5'),
  fc.constantFrom(99, 100, 999, 1000, 9999, 10_000).map((length) => 'x'.repeat(length)),
);
const command = fc.oneof(
  fc.array(word, { minLength: 1, maxLength: 4 }),
  fc.array(fc.string({ maxLength: 12 }), { minLength: 1, maxLength: 40, size: 'max' }),
);

/** The commands that a parser returns for these chunks, as words. */
function read(chunks: readonly Buffer[], batchSize: number): string[][] {
  const parser = new CommandParser(defaultProtocolLimits());
  const batch = makeBatch(batchSize);
  const commands: string[][] = [];
  const take = ({ buffer, starts, ends, argc }: Omit<(typeof batch)[0], 'commandStart' | 'commandEnd'>): void => {
    commands.push(
      Array.from({ length: argc }, (_, i) => Buffer.from(buffer.subarray(starts[i], ends[i])).toString('latin1')),
    );
  };
  for (const chunk of chunks) {
    const lent = Buffer.from(chunk);
    parser.feed(lent, 0, lent.length);
    for (;;) {
      const count = parser.nextBatch(batch);
      for (let i = 0; i < count; i++) take(batch[i]);
      if (count > 0) continue;
      const answer = parser.next();
      if (answer === NEED_MORE) break;
      if (answer !== COMMAND) return commands;
      take(parser);
    }
    lent.fill(0x2a);
  }
  return commands;
}

function cut(message: Buffer, places: readonly number[]): Buffer[] {
  const sorted = [...new Set(places.map((place) => place % (message.length + 1)))].sort((a, b) => a - b);
  return [0, ...sorted].map((from, i) => message.subarray(from, sorted[i] ?? message.length));
}

test('batches and single reads return the same commands, wherever the stream is split', async () => {
  await fc.assert(
    fc.property(
      fc.array(command, { maxLength: 30 }),
      fc.array(fc.nat(), { maxLength: 6 }),
      fc.integer({ min: 1, max: 16 }),
      (commands, places, batchSize) => {
        const message = Buffer.concat(commands.map((words) => encodeCommand(words)));
        const expected = commands.map((words) => words.map((each) => Buffer.from(each).toString('latin1')));
        expect(read(cut(message, places), batchSize)).toEqual(expected);
      },
    ),
    { numRuns: rounds(200, 1000) },
  );
});

test('any bytes produce the same commands with and without batches', async () => {
  const bytes = fc.array(
    fc.oneof(
      fc.uint8Array({ maxLength: 20 }),
      command.map((words) => encodeCommand(words)),
    ),
  );
  await fc.assert(
    fc.property(bytes, fc.array(fc.nat(), { maxLength: 3 }), (parts, places) => {
      const chunks = cut(Buffer.concat(parts), places);
      expect(read(chunks, 16)).toEqual(read(chunks, 0));
    }),
    { numRuns: rounds(200, 1000) },
  );
});

test.for(['$0100', '$010', '$10x', '$1x00', '$100x', '$-100', ':100', '$+100', '$1000x'])(
  'the line %s is refused with and without batches',
  (line) => {
    for (const length of [10, 100, 1000]) {
      const chunks = [Buffer.from(`*1\r\n${line}\r\n${'x'.repeat(length)}\r\n*1\r\n$4\r\nPING\r\n`)];
      expect([read(chunks, 16), read(chunks, 0)]).toEqual([[], []]);
    }
  },
);

test('a batch takes long words and many words, but only within the limits', () => {
  const batched = (words: string[], limits = {}, authenticated = true): number => {
    const parser = new CommandParser({ ...defaultProtocolLimits(), ...limits });
    const message = encodeCommand(words);
    parser.authenticated = authenticated;
    parser.feed(message, 0, message.length);
    return parser.nextBatch(makeBatch(1));
  };
  const words = (count: number): string[] => Array<string>(count).fill('word');
  expect([batched(['x'.repeat(9999)]), batched(words(32)), batched(words(10), {}, false)]).toEqual([1, 1, 1]);
  expect(batched(words(11), {}, false)).toBe(0);
  expect(batched(words(11), { argumentsMax: 10 })).toBe(0);
  expect(batched(words(9), { argumentsMax: 8 }, false)).toBe(0);
  expect(batched(['x'.repeat(501)], { bulkBytesMax: 500 })).toBe(0);
});

test('rewind makes commands of a batch unread again', () => {
  const parser = new CommandParser(defaultProtocolLimits());
  const batch = makeBatch(16);
  const message = Buffer.concat(
    [
      ['GET', 'a'],
      ['GET', 'b'],
      ['GET', 'c'],
    ].map((words) => encodeCommand(words)),
  );
  parser.feed(message, 0, message.length);
  expect(parser.nextBatch(batch)).toBe(3);
  parser.rewind(batch[0].commandEnd);
  parser.retain();
  message.fill(0);
  const keys: string[] = [];
  while (parser.next() === COMMAND) {
    keys.push(Buffer.from(parser.buffer.subarray(parser.starts[1], parser.ends[1])).toString());
  }
  expect(keys).toEqual(['b', 'c']);
});

test('copyOf uses its own memory and can replace words', () => {
  const parser = new CommandParser(defaultProtocolLimits());
  const message = Buffer.from('PING\r\n*3\r\n$1\r\na\r\n$2\r\nbc\r\n$0\r\n\r\n');
  parser.feed(message, 0, message.length);
  parser.next();
  parser.next();
  const same = BatchedCommand.copyOf(parser);
  const other = BatchedCommand.copyOf(parser, new Map([2, 0].map((i) => [i, Buffer.from(`word ${i}`)])));
  message.fill(0x2a);
  const words = ({ buffer, argc, starts, ends }: BatchedCommand): string[] =>
    Array.from({ length: argc }, (_, i) => Buffer.from(buffer.subarray(starts[i], ends[i])).toString());
  expect(words(same)).toEqual(['a', 'bc', '']);
  expect(words(other)).toEqual(['word 0', 'bc', 'word 2']);
  for (const { buffer, commandStart, commandEnd } of [same, other]) {
    expect(Buffer.from(buffer.subarray(commandStart, commandEnd)).toString()).toBe(
      '*3\r\n$1\r\na\r\n$2\r\nbc\r\n$0\r\n\r\n',
    );
  }
});
