import * as fc from 'fast-check';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { Random } from '../../src/base';
import { Arena, sameBlock, SEGMENT_MASK, SEGMENT_SHIFT, type Address } from '../../src/storage/memory/arena';
import { rounds } from '../rounds';

const KIB = 1024;
const MIB = 1024 * KIB;
const SEGMENT_BYTES = 4 * MIB;
/** In blocks above this size, only the beginning and the end are written and checked. */
const STRIPE_BYTES = 4096;

/** The size of the block for `bytes` bytes: exact to 8 up to 1 KiB, above that one of eight steps per doubling. */
function blockBytes(bytes: number): number {
  let step = 8;
  while (bytes > KIB && bytes > step * 16) step *= 2;
  return Math.ceil(bytes / step) * step;
}

interface Block {
  address: Address;
  bytes: number;
  mark: number;
}

/** An arena that fills each block with its own mark and checks the mark when the block is freed. */
class MarkedArena {
  readonly arena = new Arena();
  readonly blocks: Block[] = [];
  private marks = 0;

  allocate(bytes: number): Block {
    const address = this.marks % 3 === 2 ? this.arena.allocateForIndex(bytes) : this.arena.allocate(bytes);
    const block = { address, bytes, mark: (this.marks++ % 255) + 1 };
    if (block.address === 0) expect.fail(`${bytes} bytes at address 0`);
    for (const stripe of this.stripes(block)) stripe.fill(block.mark);
    this.blocks.push(block);
    return block;
  }

  free(index: number): void {
    const [block] = this.blocks.splice(index, 1);
    this.checkMark(block);
    this.arena.free(block.address, block.bytes);
  }

  check(): void {
    for (const block of this.blocks) this.checkMark(block);
    expect(this.arena.usedBytes).toBe(this.blocks.reduce((sum, { bytes }) => sum + blockBytes(bytes), 0));
    expect(this.arena.committedBytes).toBe(this.arena.u8s.reduce((sum, segment) => sum + segment.length, 0));
  }

  private checkMark(block: Block): void {
    for (const stripe of this.stripes(block)) {
      if (stripe.some((byte) => byte !== block.mark)) {
        expect.fail(`${block.bytes} bytes at ${block.address}: overwritten`);
      }
    }
  }

  private stripes({ address, bytes }: Block): Uint8Array[] {
    const segment = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const start = (address & SEGMENT_MASK) * 8;
    if (bytes <= 2 * STRIPE_BYTES) return [segment.subarray(start, start + bytes)];
    return [
      segment.subarray(start, start + STRIPE_BYTES),
      segment.subarray(start + bytes - STRIPE_BYTES, start + bytes),
    ];
  }
}

const sizes = fc.oneof(
  { weight: 8, arbitrary: fc.integer({ min: 1, max: 200 }) },
  { weight: 4, arbitrary: fc.integer({ min: KIB - 32, max: KIB + 160 }) },
  { weight: 4, arbitrary: fc.integer({ min: 1, max: 300 * KIB }) },
  { weight: 1, arbitrary: fc.integer({ min: 2 * MIB - 64, max: 2 * MIB + 64 }) },
  { weight: 1, arbitrary: fc.integer({ min: 2 * MIB + 1, max: 20 * MIB }) },
);

afterEach(() => void vi.unstubAllGlobals());

test('blocks never overlap and usedBytes is exact, whatever is allocated and freed', async () => {
  const operations = fc.array(fc.oneof({ weight: 3, arbitrary: sizes }, { weight: 2, arbitrary: fc.constant(0) }), {
    maxLength: 120,
  });
  await fc.assert(
    fc.property(operations, fc.integer(), (steps, seed) => {
      const marked = new MarkedArena();
      const random = new Random(seed);
      for (const size of steps) {
        if (size > 0) marked.allocate(size);
        else if (marked.blocks.length > 0) marked.free(random.below(marked.blocks.length));
      }
      marked.check();
      while (marked.blocks.length > 0) marked.free(random.below(marked.blocks.length));
      marked.check();
    }),
    { numRuns: rounds(4, 40) },
  );
});

test('small and medium blocks: fill, free many, fill with other sizes', () => {
  const marked = new MarkedArena();
  const random = new Random(7);
  for (let round = 0; round < 4; round++) {
    for (let i = 0; i < rounds(3000, 12_000); i++) marked.allocate(1 + random.below(round % 2 === 0 ? 120 : 3000));
    marked.check();
    while (marked.blocks.length > 1500) marked.free(random.below(marked.blocks.length));
  }
  marked.check();
});

