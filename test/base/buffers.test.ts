/** The pool of buffers and its slabs. */
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { BufferPool, discardBy } from '../../src/base';
import { BLOCK_BYTES, Slab } from '../../src/base/slab';
import { currentTransport, useTransport } from '../../src/net';

test('a slab gives each block to one buffer, and is free as a whole after all are released', async () => {
  const lengths = fc.array(fc.oneof(fc.integer({ min: 1, max: 64 }), fc.constant(0)), { maxLength: 100 });
  await fc.assert(
    fc.property(lengths, fc.iterator(fc.nat(), { minLength: Infinity }), (steps, choices) => {
      const slab = new Slab(64);
      const owners = new Uint8Array(64);
      const taken: { first: number; blocks: number }[] = [];
      const release = (): void => {
        const [{ first, blocks }] = taken.splice(choices.next().value! % taken.length, 1);
        owners.fill(0, first, first + blocks);
        slab.release(first + (choices.next().value! % blocks));
      };
      for (const blocks of steps) {
        if (blocks === 0) {
          if (taken.length > 0) release();
          continue;
        }
        const first = slab.take(blocks);
        if (first < 0) continue;
        expect(owners.subarray(first, first + blocks)).toEqual(new Uint8Array(blocks));
        owners.fill(1, first, first + blocks);
        taken.push({ first, blocks });
        expect(slab.used).toBe(owners.reduce((sum, used) => sum + used, 0));
      }
      while (taken.length > 0) release();
      expect([slab.used, slab.take(64)]).toEqual([0, 0]);
    }),
  );
});

test('a buffer that is released twice is a fault of the program', () => {
  const slab = new Slab(8);
  const first = slab.take(2);
  slab.take(1);
  slab.release(first);
  expect(() => slab.release(first)).toThrow('released twice');
});

test('a released buffer of several blocks is given to one next owner, and a part of it to none', () => {
  const pool = new BufferPool();
  const buffer = pool.take(100_000);
  pool.release(buffer);
  expect(() => pool.release(buffer)).toThrow('released twice');
  expect([pool.take(100_001) === buffer, pool.take(100_001) === buffer]).toEqual([true, false]);
  const part = buffer.subarray(0, 2 * BLOCK_BYTES);
  pool.release(part);
  expect(pool.take(part.length) === part).toBe(false);
});

test('buffers of every size are as long as requested, and do not overlap', () => {
  const pool = new BufferPool();
  const sizes = [1, 8191, 8192, 16_384, 16_385, 100_000, 5_000_000, 32 * 1024 * 1024, 32 * 1024 * 1024 + 1, 16_384];
  const taken = sizes.map((bytes, i) => {
    const buffer = pool.take(bytes);
    expect(buffer.length).toBeGreaterThanOrEqual(bytes);
    buffer[0] = buffer[buffer.length - 1] = i;
    return buffer;
  });
  taken.forEach((buffer, i) => expect([buffer[0], buffer.at(-1)]).toEqual([i, i]));
  for (const buffer of taken) pool.release(buffer);
});

test('a part of a buffer releases all of it, even if it is as long as a block', () => {
  const pool = new BufferPool();
  const whole = pool.take(4 * BLOCK_BYTES);
  pool.release(whole.subarray(BLOCK_BYTES, 2 * BLOCK_BYTES));
  const again = pool.take(4 * BLOCK_BYTES);
  expect(again.byteOffset).toBe(whole.byteOffset);
  expect(pool.take(BLOCK_BYTES).byteOffset).toBe(whole.byteOffset + whole.length);
});

test('unused slabs go back to the operating system', async () => {
  // With the native transport the buffers would keep their length; see test/net/memory-addon.test.ts.
  discardBy(null);
  onTestFinished(() => void useTransport(currentTransport()));
  const pool = new BufferPool();
  const taken = Array.from({ length: 5 }, () => pool.take(20_000_000));
  for (const buffer of taken) pool.release(buffer);
  // A buffer without memory has the length 0.
  await expect.poll(() => taken.filter(({ length }) => length > 0).length).toBe(0);
  expect(pool.take(20_000_000).length).toBeGreaterThanOrEqual(20_000_000);
});
