/**
 * MIGRATE between two of our nodes. test/compatibility/peers/newer-features.test.ts has it with Redis.
 */
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/public';
import { until } from '../../harness/until';
import { follow, OwnPeer, stopAll, stopLater, untilEqual } from '../../nodes/server/replicas';

const HOST = '127.0.0.1';
let source: OwnPeer;
let target: OwnPeer;

/** Sends the words after the address. Returns the reply, or the text of the error. */
const migrate = (line: string): Promise<unknown> =>
  source.say('MIGRATE', HOST, String(target.port), ...line.split(' ')).catch((error: Error) => error.message);

async function otherClient(): Promise<Client> {
  const client = await Client.connect({ host: HOST, port: source.port }, realTimers);
  onTestFinished(() => client.close());
  return client;
}

beforeEach(async () => {
  source = stopLater(await OwnPeer.start());
  target = stopLater(await OwnPeer.start());
  await source.say('MSET', 'a', '1', 'b', '2');
});
afterEach(stopAll);

test('deletes only what the target has stored, also on replicas', async () => {
  const replica = stopLater(await OwnPeer.start());
  await follow(replica, source);
  expect(await migrate('none 0 9000')).toBe('NOKEY');
  expect(await migrate('a 99 9000')).toContain('DB index is out of range');
  expect(await migrate('a 0 9000 COPY')).toBe('OK');
  expect(await migrate(' 0 9000 KEYS a none b')).toContain('BUSYKEY');
  await untilEqual(source, replica);
  expect(await replica.say('KEYS', '*')).toEqual(['a']);
  expect(await migrate('a 0 9000 REPLACE')).toBe('OK');
  expect([await source.say('DBSIZE'), await target.say('MGET', 'a', 'b')]).toEqual([0, ['1', '2']]);
});

test('reads continue, and a write runs after it', async () => {
  const other = await otherClient();
  target.node.pause('writes', 60_000);
  const reply = migrate('a 0 60000');
  await until(() => target.node.paused.size === 1);
  expect(await other.command('GET', 'a')).toBe('1');
  const write = other.command('APPEND', 'a', 'x');
  await until(() => source.node.paused.size === 1);
  await target.say('CLIENT', 'UNPAUSE');
  expect([await reply, await write, await source.say('GET', 'a'), await target.say('GET', 'a')]).toEqual([
    'OK',
    1,
    'x',
    '1',
  ]);
});

test('a timeout or the end of its client keeps the key and ends the pause', async () => {
  const other = await otherClient();
  target.node.pause('writes', 60_000);
  expect(await migrate('a 0 20')).toMatch(/^IOERR/);
  void other.command('MIGRATE', HOST, target.port, 'a', 0, 60_000).catch(() => undefined);
  await until(() => source.node.blocking.count === 1);
  await source.say('CLIENT', 'KILL', 'TYPE', 'normal');
  expect(await source.say('INCR', 'a')).toBe(2);
});

test('logs in, hides the password, and obeys the ACL', async () => {
  await target.say('ACL', 'SETUSER', 'keys', 'on', '>secret', '~*', '+@all');
  await source.say('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
  await source.say('ACL', 'SETUSER', 'default', 'resetkeys', '~a');
  expect(await migrate(' 0 9000 KEYS a b')).toMatch(/^NOPERM/);
  expect(await migrate('a 0 9000 AUTH2 keys wrong')).toContain('WRONGPASS');
  expect(await migrate(' 0 9000 AUTH2 keys secret KEYS a')).toBe('OK');
  expect(String(await source.say('SLOWLOG', 'GET'))).not.toContain('secret');
});
