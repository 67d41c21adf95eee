/**
 * Compares hashes whose fields expire with a plain map, in both encodings, with interrupted runs of the expiry cycle.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Bytes } from '../../src/base';
import { ENCODING_NAMES, ExpiryCycle, NO_EXPIRY } from '../../src/storage';
import { Hash } from '../../src/values/hash/hash';
import { NO_FIELD } from '../../src/values/hash/hash-fields';
import { rounds } from '../rounds';
import { BORN_MS, bytes, checkDatabase, Store } from './store';

const KEY = 'a hash';
const never = (): boolean => false;

class Subject {
  readonly store = new Store();
  readonly hash = new Hash(this.store.keyspace);
  readonly cycle = new ExpiryCycle(this.store.keyspace);
  readonly model = new Map<string, { value: string; expiry: number }>();
  /** Fields whose removal was reported. */
  readonly removed: string[] = [];

  constructor(entriesMax = 512) {
    this.store.keyspace.limits['hash-max-listpack-entries'] = entriesMax;
    this.store.keyspace.removals = {
      keyRemoved: () => expect.fail('the key does not expire'),
      fieldRemoved: (_database, key, field) => {
        expect(key.toLatin1()).toBe(KEY);
        this.removed.push(field.toLatin1());
      },
    };
  }

  get encoding(): string {
    return ENCODING_NAMES[this.store.keyspace.records.encoding(this.store.record(KEY))];
  }

  open(key = KEY): Hash {
    const name = bytes(key);
    this.hash.open(this.store.database(), name, this.store.database().find(name));
    return this.hash;
  }

  set(field: string, value: string, keepsExpiry = false): void {
    const old = this.model.get(field);
    this.open().set(bytes(field), bytes(value), keepsExpiry);
    this.model.set(field, { value, expiry: keepsExpiry ? (old?.expiry ?? NO_EXPIRY) : NO_EXPIRY });
  }

  expire(field: string, expiry: number): void {
    const hash = this.open();
    expect(hash.has(bytes(field))).toBe(this.model.has(field));
    if (!this.model.has(field)) return;
    hash.setExpiry(bytes(field), expiry);
    this.model.get(field)!.expiry = expiry;
  }

  delete(field: string): void {
    this.open().delete(bytes(field));
    this.model.delete(field);
  }

  advance(ms: number): void {
    this.store.advance(ms);
    for (const [field, { expiry }] of this.model) {
      if (expiry !== NO_EXPIRY && expiry < this.store.keyspace.nowMs) this.model.delete(field);
    }
  }

  /** What a reader sees: values and expiries by field. */
  content(key = KEY): Map<string, { value: string; expiry: number }> {
    const hash = this.open(key);
    const content = new Map<string, { value: string; expiry: number }>();
    for (hash.start(); hash.next();) {
      const value = hash.value(new Bytes()).toLatin1();
      content.set(hash.name(new Bytes()).toLatin1(), { value, expiry: hash.expiry });
    }
    expect(content.size).toBe(hash.length);
    return content;
  }
}

const field = fc.integer({ min: 0, max: 30 }).map((n) => `field ${n}`);
const after = fc.oneof(fc.constant(NO_EXPIRY), fc.integer({ min: 1, max: 200 }));
const step = fc.oneof(
  fc.record({ do: fc.constant('set' as const), field, value: fc.string({ maxLength: 70 }), keeps: fc.boolean() }),
  fc.record({ do: fc.constant('expire' as const), field, after }),
  fc.record({ do: fc.constant('expire' as const), field, after }),
  fc.record({ do: fc.constant('delete' as const), field }),
  fc.record({ do: fc.constant('get' as const), field }),
  fc.record({ do: fc.constant('advance' as const), ms: fc.integer({ min: 0, max: 60 }) }),
  fc.record({ do: fc.constant('cycle' as const), pages: fc.integer({ min: 1, max: 3 }) }),
);

