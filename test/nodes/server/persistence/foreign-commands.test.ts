/**
 * Append-only files of other servers: libraries of functions are kept, scripts run,
 * and a command that this node does not understand ends the start.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { encodeCommand } from '../../../../src/resp';
import { libraryName } from '../../../../src/nodes/server/scripts/library-codes';
import { makeFolder } from '../../../harness/folder';
import { endAll, StoredNode } from './stored-node';

type Command = (string | Buffer)[];

/** FUNCTION DUMP of redis-server 8.8.0 with a library `x`. */
const DUMPED = Buffer.from(
  'f5404123216c7561206e616d653d780a72656469732e72656769737465725f66756e6374696f6e282766272c66756e637469' +
    '6f6e28292072657475726e203120656e64290e00d23329f8e9304bb4',
  'hex',
);

const load = (name: string): Command => ['FUNCTION', 'LOAD', 'REPLACE', `#!lua name=${name}\n-- name=other`];
const namesOf = ({ node }: StoredNode): (string | null)[] => node.persistence.functions.map(libraryName);

afterEach(endAll);

function startWith(commands: Command[], dir = makeFolder()): Promise<StoredNode> {
  writeFileSync(join(dir, 'appendonly.aof'), Buffer.concat(commands.map((each) => encodeCommand(each))));
  return StoredNode.start({ dir, appendonly: 'yes' });
}

test.each<[string, Command[], string[]]>([
  ['LOAD', [load('a'), ['MULTI'], load('b'), load('a'), ['EXEC']], ['b', 'a']],
  ['DELETE', [load('a'), load('b'), ['FUNCTION', 'DELETE', 'a']], ['b']],
  ['FLUSH', [load('a'), ['FUNCTION', 'FLUSH'], load('b')], ['b']],
  ['RESTORE', [load('a'), ['FUNCTION', 'RESTORE', DUMPED]], ['a', 'x']],
  ['RESTORE FLUSH', [load('a'), ['FUNCTION', 'RESTORE', DUMPED, 'FLUSH']], ['x']],
])('the libraries after FUNCTION %s are kept and saved', async (_, commands, names) => {
  const dir = makeFolder();
  const node = await startWith(commands, dir);
  // Those of `load` register no function, so a client could not have loaded them.
  expect(await node.say('FUNCTION LIST')).toHaveLength(names.length);
  expect(namesOf(node)).toEqual(names);
  await node.say('SAVE');
  await node.stop();
  expect(namesOf(await StoredNode.start({ dir }))).toEqual(names);
});

test('scripts in a file of Redis 6 or older run again', async () => {
  const node = await startWith([
    ['SCRIPT', 'LOAD', 'return 1'],
    ['EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', '0'],
    ['EVAL', "redis.pcall('nothing') for i = 1, 3e6 do end redis.call('SET', KEYS[1], 'v')", '1', 'k'],
  ]);
  expect(await node.say('GET k')).toBe('v');
});

test.each([
  'VADD k VALUES 1 1 e',
  'ZUNIONSTORE k 1 z AGGREGATE NEWER',
  'XADD k NEWER p i 1-1 f v',
  'RESTORE k 0 newer',
  'FUNCTION RESTORE newer',
  'EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0',
])('%s: no start', async (line) => {
  await expect(startWith([line.split(' ')])).rejects.toMatchObject({ code: 'BAD_AOF' });
});
