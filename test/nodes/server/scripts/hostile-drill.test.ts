/**
 * Scripts that run for ever or fill memory, on a real daemon with a small heap. It must answer other clients meanwhile,
 * and run an innocent script afterwards. The longest waits are printed; they are not asserted.
 */
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import type { Client } from '../../../../src/net';
import { build, connectTo, endAll, startServer } from '../../../harness/daemon';
import { freePort } from '../../../harness/ports';

const LOOP = 'function() while true do end end';
const SLOW_MATCH = "('a'):rep(60), ('a*'):rep(20) .. 'b'";
const DOUBLING = 'local t = {1} for i = 1, 60 do t = {t, t, t, t} end';
const collecting = (value: string, before = ''): string =>
  `${before} local t = {} for i = 1, 1e9 do t[i] = ${value} end`;

const ENDLESS = {
  loop: 'while true do end',
  pcall: `while true do pcall(${LOOP}) end`,
  errors: 'while true do xpcall(error, error) end',
  'tail calls': 'local function f() return f() end f()',
  'caught overflows': 'local function f() pcall(f) pcall(f) end f()',
  comparator: `table.sort({1, 2}, ${LOOP})`,
  metamethod: `return setmetatable({}, {__index = ${LOOP}}).x`,
  coroutine: `coroutine.wrap(${LOOP})()`,
  'native iterator': 'for x in math.abs, 1 do end',
  'native reader': "load(function() return ' ' end)",
  commands: "while true do redis.call('PING') end",
  'slow commands': "while true do redis.call('KEYS', 'x*y') end",
  find: `string.find(${SLOW_MATCH})`,
  gsub: `string.gsub(${SLOW_MATCH}, '')`,
  gmatch: `string.gmatch(${SLOW_MATCH})()`,
  'plain find': "local a = ('a'):rep(1e6); a:rep(9):find(a .. 'b' .. a, 1, true)",
  insert: 'table.insert({}, -2^31, 1)',
  'long comparisons': "local a, b = ('a'):rep(1e7) .. 1, ('a'):rep(1e7) .. 2 while a ~= b and a < b do end",
  'long numbers': "local s = ('1'):rep(1e6) .. 'z' while not tonumber(s) and not tonumber(s, 16) do end",
  'long keys': collecting('nil t[s .. 1e4 + i % 999] = 1', "local s = ('k'):rep(2e4)"),
  compiling: "while true do loadstring(('x = 1 '):rep(500)) end",
  reply: `${DOUBLING} return t`,
};

const GREEDY = {
  doubling: "local s = 'x' while true do s = s .. s end",
  numbers: collecting('i'),
  tables: collecting('{i}'),
  keys: collecting("nil t['k' .. i] = i"),
  closures: collecting('function() return i end'),
  coroutines: collecting('coroutine.wrap(function() coroutine.yield() end) t[i]()'),
  'strings that are joined later':
    "local s, t = ('x'):rep(2e7), {} for i = 1, 999 do t[i] = s .. i end for i = 1, 999 do t[i]:byte() end",
  'arguments that are joined later':
    "local s, t = ('x'):rep(2e7), {} for i = 1, 24 do t[i] = s .. i end redis.call('EXISTS', unpack(t))",
  'one argument many times':
    "local s, t = ('x'):rep(2e7), {} for i = 1, 7000 do t[i] = s end redis.call('EXISTS', unpack(t))",
  replies: collecting("redis.call('GET', 'large')"),
  varargs: 'local function f(...) f(...) end f(unpack({}, 1, 7000))',
  patterns: collecting("('a'):gmatch(('[a]'):rep(1e4))"),
  gsub: "local s = ('x'):rep(1e5) return s:gsub('.', s)",
  'caught errors': 'local t while true do pcall(function() while true do t = {t} end end) end',
  'JSON of shared tables': `${DOUBLING.replace('{1}', "{('x'):rep(99)}")} return cjson.encode(t)`,
  'deep JSON': "local c = cjson.new() c.decode_max_depth(1e9) return c.decode(('['):rep(3e7))",
  MessagePack: "return cmsgpack.unpack('\\221\\255\\255\\255\\255' .. ('\\144'):rep(3e7))",
};