test.each([2, 16, 512])('is a map whose fields expire, packed up to %i fields', async (entriesMax) => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 100 }), (steps) => {
      const subject = new Subject(entriesMax);
      const { store, model } = subject;
      for (const each of steps) {
        if (each.do === 'set') subject.set(each.field, each.value, each.keeps && model.has(each.field));
        else if (each.do === 'expire')
          subject.expire(each.field, each.after === NO_EXPIRY ? NO_EXPIRY : store.keyspace.nowMs + each.after);
        else if (each.do === 'delete') subject.delete(each.field);
        else if (each.do === 'get') expect(subject.open().has(bytes(each.field))).toBe(model.has(each.field));
        else if (each.do === 'advance') subject.advance(each.ms);
        else subject.cycle.run(() => --each.pages < 0);
        expect(subject.content()).toEqual(model);
        checkDatabase(store);
      }
      subject.cycle.run(never);
      subject.cycle.run(never);
      checkDatabase(store);
      expect(store.database().size).toBe(model.size === 0 ? 0 : 1);
      if (model.size > 0) expect(subject.open().storedLength).toBe(model.size);
      expect(new Set(subject.removed).size).toBeLessThanOrEqual(31);
      store.delete(KEY);
      expect([store.usedBytes, store.database().expiringHashes]).toEqual([0, 0]);
    }),
    { numRuns: rounds(15, 150) },
  );
});

test('shows the encodings of Redis, and converts only hashes with an expiry', () => {
  const subject = new Subject(3);
  for (const name of ['a', 'b', 'c']) subject.set(name, '1');
  expect(subject.encoding).toBe('listpack');
  subject.expire('b', BORN_MS + 20);
  subject.expire('c', BORN_MS + 10);
  expect(subject.encoding).toBe('listpackex');
  expect([...subject.content().keys()]).toEqual(['c', 'b', 'a']);
  subject.set('d', '1');
  expect(subject.encoding).toBe('hashtable');
  expect(subject.content()).toEqual(subject.model);
  checkDatabase(subject.store);
});

describe('a large hash', () => {
  const FIELDS = 20_000;

  function filled(): Subject {
    const subject = new Subject();
    const hash = subject.open();
    for (let i = 0; i < FIELDS; i++) {
      hash.set(bytes(`field:${i}`), bytes(`${i}`));
      if (i % 2 === 0) hash.setExpiry(bytes(`field:${i}`), BORN_MS + 10 + (i % 100));
    }
    return subject;
  }

  test('loses its expired fields in slices', () => {
    const subject = filled();
    const { store, cycle } = subject;
    store.advance(1000);
    expect([subject.open().length, subject.open().storedLength]).toEqual([FIELDS / 2, FIELDS]);
    let runs = 0;
    for (; subject.open().storedLength > FIELDS / 2; runs++) cycle.run(() => true);
    expect(runs).toBeGreaterThan(50);
    expect([subject.removed.length, store.keyspace.expiredFields]).toEqual([FIELDS / 2, FIELDS / 2]);
    expect(store.database().expiringHashes).toBe(0);
    checkDatabase(store);
  });

  test('keeps its expiries when it is copied, renamed and moved', () => {
    const subject = filled();
    const { store } = subject;
    const content = subject.content();
    store.database().putCopy(bytes('copy'), store.record(KEY));
    store.database(1).putMoved(bytes('moved'), store.database(), bytes(KEY), store.record(KEY));
    expect(subject.content('copy')).toEqual(content);
    expect([store.database().expiringHashes, store.database(1).expiringHashes]).toEqual([1, 1]);
    checkDatabase(store);
    checkDatabase(store, 1);
    store.delete('copy');
    store.delete('moved', 1);
    store.keyspace.reclaim(never);
    expect(store.usedBytes).toBe(0);
  });
});

test.each([2, 512])('a replica hides expired fields and keeps them, packed up to %i fields', (entriesMax) => {
  const subject = new Subject(entriesMax);
  const { store } = subject;
  for (const name of ['a', 'b', 'c', 'd']) subject.set(name, name);
  for (const name of ['a', 'b']) subject.expire(name, BORN_MS + 10);
  store.keyspace.expiredKeyPolicy = 'hide';
  store.advance(11);
  subject.cycle.run(never);
  expect([...subject.content().keys()].sort()).toEqual(['c', 'd']);
  expect([subject.open().has(bytes('a')), subject.open().expiryOf(bytes('b'))]).toEqual([false, NO_FIELD]);
  for (let i = 0; i < 50; i++) {
    const hash = subject.open();
    hash.pick(store.keyspace.random);
    expect(['c', 'd']).toContain(hash.name(new Bytes()).toLatin1());
  }
  expect(subject.open().storedLength).toBe(4);
  store.keyspace.expiredKeyPolicy = 'keep';
  expect(subject.content().size).toBe(4);
  expect(subject.removed).toEqual([]);
});