describe('size classes', () => {
  test.each([
    [1, 8],
    [8, 8],
    [9, 16],
    [KIB - 1, KIB],
    [KIB, KIB],
    [KIB + 1, KIB + 128],
    [KIB + 128, KIB + 128],
    [2 * KIB - 1, 2 * KIB],
    [2 * KIB + 1, 2 * KIB + 256],
    [2 * MIB - 1, 2 * MIB],
    [2 * MIB, 2 * MIB],
    [2 * MIB + 1, 2 * MIB + 256 * KIB],
    [3 * MIB + 768 * KIB + 1, 4 * MIB],
    [20 * MIB, 20 * MIB],
  ])('a block for %i bytes takes %i', (bytes, block) => {
    expect(blockBytes(bytes)).toBe(block);
    const arena = new Arena();
    const address = arena.allocate(bytes);
    expect(arena.usedBytes).toBe(block);
    arena.free(address, block);
    expect(arena.usedBytes).toBe(0);
  });

  test('two sizes share a block exactly if their classes have the same size', async () => {
    const near = fc.tuple(sizes, fc.integer({ min: -200, max: 200 })).map(([a, by]) => [a, Math.max(1, a + by)]);
    await fc.assert(
      fc.property(fc.oneof(near, fc.tuple(sizes, sizes)), ([a, b]) => {
        expect(sameBlock(a, b)).toBe(blockBytes(a) === blockBytes(b));
      }),
    );
  });
});

describe('address 0', () => {
  test('is never allocated, whatever is allocated first', async () => {
    await fc.assert(
      fc.property(fc.oneof(sizes, fc.constantFrom(4 * MIB, 4 * MIB - 5, 3.75 * MIB + 1)), (bytes) => {
        const arena = new Arena();
        const address = arena.allocate(bytes);
        expect(address).toBeGreaterThan(0);
        arena.free(address, bytes);
        arena.reset();
        expect(arena.allocate(bytes)).toBeGreaterThan(0);
      }),
    );
  });

  test('is not allocated for a block with its own segment either', () => {
    const marked = new MarkedArena();
    marked.allocate(SEGMENT_BYTES);
    marked.allocate(16);
    marked.check();
  });
});

describe('memory', () => {
  test('of huge blocks is released, and their segment numbers are reused', () => {
    const arena = new Arena();
    arena.allocate(8);
    for (const mebibytes of [3, 20, 4, 7]) {
      const address = arena.allocate(mebibytes * MIB);
      expect(address & SEGMENT_MASK).toBe(0);
      expect(arena.committedBytes).toBe(SEGMENT_BYTES + mebibytes * MIB);
      arena.free(address, mebibytes * MIB);
      expect(arena.committedBytes).toBe(SEGMENT_BYTES);
    }
    expect(arena.u8s.length).toBe(2);
  });

  test('of a freed block is reused for the next block of its class', () => {
    const arena = new Arena();
    const address = arena.allocate(1000);
    arena.allocate(1000);
    arena.free(address, 1000);
    expect(arena.allocate(994)).toBe(address);
  });

  test('of larger free blocks is cut up before a new segment is taken', () => {
    const marked = new MarkedArena();
    while (marked.arena.committedBytes < 3 * SEGMENT_BYTES) marked.allocate(64 * KIB);
    const { committedBytes } = marked.arena;
    while (marked.blocks.length > 0) marked.free(0);
    for (let i = 0; i < 2 * (SEGMENT_BYTES / 200); i++) marked.allocate(200);
    marked.check();
    expect(marked.arena.committedBytes).toBe(committedBytes);
  });

  test('is completely released by a reset', () => {
    const arena = new Arena();
    const first = arena.allocate(100);
    arena.allocate(5 * MIB);
    arena.free(first, 100);
    arena.reset();
    expect([arena.usedBytes, arena.committedBytes, arena.u8s.length]).toEqual([0, 0, 0]);
    expect(arena.allocate(100)).toBe(first);
    expect(arena.usedBytes).toBe(104);
  });
});

