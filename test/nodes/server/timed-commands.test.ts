/**
 * Commands that are usually short reach the slow log when they have much work.
 */
import { expect, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { DataNode, serverSettings } from '../../../src/nodes/server';
import { DirectClient } from './journaled';

test('short commands are timed by themselves if they have much work', () => {
  // Every command that is timed by itself is slow with this clock.
  let nowMs = 0;
  const clock = { wallMs: () => 1_700_000_000_000, monotonicMs: () => (nowMs += 20) };
  const node = new DataNode(realWorld({ clock }), serverSettings());
  const client = new DirectClient(node, 1);
  const isLogged = (...words: string[]): boolean => {
    client.say('SLOWLOG', 'RESET');
    expect(client.say(...words)).not.toMatch(/^-/);
    return client.say('SLOWLOG', 'GET').includes(`\r\n${words[0]}\r\n`);
  };
  const payloadOf = (key: string): string => client.say('DUMP', key).replace(/^\$\d+\r\n|\r\n$/g, '');
  const numbers = Array.from({ length: 2000 }, (_, i) => String(i));
  client.say('ZADD', 'scores', ...numbers.flatMap((number) => [number, number]));
  client.say('SET', 'short', 'value');

  const twice = (...words: string[]): boolean[] => [isLogged(...words), isLogged(...words)];
  expect(twice('SETBIT', 'bits', '1000000', '1')).toEqual([true, false]);
  expect(twice('BITFIELD', 'bits', 'SET', 'u8', '2000000', '1')).toEqual([true, false]);
  expect(['text', 'bits'].map((key) => isLogged('APPEND', key, 'tail'))).toEqual([false, true]);
  expect(['short', 'bits', 'scores'].map((key) => isLogged('DUMP', key))).toEqual([false, true, true]);
  expect(['short', 'scores'].map((key) => isLogged('RESTORE', `${key}2`, '0', payloadOf(key)))).toEqual([false, true]);
  expect(['9', '-1'].map((last) => isLogged('ZRANGE', 'scores', '0', last))).toEqual([false, true]);
  expect([isLogged('DEL', 'a', 'b'), isLogged('DEL', ...numbers)]).toEqual([false, true]);
  expect(client.say('INFO', 'commandstats')).toContain('cmdstat_setbit:calls=2,');
});
