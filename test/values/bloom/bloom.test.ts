/** What transcripts cannot show of Bloom filters: limits, propagation, snapshots of changing filters, and bad bytes. */
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Bytes, CacheError, Output, Random } from '../../../src/base';
import { encodeCommand } from '../../../src/resp';
import { Digests, RDB_MODULE, RDB_VERSION, type Keyspace } from '../../../src/storage';
import { sealPayload } from '../../../src/storage/rdb/payload';
import { encodeHeader } from '../../../src/values/bloom/header';
import { byteOf, itemHash } from '../../../src/values/bloom/item-hash';
import { FILTER_BYTES_MAX, newShape, type LayerShape } from '../../../src/values/bloom/shape';
import { MurmurHash } from '../../../src/values/hyperloglog/murmur-hash';
import { rounds } from '../../rounds';
import { entriesOf, replayed } from '../../nodes/server/journaled';
import { load, Walked } from '../../storage/snapshot/walked';
import { randomBloomCommand } from './random-commands';

const OK = '+OK\r\n';
const OTHER_DEFAULTS = { 'bf-error-rate': '0.2', 'bf-initial-size': '3', 'bf-expansion-factor': '0' };

let node: Walked;
const say = (line: string): string => node.speak(line.split(' '));
const digestOf = (keyspace: Keyspace): string => new Digests(keyspace).ofAll();
const itemsOf = (count: number, prefix = 'item'): string =>
  Array.from({ length: count }, (_, i) => prefix + i).join(' ');
const journalOf = (...lines: string[]): Buffer => Buffer.concat(lines.map((line) => encodeCommand(line.split(' '))));

beforeEach(() => void (node = new Walked()));
afterEach(() => node.expectNothingLeft());

function expectSameAfterReplay(settings = {}): void {
  expect(digestOf(replayed(node.subject.taken(), 0, settings).node.keyspace)).toBe(digestOf(node.keyspace));
}

test('the byte of a hash is exact in layers of any size', async () => {
  const sizes = fc.oneof(...[20, 5000, FILTER_BYTES_MAX].map((max) => fc.integer({ min: 1, max })));
  await fc.assert(
    fc.property(fc.integer(), fc.integer(), sizes, (low, high, bytes) => {
      const hash = (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);
      expect(byteOf(low, high, bytes, 1 / bytes)).toBe(Number((hash % BigInt(bytes * 8)) / 8n));
    }),
    { numRuns: rounds(100, 10_000) },
  );
});

test.each([0, 7, 8, 21, 65_536, 70_001])(
  'an item of %i bytes has the same hashes with and without the kernel',
  (length) => {
    const item = Buffer.alloc(length + 9, 'été');
    const murmur = new MurmurHash();
    murmur.of(item, 1, 1 + length, 0x5bd1e995, 0xc6a4a793);
    murmur.of(item, 1, 1 + length, murmur.low, murmur.high);
    itemHash.of(item, 1, 1 + length, true);
    expect(itemHash.step).toEqual(murmur);
  },
);

test('a new filter has no bits of the values that had its memory', () => {
  node.say('BF.RESERVE f 0.01 30000', `BF.LOADCHUNK f 40001 ${'\xff'.repeat(40_000)}`, 'DEL f');
  node.say('BF.RESERVE f 0.01 30000');
  expect(say(`BF.MADD f ${itemsOf(20)}`)).not.toContain(':0');
});

describe('a replay', () => {
  test('gives the same filters with other defaults', () => {
    const random = new Random(1);
    for (let i = 0; i < rounds(200, 3000); i++) node.speak(randomBloomCommand(random));
    node.say('BF.ADD added x', 'BF.RESERVE fixed 0.1 5 NONSCALING', 'BF.INSERT inserted EXPANSION 3 ITEMS x');
    expectSameAfterReplay(OTHER_DEFAULTS);
  });

  test('gets only the items that a full filter has taken', () => {
    node.say('BF.RESERVE f 0.001 2 NONSCALING', 'BF.MADD f a b c d', 'BF.ADD f e', 'BF.ADD f a');
    expect(entriesOf(node.subject.taken()).at(-1)).toEqual(['BF.MADD', 'f', 'a', 'b']);
  });

  test('goes on after commands that Redis propagates in spite of errors or other defaults', () => {
    const journal = journalOf(
      'BF.RESERVE f 0.001 1 NONSCALING',
      'BF.MADD f a b',
      'BF.ADD f c',
      'BF.RESERVE g 1e-323 1 EXPANSION 2',
      'BF.MADD g a b',
    );
    expect(replayed(journal, 0, OTHER_DEFAULTS).client().say('BF.CARD', 'g')).toBe(':1\r\n');
  });

  test('ignores maxmemory', () => {
    node.say('BF.RESERVE f 0.01 100000');
    expectSameAfterReplay({ maxmemory: '10000' });
  });
});

