/**
 * Scripts and the state of the node: what they propagate, when they are refused, and what is kept of them.
 */
import { afterEach, expect, test } from 'vitest';
import { sha1Of } from '../../../../src/nodes/server/scripts/redis-api';
import { makeFolder } from '../../../harness/folder';
import { entriesOf, JournaledNode } from '../journaled';
import { TestNode } from '../nodes';
import { endAll, StoredNode } from '../persistence/stored-node';
import { follow, OwnPeer, stopAll, stopLater, untilEqual } from '../replicas';
import { clientOf } from './held-script';

const SET = "return redis.call('SET', 'k', 'v')";
const counter = (name: string): string =>
  `#!lua name=${name}\nlocal n = 0 redis.register_function{function_name = '${name}', flags = {'no-writes'}, callback = function() n = n + 1 return n end}`;
const newClient = (settings = {}) => clientOf(new TestNode(settings).node);

afterEach(stopAll);
afterEach(endAll);

test.each([
  ["redis.call('GET', 'k')", ''],
  [SET, 'SELECT 0; SET k v'],
  [
    "redis.call('SADD', 's', 1, 2) redis.call('EXPIRE', 's', 1) error()",
    'SELECT 0; MULTI; SADD s 1 2; PEXPIREAT s 1700000001000; EXEC',
  ],
  [
    `redis.set_repl(redis.REPL_NONE) redis.call('INCR', 'n') redis.set_repl(redis.REPL_ALL) ${SET}`,
    'SELECT 0; SET k v',
  ],
])('%s propagates "%s"', (script, expected) => {
  const journaled = new JournaledNode();
  journaled.client().say('EVAL', script, '0');
  expect(
    entriesOf(journaled.taken())
      .map((words) => words.join(' '))
      .join('; '),
  ).toBe(expected);
});

test.each([
  ['return 1', /^1$/],
  [SET, /^OOM .* script: /],
  [`redis.call('DEL', 'x') ${SET}`, /^OK$/],
  ['#!lua\nreturn 1', /^OOM .*'maxmemory'\.$/],
  ['#!lua flags=no-writes\nreturn 1', /^1$/],
  [`#!lua flags=allow-oom\n${SET}`, /^OK$/],
])('without memory: %j', async (script, expected) => {
  expect(String(await newClient({ maxmemory: '1' })('EVAL', script, '0'))).toMatch(expected);
});

test('keys are evicted before scripts', async () => {
  const say = newClient({ maxmemory: '1mb', 'maxmemory-policy': 'allkeys-lru', 'value-compression': 'no' });
  for (let i = 0; i < 40; i++)
    expect(await say('EVAL', "return redis.call('SET', KEYS[1], ('x'):rep(1e5))", '1', `k${i}`)).toBe('OK');
  expect(await say('DBSIZE')).toBeLessThan(13);
});

test('a pause of writes holds the scripts that may write', async () => {
  const testNode = new TestNode();
  const { node } = testNode;
  const say = clientOf(node);
  await say('CLIENT', 'PAUSE', '100000', 'WRITE');
  expect([await say('EVAL_RO', 'return 1', '0'), await say('EVAL', '#!lua flags=no-writes\nreturn 2', '0')]).toEqual([
    1, 2,
  ]);
  const reply = say('EVAL', 'return 3', '0');
  expect(await Promise.race([reply, testNode.settle().then(() => 'nothing')])).toBe('nothing');
  node.unpause();
  expect(await reply).toBe(3);
});

