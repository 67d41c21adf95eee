/**
 * Sandbox: values, errors and limits; and programs that are too large or too deep for the fuzzer.
 */
import { describe, expect, test } from 'vitest';
import { Sandbox, type SandboxInput } from '../../src/public/lua';

const run = (source: string | Buffer, ...args: SandboxInput[]) =>
  new Sandbox({ timeoutMs: 30_000 }).run(source, ...args);
const withCode = (code: string) => expect.objectContaining({ code });

describe('values', () => {
  test('come back as they went in', () => {
    const value = { list: [1, 'ü€', true, []], größe: 0.5, bytes: Buffer.from([255, 0]) };
    expect(run('return ...', value)).toEqual(value);
    expect(run('return #...', '€')).toBe(3);
    expect(run('')).toBeNull();
  });

  test('may have cycles', () => {
    const ring: Record<string, SandboxInput> = {};
    ring.next = ring;
    const copy = run('return ...', ring) as Record<string, unknown>;
    expect(copy.next).toBe(copy);
  });

  test('that cannot be copied are refused', () => {
    expect(() => run('return type')).toThrow('a function cannot leave the sandbox');
    expect(() => run('', Promise.resolve() as never)).toThrow('a Promise cannot be passed to Lua');
  });

  test('a function of the host may throw, and may run Lua itself', () => {
    const inner = () => run('return coroutine.wrap(function() coroutine.yield(1) end)()');
    expect(run('local f = ... return coroutine.wrap(function() return f() + f() end)()', inner)).toBe(2);
    expect(run('return {pcall(...)}', () => run('error("é", 0)'))).toEqual([false, 'é']);
  });
});

describe('isolation', () => {
  test('names of JavaScript mean nothing', () => {
    const names = [
      'constructor',
      '__proto__',
      'prototype',
      'array',
      'process',
      'globalThis',
      'require',
      'VM',
      'sites',
      'os',
      'io',
      'debug',
    ];
    const reads = names.flatMap((name) => [name, `({}).${name}`, `('').${name}`, `(...).${name}`]);
    expect(run(`return {${reads.join()}}`, {})).toEqual([]);
    expect(run('local yield, this, VM, t0 = 1, 2, 3, 4 return yield + this + VM + t0')).toBe(10);
    expect(() => run('return type.constructor')).toThrow('attempt to index');
    expect(Object.getPrototypeOf(run('return {__proto__ = {admin = true}}'))).toBe(Object.prototype);
  });

  test('text of a script stays text', () => {
    const text = '"); throw 1; // \\" `${a}` */ \u2028\n';
    expect(new Sandbox().compile(`return {[ [[${text}]] ] = [[${text}]]}`, text).run()).toEqual({ [text]: text });
  });

  test('sandboxes share nothing', () => {
    const first = new Sandbox();
    const random = first.run('x = 1 getmetatable("").__index = {} cjson.encode_max_depth(1) return math.random()');
    expect(first.run('return x')).toBe(1);
    expect(run('return {x or 0, ("a"):len(), cjson.encode{{}}, math.random()}')).toEqual([0, 1, '[{}]', random]);
  });
});

describe('limits', () => {
  test('a timeout cannot be caught, and ends the running coroutine', () => {
    const sandbox = new Sandbox({ timeoutMs: 200 });
    sandbox.run('c = coroutine.create(function() while true do pcall(function() while true do end end) end end)');
    expect(() => sandbox.run('coroutine.resume(c)')).toThrow(withCode('TIMEOUT'));
    expect(sandbox.run('return coroutine.status(c)')).toBe('dead');
  });

  test('runAsync lets the event loop run', async () => {
    let isDone = false;
    setImmediate(() => (isDone = true));
    expect(await new Sandbox().compile('repeat until (...)() return 1').runAsync(() => isDone)).toBe(1);
  });

  test('memory', () => {
    expect(() => run('return ("x"):rep(1e9)')).toThrow(withCode('OUT_OF_MEMORY'));
    expect(run('return {pcall(string.rep, "x", 1e9)}')).toEqual([false, 'not enough memory']);
    expect(() => new Sandbox({ memoryBytesMax: NaN })).toThrow(withCode('BAD_SETTING'));
  });
});

test.each<[string, string, unknown]>([
  ['recursion', 'local function f(n) return n == 0 and 0 or 1 + f(n - 1) end return f(19000)', 19_000],
  ['tail calls', 'local function f(n) if n == 0 then return 1 end return f(n - 1) end return f(1e5)', 1],
  [
    'many arguments',
    'local function f(n, ...) return n == 0 and select("#", ...) or f(n - 1, ...) end return f(60, unpack({}, 1, 7000))',
    7000,
  ],
  [
    'a deep yield',
    'local function f(n) return n == 0 and coroutine.yield() or f(n - 1) end local c = coroutine.wrap(f) c(500) return c(7)',
    7,
  ],
  ['a yield within pcall', 'return coroutine.wrap(function() pcall(coroutine.yield, 1) end)()', 1],
  ['a long list', `local t = {${'1 + 1,'.repeat(1234)} n = 1, unpack{1, 2}} return #t`, 1236],
  ['a long sum', `local a = ... or 1 return a${' + a'.repeat(999)}`, 1000],
  ['many branches', `if false then ${'elseif false then '.repeat(3000)} else return 1 end`, 1],
  ['arg of Lua 5.0', 'return (function(...) return arg.n + arg[2] end)(5, 6)', 8],
  ['load', 'local t = {1, "return "} return load(function() return table.remove(t) end)()', 1],
  ['a long search', 'return (("a"):rep(999) .. "b"):find(("a"):rep(300) .. "b", 1, true)', 700],
  ['long strings', 'local s = ("ab\\200"):rep(3e4) return s:upper():reverse() == ("\\200BA"):rep(3e4)', true],
])('%s', (_, source, result) => {
  expect(run(source)).toEqual(result);
});

test.each([
  [
    "attempt to concatenate local 'b' (a nil value)",
    'local b = setmetatable({}, {__concat = function() end}) return 1 .. b .. 2',
  ],
  ['stack overflow', 'local function f() f() end f()'],
  ['C stack overflow', 'return setmetatable({}, {__index = function(t, k) return t[k] end}).x'],
  ['chunk has too many syntax levels', `return ${'('.repeat(300)}`],
  ['main function has more than 200 local variables', 'local a '.repeat(201)],
  ['function or expression too complex', `f(${'1,'.repeat(250)}1)`],
  ["unexpected symbol near 'char(27)'", '\x1bLuaQ'],
])('error: %s', (message, source) => {
  expect(() => run(source)).toThrow(message);
});

test('a file may have a byte-order mark, a shebang, UTF-16 and any line ends', () => {
  for (const encoding of ['utf8', 'utf16le'] as const) {
    for (const end of ['\n', '\r\n', '\r']) {
      expect(run(Buffer.from(`\uFEFF#!/bin/lua${end}-- note${end}return [[é${end}]]`, encoding))).toBe('é\n');
    }
  }
  expect(() => run(Buffer.from('return "é"', 'latin1'))).toThrow('not UTF-8');
});
