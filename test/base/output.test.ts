/**
 * Appending outputs to others: short ones are copied, the chunks of long ones are taken over. Flushing
 * outputs in parts, to a sink that keeps some of the memory.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Output, type ByteSink } from '../../src/base';

/** Lengths that are shorter than a chunk, about equal, and much longer. */
const write = fc.constantFrom(0, 1, 100, 16_383, 16_384, 16_385, 100_000);

function fill(output: Output, lengths: readonly number[], byte: number): Buffer {
  const written = lengths.map((length, i) => Buffer.alloc(length, byte + i));
  for (const bytes of written) output.constant(bytes);
  return Buffer.concat(written);
}

test('append moves the content of another output, which can then be reused', async () => {
  await fc.assert(
    fc.property(fc.array(write), fc.array(write), fc.array(write), fc.array(write), (a, b, c, d) => {
      const output = new Output();
      const other = new Output();
      const expected = [fill(output, a, 1), fill(other, b, 50)];
      output.append(other);
      expect(other.length).toBe(0);
      expected.push(fill(output, c, 100), fill(other, d, 150));
      expect(output.length).toBe(expected[0].length + expected[1].length + expected[2].length);
      output.append(other);
      expect(output.take().equals(Buffer.concat(expected))).toBe(true);
      expect([output.length, other.length]).toEqual([0, 0]);
    }),
  );
});

test('truncate keeps the first bytes, and the output can be continued', async () => {
  await fc.assert(
    fc.property(fc.array(write), fc.array(write), fc.array(write), (kept, dropped, later) => {
      const output = new Output();
      const first = fill(output, kept, 1);
      fill(output, dropped, 50);
      output.truncate(first.length);
      expect(Buffer.concat([first, fill(output, later, 100)]).equals(output.take())).toBe(true);
    }),
  );
});

/** Copies the bytes at once, or keeps the memory and only reads it when `arrived` is called. */
class KeepingSink implements ByteSink {
  keeps = false;
  private readonly parts: Uint8Array[] = [];

  write(bytes: Uint8Array): boolean {
    this.parts.push(this.keeps ? bytes : Uint8Array.from(bytes));
    return !this.keeps;
  }

  get arrived(): Buffer {
    return Buffer.concat(this.parts);
  }
}

const step = fc.oneof(
  fc.record({ write }),
  fc.record({ flushPart: fc.double({ min: 0, max: 1, noNaN: true }), keeps: fc.boolean() }),
  fc.record({ flush: fc.constant(true), keeps: fc.boolean() }),
);

test('all bytes are flushed in order, in any parts, and memory that a sink keeps is not reused', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const output = new Output();
      const sink = new KeepingSink();
      const written: Buffer[] = [];
      steps.forEach((each, i) => {
        if ('write' in each) {
          written.push(fill(output, [each.write], i));
          return;
        }
        sink.keeps = each.keeps;
        if ('flush' in each) output.flush(sink);
        else output.flushFirst(sink, Math.floor(output.length * each.flushPart));
        // The next output must not receive memory that the sink keeps.
        fill(new Output(), [20_000], 255);
      });
      const all = Buffer.concat(written);
      expect(sink.arrived.length + output.length).toBe(all.length);
      expect(Buffer.concat([sink.arrived, output.take()]).equals(all)).toBe(true);
      expect(output.length).toBe(0);
    }),
  );
});

test('clear also discards an output that was partly flushed', () => {
  const output = new Output();
  const sink = new KeepingSink();
  fill(output, [16_384, 100], 1);
  output.flushFirst(sink, 10);
  output.clear();
  expect(output.length).toBe(0);
  const after = fill(output, [5], 9);
  output.flush(sink);
  expect(sink.arrived.subarray(10).equals(after)).toBe(true);
});

test.each([
  [64, 1024, 1],
  [4, 16_400, 1],
  [16, 16_400, 2],
])('%i replies of %i bytes leave in %i writes', (count, length, writeCount) => {
  const output = new Output();
  const expected = fill(output, Array<number>(count).fill(length), 0);
  const writes: Buffer[] = [];
  output.flush({ write: (bytes) => writes.push(Buffer.from(bytes)) > 0 });
  expect(writes.length).toBe(writeCount);
  expect(Buffer.concat(writes).equals(expected)).toBe(true);
});
