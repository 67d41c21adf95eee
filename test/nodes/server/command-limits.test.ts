/** What a command replies when it reaches a limit, and the results of the paths that only wide commands take. */
import { afterEach, expect, test, vi } from 'vitest';
import { Bytes, HEAP } from '../../../src/base';
import { StaleKeys } from '../../../src/parts/replication/stale-keys';
import { contentsOf, entriesOf, JournaledNode, replayed } from './journaled';

const times = (length: number, words: (i: number) => string): string[] =>
  Array.from({ length }, (_, i) => words(i).split(' ')).flat();
const elementsOf = (reply: string): string[] => entriesOf(Buffer.from(reply))[0];
const overflowStack = (): number => overflowStack() + 1;

afterEach(() => vi.restoreAllMocks());

test.each([
  [overflowStack, /^-ERR .*call stack/],
  [() => 'x'.repeat(2 ** 31).length, /^-ERR .*string length/],
  [() => new ArrayBuffer(2 ** 52).byteLength, /^-OOM the machine/],
])('only a refused allocation is a lack of memory: %#', (fail, reply) => {
  const server = new JournaledNode();
  vi.spyOn(server.node.keyspace.database(0), 'find').mockImplementation(fail);
  expect(server.client().say('LLEN', 'k')).toMatch(reply);
});

test.each([
  ['SADD k', 'SRANDMEMBER k -9223372036854775807'],
  ['HSET k f', 'HRANDFIELD k -4000000000000000000 WITHVALUES'],
  ['ZADD k 1', 'ZRANDMEMBER k -1000000000'],
  ['HSET k f', `HGETEX k EX 9 FIELDS 20000${' f'.repeat(20_000)}`],
])('an endless result is refused, and the replies around it stay: %s', (addition, command) => {
  const client = new JournaledNode().client();
  client.say(...addition.split(' '), 'x'.repeat(100_000));
  expect(client.send(Buffer.from(`MULTI\r\nPING\r\n${command}\r\nEXISTS k\r\nEXEC\r\n`))).toMatch(
    /^\+OK\r\n(\+QUEUED\r\n){3}\*3\r\n\+PONG\r\n-ERR the result would be .*\r\n:1\r\n$/,
  );
});

test('a script can catch the refusal of an endless result', () => {
  const script = "redis.call('SADD', 'k', ARGV[1]) return redis.pcall('SRANDMEMBER', 'k', '-1000000000').err";
  expect(new JournaledNode().client().say('EVAL', script, '0', 'x'.repeat(1000))).toMatch(/^\$\d+\r\nERR the result/);
});

test.each([
  ['SET k', `MGET${' k'.repeat(1000)}`],
  ['HSET k f', `HMGET k${' f'.repeat(1000)}`],
  ['RPUSH k', `SORT_RO k ALPHA${' GET #'.repeat(1000)}`],
])('the output limit ends a reply that repeats a value: %s', (addition, command) => {
  const server = new JournaledNode(1, { 'client-output-buffer-limit': 'normal 1mb 0 0' });
  const log = vi.spyOn(server.node.world, 'log');
  const client = server.client();
  client.say(...addition.split(' '), 'x'.repeat(100_000));
  expect(client.say(...command.split(' '))).toBe('');
  expect(server.node.statistics.outputLimitDisconnects).toBe(1);
  expect(log).toHaveBeenCalledWith('warning', expect.stringContaining('has failed'));
});

test('a full heap refuses long texts, but not short ones', () => {
  const client = new JournaledNode().client();
  vi.spyOn(HEAP, 'admits').mockReturnValue(false);
  expect(client.say('CLIENT', 'SETNAME', 'x'.repeat(10_000))).toMatch(/^-OOM the JavaScript heap/);
  expect(client.say('HELLO', '2', ...times(1000, () => 'SETNAME x'))).toMatch(/^-OOM the JavaScript heap/);
  expect(client.say('CLIENT', 'SETNAME', 'x')).toBe('+OK\r\n');
});

test('a full heap ends the growth of stale keys', () => {
  const overflowed = vi.fn<() => void>();
  const stale = new StaleKeys(overflowed);
  vi.spyOn(HEAP, 'admits').mockReturnValue(false);
  for (let i = 0; i < 1025; i++) stale.add(0, Bytes.of(String(i).padStart(300)));
  expect([stale.count, overflowed.mock.calls.length]).toEqual([1024, 1]);
});

test('large samples and scans have different members', () => {
  const client = new JournaledNode().client();
  const members = times(6000, (i) => `m${i}`);
  client.say('SADD', 'k', ...members);
  for (const count of [1900, 5000])
    expect(new Set(elementsOf(client.say('SRANDMEMBER', 'k', `${count}`))).size).toBe(count);
  expect(client.say('SSCAN', 'k', '0', 'COUNT', '9999').match(/m\d+/g)!.sort()).toEqual(members.sort());
});

test('each of many operations and patterns has its own result', () => {
  const client = new JournaledNode().client();
  const operations = times(100, (i) => `INCRBY u8 #${i} 300 OVERFLOW ${i % 2 === 0 ? 'SAT' : 'WRAP'}`);
  expect(client.say('BITFIELD', 'bits', ...operations)).toBe(`*100\r\n${':44\r\n:255\r\n'.repeat(50)}`);
  client.say('RPUSH', 'list', '1');
  client.say('MSET', ...times(300, (i) => `${i}:1 ${i}`));
  expect(elementsOf(client.say('SORT', 'list', ...times(300, (i) => `GET ${i}:*`)))).toEqual(times(300, String));
});

test('trimming many entries behind a pending one has the same result in a replay', () => {
  const server = new JournaledNode();
  const client = server.client();
  for (let i = 0; i < 1500; i++) client.say('XADD', 's', `${2n ** 64n - 1n}-${i}`, 'f', 'v');
  client.say('XGROUP', 'CREATE', 's', 'g', '0');
  for (const option of ['COUNT 1', 'NOACK']) client.say(...`XREADGROUP GROUP g c ${option} STREAMS s >`.split(' '));
  expect(client.say('XTRIM', 's', 'MAXLEN', '2', 'ACKED')).toBe(':1498\r\n');
  const follower = replayed(server.taken(), 0);
  expect(contentsOf(follower, follower.client())).toEqual(contentsOf(server, client));
});
