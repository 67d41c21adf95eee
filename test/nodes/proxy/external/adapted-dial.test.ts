/**
 * The adapter for external servers, against replies that the test writes byte by byte.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { commands } from '../../../../src/commands';
import type { Connection, ConnectionHandler } from '../../../../src/net';
import { adaptedDial } from '../../../../src/nodes/proxy/external/adapted-dial';
import { plain, ReplyConverter } from '../../../../src/nodes/proxy/external/reply-converter';
import { formOf } from '../../../../src/nodes/proxy/external/reply-forms';
import { proxySettings } from '../../../../src/nodes/proxy/settings';
import { BatchedCommand, encodeCommand, replyEnd } from '../../../../src/resp';

const NO_HELLO = "-ERR unknown command 'HELLO'";

/** A connection of a proxy with two databases. In replies, `|` stands for the end of a line. */
function open() {
  const settings = proxySettings();
  const written: Uint8Array[] = [];
  const losses: string[] = [];
  let server: ConnectionHandler;
  let connection: Connection;
  let received = '';
  settings.assign({ databases: 2 });
  const socket = {
    write: (bytes: Uint8Array) => written.push(bytes) < 0,
    destroy: () => server.closed(null),
  } as Connection;
  const dial = adaptedDial({ settings }, (_address, handler, opened) => {
    server = handler;
    opened(socket);
  });
  const proxy: ConnectionHandler = {
    received: (buffer, start, end) => (received += Buffer.from(buffer.subarray(start, end)).toString()),
    closed: (error) => losses.push(String(error)),
  };
  dial({ host: 'external', port: 1 }, proxy, (opened) => (connection = opened));
  return {
    losses,
    send: (...lines: string[]): void => {
      for (const line of lines) for (const byte of encodeCommand(line.split(' '))) connection.write(Buffer.of(byte));
    },
    /** The words that have reached the server since the last call. */
    sent: () =>
      String(Buffer.concat(written.splice(0)))
        .replaceAll(/(?:[*$]\d+\r\n|\r\n)+/g, ' ')
        .trim(),
    /** Returns what the proxy gets. */
    answer: (lines: string): string => {
      received = '';
      for (const byte of Buffer.from(`${lines}|`.replaceAll('|', '\r\n'))) server.received(Buffer.of(byte), 0, 1);
      return received.trim().replaceAll('\r\n', '|');
    },
  };
}

test.each([NO_HELLO, '-NOPERM no', '-NOPROTO no', '-unsupported command', '*2|$5|proto|:2'])(
  'converts replies and refuses tracking if HELLO gets %s',
  (refusal) => {
    const { answer, send } = open();
    send('HELLO 3', 'ZSCORE k m', 'CLIENT TRACKING ON');
    expect(answer(`${refusal}|$3|1.5|+OK`)).toBe('%0|,1.5|-ERR the external server has no RESP3');
  },
);

test('does not take a passing error for a missing command', () => {
  const { answer, losses, send, sent } = open();
  send('HELLO 3', 'SELECT 1', 'DEL k');
  expect(answer('-BUSY script|-BUSY script|+OK')).toBe('-BUSY script');
  expect(losses).toEqual(['Error: BUSY script']);
  expect(sent()).not.toContain('DEL');
});

test('does not read the bytes of a server that lacks nothing', () => {
  const { answer, send } = open();
  send('HELLO 3', 'ZPOPMIN k 2', 'SELECT 0');
  expect(answer('%0|*2|*2|+a|,1|*2|+b|,2|+OK|+OK|+OK')).toBe('%0|*2|*2|+a|,1|*2|+b|,2|+OK');
  expect(answer('no RESP')).toBe('no RESP');
});

