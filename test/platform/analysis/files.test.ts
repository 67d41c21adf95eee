/**
 * The analyzer on assembled files: every RDB type, any chunks, and damage.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { Analyzer, type Analysis } from '../../../src/platform/analysis';
import { Scanner } from '../../../src/platform/analysis/scanner';
import { runProgram } from '../../../src/programs/ctl/program';
import { slotOf } from '../../../src/slots';
import { OPCODE_SLOT_INFO, RDB_ARRAY, typeIn, typesByForm } from '../../../src/storage';
import { RDB_MODULE_EARLY } from '../../../src/storage/rdb/format';
import { VALUE_TYPES } from '../../../src/values';
import { layoutsOf } from '../../../src/values/standard';
import { makeFolder } from '../../harness/folder';
import { rdbLength, streamOf, ziplistOf, zipmapOf } from '../../storage/rdb/old-forms';
import { expiryAt, mended, rdbFile, save } from '../../storage/rdb/rdb-files';
import { Values } from '../../storage/rdb/values';
import { analyse, fileOfKeys, NOW_MS, stringItem, text } from './analyse';

const values = new Values();
const keys = values.makeAll();
const ALL_TYPES = save(values.store.keyspace, 11);
const bytesOf = (...parts: (Buffer | number[])[]): Buffer => Buffer.concat(parts.map((part) => Buffer.from(part)));

test.each([10, 11] as const)('counts the elements of every encoding in version %i', (version) => {
  for (const compresses of [true, false]) {
    const { topByElements, totals } = analyse(save(values.store.keyspace, version, compresses));
    expect(totals.keys).toBe(keys.length);
    expect(Object.fromEntries(topByElements.map(({ elements, key }) => [key, elements]))).toEqual({
      'packed hash': 12,
      hash: 40,
      'packed hash that expires': 12,
      'hash that expires': 40,
      'packed list': 6,
      list: 40,
      integers: 12,
      'packed set': 12,
      set: 40,
      'packed sorted set': 12,
      'sorted set': 40,
      'short stream': 1,
      stream: 20,
    });
  }
});

const FOUR = ['a', '1', 'b', '2'];
const TIME = Buffer.alloc(8, 1);
const STREAM = streamOf(21).subarray(1);
const PRODUCERS = [9, 9, 1, 1, 112, 1, 1, 105, 5, 1, 1, 0];
const LISTPACK = Buffer.from([13, 0, 0, 0, 3, 0, 1, 1, 2, 1, 0, 1, 0xff]);

test.each([
  [1, 'list linkedlist 2', bytesOf([2], text('a'), text('b'))],
  [3, 'zset skiplist 2', bytesOf([2], text('a'), text('1.5'), text('b'), [254])],
  [9, 'hash zipmap 2', text(zipmapOf(FOUR))],
  [10, 'list ziplist 4', text(ziplistOf(FOUR))],
  [12, 'zset ziplist 2', text(ziplistOf(FOUR))],
  [13, 'hash ziplist 2', text(ziplistOf(FOUR))],
  [14, 'list quicklist 8', bytesOf([2], text(ziplistOf(FOUR)), text(ziplistOf(FOUR)))],
  [15, 'stream stream 1', streamOf(15).subarray(1)],
  [18, 'list quicklist 4', bytesOf([2, 1], text('plain'), [2], text(LISTPACK))],
  [22, 'hash hashtable 1', bytesOf([1, 0], text('a'), text('b'))],
  [23, 'hash listpackex 1', text(LISTPACK)],
  [26, 'stream stream 1', bytesOf(STREAM, PRODUCERS)],
  [27, 'stream stream 1', bytesOf(STREAM, [1], TIME, TIME, PRODUCERS)],
])('reads type %i as %s', (type, expected, value) => {
  const { topByElements, totals } = analyse(rdbFile(14, [type], text('key'), value, stringItem('next')));
  expect(topByElements.map((key) => `${key.type} ${key.encoding} ${key.elements}`)).toEqual([expected]);
  expect(totals.keys).toBe(2);
});

test('reads the files of Valkey 9, those without a checksum, and every type that has a layout', () => {
  const valkey = rdbFile(11, [22], text('key'), [1], text('a'), text('b'), TIME);
  valkey.write('VALKEY080');
  expect(analyse(mended(valkey)).types).toMatchObject([{ type: 'hash', elements: 1 }]);
  expect(analyse(rdbFile(4, stringItem('a')).subarray(0, -8)).totals.keys).toBe(1);
  expect(analyse(fileOfKeys(['a']).fill(0, 19)).totals.keys).toBe(1);
  for (const version of [14, 80]) {
    const types = layoutsOf(version).flatMap((layout, type) => (type < OPCODE_SLOT_INFO && layout !== 'S' ? type : []));
    expect(types.filter((type) => typesByForm(VALUE_TYPES)[typeIn(version, type)] === undefined)).toEqual([
      RDB_MODULE_EARLY,
      ...(version === 14 ? [RDB_ARRAY] : []),
    ]);
  }
});

test('opcodes apply to one key, and times count from the moment of saving', () => {
  const savedMs = NOW_MS - 5000;
  const file = rdbFile(
    12,
    bytesOf([0xfa], text('ctime'), text(String(savedMs / 1000)), [0xf5], text('a library')),
    bytesOf([0xfe, 3, 0xfb, 1, 1, 0xf4, 1, 2, 3]),
    bytesOf(expiryAt(savedMs + 2000), [0xf8], rdbLength(7200), stringItem('a')),
    bytesOf([0xfd, 1, 0, 0, 0, 0xf9, 200], stringItem('b')),
    bytesOf(expiryAt(NOW_MS), [2], text('empty set'), [0], stringItem('c')),
  );
  const { frequencies, idleTimes, topByBytes, totals, ttls } = analyse(file);
  expect(totals).toMatchObject({ keys: 3, expiredKeys: 1, keysWithoutTtl: 1, fileBytes: file.length });
  expect(topByBytes.map(({ database, key, ttlMs }) => [database, key, ttlMs])).toEqual([
    [3, 'a', 2000],
    [3, 'b', 0],
    [3, 'c', null],
  ]);
  const used = [...ttls, ...idleTimes!, ...frequencies!].flatMap(({ keys, label }) => (keys > 0 ? label : []));
  expect(used).toEqual(['no TTL', 'expired', 'under 1 h', '1 h to 4 h', '100 to 255']);
});

test('any chunks give the same result, also with keys and values that exceed the window', () => {
  const long = `${'k'.repeat(600_000)}{tag}`;
  const hash = bytesOf([4], text('h'), rdbLength(3), ...[1, 2, 3, 4, 5, 6].map(() => text('x'.repeat(100_000))));
  const file = rdbFile(11, ALL_TYPES.subarray(9, -9), hash, stringItem(long), ALL_TYPES.subarray(9, -9));
  const whole = analyse(file);
  expect(whole.topByBytes.slice(0, 2)).toMatchObject([
    { key: 'h' },
    { key: `${'k'.repeat(200)}…`, slot: slotOf('tag') },
  ]);
  for (const chunkBytes of [61, 4096, 262_145]) expect(analyse(file, {}, chunkBytes)).toEqual(whole);
  expect(analyse(ALL_TYPES, {}, 1)).toEqual(analyse(ALL_TYPES));
});

test('holds neither a long string nor a large hash', () => {
  const analyzer = new Analyzer({ nowMs: NOW_MS });
  const chunk = Buffer.alloc(2 ** 20, text('x'.repeat(63)));
  const before = process.memoryUsage().arrayBuffers;
  for (const head of [
    bytesOf(Buffer.from('REDIS0010'), [0], text('s'), rdbLength(2 ** 24)),
    bytesOf([4], text('h'), rdbLength(2 ** 17)),
  ]) {
    analyzer.feed(head);
    for (let i = 0; i < 16; i++) analyzer.feed(chunk);
  }
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(2 ** 20);
  analyzer.feed(bytesOf([0xff], Buffer.alloc(8)));
  expect(analyzer.finish().topByBytes).toMatchObject([{ key: 'h', elements: 2 ** 17 }, { key: 's' }]);
});

test('every cut and every changed byte is reported with offset and opcode', () => {
  const errorOf = (file: Buffer): string => {
    const scanner = new Scanner({ aux() {}, part() {}, key() {} });
    try {
      scanner.feed(file);
      scanner.finish();
      return 'accepted';
    } catch (error) {
      return (error as Error).message;
    }
  };
  for (let at = 9; at < ALL_TYPES.length; at += at < ALL_TYPES.length - 20 ? 19 : 1) {
    expect(errorOf(ALL_TYPES.subarray(0, at))).toMatch(`ends too early, after ${at} bytes (offset `);
    const damaged = Buffer.from(ALL_TYPES);
    damaged[at] ^= 1 << (at % 8);
    expect(errorOf(damaged)).toMatch(/\(offset \d+, opcode 0x[\da-f]{2}\)$/);
  }
  expect(errorOf(rdbFile(10, stringItem('a'), [0x63]))).toBe('the type is unknown (offset 18, opcode 0x63)');
  expect(errorOf(Buffer.from('VALKEY080\xf3\x01a', 'latin1'))).toContain('Valkey was importing slots');
  expect(errorOf(rdbFile(10, [6], text('a')))).toBe('the type is unknown (offset 9, opcode 0x06)');
});

async function cachectl(files: readonly (Buffer | string)[], ...options: string[]) {
  const folder = makeFolder();
  const paths = files.map((_, i) => join(folder, `group-${i}.rdb`));
  files.forEach((file, i) => writeFileSync(paths[i], file));
  let [out, err] = ['', ''];
  const terminal = { out: (text: string) => void (out += text), err: (text: string) => void (err += text) };
  return { exitCode: await runProgram(['analyses', 'file', ...paths, ...options], terminal), out, err };
}

test('cachectl adds files up, in each format', async () => {
  const files = [fileOfKeys(['=1+1', '<b>:1']), fileOfKeys(['bull:mail:wait'])];
  const slotsOf = async (...options: string[]): Promise<number[]> =>
    (JSON.parse((await cachectl(files, '--json', ...options)).out) as Analysis).topByBytes.map(({ slot }) => slot);
  expect(await slotsOf()).toContain(slotOf('bull:mail:'));
  expect(await slotsOf('--slot-rules', '')).toContain(slotOf('bull:mail:wait'));
  expect((await cachectl(files)).out).toMatch(/^Analysis of group-0.rdb, group-1.rdb\n[^]*^Keys +3$/m);
  expect((await cachectl(files, '--format', 'html')).out).not.toContain('<b>:');
  expect((await cachectl(files, '--format', 'csv')).out).toContain("'=1+1");
  expect((await cachectl([rdbFile(10)], '--model', 'slotcache')).out).toMatch(/Estimated for +cache-server/);
});

test.each([
  ['the file is empty', '', []],
  ['compressed with gzip', gzipSync(ALL_TYPES), []],
  ['this is an append-only file', '*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n', []],
  ['as in an append-only file', Buffer.concat([ALL_TYPES, Buffer.from('*1\r\n$4\r\nPING\r\n')]), []],
  ['this is not an RDB file', 'name: orders\n', []],
  ["RDB version '0099' is unknown", rdbFile(99), []],
  ["cannot read 'missing.rdb'", ALL_TYPES, ['missing.rdb']],
  ['depth: must be a whole number from 1 to 8', ALL_TYPES, ['--depth', 'deep']],
  ['delimiters: must be', ALL_TYPES, ['--delimiters', 'a']],
  ['--model must be', ALL_TYPES, ['--model', 'other']],
])('cachectl says: %s', async (message, file, options) => {
  const { err, exitCode, out } = await cachectl([file], ...options);
  expect([exitCode > 0, out, err]).toEqual([true, '', expect.stringContaining(message)]);
});
