/**
 * The tables alone, with hashes that the test chooses: collisions and crowded pages that real hashes do not produce.
 */
import { strictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { Random } from '../../src/base';
import { Arena, type Address } from '../../src/storage/memory/arena';
import { KeyIndex } from '../../src/storage/tables/key-index';
import { homeOf, PAGE_CAPACITY_MAX } from '../../src/storage/tables/pages';
import { NO_EXPIRY, Records } from '../../src/storage/memory/records';
import { rounds } from '../rounds';
import { bytes } from './store';

const SLOT = 5;

class Table {
  readonly arena = new Arena();
  readonly records = new Records(this.arena);
  readonly keys = new KeyIndex(this.arena, this.records);
  /** The expected content: name, hash and record. */
  readonly model = new Map<string, { hash: number; record: Address }>();

  insert(name: string, hash: number): void {
    strictEqual(this.keys.find(SLOT, hash, bytes(name)), 0);
    const record = this.records.create(bytes(name), 0, 0, 1, NO_EXPIRY, 0);
    this.keys.insert(SLOT, hash, record);
    this.model.set(name, { hash, record });
  }

  remove(name: string): void {
    const { hash, record } = this.model.get(name) ?? expect.fail(`${name} was never inserted`);
    strictEqual(this.keys.find(SLOT, hash, bytes(name)), record);
    this.keys.removeFound();
    this.records.free(record);
    this.model.delete(name);
  }

  check(): void {
    expect(this.keys.count(SLOT)).toBe(this.model.size);
    for (const [name, { hash, record }] of this.model) strictEqual(this.keys.find(SLOT, hash, bytes(name)), record);
    expect(this.walk().sort((a, b) => a - b)).toEqual(
      [...this.model.values()].map(({ record }) => record).sort((a, b) => a - b),
    );
  }

  /** All records, in order of pages. */
  walk(): Address[] {
    const records: Address[] = [];
    if (this.keys.pageOf(SLOT, 0) === 0) return records;
    for (let hash = 0; hash < 2 ** 32;) {
      const page = this.keys.pageOf(SLOT, hash);
      const entries: Address[] = [];
      this.keys.pages.read(page, [], entries);
      records.push(...entries);
      hash = this.keys.pageEnd(page, hash);
    }
    return records;
  }
}

/**
 * Hashes whose differences are multiples of `step`. With large steps, they share the lower bits (home position);
 * with small ones, the upper bits (page).
 */
const hashesOf = (step: number, variety: number): fc.Arbitrary<number> =>
  fc.nat(variety - 1).map((n) => (n * step) % 2 ** 32);

describe.each([
  ['any hashes', fc.integer({ min: 0, max: 2 ** 32 - 1 })],
  ['hashes of one home', hashesOf(2 ** 16, 2 ** 16)],
  ['hashes of neighbouring homes', hashesOf(1, 40)],
  ['homes that wrap around the end of the page', hashesOf(1, 0x20).map((n) => n + 0x3f0)],
  ['few hashes', hashesOf(0x20000001, 8)],
])('%s', (_, hashes) => {
  test('finds exactly the existing keys, whatever is inserted and removed', async () => {
    await fc.assert(
      fc.property(fc.array(hashes, { maxLength: 90 }), fc.integer(), (list, seed) => {
        const table = new Table();
        const random = new Random(seed);
        for (const [number, hash] of list.entries()) {
          table.insert(`key:${number}`, hash);
          if (random.below(3) === 0) table.remove([...table.model.keys()][random.below(table.model.size)]);
        }
        table.check();
        expect(table.keys.find(SLOT, list[0] ?? 0, bytes('another'))).toBe(0);
        for (const name of table.model.keys()) table.remove(name);
        table.check();
        expect(table.arena.usedBytes).toBe(0);
      }),
      { numRuns: rounds(8, 40) },
    );
  });

  test('hundreds of keys, then none', async () => {
    const table = new Table();
    for (const [number, hash] of (await fc.sample(hashes, { numRuns: 600, seed: 11 })).entries()) {
      table.insert(`key:${number}`, hash);
    }
    table.check();
    const random = new Random(12);
    while (table.model.size > 0) {
      const names = [...table.model.keys()];
      for (let i = 0; i < names.length; i++) if (random.below(2) === 0) table.remove(names[i]);
      table.check();
    }
    expect(table.arena.usedBytes).toBe(0);
  });
});

test('a page that cannot be split grows beyond 1 KiB, and shrinks again', () => {
  const table = new Table();
  for (let number = 0; number < 1000; number++) table.insert(`key:${number}`, 0xabcdef01);
  table.check();
  for (let number = 3; number < 1000; number++) table.remove(`key:${number}`);
  table.check();
  for (let number = 0; number < 3; number++) table.remove(`key:${number}`);
  expect(table.arena.usedBytes).toBe(0);
});

test('slots are independent of each other', () => {
  const table = new Table();
  table.insert('key', 77);
  expect(table.keys.find(SLOT + 1, 77, bytes('key'))).toBe(0);
  table.check();
});

test('no single insert moves more than a page and the directory', () => {
  const table = new Table();
  const random = new Random(2);
  let most = 0;
  for (let number = 0; number < 20_000; number++) {
    const hash = random.uint32();
    const before = table.arena.usedBytes;
    table.insert(`key:${number}`, hash);
    most = Math.max(most, table.arena.usedBytes - before);
  }
  table.check();
  // 20,000 keys need a directory of about 2^9 words. A table that rehashes would allocate 160 KB here.
  expect(most).toBeLessThan(8 * 1024);
});

test('the entries of the deepest page have all home positions', () => {
  const homes = Array.from({ length: 2 ** 10 }, (_, low) => homeOf(0xabcdec00 + low, PAGE_CAPACITY_MAX));
  expect(new Set(homes).size).toBe(PAGE_CAPACITY_MAX);
});

describe.each([
  ['in order of hash', (a: number, b: number) => a - b],
  ['in the opposite order', (a: number, b: number) => b - a],
  ['in no order', () => 0],
])('a table that has shrunk %s', (_, order) => {
  function shrunk(from: number, to: number): Table {
    const table = new Table();
    const random = new Random(3);
    const hashes = Array.from({ length: from }, () => random.uint32()).sort(order);
    for (const [number, hash] of hashes.entries()) table.insert(`key:${number}`, hash);
    for (let number = 0; number < from - to; number++) table.remove(`key:${number}`);
    table.check();
    return table;
  }

  test('takes as little memory as one that never was large', () => {
    expect(shrunk(20_000, 10).arena.usedBytes).toBeLessThan(2 * shrunk(10, 10).arena.usedBytes);
  });

  test.each([10, 200])('finds each of %i keys equally often, with few draws', (left) => {
    const { keys } = shrunk(20_000, left);
    const random = new Random(4);
    const below = vi.spyOn(random, 'below');
    const hits = new Map<Address, number>();
    for (let i = 0; i < 100 * left; i++) {
      const record = keys.random(SLOT, random);
      hits.set(record, (hits.get(record) ?? 0) + 1);
    }
    expect(hits.size).toBe(left);
    expect([...hits.values()].filter((count) => count < 55 || count > 145)).toEqual([]);
    expect(below.mock.calls.length / (100 * left)).toBeLessThan(40);
  });
});
