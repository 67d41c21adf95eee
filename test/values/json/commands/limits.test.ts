import { expect, test } from 'vitest';
import { encodeCommand } from '../../../../src/resp';
import { rounds } from '../../../rounds';
import { entriesOf, JournaledNode, replayed } from '../../../nodes/server/journaled';
import { clientOf } from './client';

const repeated = (item: string, count: number): string => `[${`${item},`.repeat(count - 1)}${item}]`;
const nested = (depth: number): string => `${'['.repeat(depth)}1${']'.repeat(depth)}`;
const LONG = JSON.stringify('x'.repeat(100_000));

function expectRefusal(document: string, words: string[], error: RegExp): void {
  const node = new JournaledNode();
  const say = clientOf(node);
  say('JSON.SET', 'k', '$', document);
  expect(say(...words)).toMatch(error);
  expect(say('JSON.GET', 'k')).toBe(document);
  expect(entriesOf(node.taken()).filter(([name]) => name !== 'SELECT')).toHaveLength(1);
}

test.each([
  ['length', `$[0${' '.repeat(140_000)}]`, /^-ERR .* at most 131072 bytes/],
  ['nesting', `$[?${'('.repeat(200)}@=="a"${')'.repeat(200)}]`, /^-ERR .* too deeply/],
  ['pattern', '$[?@=~"a|(b{200}){200}"]', /^-ERR a pattern/],
  ['work', '$[?@=~"a((){600}){600}"]', /^-ERR .* too many steps/],
])('the limit on the %s of a path holds for clients and not for a replay', (_, path, error) => {
  expectRefusal('["a",1]', ['JSON.DEL', 'k', path], error);
  const journal = Buffer.concat([
    encodeCommand(['JSON.SET', 'k', '$', '["a",1]']),
    encodeCommand(['JSON.DEL', 'k', path]),
  ]);
  expect(clientOf(replayed(journal, 0))('JSON.GET', 'k')).toBe('[1]');
});

test.each(rounds(['[0,0]'], ['[0,0]', '..*', '..[?$..*]']))('a path that repeats %s is refused', (step) => {
  expectRefusal(nested(100), ['JSON.SET', 'k', `$${step.repeat(40)}`, '2'], /^-ERR .* too many steps/);
});

test('filters cannot exhaust the stack', () => {
  const path = `${`$${'[0]'.repeat(100)}[?`.repeat(100)}@${']'.repeat(100)}`;
  expectRefusal(nested(120), ['JSON.GET', 'k', path], /^-ERR .* too deeply/);
});

test.each([
  ['SET', '0'],
  ['MSET', '0'],
  ['MERGE', '0'],
  ['STRAPPEND', '""'],
  ['ARRAPPEND', '[]'],
])('JSON.%s cannot multiply a value beyond the size of a document', (name, item) => {
  expectRefusal(repeated(item, 3000), [`JSON.${name}`, 'k', '$[*]', LONG], /^-ERR .* 256 MiB/);
});

test('a short command cannot ask for a huge reply', () => {
  expectRefusal(`[${LONG}]`, ['JSON.MGET', 'k', `$${repeated('0', 30_000)}`], /^-ERR .* too many steps/);
  expectRefusal(nested(120), ['JSON.GET', 'k', 'INDENT', LONG], /^-ERR .* too many steps/);
});

test('no write nests a document too deeply', () => {
  expectRefusal('{"a":[]}', ['JSON.ARRAPPEND', 'k', '$.a', nested(126)], /recursion limit/);
  expectRefusal('{"a":[]}', ['JSON.MERGE', 'k', '$.b', nested(127)], /recursion limit/);
  expectRefusal('{"a":[]}', ['JSON.MERGE', 'k', '$.a', `{"b":${nested(126)}}`], /^\$-1/);
  for (const path of ['$.a', '$.b']) {
    expectRefusal('{"a":[]}', ['JSON.SET', 'k', path, nested(127)], /^\$-1/);
    expectRefusal('{"a":[]}', ['JSON.MSET', 'k', path, nested(127)], /^\+OK/);
  }
});

test('an error at one match leaves all others as they were', () => {
  expectRefusal('[1,9223372036854775807,0.5]', ['JSON.NUMINCRBY', 'k', '$[*]', '1'], /overflow/);
  expectRefusal('[1]', ['JSON.MSET', 'k', '$[0]', '2', 'k', '$[1]', '2'], /out of range/);
});

test('what is propagated means the same to Redis and to Valkey', () => {
  const node = new JournaledNode();
  const say = clientOf(node);
  say('HELLO', 3);
  say('JSON.SET', 'k', '$', '[1,2]');
  say('JSON.ARRPOP', 'k', 'FORMAT', 'EXPAND', '$', 0);
  say('JSON.DEL', 'k', '$[0]');
  expect(entriesOf(node.taken()).slice(-2)).toEqual([
    ['JSON.ARRPOP', 'k', '$', '0'],
    ['DEL', 'k'],
  ]);
});

test('a write sends one event, and none if it has no target', () => {
  const node = new JournaledNode(1, { 'notify-keyspace-events': 'Kd' });
  const say = clientOf(node);
  const listen = clientOf(node);
  listen('SUBSCRIBE', '__keyspace@0__:k');
  say('JSON.SET', 'k', '$', '[1,2]');
  say('JSON.NUMMULTBY', 'k', '$[*]', 2);
  say('JSON.TOGGLE', 'k', '$[*]');
  say('JSON.FORGET', 'k');
  expect(listen('PING').match(/json\.\w+/g)).toEqual(['json.set', 'json.nummultby', 'json.del']);
});

test('each member of a patch counts as work at each match', () => {
  const patch = `{${Array.from({ length: 1000 }, (_, i) => `"${i}":1`).join(',')}}`;
  expectRefusal(repeated('{}', 1000), ['JSON.MERGE', 'k', '$[*]', patch], /^-ERR .* too many steps/);
});
