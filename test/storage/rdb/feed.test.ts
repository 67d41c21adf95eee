/**
 * RDBs that arrive in pieces: whatever the sizes of the pieces, the result is the same as from a file. No key
 * is ever partially visible, and the memory is limited by the largest key. Damaged RDBs are refused at the
 * same position as damaged files.
 */
import { readdirSync, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Bytes, CacheError } from '../../../src/base';
import { Digests, forEachKey, Keyspace, RdbFeed, RdbLoader } from '../../../src/storage';
import { testData } from '../../data';
import { rounds } from '../../rounds';
import { disturbed } from '../packed';
import { bytes, Store } from '../store';
import { rdbString, streamOf, ziplistOf, zipmapOf } from './old-forms';
import { emptyKeyspace, expiryAt, load, loadFed, mended, rdbFile, save } from './rdb-files';
import { range, Values } from './values';

const MEGABYTE = 1024 * 1024;

const values = new Values();
values.makeAll();
values.store.set('in database 3', 'yes', values.store.keyspace.nowMs + 5, 3);

const named = (type: number, value: Buffer): Buffer =>
  Buffer.concat([Buffer.from([type]), rdbString(Buffer.from(`type ${type}`)), value]);
const text = (value: string): Buffer => rdbString(Buffer.from(value));
const texts = range(30).map((i) => (i % 3 === 0 ? String(i * i * 999) : `text ${i}`));
const pairs = texts.flatMap((each, i) => [each, String(i)]);

/** Every type that only other versions write, and every opcode. */
const otherForms = rdbFile(
  12,
  [0xfa, 1, 97, 1, 98, 0xf5, 3, 35, 33, 10, 0xfe, 0, 0xfb, 0x40, 200, 0x80, 0, 0, 0, 1, 0xf4, 1, 2, 3],
  named(13, rdbString(ziplistOf(pairs))),
  named(9, rdbString(zipmapOf(pairs))),
  named(12, rdbString(ziplistOf(pairs))),
  named(10, rdbString(ziplistOf(texts))),
  named(14, Buffer.concat([Buffer.from([2]), rdbString(ziplistOf(texts)), rdbString(ziplistOf(['one']))])),
  expiryAt(values.store.keyspace.nowMs + 77),
  named(1, Buffer.concat([Buffer.from([2]), text('a'), text('b')])),
  [0xfd, 0xff, 0xff, 0xff, 0x7f, 0xf8, 7],
  named(3, Buffer.concat([Buffer.from([2]), text('m'), Buffer.from([3, 49, 46, 53]), text('n'), Buffer.from([254])])),
  [0xf9, 7],
  named(15, streamOf(15).subarray(1)),
  named(21, streamOf(21).subarray(1)),
  named(22, Buffer.concat([Buffer.from([1, 0]), text('field'), text('value')])),
  named(24, Buffer.concat([Buffer.alloc(8), Buffer.from([1, 0]), text('field'), text('value')])),
);

/** Values larger than a chunk, of the types that are written in parts, and the size of the largest one. */
function largeFile(): { file: Buffer; largest: number } {
  const parts = range(3000).map((i) => text(`${i} ${'x'.repeat(400 + i)}`));
  const count = Buffer.from([0x80, 0, 0, parts.length >> 8, parts.length & 255]);
  const of = (type: number, behind: Buffer, before = Buffer.alloc(0)): Buffer =>
    named(type, Buffer.concat([count, ...parts.map((part) => Buffer.concat([before, part, behind]))]));
  const large = new Values();
  large.makeStream('stream', rounds(400, 4000), 3);
  large.store.set('string', 'not compressible: ' + 'x'.repeat(3 * MEGABYTE));
  const values = [
    of(4, text('v')),
    of(2, Buffer.alloc(0)),
    of(18, Buffer.alloc(0), Buffer.from([1])),
    of(5, Buffer.alloc(8)),
  ];
  const small = Buffer.concat([Buffer.from([0]), text('small'), text('value')]);
  const rest = save(large.store.keyspace, 11, false).subarray(9, -9);
  return { file: rdbFile(11, ...values, small, rest), largest: Math.max(...values.map((value) => value.length)) };
}

const files: Record<string, Buffer> = {
  'version 10': save(values.store.keyspace, 10),
  'version 11, not compressed': save(values.store.keyspace, 11, false),
  'other forms': otherForms,
};
const folder = testData('rdb');
if (folder !== null) {
  for (const name of readdirSync(folder)) files[name] = readFileSync(`${folder}/${name}`);
}

/** Random lengths of pieces: some of one byte, some of many. */
const lengths = fc.array(
  fc.oneof(fc.constant(1), fc.integer({ min: 1, max: 300 }), fc.integer({ min: 1, max: 100_000 })),
  {
    minLength: 1,
    maxLength: 60,
  },
);

function likeValues(): Keyspace {
  const keyspace = emptyKeyspace();
  Object.assign(keyspace.limits, values.store.keyspace.limits);
  return keyspace;
}

