import { expect, test } from 'vitest';
import { NameMap, NameSet, Random } from '../../src/base';
import { Table } from '../../src/lua';

const LONG = 'x'.repeat(16_383);
const NAMES = ['', 'a', LONG, `${LONG}a`, `${LONG}b`, `${LONG}\u0161`];

test('they behave as a Map and a Set', () => {
  const random = new Random(1);
  const model = new Map<string, number>();
  const map = new NameMap<string, number>();
  const set = new NameSet();
  for (let i = 0; i < 200; i++) {
    const name = NAMES[random.below(NAMES.length)];
    expect([map.get(name), map.has(name), set.has(name)]).toEqual([model.get(name), model.has(name), model.has(name)]);
    if (i % 50 === 49) {
      for (const each of [model, map, set]) each.clear();
    } else if (random.below(3) === 0) {
      expect([map.delete(name), set.delete(name)]).toEqual(Array(2).fill(model.delete(name)));
    } else {
      for (const each of [model, map]) each.set(name, i);
      set.add(name);
    }
    expect([[...map], [...map.keys()], [...set]]).toEqual([[...model], [...model.keys()], [...model.keys()]]);
  }
});

test('V8 gets no key that it would hash by its length, also from a table of Lua', () => {
  const table = new Table();
  for (let i = 10; i < 40; i++) table.set(LONG + i, i);
  expect(table.get(`${LONG}20`)).toBe(20);
  const stored = [...Map.prototype.keys.call(table['index']), ...Set.prototype.keys.call(new NameSet([`${LONG}a`]))];
  expect(stored.filter((key) => typeof key === 'string').length).toBe(0);
});

test('nor is V8 asked for a long name that is unknown', () => {
  const name = `${LONG}a`;
  const map = new NameMap<string, number>();
  const set = new NameSet();
  // Only a lookup that passes the name itself on finds these.
  Map.prototype.set.call(map, name, 1);
  Set.prototype.add.call(set, name);
  expect(map.get(name)).toBeUndefined();
  expect([map.has(name), map.delete(name), set.has(name), set.delete(name)]).toEqual([false, false, false, false]);
});
