/** A node loads a large value in steps, so that it keeps answering its master and its config servers. */
import { describe, expect, test } from 'vitest';
import { Bytes, KIB, MIB, Random } from '../../../src/base';
import { RdbFeed, RdbLoader, type Keyspace } from '../../../src/storage';
import { Digests } from '../../../src/storage/digest';
import { StandardKeyspace } from '../../../src/values/standard';
import { Walked } from '../snapshot/walked';
import { BORN_MS } from '../store';
import { fileOf } from './rdb-files';

const STEP_BYTES_MAX = 10_000;
/** These values are one long string in an RDB. */
const LONG_STEP_BYTES_MAX = 70_000;
const LONG_SHAPES = {
  string: ['SETRANGE k #999 #'],
  'Bloom filter': ['BF.RESERVE k 0.001 1500000', 'BF.ADD k #'],
  'JSON document': ['JSON.SET k $ {"all":{}} NX', `JSON.SET k $.all.n# [#,"${'x'.repeat(500)}"]`],
};
const SHAPES = {
  hash: ['HSET k field:# #'],
  'hash with expiries': ['HSETEX k EX 1000 FIELDS 1 field:# #'],
  set: ['SADD k a-member:#'],
  'sorted set': ['ZADD k # member:#'],
  list: ['RPUSH k element:#'],
  stream: ['XADD k #-1 name #'],
  'stream with pending entries': [
    'XGROUP CREATE k g 0 MKSTREAM',
    'XADD k MAXLEN 1 #-1 name #',
    'XREADGROUP GROUP g c STREAMS k >',
  ],
};

test('a feed does not move a large item again and again while it arrives', () => {
  const feed = new RdbFeed();
  const piece = Buffer.alloc(64 * KIB);
  let movedBytes = 0;
  while (feed.bufferedBytes < 70 * MIB) {
    const { bufferedBytes, window } = feed;
    feed.neededBytes = bufferedBytes + 1;
    feed.feed(piece, 0, piece.length);
    if (feed.window !== window) movedBytes += bufferedBytes;
  }
  expect(movedBytes).toBeLessThan(20 * MIB);
});

describe.each(Object.entries({ ...SHAPES, ...LONG_SHAPES }))('a large %s', (name, lines) => {
  const stepBytesMax = name in SHAPES ? STEP_BYTES_MAX : LONG_STEP_BYTES_MAX;
  const source = new Walked();
  for (let i = 0; i < 3000; i++) source.say(...lines.map((line) => line.replaceAll('#', String(i))));
  source.say('EXPIRE k 5000');
  source.beginRdb();
  const rdb = Buffer.concat([source.finish(), Buffer.alloc(8)]);

  function begin(bytes = rdb, isTrial = false): [Keyspace, RdbLoader] {
    const keyspace = new StandardKeyspace({ random: new Random(7) });
    const feed = new RdbFeed();
    feed.feed(bytes, 0, bytes.length);
    if (bytes !== rdb) feed.end();
    keyspace.setTime(BORN_MS);
    return [keyspace, new RdbLoader(keyspace, feed, { keepsExpired: true, dividesValues: true, isTrial })];
  }

  function expectEmpty(keyspace: Keyspace): void {
    keyspace.reclaim(() => false);
    expect([keyspace.arena.usedBytes, keyspace.ownsArena, keyspace.hasFieldExpiries]).toEqual([0, true, false]);
  }

  test('is loaded in short steps, between which nothing can see or remove it', () => {
    const [keyspace, loader] = begin();
    let position = 0;
    for (; !loader.step(() => true); position = loader.position) {
      expect(loader.position - position).toBeLessThan(stepBytesMax);
      expect(keyspace.database(0).size).toBe(0);
      keyspace.flushAll();
    }
    expect(rdb.length - position).toBeLessThan(stepBytesMax);
    expect(loader.keysLoaded).toBe(1);
    expect(new Digests(keyspace).ofAll()).toEqual(new Digests(source.keyspace).ofAll());
    expect(keyspace.hasFieldExpiries).toBe(source.keyspace.hasFieldExpiries);
    keyspace.database(0).delete(Bytes.of('k'));
    expectEmpty(keyspace);
  });

  test('is the same from a file', () => {
    const [keyspace] = begin();
    const loader = new RdbLoader(keyspace, fileOf(rdb), { keepsExpired: true, dividesValues: true });
    while (!loader.step(() => true));
    expect(new Digests(keyspace).ofAll()).toEqual(new Digests(source.keyspace).ofAll());
  });

  test('leaves nothing after a trial', () => {
    const [keyspace, loader] = begin(rdb, true);
    while (!loader.step(() => true));
    expectEmpty(keyspace);
  });

  test('leaves nothing if its load is given up', () => {
    const [keyspace, loader] = begin();
    expect(loader.step(() => true)).toBe(false);
    loader.abandon();
    expectEmpty(keyspace);
  });

  test('is refused if its end is missing', () => {
    const [keyspace, loader] = begin(rdb.subarray(0, -100));
    expect(() => {
      while (!loader.step(() => true));
    }).toThrow(name === 'string' ? /ends too early/ : /the value of key "k" .* cannot be read/);
    expectEmpty(keyspace);
  });
});