test('a replica gets functions by snapshot and stream, and refuses writes and stale reads', async () => {
  const [master, replica] = [stopLater(await OwnPeer.start()), stopLater(await OwnPeer.start())];
  const say = clientOf(replica.node);
  await master.say('FUNCTION', 'LOAD', counter('a'));
  await follow(replica, master);
  expect(await say('FCALL', 'a', '0')).toBe(1);
  await master.say('FUNCTION', 'LOAD', counter('b'));
  await untilEqual(master, replica);
  expect([await say('FCALL', 'a', '0'), await say('FCALL', 'b', '0')]).toEqual([2, 1]);
  for (const script of [SET, '#!lua\nreturn 1']) expect(await say('EVAL', script, '0')).toMatch(/^READONLY/);
  await say('CONFIG', 'SET', 'replica-serve-stale-data', 'no');
  replica.node.replication.replicaRole.disconnect();
  expect(await say('EVAL', 'return 1', '0')).toMatch(/^MASTERDOWN/);
  expect(await say('EVAL', "#!lua flags=no-writes,allow-stale\nreturn redis.pcall('GET', 'k')", '0')).toMatch(
    /stale replica$/,
  );
});

test.each([
  ['SAVE', {}],
  ['PING', { appendonly: 'yes' }],
  ['BGREWRITEAOF', { appendonly: 'yes' }],
  ['BGREWRITEAOF', { appendonly: 'yes', 'aof-use-rdb-preamble': 'no' }],
])('functions outlive a restart after %s with %j', async (command, given) => {
  const settings = { ...given, dir: makeFolder() };
  const stored = await StoredNode.start(settings);
  await clientOf(stored.node)('FUNCTION', 'LOAD', counter('a'));
  await stored.say(command);
  await stored.reaches('aof_rewrite_in_progress', '0');
  await stored.stop();
  expect(await (await StoredNode.start(settings)).say('FCALL a 0')).toBe(1);
});

test('the cache keeps loaded scripts, and the 500 others that were used last', async () => {
  const say = newClient();
  await say('SCRIPT', 'LOAD', 'return 0');
  for (let i = 1; i <= 500; i++) void say('EVAL', `return ${i}`, '0');
  for (const i of [2, 1]) await say('EVALSHA', sha1Of(`return ${i}`), '0');
  await say('EVAL', 'return 501', '0');
  expect(await say('SCRIPT', 'EXISTS', ...[0, 1, 2, 3, 4].map((i) => sha1Of(`return ${i}`)))).toEqual([1, 1, 1, 0, 1]);
  expect(await say('INFO', 'memory')).toContain('number_of_cached_scripts:501');
});

test('of long scripts, the cache keeps fewer', async () => {
  const say = newClient();
  const sources = [3e6, 4e6, 2e6, 9e6].map((length) => `return 1 --${'x'.repeat(length)}`);
  for (const source of sources.slice(0, 3)) await say('EVAL', source, '0');
  expect(await say('SCRIPT', 'EXISTS', ...sources.map(sha1Of))).toEqual([0, 1, 1, 0]);
  await say('EVAL', sources[3], '0');
  expect(await say('SCRIPT', 'EXISTS', ...sources.map(sha1Of))).toEqual([0, 0, 0, 1]);
});

test('statistics count the commands of a script, and each error once', async () => {
  const say = newClient();
  await say('EVAL', "redis.call('SET', 'k', 'v') redis.pcall('GET') redis.call('LPOP', 'k')", '0');
  const info = await say('INFO', 'everything');
  for (const line of [
    /_eval:calls=1,.*failed_calls=1/,
    /_set:calls=1,/,
    /_get:calls=0,.*rejected_calls=1/,
    /total_error_replies:2\r/,
  ]) {
    expect(info).toMatch(line);
  }
});

test('redis.log writes one line', async () => {
  const { node, log } = new TestNode();
  await clientOf(node)('EVAL', "redis.log(redis.LOG_NOTICE, 'é\\nforged', 1)", '0');
  expect(log).toEqual([['notice', 'é forged 1']]);
});

test.each([
  [['EVAL', 'error({})', '0'], 'ERR unknown error script: '],
  [['EVAL', '\uFEFFreturn 1', '0'], 'byte-order mark'],
  [['FUNCTION', 'LOAD', '#\0!\0l\0'], 'UTF-16'],
  [['FUNCTION', 'LOAD', '#!lua name=a\rreturn'], 'CR alone'],
  [['SCRIPT', 'DEBUG', 'YES'], 'no Lua debugger'],
])('%j names the cause', async (words, cause) => {
  expect(await newClient()(...words)).toContain(cause);
});
