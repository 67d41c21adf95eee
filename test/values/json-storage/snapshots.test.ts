import { expect, test } from 'vitest';
import { SnapshotWalk, TransferFormat, type Keyspace } from '../../../src/storage';
import { CommandFormat } from '../../../src/storage/snapshot/command-format';
import { RdbFormat } from '../../../src/storage/snapshot/rdb-format';
import { SHAPE } from '../../../src/values/json/document/nodes';
import { ROOT } from '../../../src/values/json/document/reader';
import { rounds } from '../../rounds';
import { replayed } from '../../nodes/server/journaled';
import { load } from '../../storage/snapshot/walked';
import { Modelled, openIn, randomJson, TINY } from './model';

const replay = (commands: Buffer): Keyspace => replayed(commands, 0).node.keyspace;
const RDB_OPTIONS = { compresses: true, version: 11, aux: [], functions: [] };
const FORMATS = [
  { name: 'an RDB', create: (keyspace: Keyspace) => new RdbFormat(keyspace, RDB_OPTIONS), read: load },
  { name: 'commands', create: (keyspace: Keyspace) => new CommandFormat(keyspace, []), read: replay },
  { name: 'a transfer', create: (keyspace: Keyspace) => new TransferFormat(keyspace), read: replay },
];

test('walks that overlap each write a document as it was when they began', () => {
  const subject = new Modelled(1, TINY);
  const { keyspace, random } = subject;
  for (let round = 0; round < rounds(4, 40); round++) {
    subject.set(randomJson(random, round % 5 === 4 ? 1500 : 200));
    const walks = FORMATS.map(({ create, read }) => {
      subject.change();
      return {
        walk: new SnapshotWalk(keyspace, create(keyspace), { elements: 0, nodes: 0 }),
        text: subject.text,
        read,
      };
    });
    for (let running = walks; running.length > 0;) {
      if (random.below(100) === 0) subject.set(randomJson(random, 100));
      subject.change();
      keyspace.reclaim(() => true);
      running = running.filter(({ walk }) => !walk.run(() => random.below(4) === 0));
    }
    for (const { walk, text, read } of walks)
      expect(openIn(read(walk.out.take())).values.text(ROOT).toString()).toBe(text);
  }
  subject.checkNothingLeft();
});

test.each(FORMATS)('a large document goes to $name in short steps, and is not copied', ({ create, read }) => {
  const subject = new Modelled(1, { ...SHAPE, commandBytes: 4096 });
  const rows = Array.from({ length: 500 }, (_, i) => [`row ${i}`, 'x'.repeat(200)] as [string, string]);
  subject.set({ array: rows, object: Object.fromEntries(rows), string: 'é'.repeat(50_000) });
  const { document, keyspace, text } = subject;
  const walk = new SnapshotWalk(keyspace, create(keyspace));
  document.removeRange(document.values.valueAfter(document.values.first(ROOT)), 250, 1);
  let mostBytes = 0;
  for (let isDone = false; !isDone;) {
    const before = walk.out.length;
    isDone = walk.run(() => true);
    mostBytes = Math.max(mostBytes, walk.out.length - before + walk.asideBytes);
  }
  expect(mostBytes).toBeLessThan(20_000);
  expect(openIn(read(walk.out.take())).values.text(ROOT).toString()).toBe(text);
});
