/**
 * SnapshotWalk: the output is the keyspace as it was at the beginning, however it changes in the meantime.
 */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { buffers, Bytes, Random, sum } from '../../../src/base';
import { SLOT_COUNT, slotOf } from '../../../src/slots';
import { NO_EXPIRY, Strings, type Keyspace } from '../../../src/storage';
import { RDB_VERSION_PACKED_SETS } from '../../../src/storage/rdb/format';
import { LARGE_LIMITS } from '../../../src/storage/snapshot/frozen';
import { RdbFormat } from '../../../src/storage/snapshot/rdb-format';
import { TransferFormat } from '../../../src/storage/snapshot/transfer-format';
import { SnapshotWalk } from '../../../src/storage/snapshot/walk';
import { Hash } from '../../../src/values/hash/hash';
import { SortedSet } from '../../../src/values/sorted-set/sorted-set';
import { StandardKeyspace } from '../../../src/values/standard';
import { SnapshotTrial } from '../../fuzz/snapshots';
import { rounds, seedsUpTo } from '../../rounds';
import { Recorder } from './recorder';

const TRIALS = rounds(2, 4);
const ROUNDS = rounds(15, 500);

test.each(seedsUpTo(TRIALS).map((trial) => 1 + (trial - 1) * ROUNDS))(
  'is the state of one moment, under random commands, from seed %i on',
  (first) => {
    const trial = new SnapshotTrial(first);
    for (let seed = first; seed < first + ROUNDS; seed++) {
      const fault = trial.round(seed);
      if (fault !== null) expect.fail(`seed ${seed}: ${fault}`);
    }
  },
);

