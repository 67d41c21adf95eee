/**
 * Compares the backlog with the simplest implementation: all bytes of the stream.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Backlog } from '../../../src/parts/replication/backlog';
import { rounds } from '../../rounds';

/** A sink that stores copies. */
class Collected {
  readonly chunks: Buffer[] = [];
  write(bytes: Uint8Array): boolean {
    this.chunks.push(Buffer.from(bytes));
    return true;
  }
  get bytes(): Buffer {
    return Buffer.concat(this.chunks);
  }
}

/** Returns `count` bytes whose values depend on their offset in the stream. */
function bytesAt(offset: number, count: number): Buffer {
  return Buffer.from(Array.from({ length: count }, (_, i) => (offset + i) % 251));
}

describe('a backlog', () => {
  it('keeps the last bytes up to its size, and everything that a replica still needs', async () => {
    const operation = fc.oneof(
      fc.record({ write: fc.integer({ min: 0, max: 60_000 }) }),
      fc.record({ need: fc.double({ min: 0, max: 1, noNaN: true }) }),
    );
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 10 ** 9 }), fc.array(operation, { maxLength: 20 }), (start, operations) => {
        const bytesMax = 64 * 1024;
        let needed = Infinity;
        const backlog = new Backlog(start, bytesMax, () => needed);
        let end = start;
        for (const each of operations) {
          if ('need' in each) {
            needed = Math.floor(backlog.start + each.need * (backlog.end - backlog.start));
          } else {
            backlog.write(bytesAt(end, each.write), 0, each.write);
            end += each.write;
          }
          expect(backlog.end).toBe(end);
          expect(backlog.start).toBeGreaterThanOrEqual(start);
          expect(backlog.start).toBeLessThanOrEqual(Math.max(start, end - bytesMax));
          if (needed !== Infinity) expect(backlog.reaches(needed)).toBe(true);
          const from = Math.floor((backlog.start + end) / 2);
          const sink = new Collected();
          expect(backlog.send(from, Infinity, sink)).toBe(end);
          expect(sink.bytes.equals(bytesAt(from, end - from))).toBe(true);
        }
      }),
      { numRuns: rounds(10, 50) },
    );
  });

  it('sends at most the requested number of bytes', () => {
    const backlog = new Backlog(7, 1024 * 1024, () => Infinity);
    backlog.write(bytesAt(7, 200_000), 0, 200_000);
    const sink = new Collected();
    expect(backlog.send(100, 150_000, sink)).toBe(150_100);
    expect(sink.bytes.equals(bytesAt(100, 150_000))).toBe(true);
  });

  it('limits its memory', () => {
    const backlog = new Backlog(0, 1024 * 1024, () => Infinity);
    const chunk = bytesAt(0, 100_000);
    for (let i = 0; i < 200; i++) backlog.write(chunk, 0, chunk.length);
    expect(backlog.memoryBytes).toBeLessThan(1.6 * 1024 * 1024);
    backlog.bytesMax = 64 * 1024;
    backlog.trim();
    expect(backlog.end - backlog.start).toBeLessThan(200 * 1024);
  });
});