let port: number;
let caller: Client;
const waits: Record<string, number> = {};
const say = (client: Client, ...words: string[]): Promise<string> =>
  client.command(...words).then(String, (error: Error) => error.message);

/** Sends a command on a new connection, and records how long that takes. */
async function probe(name: string, ...words: string[]): Promise<string> {
  const startMs = performance.now();
  const client = await connectTo(port);
  const reply = await say(client, ...words);
  waits[name] = Math.max(waits[name] ?? 0, Math.round(performance.now() - startMs));
  await client.close();
  return reply;
}

beforeAll(async () => {
  build();
  port = freePort();
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=512 --disallow-code-generation-from-strings');
  await startServer(
    port,
    '--busy-reply-threshold',
    '1',
    '--save',
    '',
    '--maxmemory',
    '100mb',
    '--lua-memory-limit',
    '64mb',
  );
  vi.unstubAllEnvs();
  caller = await connectTo(port);
  await say(
    caller,
    'EVAL',
    "for i = 1, 2e4 do redis.call('SET', i, i) end redis.call('SET', 'large', ('x'):rep(3e6))",
    '0',
  );
});

afterEach(async () => {
  // It makes much more garbage than the limit.
  expect(await say(caller, 'EVAL', "for i = 1, 60 do redis.call('GET', 'large') end return 1", '0')).toBe('1');
});

afterAll(async () => {
  console.log('Longest wait of a new client, in ms:', waits);
  await endAll();
});

test.each(Object.entries(ENDLESS))('can be killed: %s', async (name, script) => {
  const reply = say(caller, 'EVAL', script, '0');
  await expect.poll(() => probe(name, 'PING')).toMatch(/^BUSY/);
  for (let i = 0; i < 5; i++) expect(await probe(name, 'PING')).toMatch(/^BUSY/);
  expect(await probe(name, 'SCRIPT', 'KILL')).toBe('OK');
  expect(await reply).toMatch(/^ERR Script killed/);
});

test.each(Object.entries(GREEDY))('runs out of memory: %s', async (name, script) => {
  const outcome = { reply: '' };
  void say(caller, 'EVAL', script, '0').then((reply) => (outcome.reply = reply));
  while (outcome.reply === '') await probe(name, 'PING');
  expect(outcome.reply).toMatch(/^ERR .*not enough memory/);
});

test.each([
  ['longer than 512 MiB', `${DOUBLING.replace('{1}', "{('x'):rep(1e6)}")} return t`],
  ['more than 250000 tokens', "assert(loadstring(('x = 1 '):rep(1e6)))"],
  ['too many syntax levels', "assert(loadstring('return x' .. ('.x'):rep(1e5)))"],
  ['stack overflow', "return cmsgpack.unpack(('\\145'):rep(1e6))"],
  ['stack overflow', 'local function f(...) return f(1, ...) end f()'],
  ['C stack overflow', 'local function f() coroutine.wrap(f)() end f()'],
  ['exceed 512 MiB', "local s = ('x'):rep(1e6) while true do redis.call('RPUSH', 'l', s) end"],
])('fails with "%s"', async (message, script) => {
  expect(await say(caller, 'EVAL', script, '0')).toContain(message);
  await say(caller, 'DEL', 'l');
});

test('a function that keeps more with each call is stopped by the limit of the heap', async () => {
  const library =
    "#!lua name=l\nlocal t = {} redis.register_function('f', function() t[#t + 1] = redis.call('GETRANGE', 'large', 0, 1e5) end)";
  await expect.poll(() => say(caller, 'FUNCTION', 'LOAD', library)).toBe('l');
  const replies = await Promise.all(Array.from({ length: 8000 }, () => say(caller, 'FCALL', 'f', '0')));
  expect(replies.at(-1)).toMatch(/^ERR not enough memory/);
  expect(await say(caller, 'FUNCTION', 'FLUSH')).toBe('OK');
});

test('a library that loads for ever is refused', async () => {
  expect(await say(caller, 'FUNCTION', 'LOAD', '#!lua name=l\nwhile true do end')).toContain('FUNCTION LOAD timeout');
});
