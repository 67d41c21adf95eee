/**
 * Lookahead affects only the time: every lookup finds the same record with and without it.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Bytes } from '../../src/base';
import { LOOKAHEAD_MAX } from '../../src/storage';
import { Store } from './store';

/** Consecutive keys in a buffer, like the arguments of pipelined commands. */
function batchOf(store: Store, keys: readonly string[]): { buffer: Buffer; views: Bytes[] } {
  const buffer = Buffer.from(keys.join('|'));
  let at = 0;
  const views = keys.map((key) => {
    const end = at + Buffer.byteLength(key);
    const view = new Bytes(buffer, at, end);
    at = end + 1;
    return view;
  });
  const commands = views.map(({ start, end }) => ({
    buffer,
    argc: 2,
    starts: Int32Array.of(0, start),
    ends: Int32Array.of(0, end),
  }));
  store.keyspace.lookahead.fetch(store.database(), commands, commands.length);
  return { buffer, views };
}

describe('a batch of keys', () => {
  test('gives the same lookups as without lookahead, in tables of any size', async () => {
    const store = new Store();
    for (let i = 0; i < 5000; i++) store.set(i % 2 === 0 ? `{tag}${i}` : `key:${i}`, `value ${i}`);
    // Some keys repeat, and some have the same length and last byte.
    const key = fc
      .oneof(fc.nat({ max: 6000 }), fc.constantFrom(101, 111))
      .map((i) => (i % 2 === 0 ? `{tag}${i}` : `key:${i}`));
    await fc.assert(
      fc.property(fc.array(key, { minLength: 1, maxLength: LOOKAHEAD_MAX }), (keys) => {
        const plain = keys.map((each) => store.database().peek(Bytes.of(each)));
        const { views } = batchOf(store, keys);
        const { lookahead } = store.keyspace;
        const found = views.map((view) => {
          expect(lookahead.isNext(view)).toBe(true);
          const record = store.database().peek(view);
          lookahead.at++;
          return record;
        });
        lookahead.clear();
        expect(found).toEqual(plain);
      }),
    );
  });

  test('can change between fetch and lookup', () => {
    const store = new Store();
    store.set('a', '1');
    const { views } = batchOf(store, ['a', 'b']);
    store.delete('a');
    store.set('b', '2');
    expect(store.database().peek(views[0])).toBe(0);
    store.keyspace.lookahead.at++;
    expect(store.keyspace.records.value(store.database().peek(views[1]), new Bytes()).toString()).toBe('2');
  });
});

test('a key at another position does not belong to the batch', () => {
  const store = new Store();
  const { buffer, views } = batchOf(store, ['ab', 'c']);
  const { lookahead } = store.keyspace;
  expect(lookahead.isNext(new Bytes(Buffer.from(buffer), views[0].start, views[0].end))).toBe(false);
  expect(lookahead.isNext(new Bytes(buffer, 0, 1))).toBe(false);
  expect(lookahead.isNext(views[1])).toBe(false);
  lookahead.clear();
  expect(lookahead.isNext(views[0])).toBe(false);
});

test('a fetched entry is not used after its page was replaced', () => {
  const store = new Store();
  const { keyspace } = store;
  for (let i = 0; i < 5000; i++) store.set(`{tag}${i}`, 'value');
  for (let i = 0, added = 5000; i < 20; i++) {
    const [view] = batchOf(store, [`{tag}${i}`, 'other']).views;
    const pageOfKey = () => store.database().keys.pageOf(keyspace.lookahead.slots[0], keyspace.lookahead.hashes[0]);
    for (const fetched = pageOfKey(); pageOfKey() === fetched;) store.set(`{tag}${added++}`, 'value');
    expect(store.database().delete(view)).toBe(true);
    keyspace.lookahead.clear();
    expect(store.database().peek(view)).toBe(0);
  }
});

test('a fetched entry is used only for its own key and database', () => {
  const store = new Store();
  store.set('a', '1');
  const [view] = batchOf(store, ['a', 'b']).views;
  store.keyspace.lookahead.fetch(store.keyspace.database(1), store.keyspace.lookahead.commands, 2);
  expect(store.database().peek(view)).not.toBe(0);
  const [again] = batchOf(store, ['a', 'b']).views;
  expect(store.keyspace.database(1).peek(again)).toBe(0);
});

test('a repeated key finds the record that has replaced the fetched one', () => {
  const store = new Store();
  store.set('a', '1');
  const { views } = batchOf(store, ['a', 'a']);
  store.set('a', 'long'.repeat(100));
  store.keyspace.lookahead.at++;
  expect(store.keyspace.records.value(store.database().peek(views[1]), new Bytes()).length).toBe(400);
});

test('the batches of two keyspaces do not mix', () => {
  const [one, other] = [new Store(), new Store()];
  one.set('a', 'one');
  other.set('c', 'other');
  const [view] = batchOf(one, ['a', 'b']).views;
  batchOf(other, ['c', 'd']);
  expect(one.keyspace.records.value(one.database().peek(view), new Bytes()).toString()).toBe('one');
});
