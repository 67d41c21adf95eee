/**
 * LZF: compression and decompression, and bytes that no compressor produced.
 * test/compatibility/oracle/packed-encodings.test.ts shows that our compressor makes the same decisions as that of Redis. The helpers
 * also run every case in WebAssembly and compare the results.
 */
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Bytes } from '../../../src/base';
import { compress, decompress } from '../../../src/storage/rdb/lzf';
import { compressByKernel, decompressByKernel } from '../../../src/storage/rdb/lzf-kernel';
import { AREA_BYTES } from '../../../src/storage/memory/wasm/workspace';
import { rounds } from '../../rounds';
import { disturbed } from '../packed';

const GUARD = 0xa5;
const BEFORE = 4;

/** Compresses into the middle of other bytes, which must not change. Returns null if the space was too small. */
function compressed(source: Uint8Array, limit: number): Buffer | null {
  const target = Buffer.alloc(limit + 2 * BEFORE, GUARD);
  const shifted = Buffer.concat([Buffer.alloc(BEFORE, 1), source, Buffer.alloc(BEFORE, 1)]);
  const length = compress(shifted, BEFORE, BEFORE + source.length, target, BEFORE, limit);
  expect(length).toBeLessThanOrEqual(limit);
  expectGuards(target, limit);
  const other = compressByKernel(shifted, BEFORE, BEFORE + source.length, limit, new Bytes());
  expect(other.toLatin1()).toBe(target.toString('latin1', BEFORE, BEFORE + length));
  const quick = compressByKernel(shifted, BEFORE, BEFORE + source.length, limit, new Bytes(), false).copy();
  expect(quick.length).toBeLessThanOrEqual(limit);
  if (quick.length > 0) expect(decompressed(quick, source.length)?.equals(source)).toBe(true);
  return length === 0 ? null : Buffer.from(target.subarray(BEFORE, BEFORE + length));
}

/** Decompresses in the same way. Returns null if the source is corrupt. */
function decompressed(source: Uint8Array, length: number): Buffer | null {
  const target = Buffer.alloc(length + 2 * BEFORE, GUARD);
  const shifted = Buffer.concat([Buffer.alloc(BEFORE, 1), source, Buffer.alloc(BEFORE, 1)]);
  const isSound = decompress(shifted, BEFORE, BEFORE + source.length, target, BEFORE, BEFORE + length);
  expectGuards(target, length);
  const other = Buffer.alloc(target.length, GUARD);
  expect(decompressByKernel(shifted, BEFORE, BEFORE + source.length, other, BEFORE, BEFORE + length)).toBe(isSound);
  if (isSound) expect(other.equals(target)).toBe(true);
  return isSound ? Buffer.from(target.subarray(BEFORE, BEFORE + length)) : null;
}

function expectGuards(target: Buffer, length: number): void {
  const guards = Buffer.concat([target.subarray(0, BEFORE), target.subarray(BEFORE + length)]);
  expect(guards).toEqual(Buffer.alloc(2 * BEFORE, GUARD));
}

/** Text with few different bytes and with repetitions at short and long distances. */
const compressible = fc
  .array(
    fc.oneof(
      fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
      fc.tuple(fc.nat(3), fc.nat(600)).map(([byte, length]) => Buffer.alloc(length, byte)),
      fc.nat(50).map((i) => Buffer.from(`{"id":${i},"name":"user"}`)),
    ),
    { maxLength: 20 },
  )
  .map((parts) => Buffer.concat([...parts, ...parts]));