test('an allocation that fails for lack of memory does not damage the arena', () => {
  const marked = new MarkedArena();
  const attempt = (bytes: number): void =>
    expect(() => marked.allocate(bytes)).toThrow(expect.objectContaining({ code: 'OUT_OF_MEMORY' }));
  const exhaust = (): void => {
    const construct = () => {
      throw new RangeError('Array buffer allocation failed');
    };
    vi.stubGlobal('ArrayBuffer', new Proxy(ArrayBuffer, { construct }));
  };
  exhaust();
  attempt(100);
  attempt(4 * MIB);
  vi.unstubAllGlobals();
  while (marked.arena.committedBytes < 2 * SEGMENT_BYTES) marked.allocate(200 * KIB);
  exhaust();
  for (let i = 0; i < 240; i++) {
    try {
      marked.allocate(200 * KIB);
    } catch {
      break;
    }
  }
  attempt(2 * MIB);
  attempt(3 * MIB);
  marked.check();
  // The rest of the last segment is still used for small blocks, each part of it once.
  for (let i = 0; i < 2000; i++) marked.allocate(100);
  marked.check();
  vi.unstubAllGlobals();
  marked.allocate(2 * MIB);
  marked.allocate(3 * MIB);
  marked.check();
});

describe('trim', () => {
  const never = (): boolean => false;

  test('releases the segments whose blocks are all freed, and only them', async () => {
    await fc.assert(
      fc.property(fc.integer(), fc.integer({ min: 1, max: 40 }), (seed, keptMax) => {
        const marked = new MarkedArena();
        const random = new Random(seed);
        while (marked.arena.committedBytes < 12 * SEGMENT_BYTES) marked.allocate(1 + random.below(90 * KIB));
        const kept = random.below(keptMax);
        // The last blocks are in few segments.
        while (marked.blocks.length > kept) marked.free(0);
        const job = marked.arena.trimJob();
        expect(job).not.toBeNull();
        let slices = 0;
        while (!job!(() => true)) {
          // Commands continue between the slices.
          marked.allocate(1 + random.below(3 * KIB));
          if (++slices % 3 === 0) marked.free(random.below(marked.blocks.length));
        }
        expect(marked.arena.committedBytes).toBeLessThan(6 * SEGMENT_BYTES);
        marked.check();
        for (let i = 0; i < 200; i++) marked.allocate(1 + random.below(90 * KIB));
        marked.check();
      }),
      { numRuns: rounds(2, 20) },
    );
  });

  test('can be cancelled by a reset', () => {
    const marked = new MarkedArena();
    while (marked.arena.committedBytes < 8 * SEGMENT_BYTES) marked.allocate(64 * KIB);
    while (marked.blocks.length > 0) marked.free(0);
    expect(marked.arena.trimJob()!(() => true)).toBe(false);
    marked.arena.reset();
    marked.allocate(100);
    marked.check();
  });

  test('does nothing for an arena that is in use, or small', () => {
    const marked = new MarkedArena();
    expect(marked.arena.trimJob()).toBeNull();
    while (marked.arena.committedBytes < 8 * SEGMENT_BYTES) marked.allocate(64 * KIB);
    expect(marked.arena.trimJob()).toBeNull();
  });

  test('leaves an empty arena that can be used again', () => {
    const marked = new MarkedArena();
    while (marked.arena.committedBytes < 8 * SEGMENT_BYTES) marked.allocate(64 * KIB);
    while (marked.blocks.length > 0) marked.free(0);
    expect(marked.arena.trimJob()!(never)).toBe(true);
    expect(marked.arena.committedBytes).toBe(SEGMENT_BYTES);
    marked.allocate(3 * MIB);
    marked.allocate(100);
    marked.check();
  });
});

describe('blocks of an index', () => {
  test('lie together between long values', () => {
    const arena = new Arena();
    const addresses = Array.from({ length: 100 }, () => {
      arena.allocate(5000);
      return arena.allocateForIndex(256);
    });
    expect(addresses.map((address) => (address - addresses[0]) * 8)).toEqual(addresses.map((_, i) => i * 256));
  });

  test('use the memory of freed values before new segments', () => {
    const arena = new Arena();
    const values = Array.from({ length: 10_000 }, () => arena.allocate(2048));
    const { committedBytes } = arena;
    for (const value of values) arena.free(value, 2048);
    for (let i = 0; i < 15_000; i++) arena.allocateForIndex(1024);
    expect(arena.committedBytes).toBe(committedBytes);
  });
});

test.each([300 * KIB, 1400 * KIB, 1900 * KIB])('blocks of %i bytes between short ones leave no large gaps', (bytes) => {
  const arena = new Arena();
  for (let i = 0; i < 100; i++) for (const size of [bytes, 600, 5000]) arena.allocate(size);
  expect(arena.committedBytes - arena.usedBytes).toBeLessThan(3 * SEGMENT_BYTES);
});
