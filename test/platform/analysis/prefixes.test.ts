/**
 * The prefix tree: folding, its limits, and merging and comparing.
 */
import { expect, test } from 'vitest';
import { compare, comparisonDocument, merge } from '../../../src/platform/analysis';
import { range } from '../../storage/rdb/values';
import { analyse, countsOf, fileOfKeys } from './analyse';

/** Letters that do not look like an id. */
const wordOf = (number: number): string => String(number).replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]);
const many = (count: number, keyOf: (i: number) => string): string[] => range(count).map(keyOf);

test('folds ids, escapes binary keys and cuts long segments', () => {
  const cases: [string | Buffer, string][] = [
    ['user:17:cart', 'user:*:cart'],
    ['{user:17}/a.b', '{user:*}/a.b'],
    ['o:123e4567-e89b-12d3-a456-426614174000', 'o:*'],
    ['sess_9f86d081884c7d65', 'sess_*'],
    ['t:01ARZ3NDEKTSV4RRFFQ69G5FAV', 't:*'],
    ['day:2026-12-26:v2', 'day:*:v2'],
    ['item-7:key123:facade', 'item-*:key*:facade'],
    ['a:b:c:d:e:f', 'a:b:c:d:'],
    ['größe\\\n\u202e', 'größe\\\\\\x0a\\xe2\\x80\\xae'],
    [Buffer.from([0xff, 0, 0xc3, 0x3a]), '\\xff\\x00\\xc3:'],
    [`${'z'.repeat(99)}:y`, `${'z'.repeat(56)}…:y`],
  ];
  const counts = countsOf(analyse(fileOfKeys(cases.map(([key]) => key))).prefixes);
  expect(counts).toMatchObject(Object.fromEntries(cases.map(([, prefix]) => [prefix, 1])));
});

test('takes depth, delimiters, top and prefix', () => {
  const file = fileOfKeys(['a|b:c|d', 'a|b:c|e', 'a|x', 'b|y', 'a', '']);
  const { prefixes, topByBytes } = analyse(file, { depth: 2, delimiters: '|', top: 1, prefix: 'a|' });
  expect(countsOf(prefixes)).toEqual({ 'a|': 3, 'a|b:c|': 2, 'a|x': 1 });
  expect(topByBytes).toHaveLength(1);
});

test('with more prefixes than nodes, the listed ones are exact and (other) has the rest', () => {
  const keys = many(36_000, (i) => `${wordOf(i % 40)}:${wordOf(i)}:x:y`);
  const { prefixes, totals } = analyse(fileOfKeys(keys));
  const counts = countsOf(prefixes);
  expect(Object.keys(counts).filter((prefix) => !prefix.endsWith('(other)'))).toHaveLength(2999);
  expect(prefixes.children.map(({ keys }) => keys)).toEqual(range(40).map(() => 900));
  for (const { bytes, children } of prefixes.children.filter(({ children }) => children.length > 0))
    expect(children.reduce((sum, child) => sum + child.bytes, 0)).toBe(bytes);
  expect(totals.keys).toBe(36_000);
});

test('ids that are not recognized leave room for later prefixes', () => {
  const { prefixes } = analyse(fileOfKeys([...many(2000, (i) => `s:${wordOf(i)}`), 'late:1', 'late:2']));
  expect(countsOf(prefixes)).toEqual({ 's:': 2000, 'late:': 2, 'late:*': 2 });
});

test('merged files give what one file gives', () => {
  const keys = many(300, (i) => `${wordOf(i % 7)}:${i}:${'x'.repeat(i % 3)}${wordOf(i % 4)}`);
  const whole = analyse(fileOfKeys(keys));
  const merged = merge(analyse(fileOfKeys(keys.slice(0, 100))), analyse(fileOfKeys(keys.slice(100))));
  expect(countsOf(merged.prefixes)).toEqual(countsOf(whole.prefixes));
  const totals = { ...whole.totals, fileBytes: whole.totals.fileBytes + 18 };
  expect(merged).toEqual({ ...whole, files: 2, totals, prefixes: merged.prefixes });
  expect(() => merge(whole, analyse(fileOfKeys([]), { depth: 1 }))).toThrow("differ in the option 'depth'");
});

test('a comparison calls a prefix new or gone only if (other) cannot have it', () => {
  const tokens = many(600, (i) => `s:${wordOf(i)}`);
  const older = analyse(fileOfKeys(['same', 'gone', 'grows:1', ...tokens]));
  const newer = analyse(fileOfKeys(['same', 'new', 'new', 'grows:1', 'grows:2', 's:a', ...many(700, () => 's:b')]));
  const comparison = compare(newer, older);
  expect(Object.fromEntries(comparison.prefixes.map((p) => [p.prefix, `${p.change} ${p.growth.keys}`]))).toEqual({
    new: 'new 2',
    gone: 'gone -1',
    'grows:': 'changed 1',
    'grows:*': 'changed 1',
    's:': 'changed 101',
    's:b': 'unlisted 100',
  });
  expect(comparison.growth.keys).toBe(103);
  expect(comparisonDocument(comparison, 'shop').sections[0].rows).toHaveLength(6);
  expect(compare(older, older).prefixes).toEqual([]);
});