/** The result of a load: an error message, or the loaded data and the properties of the loader. */
function outcome(keyspace: Keyspace, attempt: () => RdbLoader): string {
  try {
    const { keysLoaded, keysExpired, position, aux, functions } = attempt();
    return JSON.stringify([keysLoaded, keysExpired, position, [...aux], functions, new Digests(keyspace).ofAll()]);
  } catch (error) {
    if (!(error instanceof CacheError) || error.code !== 'BAD_RDB') throw error;
    return error.code;
  }
}

/** Removes all keys one by one, because a flush would hide memory leaks. */
function forget(keyspace: Keyspace): void {
  for (const database of keyspace.usedDatabases()) forEachKey(database, (record) => database.evict(record));
  keyspace.reclaim(() => false);
  expect(keyspace.arena.usedBytes).toBe(0);
}

describe.each(Object.keys(files))('%s', (name) => {
  const file = files[name];
  const keyspace = likeValues();
  const whole = outcome(keyspace, () => load(keyspace, file));
  const digests = new Digests(keyspace);
  const digestOf = (within: Keyspace, of: Digests): Map<string, string> => {
    const all = new Map<string, string>();
    for (const database of within.usedDatabases()) {
      forEachKey(database, (record) => {
        const key = within.records.key(record, new Bytes()).toLatin1();
        all.set(`${database.index} ${key}`, of.ofValue(database, record));
      });
    }
    return all;
  };
  const all = digestOf(keyspace, digests);

  test('fed byte by byte: each key appears when it is complete, and the RDB ends with the last byte', () => {
    const fed = likeValues();
    const fedDigests = new Digests(fed);
    const bytewise = range(file.length).map(() => 1);
    // Only small files are checked after each byte.
    const step = file.length < 500 ? 1 : rounds(1309, 131);
    const got = outcome(fed, () =>
      loadFed(fed, file, bytewise, {}, (loader, feed, fedBytes) => {
        expect(loader.position + feed.bufferedBytes).toBe(fedBytes);
        if (fedBytes % step !== 0 || whole === 'BAD_RDB') return;
        for (const [key, digest] of digestOf(fed, fedDigests)) expect([key, digest]).toEqual([key, all.get(key)]);
      }),
    );
    expect(got).toBe(whole);
  });

  test('fed in random pieces: the result is the same as from a file', async () => {
    const fed = likeValues();
    await fc.assert(
      fc.property(lengths, (pieces) => {
        expect(outcome(fed, () => loadFed(fed, file, pieces))).toBe(whole);
        forget(fed);
      }),
      { numRuns: rounds(1, 10) },
    );
  });
});

describe.each(['version 10', 'other forms'])('%s, damaged,', (name) => {
  const file = files[name];
  const keyspace = likeValues();
  const fed = likeValues();
  const pieces = fc.array(fc.integer({ min: 1, max: 400 }), { maxLength: 20 });

  function expectTheSame(damaged: Buffer, lengthsOf: readonly number[]): void {
    const whole = outcome(keyspace, () => load(keyspace, damaged));
    expect(outcome(fed, () => loadFed(fed, damaged, lengthsOf))).toBe(whole);
    forget(keyspace);
    forget(fed);
  }

  test('is refused if it is truncated at any position', async () => {
    await fc.assert(
      fc.property(fc.nat(file.length - 1), pieces, (length, lengthsOf) => {
        expect(outcome(fed, () => loadFed(fed, file.subarray(0, length), lengthsOf))).toBe('BAD_RDB');
        forget(fed);
      }),
      { numRuns: rounds(15, 150) },
    );
  });

  test('is loaded or refused in the same way as a file', async () => {
    await fc.assert(
      fc.property(fc.array(disturbed, { minLength: 1, maxLength: 3 }), pieces, (disturbs, lengthsOf) => {
        expectTheSame(mended(disturbs.reduce<Buffer>((each, disturb) => disturb(each), Buffer.from(file))), lengthsOf);
      }),
      { numRuns: rounds(20, 200) },
    );
  });

  test('is handled in the same way if parts of two RDBs are combined', async () => {
    const other = files['version 11, not compressed'];
    await fc.assert(
      fc.property(fc.nat(file.length), fc.nat(other.length), fc.nat(255), pieces, (to, from, type, lengthsOf) => {
        const spliced = [file.subarray(0, to), Buffer.from([type]), other.subarray(from)];
        expectTheSame(mended(Buffer.concat(spliced)), lengthsOf);
      }),
      { numRuns: rounds(20, 200) },
    );
  });
});

