import * as v from 'valibot';
import { expect, test } from 'vitest';
import { FLAG, jsonOrNull, objectOf, readJson, TRUE_OR_MISSING } from '../../src/base/json';

const LOGIN = v.object({
  users: v.array(v.object({ name: v.string(), role: v.picklist(['admin', 'guest']) })),
  isOpen: FLAG,
  isNew: TRUE_OR_MISSING,
});

test('reads a text or a value, and drops unknown fields', () => {
  const given = { users: [{ name: 'a', role: 'guest', age: 3 }], isNew: true, later: 1 };
  const expected = { users: [{ name: 'a', role: 'guest' }], isOpen: false, isNew: true };
  expect(readJson(LOGIN, given, 'it')).toStrictEqual(expected);
  expect(readJson(LOGIN, JSON.stringify(given), 'it')).toStrictEqual(expected);
  expect(jsonOrNull(LOGIN, JSON.stringify(given))).toStrictEqual(expected);
});

test('a flag is set only by true', () => {
  const read = readJson(LOGIN, { users: [], isOpen: 1, isNew: false }, 'it');
  expect(JSON.stringify(read)).toBe('{"users":[],"isOpen":false}');
});

test.each([
  ['{"users": secret', 'the file is not JSON'],
  ['"secret"', 'the file is not an object'],
  ['[]', 'the file is not an object'],
  ['{}', 'the file.users is missing'],
  ['{"users":"secret"}', 'the file.users is not a list'],
  ['{"users":[{"name":1}]}', 'the file.users[0].name is not a string'],
  ['{"users":[{"name":"a","role":"secret"}]}', 'the file.users[0].role is not ("admin" | "guest")'],
])('names what is wrong with %s, and quotes no value', (text, message) => {
  expect(() => readJson(LOGIN, text, 'the file', 'FILE_FAILED')).toThrow(
    expect.objectContaining({ code: 'FILE_FAILED', message }),
  );
  expect(jsonOrNull(LOGIN, text)).toBeNull();
});

test('the compiler holds a schema to its interface', () => {
  interface Seat {
    readonly id: number;
    readonly zone?: string;
  }
  // @ts-expect-error The optional field is forgotten.
  objectOf<Seat>({ id: v.number() });
  // @ts-expect-error The optional field is demanded.
  objectOf<Seat>({ id: v.number(), zone: v.string() });
  // @ts-expect-error The other field may be missing.
  objectOf<Seat>({ id: v.exactOptional(v.number()), zone: v.exactOptional(v.string()) });
  const seat = objectOf<Seat>({ id: v.exactOptional(v.number(), 0), zone: v.exactOptional(v.string()) });
  expect(readJson(seat, '{}', 'it')).toStrictEqual({ id: 0 });
});