describe('a walk', () => {
  const NEVER = (): boolean => false;
  const ALWAYS = (): boolean => true;

  function keyspaceOf(count: number): {
    keyspace: Keyspace;
    strings: Strings;
    set: (key: string, text: string) => void;
  } {
    const keyspace = new StandardKeyspace({ random: new Random(1) });
    keyspace.setTime(1000);
    const strings = new Strings(keyspace);
    const set = (key: string, text: string): void => {
      strings.set(keyspace.database(0), Bytes.of(key), Bytes.of(text), NO_EXPIRY);
    };
    for (let i = 0; i < count; i++) set(`key:${i}`, 'old');
    return { keyspace, strings, set };
  }

  test('writes the original state of all keys and no later ones', () => {
    const { keyspace, set } = keyspaceOf(3000);
    const recorder = new Recorder(keyspace);
    const walk = new SnapshotWalk(keyspace, recorder);
    for (let i = 0; !walk.run(ALWAYS); i++) {
      set(`key:${(i * 7919) % 3000}`, 'new');
      set(`more:${i}`, 'new');
      keyspace.database(0).delete(Bytes.of(`key:${(i * 104729) % 3000}`));
    }
    expect(recorder.strings.size).toBe(3000);
    expect(new Set(recorder.strings.values())).toEqual(new Set(['old']));
    expect(walk.keysDone).toBe(walk.keysTotal);
  });

  test('of some slots writes these and the included keys', () => {
    const { keyspace, set } = keyspaceOf(3000);
    const chosen = new Uint8Array(SLOT_COUNT);
    for (let slot = 0; slot < SLOT_COUNT; slot += 2) chosen[slot] = 1;
    const names = Array.from({ length: 3000 }, (_, i) => `key:${i}`);
    const inside = names.filter((key) => chosen[slotOf(key)] === 1);
    const included = names.find((key) => chosen[slotOf(key)] === 0)!;
    const recorder = new Recorder(keyspace);
    const walk = new SnapshotWalk(keyspace, recorder, LARGE_LIMITS, chosen);
    expect(walk.keysTotal).toBe(inside.length);
    expect(walk.include(keyspace.database(0), Bytes.of('missing'))).toBe(false);
    expect(walk.include(keyspace.database(0), Bytes.of(included))).toBe(true);
    for (let i = 0; !walk.run(ALWAYS); i++) set(`key:${(i * 7919) % 3000}`, 'new');
    expect([...recorder.strings.keys()].sort()).toEqual([...inside, included].sort());
    expect(new Set(recorder.strings.values())).toEqual(new Set(['old']));
  });

  test('keeps flushed data and frees it when it has ended', () => {
    const { keyspace, set } = keyspaceOf(2000);
    const recorder = new Recorder(keyspace);
    const walk = new SnapshotWalk(keyspace, recorder);
    walk.run(ALWAYS);
    keyspace.flushAll();
    set('after', 'new');
    keyspace.flush(0);
    while (!walk.run(ALWAYS));
    expect(recorder.strings.size).toBe(2000);
    keyspace.reclaim(NEVER);
    expect(keyspace.arena.usedBytes).toBe(0);
    expect(keyspace.observer).toBeNull();
  });

  test('of large values needs memory for their changes, not for their size', () => {
    const { keyspace } = keyspaceOf(0);
    const database = keyspace.database(0);
    const hash = new Hash(keyspace);
    const sorted = new SortedSet(keyspace);
    const open = (collection: Hash | SortedSet, key: string): void =>
      collection.open(database, Bytes.of(key), database.find(Bytes.of(key)));
    open(hash, 'hash');
    for (let i = 0; i < 20_000; i++) hash.set(Bytes.of(`field:${i}`), Bytes.of('old'));
    open(sorted, 'sorted');
    for (let i = 0; i < 20_000; i++) sorted.add(i, Bytes.of(`member:${i}`));
    const recorder = new Recorder(keyspace);
    const walk = new SnapshotWalk(keyspace, recorder);
    open(hash, 'hash');
    hash.set(Bytes.of('field:17'), Bytes.of('new'));
    hash.delete(Bytes.of('field:18'));
    hash.set(Bytes.of('field:x'), Bytes.of('new'));
    open(sorted, 'sorted');
    sorted.add(-5, Bytes.of('member:19999'));
    sorted.add(1e6, Bytes.of('member:0'));
    expect(walk.asideBytes).toBeLessThan(1000);
    expect(walk.earlyBytes).toBeLessThan(10_000);
    database.delete(Bytes.of('hash'));
    for (let i = 0; !walk.run(ALWAYS); i++) {
      open(sorted, 'sorted');
      sorted.add(20_000 - i * 3, Bytes.of(`member:${i * 50}`));
      sorted.delete(Bytes.of(`member:${i * 50 + 1}`));
      sorted.removeRange(0, 2);
    }
    expect(recorder.fields.get('hash')).toEqual(
      new Map(Array.from({ length: 20_000 }, (_, i) => [`field:${i}`, 'old'])),
    );
    expect(recorder.scores.get('sorted')).toEqual(
      new Map(Array.from({ length: 20_000 }, (_, i) => [`member:${i}`, i])),
    );
    database.delete(Bytes.of('sorted'));
    keyspace.reclaim(NEVER);
    expect(keyspace.arena.usedBytes).toBe(0);
  });

  test('counts what each of many changed values takes, and takes no chunk for it', () => {
    const { keyspace } = keyspaceOf(0);
    const database = keyspace.database(0);
    const hash = new Hash(keyspace);
    const set = (key: number, field: number, text: string): void => {
      hash.open(database, Bytes.of(`hash:${key}`), database.find(Bytes.of(`hash:${key}`)));
      hash.set(Bytes.of(`field:${field}`), Bytes.of(text));
    };
    const keys = 50;
    for (let key = 0; key < keys; key++) for (let field = 0; field < 520; field++) set(key, field, 'old');
    const options = { compresses: false, version: RDB_VERSION_PACKED_SETS, aux: [], functions: [] };
    const walk = new SnapshotWalk(keyspace, new RdbFormat(keyspace, options));
    const take = vi.spyOn(buffers, 'take');
    onTestFinished(() => take.mockRestore());
    for (let key = 0; key < keys; key++) for (let field = 0; field < 20; field++) set(key, field, 'new');
    const takenBytes = sum(take.mock.calls.map(([bytes]) => bytes));
    expect(takenBytes).toBeLessThan(keys * 2000);
    expect(walk.waitingBytes).toBeGreaterThan(takenBytes);
    // The throttle charges this to the clients that have caused it.
    expect(keyspace.walks.preImageBytes).toBeGreaterThan(takenBytes);
    while (!walk.run(ALWAYS));
    walk.out.clear();
    expect(walk.earlyBytes).toBe(0);
  });

  test('writes changed values whole while many are frozen, so that their objects do not pile up', () => {
    const { keyspace } = keyspaceOf(0);
    const database = keyspace.database(0);
    const hash = new Hash(keyspace);
    const names = Array.from({ length: 400 }, (_, i) => Bytes.of(`hash:${i}`));
    const set = (name: Bytes, field: number, text: string): void => {
      hash.open(database, name, database.find(name));
      hash.set(Bytes.of(`field:${field}`), Bytes.of(text));
    };
    for (const name of names) for (let field = 0; field < 520; field++) set(name, field, 'old');
    const walk = new SnapshotWalk(keyspace, new TransferFormat(keyspace));
    for (const name of names) set(name, 0, 'new');
    const frozen = names.filter((name) => keyspace.walks.isFrozen(keyspace.records.root(database.find(name))));
    expect(frozen.length).toBe(257);
    expect(walk.keysDone).toBe(names.length);
    walk.abandon();
  });

  test('writes only a few kilobytes in a step, whatever has the long elements', () => {
    const { keyspace, strings } = keyspaceOf(0);
    const database = keyspace.database(0);
    const [hash, sorted] = [new Hash(keyspace), new SortedSet(keyspace)];
    hash.open(database, Bytes.of('hash'), 0);
    sorted.open(database, Bytes.of('sorted'), 0);
    for (let i = 0; i < 600; i++) {
      const text = Bytes.of(String(i).padEnd(2000));
      hash.set(Bytes.of(`field:${i}`), text);
      sorted.add(i, text);
      strings.set(database, Bytes.of(`{one slot}:${i}`), text, NO_EXPIRY);
    }
    const options = { compresses: false, version: RDB_VERSION_PACKED_SETS, aux: [], functions: [] };
    const walk = new SnapshotWalk(keyspace, new RdbFormat(keyspace, options));
    const steps: number[] = [];
    for (let isDone = false; !isDone;) {
      isDone = walk.run(ALWAYS);
      steps.push(walk.out.take().length);
    }
    expect(sum(steps)).toBeGreaterThan(3 * 600 * 2000);
    expect(Math.max(...steps)).toBeLessThan(12_000);
  });

  test('that is abandoned leaves no memory allocated', () => {
    const { keyspace } = keyspaceOf(100);
    const database = keyspace.database(0);
    const hash = new Hash(keyspace);
    hash.open(database, Bytes.of('hash'), 0);
    for (let i = 0; i < 2000; i++) hash.set(Bytes.of(`field:${i}`), Bytes.of('text'));
    const walk = new SnapshotWalk(keyspace, new Recorder(keyspace));
    walk.run(ALWAYS);
    database.delete(Bytes.of('hash'));
    keyspace.flush(0);
    walk.abandon();
    keyspace.reclaim(NEVER);
    expect(keyspace.arena.usedBytes).toBe(0);
    expect(keyspace.observer).toBeNull();
    expect(keyspace.walks.isAny).toBe(false);
  });
});