describe('memory', () => {
  test.each([
    ['noeviction', 'EXPIRE old 100', /^-OOM/],
    ['volatile-lru', 'PING', /^-OOM/],
    ['volatile-lru', 'EXPIRE old 100', /^\+OK/],
    ['allkeys-lru', 'PING', /^\+OK/],
  ])('is counted before it is allocated, under %s after %s', (policy, line, reply) => {
    node.say(`CONFIG SET maxmemory 1000000 maxmemory-policy ${policy}`, 'SETRANGE old 600000 x', line);
    const { committedBytes } = node.keyspace.arena;
    expect(say('BF.RESERVE f 0.01 100000000')).toMatch(/^-OOM/);
    expect(say('BF.INSERT f CAPACITY 100000000 ITEMS x')).toMatch(/^-OOM/);
    expect(loadHeader({ bytes: 1e8 })).toMatch(/^-OOM/);
    expect(node.keyspace.arena.committedBytes).toBe(committedBytes);
    expect(say('BF.RESERVE f 0.01 400000')).toMatch(reply);
  });

  test('that is missing for a layer refuses only the new items, also for a replica with room', () => {
    node.say('CONFIG SET maxmemory 30000', 'BF.RESERVE f 0.001 1 EXPANSION 32768');
    expect(say('BF.MADD f a b a')).toMatch(/^\*3\r\n:1\r\n-OOM.*\r\n:0\r\n$/);
    expectSameAfterReplay();
  });

  test('that the machine lacks leaves the filter as it was', () => {
    const { arena } = node.keyspace;
    const allocate = arena.allocate.bind(arena);
    node.say('BF.RESERVE f 0.001 1 EXPANSION 32768');
    vi.spyOn(arena, 'allocate').mockImplementation((bytes) => {
      if (arena.usedBytes > 30_000) throw new CacheError('OUT_OF_MEMORY', 'none is left');
      return allocate(bytes);
    });
    expect(say('BF.MADD f a b')).toMatch(/^\*2\r\n:1\r\n-OOM/);
    expect(say('BF.RESERVE g 0.01 100000')).toMatch(/^-OOM/);
    expectSameAfterReplay();
  });

  test('has a limit for each filter, which the errors name', () => {
    expect(say('BF.RESERVE f 1e-9 1000000000')).toContain('at most 2000000000 bytes');
    expect(loadHeader({ bytes: 2 ** 40 })).toContain('at most 2000000000 bytes');
    expect(loadHeader({ capacity: 1e12, items: 1e12 })).toBe(OK);
    expect(say('BF.ADD f x')).toContain('at most 2000000000 bytes');
  });

  test('of a large filter is freed in slices', () => {
    node.say('BF.RESERVE f 0.01 2000000', 'DEL f');
    expect(node.keyspace.lazyFrees.pending).toBe(1);
  });
});

describe.each(['an RDB', 'commands'])('a snapshot as %s', (kind) => {
  const begin = () => (kind === 'an RDB' ? node.beginRdb() : node.beginCommands());
  const loaded = (): Keyspace => (kind === 'an RDB' ? load(node.finish()) : replayed(node.finish(), 0).node.keyspace);

  test.each(rounds([1], [1, 2, 3, 4, 5, 6, 7, 8]))('has the filters as they were (seed %i)', (seed) => {
    const random = new Random(seed);
    node.say(`BF.INSERT a CAPACITY 20 EXPANSION 900 ITEMS ${itemsOf(500)}`, 'BF.INSERT b CAPACITY 150000 ITEMS x');
    node.say(`BF.MADD c ${itemsOf(250)}`);
    const digest = digestOf(node.keyspace);
    begin();
    node.say(`BF.MADD a ${itemsOf(300 * seed, 'new')}`, `BF.MADD c ${itemsOf(400)}`, 'BF.LOADCHUNK a 99 bytes');
    while (!node.slice(1)) {
      for (let i = 0; i < 5; i++) node.speak(randomBloomCommand(random));
      node.keyspace.reclaim(() => false);
    }
    expect(digestOf(loaded())).toBe(digest);
  });

  test('writes a page at a time, and keeps little although all pages change', () => {
    node.say(`BF.INSERT f CAPACITY 1000000 ITEMS ${itemsOf(200)}`);
    const digest = digestOf(node.keyspace);
    const walk = begin();
    node.say(`BF.MADD f ${itemsOf(200, 'new')}`);
    expect(walk.earlyBytes).toBeLessThan(20_000);
    for (let i = 0; i < 3; i++) walk.run(() => true);
    expect(walk.out.length).toBeLessThan(40_000);
    expect(digestOf(loaded())).toBe(digest);
  });
});

