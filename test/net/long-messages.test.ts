/** Long commands are read in one piece, and long replies do not wait for the end of the turn unless they must. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { COLLECTED_BYTES_MAX, READ, WOULD_BLOCK } from '../../src/net/native/addon';
import { NativeConnection } from '../../src/net/native/connection';
import { type Poller, READ_BYTES_MAX } from '../../src/net/native/poller';
import { encodeCommand } from '../../src/resp';
import { NO_CONNECTION } from '../../src/server/replay';
import { Session } from '../../src/server/session';
import { JournaledNode } from '../server/journaled';

test.each([
  [COLLECTED_BYTES_MAX, 1],
  [100_000, 1],
  [READ_BYTES_MAX + 1, 2],
])('%i bytes in a native socket arrive in %i pieces', (length, count) => {
  const bytes = randomBytes(length);
  let at = COLLECTED_BYTES_MAX;
  const receive = (_fd: number, into: Uint8Array): number => {
    const copied = bytes.copy(into, 0, at);
    at += copied;
    return copied || WOULD_BLOCK;
  };
  const readBuffer = Buffer.alloc(READ_BYTES_MAX);
  const poller = { addon: { receive }, add() {}, readBuffer, readBufferRest: readBuffer.subarray(at) };
  const connection = new NativeConnection(poller as unknown as Poller, 0, 'socket');
  const pieces: Buffer[] = [];
  connection.handler = {
    received: (buffer, start, end) => void pieces.push(Buffer.from(buffer.subarray(start, end))),
    closed() {},
  };
  connection.ready(READ, bytes, 0, COLLECTED_BYTES_MAX);
  expect([pieces.length, Buffer.concat(pieces).equals(bytes)]).toEqual([count, true]);
});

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
