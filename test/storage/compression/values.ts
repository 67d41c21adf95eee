/** Values that compress or do not, and a check of the counts. */
import { expect } from 'vitest';
import { Bytes, Random, sum } from '../../../src/base';
import { forEachKey, type Keyspace } from '../../../src/storage';
import type { Recoder } from '../../../src/storage/compression/parts';

/** Documents of one kind share the names of their members. Each has about 600 bytes. */
export function documentOf(number: number, kind = 1): string {
  const names = new Random(kind);
  const values = new Random(number);
  const members = Array.from({ length: 12 }, () => `"${names.identifier()}":${values.below(100_000)}`);
  return `{${members.join()}}`;
}

export function noiseOf(seed: number, length = 600): string {
  const random = new Random(seed);
  return Buffer.from(Array.from({ length }, () => random.below(256))).toString('latin1');
}

/** Compares the counts of compressed values with the records and the parts of large collections. */
export function checkCounts(keyspace: Keyspace): void {
  const { records, expiredKeyPolicy } = keyspace;
  const { compressed } = records;
  const all: Bytes[] = [];
  keyspace.reclaim(() => false);
  keyspace.expiredKeyPolicy = 'keep';
  const parts = new Map<number, Bytes>();
  const recoder: Recoder = {
    lengthMin: Infinity,
    isSpent: false,
    recode(_part, block, { buffer, start, end }, isCompressed) {
      if (isCompressed) parts.set(block, new Bytes(buffer, start, end));
      return null;
    },
    postpone: () => expect.unreachable(),
  };
  for (const database of keyspace.usedDatabases()) {
    forEachKey(database, (record) => {
      if (records.isCompressed(record)) all.push(records.stored(record, new Bytes()));
      if (!records.hasRoot(record)) return;
      for (let at = 0; at !== Infinity;) at = keyspace.types.open(database, record).recode(at, recoder);
    });
  }
  for (const part of parts.values()) all.push(part);
  expect(compressed.partCount).toBe(parts.size);
  if (parts.size === 0) expect(compressed.partSavedBytes).toBe(0);
  keyspace.expiredKeyPolicy = expiredKeyPolicy;
  expect(compressed.count).toBe(all.length);
  expect(compressed.savedBytes).toBe(sum(all, (stored) => compressed.plainLength(stored) - stored.length));
  for (const dictionary of compressed.dictionaries) {
    const own = all.filter((stored) => compressed.dictionaryOf(stored) === dictionary);
    expect(dictionary.heldBytes).toBe(sum(own, (stored) => compressed.plainLength(stored)));
  }
}