function loadHeader(change: Partial<LayerShape>, count = 1): string {
  const shape = newShape({ errorRate: 0.01, capacity: 10, expansion: 2, isScaling: true })!;
  const layers = Array.from({ length: count }, () => ({ ...shape.layers[0], ...change }));
  return node.speak(['BF.LOADCHUNK', 'f', '1', encodeHeader({ ...shape, layers }).toLatin1()]);
}

describe('bytes from outside', () => {
  const bulkOf = (reply: string): Buffer => Buffer.from(reply.replace(/^[^$]*.*\r\n/, '').slice(0, -2), 'latin1');
  const bodyOf = (key: string): Buffer => bulkOf(say(`DUMP ${key}`)).subarray(0, -10);

  function restore(key: string, body: Buffer): string {
    const out = new Output();
    out.constant(body);
    return node.speak([
      'RESTORE',
      key,
      '0',
      new Bytes(sealPayload(out, RDB_MODULE, RDB_VERSION)).toLatin1(),
      'REPLACE',
    ]);
  }

  test('cannot make an item cost without bound', () => {
    expect(loadHeader({ bitsPerItem: 1e9, hashes: 693_147_181, bytes: 1e8 })).toContain('bad data');
    expect(loadHeader({ bitsPerItem: 0, hashes: 0 })).toContain('bad data');
    expect(loadHeader({ errorRate: NaN })).toContain('bad data');
    expect(loadHeader({}, 1101)).toContain('bad data');
  });

  test.each(['payload', 'header'])(
    'in a damaged %s are refused, or give a filter that can be saved and loaded',
    (kind) => {
      node.say('CONFIG SET maxmemory 200000', 'BF.INSERT sound CAPACITY 2 ITEMS a b c');
      const sound = kind === 'payload' ? bodyOf('sound') : bulkOf(say('BF.SCANDUMP sound 0'));
      for (const mask of rounds([1], [1, 2, 4, 8, 16, 32, 64, 128, 255])) {
        for (let at = 0; at < sound.length; at++) {
          const bytes = Buffer.from(sound);
          bytes[at] ^= mask;
          node.say('DEL f copy');
          const reply =
            kind === 'payload' ? restore('f', bytes) : node.speak(['BF.LOADCHUNK', 'f', '1', bytes.toString('latin1')]);
          expect(say('EXISTS f')).toBe(reply === OK ? ':1\r\n' : ':0\r\n');
          if (reply !== OK) continue;
          node.say(`BF.MADD f ${itemsOf(8)}`, 'CONFIG SET maxmemory 0');
          expect(node.speak(['BF.LOADCHUNK', 'copy', '1', bulkOf(say('BF.SCANDUMP f 0')).toString('latin1')])).toBe(OK);
          expect(restore('copy', bodyOf('f'))).toBe(OK);
          node.say('CONFIG SET maxmemory 200000');
        }
      }
    },
  );

  test('of version 3 have no expansion', () => {
    node.say('BF.ADD f x');
    const older = bodyOf('f').toString('hex').replace('f8040201020102050202', 'f803020102010205');
    expect(older).toContain('f803');
    expect(restore('copy', Buffer.from(older, 'hex'))).toBe(OK);
    expect(bodyOf('copy')).toEqual(bodyOf('f'));
  });

  test('with a filter of Valkey are refused by its name', () => {
    node.say('BF.ADD f x');
    node.beginRdb();
    const file = node.finish().toString('hex').replace('3016e5a289bef804', '6e5a2899f96dac01');
    expect(() => load(Buffer.from(file, 'hex'))).toThrow("'bloomfltr'");
  });
});
