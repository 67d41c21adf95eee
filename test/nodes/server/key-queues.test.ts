/** KeyQueues has the same queues as a Map of arrays, also after it has given its memory back. */
import { expect, test } from 'vitest';
import { Bytes, Random } from '../../../src/base';
import { KeyQueues, type KeyOwner } from '../../../src/parts/call';
import { KeyHash } from '../../../src/storage/tables/key-hash';

const KEYS = 20_000;
const KEY_BYTES = 5;
const names = Buffer.from(Array.from({ length: KEYS }, (_, i) => String(i).padStart(KEY_BYTES)).join(''));

test('owners come and go, and keep their order and the tags of their queues', () => {
  const random = new Random(1);
  const queues = new KeyQueues<KeyOwner>(new KeyHash(random));
  const owners = Array.from({ length: 20 }, () => ({ names, lastEntry: 0 }));
  const model = new Map<string, number[]>();
  const join = (id: number, database: number, start: number): void => {
    const key = new Bytes(names, start, start + KEY_BYTES);
    const name = `${database} ${key.toString()}`;
    const queue = queues.find(database, key);
    if (queue === 0 || !queues.has(queue, owners[id])) {
      const added = queues.add(owners[id], database, key.start, key.end);
      if (queue === 0) queues.addToTag(added, database);
    }
    model.set(name, [...new Set(model.get(name)).add(id)]);
  };
  const contentOf = (queue: number): string => {
    const ids = [];
    for (let entry = queues.first(queue); entry !== 0; entry = queues.next(entry))
      ids.push(owners.findIndex((owner) => owner === queues.ownerOf(entry)));
    return `${queues.tagOf(queue)} ${queues.keyOf(queue).toString()},${ids.join()}`;
  };
  for (let round = 0; round < 100; round++) {
    const leaving = random.below(owners.length);
    if (round === 50) for (let i = 0; i < KEYS; i++) join(leaving, 1, i * KEY_BYTES);
    for (let i = 0; i < 10; i++) join(random.below(owners.length), random.below(3), random.below(30) * KEY_BYTES);
    queues.remove(owners[leaving]);
    for (const [name, ids] of model) {
      if (ids.includes(leaving)) ids.splice(ids.indexOf(leaving), 1);
      if (ids.length === 0) model.delete(name);
    }
    queues.trim();
    expect([...queues.all()].map(contentOf).sort()).toEqual([...model].map(String).sort());
    expect(Math.max(...owners.map(({ lastEntry }) => lastEntry))).toBeLessThan(1000);
  }
});
