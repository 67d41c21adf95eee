/**
 * JSON.MGET and JSON.MSET in each way in which the proxy divides a command, and JSON during a move.
 */
import { expect, test } from 'vitest';
import { commandFrom, partsOf } from '../../../src/nodes/proxy/external/cluster/jobs';
import { modulesOfVersion, REDIS_7_4, SlotFeed } from '../../../src/parts/replication';
import { encodeCommand } from '../../../src/resp';
import { play, SLOT } from '../../cluster/moves/virtual-stage';
import { rounds } from '../../rounds';
import { entriesOf, JournaledNode } from '../server/journaled';

test('each part for a Redis Cluster has the path', () => {
  const commands = [commandFrom(encodeCommand(['JSON.MGET', 'a', 'b', 'c', '$.n']))];
  const parts = partsOf({ kind: 'command', slot: 0, commands, done() {} }, Int16Array.of(1, 2, 1), (slot) => slot);
  expect(parts.map(({ commands: [{ args }] }) => entriesOf(args.buffer)[0].join(' '))).toEqual([
    'JSON.MGET a c $.n',
    'JSON.MGET b $.n',
  ]);
});

test.runIf(rounds(false, true))('they are divided while a slot moves, and within MULTI', () =>
  play({}, async (stage) => {
    await stage.viaProxy('JSON.MSET {t}a $ [0] own $ [0]');
    await stage.ask('DATABASES', 'SET', 0, 'split');
    await stage.ask('SLOTS', 'MOVE', SLOT, 2);
    const read = 'JSON.MGET own {t}a missing [0]';
    for (let i = 0; stage.view.ownerOf(SLOT)!.id === 1; i++)
      expect(await stage.viaProxy(`JSON.MSET {t}a $[0] ${i} own $[0] "${i}"`, read)).toEqual([
        'OK',
        [`"${i}"`, `${i}`, null],
      ]);
    const replies = await stage.viaProxy('MULTI', 'JSON.MSET {t}a $[0] 1 own $[0] 2', read, 'EXEC');
    expect(replies.at(-1)).toEqual(['OK', ['2', '1', null]]);
  }),
);

test.each([
  ['7.2.4', 'RESTORE'],
  ['8.10.0', 'JSON.MERGE'],
])('a stock target of version %s gets a change as %s', (version, name) => {
  const source = new JournaledNode();
  const sent: Buffer[] = [];
  const feed = new SlotFeed(source.node, [SLOT], { begin() {}, write: (bytes) => sent.push(Buffer.from(bytes)) > 0 });
  feed.writeFor({ ...REDIS_7_4, modules: modulesOfVersion(version) });
  feed.run(() => false);
  source.client().say('JSON.MERGE', '{t}a', '$', '{"n":1}');
  source.node.journal.commit();
  feed.run(() => false);
  expect(entriesOf(Buffer.concat(sent)).at(-1)![0]).toBe(name);
});
