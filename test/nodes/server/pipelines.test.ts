/**
 * In a large keyspace, the commands of a pipeline use what was fetched for them before the first one ran. They must get
 * the same replies as commands that come one at a time, whatever the earlier ones have changed.
 */
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../../../src/public';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/net';

/** Above the size from which keys and members are fetched. */
const SIZE = 2500;

/** With one hash tag, all keys share few pages, so one command moves the entries of the next ones. */
const key = fc.oneof(fc.nat(20), fc.integer({ min: SIZE - 20, max: SIZE + 60 })).map((i) => `{tag}${i}`);
const value = fc.nat(90).map((length) => 'v'.repeat(length));

const KEY_COMMANDS = [
  ['GET', key],
  ['SET', key, value],
  ['APPEND', key, value],
  ['DEL', key],
  ['RENAME', key, key],
  ['MSET', key, value, key, value],
  ['SWAPDB', '0', '1'],
];
const HASH_COMMANDS = [
  ['HGET', 'hash', key],
  ['HMGET', 'hash', key, key],
  ['HSET', 'hash', key, value],
  ['HDEL', 'hash', key],
  ['HLEN', 'hash'],
];
const SET_COMMANDS = [
  ['SADD', 'set', key],
  ['SREM', 'set', key, key],
  ['SISMEMBER', 'set', key],
  ['SMOVE', 'set', 'other', key],
];
const SORTED_SET_COMMANDS = [
  ['ZADD', 'sorted', fc.nat(9), key],
  ['ZADD', 'sorted', 'XX', 'CH', fc.nat(9), key],
  ['ZRANK', 'sorted', key],
  ['ZREM', 'sorted', key],
];
const FAMILIES = [KEY_COMMANDS, HASH_COMMANDS, SET_COMMANDS, SORTED_SET_COMMANDS];

async function filledServer(): Promise<(words: unknown[]) => Promise<unknown>> {
  const server = await startServer({ port: 0 });
  const client = await Client.connect({ host: server.host, port: server.port }, realTimers);
  onTestFinished(() => client.close().then(() => server.stop()));
  const send = (words: unknown[]): Promise<unknown> => client.command(...(words as [string])).catch(String);
  const names = Array.from({ length: SIZE }, (_, i) => `{tag}${i}`);
  for (const database of [1, 0]) {
    await send(['SELECT', database]);
    await send(['MSET', ...names.flatMap((name) => [name, `${database} ${name}`])]);
    await send(['HSET', 'hash', ...names.flatMap((name) => [name, name])]);
    await send(['SADD', 'set', ...names]);
    await send(['ZADD', 'sorted', ...names.flatMap((name, i) => [i, name])]);
  }
  return send;
}

test('a pipeline gets the replies of single commands', async () => {
  const [together, singly] = [await filledServer(), await filledServer()];
  const commandOf = (family: unknown[][]) =>
    fc.oneof(
      ...family.map((words) => fc.tuple(...words.map((it) => (it instanceof fc.Arbitrary ? it : fc.constant(it))))),
    );
  const pipeline = fc.oneof(
    ...[...FAMILIES, FAMILIES.flat()].map((family) => fc.array(commandOf(family), { minLength: 10, maxLength: 40 })),
  );
  for (const commands of await fc.sample(pipeline, { numRuns: 250 })) {
    const expected: unknown[] = [];
    for (const words of commands) expected.push(await singly(words));
    expect(await Promise.all(commands.map(together)), JSON.stringify(commands)).toEqual(expected);
  }
  expect(await together(['DBSIZE'])).toBeGreaterThan(SIZE - 50);
});
