/**
 * The log of effects forgets old replies, but never that a command may have run.
 */
import { expect, test } from 'vitest';
import { EffectLog, Records } from '../../../src/nodes/server/replication/effect-log';

test('of old records only the end is kept, and damaged ones are refused', () => {
  const log = new EffectLog();
  const replies = new Uint8Array(60_000);
  const add = (connection: number, first: number, missing = 0): boolean => {
    const records = new Records();
    records.add(connection, first, 2, replies, 0, replies.length);
    return log.append(records.bytes, 0, records.length - missing);
  };
  add(1, 0);
  add(1, 2 ** 40);
  for (let i = 0; i < 100; i++) add(2, 2 * i);
  expect(log.effectsOf(1)).toMatchObject([{ first: 2 ** 40 + 2, end: 2 ** 40 + 2 }]);
  expect(log.effectsOf(2).length).toBeLessThan(20);
  expect([log.effectsOf(3), add(3, 0), add(3, 2, 1)]).toEqual([[], true, false]);
});
