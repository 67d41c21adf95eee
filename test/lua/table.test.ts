/**
 * Table against a Map.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Cursor, Table, type LuaValue } from '../../src/lua';

const key = fc.oneof(fc.integer({ min: -1, max: 30 }), fc.nat(30).map(String), fc.constantFrom(0.5, true, false));
const changes = fc.array(fc.tuple(key, fc.constantFrom(1, false, undefined)), { maxLength: 300, size: 'max' });

test('it has the keys of a Map, its length is a border, and `next` finds each key while keys are removed', async () => {
  await fc.assert(
    fc.property(changes, (all) => {
      const table = new Table();
      const model = new Map<LuaValue, LuaValue>();
      for (const [name, value] of all) {
        table.set(name, value);
        if (value === undefined) model.delete(name);
        else model.set(name, value);
      }
      expect(all.map(([name]) => table.get(name))).toEqual(all.map(([name]) => model.get(name)));
      expect([table.length === 0 || model.has(table.length), model.has(table.length + 1)]).toEqual([true, false]);
      const seen = new Map<LuaValue, LuaValue>();
      for (let cursor = new Cursor(table); cursor.advance();) {
        const { key: last, value } = cursor;
        seen.set(last, value);
        table.set(last, undefined);
        (cursor = new Cursor(table)).seek(last);
      }
      expect(seen).toEqual(model);
    }),
  );
});

test('a queue takes room only for its elements', () => {
  const table = new Table();
  for (let i = 1; i <= 100_000; i++) {
    table.set(i, i);
    table.set(i - 10, undefined);
  }
  expect(table.array.length + table.entries.length).toBeLessThan(100);
  expect([table.get(99_990), table.get(99_991)]).toEqual([undefined, 99_991]);
});