test('sends no command for a missing database, and leaves RESP2 as it is', () => {
  const { answer, send, sent } = open();
  send('SELECT 1', 'DEL a', 'FLUSHDB', 'PUBLISH c m', 'SELECT 0', 'MULTI', 'DEL b', 'EXEC');
  expect(answer('-ERR no|-ERR no')).toBe('');
  expect(sent()).toBe('SELECT 1 SELECT 0 PING PING PING PUBLISH c m PING MULTI DEL b EXEC');
  expect(answer('+PONG|+PONG|+PONG')).toMatch(/^\+OK(?:\|-ERR [^|]* has no database 1[^|]*){2}$/);
  expect(answer(':0|+PONG|+OK|+QUEUED|*-1')).toBe(':0|+OK|+OK|+QUEUED|*-1');
});

test('tells pushes from replies', () => {
  const { answer, send } = open();
  send('HELLO 3', 'SSUBSCRIBE c', 'PING');
  expect(answer(`${NO_HELLO}|*3|$10|ssubscribe|$1|c|:1`)).toBe('%0|>3|$10|ssubscribe|$1|c|:1');
  expect(answer('*3|$12|sunsubscribe|$1|c|:0|*2|$4|pong|$0|')).toBe('>3|$12|sunsubscribe|$1|c|:0|+PONG');
});

test('a key or a bound that is spelled like an option does not change the form', () => {
  const { answer, send } = open();
  send('HELLO 3', 'ZUNION 2 k withscores', 'ZRANGE withscores 0 1');
  expect(answer(`${NO_HELLO}|*2|$1|a|$1|1|*2|$1|a|$1|1`)).toBe('%0|*2|$1|a|$1|1|*2|$1|a|$1|1');
});

test.each([
  ['BF.MADD k a b c', '*3|:1|:0|-ERR full', '*3|#t|#f|-ERR full'],
  ['BF.INFO k ITEMS', '*1|:7', '%1|+Number of items inserted|:7'],
  ['JSON.NUMINCRBY k $.* 1', '$12|[2,null,1.5]', '*3|:2|_|,1.5'],
  ['JSON.NUMINCRBY k .a 1', '$3|2.0', '*1|,2'],
  ['JSON.TYPE k', '$-1', '*1|_'],
  ['JSON.TYPE k', '-WRONGTYPE no', '-WRONGTYPE no'],
])('converts the reply of a module to %s', (line, given, converted) => {
  const { answer, send } = open();
  send('HELLO 3', line);
  expect(answer(`${NO_HELLO}|${given}`)).toBe(`%0|${converted}`);
});

const args = Object.assign(new BatchedCommand(), { argc: 3 });

test('each command with keys whose declared reply has a type of RESP3 has a form', () => {
  const typed = commands.all.filter(
    ({ declaration, firstKey, movableKeys }) =>
      (firstKey > 0 || movableKeys) && /map|set|double|verbatim/.test(declaration.reply),
  );
  expect(typed.filter((spec) => formOf(spec, args) === plain).map(({ name }) => name)).toEqual([]);
});

test('each form makes exactly one reply of any reply', async () => {
  const forms = new Set(commands.all.map((spec) => formOf(spec, args)));
  const leaves = ['$-1', '*-1', ':-1', '-ERR no', '$6\r\ngroups', '$4\r\n1\r\n2', '%1\r\n+a\r\n_'];
  const { value } = fc.letrec<{ value: string }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom(...leaves).map((leaf) => `${leaf}\r\n`),
      fc.array(tie('value'), { maxLength: 4 }).map((values) => `*${values.length}\r\n${values.join('')}`),
    ),
  }));
  const converter = new ReplyConverter();
  const isOneReply = (wire: string) =>
    [...forms].every((form) => {
      converter.begin(Buffer.from(wire), 0, wire.length);
      form(converter);
      const result = converter.out.take();
      return converter.at === wire.length && replyEnd(result, 0, result.length) === result.length;
    });
  await fc.assert(fc.property(value, isOneReply), { examples: [[`${'*1\r\n'.repeat(20_000)}:1\r\n`]] });
});
