/** Long replies do not wait for the end of the turn unless they must. */
import { expect, test } from 'vitest';
import { NO_CONNECTION } from '../../src/net';
import { encodeCommand } from '../../src/resp';
import { Session } from '../../src/nodes/server/session';
import { JournaledNode } from '../nodes/server/journaled';

test.each([
  { lines: ['GET long'], other: 'PING', isEarly: true },
  { lines: ['STRLEN long'], other: 'PING', isEarly: false },
  { lines: ['GET long'], other: 'APPEND long x', isEarly: false },
  { lines: ['GETDEL long'], other: 'PING', isEarly: false },
  { lines: ['HELLO 3', 'CLIENT TRACKING ON', 'GET long'], other: 'PING', isEarly: false },
])('$lines after $other of another client: the reply leaves early: $isEarly', ({ lines, other, isEarly }) => {
  const journaled = new JournaledNode();
  const { node } = journaled;
  journaled.client().say('SET', 'long', 'v'.repeat(20_000));
  node.turn.flush();
  journaled.client().say(...other.split(' '));
  let writes = 0;
  const writeShort = (): boolean => {
    writes++;
    return true;
  };
  const message = Buffer.concat(lines.map((line) => encodeCommand(line.split(' '))));
  new Session(1, node, { ...NO_CONNECTION, writeShort }).received(message, 0, message.length);
  expect(writes > 0).toBe(isEarly);
  node.turn.flush();
  expect(writes).toBe(1);
});