describe('a feed', () => {
  test('buffers a large key while it arrives, and very little otherwise', () => {
    const { file, largest } = largeFile();
    expect(largest).toBeGreaterThan(2 * MEGABYTE);
    const whole = likeValues();
    const loadedKeys = load(whole, file).keysLoaded;
    const digest = new Digests(whole).ofAll();
    for (const length of rounds([65_536], [1000, 65_536, 999_983])) {
      const fed = likeValues();
      const pieces = range(Math.floor(file.length / length)).map(() => length);
      const { keysLoaded } = loadFed(fed, file, pieces, {}, (_, feed) => {
        expect(feed.bufferedBytes).toBeLessThan(largest);
        expect(feed.window.length).toBeLessThan(2 * largest + 2 * length);
        if (feed.neededBytes === 0) expect(feed.bufferedBytes).toBe(0);
      });
      expect([keysLoaded, new Digests(fed).ofAll()]).toEqual([loadedKeys, digest]);
    }
  });

  test('releases the memory that a large key needed', () => {
    const feed = new RdbFeed();
    const loader = new RdbLoader(emptyKeyspace(), feed, { keepsExpired: true });
    const size = feed.window.length;
    const large = new Store();
    large.set('large', 'x'.repeat(9 * MEGABYTE));
    const file = save(large.keyspace, 10, false);
    feed.feed(file, 0, file.length - 1);
    expect(loader.step(() => false)).toBe(false);
    expect([loader.isStarved, loader.keysLoaded]).toEqual([true, 1]);
    expect(feed.window.length).toBeGreaterThan(size);
    feed.feed(file, file.length - 1, file.length);
    expect(feed.window.length).toBe(size);
    expect(loader.step(() => false)).toBe(true);
  });

  test('does not change the bytes after the end', () => {
    const file = files['version 10'];
    const behind = Buffer.from('*1\r\n$4\r\nPING\r\n');
    const feed = new RdbFeed();
    const loader = new RdbLoader(likeValues(), feed, { keepsExpired: true });
    feed.feed(Buffer.concat([Buffer.from('+ before'), file, behind]), 8, 8 + file.length + behind.length);
    while (!loader.step(() => true)) expect(loader.isStarved).toBe(false);
    expect([loader.position, feed.position, feed.bufferedBytes]).toEqual([file.length, file.length, behind.length]);
    expect(feed.rest(new Bytes()).copy()).toEqual(behind);
    feed.feed(behind, 0, 4);
    expect(feed.rest(new Bytes()).toString()).toBe('*1\r\n$4\r\nPING\r\n*1\r\n');
  });

  test('keeps the opcodes for a key until the key arrives', () => {
    const keyspace = emptyKeyspace();
    const feed = new RdbFeed();
    const loader = new RdbLoader(keyspace, feed, { keepsExpired: true });
    const at = keyspace.nowMs + 1000;
    const file = rdbFile(10, expiryAt(at), Buffer.concat([Buffer.from([0]), text('key'), text('value')]));
    feed.feed(file, 0, 9 + 9 + 6);
    expect([loader.step(() => false), loader.isStarved, loader.keysLoaded]).toEqual([false, true, 0]);
    expect(loader.step(() => false)).toBe(false);
    feed.feed(file, 9 + 9 + 6, file.length);
    expect(loader.step(() => false)).toBe(true);
    expect(keyspace.records.expiry(keyspace.database(0).peek(bytes('key')))).toBe(at);
  });

  test('neither waits nor allocates memory for strings above the limit', () => {
    const feed = new RdbFeed();
    const loader = new RdbLoader(emptyKeyspace(), feed, { keepsExpired: true });
    const file = rdbFile(10, [0, 1, 97, 0x81, 0, 0, 0, 1, 0, 0, 0, 0], Buffer.alloc(100));
    feed.feed(file, 0, file.length);
    const size = feed.window.length;
    expect(() => loader.step(() => false)).toThrow('the data ends too early, or a length is wrong');
    expect(feed.window.length).toBe(size);
  });

  test('with a duplicate key is refused even if the first one has expired in the meantime', () => {
    const keyspace = emptyKeyspace();
    const feed = new RdbFeed();
    const loader = new RdbLoader(keyspace, feed, { keepsExpired: false });
    const value = named(10, rdbString(ziplistOf(texts)));
    const file = rdbFile(10, expiryAt(keyspace.nowMs + 1), value, value);
    const half = file.length - value.length - 9;
    feed.feed(file, 0, half);
    expect([loader.step(() => false), loader.keysLoaded]).toEqual([false, 1]);
    keyspace.setTime(keyspace.nowMs + 2);
    feed.feed(file, half, file.length);
    expect(() => loader.step(() => false)).toThrow('key "type 10" occurs twice in database 0');
    expect([keyspace.expiredKeyPolicy, loader.keysLoaded, keyspace.expiredKeys]).toEqual(['delete', 1, 0]);
  });

  test('restores the handling of expired keys, even if a batch of strings is refused', () => {
    const keyspace = emptyKeyspace();
    const feed = new RdbFeed();
    const key = Buffer.concat([Buffer.from([0]), text('key'), text('value')]);
    const file = rdbFile(10, key, key);
    feed.feed(file, 0, file.length);
    expect(() => new RdbLoader(keyspace, feed, { keepsExpired: true }).step(() => false)).toThrow('twice');
    expect(keyspace.expiredKeyPolicy).toBe('delete');
  });

  test('without any bytes is not an RDB', () => {
    const feed = new RdbFeed();
    const loader = new RdbLoader(emptyKeyspace(), feed, { keepsExpired: true });
    expect([loader.step(() => false), loader.isStarved]).toEqual([false, true]);
    feed.end();
    expect(() => loader.step(() => false)).toThrow('this is not an RDB file');
  });
});
