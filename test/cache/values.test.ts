import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Near } from '../../src/cache/near';
import { encode, Stored } from '../../src/cache/values';

const storedOf = (value: unknown) => Stored.of(encode(value, ''))!;
/** A value is read in another way once it is hot. */
const READS = 100;

function spoil(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const part of value instanceof Map || value instanceof Set ? value.values() : Object.values(value)) spoil(part);
  if (value instanceof Date) value.setTime(1);
  else if (ArrayBuffer.isView(value)) new Uint8Array(value.buffer, value.byteOffset, value.byteLength).fill(1);
  else Object.assign(value, { spoiled: true });
}

function expectSame(value: unknown): void {
  const stored = storedOf(value);
  for (let i = 0; i < READS; i++) {
    if (i === READS / 2) stored.keepDecoded(false, Infinity);
    const copy = stored.read();
    if (i < 2 || i === READS - 1) expect(copy).toEqual(value);
    spoil(copy);
  }
}

test('any data come back as they went in, whatever earlier readers did with their copies', async () => {
  const rich = {
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withSparseArray: true,
  };
  await fc.assert(
    fc.property(
      fc.oneof(
        fc.jsonValue(),
        fc.anything(rich).filter((value) => value !== undefined),
      ),
      expectSame,
    ),
  );
  for (const value of [
    '\ud800',
    { a: '\ud800' },
    Buffer.from([255]),
    [-0],
    /a/g,
    JSON.parse('{"__proto__":{"a":[1]},"\\"}":2}'),
  ])
    expectSame(value);
});

test('a frozen value is shared with its Dates, unless a part of it could still be changed', () => {
  const row = { a: [{ b: 1, at: new Date(7) }] };
  const [shared, binary] = [storedOf(row), storedOf([Buffer.from('a'), row])];
  for (const stored of [shared, binary]) stored.keepDecoded(true, Infinity);
  const [part] = (shared.read() as typeof row).a;
  expect(() => (part.b = 2)).toThrow('read only');
  expect(() => part.at.setUTCHours(1)).toThrow('frozen value');
  expect(shared.read()).toBe(shared.read());
  expect([shared.read(), structuredClone(shared.read())]).toStrictEqual([row, row]);
  spoil(binary.read());
  expect(binary.read()).toEqual([Buffer.from('a'), row]);
});

test('a typed array has a buffer of its own', () => {
  const views = [new Float32Array([1, 2]), Buffer.from('abc'), new DataView(new ArrayBuffer(5))];
  const copies = storedOf(views).read() as typeof views;
  expect(copies).toEqual(views);
  expect(copies.map(({ buffer }) => buffer.byteLength)).toEqual([8, 3, 5]);
});

test('a hot copy counts with the memory of its objects', () => {
  const near = new Near(1_000_000);
  near.fill('k', near.reserve('k'), storedOf(Array.from({ length: 1000 }, () => ({}))), 0);
  const textBytes = near.bytes;
  for (let i = 0; i < READS; i++) near.get('k', 0);
  expect(near.bytes).toBeGreaterThan(10 * textBytes);
});

test('a cycle is kept', () => {
  const value: Record<string, unknown> = {};
  Object.assign(value, { left: value, right: value });
  const stored = storedOf(value);
  stored.keepDecoded(false, Infinity);
  const copy = Array.from({ length: READS }, () => stored.read()).at(-1) as typeof value;
  expect(copy['right']).toBe(copy);
});

test('what would come back changed is refused with its place', () => {
  expect(() => storedOf({ user: { home: new AbortController() } })).toThrow(
    'value.user.home is an instance of AbortController',
  );
  expect(() => storedOf(new Map([[1, () => 1]]))).toThrow('a function');
  expect(() => storedOf(undefined)).toThrow('store null');
});

test('copies stay within their bound, keep the hot ones, and are not filled after an invalidation', () => {
  const near = new Near(100_000);
  const value = storedOf('v'.repeat(1000));
  for (let i = 0; i < 1000; i++) {
    near.fill(`${i}`, near.reserve(`${i}`), value, 0);
    expect([near.get('0', 0)?.value, near.bytes <= 100_000]).toEqual([value, true]);
  }
  const entry = near.reserve('late');
  near.drop('late');
  near.fill('late', entry, value, 0);
  expect(near.get('late', 0)).toBeNull();
});
