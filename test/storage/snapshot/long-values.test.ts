/**
 * Values of megabytes change while a walk writes them.
 */
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { one } from '../../fuzz/words';
import { replayed } from '../../nodes/server/journaled';
import { rounds } from '../../rounds';
import { load, valuesOf, Walked } from './walked';

const BYTES = 2_500_000;
const SMALL_CHANGES = [
  'SETRANGE long # abc',
  'SETBIT long # 1',
  'BITFIELD long SET i64 # -1',
  'APPEND long x',
  'EXPIRE long #',
];
const LARGE_CHANGES = [
  'DEL long',
  'RENAME long other',
  'SET long x',
  'BITOP NOT long long',
  'SETRANGE long 4000000 x',
  'FLUSHALL',
];

test.each(LARGE_CHANGES)('a string is written as it was, in spite of small changes and %s', (last) => {
  for (let seed = 0; seed < rounds(2, 8); seed++) {
    const [walked, random] = [new Walked(), new Random(seed)];
    const change = () => walked.say(one(random, SMALL_CHANGES).replace('#', String(1 + random.below(BYTES))));
    walked.say(`SETRANGE long ${BYTES} x`);
    for (let i = 0; i < 100; i++) change();
    const before = valuesOf(walked.keyspace);
    const walk = seed % 2 === 0 ? walked.beginRdb() : walked.beginCommands();
    for (let i = 0; i < 20; i++) {
      change();
      expect(walk.earlyBytes).toBeLessThan(BYTES / 4);
      expect(walked.slice(1)).toBe(false);
    }
    walked.say(last, `SETRANGE fresh ${BYTES} y`);
    const written = walked.finish();
    expect(valuesOf(seed % 2 === 0 ? load(written) : replayed(written, 0).node.keyspace)).toEqual(before);
    walked.expectNothingLeft();
  }
});

test('a hash with few long fields costs only the field that changes', () => {
  const walked = new Walked();
  for (const field of 'abc') walked.say(`HSET hash ${field} ${field.repeat(BYTES / 2)}`);
  const digest = walked.speak(['DEBUG', 'DIGEST']);
  const walk = walked.beginCommands();
  walked.say('HSET hash b short');
  expect(walk.earlyBytes).toBeLessThan(BYTES);
  expect(replayed(walked.finish(), 0).client().say('DEBUG', 'DIGEST')).toBe(digest);
});
