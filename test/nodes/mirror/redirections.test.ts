import { expect, test } from 'vitest';
import { firstToResend, withAsking } from '../../../src/nodes/mirror/servers/redirections';

const commandsOf = (line: string) => line.split(' ').map((name) => [name]);

test.each([
  ['DUMP PTTL', 'ok ok', null],
  ['DUMP PTTL', 'MOVED MOVED', 0],
  ['RPUSH RPUSH', 'ok ASK', 1],
  ['RPUSH RPUSH', 'MOVED ok', null],
  ['DEL MULTI RPUSH EXEC', 'ok ok ASK EXECABORT', 1],
  ['MULTI RENAME EXEC', 'ok ok TRYAGAIN', 0],
  ['RESTORE', 'OOM', null],
])('%s with the outcomes %s is sent again from %s', (line, replies, at) => {
  const outcomes = replies.split(' ').map((word) => (word === 'ok' ? word : new Error(`${word} 1 host:1`)));
  expect(firstToResend(commandsOf(line), outcomes)?.at ?? null).toBe(at);
});

test('ASKING stands before each command, but not in a transaction', () => {
  expect(withAsking(commandsOf('DEL MULTI SET EXEC GET')).join(' ')).toBe(
    'ASKING DEL ASKING MULTI SET EXEC ASKING GET',
  );
});