describe('LZF', () => {
  test('restores the original data', async () => {
    await fc.assert(
      fc.property(compressible, (source) => {
        const small = compressed(source, source.length + 64);
        if (source.length === 0) expect(small).toBe(null);
        else expect(decompressed(small as Buffer, source.length)).toEqual(source);
      }),
      { numRuns: rounds(30, 300) },
    );
  });

  test('is the same in WebAssembly for short texts of few letters, at every limit near their size', async () => {
    const texts = fc.array(fc.constantFrom(0, 0, 0, 1, 2), { minLength: 1, maxLength: 80, size: 'max' });
    await fc.assert(
      fc.property(fc.oneof(texts, fc.uint8Array({ minLength: 1, maxLength: 80, size: 'max' })), (letters) => {
        const source = Buffer.from(letters);
        const small = compressed(source, 200) as Buffer;
        for (let limit = small.length - 1; limit < small.length + 5; limit++) compressed(source, limit);
        for (const wrong of [-1, 1]) expect(decompressed(small, source.length + wrong)).toBe(null);
        expect(decompressed(small, source.length)).toEqual(source);
      }),
      { numRuns: rounds(50, 500) },
    );
  });

  test('is the same in WebAssembly for every length of a repetition at the end', () => {
    for (let length = 1; length < 600; length++) {
      const source = Buffer.alloc(length, 'abcdefghi'.slice(0, 1 + (length % 9)));
      expect(decompressed(compressed(source, 100) as Buffer, length)).toEqual(source);
    }
  });

  test.each([-1, 0, 1])('restores a string of %i bytes more than WebAssembly takes', (more) => {
    const source = Buffer.from(Array.from({ length: AREA_BYTES + more }, (_, i) => (i * i) % 8209));
    expect(decompressed(compressed(source, source.length) as Buffer, source.length)?.equals(source)).toBe(true);
  });

  test('never exceeds its limit', async () => {
    await fc.assert(
      fc.property(compressible, fc.nat(200), (source, limit) => {
        const small = compressed(source, limit);
        if (small !== null) expect(decompressed(small, source.length)).toEqual(source);
      }),
      { numRuns: rounds(30, 300) },
    );
  });

  test('does not depend on earlier calls', () => {
    const source = Buffer.from('abcabcabcabd'.repeat(20));
    const first = compressed(source, source.length);
    compressed(Buffer.from('xyzabcabcabd'.repeat(30)), 400);
    expect(compressed(source, source.length)).toEqual(first);
  });

  test('the quick compressor finds no match before the first byte, also when its table is empty again', () => {
    const [zeros, into] = [Buffer.alloc(64), new Bytes()];
    const results = new Set<string>();
    for (let i = 0; i < 70_000; i++) results.add(compressByKernel(zeros, 0, 64, 64, into, false).toLatin1());
    expect([...results].map((each) => decompressed(Buffer.from(each, 'latin1'), 64))).toEqual([zeros]);
  });

  test('the quick compressor gives up if the first bytes have not shrunk', () => {
    const noise = createHash('shake128', { outputLength: 1000 }).digest();
    const tried = (...parts: Buffer[]) => {
      const source = Buffer.concat(parts);
      return compressByKernel(source, 0, source.length, source.length, new Bytes(), false).length;
    };
    expect(tried(noise, Buffer.alloc(1000))).toBe(0);
    for (const length of [
      tried(Buffer.alloc(1000), noise),
      tried(noise.subarray(500), Buffer.alloc(1000), noise.subarray(0, 500)),
    ]) {
      expect(length).toBeGreaterThan(1000);
      expect(length).toBeLessThan(1100);
    }
  });

  test('reaches back 8,192 bytes and copies up to 264', () => {
    const filler = Buffer.from(Array.from({ length: 8192 - 5 }, (_, i) => (i * 2_654_435_761) >>> 24));
    for (const more of [0, 1]) {
      const source = Buffer.concat([
        Buffer.from('!'),
        Buffer.from('QRSTU'),
        filler,
        Buffer.alloc(more),
        Buffer.from('QRSTUxx'),
      ]);
      expect(decompressed(compressed(source, 20_000) as Buffer, source.length)).toEqual(source);
    }
    expect(decompressed(Buffer.from([0, 0x61, 0xe0, 255, 0]), 265)).toEqual(Buffer.alloc(265, 0x61));
  });

  test.each([
    ['a run that is cut', [5, 1, 2]],
    ['a match without its distance', [0, 0x61, 0x20]],
    ['a long match without its length', [0, 0x61, 0xe0]],
    ['a match before the beginning', [0, 0x61, 0x20, 1]],
    ['too many bytes', [3, 1, 2, 3, 4]],
    ['too few bytes', [1, 1, 2]],
    ['a match beyond the end', [0, 0x61, 0x40, 0]],
  ])('refuses %s', (_, source) => {
    expect(decompressed(Buffer.from(source), 3)).toBe(null);
  });

  test('never writes outside of its target', async () => {
    await fc.assert(
      fc.property(compressible, disturbed, fc.integer({ min: -3, max: 3 }), (source, disturb, more) => {
        const small = compressed(source, source.length + 64);
        if (small !== null) decompressed(disturb(small), Math.max(source.length + more, 0));
      }),
      { numRuns: rounds(100, 1000) },
    );
  });
});
