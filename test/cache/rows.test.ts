/** The rows that applications store: with instances of classes, with many tags, and in large batches. */
import { expect, test } from 'vitest';
import { keysOfCommand } from '../../src/public/commands';
import { openCache } from '../../src/public/cache';
import { startServer } from '../../src/public/testing';

declare const Temporal: any;

class Money {
  constructor(
    readonly cents: bigint,
    readonly at = Temporal.PlainDate.from('2027-01-10'),
  ) {}
}
const money = {
  type: Money,
  encode: ({ at, cents }: Money) => [cents, at],
  decode: ([cents, at]: any) => new Money(cents, at),
};

test("Node's types and those with a codec come back as they were, in any container", async () => {
  await using server = await startServer();
  const errors: Error[] = [];
  const options = { name: 'rows', url: server.url, onError: (error: Error) => errors.push(error) };
  await using cache = await openCache<any>({ ...options, codecs: { money }, frozen: true });
  const link = new URL('https://example.com/a?b=ü#c');
  const times = [
    Temporal.Instant.from('2027-01-10T10:00:00.123456789Z'),
    Temporal.ZonedDateTime.from('2026-10-25T02:30+01:00[Europe/Berlin][u-ca=hebrew]'),
    Temporal.Duration.from('P1DT0.5S'),
    ...['PlainDate', 'PlainDateTime', 'PlainTime', 'PlainYearMonth', 'PlainMonthDay'].map((name) =>
      Temporal[name].from('2027-01-10T10:00:01'),
    ),
  ];
  const row: any = {
    link,
    times,
    prices: new Map([[link, new Set([new Money(5n)])]]),
    query: link.searchParams,
    lookalike: ['node URL', 'a:b'],
    at: new Date(0),
  };
  row.self = row;
  let loads = 0;
  for (let i = 0; i < 4; i++) {
    const copy = await cache.fetch(1, () => (loads++, row));
    expect(copy).toStrictEqual(row);
    expect(copy.times.map((time: object) => `${time.constructor.name} ${time as any}`)).toEqual(
      times.map((time) => `${time.constructor.name} ${time}`),
    );
    expect([copy.self === copy, copy.prices.has(copy.link), String(copy.query)]).toEqual([true, true, 'b=%C3%BC']);
    if (copy !== row) copy.link.pathname = '/changed';
  }
  expect([loads, await cache.has(1), errors]).toEqual([1, true, []]);

  await using other = await openCache(options);
  expect(await other.get(1)).toBeUndefined();
  expect(errors[0].message).toContain('needs another codec');
  await expect(other.set(2, { price: new Money(1n) })).rejects.toThrow(/value.price is an instance of Money.*a codec/);
  await expect(openCache({ ...options, codecs: { money: { type: Money } as never } })).rejects.toThrow(
    'needs a type, encode and decode',
  );
});

test('getters and subclasses come back with their own codecs', async () => {
  class Debt extends Money {}
  class Lines extends Array<unknown> {}
  const debt = { type: Debt, encode: ({ cents }: Debt) => cents, decode: (cents: bigint) => new Debt(cents) };
  const lines = { type: Lines, encode: (all: Lines) => [...all], decode: (all: unknown[]) => Lines.from(all) };
  await using server = await startServer();
  await using cache = await openCache<any>({ name: 'rows', url: server.url, codecs: { money, debt, lines } });
  const row = () => ({
    debt: new Debt(1n),
    lines: Lines.of(1),
    page: Object.assign([new Money(2n)], { total: 9 }),
    get link() {
      return new URL('a:b');
    },
  });
  await cache.set(1, row());
  expect(await cache.get(1)).toStrictEqual({ ...row() });
});

test('each of many tags ends its value, and more are refused', async () => {
  await using server = await startServer();
  await using cache = await openCache({ name: 'rows', url: server.url });
  const tags = Array.from({ length: 1001 }, (_, i) => `tag:${i}`);
  for (const tag of [tags[0], tags[200], tags[1000]]) {
    await cache.set('page', 'old', { tags });
    expect(await cache.fetch('page', () => 'new', { tags: tags.toReversed() })).toBe('old');
    await cache.invalidate(tag);
    expect(await cache.get('page')).toBeUndefined();
  }
  await expect(cache.set('page', 1, { tags: Array(10_001).fill('t') })).rejects.toThrow('at most 10000 tags');
});

test('a large batch is loaded in portions, and each row has its own key', async () => {
  await using server = await startServer();
  await using cache = await openCache<number>({ name: 'rows', url: server.url });
  const ids = Array.from({ length: 2500 }, (_, i) => i);
  const sizes: number[] = [];
  const load = (missing: number[]) => (
    sizes.push(missing.length),
    new Map(missing.toReversed().map((id) => [id, -id - 1]))
  );
  const rows = ids.map((id) => -id - 1);
  expect([await cache.fetchMany(ids, load), await cache.getMany(ids), sizes]).toEqual([rows, rows, [1000, 1000, 500]]);
  await expect(cache.getMany(Array(1_000_001).fill(1))).rejects.toThrow('at most 1000000 keys');
});

test.each([
  ['GET a', 'a'],
  ['mset a 1 ü 2', 'a ü'],
  ['EVAL script 2 a b c', 'a b'],
  ['XREADGROUP GROUP g c BLOCK 0 STREAMS a b > >', 'a b'],
  ['ZUNIONSTORE d 2 a b WEIGHTS 1 2', 'd a b'],
  ['OBJECT ENCODING a', 'a'],
  ['EVAL script 3 a', ''],
  ['GET', ''],
  ['UNKNOWN a', ''],
])('the keys of %s are found in texts and in bytes', (line, keys) => {
  expect(keysOfCommand(line.split(' ')).toSorted()).toEqual(keys.split(' ').filter(Boolean).toSorted());
  expect(keysOfCommand(line.split(' ').map((word) => Buffer.from(word))).map(String)).toEqual(
    keysOfCommand(line.split(' ')),
  );
});
