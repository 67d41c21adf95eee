import { expect, test } from 'vitest';
import { Bytes, Random } from '../../src/base';
import { SlotRules } from '../../src/slots';
import { ExpiryCycle, NO_EXPIRY, SnapshotWalk, Strings, TransferFormat, type Keyspace } from '../../src/storage';
import { StandardKeyspace } from '../../src/values/standard';

const NAMES = Array.from({ length: 900 }, (_, i) => `${['bull:a:', 'bq:b:', 'bull'][i % 3]}${i}`);

function filled(): Keyspace {
  const keyspace = new StandardKeyspace({ random: new Random(1) });
  keyspace.setTime(1000);
  for (const [i, name] of NAMES.entries())
    new Strings(keyspace).set(keyspace.database(3), Bytes.of(name), Bytes.of('v'), i < 90 ? 2000 : NO_EXPIRY);
  return keyspace;
}

test('every key is found at every step of a change of rules, and still expires afterwards', () => {
  const keyspace = filled();
  const database = keyspace.database(3);
  for (const rules of [new SlotRules(['bull:*:']), new SlotRules(['bq:*:'])]) {
    for (let step = 0; !keyspace.slots.adopt(rules, () => true); step++)
      if (step % 50 === 0) expect(NAMES.filter((name) => database.peek(Bytes.of(name)) === 0)).toEqual([]);
    const together = Buffer.from(rules.texts[0] === 'bq:*:' ? 'bq:b:' : 'bull:a:');
    expect(database.keys.count(rules.slotOf(together, 0, together.length))).toBeGreaterThanOrEqual(300);
  }
  keyspace.setTime(3000);
  new ExpiryCycle(keyspace).run(() => false);
  expect(database.size).toBe(810);
});

test('rules do not change during a snapshot', () => {
  const [keyspace, rules] = [filled(), new SlotRules(['bull:*:'])];
  const walk = new SnapshotWalk(keyspace, new TransferFormat(keyspace));
  expect(keyspace.slots.adopt(rules, () => false)).toBe(false);
  walk.run(() => false);
  expect([walk.keysDone, keyspace.slots.adopt(rules, () => false)]).toEqual([900, true]);
});
